"""With each framework and driver, a request under a ticket keeps its meaning or aborts with the cause."""

import os
import queue
import random
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from typing import Any

import pytest
from conftest import IN_SOAK
from stacks import NEVER_S, Regret, Stack, admin, forbid_sharing, sell, sold, urlopen

import nemcon

SALES = "SELECT id FROM sale ORDER BY id"


def test_local_transactions_and_caught_errors(stack: Stack) -> None:
    def handler() -> Any:
        stack.auto(sell("a"))
        with pytest.raises(Exception, match="duplicate key"):
            stack.auto(sell("a"))
        with suppress(Regret), stack.transaction() as run:
            run(sell("rolled back"))
            raise Regret
        with stack.transaction() as run:
            run(sell("committed after an error"))
            with suppress(Exception):
                run("SELECT 1 / 0")
            stack.start(lambda: stack.auto(sell("b")))()
            with pytest.raises(Exception, match="transaction is aborted"):
                run("SELECT 1")
        with stack.transaction() as run:
            run(sell("c"))
            run("/* as /* text */ */ COMMIT")
        with stack.transaction() as run:
            run(sell("rolled back by text; COMMIT"))
            run("ROLLBACK")
        return stack.auto(SALES)

    stack.keeps_meaning(handler, ["a", "b", "c"])


def test_only_a_status_below_500_prepares(stack: Stack) -> None:
    stack.keeps_meaning(lambda: stack.auto(sell("a")) or 404, ["a"], 404)
    assert (stack.order(lambda: stack.auto(sell("a")) or 500)[0], sold()) == (500, [])
    assert (stack.order(lambda: stack.auto(sell("a")) or 1 / 0)[0], sold()) == (500, [])


def test_constraints_are_checked_when_they_would_be_without_a_ticket(stack: Stack) -> None:
    def handler() -> None:
        with pytest.raises(Exception, match="foreign key"):
            stack.auto("INSERT INTO sale_line VALUES ('a')")
        with pytest.raises(Exception, match="foreign key"), stack.transaction() as run:
            run("INSERT INTO sale_line VALUES ('a')")
        for place, id in enumerate("ab"):
            with stack.transaction() as run:
                run(f"INSERT INTO sale_line VALUES ('{id}', {place})")
                run(sell(id))
        with stack.transaction() as run, pytest.raises(Exception, match="duplicate key"):
            run("INSERT INTO sale_line VALUES ('a', 0)")

    stack.keeps_meaning(handler, ["a", "b"])


def test_local_settings_end_with_their_transaction(stack: Stack) -> None:
    show = "SELECT concat(current_setting('app.tenant', true), current_setting('timezone'), current_user)"

    def handler() -> Any:
        with stack.transaction() as run:
            run(sell("a"))
            run("SELECT set_config('app.tenant', '6', true)")
            run("SET LOCAL app.tenant = '7'")
            run("SET LOCAL TIME ZONE 'Asia/Tokyo'")
            run("SET LOCAL ROLE pg_monitor")
            inside = run(show)
        with stack.transaction() as run, pytest.raises(Exception, match="read-only"):
            run("SET TRANSACTION READ ONLY")
            run(sell("refused"))
        return inside + stack.auto(show) + stack.auto(sell("b"))

    stack.keeps_meaning(handler, ["a", "b"])


def test_a_reader_and_a_writer_do_not_wait_for_each_other(stack: Stack) -> None:
    def handler() -> Any:
        with suppress(Regret), stack.transaction() as run:
            run(SALES)
            stack.start(lambda: stack.auto(sell("a")))()
            run(sell("rolled back"))
            read = stack.start(lambda: stack.auto("SELECT id FROM sale WHERE id = 'a'"))()
            run(sell("rolled back too"))
            raise Regret
        return read

    stack.keeps_meaning(handler, ["a"])


def test_a_statement_that_would_share_another_local_transaction_aborts(stack: Stack) -> None:
    def handler(first: str, second: str) -> None:
        with stack.transaction() as run:
            run(first)
            stack.start(lambda: stack.auto(second))()

    stack.configure(wait_s=0.01)
    for statements in [("SELECT sell('a')", "SELECT sell('b')"), ("SET LOCAL app.tenant = '7'", SALES)]:
        stack.aborts(partial(handler, *statements), "waited for another local transaction")


def test_what_can_not_keep_its_meaning_aborts(stack: Stack) -> None:
    for sql, cause in {
        "LISTEN sales": "LISTEN or UNLISTEN",
        "CREATE TEMPORARY TABLE scratch ()": "temporary tables",
        f"ROLLBACK; {sell('a')}": "among other statements",
        "COMMIT AND CHAIN": "AND CHAIN",
        "VACUUM sale": "25001",
        "SELECT set_config('app.' || 'tenant', '7', true)": "computed name",
        "SELECT pg_terminate_backend(pg_backend_pid())": "RESOURCE_FAILED The joined connection failed",
    }.items():
        stack.aborts(partial(stack.auto, sql), cause)
    stack.keeps_meaning(lambda: stack.auto(sell("a")), ["a"])


def test_stronger_isolation_needs_the_option(stack: Stack) -> None:
    def handler() -> Any:
        with stack.transaction() as run:
            run("SET TRANSACTION ISOLATION LEVEL SERIALIZABLE")
            return run(sell("a") + " RETURNING level")

    stack.aborts(handler, 'isolation="serializable"')
    stack.configure(isolation="serializable")
    stack.keeps_meaning(handler, ["a"])


def test_a_conflict_makes_the_caller_run_again_even_if_it_is_caught(stack: Stack) -> None:
    runs: list[None] = []

    def handler() -> None:
        runs.append(None)
        stack.auto(sell(len(runs)))
        if len(runs) == 1:
            admin.execute("UPDATE account SET balance = balance")
        with suppress(Exception):
            stack.auto("UPDATE account SET balance = balance")

    stack.configure(isolation="repeatable read")
    nemcon.transact(lambda tx: tx.on("stock").fetch(stack.request(handler)), timeout_s=NEVER_S)
    assert sold() == ["2"]


def test_a_second_call_may_not_miss_the_rows_of_the_first(stack: Stack, monkeypatch: pytest.MonkeyPatch) -> None:
    forbid_sharing(stack, monkeypatch)

    def read() -> None:
        with suppress(Exception), stack.transaction() as run:
            run(SALES)
            raise Regret

    first = partial(stack.auto, sell("a"))
    assert "uses the table sale" in stack.order(first, read)[1]
    assert "an earlier call" in stack.order(first, lambda: stack.auto("INSERT INTO sale_line VALUES ('a')"))[1]
    assert sold() == []
    assert (stack.order(first, lambda: stack.auto("TABLE account"))[0], sold()) == (200, ["a"])
    stack.configure(independent_calls=True)
    assert (stack.order(first, lambda: stack.auto(sell("b")))[0], sold()) == (200, ["a", "b"])


def test_a_refused_ticket_runs_nothing(stack: Stack) -> None:
    for ticket in ["", "nonsense", "c.1~" + "a" * 22]:
        status, failure = stack.call(lambda: stack.auto(sell("a")), ticket)
        assert (status, failure.split()[0], sold()) == (400, "TICKET_REFUSED", [])


@pytest.mark.parametrize(
    ("options", "variable", "status"),
    [
        ({"participant": None}, "", 403),
        ({"participant": None}, "/admin, /run", 200),
        ({"participant": None, "plain": True}, "", 200),
        ({}, "", 200),
        ({}, "none", 403),
        ({"plain": ["/admin"]}, "/", 403),
    ],
)
def test_a_write_that_says_nothing_of_a_transaction_needs_an_open_route(
    stack: Stack, monkeypatch: pytest.MonkeyPatch, options: dict[str, Any], variable: str, status: int
) -> None:
    monkeypatch.delenv("NEMCON_PARTICIPANT", raising=False)
    monkeypatch.setenv("NEMCON_PLAIN", variable)
    stack.configure(**options)
    assert (stack.call(lambda: stack.auto(sell("a")))[0], sold()) == (status, ["a"] if status == 200 else [])
    marked = stack.request(lambda: stack.auto(sell("b")))
    marked.add_header("Nemcon-Context", "none")
    assert (urlopen(marked).status, sold()) == (200, ["b"])


@pytest.mark.parametrize("commits", [True, False])
def test_late_work_follows_the_decision(stack: Stack, commits: bool) -> None:
    connected, answered = threading.Event(), threading.Event()
    jobs = []

    def connects_late() -> None:
        stack.wait(answered)
        stack.auto("INSERT INTO sale SELECT 'b' FROM sale WHERE id = 'a'")

    def connects_early() -> None:
        with stack.transaction() as run:
            run(SALES)
            connected.set()
            stack.wait(answered)
            run("INSERT INTO sale SELECT 'c' FROM sale WHERE id = 'a'")

    def handler() -> None:
        stack.auto(sell("a"))
        jobs.extend([stack.start(connects_late), stack.start(connects_early)])
        stack.wait(connected)

    assert stack.order(handler, commits=commits, then=answered.set)[0] == 200
    assert [str(job()).count("has aborted") for job in jobs] == [not commits] * 2
    assert sold() == (["a", "b", "c"] if commits else [])


def test_a_write_that_is_left_open_aborts(stack: Stack) -> None:
    written, answered = threading.Event(), threading.Event()
    jobs = []

    def job() -> None:
        with stack.transaction() as run:
            run(sell("a"))
            written.set()
            stack.wait(answered)

    def handler() -> None:
        jobs.append(stack.start(job))
        stack.wait(written)

    stack.configure(wait_s=0.01)
    stack.aborts(handler, "left a local transaction open")
    answered.set()
    assert "left a local transaction open" in str(jobs[0]())


def test_after_commit_sees_the_commit(stack: Stack) -> None:
    seen: list[object] = []
    ran = threading.Event()

    def handler(id: str) -> None:
        stack.auto(sell(id))
        nemcon.after_commit(lambda: seen.append((id, admin.execute(SALES).fetchall())))
        nemcon.after_commit(ran.set)

    stack.order(partial(handler, "a"), commits=False)
    stack.order(partial(handler, "b"))
    stack.wait(ran)
    assert seen == [("b", [("b",)])]


def test_outside_commits_by_itself(stack: Stack) -> None:
    def handler() -> None:
        stack.auto(sell("a"))
        with nemcon.outside():
            stack.auto(sell("audit"))

    assert (stack.order(handler, commits=False)[0], sold()) == (200, ["audit"])


def test_a_stream_is_part_of_the_transaction(threaded: Stack) -> None:
    def chunks() -> Iterator[str]:
        yield "first"
        yield str(threaded.auto(sell("a")))

    threaded.configure(strict=True)
    threaded.keeps_meaning(chunks, ["a"])
    threaded.keeps_meaning(lambda: "x" * 2_000_000, [])
    threaded.aborts(lambda: iter(["x" * 100_000] * 20), "MESSAGE_TOO_LARGE")
    assert (threaded.order(lambda: (str(threaded.auto(sell("a"))) for _ in "12"))[0], sold()) == (500, [])


def test_a_shared_executor_runs_each_job_in_its_request(threaded: Stack) -> None:
    with ThreadPoolExecutor(1) as executor:

        def handler() -> None:
            executor.submit(threaded.auto, sell("a")).result()

        assert (threaded.order(handler, commits=False)[0], sold()) == (200, [])
        threaded.keeps_meaning(handler, ["a"])
        handler()
        assert sold() == ["a"]
        threaded.configure(strict=True)
        executor.submit(threaded.auto, SALES).result()
        with pytest.raises(nemcon.NemconError, match="strict"):
            handler()


def test_generated_requests_at_once_write_only_in_their_own_transaction(stack: Stack) -> None:
    def local(id: str, ending: str) -> None:
        with suppress(Exception), stack.transaction() as run:
            for sql in ["SELECT 1", sell(id), "SAVEPOINT s", sell(f"{id} undone"), "ROLLBACK TO s", ending]:
                run(sql)

    def request(seed: int) -> list[str]:
        choose = random.Random(seed).choice
        endings = {f"{seed}.{at}": choose(["SELECT 1", "SELECT 1", "SELECT 1 / 0", "ROLLBACK"]) for at in range(4)}

        def handler() -> None:
            for job in [stack.start(partial(local, *each)) for each in endings.items()]:
                job()

        kind = choose(["plain", "commit", "abort"])
        answer = stack.call(handler) if kind == "plain" else stack.order(handler, commits=kind == "commit")
        assert answer == (200, "null")
        return [id for id, ending in endings.items() if ending == "SELECT 1" and kind != "abort"]

    first = int(os.environ.get("SEED", "1"))
    with ThreadPoolExecutor(6) as callers:
        rows = [id for ids in callers.map(request, range(first, first + (200 if IN_SOAK else 12))) for id in ids]
    assert sold() == sorted(rows)


def test_bound_jobs_and_callbacks_of_futures_join(threaded: Stack) -> None:
    jobs: queue.Queue[Any] = queue.Queue()
    worker = threaded.start(lambda: [job() for job in iter(jobs.get, None)])

    def handler() -> None:
        ran, added = threading.Event(), threading.Event()
        jobs.put(nemcon.bind(lambda: threaded.auto(sell("a"))))
        jobs.put(ran.set)
        threaded.wait(ran)
        with ThreadPoolExecutor(1) as executor:
            executor.submit(added.wait).add_done_callback(lambda _: threaded.auto(sell("b")))
            added.set()

    threaded.keeps_meaning(handler, ["a", "b"])
    jobs.put(None)
    worker()

"""A call sees the writes of its transaction's other calls."""

import asyncio
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from queue import Queue
from typing import Any

import pytest
from sqlalchemy.util import await_only, greenlet_spawn
from stacks import NEVER_S, Alchemy, Handler, Regret, Stack, admin, forbid_sharing, sell, sold
from topics import Topic

import nemcon

SALES = "SELECT id FROM sale ORDER BY id"
COPY_SALES = "INSERT INTO sale SELECT id || '+' FROM sale"
ADD_LINE = "INSERT INTO sale_line VALUES ('a')"


class Caller:
    def __init__(self, stack: Stack, transact: Callable[..., Any] = nemcon.transact) -> None:
        self._stack = stack
        self._transact = transact
        self.runs = 0

    def call(self, handler: Handler | str) -> bytes:
        """A text is the handler's only statement."""
        request = self._stack.request(partial(self._stack.auto, handler) if isinstance(handler, str) else handler)
        return self.transaction.on("stock").fetch(request)

    def run(self, work: Handler, **options: Any) -> Any:
        def count(transaction: nemcon.Transaction) -> Any:
            self.runs += 1
            self.transaction = transaction
            return work()

        self.runs = 0
        return self._transact(count, timeout_s=NEVER_S, **options)

    def flow(self, *calls: Handler | str, **options: Any) -> Any:
        return self.run(lambda: list(map(self.call, calls)), **options)[-1]


def test_a_second_call_sees_the_first_and_the_warning_says_how_to_save_a_run(stack: Stack, caplog: Any) -> None:
    caller = Caller(stack)
    assert (caller.flow(sell("a"), SALES, shared=["stock"]), caller.runs, sold()) == (b'["a"]', 1, ["a"])
    assert "NEMCON" not in caplog.text
    assert (caller.flow(sell("a"), SALES), caller.runs, sold()) == (b'["a"]', 2, ["a"])
    (warning,) = [each for each in caplog.records if each.name == "nemcon"]
    assert warning.code == "NEMCON_SHARED_RERUN"
    assert 'shared=["stock"]' in warning.message


def test_calls_that_are_independent_or_fail_for_themselves_run_once(any_stack: Stack) -> None:
    caller = Caller(any_stack)
    caller.flow(sell("a"), sell("b"), "TABLE account")
    assert (caller.runs, sold()) == (1, ["a", "b"])
    with pytest.raises(nemcon.TransactionAborted, match="answered 500"):
        caller.flow(sell("a"), lambda: 500)
    assert (caller.runs, sold()) == (1, [])
    any_stack.configure(independent_calls=True)
    assert (caller.flow(sell("a"), SALES), sold()) == (b"[]", ["a"])
    assert (caller.flow(sell("a"), SALES, shared=["stock"]), sold()) == (b'["a"]', ["a"])


def test_a_foreign_key_or_a_lock_of_an_earlier_call_leads_to_a_shared_run(any_stack: Stack) -> None:
    caller = Caller(any_stack)
    for second in (ADD_LINE, f"{sell('a')} ON CONFLICT DO NOTHING"):
        caller.flow(sell("a"), second)
        assert (caller.runs, sold()) == (2, ["a"])
    caller.flow(*["SELECT pg_advisory_xact_lock(7)::text"] * 2)
    assert caller.runs == 2


def test_parallel_calls_take_turns_and_roll_back_only_their_own_work(any_stack: Stack, topic: Topic) -> None:
    def handler(id: str) -> None:
        with suppress(Regret), any_stack.transaction() as run:
            run(sell("undone"))
            raise Regret
        with any_stack.transaction() as run:
            run("SELECT pg_advisory_xact_lock(7)::text")
            run(sell(len(run(SALES))))
            topic.send(id)

    caller = Caller(any_stack)
    with ThreadPoolExecutor(3) as threads:
        caller.run(lambda: list(threads.map(caller.call, [partial(handler, id) for id in "abc"])), shared=["stock"])
    assert (caller.runs, sold(), sorted(topic.news())) == (1, [*"012"], [*"abc"])


def test_parallel_calls_that_overwrite_one_row_lead_to_a_shared_run(sync_api: Alchemy) -> None:
    def handler() -> None:
        sync_api.auto(SALES)
        both_have_read.wait()
        sync_api.auto("UPDATE sale SET level = 'mine'")

    admin.execute(sell("a"))
    both_have_read = threading.Barrier(2, timeout=NEVER_S)
    caller = Caller(sync_api)
    with ThreadPoolExecutor(2) as threads:
        caller.run(lambda: list(threads.map(caller.call, [handler] * 2)))
    assert (caller.runs, admin.execute("SELECT level FROM sale").fetchall()) == (2, [("mine",)])


@pytest.mark.parametrize("async_api", ["asyncpg"], indirect=True)
def test_an_async_caller_shares_the_session_of_its_calls(async_api: Alchemy) -> None:
    async def work(tx: nemcon.Transaction) -> None:
        runs.append(tx.id)
        await greenlet_spawn(async_api.auto, sell("a"))
        await asyncio.to_thread(tx.on("stock").fetch, async_api.request(partial(async_api.auto, COPY_SALES)))

    runs: list[str] = []
    async_api.call(lambda: await_only(async_api.service.transact_async(work, shared=["stock"], attempts=1000)))
    assert (len(runs), sold()) == (1, ["a", "a+"])


def test_the_callers_own_part_and_its_calls_see_each_other(sync_api: Alchemy) -> None:
    def read_within_session() -> list[Any]:
        with sync_api.engine.connect() as connection:
            connection.exec_driver_sql("TABLE account")
            caller.call(sell("a"))
            return list(connection.exec_driver_sql(SALES).scalars())

    def find_sale() -> int:
        return 200 if sync_api.auto(SALES) else 404

    caller = Caller(sync_api, partial(sync_api.service.transact, attempts=2))
    assert (caller.run(read_within_session), caller.runs, sold()) == (["a"], 2, ["a"])
    caller.run(lambda: [sync_api.auto(sell("a")), caller.call(find_sale)])
    assert (caller.runs, sold()) == (2, ["a"])
    caller.run(lambda: [caller.call(sell("a")), sync_api.auto(ADD_LINE)])
    assert (caller.runs, sold()) == (2, ["a"])
    with pytest.raises(ZeroDivisionError):
        caller.run(lambda: [sync_api.auto(sell("a")), caller.call(find_sale), 1 / 0], shared=["stock"])
    assert (caller.runs, sold()) == (1, [])


def test_a_call_within_a_local_transaction_that_has_written_aborts(sync_api: Alchemy) -> None:
    def work() -> None:
        with sync_api.transaction() as run:
            run(sell("a"))
            caller.call(SALES)

    caller = Caller(sync_api, sync_api.service.transact)
    with pytest.raises(nemcon.TransactionAborted, match="before or after the local transaction"):
        caller.run(work, shared=["stock"])
    assert sold() == []


def test_messages_and_hooks_count_only_in_the_run_that_commits(any_stack: Stack, topic: Topic) -> None:
    def first() -> None:
        any_stack.auto(sell("a"))
        topic.send("sold")
        nemcon.after_commit(lambda: seen.put(admin.execute(SALES).fetchall()))
        nemcon.on_abort(aborted.release)

    seen: Queue[Any] = Queue()
    aborted = threading.Semaphore(0)
    second = partial(any_stack.auto, COPY_SALES)
    any_stack.order(first, second)
    assert (seen.get(timeout=NEVER_S), sold(), topic.news()) == ([("a",), ("a+",)], ["a", "a+"], ["sold"])
    with pytest.raises(nemcon.TransactionAborted):
        Caller(any_stack).flow(first, second, lambda: 500)
    assert all(aborted.acquire(timeout=NEVER_S) for _ in range(3))
    assert (seen.empty(), sold(), topic.news()) == (True, [], [])


def test_a_call_that_rolls_back_undoes_all_calls_whatever_the_caller_does(sync_api: Alchemy) -> None:
    def hide_failure(ticket: str) -> None:
        with nemcon.join(ticket), suppress(ZeroDivisionError):
            sync_api.service.join(ticket, lambda: [sync_api.auto(sell("b")), 1 / 0])

    def work(call: Callable[[str], object]) -> None:
        caller.call(sell("a"))
        caller.transaction.on("stock").invite(call)

    caller = Caller(sync_api)
    for call in (hide_failure, partial(sync_api.call, nemcon.set_rollback_only)):
        with pytest.raises(nemcon.TransactionAborted, match="rolled back"):
            caller.run(partial(work, call), shared=["stock"])
        assert sold() == []


def test_a_service_that_can_not_share_names_its_remedy(any_stack: Stack, monkeypatch: pytest.MonkeyPatch) -> None:
    forbid_sharing(any_stack, monkeypatch)
    caller = Caller(any_stack)
    for shared in ([], ["stock"]):
        with pytest.raises(nemcon.TransactionAborted, match="Set NEMCON_URL and NEMCON_PARTICIPANT, or the "):
            caller.flow(sell("a"), SALES, shared=shared)
        assert (caller.runs, sold()) == (1, [])
    monkeypatch.setenv("NEMCON_PARTICIPANT", "stock")
    assert caller.flow(sell("a"), SALES) == b'["a"]'


def test_a_shared_ticket_must_be_real_and_for_this_database(any_stack: Stack) -> None:
    handler = partial(any_stack.auto, sell("a"))
    assert any_stack.call(handler, "c.1~" + "S" * 22)[0] == 400
    for participant, cause in {"stock": "for orders, .* option participant", "orders": "different databases"}.items():
        any_stack.configure(participant=participant)
        with pytest.raises(nemcon.TransactionAborted, match=cause):
            nemcon.transact(lambda tx: tx.on("orders").fetch(any_stack.request(handler)), shared=["orders"])
    with pytest.raises(nemcon.NemconError, match=r"INVALID_REQUEST.*shared.*a list"):
        nemcon.transact(lambda _: None, shared="stock")


def test_a_call_has_its_pools_level_after_the_callers_own_statement(any_stack: Stack) -> None:
    def work() -> bytes:
        caller.transaction.on("stock").sql(sell("a"))
        return caller.call("SELECT current_setting('transaction_isolation') FROM sale")

    caller = Caller(any_stack)
    assert (caller.run(work, shared=["stock"]), sold()) == (b'["read committed"]', ["a"])


def test_a_call_that_does_not_wait_for_an_earlier_calls_lock_gets_it_in_a_second_run(any_stack: Stack) -> None:
    row = "SELECT id FROM account WHERE id = 1 FOR UPDATE"
    advisory = "SELECT pg_try_advisory_xact_lock(4)::int"
    caller = Caller(any_stack)
    for query in (f"{row} SKIP LOCKED", f"{row} NOWAIT", advisory):
        assert (caller.flow(query, query), caller.runs) == (b"[1]", 2)
    assert (caller.flow(sell("a"), advisory, f"{row} NOWAIT"), caller.runs) == (b"[1]", 1)


def test_a_shared_ticket_of_another_coordinator_names_the_remedy(any_stack: Stack) -> None:
    status, failure = any_stack.call(lambda: 200, "other.0001.00000001~" + "S" * 22)
    assert (status, "NOT_MINE" in failure, "NEMCON_URL" in failure) == (400, True, True)

"""What a request sees and overwrites, beyond the cases of test/contract/."""

import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import partial
from typing import Any

import psycopg
import pytest
from django import db
from sqlalchemy import NullPool, create_engine, text
from sqlalchemy.ext.asyncio import create_async_engine
from stacks import DATABASE, Alchemy, Django, Stack, admin, forbid_sharing, run_on, sell, sold, url_for

import nemcon

COUNT = "SELECT count(*) FROM sale"
WAITER = "SELECT FROM pg_locks WHERE NOT granted AND waitstart < clock_timestamp() - interval '50 ms'"


@contextmanager
def undecided_write() -> Iterator[None]:
    """Another transaction changes the sale `a`, and commits once a statement waits for it."""
    is_over = threading.Event()

    def commit() -> None:
        while not is_over.is_set() and not admin.execute(WAITER).rowcount:
            time.sleep(0.005)
        other.commit()

    admin.execute("INSERT INTO sale VALUES ('a', 'old')")
    with psycopg.connect(DATABASE) as other:
        other.execute("UPDATE sale SET level = 'theirs'")
        thread = threading.Thread(target=commit)
        thread.start()
        try:
            yield
        finally:
            is_over.set()
            thread.join()


def test_the_guard_refuses_only_a_stale_overwrite(stack: Stack) -> None:
    def answer(read: str, write: str) -> str:
        def handler() -> None:
            stack.auto(read)
            with suppress(Exception):
                stack.auto(write)

        with undecided_write():
            _, said = stack.order(handler)
        sold()
        return said.split()[0]

    overwrite = "UPDATE sale SET level = 'mine'"
    assert answer(COUNT, overwrite) == "CONFLICT"
    assert answer(COUNT, f"WITH done AS ({overwrite}) SELECT 1 WHERE false") == "CONFLICT"
    assert answer(COUNT, f"{overwrite} WHERE level = 'old'") == "null"
    assert answer(COUNT, "UPDATE sale SET level = level || '+'") == "null"
    assert answer("SELECT 1", overwrite) == answer("SELECT count(*) FROM pg_type", overwrite) == "null"
    assert answer("TABLE sale_line", overwrite) == "CONFLICT"
    stack.configure(guard=False)
    assert answer(COUNT, overwrite) == "null"


def test_the_guard_leaves_errors_and_the_timeout_as_they_were(alchemy: Alchemy) -> None:
    def handler() -> Any:
        alchemy.auto(sell("a"))
        with alchemy.engine.connect() as connection:
            run = partial(run_on, connection)
            for sql in [COUNT, "SET LOCAL lock_timeout = '77s'", "UPDATE sale SET id = 'b'"]:
                run(sql)
            with pytest.raises(Exception, match="object"):
                connection.execute(text("UPDATE sale SET id = :id"), {"id": object()})
            timeout = run("SHOW lock_timeout")
            connection.commit()
            for error in ["not-null", "transaction is aborted"]:
                with pytest.raises(Exception, match=error):
                    run("UPDATE sale SET id = NULL")
        return timeout

    alchemy.keeps_meaning(handler, ["b"])


def test_a_rolled_back_write_is_never_acted_on(stack: Stack) -> None:
    def handler(read: str, *ending: str) -> None:
        with stack.transaction() as run:
            for sql in [*(["SAVEPOINT s"] if "ROLLBACK TO s" in ending else []), sell("a"), "SELECT 1"]:
                run(sql)
            stack.start(lambda: stack.auto(read))()
            for sql in ending:
                run(sql)

    for ending in ["ROLLBACK", "ROLLBACK TO s", "SELECT 1 / 0", "INSERT INTO sale_line VALUES ('none')"]:
        stack.aborts(partial(handler, COUNT, ending), "rolls back changes of sale")
    stack.aborts(partial(handler, "SELECT id::int FROM sale WHERE id = 'a'", "ROLLBACK"), "rolls back changes of sale")
    stack.keeps_meaning(partial(handler, "SELECT random() FROM account", "ROLLBACK"), [])


def test_a_read_after_a_lock_needs_the_snapshot_that_it_would_have_had() -> None:
    stack = Alchemy("psycopg", isolation_level="REPEATABLE READ")

    def handler(level: str, *statements: str) -> None:
        with stack.engine.execution_options(isolation_level=level).begin() as connection:
            for sql in statements:
                run_on(connection, sql)

    stale = [
        partial(handler, "REPEATABLE READ", "LOCK sale_line", "SELECT 1", COUNT),
        partial(handler, "REPEATABLE READ", "SELECT pg_advisory_lock(5)", "TABLE sale FOR UPDATE"),
        partial(handler, "READ COMMITTED", "TABLE sale_line FOR UPDATE", "SELECT 1", COUNT),
        partial(handler, "READ COMMITTED", "TABLE sale_line FOR UPDATE", "DELETE FROM sale"),
    ]
    for each in stale:
        stack.aborts(each, 'isolation="read committed"')
    stack.keeps_meaning(partial(handler, "REPEATABLE READ", "TABLE sale_line FOR UPDATE", COUNT), [])
    stack.keeps_meaning(partial(handler, "READ COMMITTED", COUNT, "LOCK sale_line", sell("a")), ["a"])
    stack.keeps_meaning(partial(handler, "READ COMMITTED", "TABLE sale FOR UPDATE", "SELECT 1", "DELETE FROM sale"), [])
    stack.configure(isolation="read committed")
    stack.keeps_meaning(stale[2], [])
    stack.configure(isolation="repeatable read")
    assert [stack.order(each)[0] for each in stale] == [200] * 4


def test_two_calls_may_insert_into_one_table_and_read_another(stack: Stack) -> None:
    def handler(id: str) -> None:
        stack.auto("TABLE account")
        stack.auto(sell(id))

    assert (stack.order(partial(handler, "a"), partial(handler, "b"))[0], sold()) == (200, ["a", "b"])


def test_a_call_within_a_part_may_not_miss_its_rows(sync_api: Alchemy, monkeypatch: pytest.MonkeyPatch) -> None:
    forbid_sharing(sync_api, monkeypatch)

    def work(outer: str, inner: str, tx: nemcon.Transaction) -> None:
        def own() -> None:
            sync_api.auto(outer)
            tx.on("stock").fetch(sync_api.request(lambda: sync_api.auto(inner)))

        tx.on("stock").invite(lambda ticket: sync_api.service.join(ticket, own))

    for statements in [(sell("a"), COUNT), (COUNT, sell("a")), (sell("a"), "DELETE FROM sale")]:
        with pytest.raises(nemcon.TransactionAborted) as aborted:
            nemcon.transact(partial(work, *statements))
        assert "a call within it" in str(aborted.value.__cause__)
    nemcon.transact(partial(work, COUNT, COUNT))
    nemcon.transact(partial(work, sell("a"), "DELETE FROM sale_line"))
    assert sold() == ["a"]


def test_a_replica_may_not_miss_the_rows_of_its_request(sync_api: Alchemy) -> None:
    replica = create_engine(url_for("psycopg"))

    def read(sql: str = COUNT) -> Any:
        with replica.connect() as connection:
            return run_on(connection, sql)

    def unaffected() -> None:
        sync_api.auto(sell("a"))
        read("TABLE account")
        with nemcon.outside():
            read()
        with create_engine("sqlite://").connect() as other:
            run_on(other, "WITH sale AS (SELECT 1) SELECT * FROM sale")

    def write_back() -> None:
        read()
        read("TABLE account")
        sync_api.auto("UPDATE sale SET level = 'mine'")

    sync_api.aborts(lambda: sync_api.auto("TABLE sale_line") or read(), "has written sale")
    sync_api.keeps_meaning(unaffected, ["a"])
    with undecided_write():
        assert sync_api.order(write_back)[1].startswith("CONFLICT")


def test_another_alias_may_not_miss_the_rows_of_its_request(site: Django) -> None:
    site.aborts(lambda: db.connections["other"].cursor().execute(COUNT), "has written sale")


def test_an_overwrite_whose_wait_times_out_is_a_conflict(sync_api: Alchemy) -> None:
    def handler() -> None:
        with sync_api.transaction() as run:
            for sql in ["TABLE account", "SET LOCAL lock_timeout = 5", "UPDATE account SET balance = 1"]:
                run(sql)

    with psycopg.connect(DATABASE) as other:
        other.execute("TABLE account FOR UPDATE")
        sync_api.aborts(handler, "CONFLICT")


def test_the_guard_leaves_no_timeout_to_later_requests() -> None:
    stack = Alchemy("psycopg", pool_size=1)
    before = stack.auto("SHOW lock_timeout")
    assert stack.order(lambda: stack.auto(COUNT) + stack.auto("UPDATE sale SET level = 'mine'"))[0] == 200
    assert (stack.auto("SHOW lock_timeout"), sold()) == (before, [])


def test_an_earlier_call_is_not_taken_for_a_nested_one(sync_api: Alchemy) -> None:
    def work(tx: nemcon.Transaction) -> None:
        def own() -> None:
            sync_api.auto(sell("a"))
            tx.on("stock").fetch(sync_api.request(lambda: None))

        tx.on("stock").fetch(sync_api.request(lambda: sync_api.auto(COUNT)))
        tx.on("stock").invite(lambda ticket: sync_api.service.join(ticket, own))

    nemcon.transact(work)
    assert sold() == ["a"]


def test_a_read_beside_a_lock_or_after_an_outside_lock_needs_a_new_snapshot() -> None:
    stack = Alchemy("psycopg", isolation_level="REPEATABLE READ")

    def beside(sql: str) -> None:
        with stack.transaction() as run:
            run(sql)
            stack.auto("TABLE sale_line")

    def as_advised() -> None:
        stack.auto(COUNT)
        nemcon.after_decision(str)

    def after(register: Any) -> None:
        register(str)
        stack.auto(COUNT)

    stack.aborts(partial(beside, "TABLE account FOR UPDATE"), 'isolation="read committed"')
    stack.aborts(partial(after, nemcon.after_decision), 'isolation="read committed"')
    stack.aborts(partial(beside, sell("a")), "an INSERT that may serve as a lock")
    stack.keeps_meaning(partial(after, nemcon.after_commit), [])
    stack.configure(isolation="repeatable read")
    stack.aborts(partial(after, nemcon.after_decision), "call it after the last read")
    stack.keeps_meaning(as_advised, [])
    stack.keeps_meaning(partial(beside, sell("a")), ["a"])


def test_a_row_that_may_serve_as_a_lock_is_not_followed_by_an_old_snapshot() -> None:
    stack = Alchemy("psycopg", isolation_level="REPEATABLE READ")

    def aborts(read: str) -> bool:
        def handler() -> None:
            with stack.transaction() as run:
                run(sell("a"))
                run("TABLE account")
            with stack.transaction() as run:
                run("INSERT INTO sale_line VALUES ('a')")
                run(read)

        status, failure = stack.order(handler)
        assert (status, sold(), "isolation=" in failure) in [(200, ["a"], False), (500, [], True)]
        return status == 500

    for level in ("read committed", "repeatable read"):
        stack.configure(isolation=level)
        assert not aborts("TABLE account")
    stack.configure()
    assert not aborts(COUNT)
    assert aborts("TABLE account")


def test_another_engine_is_judged_by_its_database_and_its_views(alchemy: Alchemy) -> None:
    def read(url: Any, table: str) -> Any:
        create: Any = create_async_engine if alchemy.is_async else create_engine
        other = create(url, poolclass=NullPool)
        alchemy.auto(sell("a"))
        with getattr(other, "sync_engine", other).connect() as connection:
            return run_on(connection, f"SELECT count(*) FROM {table}")

    admin.execute("CREATE OR REPLACE VIEW sale_view AS TABLE sale")
    with psycopg.connect(DATABASE, dbname="postgres") as unrelated:
        unrelated.execute("CREATE TABLE IF NOT EXISTS sale ()")
    alchemy.aborts(partial(read, alchemy.engine.url, "sale_view"), "has written sale_view")
    alchemy.keeps_meaning(partial(read, alchemy.engine.url.set(database="postgres"), "sale"), ["a"])


def test_a_part_and_a_call_within_it_may_both_insert(stack: Stack, monkeypatch: pytest.MonkeyPatch) -> None:
    caller = Alchemy("psycopg", pool_size=1)
    forbid_sharing(caller, monkeypatch)
    forbid_sharing(stack, monkeypatch)

    def work(outer: str, inner: str, tx: nemcon.Transaction) -> None:
        def own() -> None:
            caller.auto(sell("a"))
            tx.on("stock").fetch(stack.request(lambda: stack.auto(sell("b")) + stack.auto(inner)))
            caller.auto(outer)

        tx.on("stock").invite(lambda ticket: caller.service.join(ticket, own))

    # With its cached plan, this DELETE locks no index.
    caller.auto("PREPARE clear AS DELETE FROM sale")
    caller.auto("EXECUTE clear")
    reads = ["TABLE sale LIMIT 0", "DELETE FROM sale", "UPDATE sale SET level = '' WHERE id = 'a'"]
    for statements in [("EXECUTE clear", sell("c")), *((sell("c"), read) for read in reads)]:
        with pytest.raises(nemcon.TransactionAborted) as aborted:
            nemcon.transact(partial(work, *statements))
        assert ("a call within it" in str(aborted.value.__cause__), sold()) == (True, [])
    caller.auto(COUNT)
    nemcon.transact(partial(work, sell("c"), sell("d")))
    assert sold() == [*"abcd"]

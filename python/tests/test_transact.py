"""A caller's keys, retries and aborts."""

import threading
import uuid
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from datetime import UTC, datetime
from decimal import Decimal
from os import environ
from typing import Any
from urllib.request import Request

import pytest
from stacks import NEVER_S, Alchemy, Regret, admin, sell, serve_wsgi, sold, urlopen

import nemcon
from nemcon import Transaction, transact


def test_a_key_gives_the_first_value_and_has_one_effect() -> None:
    def work(tx: Transaction) -> Any:
        tx.on("stock").sql(sell(tx.id))
        return [tx.id, 2**70]

    key = f'"{uuid.uuid4()}\\'
    with ThreadPoolExecutor(4) as callers:
        values = list(callers.map(lambda _: transact(work, key=key, timeout_s=NEVER_S), range(5)))
    assert values == [[*sold(), 2**70]] * 5


def test_a_repeat_with_less_time_than_the_first_request_is_told_that_it_runs() -> None:
    key = str(uuid.uuid4())

    def work(_: Transaction) -> bool:
        with ThreadPoolExecutor(1) as other:
            # On a busy machine an answer can miss the repeat's deadline.
            errors = (other.submit(transact, str, key=key, timeout_s=1).exception() for _ in range(10))
            return any(str(error).startswith("KEY_IN_PROGRESS") for error in errors)

    assert transact(work, key=key, timeout_s=NEVER_S)


def test_an_exception_aborts_and_frees_the_key() -> None:
    key, ids = str(uuid.uuid4()), []

    def work(tx: Transaction) -> None:
        ids.append(tx.id)
        tx.on("stock").sql(sell("a"))
        raise Regret

    with pytest.raises(Regret):
        transact(work, key=key)
    assert b'"state":"abort' in urlopen(f"{environ['NEMCON_URL']}/v1/transactions/{ids[0]}").read()
    assert (transact(lambda tx: tx.on("stock").sql(sell("b")).rows_affected, key=key), sold()) == (1, ["b"])


def test_a_read_locks_its_rows_only_if_it_asks() -> None:
    def free_rows_after(**options: Any) -> int:
        def work(tx: Transaction) -> int:
            tx.on("stock").sql("SELECT id FROM sale", **options)
            return len(admin.execute("SELECT id FROM sale FOR UPDATE SKIP LOCKED").fetchall())

        return transact(work)

    admin.execute("INSERT INTO sale (id) VALUES ('a')")
    assert (free_rows_after(), free_rows_after(for_update=True), sold()) == (1, 0, ["a"])


def test_all_calls_of_a_transaction_know_its_id(sync_api: Alchemy) -> None:
    def work(tx: Transaction) -> None:
        for _ in range(2):
            assert tx.on("stock").invite(lambda ticket: sync_api.service.join(ticket, nemcon.transaction_id)) == tx.id

    transact(work)
    assert sync_api.service.join(None, nemcon.transaction_id) is None


def test_a_deadlock_runs_again() -> None:
    locked = [threading.Event(), threading.Event()]

    def work(tx: Transaction, own: int) -> None:
        tx.on("stock").sql(sell(own))
        for id in (own + 1, 2 - own):
            tx.on("stock").sql("UPDATE account SET balance = balance WHERE id = ?", [id], expect_rows=1)
            locked[own].set()
            locked[1 - own].wait()

    with ThreadPoolExecutor(2) as callers:
        list(callers.map(lambda own: transact(lambda tx: work(tx, own), timeout_s=NEVER_S), [0, 1]))
    assert sold() == ["0", "1"]


def losing(ending: str, times: int) -> str:
    """A proxy that loses the answers to requests whose path has this ending."""
    losses = iter(range(times))

    def app(request: dict[str, Any], start: Any) -> list[bytes]:
        body = request["wsgi.input"].read(int(request["CONTENT_LENGTH"]))
        path = request["PATH_INFO"]
        answer = urlopen(Request(environ["NEMCON_URL"] + path, body, {"Content-Type": "application/json"}))
        is_lost = path.endswith(ending) and next(losses, None) is not None
        start("502 Bad Gateway" if is_lost else "200 OK", [])
        return [b"" if is_lost else answer.read()]

    return serve_wsgi(app)


@pytest.mark.parametrize(("ending", "runs"), [("runs", 1), ("stock", 2)])
def test_a_lost_answer_has_no_second_effect(ending: str, runs: int) -> None:
    numbers = iter(range(1, 10))

    def work(tx: Transaction) -> None:
        with suppress(nemcon.NemconError):
            tx.on("stock").sql(sell(next(numbers)))

    transact(work, url=losing(ending, 1), timeout_s=NEVER_S)
    assert sold() == [str(runs)]


def test_a_failed_call_aborts_even_if_it_is_caught(sync_api: Alchemy) -> None:
    def work(tx: Transaction, sql: str) -> None:
        with suppress(Exception):
            tx.on("stock").fetch(sync_api.request(lambda: sync_api.auto(sql) or 404))

    with pytest.raises(nemcon.TransactionAborted, match=r"NOT_JOINED.*answered 404"):
        transact(lambda tx: work(tx, sell("a")))
    with pytest.raises(nemcon.TransactionAborted, match="answered 500: INVALID_REQUEST LISTEN"):
        transact(lambda tx: work(tx, "LISTEN sales"))
    assert sold() == []


def test_a_join_through_the_coordinator_aborts_if_its_block_raises() -> None:
    def callee(ticket: str) -> None:
        with suppress(Regret), nemcon.join(ticket) as stock:
            stock.sql(sell("a"))
            raise Regret

    with pytest.raises(nemcon.TransactionAborted, match="Regret"):
        transact(lambda tx: tx.on("stock").invite(callee))
    assert sold() == []


def test_values_keep_their_digits() -> None:
    sql = "SELECT ?::bigint, ?::float8, ?::bytea, ?::numeric::text, ?::json->>'a', "
    sql += "extract(epoch FROM ?::timestamptz)::text"
    given = [
        2**63 - 1,
        float("-inf"),
        b"\0",
        Decimal("1.10"),
        {"a": "ä"},
        datetime.fromtimestamp(1.000001, UTC),
    ]
    assert transact(lambda tx: tx.on("stock").sql(sql, given).rows) == [(*given[:3], "1.10", "ä", "1.000001")]


def test_a_function_that_has_not_run_commits_nothing() -> None:
    with pytest.raises(TypeError, match="async or a generator"):
        transact(lambda tx: (tx.on("stock").sql(sell(id)) for id in "a"))

"""A consumer's writes commit with its position."""

import asyncio
import os
import queue
import socket
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from functools import partial
from typing import Any
from urllib.error import HTTPError
from urllib.request import Request

import pytest
from conftest import started
from sqlalchemy import NullPool, text
from sqlalchemy.ext.asyncio import create_async_engine
from stacks import NEVER_S, Alchemy, Regret, Stack, sell, serve_wsgi, sold, url_for, urlopen
from topics import Topic

import nemcon
from nemcon import Message
from nemcon.sqlalchemy import enlist

Check = Callable[[list[Message], nemcon.Transaction], object]


class Clock:
    now = 0.0

    def monotonic(self) -> float:
        return self.now


@contextmanager
def selling(stack: Stack, topic: Topic, check: Check, workers: int = 1, **options: Any) -> Iterator[Callable[[], Any]]:
    """Runs a consumer that sells each body. Gives a function that waits for the bodies of the next committed batch."""
    committed: queue.Queue[Any] = queue.Queue()
    stop = threading.Event()

    def handler(messages: list[Message], tx: nemcon.Transaction) -> None:
        for message in messages:
            stack.auto(sell(message.body))
        nemcon.after_commit(partial(committed.put, [each.body for each in messages]))
        check(messages, tx)

    consume = partial(stack.service.consume, topic.name, handler, name="seller", at=topic.at, stop=stop, **options)
    with ThreadPoolExecutor(workers) as threads:
        running = [threads.submit(consume) for _ in range(workers)]
        running[0].add_done_callback(committed.put)
        try:
            yield partial(committed.get, timeout=NEVER_S)
        finally:
            stop.set()
            for each in running:
                each.result()


@pytest.mark.parametrize("name", ["psycopg", "wsgi"])
def test_a_failing_message_is_parked_and_the_others_have_one_effect(name: str, topic: Topic) -> None:
    stack = started(name)
    stack.configure()
    source = Topic("orders")
    source.publish(*"abcd")
    runs = []

    def check(messages: list[Message], _: object) -> None:
        runs.append("".join(each.body for each in messages))
        topic.send(runs[-1])
        if "b" in runs[-1] and not messages[0].was_parked:
            raise Regret

    with selling(stack, source, check, attempts=2) as next_batch:
        assert sorted([next_batch(), next_batch()]) == [["a"], ["c", "d"]]
        again = {"parked": {"topic": source.name, "consumer": "seller", "position": 2, "state": "again"}}
        nemcon.transact(lambda tx: tx.on("orders")._run(again))
        assert next_batch() == ["b"]
    assert (runs, topic.news(), sold()) == (["abcd", "a", "b", "b", "cd", "b"], ["a", "cd", "b"], [*"abcd"])


def test_later_messages_of_a_key_wait_behind_its_parked_message(sync_api: Alchemy, topic: Topic) -> None:
    topic.publish("a", "b", key="one")
    topic.publish("c")

    def check(messages: list[Message], _: object) -> None:
        if messages[0].body == "a" and not messages[0].was_parked:
            raise Regret

    with selling(sync_api, topic, check, attempts=1) as next_batch:
        assert next_batch() == ["c"]
        again = {"parked": {"topic": topic.name, "consumer": "seller", "position": 1, "state": "again"}}
        nemcon.transact(lambda tx: tx.on(topic.at)._run(again))
        assert next_batch() == ["a", "b"]


def test_a_batch_of_parked_messages_that_fails_is_handled_one_by_one(sync_api: Alchemy, topic: Topic) -> None:
    runs: list[str] = []

    def check(messages: list[Message], _: object) -> None:
        bodies = "".join(each.body for each in messages)
        if messages[0].was_parked:
            runs.append(bodies)
        if bodies != "e" and ("b" in bodies or not messages[0].was_parked):
            raise Regret

    topic.publish(*"abcde")
    with selling(sync_api, topic, check, attempts=1) as next_batch:
        assert next_batch() == ["e"]
        again = {"topic": topic.name, "consumer": "seller", "state": "again"}
        nemcon.transact(lambda tx: tx._execute(topic.at, [{"parked": {**again, "position": at}} for at in range(1, 5)]))
        assert sorted([next_batch(), next_batch()]) == [["a"], ["c", "d"]]
    assert (runs, sold()) == (["abcd", "a", "b", "cd"], [*"acde"])


def test_a_parked_message_that_fails_again_waits_for_the_next_retry(sync_api: Alchemy, topic: Topic) -> None:
    runs: list[str] = []
    has_retried = threading.Event()

    def check(messages: list[Message], _: object) -> None:
        runs.append(messages[0].body)
        if messages[0].was_parked:
            has_retried.set()
        if runs[-1] == "a" and runs.count("a") <= 2:
            raise Regret

    topic.publish("a", "b")
    with selling(sync_api, topic, check, attempts=1, most=1) as next_batch:
        assert next_batch() == ["b"]
        again = {"parked": {"topic": topic.name, "consumer": "seller", "position": 1, "state": "again"}}
        nemcon.transact(lambda tx: tx.on("stock")._run(again))
        assert has_retried.wait(NEVER_S)
        topic.publish("c")
        assert next_batch() == ["c"]
    assert (runs, sold()) == ([*"abac"], ["b", "c"])


def test_an_outage_is_no_attempt(sync_api: Alchemy, topic: Topic, monkeypatch: pytest.MonkeyPatch) -> None:
    losses = {"GET": 1, "begin": 1, "stock": 1, "commit": 1, "connect": 2}
    borrow = sync_api.source.borrow

    def is_lost(what: str) -> bool:
        losses[what] = losses.get(what, 0) - 1
        return losses[what] >= 0

    def proxy(request: dict[str, Any], start: Any) -> list[bytes]:
        body = request["wsgi.input"].read(int(request.get("CONTENT_LENGTH", 0))) or None
        url = os.environ["NEMCON_URL"] + request["RAW_URI"]
        try:
            response = urlopen(Request(url, body, {"Content-Type": "application/json"}))
        except HTTPError as refusal:
            response = refusal
        answer = response.read()
        start(f"{response.status} Passed on", [])
        return [b"" if is_lost(url.rpartition("/")[2] if body else "GET") else answer]

    def connect() -> Any:
        if is_lost("connect"):
            raise ConnectionRefusedError
        return borrow()

    def cancel(tx: nemcon.Transaction) -> None:
        tx._report(f"{tx.id}/abort", {})

    faults: list[Any] = [cancel, cancel, lambda _: sync_api.auto("SELECT pg_terminate_backend(pg_backend_pid())")]
    faults.append(lambda _: sync_api.auto("DO $$ BEGIN RAISE disk_full; END $$"))
    faults.append(lambda _: sync_api.auto("SELECT pg_cancel_backend(pg_backend_pid()), pg_sleep(200)"))

    def unavailable(_: object, start: Any) -> list[bytes]:
        start("503 Service Unavailable", [])
        return []

    def call_closed_port(tx: nemcon.Transaction) -> None:
        with socket.socket() as closed:
            closed.bind(("127.0.0.1", 0))
            tx.on("stock").fetch(Request(f"http://127.0.0.1:{closed.getsockname()[1]}"))

    gateway = serve_wsgi(unavailable)
    faults += [call_closed_port, lambda tx: tx.on("stock").fetch(Request(gateway))]
    monkeypatch.setattr(sync_api.source, "borrow", connect)
    sync_api.configure(url=serve_wsgi(proxy))
    topic.publish("a", "b")
    with selling(sync_api, topic, lambda _, tx: faults and faults.pop()(tx), attempts=1) as next_batch:
        assert next_batch() == ["a", "b"]
    assert (faults, sold()) == ([], ["a", "b"])


def test_workers_that_get_the_same_batches_have_one_effect(
    sync_api: Alchemy, topic: Topic, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr("nemcon._transactions.consumer.HOLD_MS", 1)
    topic.publish(*"abcdef")
    with selling(sync_api, topic, lambda *_: None, workers=2, most=2) as next_batch:
        assert sorted(next_batch() for _ in range(3)) == [[*"ab"], [*"cd"], [*"ef"]]
    assert (sold(), "NEMCON_CONSUMER_FAILURE" in caplog.text) == ([*"abcdef"], False)


def test_lanes_are_handled_at_once(sync_api: Alchemy, topic: Topic) -> None:
    both = threading.Barrier(2, timeout=NEVER_S)
    topic.publish(*"abcdef")
    with selling(sync_api, topic, lambda *_: both.wait(), lanes=2) as next_batch:
        assert sorted(next_batch() + next_batch()) == [*"abcdef"]


def test_a_handler_that_uses_up_its_time_has_failed(
    sync_api: Alchemy, topic: Topic, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    def check(messages: list[Message], tx: nemcon.Transaction) -> None:
        if messages[0].body == "a":
            clock.now += 30
            tx._api.deadline = 0

    monkeypatch.setattr("nemcon._transactions.batch.time", clock := Clock())
    topic.publish("a", "b")
    with selling(sync_api, topic, check, attempts=1) as next_batch:
        assert next_batch() == ["b"]
    assert (sold(), "within 30 s" in caplog.text, "has parked message 1" in caplog.text) == (["b"], True, True)


def test_a_timeout_after_a_long_wait_shrinks_the_batch_and_parks_nothing(
    sync_api: Alchemy, topic: Topic, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    def check(messages: list[Message], tx: nemcon.Transaction) -> None:
        if len(messages) == 4:
            clock.now += 30
            tx._longest_wait_s = 7.5
            tx._api.deadline = 0

    monkeypatch.setattr("nemcon._transactions.batch.time", clock := Clock())
    topic.publish(*"abcd")
    with selling(sync_api, topic, check, attempts=1) as next_batch:
        assert sorted(next_batch() for _ in range(3)) == [["a"], ["b", "c"], ["d"]]
    assert (sold(), "NEMCON_CONSUMER_FAILURE" in caplog.text) == ([*"abcd"], False)


def test_a_consumer_that_can_not_work_says_so(sync_api: Alchemy) -> None:
    for options, cause in (
        ({"at": "nobody", "timeout_s": 0.01}, "UNKNOWN_PARTICIPANT|DEADLINE"),
        ({"most": 0}, "most"),
    ):
        with pytest.raises(nemcon.NemconError, match=cause):
            sync_api.service.consume("t", print, name="seller", **options)


def test_a_cancelled_consumer_with_asyncpg_leaves_its_batch_to_the_next(topic: Topic) -> None:
    engine = create_async_engine(url_for("asyncpg"), poolclass=NullPool)
    service = enlist(engine, participant="stock")

    async def main(is_cancelled: bool) -> None:
        async def handler(messages: list[Message], _: object) -> None:
            async with engine.begin() as connection:
                await connection.execute(text(sell(messages[0].body)))
            if is_cancelled:
                task.cancel()
                await asyncio.sleep(NEVER_S)
            stop.set()

        stop = asyncio.Event()
        task = asyncio.create_task(service.consume_async(topic.name, handler, name="seller", attempts=1, stop=stop))
        await task

    topic.publish("a")
    with pytest.raises(asyncio.CancelledError):
        asyncio.run(main(is_cancelled=True))
    assert sold() == []
    asyncio.run(main(is_cancelled=False))
    assert sold() == ["a"]


def test_a_batch_that_needs_too_many_tickets_is_halved(sync_api: Alchemy, topic: Topic, caplog: Any) -> None:
    def check(messages: list[Message], tx: nemcon.Transaction) -> None:
        for _ in range(64 if len(messages) > 2 else 0):
            tx.on("stock").invite(str)

    sync_api.atomic(lambda: list(map(topic.send, "abcde")))
    with selling(sync_api, topic, check, timeout_s=NEVER_S) as next_batch:
        assert [next_batch() for _ in range(3)] == [["a", "b"], ["c", "d"], ["e"]]
    assert "NEMCON_CONSUMER_FAILURE" not in caplog.text


def test_the_log_of_a_failed_batch_has_its_transaction(
    sync_api: Alchemy, topic: Topic, caplog: pytest.LogCaptureFixture
) -> None:
    begun = []

    def fail_once(*_: object) -> None:
        begun.append(nemcon.transaction_id())
        if len(begun) == 1:
            raise ValueError

    topic.publish("a")
    with selling(sync_api, topic, fail_once) as next_batch:
        assert next_batch() == ["a"]
    assert f"ValueError:  (transaction {begun[0]})" in caplog.text

"""How a request ends: rollbacks on demand, refused tickets, lazy results, and work after the decision."""

import asyncio
import gzip
import io
import itertools
import json
import logging
import queue
import threading
from collections.abc import AsyncIterator, Iterator
from contextlib import suppress
from functools import partial
from typing import Any
from urllib.error import HTTPError
from urllib.request import Request

import fastapi
import flask
import psycopg
import pytest
from django import db
from sqlalchemy import NullPool, create_engine, event, text
from sqlalchemy.ext.asyncio import create_async_engine
from stacks import (
    DATABASE,
    NEVER_S,
    Alchemy,
    Django,
    Handler,
    Regret,
    RejectedForm,
    Stack,
    admin,
    alias,
    sell,
    serve_asgi,
    serve_wsgi,
    sold,
    url_for,
    urlopen,
)
from starlette.routing import Route, Router

import nemcon
from nemcon._core.response import has_graphql_errors, response_of
from nemcon._core.warnings import warn
from nemcon.sqlalchemy import enlist

FAILED = {"data": None, "errors": [{"message": "sold out"}]}


def test_a_handler_marks_its_request_for_rollback(stack: Stack) -> None:
    def handler() -> str:
        nemcon.set_rollback_only()
        stack.auto(sell("a"))
        return "own"

    assert (stack.order(handler), sold()) == ((200, '"own"'), [])
    assert (stack.call(handler), sold()) == ((200, '"own"'), ["a"])


def test_a_failure_below_400_is_told_in_a_header(stack: Stack) -> None:
    def told(handler: Handler) -> tuple[int, str | None]:
        def call(ticket: str) -> tuple[int, str | None]:
            request = stack.request(handler)
            request.add_header("Nemcon-Ticket", ticket)
            with urlopen(request) as response:
                answers.append((response.status, response.headers["Nemcon-Rollback"]))
            return answers[-1]

        answers: list[tuple[int, str | None]] = []
        with suppress(nemcon.TransactionAborted):
            nemcon.transact(lambda tx: tx.on("stock").invite(call), timeout_s=NEVER_S)
        return answers[0]

    def reject() -> None:
        stack.auto(sell("a"))
        raise RejectedForm

    assert [told(nemcon.set_rollback_only), told(lambda: None)] == [(200, "always"), (200, None)]
    # Like a 4xx, it commits if the caller goes on, and aborts `fetch`.
    assert (told(reject), sold()) == ((200, "after-call"), ["a"])
    with pytest.raises(nemcon.TransactionAborted):
        nemcon.transact(lambda tx: tx.on("stock").fetch(stack.request(reject)), timeout_s=NEVER_S)
    assert sold() == []


def test_a_call_of_a_transaction_without_a_ticket_is_refused(stack: Stack) -> None:
    request = stack.request(lambda: stack.auto(sell("a")))
    request.add_header("Nemcon-Context", "0" * 32)
    with pytest.raises(HTTPError) as refused, urlopen(request):
        pass
    with refused.value as response:
        assert ("--call" in response.headers["Nemcon-Failure"], sold()) == (True, [])


def test_a_get_without_its_ticket_reports_a_refused_write_that_it_has_caught(stack: Stack) -> None:
    def get(handler: Handler) -> tuple[int, bool]:
        request = stack.request(handler)
        request.method = "GET"
        request.add_header("Nemcon-Context", "0" * 32)
        try:
            response = urlopen(request)
        except HTTPError as error:
            response = error
        with response:
            return response.status, "Nemcon-Failure" in response.headers

    def write() -> None:
        with suppress(Exception):
            stack.auto(sell("a"))

    assert [get(lambda: stack.auto("SELECT 1")), get(write), sold()] == [(200, False), (500, True), []]


@pytest.mark.parametrize("framework", ["flask", "a stream of flask", "fastapi", "a router of fastapi"])
def test_a_route_outside_the_middleware_does_not_write_with_a_ticket(sync_api: Alchemy, framework: str) -> None:
    def outer() -> str:
        with nemcon.outside():
            sync_api.auto(sell("outside"))
        try:
            sync_api.auto(sell("alone"))
        except nemcon.NemconError as refusal:
            return str(refusal)
        return "written"

    app: Any = fastapi.FastAPI() if "fastapi" in framework else flask.Flask(__name__)
    sync_api.service.wsgi(flask.Flask("the one that joins"))
    app.post("/outer")((lambda: (outer() for _ in "1")) if "stream" in framework else outer)
    if "router" in framework:
        app = Router([Route("/outer", lambda _: fastapi.Response(outer()), methods=["POST"])])
    url = (serve_asgi if "fastapi" in framework else serve_wsgi)(app)

    def post(headers: dict[str, str]) -> tuple[str, list[str]]:
        with urlopen(Request(f"{url}/outer", method="POST", headers=headers)) as response:
            return response.read().decode(), sorted(sold())

    answer, rows = post({"Nemcon-Ticket": "any"})
    assert ("has not joined" in answer, rows) == (True, ["outside"])
    assert post({})[1] == ["alone", "outside"]


def test_a_function_that_may_write_is_refused_through_another_engine(sync_api: Alchemy) -> None:
    other = create_engine(sync_api.engine.url, poolclass=NullPool, isolation_level="AUTOCOMMIT")

    def select(sql: str) -> None:
        with other.connect() as connection:
            connection.exec_driver_sql(sql)

    select(f"CREATE OR REPLACE FUNCTION sell_one() RETURNS void LANGUAGE sql AS $$ {sell('a')} $$")
    sync_api.aborts(lambda: select("SELECT sell_one()"), "another engine")
    assert sync_api.order(lambda: select("SELECT random()"))[0] == 200
    with pytest.raises(nemcon.NemconError, match="would commit by itself"):
        nemcon.transact(lambda _: sync_api.auto("SELECT sell_one()"))
    assert sold() == []


def test_join_raises_after_set_rollback_only(sync_api: Alchemy) -> None:
    def call(ticket: str) -> None:
        with pytest.raises(nemcon.NemconError, match="NOT_ACTIVE"):
            sync_api.service.join(ticket, sync_api.service.set_rollback_only)

    with pytest.raises(nemcon.TransactionAborted):
        nemcon.transact(lambda tx: tx.on("stock").invite(call))


def test_rollback_if_sees_the_whole_body(stack: Stack) -> None:
    def handler(result: object) -> object:
        stack.auto(sell("a"))
        return result

    stack.configure(rollback_if=has_graphql_errors)
    for result in (FAILED, iter(json.dumps(FAILED).partition("rr"))):
        assert (stack.order(partial(handler, result)), sold()) == ((200, json.dumps(FAILED)), [])
    stack.keeps_meaning(partial(handler, {"data": FAILED}), ["a"])
    stack.configure(rollback_if=lambda _: 1 / 0)
    assert (stack.order(partial(handler, None))[0], sold()) == (500, [])


def test_what_counts_as_graphql_errors() -> None:
    assert has_graphql_errors(response_of(200, gzip.compress(json.dumps([1, FAILED]).encode())))
    for body in [b"", b'\xff"errors"', b'{"errors": []}', b'{"errors": 1}', b'{"errors": ["message", {}]}']:
        assert not has_graphql_errors(response_of(200, body))


def test_a_made_up_ticket_reveals_nothing_and_logs_no_error(stack: Stack, caplog: pytest.LogCaptureFixture) -> None:
    for ticket in ["echo", "echo.1~" + "a" * 22]:
        status, failure = stack.call(lambda: None, ticket)
        assert (status, "echo" in failure) == (400, False)
    assert [each for each in caplog.records if each.levelno >= logging.ERROR] == []


def test_a_repeated_request_is_a_failed_call(stack: Stack) -> None:
    def twice(ticket: str) -> list[int]:
        return [stack.call(lambda: None, ticket)[0] for _ in range(2)]

    assert nemcon.transact(lambda tx: tx.on("stock").invite(twice)) == [200, 500]


def test_a_caller_learns_why_its_ticket_was_refused(sync_api: Alchemy) -> None:
    with pytest.raises(nemcon.TransactionAborted, match="400: TICKET_REFUSED"):
        nemcon.transact(lambda tx: tx.on("orders").fetch(sync_api.request(lambda: None)))


def test_a_write_in_transact_that_does_not_join_is_refused(sync_api: Alchemy) -> None:
    def as_advised(tx: nemcon.Transaction) -> Any:
        sync_api.auto("TABLE sale")
        with nemcon.outside():
            sync_api.auto(sell("a"))
        tx.on("stock").invite(lambda ticket: sync_api.service.join(ticket, lambda: sync_api.auto(sell("b"))))
        return nemcon.bind(sync_api.auto)

    nemcon.transact(as_advised)(sell("c"))
    with pytest.raises(nemcon.NemconError, match="after_decision can't wait"):
        nemcon.transact(lambda _: nemcon.after_decision(str))
    with nemcon.outside(), pytest.raises(nemcon.NemconError, match=r"service\.join"):
        nemcon.transact(lambda _: sync_api.auto(sell("e")))
    assert sold() == [*"abc"]


def test_lazy_results_join(sync_api: Alchemy) -> None:
    async def coroutine() -> Any:
        return sync_api.auto(sell("a"))

    async def stream() -> AsyncIterator[Any]:
        yield sync_api.auto(sell("b"))

    def work(commits: bool, tx: nemcon.Transaction) -> None:
        async def joined(lazy: Any) -> Any:
            return await sync_api.service.join_async(tx.on("stock").invite(str), lambda: asyncio.sleep(0, lazy))

        async def consume() -> None:
            assert await (await joined(coroutine())) == []
            assert [each async for each in await joined(stream())] == [[]]
            assert list(await joined(sync_api.auto(sell(id)) for id in "c")) == [[]]

        asyncio.run(consume())
        assert list(sync_api.service.join(tx.on("stock").invite(str), lambda: map(sync_api.auto, [sell("d")]))) == [[]]
        if not commits:
            raise Regret

    for commits in (False, True):
        with suppress(Regret):
            nemcon.transact(partial(work, commits))
        assert sold() == ([*"abcd"] if commits else [])


def test_after_decision_runs_once_with_the_outcome(stack: Stack, caplog: pytest.LogCaptureFixture) -> None:
    seen: queue.Queue[object] = queue.Queue()

    def handler(status: int = 200) -> int:
        stack.auto(sell("a"))
        nemcon.after_decision(lambda _: 1 / 0)
        nemcon.after_decision(
            lambda outcome: seen.put((outcome, admin.execute("TABLE sale").rowcount, nemcon.transaction_id()))
        )
        return status

    stack.order(handler, commits=False)
    assert seen.get(timeout=NEVER_S) == ("aborted", 0, None)
    stack.order(partial(handler, 500))
    assert seen.get(timeout=NEVER_S) == ("aborted", 0, None)
    stack.order(handler)
    assert (seen.get(timeout=NEVER_S), sold()) == (("committed", 1, None), ["a"])
    assert (stack.call(handler)[0], seen.get_nowait(), seen.empty()) == (200, ("committed", 1, None), True)
    assert "NEMCON_AFTER_DECISION" in caplog.text


def test_an_iterator_of_any_class_joins(sync_api: Alchemy) -> None:
    class Sales(Iterator[Any]):
        count = 0

        def __next__(self) -> Any:
            if self.count == 2:
                raise StopIteration
            self.count += 1
            return sync_api.auto(sell(f"{id(self)} {self.count}"))

    class AsyncSales(AsyncIterator[Any]):
        sales = Sales()

        async def __anext__(self) -> Any:
            for each in self.sales:
                return each
            raise StopAsyncIteration

    async def consume(ticket: str) -> list[Any]:
        return [
            each async for each in await sync_api.service.join_async(ticket, lambda: asyncio.sleep(0, AsyncSales()))
        ]

    def query() -> Any:
        with sync_api.engine.connect() as connection:
            return connection.scalars(text("SELECT 1"))

    def work(tx: nemcon.Transaction) -> None:
        ticket = partial(tx.on("stock").invite, str)
        sales = sync_api.service.join(ticket(), Sales)
        assert (list(sales), sales.count) == ([[], []], 2)
        assert asyncio.run(consume(ticket())) == [[], []]
        assert sync_api.service.join(ticket(), lambda: io.StringIO("a")).read() == "a"
        assert sync_api.service.join(ticket(), query).all() == [1]
        raise Regret

    with pytest.raises(Regret):
        nemcon.transact(work)
    assert sold() == []


def decide_while_a_waiter_fills_the_pool(stack: Stack) -> None:
    is_full = threading.Event()
    is_released = threading.Event()
    waiters = []

    def wait_for_release() -> None:
        with stack.transaction():
            is_full.set()
            stack.wait(is_released)

    def fill_pool() -> None:
        waiters.append(Stack().start(lambda: stack.call(wait_for_release)))
        stack.wait(is_full)

    stack.order(lambda: nemcon.after_decision(lambda _: is_released.set()), then=fill_pool)
    assert waiters[0]() == (200, "null")


@pytest.mark.parametrize("driver", ["psycopg", "psycopg2", "asyncpg", "psycopg_async"])
def test_a_decision_needs_no_connection_of_the_engine(driver: str) -> None:
    decide_while_a_waiter_fills_the_pool(Alchemy(driver, pool_size=1, max_overflow=0))


def test_a_decision_needs_no_connection_of_djangos_pool(site: Django, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(alias, "OPTIONS", {"pool": {"min_size": 1, "max_size": 1}})
    try:
        decide_while_a_waiter_fills_the_pool(site)
    finally:
        db.connection.close_pool()


def test_waiting_works_share_one_connection_replace_it_and_close_it() -> None:
    stack = Alchemy("psycopg")
    outcomes: queue.Queue[str] = queue.Queue()
    opened: queue.Queue[Any] = queue.Queue()
    extras = []

    def break_connection() -> None:
        extras.append(opened.get(timeout=NEVER_S))
        admin.execute(f"SELECT pg_terminate_backend({extras[0].info.backend_pid})")
        extras.append(opened.get(timeout=NEVER_S))

    stack.auto("SELECT 1")
    event.listen(stack.engine, "connect", lambda connection, _: opened.put(connection))
    stack.order(*[lambda: nemcon.after_decision(outcomes.put)] * 3, then=break_connection)
    assert [outcomes.get(timeout=NEVER_S) for _ in range(3)] == ["committed"] * 3
    assert ([each.closed for each in extras], opened.empty()) == ([True, True], True)


def test_the_pool_is_asked_if_no_other_connection_opens(stack: Stack, monkeypatch: pytest.MonkeyPatch) -> None:
    ran = threading.Event()
    monkeypatch.setattr(stack.source, "connect_extra", lambda: psycopg.connect(DATABASE, dbname="missing"))
    stack.order(lambda: nemcon.after_commit(ran.set))
    stack.wait(ran)


def test_work_outlasts_an_outage_of_hours(monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture) -> None:
    stack = Alchemy("psycopg", poolclass=NullPool)
    ran = threading.Event()
    failures = iter(range(3))

    def refuse(*_: Any) -> None:
        if next(failures, None) is not None:
            raise ConnectionRefusedError

    def hours(**_: float) -> Iterator[float]:
        return itertools.count(0, 3600)

    def handler() -> None:
        nemcon.after_commit(ran.set)
        event.listen(stack.engine, "do_connect", refuse)

    monkeypatch.setattr(stack.source, "attempts", hours)
    stack.order(handler)
    stack.wait(ran)
    assert "NEMCON_DECISION_DELAYED" in caplog.text


@pytest.mark.parametrize("kind", ["hook", "task"])
def test_a_shutdown_waits_for_late_work(kind: str) -> None:
    engine = create_async_engine(url_for("asyncpg"))
    service = enlist(engine, wait_s=NEVER_S, strict=True)
    is_stopping = threading.Event()
    answered = asyncio.Event()

    async def late() -> None:
        await answered.wait()
        async with engine.begin() as connection:
            await connection.execute(text(sell("a")))

    async def work() -> Any:
        if kind == "task":
            return asyncio.create_task(late())
        return service.after_decision(lambda _: admin.execute(sell("a")))

    async def app(_: Any, receive: Any, __: Any) -> None:
        await receive()
        await engine.dispose()

    async def shut_down() -> Any:
        is_stopping.set()
        return {"type": "lifespan.shutdown"}

    async def serve(ticket: str) -> None:
        await service.join_async(ticket, work)
        answered.set()
        await asyncio.sleep(0)
        await service.asgi(app)({"type": "lifespan"}, shut_down, None)

    def call(ticket: str) -> Any:
        server = Stack().start(lambda: asyncio.run(serve(ticket)))
        Stack().wait(is_stopping)
        return server

    assert (nemcon.transact(lambda tx: tx.on("stock").invite(call))(), sold()) == (None, ["a"])


@pytest.mark.parametrize("driver", ["psycopg", "psycopg2", "asyncpg"])
def test_a_pool_whose_connections_have_died_costs_no_request(driver: str) -> None:
    stack = Alchemy(driver)

    def fill(count: int = 3) -> Any:
        with stack.transaction() as run:
            return run("SELECT pg_backend_pid()") + (fill(count - 1) if count > 1 else [])

    for pid in json.loads(stack.call(fill)[1]):
        admin.execute(f"SELECT pg_terminate_backend({pid}, {int(NEVER_S * 1000)})")
    assert (stack.order(lambda: stack.auto(sell("a")))[0], sold()) == (200, ["a"])


def test_warnings_are_limited_for_each_code_and_minute(
    monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    class Clock:
        now = 100.0

        def monotonic(self) -> float:
            return self.now

    clock = Clock()
    monkeypatch.setattr("nemcon._core.warnings.time", clock)
    for clock.now in (100, 159, 160):
        for number in range(30):
            warn("FREQUENT", str(number // 2))
        warn("RARE", "0")
    assert caplog.messages == [*(f"FREQUENT: {number}" for number in range(10)), "RARE: 0"] * 2

"""Which responses prepare, and what the middleware passes on."""

import asyncio
import time
from collections.abc import Iterator
from contextlib import suppress
from contextvars import copy_context
from typing import Any

import fastapi
import flask
import pytest
from sqlalchemy import event
from stacks import Alchemy, Stack, sell, serve_wsgi, sold
from starlette.middleware.cors import CORSMiddleware
from werkzeug.middleware.dispatcher import DispatcherMiddleware
from werkzeug.middleware.proxy_fix import ProxyFix

import nemcon

START = {"type": "http.response.start", "status": 200}
CHUNK = {"type": "http.response.body", "body": b"a", "more_body": True}
END = {"type": "http.response.body"}


@pytest.mark.parametrize(
    ("messages", "rows"),
    [
        ([], []),
        ([START], []),
        ([START, CHUNK], []),
        ([START, CHUNK, END], ["a"]),
        ([{**START, "status": 499}, END], ["a"]),
        ([{**START, "status": 500}, END], []),
    ],
)
def test_only_a_whole_response_below_500_prepares(sync_api: Alchemy, messages: list[Any], rows: list[str]) -> None:
    sent = []
    sync_api.configure(strict=True)

    async def app(_: Any, __: Any, send: Any) -> None:
        sync_api.auto(sell("a"))
        for message in messages:
            await send(message)

    async def record(message: Any) -> None:
        sent.append(message)

    async def call(ticket: str) -> None:
        request = {"type": "http", "headers": [(b"nemcon-ticket", ticket.encode())]}
        await sync_api.service.asgi(app)(request, None, record)

    with suppress(nemcon.TransactionAborted):
        nemcon.transact(lambda tx: tx.on("stock").invite(lambda ticket: asyncio.run(call(ticket))))
    assert (sent, sold()) == (messages, rows)


def test_the_body_of_a_bare_wsgi_application_belongs_to_its_request(sync_api: Alchemy) -> None:
    def app(request: Any, start: Any) -> Iterator[bytes]:
        with suppress(Exception):
            sync_api.auto("LISTEN sales" if request["QUERY_STRING"] else sell("a"))
        start(f"{request['PATH_INFO'][1:]} Status", [])
        yield b"own"

    stack = Stack()
    sync_api.configure(strict=True)
    stack.url = serve_wsgi(sync_api.service.wsgi(app))
    stack.keeps_meaning("/200", ["a"])
    assert (stack.order("/500"), sold()) == ((500, "own"), [])
    assert stack.order("/200?refused")[1].startswith("INVALID_REQUEST LISTEN")


def test_a_handler_does_not_get_its_clients_nemcon_accept(sync_api: Alchemy) -> None:
    seen: list[Any] = []
    sync_api.configure(strict=True)

    async def asgi(request: Any, *_: Any) -> None:
        seen.append(request["headers"])

    def wsgi(environ: Any, _: Any) -> list[bytes]:
        seen.append(environ)
        return []

    request = {"type": "http", "headers": [(b"nemcon-accept", b"409"), (b"accept", b"*/*")]}
    asyncio.run(sync_api.service.asgi(asgi)(request, None, None))
    sync_api.service.wsgi(wsgi)({"HTTP_NEMCON_ACCEPT": "409", "HTTP_ACCEPT": "*/*"}, None)
    assert seen == [[(b"accept", b"*/*")], {"HTTP_ACCEPT": "*/*"}]


def test_the_first_cause_is_reported_and_logged(sync_api: Alchemy, caplog: pytest.LogCaptureFixture) -> None:
    def handler() -> None:
        for sql in ["LISTEN sales", "RESET ALL"]:
            with suppress(Exception):
                sync_api.auto(sql)

    sync_api.aborts(handler, "LISTEN")
    assert "NEMCON_ROLLED_BACK" in caplog.text


def test_a_thread_may_wait_for_the_decision_before_the_response_is_sent() -> None:
    stack = Alchemy("psycopg")
    jobs = []

    def handler() -> None:
        late = nemcon.bind(lambda: stack.auto(sell("a")))

        def start_late_work(*_: Any) -> None:
            jobs.append(stack.start(late))
            while not stack.source.pending:
                time.sleep(0.001)

        event.listen(stack.engine, "checkin", start_late_work, once=True)

    assert (stack.order(handler)[0], jobs[0](), sold()) == (200, [], ["a"])


@pytest.mark.parametrize("are_independent", [False, True])
def test_independent_calls_covers_a_call_within_a_part(sync_api: Alchemy, are_independent: bool) -> None:
    def work(tx: nemcon.Transaction) -> None:
        def own() -> None:
            sync_api.auto(sell("a"))
            seen.append(tx.on("stock").fetch(sync_api.request(lambda: sync_api.auto("TABLE sale"))))

        tx.on("stock").invite(lambda ticket: sync_api.service.join(ticket, own))

    seen: list[bytes] = []
    sync_api.configure(independent_calls=are_independent)
    nemcon.transact(work)
    assert (seen, sold()) == ([b"[]" if are_independent else b'["a"]'], ["a"])


def test_a_ticket_that_is_in_use_is_named(sync_api: Alchemy) -> None:
    def twice(ticket: str) -> list[str]:
        return [sync_api.call(lambda: None, ticket)[1] for _ in range(2)]

    assert nemcon.transact(lambda tx: tx.on("stock").invite(twice))[1].startswith("TICKET_REFUSED This ticket is in")


def test_a_plain_wsgi_body_is_passed_on_as_it_is(sync_api: Alchemy) -> None:
    """A server looks at the body's type and length, as for sendfile."""
    body, app = [b"a"], flask.Flask(__name__)
    assert sync_api.service.wsgi(lambda *_: app and body)({}, None) is body


def test_an_application_without_a_guard_is_refused_at_the_start(sync_api: Alchemy) -> None:
    def bare(*_: Any) -> Any: ...

    def around(app: Any) -> Any:
        return lambda *request: app(*request)

    for wrap in (sync_api.service.wsgi, sync_api.service.asgi):
        for app in (bare, around(bare), ProxyFix(bare), CORSMiddleware(bare)):
            with pytest.raises(nemcon.NemconError, match=r"CONFIG_INVALID.*strict=True"):
                wrap(app)
    sync_api.service.wsgi(ProxyFix(around(flask.Flask(__name__).wsgi_app)))
    api = fastapi.FastAPI()
    api.add_middleware(around)
    api.add_middleware(sync_api.service.asgi)
    api.build_middleware_stack()


def test_a_route_beside_an_application_without_a_guard_does_not_write(sync_api: Alchemy) -> None:
    def app(_: Any, start: Any) -> list[bytes]:
        sync_api.auto(sell("a"))
        start("200 OK", [])
        return []

    sync_api.configure(strict=True)
    stack = Stack()
    stack.url = serve_wsgi(DispatcherMiddleware(app, {"/joined": sync_api.service.wsgi(app)}))
    stack.keeps_meaning("/joined", ["a"])
    assert (stack.order("/beside", commits=False)[0], sold()) == (500, [])


def test_the_next_request_on_a_socket_does_not_pass_for_a_plain_one(sync_api: Alchemy) -> None:
    kept = []

    async def of_server(*_: Any) -> None:
        kept.append(copy_context())

    async def app(_: Any, receive: Any, send: Any) -> None:
        await receive()
        await send(START)

    sync_api.configure(strict=True)
    asyncio.run(sync_api.service.asgi(app)({"type": "http", "headers": []}, of_server, of_server))
    for context in kept:
        with pytest.raises(nemcon.NemconError, match="in no request"):
            context.run(sync_api.auto, sell("a"))
    assert (len(kept), sold()) == (2, [])


@pytest.mark.parametrize(("dies", "checkouts"), [(False, 1), (True, 2)])
def test_a_join_is_repeated_only_once_and_only_on_a_lost_connection(dies: bool, checkouts: int) -> None:
    stack = Alchemy("psycopg")
    taken = []

    def on_checkout(connection: Any, *_: Any) -> None:
        taken.append(connection)
        if dies and len(taken) < 4:
            connection.close()

    event.listen(stack.engine, "checkout", on_checkout)
    with pytest.raises(nemcon.NemconError):
        stack.service.join(f"a~{'a' * 22}", lambda: None)
    assert len(taken) == checkouts

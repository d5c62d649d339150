"""ASGI and WSGI middleware. It holds the response until the part is prepared or rolled back."""

import asyncio
import re
from collections.abc import Awaitable, Callable, Iterable, Iterator
from contextlib import AbstractAsyncContextManager
from dataclasses import replace
from functools import partial
from http.client import responses
from typing import Any

from .._core.context import ReadOnlyCall, sharing_transactions, within, without_context, without_ticket
from .._core.lazy import each_within, evaluated, finished
from .._core.source import Source
from .._core.statuses import may_write
from .._core.warnings import warn
from .._errors import FAILURE_HEADER, PROBE_TICKET, NemconError, UnknownTicket, UnmarkedWrite, failure_response
from .._gate.progress import progress_in
from .._scope.caller import Caller
from .._scope.scope import Scope
from .before_middleware import require_guarded
from .frameworks import patch_loaded_frameworks
from .keyed_middleware import answer_asgi, answer_atomic_asgi, answer_wsgi, asgi_header
from .keyed_request import Answer, answer_atomically, is_atomic, is_keyed
from .naming import asgi_exchange, naming_asgi, naming_wsgi, wsgi_exchange

AsgiApp = Callable[[Any, Any, Any], Awaitable[None]]
WsgiApp = Callable[[dict[str, Any], Any], Iterable[bytes]]
Enter = Callable[[Scope, str | None, Callable[[], bool]], AbstractAsyncContextManager[None]]

TRANSACTION_CONTEXT = re.compile("[0-9a-f]{32}|unproxied|readonly")
HIDES_STATUS = re.compile(r"application/(grpc|connect\+)", re.IGNORECASE)
HIDDEN_STATUS = (
    "The status of gRPC, gRPC-Web or a stream of Connect can't be read by this middleware, so a failure would commit. "
    "Use unary calls of Connect's own protocol, or a server of grpcio."
)
UNMARKED = (
    "This service takes a write only with a ticket, or with the header Nemcon-Context: none. "
    "Name it in the caller's services, call it in outside, or open the route by the option plain or NEMCON_PLAIN."
)
KEY_BESIDE_TICKET = (
    "This call has an Idempotency-Key, but its transaction has no key, so a repeat would run again. "
    "Give the key to the caller's transact, or remove the header."
)


def is_plain(source: Source, ticket: str | None) -> bool:
    """For other transports, which have no header that says whether a request belongs to a transaction."""
    return ticket is None and source.options.plain is not False


def refusal_without_ticket(source: Source, path: str, header: Callable[[str], str | None]) -> NemconError | None:
    """For a request that may write. Its caller can't see every client, so the request has to say where it belongs."""
    if call := read_only_call(header):
        return call.refuse_write()
    if header("nemcon-ticket") is not None or header("nemcon-context") == "none" or source.is_open(path):
        return None
    warn("NEMCON_UNMARKED_WRITE", f"A request to {path!r} was refused. {UNMARKED}")
    return UnmarkedWrite("INVALID_REQUEST", UNMARKED)


def meta_header(meta: dict[str, Any]) -> Callable[[str], str | None]:
    """Reads the headers of a WSGI environ, or of Django's META."""
    return lambda name: meta.get(("" if name == "content-type" else "HTTP_") + name.upper().replace("-", "_"))


def take_accept(meta: dict[str, Any]) -> str | None:
    """A handler that forwards its headers would accept for its own calls what its client has named."""
    accept: str | None = meta.pop("HTTP_NEMCON_ACCEPT", None)
    return accept


def failure_answer(scope: Scope, failure: NemconError) -> Answer:
    status, headers, body = failure_response(failure)
    return Answer(status, [*headers, *scope.response_headers(500)], body)


def early_refusal(source: Source, method: str, path: str, header: Callable[[str], str | None]) -> Answer | None:
    """Answers a probe, a call whose key would be ignored, and a write that may have lost its ticket."""
    ticket = header("nemcon-ticket")
    if ticket == PROBE_TICKET:
        status, headers, body = failure_response(UnknownTicket("TICKET_REFUSED", "This is no ticket."))
        return Answer(status, headers, b"" if method == "HEAD" else body)
    if not may_write(method):
        return None
    if refusal := refusal_without_ticket(source, path, header):
        return Answer(*failure_response(refusal))
    if ticket is not None and HIDES_STATUS.match(header("content-type") or ""):
        return Answer(*failure_response(NemconError("INVALID_REQUEST", HIDDEN_STATUS)))
    has_key = source.options.idempotency is not None and header("idempotency-key") is not None
    if ticket is not None and has_key and not progress_in(header("nemcon-call") or "").is_keyed:
        return Answer(*failure_response(NemconError("INVALID_REQUEST", KEY_BESIDE_TICKET)))
    return None


def read_only_call(header: Callable[[str], str | None]) -> ReadOnlyCall | None:
    """Returns None unless the request has a transaction's context without a ticket."""
    lacks_ticket = header("nemcon-ticket") is None and TRANSACTION_CONTEXT.fullmatch(header("nemcon-context") or "")
    return ReadOnlyCall() if lacks_ticket else None


def _reporting_asgi(call: ReadOnlyCall, send: Any) -> Any:
    """The response is not held, so only its head can tell of a refused write."""

    async def report(message: Any) -> None:
        if call.refusal is not None and message["type"] == "http.response.start":
            failure = (FAILURE_HEADER.lower().encode(), failure_response(call.refusal)[2])
            message = {**message, "status": 500, "headers": [*message.get("headers", []), failure]}
        await send(message)

    return report


def _reporting_wsgi(call: ReadOnlyCall, start_response: Any) -> Any:
    def report(status: str, headers: Any, *exc_info: Any) -> Any:
        if call.refusal is not None:
            failure = (FAILURE_HEADER, failure_response(call.refusal)[2].decode())
            status, headers = "500 Internal Server Error", [*headers, failure]
        return start_response(status, headers, *exc_info)

    return report


def join[T](source: Source, ticket: str | None, work: Callable[[], T]) -> T:
    if is_plain(source, ticket):
        with without_ticket():
            return finished(work())
    scope = Scope(source)
    with scope.reporting(), scope.entered(ticket):
        value: T = evaluated(finished(work()))
        return value


def _check_mounting(source: Source, app: object) -> None:
    """Nothing tells whether the server calls this middleware, or a router that also has other routes."""
    patch_loaded_frameworks()
    if not source.options.strict:
        require_guarded(app)


def asgi_class(source: Source, enter: Enter) -> Callable[[AsgiApp], AsgiApp]:
    """Tools such as Sentry expect a middleware of Starlette to be a class, and replace its `__call__`."""

    class NemconMiddleware:
        def __init__(self, app: AsgiApp) -> None:
            _check_mounting(source, app)
            self.app = app
            self._serve = _asgi(source, enter, app)

        async def __call__(self, scope: Any, receive: Any, send: Any) -> None:
            await self._serve(scope, receive, send)

    return NemconMiddleware


async def _draining(source: Source, receive: Any) -> Any:
    """The application learns of a shutdown after the work that waits for decisions, since it then closes its pool."""
    message = await receive()
    if message["type"] == "lifespan.shutdown":
        await source.drain()
    return message


def _in_no_request(of_server: Any) -> Any:
    """The server may keep this context for the next requests on its socket, which may not pass the middleware."""

    async def call(*message: Any) -> Any:
        with within(None):
            return await of_server(*message)

    return call


def _asgi(source: Source, enter: Enter, app: AsgiApp) -> AsgiApp:
    async def middleware(request: Any, receive: Any, send: Any) -> None:
        if request["type"] == "lifespan":
            await app(request, lambda: _draining(source, receive), send)
            return
        with asgi_exchange(request).serving():
            await serve(request, _in_no_request(receive), naming_asgi(request, _in_no_request(send)))

    async def serve(request: Any, receive: Any, send: Any) -> None:
        ticket = asgi_header(request, b"nemcon-ticket")
        accept = asgi_header(request, b"nemcon-accept")
        if accept is not None:
            request["headers"] = [each for each in request["headers"] if each[0].lower() != b"nemcon-accept"]
        method = request.get("method", "GET")
        answer = early_refusal(
            source, method, request.get("path", ""), lambda name: asgi_header(request, name.encode())
        )
        if answer is None and is_keyed(source, method, asgi_header(request, b"idempotency-key"), ticket):
            with without_context():
                answer = await answer_asgi(source, request, receive, partial(handle, request))
        call = read_only_call(lambda name: asgi_header(request, name.encode()))
        if answer is None and call is None and request["type"] == "http" and is_atomic(source, request, ticket):
            with without_context():
                answer = await answer_atomic_asgi(source, partial(handle, request, receive=receive))
        if answer is not None:
            await _send_asgi(answer, send)
        elif ticket is None:
            with without_ticket(call), sharing_transactions():
                await app(request, receive, _reporting_asgi(call, send) if call else send)
        elif request["type"] == "http":
            await _send_asgi(await respond(ticket, accept, request, receive), send)
        else:
            await send({"type": "websocket.close", "code": 1008, "reason": "A WebSocket can't join a transaction."})

    async def respond(ticket: str | None, accept: str | None, request: Any, receive: Any) -> Answer:
        scope = Scope(source, Caller.of(lambda name: asgi_header(request, name.encode()), accept))
        try:
            answer = await handle(request, scope, ticket, receive)
        except Exception:
            if scope.failure is None:
                raise
            return failure_answer(scope, scope.failure)
        added = [(name.lower().encode(), value.encode()) for name, value in scope.response_headers(answer.status)]
        for message in answer.original:
            if added and "status" in message:
                message["headers"] = [*message.get("headers", []), *added]
        return answer

    async def handle(request: Any, scope: Scope, ticket: str | None, receive: Any) -> Answer:
        held: list[Any] = []

        async def listen() -> Any:
            message = await receive()
            if message["type"] == "http.disconnect":
                scope.fail(NemconError("NOT_ACTIVE", "The caller has closed its connection."))
            return message

        async def hold(message: Any) -> None:
            scope.hold(message.get("body", b""))
            # The headers may be an iterator, and are read twice.
            held.append({**message, "headers": list(message["headers"])} if "headers" in message else message)

        def status() -> int:
            return next((each["status"] for each in held if each["type"] == "http.response.start"), 500)

        def prepares() -> bool:
            is_whole = bool(held) and "status" not in held[-1] and not held[-1].get("more_body")
            return is_whole and scope.accepts(status(), b"".join(each.get("body", b"") for each in held))

        # FastAPI's dependencies may commit after the response, so the part lasts until the application returns.
        async with enter(scope, ticket, prepares):
            try:
                await app(request, listen, hold)
            except Exception as error:
                if status() < 500:
                    scope.fail_after_response(error)
                raise
            # A task that the handler has just created gets to start within the scope.
            await asyncio.sleep(0)
        given: Any = next((each.get("headers", []) for each in held if "status" in each), [])
        headers = [(name.decode("latin-1"), value.decode("latin-1")) for name, value in given]
        return Answer(status(), headers, b"".join(each.get("body", b"") for each in held), held)

    return middleware


async def _send_asgi(answer: Answer, send: Any) -> None:
    if answer.original is not None:
        for message in answer.original:
            await send(message)
        return
    headers = [(name.lower().encode("latin-1"), value.encode("latin-1")) for name, value in answer.headers]
    await send({"type": "http.response.start", "status": int(answer.status), "headers": headers})
    await send({"type": "http.response.body", "body": answer.body})


def wsgi(source: Source, app: WsgiApp) -> WsgiApp:
    _check_mounting(source, app)

    def middleware(environ: dict[str, Any], start_response: Any) -> Iterable[bytes]:
        exchange = wsgi_exchange(environ)
        with exchange.serving():
            return serve(environ, naming_wsgi(exchange, start_response))

    def serve(environ: dict[str, Any], start_response: Any) -> Iterable[bytes]:
        ticket = environ.get("HTTP_NEMCON_TICKET")
        accept = take_accept(environ)
        method = environ.get("REQUEST_METHOD", "GET")
        path = environ.get("SCRIPT_NAME", "") + environ.get("PATH_INFO", "")
        answer = early_refusal(source, method, path, meta_header(environ))
        if answer is None and is_keyed(source, method, environ.get("HTTP_IDEMPOTENCY_KEY"), ticket):
            with without_context():
                answer = answer_wsgi(source, environ, partial(handle, environ))
        call = read_only_call(meta_header(environ))
        if answer is None and call is None and is_atomic(source, environ, ticket):
            answer = answer_atomically(source, partial(handle, environ))
        if answer is None and ticket is None:
            with without_ticket(call):
                body = app(environ, _reporting_wsgi(call, start_response) if call else start_response)
            return _PlainBody(body, call) if source.options.strict or call else body
        answer = answer or respond(ticket, accept, environ)
        start_response(
            answer.original or f"{answer.status:d} {responses.get(answer.status, 'Unknown')}", answer.headers
        )
        return [answer.body]

    def respond(ticket: str | None, accept: str | None, environ: dict[str, Any]) -> Answer:
        scope = Scope(source, Caller.of(meta_header(environ), accept))
        try:
            answer = handle(environ, scope, ticket)
        except Exception:
            if scope.failure is None:
                raise
            return failure_answer(scope, scope.failure)
        return replace(answer, headers=[*answer.headers, *scope.response_headers(answer.status)])

    def handle(environ: dict[str, Any], scope: Scope, ticket: str | None) -> Answer:
        head: list[Any] = ["500 Internal Server Error", []]
        chunks: list[bytes] = []

        def write(chunk: bytes) -> None:
            scope.hold(chunk)
            chunks.append(chunk)

        def start(status: str, headers: Any, exc_info: Any = None) -> Callable[[bytes], None]:
            head[:] = [status, headers]
            chunks.clear()
            return write

        with scope.entered(ticket, lambda: scope.accepts(int(head[0][:3]), b"".join(chunks))):
            body = app(environ, start)
            try:
                for chunk in body:
                    write(chunk)
            finally:
                _close(body)
        return Answer(int(head[0][:3]), head[1], b"".join(chunks), head[0])

    return middleware


def _close(body: Iterable[bytes]) -> None:
    if hasattr(body, "close"):
        body.close()


def plain_chunks(body: Iterable[bytes], call: ReadOnlyCall | None) -> Iterator[bytes]:
    return each_within(body, lambda: without_ticket(call))


class _PlainBody:
    def __init__(self, body: Iterable[bytes], call: ReadOnlyCall | None) -> None:
        self._body = body
        self._call = call

    def __iter__(self) -> Iterator[bytes]:
        return plain_chunks(self._body, self._call)

    def close(self) -> None:
        with without_ticket(self._call):
            _close(self._body)

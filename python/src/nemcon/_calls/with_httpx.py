"""Tickets for httpx and httpx2. Transports lie below redirects and authentication, so each request gets a ticket."""

import copy
import functools
from typing import Any

from .._errors import FAILURE_HEADER
from .._scope.call_content import UNREAD
from .answer import Answer
from .call import Call
from .services import call_to


def intercept(httpx: Any) -> None:
    _intercept_sync(httpx)
    _intercept_async(httpx)


def _intercept_sync(httpx: Any) -> None:
    plain = httpx.HTTPTransport.handle_request

    @functools.wraps(plain)
    def handle(transport: Any, request: Any) -> Any:
        call = _call_of(httpx, request)
        if call is None:
            return plain(transport, request)
        return call.run(lambda: plain(transport, _with_ticket(request, call)), _answer_of)

    httpx.HTTPTransport.handle_request = handle


def _intercept_async(httpx: Any) -> None:
    plain = httpx.AsyncHTTPTransport.handle_async_request

    @functools.wraps(plain)
    async def handle(transport: Any, request: Any) -> Any:
        call = _call_of(httpx, request)
        if call is None:
            return await plain(transport, request)

        async def send() -> tuple[Any, Answer]:
            response = await plain(transport, _with_ticket(request, call))
            return response, _answer_of(response)

        return await call.run_async(send)

    httpx.AsyncHTTPTransport.handle_async_request = handle


def _call_of(httpx: Any, request: Any) -> Call | None:
    body = b"".join(request.stream) if isinstance(request.stream, httpx.ByteStream) else UNREAD
    return call_to(request.method, str(request.url), request.headers.raw, body)


def _with_ticket(request: Any, call: Call) -> Any:
    """A redirect copies the headers of the application's request, so that one must not get the ticket."""
    own = copy.copy(request)
    own.stream = request.stream
    own.headers = type(request.headers)(call.headers(request.headers.raw))
    given = request.extensions.get("timeout", {})
    timeout = {step: call.timeout(given.get(step)) for step in ("pool", "connect", "write", "read")}
    own.extensions = {**request.extensions, "timeout": timeout}
    return own


def _answer_of(response: Any) -> Answer:
    return Answer(response.status_code, response.headers.get(FAILURE_HEADER, ""))

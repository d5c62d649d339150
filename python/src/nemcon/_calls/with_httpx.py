"""Tickets for httpx. Its transports lie below redirects and authentication, so each request gets its own ticket."""

import copy
import functools
from typing import Any

import httpx

from .._errors import FAILURE_HEADER
from .answer import Answer
from .call import Call
from .content import UNREAD
from .services import call_to


def intercept() -> None:
    _intercept_sync(httpx.HTTPTransport)
    _intercept_async(httpx.AsyncHTTPTransport)


def _intercept_sync(transports: Any) -> None:
    plain = transports.handle_request

    @functools.wraps(plain)
    def handle(transport: Any, request: httpx.Request) -> Any:
        call = _call_of(request)
        if call is None:
            return plain(transport, request)
        return call.run(lambda: plain(transport, _with_ticket(request, call)), _answer_of)

    transports.handle_request = handle


def _intercept_async(transports: Any) -> None:
    plain = transports.handle_async_request

    @functools.wraps(plain)
    async def handle(transport: Any, request: httpx.Request) -> Any:
        call = _call_of(request)
        if call is None:
            return await plain(transport, request)

        async def send() -> tuple[httpx.Response, Answer]:
            response = await plain(transport, _with_ticket(request, call))
            return response, _answer_of(response)

        return await call.run_async(send)

    transports.handle_async_request = handle


def _call_of(request: httpx.Request) -> Call | None:
    body = b"".join(request.stream) if isinstance(request.stream, httpx.ByteStream) else UNREAD
    return call_to(request.method, str(request.url), request.headers.raw, body)


def _with_ticket(request: httpx.Request, call: Call) -> httpx.Request:
    """A redirect copies the headers of the application's request, so that one must not get the ticket."""
    own = copy.copy(request)
    own.stream = request.stream
    own.headers = httpx.Headers(call.headers(request.headers.raw))
    given = request.extensions.get("timeout", {})
    timeout = {step: call.timeout(given.get(step)) for step in ("pool", "connect", "write", "read")}
    own.extensions = {**request.extensions, "timeout": timeout}
    return own


def _answer_of(response: httpx.Response) -> Answer:
    return Answer(response.status_code, response.headers.get(FAILURE_HEADER, ""))

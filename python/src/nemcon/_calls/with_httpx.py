"""Tickets for httpx and httpx2. Transports lie below redirects and authentication, so each request gets a ticket."""

import copy
from typing import Any

from .._core.patch import replacing
from .._errors import FAILURE_HEADER
from .call import Answer, Call, http_answer
from .marks import CONTEXT_HEADER, mark_of, note_answer
from .services import call_to


def intercept(httpx: Any) -> None:
    _intercept_sync(httpx)
    _intercept_async(httpx)


def _intercept_sync(httpx: Any) -> None:
    plain = httpx.HTTPTransport.handle_request

    @replacing(httpx.HTTPTransport, "handle_request")
    def handle(transport: Any, request: Any) -> Any:
        call = _call_of(request)
        if call is None:
            marked, mark = _marked(request)
            return _noted(mark, plain(transport, marked))

        def probe() -> Any:
            response = plain(transport, _with_ticket(request, call, httpx.ByteStream(b"")))
            return _read(httpx, response, response.read())

        return call.run(lambda: plain(transport, _with_ticket(request, call)), probe, _answer_of)


def _intercept_async(httpx: Any) -> None:
    plain = httpx.AsyncHTTPTransport.handle_async_request

    @replacing(httpx.AsyncHTTPTransport, "handle_async_request")
    async def handle(transport: Any, request: Any) -> Any:
        call = _call_of(request)
        if call is None:
            marked, mark = _marked(request)
            return _noted(mark, await plain(transport, marked))

        async def send() -> tuple[Any, Answer]:
            response = await plain(transport, _with_ticket(request, call))
            return response, _answer_of(response)

        async def probe() -> tuple[Any, Answer]:
            response = await plain(transport, _with_ticket(request, call, httpx.ByteStream(b"")))
            return _read(httpx, response, await response.aread()), _answer_of(response)

        return await call.run_async(send, probe)


def _call_of(request: Any) -> Call | None:
    return call_to(request.method, str(request.url), request.headers.raw)


def _marked(request: Any) -> tuple[Any, str | None]:
    mark = mark_of(request.method, str(request.url), request.headers.raw)
    if mark is None:
        return request, None
    # A copy lacks the stream and the extensions.
    own = copy.copy(request)
    own.stream, own.extensions, own.headers = request.stream, request.extensions, request.headers.copy()
    own.headers[CONTEXT_HEADER] = mark
    return own, mark


def _noted(mark: str | None, response: Any) -> Any:
    note_answer(mark, response.headers.get(FAILURE_HEADER))
    return response


def _read(httpx: Any, response: Any, body: bytes) -> Any:
    """A response that has been read has freed its connection, but a client takes only one that it can read itself."""
    return httpx.Response(
        response.status_code, headers=response.headers, stream=httpx.ByteStream(body), extensions=response.extensions
    )


def _with_ticket(request: Any, call: Call, probe_body: Any = None) -> Any:
    """A redirect copies the headers of the application's request, so that one must not get the ticket."""
    own = copy.copy(request)
    own.method, own.stream = (request.method, request.stream) if probe_body is None else ("HEAD", probe_body)
    own.headers = type(request.headers)(call.headers(request.headers.raw))
    given = request.extensions.get("timeout", {})
    timeout = {step: call.timeout(given.get(step)) for step in ("pool", "connect", "write", "read")}
    own.extensions = {**request.extensions, "timeout": timeout}
    return own


def _answer_of(response: Any) -> Answer:
    return http_answer(response.status_code, response.headers)

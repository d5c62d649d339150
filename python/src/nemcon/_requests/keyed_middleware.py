"""Reads a request with an Idempotency-Key under WSGI and ASGI. A slow upload must not hold a transaction open."""

import asyncio
import inspect
from collections.abc import Awaitable, Callable
from io import BytesIO
from typing import Any
from urllib.parse import quote

from .._core.bridge import Bridge
from .._core.source import Source
from .._scope.scope import Scope
from .keyed_request import Answer, KeyedRequest, Refusal, answer_atomically, fingerprint_of

CHUNK_BYTES = 1 << 16
# With these extensions the server reads a response's file itself, so its bytes could not be stored.
FILE_EXTENSIONS = ("http.response.pathsend", "http.response.zerocopysend")


def user_of(source: Source, request: Any) -> Any:
    assert source.options.idempotency is not None
    return source.options.idempotency.user(request)


def asgi_header(request: Any, wanted: bytes) -> str | None:
    values = [value.decode("latin-1") for name, value in request["headers"] if name.lower() == wanted]
    return ",".join(values) if values else None


def wsgi_path(environ: dict[str, Any]) -> str:
    return quote(environ.get("SCRIPT_NAME", "") + environ.get("PATH_INFO", ""), encoding="latin-1", errors="replace")


def incomplete() -> Refusal:
    return Refusal(500, "INVALID_REQUEST", "The body was cut off, or read before nemcon's middleware.")


def answer_wsgi(source: Source, environ: dict[str, Any], handle: Callable[[Scope, str], Answer]) -> Answer | None:
    """Returns None if the request ignores its header, as `answer_asgi` does."""
    user = user_of(source, environ)
    if user is False:
        return None
    try:
        keyed = KeyedRequest(source, environ["HTTP_IDEMPOTENCY_KEY"], user)
        body = _wsgi_body(keyed, environ)
        environ["wsgi.input"] = BytesIO(body)
        path = wsgi_path(environ)
        query = environ.get("QUERY_STRING", "")
        fingerprint = fingerprint_of(environ["REQUEST_METHOD"], path, query, environ.get("CONTENT_TYPE", ""), body)
        return keyed.answer(fingerprint, handle)
    except Refusal as refusal:
        return refusal.answer


def _wsgi_body(keyed: KeyedRequest, environ: dict[str, Any]) -> bytes:
    """A read beyond the Content-Length blocks, unless the server ends the stream itself."""
    length = int(environ.get("CONTENT_LENGTH") or 0)
    keyed.check_size(length)
    most = keyed.options.max_body_bytes + 1 if environ.get("wsgi.input_terminated") else length
    body = bytearray()
    while len(body) < most and (chunk := environ["wsgi.input"].read(min(CHUNK_BYTES, most - len(body)))):
        body += chunk
    keyed.check_size(len(body))
    if len(body) < length:
        raise incomplete()
    return bytes(body)


async def answer_asgi(
    source: Source, request: Any, receive: Any, handle: Callable[[Scope, str, Any], Awaitable[Answer]]
) -> Answer | None:
    """`handle` gets a `receive` that reports no disconnect, so that a caller's retry finds the response."""
    bridge = Bridge()
    unread: asyncio.Queue[Any] = asyncio.Queue()

    def handle_on_loop(scope: Scope, ticket: str) -> Answer:
        return bridge.on_loop(lambda: asyncio.wait_for(handle(scope, ticket, unread.get), keyed.options.timeout_s))

    user = user_of(source, request)
    if inspect.isawaitable(user):
        user = await user
    if user is False:
        return None
    try:
        header = asgi_header(request, b"idempotency-key") or ""
        keyed = KeyedRequest(source, header, user)
        body = await _asgi_body(keyed, receive)
        unread.put_nowait({"type": "http.request", "body": body, "more_body": False})
        offered = request.get("extensions") or {}
        request["extensions"] = {name: value for name, value in offered.items() if name not in FILE_EXTENSIONS}
        query = request["query_string"].decode("latin-1")
        content_type = asgi_header(request, b"content-type") or ""
        fingerprint = fingerprint_of(request["method"], quote(request["path"]), query, content_type, body)
        return await bridge.run(lambda: keyed.answer(fingerprint, handle_on_loop))
    except Refusal as refusal:
        return refusal.answer


async def answer_atomic_asgi(source: Source, handle: Callable[[Scope, str], Awaitable[Answer]]) -> Answer:
    bridge = Bridge()

    def handle_on_loop(scope: Scope, ticket: str) -> Answer:
        assert source.options.atomic_requests is not None
        timeout_s = source.options.atomic_requests.timeout_s
        return bridge.on_loop(lambda: asyncio.wait_for(handle(scope, ticket), timeout_s))

    return await bridge.run(lambda: answer_atomically(source, handle_on_loop))


async def _asgi_body(keyed: KeyedRequest, receive: Any) -> bytes:
    body = bytearray()
    while (message := await receive())["type"] == "http.request":
        body += message.get("body", b"")
        keyed.check_size(len(body))
        if not message.get("more_body"):
            return bytes(body)
    raise incomplete()

"""
A request with a ticket may only read until it has joined. A route outside the middleware would otherwise commit alone,
since the probe of another route proves the whole address.
"""

import functools
import sys
from collections.abc import Iterator
from importlib import import_module
from typing import Any

from .._core.context import arriving, precedes_join


@functools.cache
def guard_flask() -> None:
    flask = sys.modules["flask"].Flask
    call = flask.__call__
    closing_iterator = import_module("werkzeug.wsgi").ClosingIterator

    @functools.wraps(call)
    def guarded(app: Any, environ: dict[str, Any], start_response: Any) -> Any:
        has_ticket = "HTTP_NEMCON_TICKET" in environ
        with arriving(has_ticket):
            body = call(app, environ, start_response)
            if not precedes_join():
                return body
        return closing_iterator(_guarded_chunks(iter(body)), getattr(body, "close", None))

    flask.__call__ = guarded


def _guarded_chunks(chunks: Iterator[bytes]) -> Iterator[bytes]:
    while True:
        with arriving(has_ticket=True):
            chunk = next(chunks, None)
        if chunk is None:
            return
        yield chunk


@functools.cache
def guard_starlette() -> None:
    starlette = import_module("starlette.applications").Starlette
    call = starlette.__call__

    @functools.wraps(call)
    async def guarded(app: Any, scope: Any, receive: Any, send: Any) -> None:
        with arriving(has_ticket=any(name == b"nemcon-ticket" for name, _ in scope.get("headers", ()))):
            await call(app, scope, receive, send)

    starlette.__call__ = guarded

"""
A request with a ticket may only read until it has joined. A route outside the middleware would otherwise commit alone,
since the probe of another route proves the whole address.
"""

import functools
import sys
from importlib import import_module
from typing import Any

from .._core.context import arriving


def guard_loaded_frameworks() -> None:
    if "flask" in sys.modules:
        _guard_flask()
    if "starlette" in sys.modules:
        _guard_starlette()


@functools.cache
def _guard_flask() -> None:
    flask = sys.modules["flask"].Flask
    call = flask.__call__

    @functools.wraps(call)
    def guarded(app: Any, environ: dict[str, Any], start_response: Any) -> Any:
        with arriving(has_ticket="HTTP_NEMCON_TICKET" in environ):
            return call(app, environ, start_response)

    flask.__call__ = guarded


@functools.cache
def _guard_starlette() -> None:
    starlette = import_module("starlette.applications").Starlette
    call = starlette.__call__

    @functools.wraps(call)
    async def guarded(app: Any, scope: Any, receive: Any, send: Any) -> None:
        with arriving(has_ticket=any(name == b"nemcon-ticket" for name, _ in scope.get("headers", ()))):
            await call(app, scope, receive, send)

    starlette.__call__ = guarded

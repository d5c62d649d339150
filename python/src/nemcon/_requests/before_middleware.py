"""
A request with a ticket may only read until it has joined. A route outside the middleware would otherwise commit alone,
since the probe of another route proves the whole address.
"""

import functools
import sys
from contextlib import suppress
from importlib import import_module
from types import FunctionType, MethodType
from typing import Any

from .._core.context import arriving, precedes_join
from .._core.lazy import each_within
from .._core.patch import replacing
from .._errors import NemconError

UNGUARDED = (
    "nemcon's middleware finds no application of Flask, FastAPI or Starlette in {}, so it can't see a route beside it, "
    "whose write under a ticket would commit alone. Give enlist the option strict=True, which refuses such writes, "
    "and run the writes of jobs and migrations in nemcon.outside()."
)

# The classes of the applications whose every request passes `arriving`.
_guarded: list[type] = []


def require_guarded(app: object) -> None:
    if not _leads_to_guarded(app, set()):
        raise NemconError("CONFIG_INVALID", UNGUARDED.format(getattr(app, "__name__", type(app).__name__)))


def _leads_to_guarded(app: object, seen: set[int]) -> bool:
    """Other middleware may lie in between, and holds its application in an attribute or a closure."""
    kind = type(app)
    if id(app) in seen or not callable(app) or issubclass(kind, type):
        return False
    seen.add(id(app))
    held = [app.__self__] if isinstance(app, MethodType) else list(getattr(app, "__dict__", {}).values())
    cells: tuple[Any, ...] = (app.__closure__ or ()) if isinstance(app, FunctionType) else ()
    for cell in cells:
        with suppress(ValueError):
            held.append(cell.cell_contents)
    return issubclass(kind, tuple(_guarded)) or any(_leads_to_guarded(each, seen) for each in held)


@functools.cache
def guard_flask() -> None:
    flask = sys.modules["flask"].Flask
    call = flask.__call__
    closing_iterator = import_module("werkzeug.wsgi").ClosingIterator

    @replacing(flask, "__call__")
    def guarded(app: Any, environ: dict[str, Any], start_response: Any) -> Any:
        has_ticket = "HTTP_NEMCON_TICKET" in environ
        with arriving(has_ticket):
            body = call(app, environ, start_response)
            if not precedes_join():
                return body
        return closing_iterator(each_within(body, lambda: arriving(has_ticket=True)), getattr(body, "close", None))

    _guarded.append(flask)


@functools.cache
def guard_asgi(kind: Any) -> None:
    call = kind.__call__

    @replacing(kind, "__call__")
    async def guarded(app: Any, scope: Any, receive: Any, send: Any) -> None:
        with arriving(has_ticket=any(name == b"nemcon-ticket" for name, _ in scope.get("headers", ()))):
            await call(app, scope, receive, send)

    _guarded.append(kind)

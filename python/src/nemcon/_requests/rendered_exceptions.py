"""Notices the exceptions that a framework renders as a response. Below 400, the status would not show the failure."""

import functools
import inspect
import sys
from collections.abc import Callable
from importlib import import_module
from typing import Any

from .._core.patch import replacing
from .._scope.scope import current_scope


def note_exception() -> None:
    if (scope := current_scope()) is not None:
        scope.hides_failure = True


def noting(render: Callable[..., Any]) -> Callable[..., Any]:
    """Wraps a function that is given an exception to render."""

    @functools.wraps(render)
    def noted(*args: Any, **kwargs: Any) -> Any:
        note_exception()
        return render(*args, **kwargs)

    return noted


@functools.cache
def watch_flask() -> None:
    flask = sys.modules["flask"].Flask
    handle = flask.handle_user_exception
    # The router raises this to add a slash to a path, before any handler has run.
    routing = import_module("werkzeug.routing").RequestRedirect

    @replacing(flask, "handle_user_exception")
    def noted(app: Any, error: Exception) -> Any:
        if not isinstance(error, routing):
            note_exception()
        return handle(app, error)


@functools.cache
def watch_starlette() -> None:
    middleware = import_module("starlette.middleware.exceptions").ExceptionMiddleware
    add = middleware.add_exception_handler

    @replacing(middleware, "add_exception_handler")
    def add_noting(self: Any, key: Any, handler: Callable[..., Any]) -> None:
        async def noted(*args: Any) -> Any:
            note_exception()
            return await handler(*args)

        # Starlette awaits an object whose `__call__` is a coroutine function, and runs other handlers in a thread.
        is_async = any(inspect.iscoroutinefunction(each) for each in (handler, type(handler).__call__))
        add(self, key, noted if is_async else noting(handler))

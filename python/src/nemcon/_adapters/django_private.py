"""The members of Django that its manual does not promise. Most would fail silently, so they are checked at start-up."""

import functools
from collections.abc import Callable
from contextlib import suppress
from contextvars import copy_context
from typing import Any

import django
from asgiref import sync
from django.core.exceptions import SynchronousOnlyOperation
from django.core.handlers import exception
from django.core.handlers.asgi import ASGIHandler
from django.core.handlers.base import BaseHandler
from django.db.backends.dummy.base import DatabaseWrapper
from django.http import StreamingHttpResponse

from .._core.patch import replacing, require_members

TESTED = "6.1.x"
METHODS = ("connect", "_close", "chunked_cursor", "on_commit", "get_connection_params", "get_new_connection")
STATE = ("autocommit", "in_atomic_block", "needs_rollback", "closed_in_transaction", "execute_wrappers")

# SQLite's backend sets these when it connects.
OF_SQLITE = ("transaction_mode", "init_commands")


def check() -> None:
    members = dict.fromkeys([f"DatabaseWrapper.{name}" for name in METHODS + STATE], DatabaseWrapper({}))
    members["HttpResponse._resource_closers"] = StreamingHttpResponse()
    members["ASGIHandler.handle"] = ASGIHandler
    members["BaseHandler.process_exception_by_middleware"] = BaseHandler
    members["exception.response_for_exception"] = exception
    members["asgiref._restore_context"] = sync
    require_members(f"Django {django.__version__}", TESTED, members)


def close_streams(response: Any) -> None:
    """Unlike `response.close`, this does not send request_finished."""
    for close in response._resource_closers:
        with suppress(Exception):
            close()


def around_asgi_requests(context: Callable[[Any], Any]) -> None:
    """Runs all of each request in `context(request)`, also what Django does outside its middleware."""
    handle = ASGIHandler.handle

    @replacing(ASGIHandler, "handle")
    async def handle_within(handler: Any, request: Any, *args: Any, **kwargs: Any) -> None:
        with context(request):
            await handle(handler, request, *args, **kwargs)


def around_rendered_exceptions(wrap: Callable[[Any], Any]) -> None:
    """An inner middleware's `process_exception` would keep an exception from nemcon's."""
    BaseHandler.process_exception_by_middleware = wrap(BaseHandler.process_exception_by_middleware)
    exception.response_for_exception = wrap(exception.response_for_exception)


def fill_session(session: Any, data: dict[str, Any]) -> None:
    """`update` would load the session first, which drops its key if the store lacks it."""
    session._session_cache = data


def execute_wrappers(connection: Any) -> list[Any]:
    wrappers: list[Any] = connection.execute_wrappers
    return wrappers


def connect_without_pool(connection: Any, change: Callable[[dict[str, Any]], dict[str, Any]] = dict) -> Any:
    """Returns a connection of the driver, which unlike Django's may pass from thread to thread."""
    options = {name: value for name, value in connection.settings_dict["OPTIONS"].items() if name != "pool"}
    unpooled = connection.__class__({**connection.settings_dict, "OPTIONS": options}, connection.alias)
    return unpooled.get_new_connection(change(unpooled.get_connection_params()))


def adopt_locals() -> None:
    """Django keeps language and time zone in Locals of asgiref, which a copied context hides from another thread."""
    sync._restore_context(copy_context())


@functools.cache
def _usual_members(backend: type) -> set[str]:
    of_django = [name for each in backend.__mro__ if each.__module__.startswith("django.") for name in vars(each)]
    return {*of_django, *vars(DatabaseWrapper({})), "isolation_level", "nemcon_scope", *OF_SQLITE}


def added_state(connection: Any) -> dict[str, Any]:
    """What a backend or the application keeps on a connection, as it would be when the session had ended."""
    backend: Any = type(connection)
    added = [name for name in vars(connection).keys() - _usual_members(backend) if not callable(vars(connection)[name])]
    if not added:
        return {}
    # In `close` a backend forgets what it has sent to the session, such as the tenant's search_path.
    closed = object.__new__(backend)
    vars(closed).update(vars(connection), connection=None)
    with suppress(SynchronousOnlyOperation):
        backend.close(closed)
    return {name: value for name, value in vars(closed).items() if name in added}


def driver_of(backend: Any) -> str:
    """The name of its driver's package."""
    return str(backend.Database.__name__).partition(".")[0]


def server_facts(connection: Any) -> dict[str, Any]:
    """MySQL's backend would ask for these again on each new connection."""
    return {name: value for name, value in vars(connection).items() if name == "mysql_server_data"}


def is_in_atomic_block(connection: Any) -> bool:
    return bool(connection.in_atomic_block)


class OverStandIn:
    """Precedes a backend's DatabaseWrapper among the bases of a class whose `connection` is a stand-in."""

    cursor: Callable[[], Any]
    transaction_mode = None

    def after_close(self) -> None:
        raise NotImplementedError

    def attach(self, stand_in: Any, autocommit: bool) -> None:
        self.connection = stand_in
        self.autocommit = autocommit
        self.in_atomic_block = self.needs_rollback = self.closed_in_transaction = False

    def _close(self) -> None:
        self.connection.close()
        self.after_close()

    def chunked_cursor(self) -> Any:
        # QuerySet.iterator() would declare a cursor WITH HOLD, which PostgreSQL can't prepare.
        return self.cursor()

"""Sends Django's signal request_finished within a request's part, and only once."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Any

from asgiref.sync import sync_to_async
from django.core.handlers.asgi import ASGIHandler, ASGIRequest
from django.core.handlers.wsgi import WSGIHandler
from django.core.signals import request_finished
from django.db import close_old_connections

from .._core.patch import method_of
from .._errors import database_failure
from .._scope.scope import Scope
from . import django_private as private

# Whether the middleware sends request_finished for the current request, in Django's place.
_sends_finished = ContextVar("nemcon_sends_finished", default=False)


def send_finished(scope: Scope, request: Any) -> None:
    """Receivers may write, so they have to run before PREPARE."""
    try:
        with _muting_finished(False):
            request_finished.send(ASGIHandler if isinstance(request, ASGIRequest) else WSGIHandler)
    except Exception as error:
        scope.fail(database_failure("A receiver of request_finished", error))


@contextmanager
def _muting_finished(mutes: bool) -> Iterator[None]:
    token = _sends_finished.set(mutes)
    try:
        yield
    finally:
        _sends_finished.reset(token)


def close_response(close: Callable[[], None]) -> None:
    with _muting_finished(True):
        close()


def mute_second_finished() -> None:
    """Django sends the signal when it closes the response, and under ASGI also when the caller has gone."""
    send = method_of(request_finished, "send")
    asend = method_of(request_finished, "asend")

    def send_once(*args: Any, **kwargs: Any) -> Any:
        if not _sends_finished.get():
            return send(*args, **kwargs)
        close_old_connections()
        return []

    async def asend_once(*args: Any, **kwargs: Any) -> Any:
        return await (sync_to_async(send_once) if _sends_finished.get() else asend)(*args, **kwargs)

    def has_ticket(request: Any) -> bool:
        return any(name.lower() == b"nemcon-ticket" for name, _ in request.get("headers", []))

    request_finished.send = send_once
    request_finished.asend = asend_once
    private.around_asgi_requests(lambda request: _muting_finished(has_ticket(request)))

"""Opens a connection as an engine would, with its listeners and adapters, but to another address."""

from contextvars import ContextVar
from typing import Any

from sqlalchemy import Engine, NullPool, PoolProxiedConnection, event

from .._core.patch import method_of
from .._core.source import Redirect
from . import sqlalchemy_private as private

_redirect: ContextVar[Redirect | None] = ContextVar("nemcon_redirect", default=None)


def allow_redirects(dialect: Any) -> None:
    """The listeners of do_connect come before this method, so they can't undo a redirect."""
    connect = method_of(dialect, "connect")

    def choose(*args: Any, **kwargs: Any) -> Any:
        redirect = _redirect.get()
        _redirect.set(None)
        return connect(*args, **(kwargs if redirect is None else redirect(kwargs, dialect.driver)))

    dialect.connect = choose


def connect_redirected(engine: Engine, redirect: Redirect) -> PoolProxiedConnection:
    pool = NullPool(private.creator_of(engine.pool), dialect=engine.dialect, reset_on_return=None)
    event.listen(pool, "connect", lambda *given: private.listeners(engine.pool, "connect")(*given))
    token = _redirect.set(redirect)
    try:
        return pool.connect()
    finally:
        _redirect.reset(token)

"""A Django thread has one connection, and keeps its tenant there. Each connection that replaces it gets that state."""

from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager
from typing import Any

from django.db import connections

from .._core.sql import facts_of, may_set
from .._gate.waiting import is_on_event_loop
from .._routes.session import assignments
from .._scope.dbapi import StandIn
from . import django_private as private

CHANGED = """SELECT name, value FROM unnest(%s::text[]) name, current_setting(name, true) value
  WHERE value <> ''"""

_plain_names: set[str] = set()


def note_plain_settings(sql: Any, parameters: Any) -> None:
    """PostgreSQL can't list custom settings, so those that a plain connection sets are noted by name."""
    if isinstance(sql, str) and may_set(sql):
        _plain_names.update(facts_of(sql, parameters).session_settings)


def plain_settings(wrapper: Any) -> dict[str, str]:
    """What the thread's own connection has set before it joins."""
    if not _plain_names:
        return {}
    with wrapper.wrap_database_errors, wrapper.connection.cursor() as cursor:
        cursor.execute(CHANGED, [list(_plain_names)])
        return dict(cursor.fetchall())


def carried_state(alias: str, at_join: dict[str, str]) -> AbstractContextManager[None]:
    wrapper = connections[alias]
    settings = wrapper.connection.loan.settings if isinstance(wrapper.connection, StandIn) else {}
    return _with_state(alias, private.added_state(wrapper), at_join | settings)


@contextmanager
def _with_state(alias: str, state: dict[str, Any], settings: dict[str, str]) -> Iterator[None]:
    private.adopt_locals()
    # On an event loop no statement runs.
    if not (state or settings) or is_on_event_loop():
        yield
        return
    usual = connections[alias]
    own = connections.create_connection(alias)
    vars(own).update(state)
    connect = own.connect

    def connect_with_settings() -> None:
        connect()
        with own.connection.cursor() as cursor:
            for statement in assignments(settings, is_local=False):
                cursor.execute(statement)

    own.connect = connect_with_settings
    connections[alias] = own
    try:
        yield
    finally:
        connections[alias] = usual
        if settings and own.connection is not None:
            # A pool would lend the settings to its next user, and replaces a connection that is closed.
            own.connection.close()
        own.close()

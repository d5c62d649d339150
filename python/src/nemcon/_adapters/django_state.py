"""A Django thread has one connection, and keeps its tenant there. Each connection that replaces it gets that state."""

from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager
from typing import Any

from django.db import Error, connections
from django.db.backends.signals import connection_created

from .._core.sql import facts_of, may_set, text_of
from .._gate.waiting import is_on_event_loop
from .._routes.session import assignments
from .._scope.dbapi import StandIn
from . import django_private as private

READ = "SELECT name, coalesce(current_setting(name, true), '') FROM unnest(%s::text[]) name"

# PostgreSQL can't list custom settings, so those that plain connections set are noted by name.
plain_settings: set[str] = set()


def note_plain_settings(wrapper: Any, sql: Any, parameters: Any) -> None:
    text = text_of(sql, wrapper.connection) if hasattr(sql, "as_string") else sql
    if isinstance(text, str) and may_set(text):
        plain_settings.update(facts_of(text, parameters).session_settings)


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
    wrapper = connections[alias]
    usual_state = private.added_state(wrapper)
    usual_settings: dict[str, str] = {}

    def apply_settings(connection: Any, **_: Any) -> None:
        if connection is wrapper:
            usual_settings.update(_swap_settings(wrapper, settings))

    apply_settings(wrapper)
    vars(wrapper).update(state)
    connection_created.connect(apply_settings)
    try:
        yield
    finally:
        connection_created.disconnect(apply_settings)
        for name in state.keys() - usual_state.keys():
            vars(wrapper).pop(name, None)
        vars(wrapper).update(usual_state)
        try:
            _swap_settings(wrapper, usual_settings)
        except Error:
            wrapper.close()


def _swap_settings(wrapper: Any, settings: dict[str, str]) -> dict[str, str]:
    """Returns their earlier values."""
    if not settings or wrapper.connection is None:
        return {}
    with wrapper.wrap_database_errors, wrapper.connection.cursor() as cursor:
        cursor.execute(READ, [list(settings)])
        earlier = dict(cursor.fetchall())
        for statement in assignments(settings, is_local=False):
            cursor.execute(statement)
    return earlier

"""Checks statements on ordinary connections, so that none escapes a transaction in silence."""

from typing import Any

from .._core.context import ClientAttempt, ReadOnlyCall, place, precedes_join, request_around
from .._core.mysql_sql import mysql_facts_of
from .._core.mysql_tokens import Quoting
from .._core.source import Source
from .._core.sql import Facts, facts_of, text_of
from .._errors import NemconError
from .._routes.replica import stale_table, stale_table_in_file, stale_table_on_mysql
from .._routes.writing_functions import has_writing_function
from .scope import Scope, current_scope

FOREIGN_CONNECTION = (
    "A connection that was opened outside this request, or before this run of atomic or transact, can't join. "
    "Call close() on its session first, and use the session again within the request or the work."
)
CLIENT_TRANSACT = (
    "A write on an enlisted database within nemcon.transact would commit by itself. "
    "Call service.transact instead. Or run the write in "
    "tx.on(name).invite(lambda ticket: service.join(ticket, work)), or in nemcon.outside()."
)
OUTSIDE_ON_SQLITE = (
    "A write in nemcon.outside() would wait for its own request, since SQLite has one writer. "
    "Make it in after_decision, or in another file."
)
BEFORE_MIDDLEWARE = (
    "This request has a ticket, and has not joined, so its write would commit alone. "
    "Put nemcon's middleware before this code, or run it in nemcon.outside()."
)
STALE_TABLE_FINDERS = {"postgresql": stale_table, "mysql": stale_table_on_mysql, "sqlite": stale_table_in_file}


def check_unjoined(source: Source | None, query: Any, connection: Any, vendor: str, cursors: Any) -> None:
    """
    `source` is None if the statement's database is not enlisted.
    On a database that can join, `cursors` makes cursors on the statement's connection.
    """
    scope = current_scope()
    if scope is None:
        here = place.get()
        if isinstance(here, ReadOnlyCall) and _may_write(_facts_of(query, connection, vendor), vendor, cursors):
            raise here.refuse_write()
        if source is not None:
            _check_without_scope(source, query, connection, cursors)
    elif scope.source is source:
        refuse_foreign_connection(scope)
    else:
        _check_other_database(scope, _facts_of(query, connection, vendor), vendor, cursors)


def _facts_of(query: Any, connection: Any, vendor: str) -> Facts:
    text = text_of(query, connection)
    return mysql_facts_of(text, Quoting()) if vendor == "mysql" else facts_of(text)


def _may_write(facts: Facts, vendor: str, cursors: Any) -> bool:
    return facts.writes or has_writing_function(facts.calls, vendor, cursors)


def refuse_foreign_connection(scope: Scope) -> None:
    _only_after_commit(scope, FOREIGN_CONNECTION)


def _check_without_scope(source: Source, query: Any, connection: Any, cursors: Any) -> None:
    def may_write() -> bool:
        return _may_write(_facts_of(query, connection, source.vendor), source.vendor, cursors)

    if precedes_join() and may_write():
        raise NemconError("INVALID_REQUEST", BEFORE_MIDDLEWARE)
    here = place.get()
    around = request_around.get()
    if isinstance(around, Scope) and around.is_open and around.source is source and source.is_sqlite:
        facts = _facts_of(query, connection, source.vendor)
        if facts.writes or (facts.control == "begin" and not facts.names.isdisjoint(("immediate", "exclusive"))):
            raise around.refuse(OUTSIDE_ON_SQLITE)
    while isinstance(here, ClientAttempt) and here.is_over:
        here = here.outer
    if isinstance(here, ClientAttempt) and may_write():
        raise here.refuse(CLIENT_TRANSACT)
    if here is None and source.options.strict and may_write():
        raise NemconError("INVALID_REQUEST", "strict: this write is in no request. Use nemcon.bind or outside.")


def _check_other_database(scope: Scope, facts: Facts, vendor: str, cursors: Any) -> None:
    part = scope.part
    notifies = vendor == "postgresql" and (facts.notifies or part.route.notifications.may_notify(facts))
    if notifies or _may_write(facts, vendor, cursors):
        _only_after_commit(
            scope, "The ticket does not cover a write through another engine or alias. See nemcon.outside."
        )
    elif vendor == scope.source.vendor:
        find_stale = STALE_TABLE_FINDERS[vendor]
        if stale := find_stale(cursors, part.route.identity, part.written, facts.tables.reads):
            _only_after_commit(
                scope,
                f"The request has written {stale}, and reads it through another engine or alias, such as a "
                "replica's, which can't see that write. Read it where it was written, or in nemcon.outside().",
            )
        part.read_unlocked |= facts.tables.reads


def _only_after_commit(scope: Scope, refusal: str) -> None:
    if scope.is_open:
        raise scope.refuse(refusal)
    scope.await_commit()

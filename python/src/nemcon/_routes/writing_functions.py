"""Asks the database which functions may write (docs/internals/packages.md#functions-that-may-write)."""

from contextlib import closing
from typing import Any

from .._core.context import without_context
from .._core.sql import UNCHANGING

QUERIES = {
    "postgresql": "SELECT lower(proname) FROM pg_proc "
    "WHERE provolatile = 'v' AND oid >= 16384 OR proname = 'pg_notify'",
    "mysql": "SELECT LOWER(routine_name) FROM information_schema.routines WHERE routine_type = 'FUNCTION'",
}


def has_writing_function(calls: set[str], vendor: str, cursors: Any) -> bool:
    """`cursors` makes cursors on the connection that is about to call them."""
    if vendor not in QUERIES or all(map(UNCHANGING.fullmatch, calls)):
        return False
    with without_context(), closing(cursors.cursor()) as cursor:
        cursor.execute(QUERIES[vendor])
        return not {name.lower() for name in calls}.isdisjoint(name for (name,) in cursor.fetchall())

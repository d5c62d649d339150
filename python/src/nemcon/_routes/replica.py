"""Finds the reads through another engine or alias that would miss what the request has written."""

from contextlib import closing
from typing import Any

from .._core.context import without_context
from .._core.sql import literal

# A database has this text in common only with its physical replicas.
IDENTITY = "SELECT concat(current_database(), ' ', oid, ' ', xmin) FROM pg_namespace WHERE nspname = 'nemcon'"
FILE_IDENTITY = "SELECT file FROM pragma_database_list WHERE name = 'main'"

# This selects the first name that was read and is a written table, a view of one, or the parent of one.
AFFECTED = """WITH RECURSIVE affected (id) AS (
  SELECT oid FROM pg_class WHERE lower(relname) IN ({written}) AND relkind IN ('r', 'p', 'v')
  UNION SELECT whole FROM affected, LATERAL (
    SELECT ev_class FROM pg_depend JOIN pg_rewrite r ON r.oid = objid
      WHERE refclassid = 'pg_class'::regclass AND refobjid = id
    UNION ALL SELECT inhparent FROM pg_inherits WHERE inhrelid = id) wholes (whole))
SELECT min(relname::text) FROM affected JOIN pg_class ON oid = id WHERE lower(relname) IN ({read}) AND relkind <> 'm'"""


def stale_table(other: Any, identity: str, written: set[str], read: set[str]) -> str | None:
    """`other` is the connection that is about to read, and `identity` is that of the request's database."""
    if not written or not read:
        return None
    query = AFFECTED.format(written=_listed(written), read=_listed(read))
    with without_context(), closing(other.cursor()) as cursor:
        cursor.execute(f"{query} AND ({IDENTITY}) = {literal(identity)}")
        table: str | None = cursor.fetchone()[0]
        return table


def stale_table_in_file(other: Any, identity: str, written: set[str], read: set[str]) -> str | None:
    """As `stale_table`, for SQLite. Views are not looked into."""
    if written.isdisjoint(read):
        return None
    with without_context(), closing(other.cursor()) as cursor:
        cursor.execute(FILE_IDENTITY)
        return min(written & read) if cursor.fetchone()[0] == identity else None


def stale_table_on_mysql(other: Any, identity: str, written: set[str], read: set[str]) -> str | None:
    """As `stale_table`. A replica is known only by its database's name, and views are not looked into."""
    if written.isdisjoint(read):
        return None
    with without_context(), closing(other.cursor()) as cursor:
        cursor.execute("SELECT DATABASE()")
        return min(written & read) if cursor.fetchall()[0][0] in (identity, identity.encode()) else None


def _listed(names: set[str]) -> str:
    return ", ".join(map(literal, sorted(names)))

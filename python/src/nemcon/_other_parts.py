"""
Each part is a database transaction of its own, and does not see what the other parts of its transaction have written.
This finds the tables where that may have changed a result.
"""

from typing import NamedTuple

from ._errors import NemconError
from ._source import Borrowed
from ._sql import literal

THEIR_USE = """WITH held AS (SELECT * FROM pg_locks WHERE pid IS NULL)
SELECT gid, c.oid::text, bool_or(held.mode IN ('RowExclusiveLock', 'AccessExclusiveLock'))
FROM pg_prepared_xacts p JOIN held own ON own.transactionid = p.transaction
  JOIN held ON held.virtualtransaction = own.virtualtransaction JOIN pg_class c ON c.oid = held.relation
WHERE starts_with(gid, {}) AND relkind = 'r' AND relnamespace <> 'nemcon'::regnamespace GROUP BY 1, 2"""

# A rollback to a savepoint releases locks, and leaves the counts of scans. An INSERT alone scans nothing.
OWN_USE = """SELECT t::text, t::regclass::text, count(mode) > 0, bool_or(mode = 'RowExclusiveLock'),
  count(mode) FILTER (WHERE mode <> 'RowExclusiveLock' OR NOT current_setting('track_counts')::boolean) > 0,
  pg_stat_get_xact_numscans(t)
    + (SELECT coalesce(sum(pg_stat_get_xact_numscans(indexrelid)), 0) FROM pg_index WHERE indrelid = t)
FROM unnest(ARRAY[{}]::oid[]) t LEFT JOIN pg_locks ON relation = t AND pid = pg_backend_pid() GROUP BY t"""


class _OwnUse(NamedTuple):
    id: str
    name: str
    is_locked: bool
    is_written: bool | None
    is_read: bool
    scans: int


class OtherParts:
    def __init__(self, database: Borrowed, prefix: str) -> None:
        """The names of a transaction's parts differ in a number after `prefix`, which says nothing of their order."""
        self._database = database
        self._their_use = THEIR_USE.format(literal(prefix))
        theirs = database.rows(self._their_use)
        self._earlier = {part for part, _, _ in theirs}
        written = {table for _, table, is_written in theirs if is_written}
        self._scans_before = {use.id: use.scans for use in self._own_use(written)}

    def check_earlier(self) -> None:
        for use in self._own_use(set(self._scans_before)):
            if use.is_read or use.scans != self._scans_before[use.id]:
                raise _unseen(use.name, "can't see the rows that an earlier call of the transaction wrote")

    def check_nested(self) -> None:
        """Checks the parts that have run within this one."""
        theirs = [row for row in self._database.rows(self._their_use) if row[0] not in self._earlier]
        written = {table for _, table, is_written in theirs if is_written}
        for use in self._own_use({table for _, table, _ in theirs}):
            if use.is_locked if use.id in written else use.is_written:
                raise _unseen(use.name, "so does a call within it, but one can't see what the other has changed")

    def _own_use(self, tables: set[str]) -> list[_OwnUse]:
        return [_OwnUse(*row) for row in self._database.rows(OWN_USE.format(", ".join(tables)))] if tables else []


def _unseen(table: str, what: str) -> NemconError:
    remedy = "Make it one call, or set independent_calls if the calls use different rows."
    return NemconError("INVALID_REQUEST", f"This call uses the table {table}, and {what}. {remedy}")

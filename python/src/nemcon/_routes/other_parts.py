"""
Each part is a database transaction of its own, and does not see what the other parts of its transaction have written.
This finds the tables where that may have changed a result.
"""

import weakref
from typing import NamedTuple

from .._core.source import NEEDS_SETTINGS, Borrowed, Source
from .._core.sql import Facts, literal
from .._errors import NemconError, sql_state

# A part marks each table into which it has only inserted, by a shared advisory lock on this number and the table's oid.
# PostgreSQL's own locks do not tell: a DELETE with a cached plan may leave the same ones as an INSERT.
INSERT_MARK = 1852140899

# A session's counts of scans may include its earlier transactions, so a part that may meet others notes them
# when it joins. Without that note, an earlier transaction's scan counts as the part's own, which only costs a rerun.
SCANS = """SELECT coalesce(jsonb_object_agg(oid, pg_stat_get_xact_numscans(oid))::text, 'null') FROM pg_class
  WHERE oid >= 16384 AND pg_stat_get_xact_numscans(oid) > 0"""

# Whether the transaction has a prepared part already. `ending` is the statement that will prepare this part.
HAS_EARLIER = """SELECT EXISTS (SELECT FROM pg_prepared_xact()
  WHERE gid ~ '^nc1:.*/' AND strpos(ending, rtrim(gid, '0123456789')) > 0)"""

MARK_INSERTS = f"""SELECT relation::text, pg_try_advisory_xact_lock_shared({INSERT_MARK}, relation::int) FROM pg_locks
WHERE pid = pg_backend_pid() AND pg_stat_get_xact_tuples_inserted(relation) > 0 GROUP BY relation
HAVING every(mode = 'RowExclusiveLock') AND current_setting('track_counts')::boolean AND NOT EXISTS (
  SELECT FROM (SELECT relation UNION ALL SELECT indexrelid FROM pg_index WHERE indrelid = relation) scanned (id)
  WHERE pg_stat_get_xact_numscans(id) <> coalesce(({{}}::jsonb ->> id::text)::bigint, 0))"""

# This makes `held` the locks of the prepared parts with a prefix, each with its part's name. Objects stand in the place
# of joins, since the planner takes these functions for tiny tables, and would compare all locks.
HELD = """WITH locks AS (SELECT * FROM pg_locks),
parts AS (SELECT jsonb_object_agg(transaction::text, gid) AS names FROM pg_prepared_xact() WHERE starts_with(gid, {})),
holders AS (SELECT jsonb_object_agg(virtualtransaction, name) AS names FROM (SELECT virtualtransaction,
  (TABLE parts) ->> transactionid::text AS name FROM locks WHERE pid IS NULL) named WHERE name IS NOT NULL),
held AS (SELECT * FROM (SELECT *, (TABLE holders) ->> virtualtransaction AS gid FROM locks WHERE pid IS NULL) named
  WHERE gid IS NOT NULL)"""

THEIR_USE = f"""{HELD}
SELECT gid, oid::text, is_written, is_marked FROM pg_class JOIN (
  SELECT gid, coalesce(relation, objid) AS id, bool_or(relation IS NULL) AS is_marked,
    bool_or(mode IN ('RowExclusiveLock', 'AccessExclusiveLock')) AS is_written
  FROM held WHERE relation IS NOT NULL OR locktype = 'advisory' AND classid = {INSERT_MARK} GROUP BY 1, 2
) used ON oid = id WHERE relkind = 'r' AND relnamespace <> 'nemcon'::regnamespace"""

# This stands in the place of a table's name.
ADVISORY_LOCK = "an advisory lock"

# What the prepared parts have locked, and whether this session uses it too, as through a view.
THEIR_LOCKS = f"""{HELD}
SELECT coalesce(lower(relname), '{ADVISORY_LOCK}'),
  EXISTS (SELECT FROM locks WHERE pid = pg_backend_pid() AND relation = c.oid AND mode = 'RowShareLock')
FROM held LEFT JOIN pg_class c ON c.oid = held.relation
WHERE held.locktype = 'advisory' AND held.classid <> {INSERT_MARK}
  OR held.mode <> 'AccessShareLock' AND relkind IN ('r', 'p', 'v') AND relnamespace <> 'nemcon'::regnamespace"""

# A running part has deleted its ticket's row, and so is the row's xmax.
WRITTEN_BY_RUNNING = """WITH locks AS (SELECT * FROM pg_locks WHERE pid <> pg_backend_pid())
SELECT oid::text FROM pg_class WHERE relkind = 'r' AND relnamespace <> 'nemcon'::regnamespace AND oid = ANY (ARRAY(
  SELECT relation FROM locks WHERE mode = 'RowExclusiveLock' AND pid = ANY (ARRAY(
    SELECT pid FROM locks WHERE mode = 'ExclusiveLock' AND transactionid = ANY (ARRAY(
      SELECT xmax FROM nemcon.tickets WHERE starts_with('nc1:' || owner || ':' || id, {})))))))"""

# A rollback to a savepoint releases locks, and leaves the counts of scans. An INSERT alone scans nothing.
OWN_USE = """SELECT t::text, t::regclass::text, count(mode) > 0, bool_or(mode = 'RowExclusiveLock'),
  count(mode) FILTER (WHERE mode <> 'RowExclusiveLock' OR NOT current_setting('track_counts')::boolean) > 0,
  (SELECT sum(pg_stat_get_xact_numscans(id) - coalesce(({}::jsonb ->> id::text)::bigint, 0)) > 0
    FROM (SELECT t UNION ALL SELECT indexrelid FROM pg_index WHERE indrelid = t) scanned (id)),
  (SELECT lower(relname) FROM pg_class WHERE oid = t)
FROM unnest(ARRAY[{}]::oid[]) t LEFT JOIN pg_locks ON relation = t AND pid = pg_backend_pid() GROUP BY t"""


# The sources within whose parts other parts have run.
_called_back: weakref.WeakSet[Source] = weakref.WeakSet()


class _TheirUse(NamedTuple):
    part: str
    id: str
    is_written: bool
    is_only_inserted: bool


class _OwnUse(NamedTuple):
    id: str
    name: str
    is_locked: bool
    is_written: bool | None
    is_read: bool
    is_scanned: bool
    bare_name: str


class Unseen(NemconError):
    """A shared session would let the part succeed."""


class OtherParts:
    def __init__(self, source: Source, database: Borrowed, name: str, has_earlier: bool) -> None:
        """The names of a transaction's parts differ in their ticket's number, which says nothing of their order."""
        self._source = source
        self._database = database
        self._prefix = name.rstrip("0123456789")
        number = int(name.removeprefix(self._prefix))
        # The note reads the whole catalog, which the only part of a database is spared.
        self._may_meet_others = has_earlier or number > 1 or source in _called_back
        self._scans_at_join = literal(database.row(SCANS)[0] if self._may_meet_others else "null")
        # The tables that this part has read since it first called a service.
        self.read_after_call: set[str] = set()
        self._has_earlier = has_earlier
        # The names in its statements that do not wait for a lock, and ADVISORY_LOCK if it has tried one.
        self._tried_locks: set[str] = set()
        theirs = self._their_use() if has_earlier else []
        self._earlier = {use.part for use in theirs}
        self._written = {use.id for use in theirs if use.is_written}
        if number > len(self._earlier) + 1 and source.can_share:
            # The part of a service that is called back is not prepared yet.
            self._written.update(id for (id,) in database.rows(WRITTEN_BY_RUNNING.format(literal(self._prefix))))

    @property
    def before_prepare(self) -> list[str]:
        return [MARK_INSERTS.format(self._scans_at_join)] if self._may_meet_others else []

    def note_tried_locks(self, facts: Facts) -> None:
        """An earlier part may hold another row or key, so these count only where that costs no more than a rerun."""
        if not self._has_earlier or not self._source.can_share:
            return
        if facts.has_nowait or {"skip", "locked"} <= facts.names:
            self._tried_locks.update(name.lower() for name in facts.names)
        if any(name.startswith("pg_try_advisory_xact_lock") for name in facts.calls):
            self._tried_locks.add(ADVISORY_LOCK)

    def check_earlier(self) -> None:
        if skipped := self._skipped_lock():
            raise skipped
        for use in self._own_use(self._written):
            if use.is_read or use.is_scanned:
                raise self._unseen(use.name, "can't see the rows that an earlier call of the transaction wrote")

    def unseen_in_failure(self, may_have_invited: bool) -> Unseen | None:
        """A handler may have failed for a row that it could not see, as by a foreign key."""
        if not self._written and not may_have_invited and not self._tried_locks:
            return None
        try:
            if skipped := self._skipped_lock():
                return skipped
            used = self._own_use(self._written | {use.id for use in self._their_use() if use.is_written})
        except Exception as error:
            # The handler has left a failed transaction open, which answers no query.
            is_suspect = (self._written or self._tried_locks) and sql_state(error) == "25P02"
            return Unseen("INVALID_REQUEST", "This call has failed after another one's writes.") if is_suspect else None
        table = next((use.name for use in used if use.is_read or use.is_scanned), None)
        return None if table is None else self._unseen(table, "has failed without seeing what another call wrote")

    def check_nested(self) -> None:
        """Checks the parts that have run within this one. Two parts that only insert need not see each other's rows."""
        nested = [use for use in self._their_use() if use.part not in self._earlier]
        if not nested:
            return
        _called_back.add(self._source)
        only_inserted = {table for table, _ in self._database.rows(MARK_INSERTS.format(self._scans_at_join))}
        theirs = [use for use in nested if not (use.is_only_inserted and use.id in only_inserted)]
        written = {use.id for use in theirs if use.is_written}
        for use in self._own_use({use.id for use in theirs}):
            is_used = use.is_locked or (use.is_scanned and use.bare_name in self.read_after_call)
            if is_used if use.id in written else use.is_written:
                raise self._unseen(use.name, "so does a call within it, but one can't see what the other has changed")

    def _skipped_lock(self) -> Unseen | None:
        held = self._database.rows(THEIR_LOCKS.format(literal(self._prefix))) if self._tried_locks else []
        for name, is_used in held:
            if is_used or name in self._tried_locks:
                detail = f"This call does not wait for a lock that an earlier call may hold ({name})."
                return Unseen("INVALID_REQUEST", f"{detail} For different rows or keys, set independent_calls.")
        return None

    def _their_use(self) -> list[_TheirUse]:
        return [_TheirUse(*row) for row in self._database.rows(THEIR_USE.format(literal(self._prefix)))]

    def _own_use(self, tables: set[str]) -> list[_OwnUse]:
        if not tables:
            return []
        query = OWN_USE.format(self._scans_at_join, ", ".join(tables))
        return [_OwnUse(*row) for row in self._database.rows(query)]

    def _unseen(self, table: str, what: str) -> Unseen:
        rerun = "The calls need a shared session."
        remedy = f"{rerun if self._source.can_share else NEEDS_SETTINGS} For different rows, set independent_calls."
        return Unseen("INVALID_REQUEST", f"This call uses the table {table}, and {what}. {remedy}")

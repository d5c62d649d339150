"""
A part's local transactions in a session that other calls use too.

While one has its savepoint, those calls wait. SQLAlchemy begins a transaction for every read, and may call a service
within it, so the savepoint is set only before the first statement that may leave something to undo.
"""

from contextlib import suppress

from ..._core.source import Borrowed, Source
from ..._core.sql import LEVELS, Facts
from ..._errors import NemconError
from ..notifications import END_TRACE, START_TRACE
from ..route import OWN_LOCKS, Route
from ..session import assignments
from .adoption import Adopted
from .relay import BEGIN, END, UNDO, Relay
from .sample import Sample

BESIDE = "SAVEPOINT enlisted_beside"
SESSION_LOCK = "pg_advisory_lock is refused in a shared session. Use pg_advisory_xact_lock in a transaction."


class SharedRoute(Route):
    is_shared = True
    is_in_branch = True

    def __init__(self, source: Source, database: Borrowed, relay: Relay, sample: Sample, adopted: Adopted) -> None:
        super().__init__(source, database, sample.schema, adopted.number, adopted.isolation)
        self.pool_isolation = source.options.isolation or sample.isolation
        self._relay = relay
        self._may_write = sample.may_write
        self._adopted = {name.lower() for name in adopted.names}
        self._has_savepoint = False
        # The participant's own savepoints have transaction ids too.
        self._ids_at_savepoint = 0
        self._is_holder_read_only = False
        self._has_changed_schema = False
        self._read: set[str] = set()

    def begin_turn(self, is_read_only: bool, is_one_statement: bool) -> None:
        self._relay.is_read_only = is_read_only

    def admit(self, facts: Facts) -> bool:
        if facts.may_lock:
            raise NemconError("INVALID_REQUEST", SESSION_LOCK)
        if reset := self._adopted.intersection(facts.reset_settings):
            detail = f"In a shared session the default of {min(reset)} is the participant's. Set it to a value instead."
            raise NemconError("INVALID_REQUEST", detail)
        self._has_changed_schema |= facts.changes_schema
        if not self._has_savepoint and not self._relay.has_failed and self._needs_savepoint(facts):
            # A session's settings hold only within the turns of their part, so that no other call runs under them.
            self.database.run(*self.session.keeping_locks, BEGIN, *assignments(self.session.changed, is_local=True))
            self._has_savepoint = True
            self._ids_at_savepoint = self._count_ids()
        self._read |= facts.tables.reads
        return self._has_savepoint

    def _needs_savepoint(self, facts: Facts) -> bool:
        # A transaction that expects one snapshot must not see another call's writes between its statements.
        if self.isolation in LEVELS[2:] or self.session.changed or self._has_changed_schema:
            return True
        is_indirect = not self._may_write.isdisjoint(facts.calls | facts.tables.reads)
        return not facts.is_query or facts.pins or facts.takes_lock or is_indirect

    def note_reads(self, tables: set[str]) -> None:
        """The participant's guard goes by the tables that statements name, also if they fail."""
        for table in sorted(tables - self._read):
            self._read.add(table)
            quoted = table.replace('"', '""')
            with suppress(Exception):
                self.database.run(f'SELECT 1 FROM "{quoted}" LIMIT 0')
            self._relay.has_failed = False

    def _count_ids(self) -> int:
        return int(self.database.row(f"SELECT count(*) FROM {OWN_LOCKS} AND locktype = 'transactionid'")[0])

    def savepoint_has_written(self) -> bool:
        return self._has_savepoint and self._count_ids() > self._ids_at_savepoint

    def is_usable(self) -> bool:
        return not self._relay.has_failed

    def end_turn(self, *first: str) -> None:
        self._leave_turn(*first, *assignments(self.session.at_join, is_local=False))

    def roll_back(self) -> None:
        self._relay.has_failed = False
        self._leave_turn(UNDO)

    def _leave_turn(self, *first: str) -> None:
        self._relay.is_read_only = False
        if self._has_savepoint:
            self._has_savepoint = False
            self.database.run(*first, END)

    def begin_read(self) -> None:
        self._is_holder_read_only = self._relay.is_read_only
        self._relay.is_read_only = True
        self.database.run(BESIDE, START_TRACE)

    def end_read(self, undoes: bool) -> None:
        self._relay.is_read_only = self._is_holder_read_only
        self.database.run(f"ROLLBACK TO {BESIDE}" if undoes else END_TRACE, f"RELEASE {BESIDE}")

    def before_messages(self) -> None:
        """Messages that arrived within another call's local transaction would keep that from rolling back."""
        self.database.run(BEGIN)
        self._has_savepoint = True

    def prepare(self) -> None:
        """The participant prepares the branch."""
        self._leave_turn()
        self.database.run(*self.session.releasing_locks)

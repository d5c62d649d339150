"""
A part on MySQL (docs/internals/packages.md#parts-on-mysql). It is an XA transaction on the service's own connection,
whose statements the participant has written into the ticket's row.
"""

import re
from collections.abc import Callable
from contextlib import closing, suppress
from dataclasses import replace
from typing import Any, NamedTuple

from .._core.extra_connection import extra_connection_of
from .._core.mysql_sql import MysqlFacts, MysqlStatement
from .._core.mysql_tokens import Quoting
from .._core.source import Borrowed, Source, Statement
from .._core.sql import UNCHANGING, Facts
from .._errors import (
    MYSQL_LOCK_NOT_FREE,
    MYSQL_LOCK_WAIT_TIMEOUT,
    MYSQL_LOST_CONNECTIONS,
    NemconError,
    SerializableRerun,
    UnknownTicket,
    database_failure,
    is_cancellation,
    is_shared,
    mysql_error_number,
)
from .guard import lost_update
from .route import FailingScope, Route, Sender
from .schema import NO_SCHEMA

TICKET = """SELECT state, first, last, abandon, outcome, unsafe_tables, @@transaction_isolation, @@sql_mode, DATABASE()
  FROM nemcon_tickets WHERE hash = SHA2(%s, 256)"""
STORED_FUNCTIONS = "SELECT LOWER(routine_name) FROM information_schema.routines WHERE routine_type = 'FUNCTION'"
PARTICIPANTS_CAUSE = re.compile(r"nemcon: ([^']*)")

XA_NAME_IN_USE = 1440
XA_FORBIDS = 1399
NO_TABLE = 1146
NO_RIGHT = (1142, 1143)
# A deadlock, a cancellation, and the errors of XA.
ENDING_THE_PART = {1213, 1317, *range(1397, 1403), XA_NAME_IN_USE, 1613, 1614}
# After an error of the client library, the state of its connection is unknown.
OF_CLIENT = range(2000, 3000)

IN_USE = "This ticket is in use, used, over, or not for this database."
ON_MARIADB = (
    "MariaDB can lose a part's commit. The service needs MySQL, PostgreSQL, or the join through the coordinator."
)
WHY_CANCELLED = "A participant cancels it after an abort, or if it waits for its transaction's own earlier call."
NEEDS_PARTS = "The database's participant needs the setting parts: allowed. nemcon doctor names missing rights."
NEEDS_RIGHTS = "The service's user may not join, and nemcon doctor names missing rights."
ENDS_TRANSACTION = (
    "A procedure would end the part's transaction, as COMMIT and DDL do. Take that statement out of it, or call it in "
    "a request without a ticket."
)
NOT_SHARED = "On MySQL a Python service can't share a session. Take its participant out of the caller's option shared."


class _Ticket(NamedTuple):
    state: str
    first: str
    last: str
    abandon: str
    outcome: str
    unsafe_tables: str
    level: str
    sql_mode: str
    database: str


class MysqlRoute(Route):
    locks_newest_rows = True

    def __init__(self, source: Source, database: Borrowed, ticket: str) -> None:
        self._ticket = _unused_ticket(database, ticket)
        self._usual_level = self._ticket.level.lower().replace("-", " ")
        super().__init__(source, database, NO_SCHEMA, 0, source.options.isolation or self._usual_level)
        self.identity = self._ticket.database
        self.quoting = Quoting.of(self._ticket.sql_mode)
        self._source = source
        self._listed = set(self._ticket.unsafe_tables.splitlines())
        self._locks_reads = self.isolation == "repeatable read" and "level serializable" in self._listed
        self._written: set[str] = set()
        self._turn = _Turn()
        self._stored_functions: set[str] | None = None
        # The local transaction whose read has taken the snapshot, which all later ones inherit.
        self._snapshot_taker: object = None
        self._has_locked = False
        self._last_senders: dict[str, object] = {}
        # Whether an exchange with the server was cut short, so that its answer may still come.
        self._is_interrupted = False
        try:
            self._set_level(self.isolation)
            self._run(*self._ticket.first.split("; "))
        except BaseException as error:
            self.abandon()
            if not isinstance(error, Exception):
                raise
            raise _failure_of_first(error) from error

    def _run(self, *statements: str) -> None:
        try:
            self.database.run(*statements)
        except BaseException as error:
            self._is_interrupted |= not isinstance(error, Exception)
            raise

    def _set_level(self, level: str) -> None:
        """SET TRANSACTION would last only for the statement of `first` that commits alone."""
        if self.isolation != self._usual_level:
            self._run(f"SET SESSION TRANSACTION ISOLATION LEVEL {level}")

    def _calls_stored_function(self, calls: set[str]) -> bool:
        """Such a function may write, and MySQL tells of that only users with a global right."""
        if all(map(UNCHANGING.fullmatch, calls)):
            return False
        if self._stored_functions is None:
            # This query takes the snapshot, which is then no local transaction's own.
            self._snapshot_taker = self._snapshot_taker or self
            self._stored_functions = {_text(name) for (name,) in self.database.rows(STORED_FUNCTIONS)}
        return not self._stored_functions.isdisjoint(calls)

    def savepoint_has_written(self) -> bool:
        return self._turn.has_written or self._calls_stored_function(self._turn.calls)

    def is_usable(self) -> bool:
        return True

    def failure_after(self, error: BaseException) -> NemconError | None:
        self._is_interrupted |= not isinstance(error, Exception)
        number = mysql_error_number(error)
        if number == XA_FORBIDS:
            return NemconError("INVALID_REQUEST", ENDS_TRANSACTION)
        if not _ends_part(error):
            return None
        failure = database_failure("A statement", error)
        if is_cancellation(error):
            failure.detail += f" {WHY_CANCELLED}"
        return failure

    def begin_turn(self, is_read_only: bool, is_one_statement: bool) -> None:
        """A statement that fails undoes only itself, so a lone one needs no savepoint."""
        self._turn = _Turn(is_read_only)
        if not is_one_statement:
            self._set_savepoint()

    def _set_savepoint(self) -> None:
        """It replaces the last turn's."""
        self._run("SAVEPOINT nemcon_local")
        self._turn.has_savepoint = True

    def admit(self, facts: Facts) -> bool:
        turn = self._turn
        if unsafe := facts.tables.writes & self._listed:
            detail = (
                f"The table {min(unsafe)} is not InnoDB's, or leads to such a table by a trigger or a view, "
                "so no abort could undo a write. Change that table's engine."
            )
            raise NemconError("INVALID_REQUEST", detail)
        if turn.is_read_only and (facts.writes or self._calls_stored_function(facts.calls)):
            raise NemconError("INVALID_REQUEST", "A statement may write in a local transaction that is READ ONLY.")
        if facts.savepoints and not turn.has_savepoint:
            self._set_savepoint()
        turn.has_inner_savepoints |= bool(facts.savepoints)
        turn.has_written |= facts.writes or facts.takes_lock
        turn.calls |= facts.calls
        return True

    def end_turn(self, *first: str) -> None:
        if self._turn.has_inner_savepoints:
            self._run("RELEASE SAVEPOINT nemcon_local")

    def roll_back(self) -> None:
        if self._turn.has_savepoint:
            self._run("ROLLBACK TO nemcon_local")

    def can_read_beside(self, facts: Facts) -> bool:
        return not self._calls_stored_function(facts.calls)

    def begin_read(self) -> None:
        """MySQL has no read-only savepoint, so `can_read_beside` judges the query by its words."""

    def end_read(self, undoes: bool) -> None:
        pass

    def adapted(self, statement: Statement, sender: Sender) -> Statement:
        assert isinstance(statement, MysqlStatement)
        facts = statement.facts
        self._check_recalls(facts, sender.connection)
        self._check_search(facts)
        hidden = self._hidden_in(facts)
        self._has_locked |= facts.writes or facts.takes_lock or sender.may_hold_outside_lock or hidden is not None
        if self.isolation != "repeatable read" or self._locks_reads or not (facts.may_take_snapshot or hidden):
            return statement
        self._snapshot_taker = self._snapshot_taker or sender.transaction
        # Outside a local transaction, each statement of a procedure would have a new snapshot.
        if self._snapshot_taker is sender.transaction and ("call" not in facts.verbs or self._turn.has_savepoint):
            return statement
        if hidden or facts.locks_join_by_name:
            raise SerializableRerun(hidden or "a join with FOR UPDATE OF")
        if not (self._has_locked and facts.unlocked_ends):
            return statement
        if facts.set_operator is not None:
            raise SerializableRerun(facts.set_operator.upper())
        # Without a ticket this local transaction would have a newer snapshot. A locking read finds the newest rows.
        return replace(statement, send=statement.sending(facts.with_shared_locks()))

    def _hidden_in(self, facts: MysqlFacts) -> str | None:
        """The name by which a statement may reach reads and locks that its text does not show."""
        uses = {"read": facts.all_names, "call": facts.calls, "write": facts.tables.writes}
        return min((name for use in uses for name in uses[use] if f"{use} {name}" in self._listed), default=None)

    def _check_search(self, facts: MysqlFacts) -> None:
        if "against" in facts.calls and (searched := facts.all_names & self._written):
            raise NemconError(
                "INVALID_REQUEST",
                f"A full-text search would miss the request's own writes to {min(searched)}, which MySQL indexes at "
                "the commit. Search before the write.",
            )
        self._written |= facts.tables.writes

    def _check_recalls(self, facts: MysqlFacts, connection: object) -> None:
        for name in facts.recalls:
            if self._last_senders.get(name, connection) is not connection:
                raise NemconError(
                    "INVALID_REQUEST",
                    f"{name.upper()}() would tell of another connection's statement, since under a ticket they share "
                    "one. Use the cursor's lastrowid or rowcount.",
                )
        self._last_senders["row_count"] = self._last_senders["found_rows"] = connection
        if facts.may_insert:
            self._last_senders["last_insert_id"] = connection

    def send_guarded(self, statement: Statement, failing_scope: FailingScope) -> None:
        assert isinstance(statement, MysqlStatement)
        for parameters in [] if self._locks_reads else statement.parameters:
            if self._waits_for_rows(*statement.facts.locking_query(parameters)):
                with failing_scope():
                    raise lost_update(statement.facts)
        statement.send(self.database.connection)

    def _waits_for_rows(self, query: str, parameters: Any) -> bool:
        """Locks an UPDATE's rows. If none is left after a wait, a condition has noticed the holder's write."""
        try:
            self._finds_rows(f"{query} NOWAIT", parameters)
            return False
        except Exception as error:
            if _ends_part(error):
                raise
            if mysql_error_number(error) != MYSQL_LOCK_NOT_FREE:
                # The UPDATE reports a fault in its clauses by itself.
                return False
        try:
            # This waits for the holder's decision, so that the caller's retry reads the new row.
            return self._finds_rows(query, parameters)
        except Exception as error:
            if mysql_error_number(error) != MYSQL_LOCK_WAIT_TIMEOUT:
                raise
            return True

    def _finds_rows(self, query: str, parameters: Any) -> bool:
        with closing(self.database.connection.cursor()) as cursor:
            cursor.execute(query, parameters)
            return bool(cursor.fetchall())

    def prepare(self) -> None:
        try:
            self._run(*self._ticket.last.split("; "))
        except Exception as error:
            cause = _participants_cause(error)
            raise NemconError("INVALID_REQUEST", cause) if cause else database_failure("XA PREPARE", error) from error
        self._leave_connection()

    def abandon(self) -> None:
        self._leave_connection(*self._ticket.abandon.split("; "))

    def _leave_connection(self, *statements: str) -> None:
        """A pool's ROLLBACK fails within XA, so the next user's writes would succeed and never commit."""
        is_clean = False
        try:
            if not self._is_interrupted:
                with suppress(Exception):
                    self._run(*statements)
                    self._set_level(self._usual_level)
                    is_clean = True
        finally:
            if not is_clean:
                self.database.discard()

    def begin_late(self, late: Borrowed, facts: Facts, is_explicit: bool, modes: str, settings: dict[str, str]) -> None:
        level, read_only, _ = modes.partition(" READ ONLY")
        late.run(f"SET TRANSACTION {level}", f"START TRANSACTION{read_only}")

    def decision_source(self) -> Callable[[], str | None]:
        # The row of an undecided part already says `committed` to a reader of uncommitted rows.
        is_dirty = "@@transaction_isolation = 'READ-UNCOMMITTED'"
        query = f"SELECT IF({is_dirty}, 'undecided', COALESCE(({self._ticket.outcome}), 'unknown'))"
        source = self._source
        return lambda: _text(extra_connection_of(source).scalar(query))


class _Turn:
    """What the holder has done since it got the turn."""

    def __init__(self, is_read_only: bool = False) -> None:
        self.is_read_only = is_read_only
        self.has_savepoint = False
        self.has_inner_savepoints = False
        self.has_written = False
        self.calls: set[str] = set()


def _unused_ticket(database: Borrowed, ticket: str) -> _Ticket:
    try:
        rows = database.rows(TICKET, ticket)
    except Exception as error:
        raise _failure_of_lookup(database, error) from error
    if not rows:
        raise (
            NemconError("TICKET_REFUSED", NOT_SHARED) if is_shared(ticket) else UnknownTicket("TICKET_REFUSED", IN_USE)
        )
    found = _Ticket(*map(_text, rows[0]))
    if found.state != "unused":
        # A repeated request needs a 5xx, or its caller might commit what the first one has prepared.
        raise NemconError("TICKET_REFUSED", IN_USE)
    return found


def _failure_of_lookup(database: Borrowed, error: Exception) -> NemconError:
    with suppress(Exception):
        if "MariaDB" in _text(database.row("SELECT VERSION()")[0]):
            return NemconError("INVALID_REQUEST", ON_MARIADB)
    if mysql_error_number(error) in (NO_TABLE, *NO_RIGHT):
        return NemconError("TICKET_REFUSED", f"{NEEDS_PARTS} MySQL says: {error.args[-1]}")
    return database_failure("The join", error)


def _failure_of_first(error: Exception) -> NemconError:
    number = mysql_error_number(error)
    if number in NO_RIGHT:
        return NemconError("INVALID_REQUEST", f"{NEEDS_RIGHTS} MySQL says: {error.args[-1]}")
    cause = IN_USE if number == XA_NAME_IN_USE else _participants_cause(error)
    return NemconError("TICKET_REFUSED", cause) if cause else database_failure("The join", error)


def _participants_cause(error: Exception) -> str | None:
    """The participant's statements refuse by provoking an error that quotes the cause."""
    found = PARTICIPANTS_CAUSE.search(str(error.args[-1])) if mysql_error_number(error) else None
    return found[1] if found else None


def _ends_part(error: BaseException) -> bool:
    number = mysql_error_number(error)
    return number in ENDING_THE_PART or number in OF_CLIENT or number in MYSQL_LOST_CONNECTIONS


def _text(value: Any) -> str:
    """A connection with use_unicode=False gives bytes."""
    return value.decode() if isinstance(value, bytes) else value or ""

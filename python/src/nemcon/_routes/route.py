"""How a part reaches its database: by the service's own connection, by a shared session, or by SQLite's rows."""

from abc import ABC, abstractmethod
from collections.abc import Callable
from contextlib import AbstractContextManager
from typing import NamedTuple

from .._core.source import Borrowed, Source, Statement
from .._core.sql import Facts, literal
from .._errors import NemconError
from .notifications import Notifications
from .other_parts import OtherParts
from .schema import Schema
from .session import Session

READ_ONLY = "SET TRANSACTION READ ONLY"
OWN_LOCKS = "pg_locks WHERE pid = pg_backend_pid()"

# An error within this block fails the scope.
FailingScope = Callable[[], AbstractContextManager[None]]


class Sender(NamedTuple):
    """Where a statement comes from. Only the identities of its local transaction and its connection count."""

    transaction: object
    connection: object
    may_hold_outside_lock: bool


class Route(ABC):
    is_shared = False
    # Whether the participant keeps the part's work, so that only an abort undoes it.
    is_in_branch = False
    # Whether nobody else writes while the part runs, so that none of its reads can be stale.
    is_only_writer = False
    # Whether locks and writes find rows that are newer than the snapshot, where PostgreSQL reports a conflict.
    locks_newest_rows = False
    # It is None if the part sees the other parts' writes, or need not.
    others: OtherParts | None = None

    def __init__(self, source: Source, database: Borrowed, schema: Schema, number: int, isolation: str) -> None:
        self.database = database
        self.number = number
        self.isolation = isolation
        # The level that the service expects. A shared session may have a stronger one.
        self.pool_isolation = isolation
        self.was_cancelled = False
        self.notifications = Notifications(source, database, schema.can_record, schema.has_notifiers)
        self.identity = schema.identity
        self.may_defer_constraints = schema.has_deferrable
        self.session = Session(database, schema.functions or "")
        immediate = schema.initially_immediate
        # These statements do what COMMIT does to deferred constraints, and then give each its declared mode again.
        self.constraint_check = ["SET CONSTRAINTS ALL IMMEDIATE", "SET CONSTRAINTS ALL DEFERRED"]
        self.constraint_modes = [f"SET CONSTRAINTS {immediate} IMMEDIATE"] if immediate else []

    @abstractmethod
    def savepoint_has_written(self) -> bool: ...

    @abstractmethod
    def is_usable(self) -> bool:
        """Whether an error has left the transaction intact."""

    def check_after_error(self) -> None:  # noqa: B027 (only SQLite ends a transaction by itself)
        """Raises if a statement's error has ended the part's transaction."""

    def failure_after(self, error: BaseException) -> NemconError | None:
        """Why the part can't go on after a statement's error, even if the application catches that."""
        return None

    @abstractmethod
    def begin_turn(self, is_read_only: bool, is_one_statement: bool) -> None: ...

    def admit(self, facts: Facts) -> bool:
        """Precedes each statement of the turn's holder. Returns False if the statement is known to change nothing."""
        return True

    def adapted(self, statement: Statement, sender: Sender) -> Statement:
        """Precedes each statement of the part, and returns what is sent for it."""
        return statement

    def send_guarded(self, statement: Statement, failing_scope: FailingScope) -> None:
        """Sends a write that may store what an unlocked read has given. Its own errors go to the application."""
        statement.send(self.database.connection)

    @abstractmethod
    def end_turn(self, *first: str) -> None:
        """Keeps the work of the outermost savepoint."""

    @abstractmethod
    def roll_back(self) -> None: ...

    def can_read_beside(self, facts: Facts) -> bool:
        """Whether a query may be tried within the holder's savepoint."""
        return True

    @abstractmethod
    def begin_read(self) -> None:
        """Sets a read-only savepoint within the holder's."""

    @abstractmethod
    def end_read(self, undoes: bool) -> None: ...

    @abstractmethod
    def prepare(self) -> None: ...

    def abandon(self) -> None:
        """Precedes the connection's release, if the part is not prepared. It raises nothing."""
        self.session.abandon()

    def begin_late(self, late: Borrowed, facts: Facts, is_explicit: bool, modes: str, settings: dict[str, str]) -> None:
        """Begins a local transaction after the part has closed. `facts` are those of its first statement."""
        late.run(
            f"SET TRANSACTION {modes}",
            *(f"SELECT set_config({literal(name)}, {literal(value)}, true)" for name, value in settings.items()),
        )

    def decision_source(self) -> int | Callable[[], str | None]:
        """The database's number of the prepared part, or else a function that asks for its state."""
        return self.number

    def note_reads(self, tables: set[str]) -> None:  # noqa: B027 (only a shared session has its guard elsewhere)
        """Precedes a guarded write. The request has read these tables, maybe through a replica."""

    def before_messages(self) -> None:  # noqa: B027 (only a shared session has other users)
        """Precedes the delivery of the part's messages, which `prepare` follows."""

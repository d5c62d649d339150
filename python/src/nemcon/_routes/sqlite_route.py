"""
A part on SQLite (docs/internals/packages.md#parts-on-sqlite). The request runs in a transaction that never commits: its
changed rows are read out, rolled back, and handed to the participant, which writes all the SQL for that.
"""

import math
import sqlite3
from collections.abc import Callable
from contextlib import closing
from typing import Any

from .._core.api import Api
from .._core.source import Borrowed, Source
from .._core.sql import Facts
from .._effects.join import TIMEOUT_S, Join
from .._errors import NemconError, database_failure
from .joining import refusal_of_join
from .replica import FILE_IDENTITY
from .route import Route
from .schema import NO_SCHEMA

SAVEPOINT = "SAVEPOINT nemcon_local"
RELEASE = "RELEASE nemcon_local"
ON = {"on", "true", "yes", "1"}
OFF = {"off", "false", "no", "0"}

NEEDS_PARTS = "On SQLite, set NEMCON_URL to the nemcon serve or sidecar that has this file, with --parts allowed."
ROLLED_BACK = (
    "A statement has made SQLite roll back the whole request, as OR ROLLBACK, RAISE(ROLLBACK) or a full disk do. "
    "Under a ticket use ABORT."
)
DIRECT_INDEX_WRITE = "A part would lose a direct write to the search index {}. Let triggers keep the index."
# By the start of SQLite's message.
FAILED_STARTS = {
    "database is locked": ("CONFLICT", "Another writer has kept the file for the connection's whole busy timeout."),
    "no such table": (
        "TICKET_REFUSED",
        "The service's database is not the file that the ticket's participant serves. Give both the same file.",
    ),
    "CHECK constraint failed: nemcon needs PRAGMA foreign_keys": (
        "TICKET_REFUSED",
        "The service's connection has foreign keys off, as SQLAlchemy leaves them. "
        "Start the sidecar with --foreign-keys off, or run PRAGMA foreign_keys = ON on each new connection.",
    ),
}
# While the transaction's own coordinator is down, another one may get the question.
OF_OUTAGE = ("DEADLINE_EXCEEDED", "INTERNAL", "NOT_MINE")


class SqliteRoute(Route):
    is_in_branch = True
    is_only_writer = True

    def __init__(self, source: Source, database: Borrowed, join: Join, left_s: float) -> None:
        super().__init__(source, database, NO_SCHEMA, 0, "serializable")
        # SQLite checks deferred keys only in a real COMMIT, so the participant does that with the whole part.
        self.constraint_check = []
        self._join = join
        self._changes_at_savepoint = 0
        if not source.url:
            raise NemconError("TICKET_REFUSED", NEEDS_PARTS)
        self._url = source.url
        try:
            script = join.open_part(TIMEOUT_S if left_s == math.inf else left_s)
        except NemconError as error:
            raise refusal_of_join(error) from error.__cause__
        self._transaction: str = script["transaction"]
        self._last: list[str] = script["last"]
        self._close_path: str = script["close"]
        self._search_indexes: set[str] = set(script["searchIndexes"])
        try:
            self.identity = self._run("BEGIN IMMEDIATE", *script["first"], FILE_IDENTITY)
        except Exception as error:
            failure = _failure_of_start(error)
            database.connection.rollback()
            join.give_up_part(failure)
            raise failure from error

    def _run(self, *statements: str) -> Any:
        """Returns the last statement's value, whatever factories the application has given its connection."""
        with closing(self.database.connection.cursor()) as cursor:
            cursor.row_factory = None
            for text in statements:
                cursor.execute(text)
            rows = cursor.fetchall()
        value = rows[0][0] if rows else None
        return value.decode() if isinstance(value, bytes) else value

    def savepoint_has_written(self) -> bool:
        return bool(self.database.connection.total_changes != self._changes_at_savepoint)

    def is_usable(self) -> bool:
        return True

    def check_after_error(self) -> None:
        """Every further statement would commit by itself."""
        if not self.database.connection.in_transaction:
            raise NemconError("INVALID_REQUEST", ROLLED_BACK)

    def begin_turn(self, is_read_only: bool, is_one_statement: bool) -> None:
        self._run(SAVEPOINT)
        self._changes_at_savepoint = self.database.connection.total_changes

    def admit(self, facts: Facts) -> bool:
        if "vacuum" in facts.verbs:
            raise NemconError("INVALID_REQUEST", "VACUUM can't run within the caller's transaction.")
        if written := facts.tables.writes & self._search_indexes:
            raise NemconError("INVALID_REQUEST", DIRECT_INDEX_WRITE.format(min(written)))
        if "pragma" in facts.verbs and "foreign_keys" in facts.names:
            others = OFF if self._run("PRAGMA foreign_keys") else ON
            if not others.isdisjoint(facts.names):
                raise NemconError(
                    "INVALID_REQUEST", "SQLite ignores PRAGMA foreign_keys within a ticket's transaction."
                )
        return True

    def end_turn(self, *first: str) -> None:
        self._run(*first, RELEASE)

    def roll_back(self) -> None:
        self._run("ROLLBACK TO nemcon_local", RELEASE)

    def begin_read(self) -> None:
        self._run("PRAGMA query_only = ON")

    def end_read(self, undoes: bool) -> None:
        self._run("PRAGMA query_only = OFF")

    def begin_late(self, late: Borrowed, facts: Facts, is_explicit: bool, modes: str, settings: dict[str, str]) -> None:
        late.run("BEGIN IMMEDIATE" if is_explicit or not facts.is_query else "BEGIN")

    def prepare(self) -> None:
        rows = self._run(self._run(*self._last))
        self.database.connection.rollback()
        self._join.close_part(self._close_path, rows)

    def decision_source(self) -> Callable[[], str | None]:
        return self._ask_coordinator

    def _ask_coordinator(self) -> str | None:
        """The coordinator reports `committing` until the participants have applied the commit."""
        try:
            state: str = Api(self._url, TIMEOUT_S).get(f"transactions/{self._transaction}")["state"]
        except NemconError as error:
            if error.retryable or error.reason in OF_OUTAGE:
                raise
            return "unknown"
        return "unknown" if state in ("heuristic", "forgotten") else state


def _failure_of_start(error: BaseException) -> NemconError:
    if isinstance(error, sqlite3.Error):
        for start, (reason, detail) in FAILED_STARTS.items():
            if str(error).startswith(start):
                return NemconError(reason, detail)
    return database_failure("Opening the part", error)

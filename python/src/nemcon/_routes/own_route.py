"""A part on the service's own connection, with its join, its savepoints and its PREPARE."""

import re

from .._core.source import Borrowed, Source, Statement
from .._errors import NemconError, UnknownTicket, database_failure, sql_state
from .guard import send_guarded
from .notifications import END_TRACE, START_TRACE
from .other_parts import HAS_EARLIER, OtherParts
from .route import OWN_LOCKS, READ_ONLY, FailingScope, Route
from .schema import SCHEMA_VERSION, SchemaReading

JOIN = f"""SELECT ending, txid_current(), current_setting('transaction_isolation'), ({HAS_EARLIER}),
  {SCHEMA_VERSION}{{}} FROM nemcon.join({{}}) ending"""

# A ticket's row stays visible until its part commits.
IS_KNOWN = """SELECT EXISTS (SELECT FROM nemcon.tickets
  WHERE starts_with(hash, encode(sha256(convert_to({}, 'UTF8')), 'hex')))"""

SAVEPOINT = "SAVEPOINT nemcon_local"
RELEASE = "RELEASE nemcon_local"

REFUSALS = {
    "NC001": "This ticket is in use, used, over, or not for this database.",
    "NC002": "The service must connect with the role of its database's participant.",
    "NC003": "The connection was within a savepoint.",
    "3F000": "This database has no participant. Start one, which creates nemcon.join.",
    "42883": "This database has no nemcon.join. Run nemcon doctor --database ADDRESS.",
    "42501": "This role may not run nemcon.join. Use the role of the database's participant.",
}


class OwnRoute(Route):
    def __init__(self, source: Source, database: Borrowed, ticket: str) -> None:
        try:
            if source.options.isolation:
                database.run(f"SET TRANSACTION ISOLATION LEVEL {source.options.isolation}")
            reading = SchemaReading(source)
            join = JOIN.format(reading.columns, source.placeholder)
            ending, number, level, has_earlier, *of_schema = database.row(join, ticket)
            super().__init__(source, database, reading.schema(database, *of_schema), number, level)
            name = re.search(r"PREPARE TRANSACTION '(.*/\d+)'", ending)
            if name and not source.options.independent_calls:
                self.others = OtherParts(source, database, name[1], has_earlier)
        except Exception as error:
            if sql_state(error) == "NC001" and not _is_known(source, database, ticket):
                raise UnknownTicket("TICKET_REFUSED", REFUSALS["NC001"]) from None
            if sql_state(error) in REFUSALS:
                raise NemconError("TICKET_REFUSED", REFUSALS[sql_state(error)]) from None
            raise database_failure("The join", error) from error
        self._ending: str = ending
        # These statements are sent with the next savepoint or with PREPARE, which saves a round trip.
        self._owed: list[str] = []

    def savepoint_has_written(self) -> bool:
        """A savepoint gets a transaction id, and a lock on that, when it first changes or locks a row."""
        return bool(self.database.row(f"SELECT count(*) > 1 FROM {OWN_LOCKS} AND locktype = 'transactionid'")[0])

    def is_usable(self) -> bool:
        """asyncpg gives its own errors a SQLSTATE too."""
        try:
            self.database.run("SELECT 1")
        except Exception as error:
            if sql_state(error) != "25P02":
                raise
            return False
        return True

    def begin_turn(self, is_read_only: bool, is_one_statement: bool) -> None:
        self.database.run(*self._owed, *self.session.keeping_locks, SAVEPOINT, *([READ_ONLY] if is_read_only else []))
        self._owed.clear()

    def send_guarded(self, statement: Statement, failing_scope: FailingScope) -> None:
        send_guarded(self, statement, failing_scope)

    def end_turn(self, *first: str) -> None:
        if first:
            self.database.run(*first, RELEASE)
        else:
            self._owed.append(RELEASE)

    def roll_back(self) -> None:
        self.database.run("ROLLBACK TO nemcon_local", RELEASE)
        if self.others is not None:
            # A statement may have failed for lack of an earlier part's rows.
            self.others.check_earlier()

    def begin_read(self) -> None:
        self.database.run(SAVEPOINT, READ_ONLY, START_TRACE)

    def end_read(self, undoes: bool) -> None:
        if undoes:
            self.roll_back()
        else:
            self.database.run(END_TRACE, RELEASE)

    def prepare(self) -> None:
        ending = self._ending
        if self.database.notices_prepare:
            # Other drivers send a ROLLBACK in any case, which needs a transaction to end.
            ending = ending.removesuffix("; BEGIN READ ONLY")
        marking = self.others.before_prepare if self.others else []
        try:
            self.database.run(*self._owed, *marking, *self.session.before_prepare, *ending.split("; "))
        except Exception as error:
            hint = ", which refuses NOTIFY, temporary tables and WITH HOLD," if sql_state(error) == "0A000" else ""
            failure = database_failure(f"PREPARE TRANSACTION{hint}", error)
            if hint and "NOTIFY" in str(error):
                failure.detail += " See docs/use/brokers.md#what-cant-be-recorded."
            raise failure from error


def _is_known(source: Source, database: Borrowed, ticket: str) -> bool:
    """A repeated request has a real ticket. It needs a 5xx, or its caller might commit what the first one prepared."""
    database.connection.rollback()
    return bool(database.row(IS_KNOWN.format(source.placeholder), ticket)[0])

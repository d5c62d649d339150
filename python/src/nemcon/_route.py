"""How a part reaches its database: the service's own connection, with its join, its savepoints and its PREPARE."""

import re
from typing import NamedTuple

from ._errors import NemconError, UnknownTicket, database_failure, sql_state
from ._notifications import CAN_RECORD, HAS_NOTIFIERS, Notifications
from ._other_parts import HAS_EARLIER, SCANS, OtherParts, marking_inserts
from ._replica import IDENTITY
from ._session import Session
from ._source import Borrowed, Source

# Objects with an oid below 16384 are PostgreSQL's own. A function with BEGIN ATOMIC has no prosrc.
JOIN = f"""SELECT ending, txid_current(), current_setting('transaction_isolation'), ({IDENTITY}), ({SCANS}),
  ({HAS_EARLIER}), EXISTS (SELECT FROM pg_constraint WHERE condeferrable AND connamespace <> 'nemcon'::regnamespace),
  (SELECT string_agg(DISTINCT connamespace::regnamespace || '.' || quote_ident(conname), ', ') FROM pg_constraint
    WHERE condeferrable AND NOT condeferred AND has_schema_privilege(connamespace, 'USAGE')
      AND NOT pg_is_other_temp_schema(connamespace)),
  (SELECT string_agg(code, ';') FROM pg_proc, coalesce(nullif(prosrc, ''), pg_get_functiondef(oid)) code
    WHERE oid >= 16384 AND pronamespace <> 'nemcon'::regnamespace
      AND code ~* 'set_config|advisory_lock|set[[:space:]]'),
  ({CAN_RECORD}), ({HAS_NOTIFIERS})
  FROM nemcon.join({{}}) ending"""

# A ticket's row stays visible until its part commits.
IS_KNOWN = """SELECT EXISTS (SELECT FROM nemcon.tickets
  WHERE starts_with(hash, encode(sha256(convert_to({}, 'UTF8')), 'hex')))"""

SAVEPOINT = "SAVEPOINT nemcon_local"
RELEASE = "RELEASE nemcon_local"
READ_ONLY = "SET TRANSACTION READ ONLY"
OWN_LOCKS = "pg_locks WHERE pid = pg_backend_pid()"

REFUSALS = {
    "NC001": "This ticket is in use, used, over, or not for this database.",
    "NC002": "The service must connect with the role of its database's participant.",
    "NC003": "The connection was within a savepoint.",
    "3F000": "This database has no participant. Start one, which creates nemcon.join.",
    "42883": "This database has no nemcon.join. Run nemcon doctor --database ADDRESS.",
    "42501": "This role may not run nemcon.join. Use the role of the database's participant.",
}


class _Joined(NamedTuple):
    ending: str
    number: int
    isolation: str
    identity: str
    scans: str
    has_earlier_part: bool
    has_deferrable: bool
    initially_immediate: str | None
    functions: str | None
    can_record: bool
    has_notifiers: bool


class Route:
    def __init__(self, source: Source, database: Borrowed, ticket: str) -> None:
        self.database = database
        self._others: OtherParts | None = None
        try:
            if source.options.isolation:
                database.run(f"SET TRANSACTION ISOLATION LEVEL {source.options.isolation}")
            joined = _Joined(*database.row(JOIN.format(source.placeholder), ticket))
            self.notifications = Notifications(source, database, joined.can_record, joined.has_notifiers)
            name = re.search(r"PREPARE TRANSACTION '(.*/)\d+'", joined.ending)
            if name and not source.options.independent_calls:
                self._others = OtherParts(database, name[1], joined.has_earlier_part)
        except Exception as error:
            if sql_state(error) == "NC001" and not _is_known(source, database, ticket):
                raise UnknownTicket("TICKET_REFUSED", REFUSALS["NC001"]) from None
            if sql_state(error) in REFUSALS:
                raise NemconError("TICKET_REFUSED", REFUSALS[sql_state(error)]) from None
            raise database_failure("The join", error) from error
        if not joined.ending.startswith("SET CONSTRAINTS"):
            # The trigger of earlier participants takes a check of deferred constraints for a COMMIT.
            raise NemconError("TICKET_REFUSED", "This database's participant must be nemcon 0.11.0 or later.")
        self._joined = joined
        # These statements are sent with the next savepoint or with PREPARE, which saves a round trip.
        self._owed: list[str] = []
        self.number = joined.number
        self.isolation = joined.isolation
        self.identity = joined.identity
        self.may_defer_constraints = joined.has_deferrable
        self.session = Session(database, joined.functions or "")
        immediate = joined.initially_immediate
        # These statements do what COMMIT does to deferred constraints, and then give each its declared mode again.
        self.constraint_check = ["SET CONSTRAINTS ALL IMMEDIATE", "SET CONSTRAINTS ALL DEFERRED"]
        self.constraint_modes = [f"SET CONSTRAINTS {immediate} IMMEDIATE"] if immediate else []

    def savepoint_has_written(self) -> bool:
        """A savepoint gets a transaction id, and a lock on that, when it first changes or locks a row."""
        return bool(self.database.row(f"SELECT count(*) > 1 FROM {OWN_LOCKS} AND locktype = 'transactionid'")[0])

    def is_usable(self) -> bool:
        """Whether an error has left the transaction intact. asyncpg gives its own errors a SQLSTATE too."""
        try:
            self.database.run("SELECT 1")
        except Exception as error:
            if sql_state(error) != "25P02":
                raise
            return False
        return True

    def begin_turn(self, is_read_only: bool) -> None:
        self.database.run(*self._owed, *self.session.keeping_locks, SAVEPOINT, *([READ_ONLY] if is_read_only else []))
        self._owed.clear()

    def end_turn(self, *first: str) -> None:
        """Keeps the work of the outermost savepoint."""
        if first:
            self.release(*first)
        else:
            self._owed.append(RELEASE)

    def release(self, *first: str) -> None:
        self.database.run(*first, RELEASE)

    def roll_back(self) -> None:
        self.release("ROLLBACK TO nemcon_local")
        # A statement may have failed for lack of an earlier part's rows.
        self.check_earlier_parts()

    def check_earlier_parts(self) -> None:
        if self._others is not None:
            self._others.check_earlier()

    def prepare(self, may_have_invited: bool) -> None:
        self.check_earlier_parts()
        if may_have_invited and self._others is not None:
            self._others.check_nested(self._joined.scans)
        ending = self._joined.ending
        if self.database.notices_prepare:
            # Other drivers send a ROLLBACK in any case, which needs a transaction to end.
            ending = ending.removesuffix("; BEGIN READ ONLY")
        marking = marking_inserts(self._joined.scans)
        try:
            self.database.run(*self._owed, marking, *self.session.before_prepare, *ending.split("; "))
        except Exception as error:
            hint = ", which refuses NOTIFY, temporary tables and WITH HOLD," if sql_state(error) == "0A000" else ""
            failure = database_failure(f"PREPARE TRANSACTION{hint}", error)
            if hint and "NOTIFY" in str(error):
                failure.detail += " See docs/use/job-queues.md#what-cant-be-recorded."
            raise failure from error


def _is_known(source: Source, database: Borrowed, ticket: str) -> bool:
    """A repeated request has a real ticket. It needs a 5xx, or its caller might commit what the first one prepared."""
    database.connection.rollback()
    return bool(database.row(IS_KNOWN.format(source.placeholder), ticket)[0])

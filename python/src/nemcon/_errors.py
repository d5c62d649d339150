"""Errors with the stable reasons of docs/reference/errors.md, and how a callee reports one to its caller."""

import re
import socket
from http import HTTPStatus

TICKET_HEADER = "Nemcon-Ticket"
FAILURE_HEADER = "Nemcon-Failure"
ROLLBACK_HEADER = "Nemcon-Rollback"
# A service proves that it joins by refusing this ticket.
PROBE_TICKET = "probe"
# These reasons say nothing about the work, although `transact` does not retry them.
PASSING = (
    *("TIMEOUT", "DEADLINE_EXCEEDED", "CANCELLED", "PRESUMED", "OVERLOADED", "LOCK_HELD"),
    *("RESOURCE_FAILED", "DISK_FULL", "STORE_FULL"),
)
MYSQL_DRIVERS = ("MySQLdb", "pymysql", "asyncmy")
MYSQL_CANCELLATION = 1317
MYSQL_DEADLOCKS = (1213, 1614)
MYSQL_LOCK_WAIT_TIMEOUT = 1205
MYSQL_LOCK_NOT_FREE = 3572
# MySQL lacks disk space, memory or connections.
MYSQL_SHORTAGES = (1021, 1037, 1040, 1041, 1114, 1203)
# The server's last words, and the client's own errors. The drivers give 0 for a connection that they have closed.
MYSQL_LOST_CONNECTIONS = (0, 1053, *range(1152, 1162), 3169, 4031, 2006, 2013, 2026, 2055)
POSTGRES_DRIVERS = ("psycopg", "asyncpg", "sqlalchemy.dialects.postgresql")


class NemconError(Exception):
    # The id of its transaction. It is empty if none has begun.
    transaction = ""
    # For OPERATION_FAILED: the reason with which that operation would have aborted a whole transaction.
    _abort_reason = ""
    # For NOT_JOINED: whether the called service, or its database, was busy or down.
    _is_unavailable = False

    def __init__(self, reason: str, detail: str, retryable: bool = False) -> None:
        super().__init__(reason, detail)
        self.reason = reason
        self.detail = detail
        self.retryable = retryable

    def __str__(self) -> str:
        return f"{self.reason}: {self.detail}"


class TransactionAborted(NemconError):
    """Nothing of the transaction has committed, or ever will."""


class OutcomeUnknown(NemconError):
    """The transaction may have committed. Run it again with the same key."""

    def __init__(self, reason: str, detail: str, transaction: str = "") -> None:
        super().__init__(reason, detail)
        self.transaction = transaction


class UnknownTicket(NemconError):
    """Anybody can send a malformed or made-up ticket, so it is the client's error, and the answer reveals nothing."""


class SerializableRerun(NemconError):
    """Asks the coordinator for a run in which MySQL locks every read."""

    def __init__(self, through: str) -> None:
        super().__init__(
            "CONFLICT",
            f"NEEDS_SERIALIZABLE The request would read an old snapshot through {through}. Give the pool the level "
            "read committed, or allow a second attempt, which is serializable.",
        )


def name_transaction(error: BaseException, transaction: str) -> None:
    """KEY_IN_PROGRESS is about another transaction, which may commit although this one has aborted."""
    if isinstance(error, NemconError) and not error.transaction and error.reason != "KEY_IN_PROGRESS":
        error.transaction = transaction


def checked_ticket(ticket: str | None) -> str:
    if ticket is not None and re.fullmatch(r"[\w.-]+~[\w-]{22}", ticket, re.ASCII):
        return ticket
    what = "This is no ticket" if ticket else "There is no ticket"
    kind = NemconError if ticket is None else UnknownTicket
    raise kind("TICKET_REFUSED", f"{what}. A caller sends the ticket in the header {TICKET_HEADER}.")


def is_shared(ticket: str) -> bool:
    """The holder of a shared ticket sends its statements through the coordinator. No database knows such a ticket."""
    return ticket.endswith("S")


def is_of_stub(ticket: str) -> bool:
    """Nobody has to join with the ticket of a test cluster's stub, so its service needs no probe."""
    return ticket.endswith("T")


def printable(text: str) -> str:
    """Makes a text fit for a header."""
    return re.sub(r"[^ -~]", "?", text[:300]).strip()


class UnmarkedWrite(NemconError):
    """A request may write, and says nothing of a transaction."""


def failure_response(failure: NemconError) -> tuple[HTTPStatus, list[tuple[str, str]], bytes]:
    statuses = {UnknownTicket: HTTPStatus.BAD_REQUEST, UnmarkedWrite: HTTPStatus.FORBIDDEN}
    status = next((each for kind, each in statuses.items() if isinstance(failure, kind)), HTTPStatus(500))
    text = printable(f"{failure.reason} {failure.detail}")
    headers = [(FAILURE_HEADER, text), ("Content-Type", "text/plain"), ("Content-Length", str(len(text)))]
    return status, headers, text.encode()


def sql_state(error: BaseException) -> str:
    """PostgreSQL's state. Only some of MySQL's drivers report one, and it has other meanings there."""
    if mysql_error_number(error) is not None:
        return ""
    return getattr(error, "sqlstate", None) or getattr(error, "pgcode", None) or ""


def mysql_error_number(error: BaseException) -> int | None:
    is_of_driver = type(error).__module__.partition(".")[0] in MYSQL_DRIVERS
    return error.args[0] if is_of_driver and error.args and isinstance(error.args[0], int) else None


def is_cancellation(error: BaseException | None) -> bool:
    """
    Whether a cancelled statement has caused the error. A participant cancels the lock waits of an aborted transaction.
    Only the text tells a statement_timeout from that, so with another lc_messages the answer is no.
    """
    seen = set()
    while error is not None and id(error) not in seen:
        if sql_state(error) == "57014":
            return "user request" in str(error)
        if mysql_error_number(error) == MYSQL_CANCELLATION:
            return True
        seen.add(id(error))
        error = error.__cause__
    return False


def is_of_lock(error: BaseException) -> bool:
    """Whether a statement has failed in its wait for a lock."""
    numbers = (MYSQL_LOCK_WAIT_TIMEOUT, MYSQL_LOCK_NOT_FREE, *MYSQL_DEADLOCKS)
    return sql_state(error) in ("55P03", "40P01") or mysql_error_number(error) in numbers or is_cancellation(error)


def is_lost_connection(error: BaseException) -> bool:
    if (number := mysql_error_number(error)) is not None:
        return number in MYSQL_LOST_CONNECTIONS
    if state := sql_state(error):
        return state.startswith(("080", "57P01", "57P02", "57P03"))
    # A server that is gone sends no state.
    kind = type(error)
    return kind.__module__.startswith(POSTGRES_DRIVERS) and kind.__name__ in ("OperationalError", "InterfaceError")


def is_passing(error: Exception) -> bool:
    """Whether the same work may commit later."""
    # The states of class 53 mean that the database lacks disk space, memory or connections.
    cause = error.__cause__ or error
    if sql_state(cause).startswith("53") or mysql_error_number(cause) in MYSQL_SHORTAGES:
        return True
    if not isinstance(error, NemconError):
        return False
    if error.reason == "OPERATION_FAILED":
        return error._abort_reason in ("DISK_FULL", "STORE_FULL", "RESOURCE_FAILED")
    return error.retryable or error._is_unavailable or error.reason in PASSING or isinstance(error, OutcomeUnknown)


def is_unavailable(error: BaseException | None, reason: str) -> bool:
    """Whether a call has failed for its callee's outage or load. `reason` is what the callee has reported, if any."""
    response = getattr(error, "response", error)
    if (getattr(response, "status_code", None) or getattr(response, "status", None)) in (502, 503):
        return True
    seen = set()
    while error is not None and id(error) not in seen:
        if isinstance(error, (ConnectionRefusedError, socket.gaierror)):
            return True
        seen.add(id(error))
        error = error.__cause__ or error.__context__
    return reason in ("OVERLOADED", "RESOURCE_FAILED", "COORDINATOR_UNREACHABLE", "PARTICIPANT_UNREACHABLE")


def database_failure(what: str, error: BaseException, usual_reason: str = "OPERATION_FAILED") -> NemconError:
    """Leaves out the server's message, which may quote rows."""
    if isinstance(error, NemconError):
        return error
    state = sql_state(error)
    number = mysql_error_number(error)
    if state in ("40001", "40P01") or number in MYSQL_DEADLOCKS:
        reason = "CONFLICT"
    else:
        reason = "RESOURCE_FAILED" if is_lost_connection(error) else usual_reason
    code = f"SQLSTATE {state}" if state else f"MySQL's error {number}" if number else type(error).__name__
    failure = NemconError(reason, f"{what} failed with {code}.")
    failure.__cause__ = error
    return failure

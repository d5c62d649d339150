"""Runs work until nemcon has decided its transaction. nemcon also says whether the work runs again."""

import json
import os
import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any, cast

from .._core.admission import Admission
from .._core.api import Api
from .._core.client import Transaction
from .._core.context import Outcome, client_attempt
from .._core.exchange import Exchange, current_exchange
from .._core.lazy import finished
from .._core.run import Run, Target, rolled_back_with
from .._core.values import check_stored
from .._errors import NemconError, OutcomeUnknown, TransactionAborted, name_transaction

# The attempts of the functions that are written for nemcon, and so can always be repeated.
UNTIL_TIMEOUT = 2**31
MOST_TICKETS_AHEAD = 4
MOST_ROUTES = 1_000
# More than any result that nemcon stores. Cut there, a longer one still fits into a request, and nemcon aborts with the
# name of its limit.
MOST_VALUE_LENGTH = 256 * 1024
REFUSALS = ("INVALID_REQUEST", "NOT_ACTIVE", "TICKET_REFUSED")

# For each route, the first calls of its latest two runs. If those agree, their tickets come with the next begin.
_latest: dict[str, tuple[list[Target], list[Target]]] = {}


class FailedResponse(Exception):
    """The work has returned a response that rolls it back."""

    def __init__(self, response: Any, status: int) -> None:
        self.response, self.status = response, status


@dataclass(frozen=True)
class OwnPart:
    """The latest run's part in the work's own database."""

    ask_outcome: Callable[[], Outcome]
    await_effects: Callable[[], None]


NO_PART = OwnPart(lambda: "unknown", lambda: None)


@dataclass(frozen=True)
class Begin:
    attempts: int
    # That of the work's own database, for which the begin brings a ticket.
    participant: str = ""
    key: str | None = None
    key_at: str | None = None
    fingerprint: str | None = None
    shared: Sequence[str] = ()

    def fields(self) -> dict[str, object]:
        """nemcon checks them, except for what only Python knows of a key."""
        fields = {"participant": self.participant, "attempts": self.attempts, "shared": self.shared}
        fields["fingerprint"] = "" if self.fingerprint is None else self.fingerprint
        if (key := self.key) is None:
            return fields
        if not isinstance(key, str):
            raise _invalid(f"An idempotency key is a str, not {type(key).__name__}. Pass str(key).")
        if not key.isprintable():
            raise _invalid("An idempotency key consists of printable characters.")
        if re.search(r"(^|[^A-Za-z0-9])(None|undefined)$", key):
            raise _invalid("The key ends in None or undefined, so its id is missing. Check the id.")
        key_at = self.key_at or self.participant or os.environ.get("NEMCON_PARTICIPANT", "")
        return {**fields, "key": key, "keyAt": key_at}


def _invalid(detail: str) -> NemconError:
    return NemconError("INVALID_REQUEST", detail)


def run_transaction[T](
    api: Api,
    admission: Admission,
    work: Callable[[Transaction, str], T],
    begin: Begin,
    exchange: Exchange | None = None,
    own: OwnPart = NO_PART,
) -> T:
    """`work` also gets the ticket for its own database."""
    fields, exchange = begin.fields(), exchange or current_exchange()
    # A segment with a digit is taken for an id.
    route = re.sub(r"[^/]*\d[^/]*", "", exchange.request) if begin.participant else ""
    earlier: Exception | None = None
    with admission.entered():
        while True:
            run, result, error = Run(api, begin.shared), None, None
            # If the begin fails, the cause may be a service that this work does not call.
            before, last = _latest.pop(route, ([], []))
            try:
                ending = run.open(fields, last if last == before else [], exchange.begin_headers())
            except NemconError as refusal:
                raise (earlier if earlier and refusal.reason == "DEADLINE_EXCEEDED" else refusal) from refusal.__cause__
            if ending["next"] == "work":
                _note_calls(route, before, last)
                exchange.transaction = ending["transaction"]
                with admission.run(ending["transaction"]):
                    ending, result, error = _run_once(run, ending, work, begin, own)
                _note_calls(route, last, run.targets)
            exchange.transaction = ending["transaction"] or exchange.transaction
            if ending["outcome"] == "committed":
                return cast(T, json.loads(ending["value"]) if ending.get("isRepeat") else result)
            admission.free_place()
            earlier = _error_after(ending, error)
            if ending["next"] != "again" or not api.pause(ending["afterMs"] / 1000):
                raise earlier
            own.await_effects()
            fields["past"] = ending["past"]


def _note_calls(route: str, before: list[Target], last: list[Target]) -> None:
    if len(_latest) >= MOST_ROUTES:
        _latest.clear()
    if route:
        _latest[route] = (before, last[:MOST_TICKETS_AHEAD])


def _run_once[T](
    run: Run, opened: dict[str, Any], work: Callable[[Transaction, str], T], begin: Begin, own: OwnPart
) -> tuple[dict[str, Any], T | None, Exception | None]:
    """Returns nemcon's answer to the report, with the work's result or its error."""
    transaction = Transaction(run.api, opened["transaction"], run=run)
    is_keyed = transaction._progress.is_keyed = begin.key is not None
    result, error, stored = None, None, ""
    transaction._stage = "unstarted" if begin.participant else "begun"
    try:
        with client_attempt(transaction.id, transaction._fail):
            result = finished(work(transaction, opened.get("ticket", "")))
        transaction._stage = "returned"
        transaction._check()
        run.api.left_s()
        stored = _stored(result) if is_keyed else ""
        # A repeat gets a tuple as a list, and so does this call.
        if is_keyed and (repeated := json.loads(stored)) != result:
            result = repeated
    except BaseException as thrown:
        error = thrown
        name_transaction(error, transaction.id)
    failure, transaction._ending = transaction._ending, NemconError("NOT_ACTIVE", f"{transaction.id} has ended.")
    told: dict[str, object] = {"threw": "" if error is None else type(error).__name__}
    if isinstance(error, FailedResponse):
        told = rolled_back_with(error.status)
    is_patient = error is None or (isinstance(error, Exception) and begin.attempts > 1)
    value = stored[:MOST_VALUE_LENGTH]
    try:
        ending = run.end(failure, is_patient, value=value, isUnstarted=transaction._stage == "unstarted", **told)
    except NemconError as unanswered:
        if error is not None:
            raise error from error.__cause__
        outcome = own.ask_outcome()
        if outcome == "unknown":
            detail = f"The outcome of {transaction.id} has not come: {unanswered}"
            raise OutcomeUnknown("DEADLINE_EXCEEDED", detail, transaction.id) from unanswered
        ending = {"next": "return", "transaction": transaction.id, "outcome": outcome, "retryable": False}
        ending |= {"reason": unanswered.reason, "detail": unanswered.detail}
    if error is not None and not isinstance(error, Exception):
        raise error
    # Work that has swallowed a refusal, or has never begun, has not raised it.
    is_refusal = failure is not None and error is failure and failure.reason in REFUSALS
    ending["isOwn"] = not (run.has_failed_call or (is_refusal and transaction._stage != "begun"))
    return ending, result, error


def _stored(result: object) -> str:
    check_stored(result)
    text = json.dumps(result, allow_nan=False, ensure_ascii=False, separators=(",", ":"))
    # Half of a surrogate pair becomes an escape of JSON.
    return text.encode(errors="backslashreplace").decode()


def _error_after(ending: dict[str, Any], of_work: Exception | None) -> Exception:
    """The work's own error stands if it has caused the abort, and does not only pass on a failed call."""
    reason, detail = ending.get("reason", "KEY_EXPIRED"), ending["detail"]
    if of_work is not None and reason == "NOT_JOINED" and ending["isOwn"]:
        return of_work
    if ending["outcome"] != "aborted" or reason == "KEY_IN_PROGRESS":
        return OutcomeUnknown(reason, detail)
    error = TransactionAborted(reason, detail, ending["retryable"])
    error.transaction, error.__cause__ = ending["transaction"], of_work
    return error

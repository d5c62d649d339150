"""Begins and joins transactions over the HTTP API of a sidecar or a coordinator (docs/use/http-api.md)."""

import copy
import json
import math
import os
import random
import re
import ssl
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from dataclasses import dataclass, replace
from http.client import HTTPException, HTTPResponse, HTTPSConnection
from io import BytesIO
from typing import Any, cast
from urllib.error import HTTPError, URLError
from urllib.parse import quote, urlsplit
from urllib.request import HTTPHandler, HTTPSHandler, OpenerDirector, Request, UnknownHandler

from .._errors import (
    FAILURE_HEADER,
    PROBE_TICKET,
    ROLLBACK_HEADER,
    TICKET_HEADER,
    NemconError,
    OutcomeUnknown,
    TransactionAborted,
    checked_ticket,
    is_of_stub,
    is_shared,
    is_unavailable,
    name_transaction,
)
from .._gate.progress import CALL_HEADER, Progress
from .admission import Admission, running
from .context import client_attempt, current_request
from .credentials import tls_context, token_headers
from .exchange import Exchange, current_exchange
from .lazy import finished
from .messages import message_operation
from .proof import OF_BODY, drop_proofs, proof_of, unproven
from .runs import FailedRuns
from .statuses import ACCEPT_HEADER, accepted_statuses, counted_status
from .values import check_stored, from_json, to_json
from .warnings import warn

# How long an abort may take, also after the deadline.
ABORT_S = 2.0
# After these errors nobody knows whether the server did the work.
UNANSWERED = ("COORDINATOR_UNREACHABLE", "DEADLINE_EXCEEDED", "INTERNAL")
REPEATED_ABORTS = ("CONFLICT", "COORDINATOR_RESTARTED", "BRANCH_LOST", "IDLE_TIMEOUT", "PARTICIPANT_UNREACHABLE")
# With TLS 1.3 a server refuses a certificate after the handshake, while the client writes or reads.
TLS_REFUSALS = (ssl.SSLError, ConnectionResetError, BrokenPipeError)
# How often a transaction runs again for a call that the application has repeated. Each run resets the client's count.
MOST_RERUNS_FOR_CALLS = 3
SHARED_RERUN = (
    "A transaction runs again, since its calls to {0} depend on each other. "
    'To save the first run, give transact the option shared=["{0}"] (docs/use/calls.md#flows).'
)


class _HttpsHandler(HTTPSHandler):
    def https_open(self, req: Request) -> HTTPResponse:
        return self.do_open(HTTPSConnection, req, context=tls_context())


# It follows no redirect and uses no proxy: either would take a ticket to another host.
_opener = OpenerDirector()
for _handler in (HTTPHandler(), _HttpsHandler(), UnknownHandler()):
    _opener.add_handler(_handler)

# The branch of the `join` block around the running code. A scope with the same ticket must not join again.
open_join: ContextVar[Branch | None] = ContextVar("nemcon_join", default=None)


@dataclass(frozen=True)
class Result:
    columns: list[str]
    rows: list[tuple[Any, ...]]
    rows_affected: int


class _AlreadyCommitted(Exception):
    """Another transaction has committed with the same key. The argument is the value that it stored."""


class _Unproven(Exception):
    """A service has not shown that it joins. The argument is for the abort's detail."""


class _Api:
    def __init__(self, url: str | None, timeout_s: float) -> None:
        url = url or os.environ.get("NEMCON_URL", "")
        if not url.startswith(("http://", "https://")):
            raise NemconError(
                "ADDRESS_INVALID", "Run the program under nemcon sidecar, or give url='http://HOST:PORT'."
            )
        self.url = url.rstrip("/")
        self.deadline = time.monotonic() + timeout_s

    def left_s(self) -> float:
        left_s = self.deadline - time.monotonic()
        if left_s <= 0:
            raise NemconError("DEADLINE_EXCEEDED", "The transaction's time is over.")
        return left_s

    def left_ms(self) -> int:
        return int(self.left_s() * 1000) + 1

    def pause(self, failures: int, longest_s: float = 1.0) -> bool:
        """Returns False if there is no time for another attempt."""
        pause_s = random.uniform(0.5, 1) * min(longest_s, 0.005 * 2 ** min(failures, 10))
        if time.monotonic() + pause_s >= self.deadline:
            return False
        time.sleep(pause_s)
        return True

    def exchange(self, request: Request) -> tuple[Any, bytes]:
        with _opener.open(request, timeout=self.left_s()) as response:
            body = bytearray()
            while chunk := response.read1():
                body += chunk
                self.left_s()
            # This raises if the body is shorter than its Content-Length.
            response.read()
            return response, bytes(body)

    def post(self, path: str, body: object, headers: Mapping[str, str]) -> dict[str, Any]:
        return self.post_text(f"/v1/transactions/{path}", json.dumps(body, allow_nan=False), headers)

    def post_text(self, path: str, text: str, headers: Mapping[str, str]) -> dict[str, Any]:
        return self._answer_to(Request(self.url + path, text.encode(), {"Content-Type": "application/json", **headers}))

    def get(self, path: str) -> dict[str, Any]:
        return self._answer_to(Request(f"{self.url}/v1/{path}"))

    def _answer_to(self, request: Request) -> dict[str, Any]:
        for name, value in token_headers(self.url).items():
            request.add_header(name, value)
        try:
            response, text = self.exchange(request)
            answer: dict[str, Any] = json.loads(text)
        except (OSError, HTTPException, ValueError) as error:
            self.left_s()
            raise NemconError("COORDINATOR_UNREACHABLE", self._no_answer(error), retryable=True) from error
        reason, detail = answer.get("reason", "INTERNAL"), answer.get("detail", "")
        if reason == "KEY_IN_PROGRESS":
            raise OutcomeUnknown(reason, detail)
        if reason == "OVERLOADED" and answer.get("abortReason") == "KEY_IN_PROGRESS":
            held = OutcomeUnknown("KEY_IN_PROGRESS", detail)
            held.retryable = True
            raise held
        if answer.get("outcome") == "aborted":
            raise TransactionAborted(reason, detail, reason in REPEATED_ABORTS)
        if response.status >= 300:
            refusal = NemconError(reason, detail, answer.get("retryable", False))
            refusal._abort_reason = answer.get("abortReason", "")
            raise refusal
        return answer

    def _no_answer(self, error: Exception) -> str:
        cause = error.reason if isinstance(error, URLError) else error
        if not self.url.startswith("https://") or not isinstance(cause, TLS_REFUSALS):
            return f"{self.url} gave no answer."
        return (
            f"{self.url} gave no answer over TLS: {cause}. Check NEMCON_TLS_AUTHORITY, "
            "and NEMCON_TLS_CERTIFICATE with NEMCON_TLS_KEY or else NEMCON_CALLER_TOKEN."
        )


class Transaction:
    def __init__(self, api: _Api, id: str, ticket: str | None = None) -> None:
        self.id = id
        # The transaction whose outcome the caller gets, which is an earlier one if that has used the key.
        self._deciding_id = id
        self._api = api
        self._ticket = ticket
        self._longest_wait_s = 0.0
        # Whether the application's own code has begun, so that this run takes one of the attempts.
        self._has_worked = False
        # The option of `transact`, which the holder of a ticket does not know.
        self._shared: Sequence[str] | None = None
        self._headers = {} if ticket is None else {TICKET_HEADER: ticket}
        # Once this is set nothing commits, even if the application has caught it.
        self._ending: Exception | None = None
        self._progress = Progress(0 if ticket is None else 1, api.deadline)
        request = current_request()
        if request is not None and request.transaction_id == id:
            self._progress = replace(request.progress, deadline=min(request.progress.deadline, api.deadline))

    def on(self, participant: str) -> Branch:
        return Branch(self, participant)

    def headers(self, ticket: str) -> dict[str, str]:
        """The headers of one call: its ticket, and the step and time by which a busy service orders its queue."""
        return {TICKET_HEADER: ticket, CALL_HEADER: self._progress.next_call()}

    def _check(self) -> None:
        if self._ending is not None:
            raise self._ending

    def _execute(self, participant: str, operations: Sequence[Mapping[str, Any]]) -> Result:
        """Returns the result of the last operation."""
        self._check()
        if admission := running.get(self.id):
            admission.note_operation()
        sent_at = time.monotonic()
        try:
            body = {"operations": operations, "timeoutMs": self._api.left_ms()}
            answer = self._api.post(f"{self.id}/branches/{quote(participant, '')}", body, self._headers)
            if answer.get("outcome") == "committed":
                self._deciding_id = answer.get("transaction", self.id)
                self._ending = _AlreadyCommitted(answer.get("value"))
                raise self._ending
            if "results" not in answer:
                raise NemconError("COORDINATOR_UNREACHABLE", answer.get("detail", "No result came."), retryable=True)
        except NemconError as error:
            if isinstance(error, (TransactionAborted, OutcomeUnknown)) or error.reason in UNANSWERED or error.retryable:
                self._ending = error
            raise
        finally:
            self._longest_wait_s = max(self._longest_wait_s, time.monotonic() - sent_at)
        result = answer["results"][-1]
        return Result(result["columns"], [tuple(map(from_json, row)) for row in result["rows"]], result["rowsAffected"])

    def _report(self, path: str, body: object) -> NemconError | None:
        """Tells the coordinator of a failure. If that does not arrive, its timeout aborts the transaction."""
        try:
            _Api(self._api.url, ABORT_S).post(path, body, self._headers)
        except NemconError as error:
            return error
        return None

    def _commit(self, body: object) -> dict[str, Any]:
        failures = 0
        while True:
            try:
                answer = self._api.post(f"{self.id}/commit", body, {})
                if answer.get("outcome") == "committed":
                    return answer
            except TransactionAborted, OutcomeUnknown:
                raise
            except NemconError as error:
                # After an unanswered attempt, a refusal does not prove that nothing has committed.
                if failures == 0 and error.reason not in UNANSWERED and not error.retryable:
                    raise
            failures += 1
            if not self._api.pause(failures):
                raise OutcomeUnknown("DEADLINE_EXCEEDED", f"The outcome of {self.id} has not come.", self.id)


class Branch:
    """A transaction's work at one participant. After OPERATION_FAILED the transaction may go on."""

    def __init__(self, transaction: Transaction, participant: str) -> None:
        self.transaction = transaction
        self.participant = participant

    def sql(
        self,
        statement: str,
        parameters: Sequence[object] | Mapping[str, object] = (),
        *,
        expect_rows: int | None = None,
        for_update: bool = False,
    ) -> Result:
        given = _by_name(parameters) if isinstance(parameters, Mapping) else to_json(parameters)
        expect = {} if expect_rows is None else {"expect": {"rows": expect_rows}}
        return self._run({"sql": statement, "parameters": given, "forUpdate": for_update, **expect})

    def call(self, operation: str, /, **arguments: object) -> Result:
        """Calls an operation that the participant's owner has defined."""
        return self._run({"call": operation, "arguments": _by_name(arguments)})

    def send(self, topic: str, body: object, *, key: str = "", delay_s: float = 0) -> None:
        """Adds a message, which consumers get only if the transaction commits. See also `nemcon.send`."""
        operation = message_operation(topic, body, key, delay_s)
        transaction = self.transaction
        request = current_request()
        is_in_scope = request is not None and request.is_open and request.transaction_id == transaction.id
        if request is not None and is_in_scope and transaction._ticket in (None, request.join.ticket):
            transaction._check()
            request.join.hold(operation, self.participant, None if transaction._ticket else transaction)
        else:
            self._run(operation)

    def invite[T](self, call: Callable[[str], T]) -> T:
        """Gives `call` a ticket for the participant's service. If it raises, the transaction aborts."""
        ticket = self._new_ticket()
        if request := current_request():
            request.may_have_invited = True
        try:
            return finished(call(ticket))
        except BaseException as error:
            ending = self._report_failed_call(ticket, error)
            self.transaction._ending = ending
            if not isinstance(error, Exception):
                raise
            raise ending from error

    def fetch(self, request: Request, *, probe: bool = True) -> bytes:
        """
        Sends a request with a ticket, and returns the body. Any status but 2xx and those of Nemcon-Accept aborts.
        With `probe`, the service first has to prove that it joins.
        """
        accepted = accepted_statuses(request.get_header(ACCEPT_HEADER.capitalize()))

        def call(ticket: str) -> bytes:
            if probe and not is_of_stub(ticket):
                self._probe(request)
            own = copy.copy(request)
            added = {name.capitalize(): value for name, value in self.transaction.headers(ticket).items()}
            own.unredirected_hdrs = {**request.unredirected_hdrs, **added}
            response, body = self.transaction._api.exchange(own)
            status = counted_status(response.status, response.headers.get(ROLLBACK_HEADER) == "after-call")
            if status >= 300 and status not in accepted:
                raise HTTPError(request.full_url, response.status, response.reason, response.headers, BytesIO(body))
            return body

        return self.invite(call)

    def _probe(self, request: Request) -> None:
        proof = proof_of(f"{request.type}://{request.host} {self.participant}")
        if proof.is_valid:
            return
        headers = {name: value for name, value in request.header_items() if name.lower() not in OF_BODY}
        head = Request(request.full_url, headers={**headers, TICKET_HEADER: PROBE_TICKET}, method="HEAD")
        response, _ = self.transaction._api.exchange(head)
        if response.headers.get(FAILURE_HEADER, "").startswith("TICKET_REFUSED"):
            proof.renew()
        elif response.status in (401, 408, 429, 502, 503, 504):
            # The call would have met the same obstacle.
            raise HTTPError(request.full_url, response.status, response.reason, response.headers, BytesIO())
        else:
            raise _Unproven(f"it {unproven(f'answered {response.status}', 'probe=False')}.")

    def _new_ticket(self) -> str:
        ticket = str(self._run({"ticket": {}}).rows[0][0])
        named = self.transaction._shared
        if is_shared(ticket) and named is not None and self.participant not in named:
            warn("NEMCON_SHARED_RERUN", SHARED_RERUN.format(self.participant))
        return ticket

    def _report_failed_call(self, ticket: str, error: BaseException) -> TransactionAborted:
        detail, reason = _failure_of(error)
        is_conflict = reason == "CONFLICT"
        if reason == "OVERLOADED" and (admission := running.get(self.transaction.id)):
            admission.has_met_overload = True
        detail = detail.replace(ticket, "TICKET")
        path = f"{self.transaction.id}/branches/{quote(self.participant, '')}"
        ending = self.transaction._report(path, {"operations": [{"ticket": {"failed": detail}}]})
        if is_conflict or not isinstance(ending, TransactionAborted):
            ending = TransactionAborted("CONFLICT" if is_conflict else "NOT_JOINED", detail, is_conflict)
        ending._is_unavailable = is_unavailable(error, reason)
        return ending

    def _run(self, operation: Mapping[str, Any]) -> Result:
        return self.transaction._execute(self.participant, [operation])


def _by_name(values: Mapping[str, object]) -> dict[str, object]:
    return {name: to_json(value) for name, value in values.items()}


def _failure_of(error: BaseException) -> tuple[str, str]:
    """The abort's detail, and the callee's reason. Others read the detail, so it has no message, body or query."""
    if isinstance(error, _Unproven):
        return str(error), ""
    if isinstance(error, NemconError):
        return f"it raised {error.reason}.", error.reason
    # The errors of requests and httpx have a response, and that of urllib is one.
    response: Any = getattr(error, "response", error)
    with suppress(AttributeError):
        status = getattr(response, "status_code", None) or response.status
        failure = response.headers.get(FAILURE_HEADER, "")[:300]
        answered = f"{urlsplit(str(response.url)).path} answered {status}"
        return f"{answered}: {failure}" if failure else f"{answered}.", failure.split(" ")[0]
    return f"it raised {type(error).__name__}.", ""


@dataclass(frozen=True)
class Attempts:
    """How often the work may run. More than once is the application's promise that its work can be repeated."""

    most: float = math.inf
    # What an abort's detail advises when they are used up.
    remedy: str = ""

    @staticmethod
    def given(most: int) -> Attempts:
        if type(most) is not int or most < 1:
            raise NemconError("INVALID_REQUEST", "attempts is a whole number of at least 1.")
        more = "Raise the option attempts for more runs."
        return Attempts(most, more if most > 1 else "If the work can be repeated, set the option attempts.")


def run_transaction[T](
    api: _Api,
    admission: Admission,
    work: Callable[[Transaction], T],
    key: str | None,
    key_at: str | None,
    shared: Sequence[str],
    attempts: Attempts,
    exchange: Exchange | None = None,
    fingerprint: str | None = None,
) -> T:
    if not isinstance(shared, (list, tuple)):
        raise NemconError("INVALID_REQUEST", 'shared is a list of participants, such as ["stock"].')
    if key is not None and not isinstance(key, str):
        raise NemconError("INVALID_REQUEST", f"An idempotency key is a str, not {type(key).__name__}. Pass str(key).")
    if key is not None and not (key.isascii() and key.isprintable()):
        raise NemconError("INVALID_REQUEST", "An idempotency key consists of printable ASCII characters.")
    if key is not None and re.search(r"(^|[^A-Za-z0-9])(None|undefined)$", key):
        raise NemconError("INVALID_REQUEST", "The key ends in None or undefined, so its id is missing. Check the id.")
    key_at = key_at or os.environ.get("NEMCON_PARTICIPANT")
    if key is not None and not key_at:
        raise NemconError("INVALID_REQUEST", "Without a sidecar, key_at must name the participant that holds the key.")
    if fingerprint is not None and (key is None or not isinstance(fingerprint, str)):
        raise NemconError("INVALID_REQUEST", "A fingerprint is a str, and needs a key.")
    home = {"keyAt": key_at} if key is not None else {}
    home |= {"fingerprint": fingerprint} if fingerprint else {}
    runs = FailedRuns()
    exchange = exchange or current_exchange()
    with admission.entered():
        try:
            return _run_until_decided(api, admission, work, key, home, shared, runs, attempts, exchange)
        except NemconError as error:
            if error.reason == "NOT_JOINED":
                drop_proofs()
            runs.explain(error)
            raise


def _run_until_decided[T](
    api: _Api,
    admission: Admission,
    work: Callable[[Transaction], T],
    key: str | None,
    home: Mapping[str, str | None],
    shared: Sequence[str],
    runs: FailedRuns,
    attempts: Attempts,
    exchange: Exchange,
) -> T:
    sharing = {"shared": shared} if shared else {}
    headers = {} if key is None else {"Idempotency-Key": json.dumps(key)}
    headers |= exchange.begin_headers()
    failures = 0
    outages = 0
    worked = 0
    # A retry names its first attempt.
    retry: dict[str, int] = {}
    while True:
        transaction = None
        try:
            begun = api.post("begin", {"openTimeoutMs": api.left_ms(), **home, **sharing, **retry}, headers)
            exchange.transaction = begun.get("transaction") or exchange.transaction
            if begun.get("outcome") == "committed":
                return cast(T, begun.get("value"))
            if "outcome" in begun:
                raise OutcomeUnknown("KEY_IN_PROGRESS", "The outcome of the key's first use is not known.")
            if "began" in begun:
                retry.setdefault("since", begun["began"])
            transaction = Transaction(api, begun["transaction"])
            transaction._shared = shared
            transaction._progress.is_keyed = key is not None
            with admission.run(transaction.id):
                try:
                    return _run_once(transaction, work, is_keyed=key is not None)
                finally:
                    exchange.transaction = transaction._deciding_id
        except Exception as error:
            admission.free_place()
            # The application may have wrapped the error that ended the transaction in one of its own.
            ending = error if transaction is None else transaction._ending
            if isinstance(ending, _AlreadyCommitted):
                return cast(T, ending.args[0])
            runs.note(ending, has_begun=transaction is not None)
            if not isinstance(ending, NemconError) or not (ending.retryable or ending.reason == "KEY_IN_PROGRESS"):
                raise
            if ending.reason == "NOT_JOINED":
                outages += 1
                if not ending._was_repeated or outages > MOST_RERUNS_FOR_CALLS:
                    raise
                # A service that is down needs longer pauses than a conflict: the first is about 100 ms.
                failures = max(failures, 4)
            worked += transaction is not None and transaction._has_worked
            if worked >= attempts.most:
                ending.detail = f"{ending.detail.rstrip('.')}. {attempts.remedy}".strip()
                ending.args = (ending.reason, ending.detail)
                raise
            failures += 1
            if not api.pause(failures, 0.25 if ending.reason == "CONFLICT" else 1.0):
                raise


def _run_once[T](transaction: Transaction, work: Callable[[Transaction], T], is_keyed: bool) -> T:
    try:
        with client_attempt(transaction.id):
            value = finished(work(transaction))
        transaction._check()
        if is_keyed:
            check_stored(value)
        transaction._api.left_s()
        try:
            answer = transaction._commit({"value": value} if is_keyed else {})
        except NemconError as error:
            transaction._ending = error
            raise
    except BaseException as error:
        name_transaction(error, transaction.id)
        transaction._report(f"{transaction.id}/abort", {})
        raise
    transaction._ending = NemconError("NOT_ACTIVE", f"{transaction.id} has committed, and takes no more work.")
    transaction._deciding_id = answer["transaction"]
    return value if answer["transaction"] == transaction.id else cast(T, answer.get("value"))


@contextmanager
def join(ticket: str | None, *, timeout_s: float = 30.0, url: str | None = None) -> Iterator[Branch]:
    """Joins through the coordinator, and gives the ticket's branch. If the block raises, the transaction aborts."""
    request = current_request()
    if request is not None and request.is_open and request.join.ticket == ticket:
        with request.join.shared_join(url, timeout_s) as branch:
            try:
                with _reporting_failure(branch.transaction):
                    yield branch
            except BaseException as error:
                # If the report is lost, the request's own leave must not let half of the block commit.
                request.note_failed_block("nemcon.join", error)
                raise
        return
    api = _Api(url, timeout_s)
    branch = join_at_coordinator(api, checked_ticket(ticket))
    outer = open_join.get()
    open_join.set(branch)
    try:
        with _reporting_failure(branch.transaction):
            yield branch
    finally:
        # FastAPI ends a dependency in another context than it began in, where a reset would raise.
        open_join.set(outer)
    api.post("leave", {}, branch.transaction._headers)


def join_at_coordinator(api: _Api, ticket: str) -> Branch:
    joined = api.post("join", {}, {TICKET_HEADER: ticket})
    return Transaction(api, joined["transaction"], ticket).on(joined["participant"])


@contextmanager
def _reporting_failure(transaction: Transaction) -> Iterator[None]:
    try:
        yield
        transaction._check()
    except BaseException as error:
        name_transaction(error, transaction.id)
        transaction._report("leave", {"failed": _failure_of(error)[0]})
        raise

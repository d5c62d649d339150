"""A transaction's explicit statements, messages and tickets, and the join through the coordinator."""

import copy
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from dataclasses import dataclass, replace
from http.client import HTTPResponse, HTTPSConnection
from io import BytesIO
from typing import Any, Literal
from urllib.error import HTTPError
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
    is_unavailable,
    name_transaction,
)
from .._gate.progress import CALL_HEADER, Progress
from .admission import running
from .api import ABORT_S, Api
from .context import current_request
from .credentials import tls_context
from .lazy import finished
from .messages import message_operation
from .run import Run
from .statuses import ACCEPT_HEADER, OF_BODY, accepted_statuses, counted_status
from .values import from_json, to_json

# After these errors nobody knows whether the server did the work.
UNANSWERED = ("COORDINATOR_UNREACHABLE", "DEADLINE_EXCEEDED", "INTERNAL")
UNPROVEN = (
    "it was not sent, since its service did not prove that it joins: a probe answered {}. Put nemcon's middleware "
    "first, let gateways pass HEAD and Nemcon-Ticket, past their caches and error pages, or set probe=False."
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


class _Unproven(Exception):
    """A service has not shown that it joins. The argument is for the abort's detail."""


class Transaction:
    def __init__(self, api: Api, id: str, ticket: str | None = None, run: Run | None = None) -> None:
        """It has a `ticket` if this process has joined it, and a `run` if this process has begun it."""
        self.id = id
        self._run = run
        self._api = api
        self._ticket = ticket
        self._longest_wait_s = 0.0
        # Of the application's own code. A run in which that has begun takes one of the attempts.
        self._stage: Literal["unstarted", "begun", "returned"] = "unstarted"
        self._headers = {} if ticket is None else {TICKET_HEADER: ticket}
        # Once this is set nothing commits, even if the application has caught it.
        self._ending: NemconError | None = None
        self._progress = Progress(0 if ticket is None else 1, api.deadline)
        request = current_request()
        if request is not None and request.transaction_id == id:
            self._progress = replace(request.progress, deadline=min(request.progress.deadline, api.deadline))

    def on(self, participant: str) -> Branch:
        return Branch(self, participant)

    def headers(self, ticket: str) -> dict[str, str]:
        """The headers of one call: its ticket, and the step and time by which a busy service orders its queue."""
        return {TICKET_HEADER: ticket, CALL_HEADER: self._progress.next_call()}

    def _fail(self, failure: NemconError | None) -> None:
        self._ending = self._ending or failure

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
                raise TransactionAborted("KEY_REUSED", "Another transaction has committed with the same key.")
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
            Api(self._api.url, ABORT_S).post(path, body, self._headers)
        except NemconError as error:
            return error
        return None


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
            response, body = self._exchange(own)
            status = counted_status(response.status, response.headers.get(ROLLBACK_HEADER) == "after-call")
            if status >= 300 and status not in accepted:
                raise HTTPError(request.full_url, response.status, response.reason, response.headers, BytesIO(body))
            return body

        return self.invite(call)

    def _exchange(self, request: Request) -> tuple[HTTPResponse, bytes]:
        api = self.transaction._api
        with _opener.open(request, timeout=api.left_s()) as response:
            return response, api.body_of(response)

    def _probe(self, request: Request) -> None:
        headers = {name: value for name, value in request.header_items() if name.lower() not in OF_BODY}
        head = Request(request.full_url, headers={**headers, TICKET_HEADER: PROBE_TICKET}, method="HEAD")
        response, _ = self._exchange(head)
        if response.status in (502, 503):
            raise HTTPError(request.full_url, response.status, response.reason, response.headers, BytesIO())
        if not response.headers.get(FAILURE_HEADER, "").startswith("TICKET_REFUSED"):
            raise _Unproven(UNPROVEN.format(response.status))

    def _new_ticket(self) -> str:
        ticket = str(self._run({"ticket": {}}).rows[0][0])
        if self.transaction._run is not None:
            self.transaction._run.note_ticket(self.participant, ticket)
        return ticket

    def _report_failed_call(self, ticket: str, error: BaseException) -> TransactionAborted:
        detail, reason = _failure_of(error)
        is_conflict = reason == "CONFLICT"
        if reason == "OVERLOADED" and (admission := running.get(self.transaction.id)):
            admission.has_met_overload = True
        detail = detail.replace(ticket, "TICKET")
        path = f"{self.transaction.id}/branches/{quote(self.participant, '')}"
        failed = f"CONFLICT {detail}" if is_conflict else detail
        ending = self.transaction._report(path, {"operations": [{"ticket": {"failed": failed}}]})
        if not isinstance(ending, TransactionAborted):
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
    api = Api(url, timeout_s)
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


def join_at_coordinator(api: Api, ticket: str) -> Branch:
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

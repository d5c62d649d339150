"""A transaction that an enlisted service begins itself. Its work runs in a scope, as a request with a ticket does."""

from collections.abc import Callable, Sequence

from .._core.admission import Admission
from .._core.client import Attempts, Transaction, _Api, run_transaction
from .._core.exchange import Exchange
from .._core.lazy import evaluated, finished
from .._core.source import Source
from .._errors import NemconError, TransactionAborted, is_cancellation
from .._scope.scope import Scope

# Enters the scope with the ticket, and runs the application's work there.
type ScopedWork[T] = Callable[[Scope, str, Transaction], T]

EVICTIONS_S = 5
FRAMEWORKS = ("django", "starlette", "werkzeug")


class _FailedResponse(Exception):
    """Its argument is a response that the work has returned, and that rolls it back."""


def judged[T](scope: Scope, result: T) -> T:
    """Work that returns its framework's response is judged by that status (docs/use/aborts.md#what-a-status-does)."""
    # Flask also takes a tuple of a response, its status and its headers.
    parts: tuple[object, ...] = result if isinstance(result, tuple) and result else (result,)
    response, *rest = parts
    is_of_framework = any(kind.__module__.partition(".")[0] in FRAMEWORKS for kind in type(response).__mro__)
    status = 200
    if is_of_framework and hasattr(response, "set_cookie"):
        status = rest[0] if rest and isinstance(rest[0], int) else getattr(response, "status_code", 200)
    if status >= (400 if scope.calls.may_have_written else 500):
        raise _FailedResponse(result)
    return result


def participant_of(source: Source) -> str:
    participant = source.participant
    if not participant:
        raise NemconError("INVALID_REQUEST", "Without a sidecar, the option participant must name this database's.")
    return participant


def scoped[T](work: Callable[[Transaction], T]) -> ScopedWork[T]:
    def run(scope: Scope, ticket: str, transaction: Transaction) -> T:
        with scope.reporting(), scope.entered(ticket):
            transaction._has_worked = True
            value: T = evaluated(finished(work(transaction)))
            return judged(scope, value)

    return run


def transact_own[T](
    source: Source,
    work: ScopedWork[T],
    timeout_s: float,
    attempts: Attempts,
    key: str | None = None,
    before_join: Callable[[Transaction], object] | None = None,
    shared: Sequence[str] = (),
    exchange: Exchange | None = None,
    fingerprint: str | None = None,
) -> T:
    participant = participant_of(source)
    scopes: list[Scope] = []

    def run(transaction: Transaction) -> T:
        if before_join is not None:
            before_join(transaction)
        branch = transaction.on(participant)
        ticket = branch._new_ticket()
        scope = Scope(source, own=branch)
        scopes.append(scope)
        try:
            return work(scope, ticket, transaction)
        except Exception as error:
            if transaction._ending is not None:
                raise
            # The error may only be the sign of an abort, such as a lock wait that the participant has cancelled.
            ending = branch._report_failed_call(ticket, error)
            if ending.reason == "NOT_JOINED" and scope.has_lost_connection:
                ending = TransactionAborted("BRANCH_LOST", "The service has lost its database connection.", True)
            elif ending.reason == "NOT_JOINED" and is_cancellation(error):
                # A participant also cancels lock waits when the coordinator is down, and can't tell of the abort.
                ending = TransactionAborted("CONFLICT", "A statement of the service was cancelled.", True)
            transaction._ending = ending
            if ending.reason == "NOT_JOINED":
                raise
            raise ending from error

    admission = Admission(run, timeout_s, source, has_key=key is not None)
    api = _Api(source.options.url, timeout_s)
    try:
        return run_transaction(api, admission, run, key, participant, shared, attempts, exchange, fingerprint)
    except _FailedResponse as failed:
        response: T = failed.args[0]
        return response
    finally:
        # A later eviction would delete what the caller writes next.
        for each in scopes:
            if each.evictions_done is not None:
                each.evictions_done.wait(EVICTIONS_S)

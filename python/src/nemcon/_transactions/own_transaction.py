"""A transaction that an enlisted service begins itself. Its work runs in a scope, as a request with a ticket does."""

from collections.abc import Callable
from dataclasses import replace

from .._core.admission import Admission
from .._core.api import Api
from .._core.client import Transaction
from .._core.context import Outcome
from .._core.exchange import Exchange
from .._core.lazy import evaluated, finished
from .._core.source import Source
from .._errors import NemconError, TransactionAborted, is_cancellation
from .._scope.scope import Scope
from .runs import Begin, FailedResponse, OwnPart, run_transaction

# Enters the scope with the ticket, and runs the application's work there.
type ScopedWork[T] = Callable[[Scope, str, Transaction], T]

# How long the caller of a transaction waits for its hooks, and for the evictions from its caches.
EFFECTS_S = 5
FRAMEWORKS = ("django", "starlette", "werkzeug")


def returned[T](scope: Scope, transaction: Transaction, result: T) -> T:
    """Work that returns its framework's response is judged by that status (docs/use/aborts.md#what-a-status-does)."""
    transaction._stage = "returned"
    # Flask also takes a tuple of a response, its status and its headers.
    parts: tuple[object, ...] = result if isinstance(result, tuple) and result else (result,)
    response, *rest = parts
    is_of_framework = any(kind.__module__.partition(".")[0] in FRAMEWORKS for kind in type(response).__mro__)
    status = 200
    if is_of_framework and hasattr(response, "set_cookie"):
        status = rest[0] if rest and isinstance(rest[0], int) else getattr(response, "status_code", 200)
    if status >= (400 if scope.calls.may_have_written else 500):
        raise FailedResponse(result, status)
    return result


def participant_of(source: Source) -> str:
    participant = source.participant
    if not participant:
        raise NemconError("CONFIG_INVALID", "NEMCON_PARTICIPANT or the option participant must name this database's.")
    return participant


def scoped[T](work: Callable[[Transaction], T]) -> ScopedWork[T]:
    def run(scope: Scope, ticket: str, transaction: Transaction) -> T:
        with scope.reporting(), scope.entered(ticket):
            transaction._stage = "begun"
            value: T = evaluated(finished(work(transaction)))
            return returned(scope, transaction, value)

    return run


def transact_own[T](
    source: Source,
    work: ScopedWork[T],
    timeout_s: float,
    begin: Begin,
    before_join: Callable[[Transaction], object] | None = None,
    exchange: Exchange | None = None,
) -> T:
    begin = replace(begin, participant=participant_of(source))
    scope: Scope | None = None

    def run(transaction: Transaction, ticket: str) -> T:
        nonlocal scope
        assert transaction._run is not None
        transaction._run.note_ticket(begin.participant, ticket)
        admission.note_operation()
        if before_join is not None:
            before_join(transaction)
        scope = Scope(source, own=transaction.on(begin.participant))
        try:
            return work(scope, ticket, transaction)
        except Exception as error:
            outage = _outage_behind(error, scope)
            transaction._fail(outage or scope.failure)
            if transaction._stage == "returned" and isinstance(error, NemconError):
                transaction._fail(error)
            if outage is not None and transaction._ending is outage:
                raise outage from error
            raise

    def ask_outcome() -> Outcome:
        return "unknown" if scope is None else scope.ask_outcome()

    def await_effects() -> None:
        """A later eviction or hook would undo what the caller, or the next run, does next."""
        nonlocal scope
        ended, scope = scope, None
        for done in filter(None, (ended.evictions_done, ended.hooks_done) if ended else ()):
            done.wait(EFFECTS_S)

    admission = Admission(run, timeout_s, source, has_key=begin.key is not None)
    own = OwnPart(ask_outcome, await_effects)
    try:
        return run_transaction(Api(source.options.url, timeout_s), admission, run, begin, exchange, own)
    except FailedResponse as failed:
        response: T = failed.response
        return response
    finally:
        await_effects()


def _outage_behind(error: Exception, scope: Scope) -> TransactionAborted | None:
    if scope.has_lost_connection:
        return TransactionAborted("BRANCH_LOST", "The service has lost its database connection.", True)
    # A participant also cancels lock waits when the coordinator is down, and can't tell of the abort.
    if is_cancellation(error):
        return TransactionAborted("CONFLICT", "A statement of the service was cancelled.", True)
    return None

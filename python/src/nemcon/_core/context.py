"""Tracks which request the running code belongs to."""

import functools
import inspect
import threading
import weakref
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from contextvars import ContextVar, copy_context
from typing import Any, Literal, Protocol

from .._errors import NemconError
from .._gate.progress import Progress
from .lazy import finished
from .thread_locals import carried_locals
from .warnings import warn

# The attribute of a function that `outside()` has decorated.
OUTSIDE_MARK = "nemcon_outside"
Outcome = Literal["committed", "aborted", "unknown"]


class RequestJoin(Protocol):
    ticket: str

    def hold(self, operation: dict[str, Any], participant: str | None, sender: Any = None) -> None: ...

    def shared_join(self, url: str | None, timeout_s: float) -> AbstractContextManager[Any]: ...


class JoinedRequest(ABC):
    """What the package's public functions need of a scope."""

    transaction_id = ""
    progress: Progress
    join: RequestJoin
    is_open = False
    is_rollback_only = False
    # Why the request rolls back although the application has not asked for that.
    rollback_cause: NemconError | None = None
    # Whether other parts of the transaction may have run within this one.
    may_have_invited = False
    # It is set once the caches have followed the decision. None: the request has changed none.
    evictions_done: threading.Event | None = None

    def note_failed_block(self, name: str, error: BaseException) -> None:
        if self.rollback_cause is None:
            self.rollback_cause = NemconError(
                "NOT_ACTIVE",
                f"The work of {name} has raised {type(error).__name__}, so its whole transaction rolls back. "
                "Use a local transaction for work that may fail alone.",
            )
            self.rollback_cause.__cause__ = error

    def keeping_context[**P](self, work: Callable[P, object]) -> Callable[P, object]:
        """Work that follows the decision runs in another thread, and still needs its tenant, user and language."""
        state, thread_state = self.carried_state(), carried_locals()
        with without_context():
            context = copy_context()

        def run(*args: P.args, **kwargs: P.kwargs) -> object:
            with thread_state, state:
                return work(*args, **kwargs)

        return lambda *args, **kwargs: context.run(run, *args, **kwargs)

    @abstractmethod
    def carried_state(self) -> AbstractContextManager[None]:
        """Notes what the ORM keeps for the running thread. The returned block, outside the request, has that too."""

    @abstractmethod
    def fail(self, failure: NemconError) -> NemconError: ...

    def refuse(self, detail: str) -> NemconError:
        return self.fail(NemconError("INVALID_REQUEST", detail))

    @abstractmethod
    def add_hook(self, outcome: Outcome, hook: Callable[[], object]) -> None: ...

    @abstractmethod
    def after_decision(self, work: Callable[[Outcome], object]) -> None: ...


class ClientAttempt:
    """One run of the function of `transact`, in which an enlisted database does not join by itself."""

    def __init__(self, outer: Place, transaction_id: str, fail: Callable[[NemconError], None]) -> None:
        self.transaction_id = transaction_id
        self.outer = outer
        self.is_over = False
        self._fail = fail

    def refuse(self, detail: str) -> NemconError:
        """The transaction aborts, even if the function catches the returned error."""
        self._fail(refusal := NemconError("INVALID_REQUEST", detail))
        return refusal


class ReadOnlyCall:
    """A call that has come from within a transaction without a ticket. Its writes would commit alone."""

    is_open = False
    # The response reports this, even if the handler catches it.
    refusal: NemconError | None = None

    def refuse_write(self) -> NemconError:
        self.refusal = NemconError(
            "INVALID_REQUEST",
            "This call is made within a transaction, and has no ticket, so it would commit alone. "
            "Name this service in the caller's services or NEMCON_SERVICES, send the call to a --call port of the "
            "caller's sidecar, or make it in outside.",
        )
        return self.refusal

    @contextmanager
    def serving(self) -> Iterator[None]:
        self.is_open = True
        try:
            with within(self):
                yield
        finally:
            self.is_open = False


type Run = JoinedRequest | ClientAttempt
# "plain" is a request without a ticket, or `outside()`. None is code that belongs to no request.
type Place = JoinedRequest | ClientAttempt | ReadOnlyCall | Literal["plain"] | None

place: ContextVar[Place] = ContextVar("nemcon", default=None)
# The request that a block of `outside()` has left. Threads that the block starts do not inherit it.
request_around: ContextVar[JoinedRequest | None] = ContextVar("nemcon_around", default=None)
request_transactions: ContextVar[set[weakref.ref[Any]] | None] = ContextVar("nemcon_transactions", default=None)
# It is set while a framework serves a request with a ticket, also for the tasks that this request has started.
ticket_arrival: ContextVar[threading.Event | None] = ContextVar("nemcon_arrival", default=None)


@contextmanager
def arriving(has_ticket: bool) -> Iterator[None]:
    """The event says that the request has joined, or has ended."""
    if has_ticket and precedes_join():
        # An application around this one has the event.
        yield
        return
    ended = threading.Event() if has_ticket else None
    token = ticket_arrival.set(ended)
    try:
        yield
    finally:
        ticket_arrival.reset(token)
        if ended is not None:
            ended.set()


def note_join() -> None:
    """What follows the part, such as the framework's handler of errors, may write again."""
    if (ended := ticket_arrival.get()) is not None:
        ended.set()


def precedes_join() -> bool:
    ended = ticket_arrival.get()
    return place.get() is None and ended is not None and not ended.is_set()


def current_request() -> JoinedRequest | None:
    here = place.get()
    return here if isinstance(here, JoinedRequest) else None


def current_run() -> Run | None:
    here = place.get()
    return here if isinstance(here, JoinedRequest) or (isinstance(here, ClientAttempt) and not here.is_over) else None


@contextmanager
def within(here: Place) -> Iterator[None]:
    token = place.set(here)
    try:
        yield
    finally:
        place.reset(token)


class _Outside(AbstractContextManager[None]):
    def __enter__(self) -> None:
        self._block = _leaving()
        self._block.__enter__()

    def __exit__(self, *error: Any) -> None:
        self._block.__exit__(*error)

    def __call__[**P, T](self, work: Callable[P, T]) -> Callable[P, T]:
        @functools.wraps(work)
        def run(*args: P.args, **kwargs: P.kwargs) -> T:
            with _leaving():
                return work(*args, **kwargs)

        vars(run)[OUTSIDE_MARK] = True
        return run


def outside() -> _Outside:
    """
    The calls of this block, and the connections that it opens, commit by themselves, whatever the caller decides.
    As a decorator it covers each call of a plain function.
    """
    return _Outside()


@contextmanager
def _leaving() -> Iterator[None]:
    request = current_request()
    state = nullcontext() if request is None else request.carried_state()
    token = request_around.set(request or request_around.get())
    try:
        with without_context(), state:
            yield
    finally:
        request_around.reset(token)


def without_context() -> AbstractContextManager[None]:
    """For the package's own work."""
    return within("plain")


def without_ticket(call: ReadOnlyCall | None = None) -> AbstractContextManager[None]:
    """A server may start a request in the context of an earlier one. Only one that is still open carries on."""
    if call is not None:
        return call.serving()
    here = place.get()
    return within(here if isinstance(here, JoinedRequest | ReadOnlyCall) and here.is_open else "plain")


@contextmanager
def sharing_transactions() -> Iterator[None]:
    """FastAPI runs each sync dependency in a copy of the context, which hides its transactions from the handler."""
    token = request_transactions.set(set())
    try:
        yield
    finally:
        request_transactions.reset(token)


def bind[**P, T](job: Callable[P, T]) -> Callable[P, T]:
    """Ties a function to the current request, for a queue whose workers serve several requests."""
    here = place.get()

    def run(*args: P.args, **kwargs: P.kwargs) -> T:
        with within(here):
            result: Any = job(*args, **kwargs)
        bound: Any = finish(result) if inspect.iscoroutine(result) else result
        return bound  # type: ignore[no-any-return]

    async def finish(coroutine: Any) -> Any:
        with within(here):
            return await coroutine

    return run


@contextmanager
def client_attempt(transaction_id: str, fail: Callable[[NemconError], None]) -> Iterator[None]:
    """Within a request that has a ticket, statements go on joining that request."""
    attempt = ClientAttempt(place.get(), transaction_id, fail)
    run = current_request() or attempt
    try:
        with within(run):
            yield
    finally:
        attempt.is_over = True


def after_decision(work: Callable[[Outcome], object]) -> None:
    """Calls `work` in a thread once the decision is applied in this database. Without a ticket it runs now."""
    if inspect.iscoroutinefunction(work):
        raise TypeError("after_decision takes a plain function, which it calls in a thread.")
    here = place.get()
    if isinstance(here, JoinedRequest):
        here.after_decision(work)
        return
    if isinstance(here, ClientAttempt) and not here.is_over:
        raise here.refuse("after_decision can't wait in nemcon.transact. Use service.transact.")
    run_after_decision(work, "committed")


def run_after_decision(work: Callable[[Outcome], object], outcome: Outcome, transaction: str = "") -> None:
    try:
        finished(work(outcome))
    except Exception as error:
        warn(
            "NEMCON_AFTER_DECISION", f"The work of after_decision has failed: {error!r}", error, transaction=transaction
        )


def set_rollback_only() -> None:
    """Rolls the current request back when it ends, whatever it answers. Without a ticket it does nothing."""
    request = current_request()
    if request is None:
        return
    if not request.is_open:
        raise NemconError("NOT_ACTIVE", "set_rollback_only comes too late: its request has ended.")
    request.is_rollback_only = True


def transaction_id() -> str | None:
    """The id of the transaction that the running code has joined."""
    request = current_request()
    return request.transaction_id if request is not None and request.is_open else None

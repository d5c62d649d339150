"""One request with a ticket, from its join until the caller's decision."""

import os
import threading
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager

from .._core.client import Branch
from .._core.context import JoinedRequest, Outcome, note_join, place, within, without_context
from .._core.lazy import finished
from .._core.response import has_graphql_errors, response_of
from .._core.run import Run, rolled_back_with
from .._core.source import OTHER_COORDINATOR, Source
from .._core.statuses import counted_status, is_failure
from .._core.warnings import id_for_log, log, warn
from .._effects.claims import Effect, Effects
from .._effects.decision import Decision
from .._effects.join import Join
from .._errors import (
    ROLLBACK_HEADER,
    NemconError,
    SerializableRerun,
    checked_ticket,
    database_failure,
    is_cancellation,
    is_shared,
    name_transaction,
)
from .._gate.waiting import is_on_event_loop
from .._routes.mysql_route import MysqlRoute
from .._routes.other_parts import Unseen
from .._routes.own_route import OwnRoute
from .._routes.route import Route
from .._routes.shared.opening import open_shared
from .._routes.sqlite_route import SqliteRoute
from .caller import Caller
from .calls import ScopeCalls
from .part import Part
from .place import ScopePlace

LEFT_OPEN = (
    "The request left a local transaction open. Commit it, or close its session. "
    "The work of atomic, transact or consume must do so before it returns."
)
RESPONSE_BYTES = 1 << 20


class Scope(JoinedRequest):
    part: Part
    join: Join

    def __init__(self, source: Source, caller: Caller | None = None, own: Branch | None = None) -> None:
        """
        `caller` is None for a call of `join`. `own` is the service's branch, if the service has begun the transaction.
        """
        if caller is not None:
            note_join()
        self.source = source
        self.effects = Effects(is_own_transaction=own is not None)
        self.join = Join(self.effects, source.options.url, own)
        self.calls = ScopeCalls(None if own is None else own.transaction._run)
        self.atomic_blocks: set[object] = set()
        self._settings_at_join: dict[str, str] = {}
        self.has_lost_connection = False
        # Whether a statement has failed in its wait for a lock.
        self.has_met_lock = False
        self._call = None if caller is None else caller.call
        self.accepted = frozenset() if caller is None else caller.accepted
        # The statuses that roll the request back even if it has made no call.
        self.rollback_statuses: tuple[int, ...] = ()
        self._own = own
        self._title = "A request with a ticket" if own is None else "A transaction that this service has begun"
        self._place: ScopePlace | None = None
        # Whether the response reports a failure whatever its status is, as for a rendered exception.
        self.hides_failure = False
        self.is_prepared = False
        self.is_answered = False
        self.failure: NemconError | None = None
        # Django keeps its connection objects here.
        self.per_thread = threading.local()
        self._process = os.getpid()
        self._lock = threading.Lock()
        self._locked_by: int | None = None
        self._decision = Decision(source)
        self._has_committed = False
        self._response_bytes = 0
        # That of the handler's response, or 0 if it has none.
        self._status = 0

    def fail(self, failure: NemconError) -> NemconError:
        """Makes the request fail with its first cause, even if the application catches the returned error."""
        if self.failure is None and not self.is_answered:
            self.failure = failure
            name_transaction(failure, id_for_log(self.transaction_id))
            text = f"{self._title} is rolled back: {failure}"
            is_rerun = isinstance(failure, Unseen) and self.source.can_share
            if failure.reason == "CONFLICT" or is_cancellation(failure) or is_rerun:
                log.debug("%s", text, exc_info=failure.__cause__, extra={"transaction": self.transaction_id})
            else:
                warn("NEMCON_ROLLED_BACK", text, failure.__cause__, failure.reason, self.transaction_id)
        return failure

    def fail_after_response(self, error: Exception) -> None:
        """Without a ticket the caller would have got the handler's status, so it needs to learn the cause."""
        self.fail(database_failure("Work after the handler, such as a stream or a background task,", error))

    def _note_deadline(self) -> None:
        """A WSGI server, or one behind a proxy, does not notice that the caller has given up."""
        if self.is_open and self._place is not None and self._place.has_expired:
            self.fail(NemconError("NOT_ACTIVE", "The caller's deadline has passed, so its request is rolled back."))

    def check(self) -> None:
        self._note_deadline()
        if self.failure is not None:
            raise self.failure

    def accepts(self, status: int, body: bytes) -> bool:
        """Whether a request with this response prepares."""
        self._status = status
        if status >= 500 or self.is_rollback_only:
            return False
        response = response_of(status, body)
        self.hides_failure |= has_graphql_errors(response)
        rollback_if = self.source.options.rollback_if
        self.is_rollback_only = (
            status in self.rollback_statuses
            or (self.calls.may_have_written and self.reports_failure(status))
            or (rollback_if is not None and bool(finished(rollback_if(response))))
        )
        return not self.is_rollback_only

    def reports_failure(self, status: int) -> bool:
        return is_failure(counted_status(status, self.hides_failure), self.accepted)

    def response_headers(self, status: int) -> list[tuple[str, str]]:
        """Tells the proxy and the caller what the status does not show."""
        if self.is_rollback_only and status < 500:
            return [(ROLLBACK_HEADER, "always")]
        return [(ROLLBACK_HEADER, "after-call")] if self.hides_failure and status < 400 else []

    def hold(self, chunk: bytes) -> None:
        """Counts a chunk of the response. One chunk may have any size, since it is in memory already."""
        if chunk and self._response_bytes > RESPONSE_BYTES:
            raise self.fail(NemconError("MESSAGE_TOO_LARGE", "A streamed response under a ticket is limited to 1 MiB."))
        self._response_bytes += len(chunk)

    @contextmanager
    def exclusive(self) -> Iterator[None]:
        """Guards the connection, and the state of all loans."""
        if os.getpid() != self._process:
            raise NemconError("INVALID_REQUEST", "A forked process can't use its request's connection.")
        if not self.source.is_async and self._locked_by == threading.get_ident():
            # The garbage collector can close a forgotten session at any point.
            raise self.refuse("A connection was used or collected during a statement. Close each session.")
        self.source.acquire(self._lock)
        self._locked_by = threading.get_ident()
        try:
            yield
        finally:
            self._locked_by = None
            self._lock.release()

    def _new_place(self, ticket: str | None) -> ScopePlace:
        self.join.ticket = checked_ticket(ticket)
        self.transaction_id = self.join.ticket.partition("~")[0]
        self._decision.transaction = self.transaction_id
        self._place = ScopePlace(self.source, self.transaction_id, self._call)
        self.progress = self._place.progress
        self.progress.is_keyed |= self._own is not None and self._own.transaction._progress.is_keyed
        return self._place

    @property
    def _joins_before_gate(self) -> bool:
        """Calls that wait for a connection of the participant must leave the places to transactions that have one."""
        return self._own is None and is_shared(self.join.ticket) and self.source.vendor == "postgresql"

    async def await_place(self, ticket: str | None) -> None:
        """A coroutine waits here, so that `open` holds no thread meanwhile. `open` then raises a refusal."""
        try:
            new_place = self._new_place(ticket)
            if not self._joins_before_gate:
                await new_place.enter_async()
        except NemconError as refusal:
            self.fail(refusal)

    def free_place(self) -> None:
        if self._place is not None:
            self._place.free()

    def open(self, ticket: str | None) -> None:
        self.check()
        try:
            own_place = self._place or self._new_place(ticket)
            if not self._joins_before_gate:
                own_place.enter()
            with without_context():
                self.part = Part(self._join(checked_ticket(ticket)), self.source.options)
            self.is_open = True
        except Exception as error:
            self.fail(database_failure("Connecting to the database", error, "RESOURCE_FAILED"))
            self.has_lost_connection = self.failure is not None and self.failure.reason == "COORDINATOR_UNREACHABLE"
            self.check()
        finally:
            if not self.is_open:
                self.free_place()
        if self._joins_before_gate:
            self._enter_joined(own_place)
        self._read_carried_settings()

    def _read_carried_settings(self) -> None:
        session = self.part.route.session
        of_functions = [name for name, is_local in session.function_settings.items() if not is_local]
        try:
            values = session.read(self.source.carried_settings(of_functions))
        except Exception as error:
            self.fail(database_failure("Reading the connection's settings", error))
        else:
            self._settings_at_join = {name: value for name, value in values.items() if value}

    def _enter_joined(self, own_place: ScopePlace) -> None:
        try:
            self.source.run_blocking(own_place.enter)
        except BaseException as error:
            self.fail(database_failure("Waiting for the pool", error))
            self.close(prepares=False)
            raise

    def _join(self, ticket: str) -> Route:
        if self.source.is_sqlite:
            return self.source.begin_with(lambda own: SqliteRoute(self.source, own, self.join, self.progress.left_s))
        if self.source.vendor == "mysql":
            return self.source.begin_with(lambda database: MysqlRoute(self.source, database, ticket))
        if is_shared(ticket):
            return open_shared(self.source, self.join, self.progress.deadline, self.fail)
        return self.source.begin_with(lambda database: OwnRoute(self.source, database, ticket))

    def close(self, prepares: bool) -> None:
        """Prepares or rolls back, and returns the connection. `failure` then says whether it went wrong."""
        if not self.is_open:
            return
        with without_context():
            try:
                for waited_s in self.source.attempts():
                    with self.exclusive():
                        if self._try_close(prepares, self.part.is_overdue(waited_s)):
                            break
            finally:
                self.free_place()
            self._decision.start_work()

    def _try_close(self, prepares: bool, is_overdue: bool) -> bool:
        route = self.part.route
        prepared = None
        self._note_deadline()
        # A call that has failed may still be reporting the cause of the work's error.
        if self.calls.under_way and self.failure is None and (prepares or not is_overdue):
            return False
        try:
            if prepares and self.failure is None and self.rollback_cause is None and not self.is_rollback_only:
                if self.atomic_blocks:
                    if not is_overdue:
                        return False
                    self.refuse("The request has ended while its service.atomic was running. Wait for that work.")
                elif self.part.free_turn() and not self.effects.left_open():
                    self._prepare(route)
                    prepared = route.decision_source()
                elif is_overdue:
                    self.refuse(LEFT_OPEN)
                else:
                    return False
        except Exception as error:
            self.fail(database_failure("Ending the request", error))
        account = None
        if prepared is None:
            account = self._account_of_failure(route)
            route.abandon()
        self.join.seal()
        self.is_prepared = prepared is not None
        self._decision.close(prepared)
        self.is_open = False
        self.has_lost_connection = not route.database.release()
        # nemcon hears first of the calls, which may explain the rollback, unless another run needs other settings.
        is_urgent = account is not None and account.startswith(("UNSHARED ", "CONFLICT "))
        if prepared is None and not is_urgent and self._joined_run is not None:
            self.source.run_blocking(self._report_rollback)
        elif account is not None:
            self.source.run_blocking(lambda: self._report(account))
        elif prepared is None and self.join.has_work and not route.is_in_branch:
            self.source.run_blocking(self.join.abandon)
        if prepared is None:
            self.effects.abandon()
        return True

    @property
    def _joined_run(self) -> Run | None:
        """That of a request in the middle of a chain. A transaction that the service has begun reports its own."""
        return self.calls.run if self._own is None else None

    def _report_calls(self, **ending: object) -> None:
        """Raises why the transaction has aborted, unless the handler's own response or error tells that."""
        assert self._joined_run is not None
        answer = self._joined_run.end(self.failure, is_patient=not ending, **ending)
        if answer["outcome"] != "open" and not (answer["isOwn"] and answer["reason"] == "NOT_ACTIVE"):
            raise NemconError(answer["reason"], answer["detail"])

    def _report_rollback(self) -> None:
        """The services that it has called must not commit either."""
        try:
            if self._status >= 400:
                self._report_calls(**rolled_back_with(self._status))
            else:
                self._report_calls(threw="set_rollback_only" if self.is_rollback_only else "an exception")
        except NemconError as cause:
            # A call that gets no ticket only shows that the transaction has aborted.
            if self.failure is not None and self.failure.reason == "NOT_ACTIVE" and cause.reason == "CONFLICT":
                self.failure = None
            self.fail(cause)

    def _report(self, account: str) -> None:
        try:
            self.join.abort(account)
        except NemconError as error:
            if error.reason == "NOT_MINE" and account.startswith("UNSHARED "):
                self.failure = NemconError("NOT_MINE", f"This call can't ask for a shared session. {OTHER_COORDINATOR}")

    def _prepare(self, route: Route) -> None:
        self.calls.seal()
        if self.failure is not None:
            raise self.failure
        if self._joined_run is not None:
            self.source.run_blocking(self._report_calls)
        if route.others is not None:
            route.others.check_earlier()
            if self.may_have_invited:
                route.others.check_nested()
        self.join.seal()
        self.effects.settle()
        if self.join.has_messages:
            route.before_messages()
        if self.join.has_work:
            self.source.run_blocking(self.join.deliver)
        if self.join.has_work and not route.is_in_branch:
            self.source.run_blocking(self.join.leave)
        route.prepare()
        if route.is_in_branch:
            self.source.run_blocking(self.join.leave)

    def _account_of_failure(self, route: Route) -> str | None:
        """What the coordinator has to hear before the caller does, if anything."""
        failure = self.failure
        if route.is_in_branch:
            # Only an abort undoes this part. The service's own transaction reports its error itself.
            told = "Its request has rolled back." if failure is None else f"{failure.reason} {failure.detail}"
            return told if self._own is None else None
        has_ended = self._own is not None and self._own.transaction._ending is not None
        if isinstance(failure, SerializableRerun) and self._own is not None and not has_ended:
            return f"{failure.reason} {failure.detail}"
        if route.others is None or has_ended or not self.source.can_share:
            return None
        if route.was_cancelled:
            # Only the participant knows whether it has cancelled a wait for another part of the same transaction.
            return "UNSHARED Its wait for a lock was cancelled."
        if failure is None or failure.reason == "OPERATION_FAILED":
            self.failure = route.others.unseen_in_failure(self.may_have_invited) or failure
        return f"UNSHARED {self.failure.detail}" if isinstance(self.failure, Unseen) else None

    def carried_state(self) -> AbstractContextManager[None]:
        return self.source.carried_state(self._settings_at_join)

    def add_hook(self, outcome: Outcome, hook: Callable[[], object], follows_rollbacks: bool = True) -> None:
        effect = self.effects.add() if follows_rollbacks and self.is_open else Effect([])
        hook = self.keeping_context(hook)

        def run(decided: Outcome) -> None:
            if outcome == ("aborted" if effect.is_rolled_back else decided):
                hook()

        self._decision.add_hook(run)

    @property
    def hooks_done(self) -> threading.Event | None:
        return self._decision.hooks_done

    def ask_outcome(self) -> Outcome:
        return self._decision.ask_once()

    def after_decision(self, work: Callable[[Outcome], object]) -> None:
        self.part.may_hold_outside_lock = True
        self._decision.after_decision(self.keeping_context(work))

    def await_commit(self) -> None:
        """Work that outlives its request runs by itself, and only if the caller commits."""
        if not self.is_answered and not self.source.is_async and is_on_event_loop():
            raise self.refuse("A task outlived its request, and would block the event loop until the decision.")
        if not self._has_committed:
            with self.source.late_work():
                self._has_committed = self._decision.wait() == "committed"
        if not self._has_committed:
            how = "has aborted" if self._decision.wait() == "aborted" else "has an unknown outcome"
            raise NemconError("NOT_ACTIVE", f"This work belongs to a request whose transaction {how}.")

    @contextmanager
    def reporting(self) -> Iterator[None]:
        """Raises the scope's failure in place of the error that it has led to, so that a caller sees a CONFLICT."""
        try:
            yield
        except Exception:
            self.check()
            raise
        if self.is_rollback_only:
            raise NemconError("NOT_ACTIVE", "The work has called set_rollback_only, so it is rolled back.")
        if self.rollback_cause is not None:
            raise self.rollback_cause

    @contextmanager
    def entered(self, ticket: str | None, prepares: Callable[[], bool] = lambda: True) -> Iterator[None]:
        """Runs a block of synchronous code as the ticket's part. Raises the block's error, or else the failure."""
        self.open(ticket)
        is_done = False
        try:
            with within(self):
                yield
            is_done = prepares()
        finally:
            self.close(is_done)
            self.is_answered = True
        self.check()


def current_scope() -> Scope | None:
    here = place.get()
    return here if isinstance(here, Scope) else None

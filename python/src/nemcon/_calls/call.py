"""
One call to a named service. The application gets the response or the error that it would get without a ticket, but only
after a failed call has aborted the transaction: otherwise its own error would hide a conflict that is to be retried.
"""

import asyncio
import math
import time
from collections.abc import Awaitable, Callable, Iterable
from dataclasses import replace
from functools import partial
from typing import Any, NamedTuple
from urllib.parse import quote

from .._core.admission import running
from .._core.bridge import in_own_thread
from .._core.client import Branch
from .._core.proof import OF_BODY, Proof, unproven
from .._core.statuses import ACCEPT_HEADER, counted_status, is_failed_call
from .._effects.join import TIMEOUT_S
from .._errors import PROBE_TICKET, TICKET_HEADER, NemconError, TransactionAborted, is_of_stub
from .._gate.progress import CALL_HEADER
from .._scope.scope import Scope
from .addresses import address_of
from .answer import Answer, no_answer

# A timeout of 0 would make a socket non-blocking.
SHORTEST_S = 0.001

MARKS = ("nemcon-context", b"nemcon-context")

Headers = list[tuple[Any, Any]]


class NamedService(NamedTuple):
    participant: str
    # It is None for a service that is trusted to join.
    proof: Proof | None


class Call:
    """Its methods take `send`, which sends the call, and `probe`, which sends it without a body, by HEAD."""

    def __init__(
        self, scope: Scope, service: NamedService, name: str, may_write: bool, accepted: frozenset[int]
    ) -> None:
        """`name` is the same for a call and its repeats."""
        self._scope = scope
        self._participant, self._proof = service
        self._name = name
        self._may_write = may_write
        self._accepted = accepted
        # These stay empty for a call that begins after its request has ended.
        self._branch: Branch | None = None
        self._ticket = ""
        self._deadline = math.inf
        self._is_probing = False

    def run[T](self, send: Callable[[], T], probe: Callable[[], T], answer_of: Callable[[T], Answer]) -> T:
        response = self.start(send, probe, answer_of)
        self.finish(answer_of(response))
        return response

    def start[T](self, send: Callable[[], T], probe: Callable[[], T], answer_of: Callable[[T], Answer]) -> T:
        """If it returns, `finish` must follow."""
        if not self._enter():
            self._await_commit()
            return send()
        self._take_ticket()
        try:
            if self._proof is not None:
                self._proof.await_turn(self._deadline)
            if self._proof is not None and not self._proof.is_valid:
                with self._proof.probing():
                    self._is_probing = True
                    response = probe()
                    answer = answer_of(response)
                    self._note_probe(answer)
                if self._is_probing:
                    return self._unproven(response, answer)
            return send()
        except BaseException as error:
            self.finish(no_answer(error))
            raise

    async def run_async[T](
        self, send: Callable[[], Awaitable[tuple[T, Answer]]], probe: Callable[[], Awaitable[tuple[T, Answer]]]
    ) -> T:
        if not self._enter():
            await self._await_commit_async()
            return (await send())[0]
        try:
            await in_own_thread(self._take_ticket)
            if self._proof is not None:
                await self._proof.await_turn_async(self._deadline)
            if self._proof is not None and not self._proof.is_valid:
                with self._proof.probing():
                    self._is_probing = True
                    response, answer = await probe()
                    self._note_probe(answer)
                if self._is_probing:
                    return await asyncio.shield(in_own_thread(partial(self._unproven, response, answer)))
            response, answer = await send()
        except asyncio.CancelledError:
            self._fail(NemconError("NOT_ACTIVE", f"{self._name} was cancelled, and its callee may have done its work."))
            raise
        except BaseException as error:
            await asyncio.shield(in_own_thread(partial(self.finish, no_answer(error))))
            raise
        if answer.aborts:
            await asyncio.shield(in_own_thread(partial(self.finish, answer)))
        else:
            self.finish(answer)
        return response

    def finish(self, answer: Answer) -> None:
        calls = self._scope.calls
        if self._branch is None or self not in calls.under_way:
            pass
        elif self._is_probing:
            # The call was not sent, so a probe without an answer is an outage, whatever its cause.
            self._fail(self._abort(self._branch, replace(answer, status=503)))
        elif answer.aborts:
            self._fail(self._abort(self._branch, answer))
        else:
            self._judge(answer)
        calls.under_way.discard(self)

    def _judge(self, answer: Answer) -> None:
        calls = self._scope.calls
        status = counted_status(answer.status, answer.hides_failure)
        if self._may_write and 300 <= answer.status < 400 and (target := address_of(answer.location)):
            calls.redirected_to.add(target._replace(path=""))
        if not is_failed_call(status, self._accepted):
            return
        if answer.invites_repeat:
            calls.deferrals[self._name] = status
        if self._may_write and calls.refusal is None:
            said = str(answer) if status == answer.status else f"answered {answer.status} for a failure."
            remedy = (
                "Raise or answer with a failure to report that. "
                f"To go on after it, send the header {ACCEPT_HEADER}: {status} with the call."
            )
            calls.refusal = NemconError("NOT_ACTIVE", f"{self._name[:150]} {said} {remedy}")

    def _note_probe(self, answer: Answer) -> None:
        if self._proof is not None and answer.reason == "TICKET_REFUSED":
            self._proof.renew()
            self._is_probing = False

    def _unproven[T](self, response: T, answer: Answer) -> T:
        """The application gets the probe's response if that may make its client renew a token, or try again."""
        assert self._branch is not None
        if answer.is_outage or answer.status == 504:
            self.finish(answer)
            return response
        summary = unproven(answer.summary or f"answered {answer.status}", '"probe": False in services')
        failure = self._abort(self._branch, Answer(answer.status, summary=summary))
        self._fail(failure)
        if answer.invites_repeat:
            return response
        raise failure

    def refuse(self, why: str) -> None:
        """For a client that can't carry a ticket. It returns only if the request has ended and committed."""
        if self._scope.is_open:
            raise self._scope.refuse(f"{self._name} can't carry a ticket: {why}")
        self._await_commit()

    async def refuse_async(self, why: str) -> None:
        if not self._scope.is_open:
            await self._await_commit_async()
        self.refuse(why)

    def refuse_on_loop[T](self, why: str, send: Callable[[], Awaitable[T]]) -> asyncio.Future[T]:
        """For a client that returns a future. Nobody may await that, so an open request fails at once."""

        async def send_after_commit() -> T:
            await self.refuse_async(why)
            return await send()

        if self._scope.is_open:
            self.refuse(why)
        return asyncio.ensure_future(send_after_commit())

    def headers(self, given: Iterable[tuple[Any, Any]]) -> Headers:
        """The application's headers, with this call's ticket, or that of its probe, in place of a forwarded one."""
        names = (TICKET_HEADER.lower(), CALL_HEADER.lower())
        dropped = (*names, *OF_BODY) if self._is_probing else names
        kept = [(name, value) for name, value in given if name.lower() not in (*dropped, *map(str.encode, dropped))]
        if self._branch is None:
            # It has waited for the commit.
            return [*(each for each in kept if each[0].lower() not in MARKS), ("nemcon-context", "none")]
        if self._is_probing:
            return [*kept, (names[0], PROBE_TICKET)]
        return [*kept, *zip(names, (self._ticket, self._scope.progress.next_call()), strict=True)]

    def timeout(self, given: Any) -> Any:
        """Shortens a client's timeout to the transaction's deadline. Anything but a number stands for no timeout."""
        if self._branch is None:
            return given
        left_s = max(SHORTEST_S, self._deadline - time.monotonic())
        return min(given, left_s) if isinstance(given, int | float) else left_s

    def _enter(self) -> bool:
        """Returns False if the request has ended."""
        scope = self._scope
        if outage := scope.calls.outages.get(self._name):
            outage._was_repeated = True
            outage.retryable |= outage.reason == "NOT_JOINED"
        scope.check()
        return scope.is_open and scope.calls.add(self)

    def _take_ticket(self) -> None:
        scope = self._scope
        scope.may_have_invited = True
        scope.calls.may_have_written |= self._may_write
        left_s = TIMEOUT_S if math.isinf(scope.progress.deadline) else scope.progress.left_s
        try:
            own = scope.calls.own
            if own is None:
                with scope.join.shared_join(None, left_s) as joined:
                    own = joined
            branch = own.transaction.on(self._participant)
            self._ticket = branch._new_ticket()
        except BaseException as error:
            self._fail(
                error if isinstance(error, NemconError) else NemconError("NOT_ACTIVE", f"{self._name} was interrupted.")
            )
            raise
        self._deadline = own.transaction._api.deadline
        if is_of_stub(self._ticket):
            self._proof = None
        if status := scope.calls.deferrals.get(self._name):
            # Only a new run undoes what the first try may have written.
            summary = f"answered {status}, and was repeated. If that is intended, send {ACCEPT_HEADER}: {status}"
            answer = Answer(503, summary=summary, was_repeated=True)
            failure = self._abort(branch, answer)
            self._fail(failure)
            raise failure
        self._branch = branch

    def _fail(self, failure: NemconError) -> None:
        if failure.reason in ("NOT_ACTIVE", "NOT_JOINED") and not failure.retryable:
            self._scope.calls.lasting_failures.append(failure)
        self._scope.fail(failure)
        self._scope.calls.under_way.discard(self)

    def _abort(self, branch: Branch, answer: Answer) -> NemconError:
        """Returns the scope's failure."""
        transaction = branch.transaction
        ending = self._report(branch, answer)
        if ending.reason == "NOT_JOINED":
            ending.retryable = answer.is_outage
            ending._is_unavailable = answer.is_outage or answer.reason == "OVERLOADED"
            ending._was_repeated = answer.was_repeated
        if answer.reason == "OVERLOADED" and (admission := running.get(transaction.id)):
            admission.has_met_overload = True
        if self._scope.calls.own is None:
            return NemconError(_reason_for_caller(ending, answer), ending.detail)
        if transaction._ending is None:
            transaction._ending = ending
        if (answer.is_outage or answer.invites_repeat) and isinstance(transaction._ending, NemconError):
            self._scope.calls.outages[self._name] = transaction._ending
        return ending

    def _report(self, branch: Branch, answer: Answer) -> TransactionAborted:
        """The coordinator may know a cause that the answer does not show, such as a restart."""
        is_late = time.monotonic() >= self._deadline
        said = f"{self._name} {answer}".replace(self._ticket, "TICKET")
        failed = f"CONFLICT {said}" if answer.reason == "CONFLICT" else said
        path = f"{branch.transaction.id}/branches/{quote(self._participant, '')}"
        told = branch.transaction._report(path, {"operations": [{"ticket": {"failed": failed}}]})
        detail = f"{self._participant}: The call with its ticket failed: {said}"
        if answer.reason == "CONFLICT":
            return TransactionAborted("CONFLICT", detail, retryable=True)
        if is_late:
            return TransactionAborted("TIMEOUT", f"{detail} The transaction's time is over.")
        if isinstance(told, TransactionAborted) and (told.reason != "NOT_JOINED" or said in told.detail):
            return told
        return TransactionAborted("NOT_JOINED", detail)

    def _await_commit(self) -> None:
        # The scope is still open while it prepares.
        next(_ for _ in self._scope.source.attempts() if not self._scope.is_open)
        self._scope.await_commit()

    async def _await_commit_async(self) -> None:
        await self._scope.source.run_from_coroutine(self._await_commit)


def _reason_for_caller(ending: NemconError, answer: Answer) -> str:
    """A joined request passes on whether its own caller may retry."""
    if ending.reason == "CONFLICT":
        return "CONFLICT"
    if answer.reason == "OVERLOADED":
        return "OVERLOADED"
    return "RESOURCE_FAILED" if answer.is_outage else "NOT_ACTIVE"

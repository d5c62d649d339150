"""
One call to a named service. It takes a ticket, and notes its answer for the run's report. The application gets the
response or the error that it would get without a ticket.
"""

import asyncio
import time
from collections.abc import Awaitable, Callable, Iterable, Mapping
from typing import Any, NamedTuple

from .._core.admission import running
from .._core.bridge import in_own_thread
from .._core.run import Run
from .._core.statuses import OF_BODY, may_write
from .._errors import FAILURE_HEADER, PROBE_TICKET, ROLLBACK_HEADER, TICKET_HEADER, NemconError, is_unavailable
from .._gate.progress import CALL_HEADER
from .._scope.scope import Scope
from .addresses import Address, address_of, url_of

# A timeout of 0 would make a socket non-blocking.
SHORTEST_S = 0.001

MARKS = ("nemcon-context", b"nemcon-context")
FAILURE = FAILURE_HEADER.lower()

Headers = list[tuple[Any, Any]]


class NamedService(NamedTuple):
    participant: str
    # It is False for a service that is trusted to join.
    is_probed: bool
    # The path of its address, without the last slash. Each address needs its own proof.
    prefix: str = ""


class Answer(NamedTuple):
    # The HTTP status, or the one that corresponds to gRPC's code.
    status: int
    # Those of nemcon, and Location, in lower case.
    headers: dict[str, str]
    # Whether the client has tried the call again by itself, with the same ticket.
    was_repeated: bool = False


def http_answer(status: int, headers: Mapping[str, str]) -> Answer:
    names = (FAILURE, ROLLBACK_HEADER.lower(), "location")
    return Answer(status, {name: headers[name] for name in names if name in headers})


class Call:
    """Its methods take `send`, which sends the call, and `probe`, which sends it without a body, by HEAD."""

    def __init__(
        self, scope: Scope, service: NamedService, method: str, called: Address, accepted: frozenset[int]
    ) -> None:
        """A gRPC call has no method."""
        self._scope = scope
        self._service = service
        self._name = f"{method} {called}".strip()
        self._may_write = may_write(method)
        self._target = {"participant": service.participant, "address": url_of(*called[:3], service.prefix)}
        path = called.path[len(service.prefix) : -1]
        self._description = (method or "POST", path, ", ".join(map(str, sorted(accepted))))
        # These stay empty for a call that begins after its request has ended.
        self._run: Run | None = None
        self._ticket: dict[str, Any] = {}
        self._report: dict[str, Any] = {}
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
        try:
            self._take_ticket()
            if self._is_probing and not self._is_proof(answer_of(response := probe())):
                return response
            return send()
        except BaseException as error:
            self._fail(error)
            raise

    async def run_async[T](
        self, send: Callable[[], Awaitable[tuple[T, Answer]]], probe: Callable[[], Awaitable[tuple[T, Answer]]]
    ) -> T:
        if not self._enter():
            await self._await_commit_async()
            return (await send())[0]
        try:
            await in_own_thread(self._take_ticket)
            if self._is_probing:
                response, answer = await probe()
            if not self._is_probing or self._is_proof(answer):
                response, answer = await send()
        except BaseException as error:
            self._fail(error)
            raise
        self.finish(answer)
        return response

    def finish(self, answer: Answer) -> None:
        calls = self._scope.calls
        if self._run is not None:
            if not self._is_probing:
                self._report.update({"wasRepeated": True} if answer.was_repeated else {"answer": _reported(answer)})
            if answer.status >= 300 or answer.headers.keys() - {"location"}:
                self._run.setbacks.append(self._report)
            moved = address_of(answer.headers.get("location", "")) if 300 <= answer.status < 400 else None
            if moved and self._may_write:
                calls.redirected_to.add(moved._replace(path=""))
            is_overloaded = answer.headers.get(FAILURE, "").startswith("OVERLOADED ")
            if is_overloaded and (admission := running.get(self._scope.transaction_id)):
                admission.has_met_overload = True
        calls.under_way.discard(self)

    def _is_proof(self, answer: Answer) -> bool:
        """Otherwise the application gets the probe's response, which may make its client renew a token, or wait."""
        self._report["probe"] = _reported(answer)
        self._is_probing = not answer.headers.get(FAILURE, "").startswith("TICKET_REFUSED")
        if self._is_probing and answer.status < 400:
            raise NemconError("NOT_JOINED", f"{self._name} was not sent, since its service has not passed the probe.")
        return not self._is_probing

    def _fail(self, error: BaseException) -> None:
        if self._run is not None:
            has_lost_probe = self._is_probing and "probe" not in self._report
            self._report["isUnreached"] = has_lost_probe or is_unavailable(error, "")
            if not self._ticket.get("isFutile"):
                self._run.setbacks.append(self._report)
        else:
            # A ticket may have been given.
            lost = NemconError("NOT_ACTIVE", f"{self._name} was interrupted.")
            self._scope.fail(error if isinstance(error, NemconError) else lost)
        self._scope.calls.under_way.discard(self)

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
        if self._run is None:
            # It has waited for the commit.
            return [*(each for each in kept if each[0].lower() not in MARKS), ("nemcon-context", "none")]
        if self._is_probing:
            return [*kept, (names[0], PROBE_TICKET)]
        return [*kept, *zip(names, (self._ticket["ticket"], self._scope.progress.next_call()), strict=True)]

    def timeout(self, given: Any) -> Any:
        """Shortens a client's timeout to the transaction's deadline. Anything but a number stands for no timeout."""
        if self._run is None:
            return given
        left_s = max(SHORTEST_S, self._run.api.deadline - time.monotonic())
        return min(given, left_s) if isinstance(given, int | float) else left_s

    def _enter(self) -> bool:
        """Returns False if the request has ended."""
        self._scope.check()
        return self._scope.is_open and self._scope.calls.add(self)

    def _take_ticket(self) -> None:
        scope = self._scope
        scope.may_have_invited = True
        scope.calls.may_have_written |= self._may_write
        run = scope.calls.run_for(self._target, scope.join, scope.progress)
        self._ticket, self._report = run.enter(self._target, *self._description)
        self._is_probing = self._ticket["probe"] and self._service.is_probed
        self._run = run
        if self._ticket.get("isFutile"):
            raise NemconError("NOT_ACTIVE", f"{self._name} was not sent, since an earlier call has not succeeded.")

    def _await_commit(self) -> None:
        # The scope is still open while it prepares.
        next(_ for _ in self._scope.source.attempts() if not self._scope.is_open)
        self._scope.await_commit()

    async def _await_commit_async(self) -> None:
        await self._scope.source.run_from_coroutine(self._await_commit)


def _reported(answer: Answer) -> dict[str, object]:
    """A redirect's address may have a credential."""
    headers = {name: value for name, value in answer.headers.items() if name != "location"}
    return {"status": answer.status, "headers": headers}

"""A request's one join at the coordinator, which `nemcon.join` shares, and the messages held until it prepares."""

import json
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from itertools import groupby
from typing import Any, NamedTuple

from .._core.api import ABORT_S, Api
from .._core.client import Branch, Transaction, join_at_coordinator, open_join
from .._core.messages import NO_TRANSACTION
from .._errors import TICKET_HEADER, NemconError
from .claims import Effect, Effects

TIMEOUT_S = 30.0
# One call to the coordinator carries at most so many messages, and so many bytes unless it has a single message.
CALL_MESSAGES = 500
CALL_BYTES = 1 << 19


class _Unsent(NamedTuple):
    effect: Effect
    operation: dict[str, Any]
    # None stands for the request's own participant and join.
    participant: str | None
    sender: Transaction | None


class Join:
    def __init__(self, effects: Effects, url: str | None, own: Branch | None) -> None:
        """`own` is the service's branch, if the service has begun the transaction."""
        self.ticket = ""
        self.has_sent = False
        self._effects = effects
        self._url = url
        self._own = own
        self._outer = open_join.get()
        self._joined: Branch | None = None
        self._open_blocks: set[object] = set()
        self._unsent: list[_Unsent] = []
        self._is_sealed = False
        self._has_left = False
        self._lock = threading.Lock()
        self._joining = threading.Lock()

    def hold(self, operation: dict[str, Any], participant: str | None, sender: Transaction | None = None) -> None:
        """Keeps a message until the request prepares."""
        with self._lock:
            if self._is_sealed:
                raise NemconError("INVALID_REQUEST", f"The request has ended. {NO_TRANSACTION}")
            self._unsent.append(_Unsent(self._effects.add(), operation, participant, sender))

    @contextmanager
    def shared_join(self, url: str | None, timeout_s: float) -> Iterator[Branch]:
        block = object()
        with self._lock:
            if self._is_sealed:
                raise NemconError("NOT_ACTIVE", "nemcon.join comes too late: its request has ended.")
            self._open_blocks.add(block)
        try:
            yield self.branch(url, timeout_s)
        finally:
            self._open_blocks.remove(block)

    def branch(self, url: str | None, timeout_s: float) -> Branch:
        """Each use of the join has its own time."""
        with self._joining:
            if self._outer is not None and self._outer.transaction._ticket == self.ticket:
                joined = self._outer
            else:
                self._joined = self._joined or join_at_coordinator(Api(url or self._url, timeout_s), self.ticket)
                joined = self._joined
        api = Api(joined.transaction._api.url, timeout_s)
        return Transaction(api, joined.transaction.id, self.ticket).on(joined.participant)

    def open_part(self, timeout_s: float) -> dict[str, Any]:
        """Joins on SQLite, and waits for the file's turn. Returns the part's statements."""
        api = Api(self._url, timeout_s)
        part = api.send("/v1/parts?commit=blocked", "{}", {TICKET_HEADER: self.ticket})
        self._joined = Transaction(api, part["transaction"], self.ticket).on(part["participant"])
        return part

    def close_part(self, path: str, rows: str) -> None:
        """Hands the part's rows in, which also leaves."""
        Api(self._url, TIMEOUT_S).send(path, rows, {TICKET_HEADER: self.ticket})
        self._has_left = True

    def give_up_part(self, failure: NemconError) -> None:
        """Frees the file at once. The service's own transaction reports its error itself."""
        if self._own is None:
            self.abort(f"{failure.reason} {failure.detail}")

    def seal(self) -> None:
        with self._lock:
            self._is_sealed = True

    @property
    def has_work(self) -> bool:
        return bool(self._unsent or self._joined or self._open_blocks)

    @property
    def has_messages(self) -> bool:
        return bool(self._unsent)

    def deliver(self) -> None:
        """Sends the messages that no local transaction has rolled back."""
        if self._open_blocks:
            raise NemconError("INVALID_REQUEST", "The request has ended within a block of nemcon.join. Wait for it.")
        kept = [each for each in self._unsent if not each.effect.is_rolled_back]
        self.has_sent = bool(kept)
        for (participant, sender), messages in groupby(kept, lambda each: (each.participant, each.sender)):
            if sender is None or participant is None:
                own = self._own or self.branch(None, TIMEOUT_S)
                branch = own.transaction.on(participant or own.participant)
            else:
                branch = sender.on(participant)
            for operations in _calls([each.operation for each in messages]):
                branch.transaction._execute(branch.participant, operations)

    def abandon(self) -> None:
        """The rolled-back part aborts the transaction, and the response tells the caller why."""
        with suppress(NemconError):
            self.leave(ABORT_S)

    def abort(self, failed: str) -> None:
        """Tells the coordinator how the part has failed, which aborts the transaction."""
        self.branch(None, ABORT_S).transaction._report("leave", {"failed": failed})

    def leave(self, timeout_s: float = TIMEOUT_S) -> None:
        if self._joined is not None and not self._has_left:
            self._has_left = True
            Api(self._joined.transaction._api.url, timeout_s).post("leave", {}, {TICKET_HEADER: self.ticket})


def _calls(operations: list[dict[str, Any]]) -> Iterator[list[dict[str, Any]]]:
    call: list[dict[str, Any]] = []
    call_bytes = 0
    for operation in operations:
        size = len(json.dumps(operation))
        if call and (len(call) == CALL_MESSAGES or call_bytes + size > CALL_BYTES):
            yield call
            call = []
            call_bytes = 0
        call.append(operation)
        call_bytes += size
    yield call

"""Runs one transaction of a consumer, and says whose fault it was if that did not commit."""

import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Literal

from .._core.client import Transaction
from .._core.messages import Message, received
from .._core.source import Source
from .._errors import NemconError, is_passing
from .._scope.scope import Scope
from .own_transaction import ScopedWork, transact_own
from .runs import UNTIL_TIMEOUT, Begin

# Makes the work for a batch. The work calls the given function for its messages, once it has joined.
Handling = Callable[[Callable[[], list[Message]]], ScopedWork[object]]

# A handler is not blamed for a timeout if this share of its time has gone by in one wait, or before it began.
EXCUSED_SHARE = 1 / 4
# Servers end a transaction a little before its client's time is over.
TIMED_OUT_SHARE = 0.9
REASON_LENGTH = 500


@dataclass(frozen=True)
class Handled:
    # moved: another worker has taken the messages. again: a node was down, or rows were locked.
    kind: Literal["taken", "moved", "failed", "again"]
    reason: str = ""
    error: Exception | None = None
    # Whether it has taken half of its time or more.
    is_late: bool = False


class Attempt:
    def __init__(self, source: Source, handling: Handling, timeout_s: float) -> None:
        self._source = source
        self._handling = handling
        self._timeout_s = timeout_s
        self._started_at = time.monotonic()
        # These describe the last run, since a conflict or a restart repeats the handler.
        self.transaction_id = ""
        self._began_at_share: float | None = None
        self._was_too_slow = False

    def _used_share(self) -> float:
        return (time.monotonic() - self._started_at) / self._timeout_s

    def run(self, participant: str, taking: list[dict[str, Any]], messages: list[dict[str, Any]]) -> Handled:
        def take_first(transaction: Transaction) -> None:
            """From then on no other worker can handle these messages."""
            self.transaction_id = transaction.id
            self._began_at_share = None
            transaction._execute(participant, taking)

        def read() -> list[Message]:
            self._began_at_share = self._used_share()
            return [received(each, was_parked="parked" in taking[0]) for each in messages]

        def work(scope: Scope, ticket: str, transaction: Transaction) -> None:
            try:
                self._handling(read)(scope, ticket, transaction)
            finally:
                waited_share = max(self._began_at_share or 0, transaction._longest_wait_s / self._timeout_s)
                is_excused = waited_share >= EXCUSED_SHARE or scope.has_met_lock
                self._was_too_slow = self._used_share() >= TIMED_OUT_SHARE and not is_excused

        try:
            transact_own(self._source, work, self._timeout_s, Begin(UNTIL_TIMEOUT), before_join=take_first)
        except Exception as error:
            return self._judge(error)
        return Handled("taken")

    def _judge(self, error: Exception) -> Handled:
        if _has_moved(error):
            return Handled("moved")
        if self._began_at_share is not None:
            if self._was_too_slow:
                return Handled("failed", f"The messages were not handled within {self._timeout_s:g} s (timeout_s).")
            if not is_passing(error):
                return Handled("failed", _reason_of(error), error)
        return Handled("again", _reason_of(error), error, is_late=self._used_share() >= 1 / 2)


def _has_moved(error: Exception) -> bool:
    return isinstance(error, NemconError) and "CURSOR_MOVED" in (error.reason, error._abort_reason)


def _reason_of(error: Exception) -> str:
    """The participant refuses text that is not valid Unicode, and could then never park the message."""
    text = str(error) if isinstance(error, NemconError) else f"{type(error).__name__}: {error}"
    return text[:REASON_LENGTH].encode(errors="replace").decode()

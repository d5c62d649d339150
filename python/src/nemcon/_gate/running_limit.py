"""
Limits the transactions that a service has under way, with or without a connection. There is no limit until they fail
for load or pile up, so that a service with many slow transactions and enough room runs them all.
"""

import math
from typing import Literal

LEAST = 64
SHRINKS_TO = 0.9
# How long the limit outlasts the last failure, and the last time that it was reached.
KEPT_S = 10.0


class RunningLimit:
    def __init__(self) -> None:
        self._running = 0
        self._limit = math.inf
        # The limit for work that takes its connection late. It keeps the wait for that connection short.
        self._window = math.inf
        self._needed_at = -math.inf

    @property
    def has_room(self) -> bool:
        return self._running + 1 <= min(self._limit, self._window)

    @property
    def is_pacing(self) -> bool:
        """Whether the window alone decides when work begins. Waiting for a place too would begin it in waves."""
        return math.isfinite(self._window)

    def note_begin(self, now: float) -> None:
        if now - self._needed_at > KEPT_S:
            self._limit = math.inf
            self._window = math.inf
        self._running += 1

    def note_end(self, now: float, has_failed_for_load: bool, backlog: Literal["none", "short", "long"]) -> None:
        """`backlog` is the queue of begun work that needs its connection."""
        if backlog == "long":
            self._window = max(1, min(self._window, self._running - 1))
        elif backlog == "none" and self._running >= self._window:
            self._window += 1
        if has_failed_for_load or not self.has_room:
            self._needed_at = now
        # A timeout among few transactions has another cause than their number.
        if has_failed_for_load and self._running > LEAST:
            self._limit = max(LEAST, min(self._limit, self._running) * SHRINKS_TO)
        elif not has_failed_for_load and not self.has_room:
            self._limit += 1 / LEAST
        self._running -= 1

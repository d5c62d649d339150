"""Waits until the caller's decision is applied in this service's database, and runs the work that follows it."""

import asyncio
import threading
from collections.abc import Callable
from concurrent.futures import Future
from contextlib import suppress
from typing import cast

from .._core.context import Outcome, run_after_decision, without_context
from .._core.extra_connection import extra_connection_of
from .._core.source import Source
from .._core.warnings import log, warn

ASK_S = 5.0
DELAYED_S = 60.0
DELAYED = "Work has waited over a minute for a decision, and goes on waiting."
UNKNOWN = 'The outcome of a part is lost. Its hooks do not run, and other work is told "unknown".'


class Decision:
    def __init__(self, source: Source) -> None:
        # Its id, for the log.
        self.transaction = ""
        self._source = source
        self._is_closed = False
        # That on which an async source has served the part.
        self._loop: asyncio.AbstractEventLoop | None = None
        self._prepared: int | Callable[[], str | None] | None = None
        self._outcome: Outcome | None = None
        self._works: list[Callable[[Outcome], object]] = []
        self._hooks: list[Callable[[Outcome], object]] = []
        self._lock = threading.Lock()
        # It is set once the hooks from before the response have run. None: there are none.
        self.hooks_done: threading.Event | None = None

    def close(self, prepared: int | Callable[[], str | None] | None) -> None:
        """`prepared` is the route's `decision_source`, or None if the part has rolled back."""
        self._prepared = prepared
        self._loop = asyncio.get_running_loop() if self._source.is_async else None
        self._is_closed = True

    def after_decision(self, work: Callable[[Outcome], object]) -> None:
        with self._lock:
            self._works.append(work)
        self.start_work()

    def add_hook(self, hook: Callable[[Outcome], object]) -> None:
        with self._lock:
            self._hooks.append(hook)
        self.start_work()

    def start_work(self) -> None:
        if not self._is_closed:
            return
        with self._lock:
            works, self._works = self._works, []
            hooks, self._hooks = self._hooks, []
            if hooks and self.hooks_done is None:
                done = self.hooks_done = threading.Event()
                hooks.append(lambda _outcome: done.set())
        if works or hooks:
            with without_context():
                self._source.run_later(
                    self.wait,
                    lambda outcome: _run(self.transaction, outcome, works, [] if outcome == "unknown" else hooks),
                )

    def wait(self) -> Outcome:
        """Outlasts any outage, since the prepared transaction does. It holds no connection of the pool."""
        if self._prepared is None:
            return "aborted"
        attempts = self._source.attempts(first_pause_s=0.005, longest_pause_s=0.25)
        with without_context(), extra_connection_of(self._source).kept_open():
            while self._outcome is None:
                if next(attempts) > DELAYED_S:
                    warn("NEMCON_DECISION_DELAYED", DELAYED, transaction=self.transaction)
                self._ask()
        return self._outcome

    def ask_once(self) -> Outcome:
        """For a thread beside the event loop, if there is one. A database that is silent does not hold it up."""
        asked: Future[None] = Future()

        def ask() -> None:
            with without_context(), extra_connection_of(self._source).kept_open():
                self._ask()
            self._source.end_thread()
            asked.set_result(None)

        if self._loop is None:
            threading.Thread(target=ask, name="nemcon-outcome", daemon=True).start()
        else:
            asyncio.run_coroutine_threadsafe(self._source.run_from_coroutine(ask), self._loop)
        with suppress(TimeoutError):
            asked.result(ASK_S)
        return self._outcome or "unknown"

    def _ask(self) -> None:
        prepared, connection = self._prepared, extra_connection_of(self._source)
        with suppress(Exception):
            status = prepared() if callable(prepared) else connection.scalar(f"SELECT txid_status({prepared})")
            if status == "unknown":
                warn("NEMCON_DECISION_UNKNOWN", UNKNOWN, transaction=self.transaction)
            if status in ("committed", "aborted", "unknown"):
                self._outcome = cast(Outcome, status)


def _run(
    transaction: str,
    outcome: Outcome,
    works: list[Callable[[Outcome], object]],
    hooks: list[Callable[[Outcome], object]],
) -> None:
    """The works come first, since they release locks that a hook may take."""
    for work in works:
        run_after_decision(work, outcome, transaction)
    for hook in hooks:
        try:
            hook(outcome)
        except Exception:
            log.exception("A hook of after_commit or on_abort has failed.", extra={"transaction": transaction})

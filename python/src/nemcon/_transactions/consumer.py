"""
A consumer's threads, each of which asks for a batch and handles it. The batch's transaction also moves the consumer's
position, so its effects happen once, whatever crashes and however many workers there are.
"""

import math
import random
import threading
import time
import uuid
from contextlib import suppress
from contextvars import copy_context
from dataclasses import dataclass
from typing import Any, Protocol
from urllib.parse import quote, urlencode

from .._core.api import ABORT_S, Api
from .._core.client import Result, Transaction
from .._core.context import without_context
from .._core.messages import check_name
from .._core.source import Source
from .._core.warnings import warn
from .._errors import NemconError
from .batch import Attempt, Handled, Handling
from .explicit import transact
from .own_transaction import participant_of

# Over HTTP nothing tells that a worker has died, so others get its lane after this time. If it is only slow, they wait
# for its transaction.
HOLD_MS = 10_000
WAIT_MS = 2_000
POLL_S = 0.02
# The pause after a message's first failure. It doubles with each further one.
FAILED_S = 0.1
LONGEST_PAUSE_S = 30.0
# A shorter wait, such as for a restart, gives no warning.
UNREPORTED_S = 3.0
# These errors end a consumer that has been served before. After others it waits, since a node may come back.
HOPELESS = ("PARTICIPANT_RETIRED", "INVALID_REQUEST", "NOT_AVAILABLE", "CONSUMER_STOPPED")


class Stop(Protocol):
    """An event of threading, asyncio or multiprocessing."""

    def is_set(self) -> bool: ...


@dataclass(frozen=True)
class ConsumeOptions:
    topic: str
    name: str
    at: str
    lanes: int | None = None
    at_once: int = 4
    most: int = 100
    attempts: int = 10
    timeout_s: float = 30.0

    def __post_init__(self) -> None:
        check_name(self.topic, "The topic")
        check_name(self.name, "The name of a consumer")
        for name in ("at_once", "most", "attempts", *([] if self.lanes is None else ["lanes"])):
            count = getattr(self, name)
            if type(count) is not int or count < 1:
                raise NemconError("INVALID_REQUEST", f"{name} must be a whole number above 0, not {count!r}.")
        if not 0 < self.timeout_s < math.inf:
            raise NemconError("INVALID_REQUEST", f"timeout_s must be a time above 0, not {self.timeout_s!r}.")


class Consumer:
    def __init__(self, source: Source, options: ConsumeOptions, handling: Handling, stops: list[Stop | None]) -> None:
        # Without a participant or an address every batch would wait for ever, so both are checked here.
        participant_of(source)
        self._first_contact = Api(source.options.url, options.timeout_s)
        self._url = self._first_contact.url
        self._source = source
        self._options = options
        self._handling = handling
        self._ending = threading.Event()
        self._stops = [self._ending, *(each for each in stops if each is not None)]
        self._errors: list[BaseException] = []
        self._title = f'The consumer "{options.name}" of {options.topic}'
        self._lanes = 1
        self._lane_locks: dict[int | None, threading.Lock] = {}
        self._reading: set[str] = set()
        # How many messages one transaction takes: fewer after one that took too long.
        self._size = options.most
        # It shrinks for good after a batch that did not fit into a transaction.
        self._largest_size = options.most
        self._was_served = False
        self._waiting_since: float | None = None

    def run(self) -> None:
        threads: list[threading.Thread] = []
        try:
            while not self._is_stopped():
                if len(threads) < min(self._options.at_once, self._lanes):
                    with without_context():
                        thread = threading.Thread(target=copy_context().run, args=[self._work], daemon=True)
                        thread.start()
                    threads.append(thread)
                self._ending.wait(POLL_S)
        finally:
            self._ending.set()
            for worker in list(self._reading):
                self._release(worker)
            for thread in threads:
                thread.join()
        if self._errors:
            raise self._errors[0]

    def _is_stopped(self) -> bool:
        return any(each.is_set() for each in self._stops)

    def _work(self) -> None:
        worker = str(uuid.uuid4())
        try:
            while (batch := self._next_batch(worker)) is not None:
                self._handle_in_turn(batch)
        except BaseException as error:
            self._errors.append(error)
            self._ending.set()
        finally:
            self._release(worker)
            self._source.end_thread()

    def _read(self, worker: str, wait_ms: int, hold_ms: int, timeout_s: float) -> dict[str, Any]:
        options = self._options
        query = {"at": options.at, "consumer": options.name, "worker": worker, "lanes": options.lanes or 0}
        query |= {"limit": options.most, "waitMs": wait_ms, "holdMs": hold_ms, "parkedInBatches": "true"}
        api = Api(self._url, timeout_s + wait_ms / 1000)
        return api.get(f"messages/{quote(options.topic, '')}?{urlencode(query)}")

    def _release(self, worker: str) -> None:
        """A worker's next read ends its previous one, and frees its lane."""
        with suppress(NemconError):
            self._read(worker, wait_ms=0, hold_ms=1, timeout_s=ABORT_S)

    def _next_batch(self, worker: str) -> dict[str, Any] | None:
        failures = 0
        self._reading.add(worker)
        while not self._is_stopped():
            try:
                batch = self._read(worker, WAIT_MS if self._was_served else 0, HOLD_MS, self._options.timeout_s)
            except NemconError as error:
                if self._is_hopeless(error) and not self._is_stopped():
                    raise
                failures += 1
                self._wait_out(str(error), failures)
                continue
            self._was_served = True
            if failures:
                self._waiting_since = None
            failures = 0
            if batch["messages"]:
                self._reading.remove(worker)
                return batch
        return None

    def _is_hopeless(self, error: NemconError) -> bool:
        if self._was_served:
            return error.reason in HOPELESS
        return not error.retryable or time.monotonic() > self._first_contact.deadline

    def _handle_in_turn(self, batch: dict[str, Any]) -> None:
        """The lane of a slow thread comes again after HOLD_MS, and must not keep the others from their lanes."""
        take = batch["operations"][0].get("take")
        lock = self._lane_locks.setdefault(take and take["lane"], threading.Lock())
        if not lock.acquire(timeout=1):
            return
        try:
            if take is None:
                self._retry_parked(batch["operations"], batch["messages"])
            else:
                self._lanes = take["lanes"]
                self._handle(take, batch["messages"], batch["failures"])
        finally:
            lock.release()

    def _handle(self, take: dict[str, Any], messages: list[dict[str, Any]], failures: int) -> None:
        """After a failure the messages are handled one by one, until the one at fault is taken or parked."""
        cursor = {name: value for name, value in take.items() if name != "through"}
        is_one_by_one = failures > 0
        waits = 0
        self._pause_after(failures)
        while messages and not self._is_stopped():
            some = messages[: 1 if is_one_by_one else self._size]
            through = take["through"] if len(some) == len(messages) else some[-1]["position"]
            handled = self._attempt([{"take": {**cursor, "through": through}}], some)
            if handled.kind == "moved":
                return
            if handled.kind == "again":
                if handled.is_late:
                    self._size = max(1, len(some) // 4)
                waits += 1
                self._wait_out(handled.reason, waits)
                continue
            waits = 0
            self._size = min(2 * self._size, self._largest_size)
            if handled.kind == "taken":
                cursor["after"] = through
                messages = messages[len(some) :]
                if failures:
                    return
            elif len(some) > 1:
                is_one_by_one = True
            else:
                # The next read brings the stored number of failures, or the messages after the parked one.
                self._note_failure(cursor, some[0]["position"], handled.reason)
                return

    def _pause_after(self, failures: int) -> None:
        if failures:
            self._ending.wait(min(FAILED_S * 2 ** min(failures - 1, 20), LONGEST_PAUSE_S))

    def _note_failure(self, cursor: dict[str, Any], position: int, reason: str) -> None:
        options = self._options
        noted = self._record({"fail": {**cursor, "position": position, "reason": reason, "attempts": options.attempts}})
        if noted is not None and noted.rows[0][noted.columns.index("parked")]:
            command = f"nemcon messages {options.topic} --at {options.at} --parked"
            warn("NEMCON_CONSUMER_NOTICE", f"{self._title} has parked message {position}. See {command}.")

    def _retry_parked(self, done: list[dict[str, Any]], messages: list[dict[str, Any]]) -> None:
        """
        `done` has an operation for each message. One that fails again stays parked with the new reason, and the next
        read leaves out its key.
        """
        is_one_by_one = False
        waits = 0
        while messages and not self._is_stopped():
            some = messages[: 1 if is_one_by_one else self._size]
            handled = self._attempt(done[: len(some)], some)
            waits = waits + 1 if handled.kind == "again" else 0
            if handled.kind == "moved":
                return
            if handled.kind == "again":
                if handled.is_late:
                    self._size = max(1, len(some) // 4)
                self._wait_out(handled.reason, waits)
            elif handled.kind == "taken":
                self._size = min(2 * self._size, self._largest_size)
                done, messages = done[len(some) :], messages[len(some) :]
            elif len(some) > 1:
                is_one_by_one = True
            else:
                self._record({"parked": {**done[0]["parked"], "state": "failed", "reason": handled.reason}})
                return

    def _attempt(self, taking: list[dict[str, Any]], messages: list[dict[str, Any]]) -> Handled:
        attempt = Attempt(self._source, self._handling, self._options.timeout_s)
        handled = attempt.run(self._options.at, taking, messages)
        if getattr(handled.error, "reason", None) == "TOO_MANY_OPERATIONS" and len(messages) > 1:
            self._size = self._largest_size = len(messages) // 2
            return Handled("again", handled.reason)
        if handled.kind != "again":
            self._waiting_since = None
        if handled.kind == "failed":
            first = messages[0]["position"]
            which = f"message {first}" if len(messages) == 1 else f"messages {first} to {messages[-1]['position']}"
            text = f"{self._title} could not handle {which}: {handled.reason}"
            warn("NEMCON_CONSUMER_FAILURE", text, handled.error, transaction=attempt.transaction_id)
        return handled

    def _record(self, operation: dict[str, Any]) -> Result | None:
        """Commits an operation without the handler. If that fails, the message comes again."""

        def work(transaction: Transaction) -> Result:
            return transaction.on(self._options.at)._run(operation)

        try:
            return transact(work, timeout_s=self._options.timeout_s, url=self._url)
        except NemconError:
            self._ending.wait(FAILED_S)
            return None

    def _wait_out(self, why: str, waits: int) -> None:
        since = self._waiting_since = self._waiting_since or time.monotonic()
        if time.monotonic() - since >= UNREPORTED_S:
            warn("NEMCON_CONSUMER_NOTICE", f"{self._title} waits: {why}", cause="waits")
        self._ending.wait(random.uniform(0.5, 1) * min(1.0, 0.01 * 2 ** min(waits, 10)))

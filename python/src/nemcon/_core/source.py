"""What a scope needs from SQLAlchemy or Django. All of it is blocking code, which async engines run in a greenlet."""

import asyncio
import math
import os
import threading
import time
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, closing, contextmanager, nullcontext
from dataclasses import dataclass
from typing import Any, Literal

from .._errors import NemconError
from .._gate.gate import Gate, Limits
from .admission import enlisted_pools
from .bridge import in_own_thread
from .context import Outcome
from .idempotency import AtomicRequests, Idempotency
from .response import Response
from .sql import LEVELS, Facts

Isolation = Literal["read committed", "repeatable read", "serializable"]
# By its address: a service's participant, or {"participant": "stock", "probe": False}.
Services = Mapping[str, str | Mapping[str, str | bool]]
# Takes a driver's keyword arguments and its name, and returns those for another address.
Redirect = Callable[[dict[str, Any], str], dict[str, Any]]

NEEDS_SETTINGS = "Set NEMCON_URL and NEMCON_PARTICIPANT, or the options url and participant."
OTHER_COORDINATOR = (
    "Another coordinator has begun the transaction. Name all coordinators in NEMCON_URL, or in the option url."
)


@dataclass(frozen=True)
class Options:
    plain: bool | Sequence[str] | None = None
    strict: bool = False
    isolation: Isolation | None = None
    independent_calls: bool = False
    # How long a statement or the response waits for an idle local transaction of the same request.
    wait_s: float = 2.0
    guard: bool = True
    rollback_if: Callable[[Response], bool] | None = None
    connections: int | None = None
    waiting_threads: int | None = None
    participant: str | None = None
    url: str | None = None
    idempotency: Idempotency | None = None
    services: Services | None = None
    atomic_requests: AtomicRequests | None = None

    def __post_init__(self) -> None:
        for name in ("connections", "waiting_threads"):
            count = getattr(self, name)
            if count is not None and (type(count) is not int or count < 1):
                raise NemconError("INVALID_REQUEST", f"{name} must be a whole number above 0, not {count!r}.")
        if not isinstance(self.plain, bool | None) and not (
            isinstance(self.plain, list | tuple) and all(str(each).startswith("/") for each in self.plain)
        ):
            raise NemconError("INVALID_REQUEST", 'plain must be True, False, or a list of prefixes such as ["/admin"].')
        if self.isolation not in (None, *LEVELS[1:]):
            raise NemconError("INVALID_REQUEST", f"isolation must be one of {LEVELS[1:]}, not {self.isolation!r}.")
        if not isinstance(self.idempotency, Idempotency | None):
            raise NemconError("INVALID_REQUEST", "idempotency must be a nemcon.Idempotency.")
        if not isinstance(self.atomic_requests, AtomicRequests | None):
            raise NemconError("INVALID_REQUEST", "atomic_requests must be a nemcon.AtomicRequests.")
        if self.rollback_if is not None and not callable(self.rollback_if):
            raise NemconError("INVALID_REQUEST", "rollback_if must be a function of the response.")


@dataclass(frozen=True)
class Statement:
    """A statement of the application. Its functions take the real connection."""

    facts: Facts
    # Runs it on the application's cursor, and returns the rowcount.
    send: Callable[[Any], int | None]
    # Runs a query on a cursor of its own, and returns the rows, or None if they can't be had.
    fetch: Callable[[Any], Any] = lambda _: None


@dataclass(frozen=True)
class Borrowed:
    """A real DBAPI connection of the service. Its autocommit is off, except on MySQL, where XA needs it on."""

    connection: Any
    was_autocommit: bool
    # Rolls back, and returns the connection to its owner. It raises nothing, and says whether the connection is alive.
    release: Callable[[], bool]
    takes_several_statements: bool
    # What the ORM keeps with the connection, and passes on to its stand-ins.
    info: dict[Any, Any]
    # Whether the driver begins a transaction only for INSERT, UPDATE, DELETE and REPLACE, as sqlite3 does by default.
    begins_late: bool = False
    # Closes the connection, so that `release` keeps it out of the pool. It raises nothing.
    discard: Callable[[], None] = lambda: None

    @property
    def notices_prepare(self) -> bool:
        """Only psycopg 3 takes the state of its transaction from the server."""
        return hasattr(getattr(self.connection, "driver_connection", self.connection), "pgconn")

    def run(self, *statements: str) -> None:
        with closing(self.connection.cursor()) as cursor:
            for text in ["; ".join(statements)] if self.takes_several_statements else statements:
                cursor.execute(text)

    def row(self, query: str, *parameters: str) -> Any:
        return self.rows(query, *parameters)[0]

    def rows(self, query: str, *parameters: str) -> list[Any]:
        with closing(self.connection.cursor()) as cursor:
            cursor.execute(query, parameters or None)
            return list(cursor.fetchall())


@dataclass(frozen=True)
class PoolSettings:
    size: float = math.inf
    # The pools of SQLAlchemy and psycopg have this default too.
    timeout_s: float = 30.0


class Source(ABC):
    is_async = False
    placeholder = "%s"

    def __init__(self, options: Options) -> None:
        self.options = options
        # Each entry stands for work that waits for a decision, or runs after one.
        self.pending: set[object] = set()
        self._gates: dict[int, Gate] = {}
        size = self.pool_settings().size
        if (options.connections or 0) > size:
            detail = f"The option connections is {options.connections}, and the pool has only {size}."
            raise NemconError("INVALID_REQUEST", detail)
        enlisted_pools.add(self)

    @property
    def gate(self) -> Gate:
        """A forked process has a gate of its own, since nothing there would free its parent's places."""
        process = os.getpid()
        return self._gates.get(process) or self._gates.setdefault(process, Gate(self._limits))

    @property
    def participant(self) -> str | None:
        return self.options.participant or os.environ.get("NEMCON_PARTICIPANT")

    @property
    def url(self) -> str | None:
        return self.options.url or os.environ.get("NEMCON_URL")

    def is_open(self, path: str) -> bool:
        """Whether the route takes a write that says nothing of a transaction."""
        chosen = self.options.plain
        if chosen is None:
            chosen = os.environ.get("NEMCON_PLAIN", "").replace(",", " ").split() or bool(self.participant)
        return chosen if isinstance(chosen, bool) else path.startswith(tuple(chosen))

    @property
    def can_share(self) -> bool:
        return bool(self.participant and self.url)

    @property
    @abstractmethod
    def vendor(self) -> str:
        """Django and SQLAlchemy both say "postgresql", "mysql" and "sqlite"."""

    @property
    def is_sqlite(self) -> bool:
        return self.vendor == "sqlite"

    def begin_with[T](self, begin: Callable[[Borrowed], T], may_retry: bool = True) -> T:
        """Hands a connection of the pool over to `begin`, and takes it back if that raises."""
        database = self.borrow()
        try:
            return begin(database)
        except BaseException as error:
            is_alive = database.release()
            if is_alive or not may_retry or not isinstance(error, Exception):
                raise
        # The connection has died in the pool, as in a restart of the database, and no work has run yet.
        return self.begin_with(begin, may_retry=False)

    def _limits(self) -> Limits:
        pool = self.pool_settings()
        places = self.options.connections or max(1, pool.size - 1)
        return Limits(pool.size, places, pool.timeout_s, self.options.waiting_threads or math.inf)

    def is_held_by_thread(self) -> bool:
        return False

    def end_thread(self) -> None:  # noqa: B027 (only Django keeps connections by thread)
        """Closes what the ORM keeps for a thread that the package has started."""

    def carried_settings(self, of_functions: list[str]) -> list[str]:
        """The names of the settings that the running code may have made before it joined."""
        return []

    def carried_state(self, at_join: dict[str, str]) -> AbstractContextManager[None]:
        return nullcontext()

    def run_blocking[T](self, work: Callable[[], T]) -> T:
        """Runs work that waits for the coordinator, which an async source must keep off its event loop."""
        return work()

    async def run_from_coroutine[T](self, work: Callable[[], T]) -> T:
        """Runs blocking code that uses this source."""
        return await in_own_thread(work)

    def is_in_plain_transaction(self) -> bool:
        """Whether the running code is known to have a local transaction open that belongs to no scope."""
        return False

    def holds_plain_connection(self) -> bool:
        """Whether the running code is known to hold a connection of the pool that a scope can't use."""
        return False

    @abstractmethod
    def pool_settings(self) -> PoolSettings: ...

    @abstractmethod
    def borrow(self) -> Borrowed: ...

    @abstractmethod
    def scalar(self, query: str) -> Any:
        """Runs a query on an ordinary connection."""

    @abstractmethod
    def connect_extra(self) -> AbstractContextManager[Any]:
        """Opens a DBAPI connection with the pool's settings, which does not count towards the pool's size."""

    @abstractmethod
    def connect_elsewhere(self, redirect: Redirect) -> tuple[Any, Callable[[], None]]:
        """Opens a DBAPI connection with the pool's adapters at another address. The returned function closes it."""

    def acquire(self, lock: threading.Lock) -> None:
        """An async source polls, since the lock's holder may need the event loop."""
        next(_ for _ in self.attempts() if lock.acquire(blocking=not self.is_async))

    def sleep(self, seconds: float) -> None:
        time.sleep(seconds)

    def run_later(self, wait: Callable[[], Outcome], job: Callable[[Outcome], None]) -> None:
        """In the background, calls `wait`, which uses this source, and then `job`. An exit waits for both."""

        def run() -> None:
            try:
                job(wait())
            finally:
                self.pending.discard(job)
                self.end_thread()

        self.pending.add(job)
        threading.Thread(target=run, name="nemcon-after-decision", daemon=False).start()

    @contextmanager
    def late_work(self) -> Iterator[None]:
        """Surrounds a wait for a decision. A task may never end, so after the wait `drain` gives it only `wait_s`."""
        entry = object()
        self.pending.add(entry)
        try:
            yield
        finally:
            task = asyncio.current_task() if self.is_async else None
            if task is None:
                self.pending.discard(entry)
            else:
                task.add_done_callback(lambda _: self.pending.discard(entry))
                task.get_loop().call_later(self.options.wait_s, self.pending.discard, entry)

    async def drain(self) -> None:
        """An event loop cancels its tasks when it ends, so a server has to wait for them before."""
        while self.pending:  # noqa: ASYNC110 (threads end this work too)
            await asyncio.sleep(0.01)

    def attempts(self, first_pause_s: float = 0.0005, longest_pause_s: float = 0.01) -> Iterator[float]:
        """Yields the seconds since its start, with growing pauses. Threads and tasks have no lock in common."""
        start = time.monotonic()
        pause_s = first_pause_s
        while True:
            yield time.monotonic() - start
            self.sleep(pause_s)
            pause_s = min(2 * pause_s, longest_pause_s)

"""Within a request that has a ticket, an enlisted engine's pool lends stand-ins for one joined connection."""

import asyncio
import functools
import math
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager, closing, contextmanager, suppress
from typing import Any

from sqlalchemy import Connection, Engine, NullPool, QueuePool, SingletonThreadPool, StaticPool, event, exc

# That module needs greenlet, which a service without asyncio may lack.
lazy from sqlalchemy.ext.asyncio import AsyncEngine

from ._adapters import sqlalchemy_private as private
from ._adapters.cannot_join import JOIN_EXPLICITLY, warn_cannot_join
from ._adapters.service import BlockingService, all_or_nothing, await_ended_request, scope_to_join
from ._adapters.sqlalchemy_after_commit import check_after_commit
from ._adapters.sqlalchemy_plain import (
    follow_plain_transactions,
    holds_plain_connection,
    is_in_plain_transaction,
    note_plain_statement,
    source_of,
)
from ._adapters.sqlalchemy_redirect import allow_redirects, connect_redirected
from ._adapters.sqlalchemy_transactions import follow_transactions
from ._calls.option import name_services
from ._core.bridge import Bridge, in_own_thread
from ._core.client import Transaction
from ._core.context import Outcome, within, without_ticket
from ._core.idempotency import AtomicRequests, Idempotency
from ._core.lazy import evaluated_async
from ._core.messages import Message
from ._core.patch import method_of
from ._core.response import Response
from ._core.source import Borrowed, Isolation, Options, PoolSettings, Redirect, Services, Source
from ._core.threads import follow_threads
from ._errors import NemconError
from ._requests import middleware as _middleware
from ._requests.frameworks import patch_loaded_frameworks
from ._requests.middleware import AsgiApp, WsgiApp
from ._routes.sqlite_driver import begins_late, has_autocommit, take_control, why_too_old
from ._scope.dbapi import Cursor, StandIn
from ._scope.loan import Loan
from ._scope.scope import Scope, current_scope
from ._scope.stand_ins import stand_in_for
from ._scope.unjoined import check_unjoined
from ._transactions.arguments import NOT_GIVEN, given_key
from ._transactions.consumer import ConsumeOptions, Consumer, Stop
from ._transactions.own_transaction import ScopedWork, participant_of, returned, transact_own
from ._transactions.runs import Begin

__all__ = ["Service", "enlist"]


DRIVERS = {
    "postgresql": ("psycopg", "psycopg2", "asyncpg"),
    "mysql": ("mysqldb", "pymysql", "aiomysql", "asyncmy"),
    "sqlite": ("pysqlite",),
}

# The event loop refers to its tasks only weakly.
_tasks: set[asyncio.Future[None]] = set()


def enlist(
    engine: Engine | AsyncEngine,
    *,
    plain: bool | Sequence[str] | None = None,
    strict: bool = False,
    isolation: Isolation | None = None,
    independent_calls: bool = False,
    wait_s: float = Options.wait_s,
    guard: bool = True,
    rollback_if: Callable[[Response], bool] | None = None,
    connections: int | None = None,
    waiting_threads: int | None = None,
    participant: str | None = None,
    url: str | None = None,
    idempotency: Idempotency | None = None,
    services: Services | None = None,
    atomic_requests: AtomicRequests | None = None,
) -> Service:
    """Lets requests with a ticket run all their statements on this engine in their caller's transaction."""
    options = Options(**{name: value for name, value in locals().items() if name != "engine"})
    engine = engine if isinstance(engine, Engine) else engine.sync_engine
    private.check(engine)
    name_services(services)
    source = source_of(engine.dialect) or _EngineSource(engine, options)
    if source.options != options:
        raise NemconError("INVALID_REQUEST", "This engine is already enlisted with other options.")
    follow_threads()
    follow_transactions()
    follow_plain_transactions()
    check_after_commit()
    _watch_all_engines()
    if (why := _why_cannot_join(engine)) is not None:
        warn_cannot_join(why)
    return Service(source)


def _why_cannot_join(engine: Engine) -> str | None:
    name, driver = engine.dialect.name, engine.dialect.driver
    needs = (
        "enlist needs PostgreSQL with psycopg, psycopg2 or asyncpg, MySQL with mysqldb, pymysql, aiomysql or asyncmy, "
        f"or SQLite with pysqlite, and the engine is {name}+{driver}."
    )
    if name not in DRIVERS:
        return f"{needs} {JOIN_EXPLICITLY}"
    if driver not in DRIVERS[name]:
        return f"{needs} Use one of these drivers."
    if name == "sqlite" and isinstance(engine.pool, SingletonThreadPool):
        return "A database in memory has no participant. Use a file."
    if isinstance(engine.pool, StaticPool | SingletonThreadPool):
        return "StaticPool and SingletonThreadPool share connections among requests. Use the default pool."
    return why_too_old() if name == "sqlite" else None


class Service(BlockingService):
    def __init__(self, source: Source) -> None:
        super().__init__(lambda: source)
        self._asgi = _middleware.asgi_class(source, _entered)

    @property
    def asgi(self) -> Callable[[AsgiApp], AsgiApp]:
        """Wraps an ASGI application. Starlette and FastAPI take it in `add_middleware`, and call it only later."""
        patch_loaded_frameworks()
        return self._asgi

    async def drain(self) -> None:
        """Waits for the work that follows decisions. The ASGI middleware does so when its server shuts down."""
        await self._source.drain()

    def metrics(self) -> str:
        """This process's queue, waits and reruns, in Prometheus's text format."""
        return self._source.gate.metrics()

    def wsgi(self, app: WsgiApp) -> WsgiApp:
        self._require_sync("asgi")
        return _middleware.wsgi(self._source, app)

    def join[T](self, ticket: str | None, work: Callable[[], T]) -> T:
        """Runs `work` as the ticket's part, for other transports. `work` opens and commits its own sessions."""
        self._require_sync("join_async")
        return _middleware.join(self._source, ticket, work)

    async def join_async[T](self, ticket: str | None, work: Callable[[], Awaitable[T]]) -> T:
        if _middleware.is_plain(self._source, ticket):
            with without_ticket():
                return await work()

        async def evaluate() -> T:
            value: T = await evaluated_async(await work())
            return value

        return await _run_in(Scope(self._source), ticket, evaluate)

    async def transact_async[T](
        self,
        work: Callable[[Transaction], Awaitable[T]],
        *,
        key: str | None = NOT_GIVEN,
        fingerprint: str | None = None,
        attempts: int = 1,
        timeout_s: float = 30.0,
        shared: Sequence[str] = (),
    ) -> T:
        self._refuse_open_transaction()
        if scope := current_scope():
            await scope.source.run_from_coroutine(await_ended_request)
        bridge, begin = Bridge(), Begin(attempts, key=given_key(key), fingerprint=fingerprint, shared=shared)
        return await bridge.run(lambda: transact_own(self._source, _scoped(bridge, work), timeout_s, begin))

    async def atomic_async[T](
        self,
        work: Callable[[], Awaitable[T]],
        *,
        attempts: int = 1,
        timeout_s: float = 30.0,
        shared: Sequence[str] = (),
    ) -> T:
        scope = scope_to_join()
        if scope is None:
            return await self.transact_async(lambda _: work(), attempts=attempts, timeout_s=timeout_s, shared=shared)
        with all_or_nothing(scope):
            value: T = await evaluated_async(await work())
            return value

    async def consume_async(
        self,
        topic: str,
        handler: Callable[[list[Message], Transaction], Awaitable[object]],
        *,
        name: str,
        at: str | None = None,
        lanes: int | None = None,
        at_once: int = ConsumeOptions.at_once,
        most: int = ConsumeOptions.most,
        attempts: int = ConsumeOptions.attempts,
        timeout_s: float = ConsumeOptions.timeout_s,
        stop: Stop | None = None,
    ) -> None:
        """As `consume`, with each batch in a task. A cancellation aborts the batches that are under way."""
        bridge = Bridge()

        def handling(read: Callable[[], list[Message]]) -> ScopedWork[object]:
            return _scoped(bridge, lambda tx: asyncio.wait_for(handler(read(), tx), timeout_s))

        at = at or participant_of(self._source)
        options = ConsumeOptions(topic, name, at, lanes, at_once, most, attempts, timeout_s)
        await bridge.run(Consumer(self._source, options, handling, [stop, bridge.cancelled]).run)


def _scoped[T](bridge: Bridge, work: Callable[[Transaction], Awaitable[T]]) -> ScopedWork[T]:
    async def run(scope: Scope, transaction: Transaction) -> T:
        transaction._stage = "begun"
        value: T = await evaluated_async(await work(transaction))
        return returned(scope, transaction, value)

    return lambda scope, ticket, tx: bridge.on_loop(lambda: _run_in(scope, ticket, lambda: run(scope, tx)))


async def _run_in[T](scope: Scope, ticket: str | None, work: Callable[[], Awaitable[T]]) -> T:
    with scope.reporting():
        async with _entered(scope, ticket, lambda: True):
            return await work()


@asynccontextmanager
async def _entered(scope: Scope, ticket: str | None, prepares: Callable[[], bool]) -> AsyncIterator[None]:
    """`Scope.entered` for coroutines. A cancellation interrupts neither the join nor the connection's return."""
    await scope.await_place(ticket)
    scope.check()
    # In a shared executor, requests that wait for the pool would take the threads that its holders need to finish.
    thread = ThreadPoolExecutor(1, "nemcon")

    async def run(step: Callable[[], None]) -> None:
        await (private.in_greenlet(step) if scope.source.is_async else asyncio.wrap_future(thread.submit(step)))

    async def close() -> None:
        with suppress(NemconError):
            await opening
        await run(lambda: scope.close(is_done))
        thread.shutdown(wait=False)

    is_done = False
    opening = _spawn(run(lambda: scope.open(ticket)))
    try:
        await asyncio.shield(opening)
        with within(scope):
            yield
        is_done = prepares()
    finally:
        await asyncio.shield(_spawn(close()))
        scope.is_answered = True
    scope.check()


def _spawn(work: Awaitable[None]) -> asyncio.Future[None]:
    task = asyncio.ensure_future(work)
    _tasks.add(task)
    task.add_done_callback(_tasks.discard)
    return task


@functools.cache
def _watch_all_engines() -> None:
    def check(cursor: Any, statement: str, *rest: Any) -> None:
        if not isinstance(cursor, Cursor):
            dialect = getattr(rest[-1], "dialect", None)
            vendor = getattr(dialect, "name", "")
            pooled = rest[-1].root_connection.connection if vendor in DRIVERS else None
            check_unjoined(source_of(dialect), statement, None, vendor, pooled)
            if source_of(dialect) is not None:
                note_plain_statement(rest[-1].root_connection, statement)

    for name in ("do_execute", "do_executemany", "do_execute_no_params"):
        event.listen(Engine, name, check)


class _EngineSource(Source):
    def __init__(self, engine: Engine, options: Options) -> None:
        self._engine = engine
        super().__init__(options)
        dialect: Any = engine.dialect
        dialect._nemcon_source = self
        self.is_async = dialect.is_async
        self.placeholder = "$1" if dialect.driver == "asyncpg" else "%s"
        # The pool inspects this function's parameters, which a wrapper around the method would hide.
        self._stand_ins = NullPool(lambda rec: self._stand_in(rec), dialect=dialect)
        # Applications set a tenant or a role in these events.
        event.listen(self._stand_ins, "checkout", lambda *given: private.listeners(engine.pool, "checkout")(*given))
        event.listen(self._stand_ins, "checkin", self._on_checkin)
        event.listen(self._stand_ins, "connect", self._on_connect)
        event.listen(self._stand_ins, "reset", lambda stand_in, record, state: stand_in.loan.note_closing())
        self._wrap_pool()
        event.listen(engine, "engine_disposed", lambda _: self._wrap_pool())
        if dialect.name in DRIVERS:
            private.intercept_modes(dialect, _set_mode)
        if dialect.name == "postgresql":
            allow_redirects(dialect)
            is_disconnect = method_of(dialect, "is_disconnect")
            dialect.is_disconnect = lambda error, connection, cursor: is_disconnect(error, _real(connection), cursor)

    @property
    def vendor(self) -> str:
        return self._engine.dialect.name

    def _wrap_pool(self) -> None:
        pool: Any = self._engine.pool
        connect = method_of(pool, "connect")

        def lend() -> Any:
            scope = current_scope()
            if scope is None or scope.source is not self:
                return connect()
            if scope.is_open:
                return self._stand_ins.connect()
            scope.await_commit()
            return connect()

        pool.connect = lend

    def _stand_in(self, rec: Any) -> Any:
        scope = current_scope()
        assert scope is not None
        loan = Loan(scope)
        rec.info.update(loan.share.info)
        return stand_in_for(loan)

    def _on_connect(self, stand_in: Any, record: Any) -> None:
        """With NullPool each checkout connects, so the application's listeners may depend on the request."""
        # On SQLite they set pragmas, which the real connection has already, and which may fail within a transaction.
        if isinstance(self._engine.pool, NullPool) and not self.is_sqlite:
            for listener in private.listeners(self._engine.pool, "connect"):
                if not getattr(listener, "__module__", "").startswith("sqlalchemy."):
                    listener(stand_in, record)

    def _on_checkin(self, stand_in: Any, record: Any) -> None:
        pool = self._engine.pool
        private.listeners(pool, "checkin")(stand_in, record)
        # A connection that is invalidated, closed or reset passes nothing on.
        if stand_in is not None and not isinstance(pool, NullPool) and not private.listeners(pool, "reset"):
            loan = stand_in.loan
            loan.share.info = dict(record.info)
            loan.scope.part.route.session.returned.append(loan.share)

    def pool_settings(self) -> PoolSettings:
        pool = self._engine.pool
        if not isinstance(pool, QueuePool):
            return PoolSettings()
        timeout_s: float | None = pool.timeout()
        return PoolSettings(private.most_connections(pool), math.inf if timeout_s is None else timeout_s)

    def borrow(self) -> Borrowed:
        dialect = self._engine.dialect
        if (why := _why_cannot_join(self._engine)) is not None:
            raise NemconError("TICKET_REFUSED", why)
        try:
            connection = self._engine.connect()
        except exc.TimeoutError:
            detail = (
                "The pool had no free connection. A request with a ticket holds one until it ends: raise pool_size."
            )
            raise NemconError("OVERLOADED", detail) from None
        real: Any = connection.connection.dbapi_connection
        if self.vendor == "mysql":
            return _borrowed_on_mysql(connection, real)
        was_autocommit = has_autocommit(real) if self.is_sqlite else bool(real.autocommit)
        is_late = self.is_sqlite and begins_late(real)
        restore_mode = take_control(real) if self.is_sqlite else None
        if was_autocommit and not self.is_sqlite:
            level: Any = dialect.default_isolation_level
            connection.execution_options(isolation_level="READ COMMITTED" if level == "AUTOCOMMIT" else level)

        def release() -> bool:
            try:
                real.rollback()
                if restore_mode is not None:
                    restore_mode()
                # The rollback of a lost asyncpg connection raises nothing.
                is_alive = dialect.driver != "asyncpg" or not real.driver_connection.is_closed()
            except Exception:
                is_alive = False
            if not is_alive:
                _invalidate_lost(connection)
            connection.close()
            return is_alive

        # Neither asyncpg nor psycopg can prepare a text with several statements.
        threshold = getattr(connection.connection.driver_connection, "prepare_threshold", None)
        takes_several = dialect.driver not in ("asyncpg", "pysqlite") and threshold != 0
        return Borrowed(real, was_autocommit, release, takes_several, dict(connection.info), is_late)

    def scalar(self, query: str) -> Any:
        with self._engine.connect() as connection:
            return connection.exec_driver_sql(query).scalar()

    @contextmanager
    def connect_extra(self) -> Iterator[Any]:
        pool = self._engine.pool.recreate()
        try:
            with closing(pool.connect()) as connection:
                yield connection
        finally:
            pool.dispose()

    def connect_elsewhere(self, redirect: Redirect) -> tuple[Any, Callable[[], None]]:
        pooled = connect_redirected(self._engine, redirect)
        return pooled.dbapi_connection, pooled.close

    def is_in_plain_transaction(self) -> bool:
        return is_in_plain_transaction(self._engine.dialect)

    def holds_plain_connection(self) -> bool:
        return holds_plain_connection(self._engine.dialect)

    def run_blocking[T](self, work: Callable[[], T]) -> T:
        return private.block_on(in_own_thread(work)) if self.is_async else work()

    async def run_from_coroutine[T](self, work: Callable[[], T]) -> T:
        return await (private.in_greenlet(work) if self.is_async else in_own_thread(work))

    def sleep(self, seconds: float) -> None:
        if self.is_async:
            private.block_on(asyncio.sleep(seconds))
        else:
            super().sleep(seconds)

    def run_later(self, wait: Callable[[], Outcome], job: Callable[[Outcome], None]) -> None:
        async def run() -> None:
            try:
                await in_own_thread(functools.partial(job, await private.in_greenlet(wait)))
            finally:
                self.pending.discard(job)

        if self.is_async:
            self.pending.add(job)
            _spawn(run())
        else:
            super().run_later(wait, job)


def _borrowed_on_mysql(connection: Connection, real: Any) -> Borrowed:
    was_autocommit = bool(real.get_autocommit())
    info = dict(connection.info)

    def release() -> bool:
        try:
            if not connection.invalidated:
                real.rollback()
                real.autocommit(was_autocommit)
        except Exception:
            _invalidate_lost(connection)
        is_alive = not connection.invalidated
        connection.close()
        return is_alive

    # A connection that has died in the pool fails again at the first statement, after which the join tries another.
    with suppress(Exception):
        real.autocommit(True)
    return Borrowed(real, was_autocommit, release, False, info, discard=connection.invalidate)


def _invalidate_lost(connection: Connection) -> None:
    """SQLAlchemy renews its whole pool only when one of its own statements finds a connection lost."""
    with suppress(Exception):
        connection.exec_driver_sql("SELECT 1")
    connection.invalidate()


def _real(pooled: Any) -> Any:
    connection = getattr(pooled, "dbapi_connection", pooled)
    return connection.loan.connection() if isinstance(connection, StandIn) else pooled


def _set_mode(connection: Any, mode: str, value: Any) -> bool:
    if not isinstance(connection, StandIn):
        return False
    loan = connection.loan
    if mode == "isolation_level":
        loan.autocommit = value == "AUTOCOMMIT"
        loan.isolation = None if loan.autocommit else value.lower()
    elif mode == "readonly":
        loan.read_only = bool(value)
    return True

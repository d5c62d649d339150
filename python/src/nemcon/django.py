"""In a request with a ticket, `django.db.connections` gives each thread a stand-in for one joined connection."""

import asyncio
import functools
import inspect
from collections.abc import AsyncIterator, Callable
from contextlib import AbstractContextManager, closing, suppress
from typing import Any
from urllib.parse import quote

from asgiref.sync import async_to_sync, iscoroutinefunction, markcoroutinefunction, sync_to_async
from django.conf import settings
from django.core.exceptions import ImproperlyConfigured, RequestDataTooBig
from django.db import Error, connections
from django.db.backends.signals import connection_created
from django.db.models import QuerySet
from django.db.utils import load_backend
from django.http import HttpResponse, RawPostDataException

from ._adapters import django_private as private
from ._adapters.cannot_join import JOIN_EXPLICITLY, warn_cannot_join
from ._adapters.django_caches import follow_caches
from ._adapters.django_finished import close_response, mute_second_finished, send_finished
from ._adapters.django_sessions import SessionKeeper
from ._adapters.django_state import carried_state, note_plain_settings, plain_settings
from ._adapters.service import BlockingService
from ._calls.option import name_services
from ._core.context import Outcome, ReadOnlyCall, without_context, without_ticket
from ._core.exchange import TRANSACTION_HEADER, Exchange
from ._core.lazy import replayed
from ._core.source import Borrowed, Options, PoolSettings, Redirect, Source
from ._core.threads import follow_threads
from ._effects.hooks import Follower, Hook, follower_finders
from ._effects.pending_work import PROXY_WAIT_S, follow_response
from ._errors import MYSQL_DRIVERS, NemconError, failure_response
from ._requests import middleware as _middleware
from ._requests.keyed_middleware import incomplete, user_of
from ._requests.keyed_request import (
    Answer,
    KeyedRequest,
    Refusal,
    answer_atomically,
    fingerprint_of,
    is_atomic,
    is_keyed,
    too_large,
)
from ._requests.rendered_exceptions import noting
from ._routes.sqlite_driver import why_too_old
from ._scope.caller import Caller
from ._scope.dbapi import StandIn
from ._scope.loan import Loan
from ._scope.scope import Scope, current_scope
from ._scope.stand_ins import stand_in_for
from ._scope.unjoined import check_unjoined

__all__ = ["Middleware", "join", "metrics", "service"]


# The default of min_size in psycopg's pool.
POOL_SIZE = 4
# MySQL's error for a SET TRANSACTION that comes too late.
TRANSACTION_IN_PROGRESS = 1568


def join[T](ticket: str | None, work: Callable[[], T]) -> T:
    """Runs `work` as the ticket's part, for other transports."""

    def run() -> T:
        value = work()
        if ticket is not None and isinstance(value, QuerySet):
            # The query would otherwise run after the part, and miss its writes.
            len(value)
        return value

    return _middleware.join(_enlisted(), ticket, run)


def metrics() -> str:
    """This process's queue, waits and reruns, in Prometheus's text format."""
    return _enlisted().gate.metrics()


class Middleware:
    """It belongs first in MIDDLEWARE, so that the writes of other middleware join too."""

    sync_capable = True
    async_capable = True

    def __init__(self, get_response: Any) -> None:
        self._source = _enlisted()
        _warn_of_database(self._source.alias)
        self._get_response = get_response
        self._is_async = iscoroutinefunction(get_response)
        if self._is_async:
            markcoroutinefunction(self)

    def __call__(self, request: Any) -> Any:
        path = quote(request.path, errors="replace")
        exchange = Exchange(f"{request.method} {path}", request.META.get("HTTP_TRACEPARENT"))
        if self._is_async:
            return self._call_async(request, exchange)
        with exchange.serving():
            return _naming(exchange, self._serve(request))

    async def _call_async(self, request: Any, exchange: Exchange) -> Any:
        with exchange.serving():
            return _naming(exchange, await self._serve(request))

    def _serve(self, request: Any) -> Any:
        ticket = request.META.get("HTTP_NEMCON_TICKET")
        accept = _middleware.take_accept(request.META)
        if accept is not None:
            # Django caches this copy of META's headers.
            vars(request).pop("headers", None)
        header = _middleware.meta_header(request.META)
        refusal = _middleware.early_refusal(self._source, request.method, request.path, header)
        if refusal is not None:
            return sync_to_async(_response_of)(refusal) if self._is_async else _response_of(refusal)
        has_key = is_keyed(self._source, request.method, request.META.get("HTTP_IDEMPOTENCY_KEY"), ticket)
        call = _middleware.read_only_call(header)
        if call is None and (has_key or is_atomic(self._source, request, ticket)):
            if self._is_async:
                return self._own_async(request, has_key)
            if (response := self._own(request, has_key)) is not None:
                return response
        if ticket is not None:
            scope = Scope(self._source, Caller.of(header, accept))
            return (self._joined_async if self._is_async else self._joined)(scope, request, ticket)
        if self._is_async:
            return self._plain_async(request, call)
        with without_ticket(call):
            return self._plain(self._get_response(request), call)

    async def _plain_async(self, request: Any, call: ReadOnlyCall | None = None) -> Any:
        with without_ticket(call):
            return self._plain(await self._get_response(request), call)

    def _plain(self, response: Any, call: ReadOnlyCall | None) -> Any:
        if call is not None and call.refusal is not None:
            return _response_of(Answer(*failure_response(call.refusal)))
        if (self._source.options.strict or call) and response.streaming:
            wrap = _plain_async_chunks if response.is_async else _middleware.plain_chunks
            response.streaming_content = wrap(response.streaming_content, call)
        return response

    async def _joined_async(self, scope: Scope, request: Any, ticket: str | None) -> Any:
        await scope.await_place(ticket)
        try:
            return await sync_to_async(self._joined)(scope, request, ticket)
        finally:
            # After a cancellation the thread may never have opened the scope.
            if not scope.is_open:
                scope.free_place()

    def _joined(self, scope: Scope, request: Any, ticket: str | None) -> Any:
        response: Any = None
        body = b""
        context = request.META.get("HTTP_NEMCON_CONTEXT")
        url = self._source.url
        sessions = SessionKeeper.for_request(request) if context and url else None
        try:
            with scope.entered(ticket, lambda: scope.accepts(response.status_code, body)):
                try:
                    response, body = self._whole_response(scope, request)
                finally:
                    send_finished(scope, request)
            for name, value in scope.response_headers(response.status_code):
                response[name] = value
        except Exception:
            if scope.failure is None:
                raise
            response = _response_of(_middleware.failure_answer(scope, scope.failure))
        if url and sessions is not None and sessions.has_changed:
            follow_response(
                url, context, scope.transaction_id, functools.partial(_settle_apart, sessions, response.status_code)
            )
        if url and context and (done := scope.hooks_done):
            # Without a ticket the hooks precede the response, so the client's next request may rely on them.
            follow_response(
                url, context, scope.transaction_id, lambda fate: fate == "discarded" or done.wait(PROXY_WAIT_S)
            )
        response.close = functools.partial(close_response, response.close)
        return response

    def _whole_response(self, scope: Scope, request: Any) -> tuple[Any, bytes]:
        response = (async_to_sync(self._get_response) if self._is_async else self._get_response)(request)
        # Django REST framework renders exceptions within the view.
        scope.hides_failure |= getattr(response, "exception", None) is True
        return response, _read_stream(scope, response) if response.streaming else response.content

    async def _own_async(self, request: Any, has_key: bool) -> Any:
        """Django cancels a request whose caller has gone. This one goes on, so that a retry finds its response."""
        running = asyncio.ensure_future(sync_to_async(self._own)(request, has_key))
        try:
            response = await asyncio.shield(running)
        finally:
            await asyncio.wait([running])
        return await self._plain_async(request) if response is None else response

    def _own(self, request: Any, has_key: bool) -> Any:
        """Runs the request in a transaction that begins here. Returns None if it needs none after all."""
        # The writes of a SessionMiddleware that precedes nemcon's follow the decision.
        sessions = None if hasattr(request, "session") else SessionKeeper.for_request(request)
        scopes: list[Scope] = []

        def handle(scope: Scope, ticket: str) -> Answer:
            response: Any = None
            body = b""
            scopes.append(scope)
            with scope.entered(ticket, lambda: scope.accepts(response.status_code, body)):
                response, body = self._whole_response(scope, request)
            return Answer(response.status_code, list(response.items()), body, response)

        try:
            with without_context():
                user = has_key and user_of(self._source, request)
                if inspect.isawaitable(user):
                    user = async_to_sync(asyncio.wait_for)(user, None)
                if user is not False:
                    keyed = KeyedRequest(self._source, request.META["HTTP_IDEMPOTENCY_KEY"], user)
                    answer = keyed.answer(_fingerprint_of(keyed, request), handle)
                elif not has_key or is_atomic(self._source, request, None):
                    answer = answer_atomically(self._source, handle)
                else:
                    return None
        except Refusal as refusal:
            answer = refusal.answer
        if sessions is not None and sessions.has_changed:
            fate = "discarded" if answer.original is None else "committed" if scopes[-1].is_prepared else "aborted"
            with without_context():
                sessions.settle(fate, answer.status)
        return _response_of(answer) if answer.original is None else answer.original


def _naming(exchange: Exchange, response: Any) -> Any:
    if transaction := exchange.named_transaction():
        response[TRANSACTION_HEADER] = transaction
    return response


def _response_of(answer: Answer) -> HttpResponse:
    return HttpResponse(answer.body, status=answer.status, headers=dict(answer.headers))


def _settle_apart(sessions: SessionKeeper, status: int, fate: str) -> None:
    """Runs in a thread of its own, whose connections Django would never close."""
    try:
        sessions.settle(fate, status)
    finally:
        connections.close_all()


def _fingerprint_of(keyed: KeyedRequest, request: Any) -> str:
    meta = request.META
    length = int(meta.get("CONTENT_LENGTH") or 0)
    keyed.check_size(length)
    try:
        body = request.body
    except RequestDataTooBig:
        raise too_large() from None
    except RawPostDataException:
        raise incomplete() from None
    keyed.check_size(len(body))
    if len(body) < length:
        raise incomplete()
    query = meta.get("QUERY_STRING", "")
    return fingerprint_of(request.method, quote(request.path), query, meta.get("CONTENT_TYPE", ""), body)


async def _plain_async_chunks(chunks: AsyncIterator[bytes], call: ReadOnlyCall | None) -> AsyncIterator[bytes]:
    while True:
        with without_ticket(call):
            chunk = await anext(chunks, None)
        if chunk is None:
            return
        yield chunk


def _read_stream(scope: Scope, response: Any) -> bytes:
    """A generator may use the database, so it has to run before PREPARE."""
    chunks: list[bytes] = []

    def hold(chunk: bytes) -> None:
        scope.hold(chunk)
        chunks.append(chunk)

    async def read() -> None:
        async for chunk in response.streaming_content:
            hold(chunk)

    if response.is_async:
        async_to_sync(read)()
        response.streaming_content = replayed(chunks)
        return b"".join(chunks)
    try:
        for chunk in response.streaming_content:
            hold(chunk)
    except Exception:
        # A generator's `finally` would otherwise run when it is collected, outside the scope.
        private.close_streams(response)
        raise
    response.streaming_content = chunks
    return b"".join(chunks)


def _why_cannot_join(backend: Any) -> str | None:
    vendor = backend.vendor
    if vendor == "mysql" and (driver := private.driver_of(backend)) not in MYSQL_DRIVERS:
        return f"On MySQL nemcon.django needs mysqlclient or PyMySQL, and the driver is {driver}."
    if vendor in ("postgresql", "mysql"):
        return None
    if vendor == "sqlite":
        return why_too_old()
    return f"nemcon.django needs PostgreSQL, MySQL or SQLite, and the database is {vendor}. {JOIN_EXPLICITLY}"


@functools.cache
def _backend_of(engine: str) -> Any:
    """The backend's class, since a connection made at the start would be inherited by every task."""
    return load_backend(engine).DatabaseWrapper


def _warn_of_database(alias: str) -> None:
    # Django reports a wrong alias or backend at its first use.
    with suppress(KeyError, ImportError, ImproperlyConfigured):
        if (why := _why_cannot_join(_backend_of(connections.settings[alias]["ENGINE"]))) is not None:
            warn_cannot_join(why)


def _refuse_open_transaction(connection: Any) -> None:
    """On MySQL the join turns autocommit on, which would commit that transaction."""
    try:
        with connection.cursor() as cursor:
            cursor.execute("SET TRANSACTION READ WRITE")
    except Error as error:
        if error.args[:1] != (TRANSACTION_IN_PROGRESS,):
            raise
        raise NemconError("TICKET_REFUSED", "A ticket can't join within a transaction. End that first.") from None


class _AliasSource(Source):
    def __init__(self, database: str = "default", **options: Any) -> None:
        self.alias = database
        super().__init__(Options(**options))

    @property
    def vendor(self) -> str:
        return str(_backend_of(connections.settings[self.alias]["ENGINE"]).vendor)

    def _pool_option(self) -> Any:
        return settings.DATABASES.get(self.alias, {}).get("OPTIONS", {}).get("pool")

    def pool_settings(self) -> PoolSettings:
        option = self._pool_option()
        if not option:
            return PoolSettings()
        given = {} if option is True else option
        size = given.get("max_size") or given.get("min_size", POOL_SIZE)
        return PoolSettings(size, given.get("timeout", PoolSettings.timeout_s))

    def is_held_by_thread(self) -> bool:
        with without_context():
            return bool(self._pool_option()) and connections[self.alias].connection is not None

    def borrow(self) -> Borrowed:
        own = connections[self.alias]
        if (why := _why_cannot_join(own)) is not None:
            raise NemconError("TICKET_REFUSED", why)
        if private.is_in_atomic_block(own):
            raise NemconError("TICKET_REFUSED", "A ticket can't join within atomic(). Put nemcon's middleware first.")
        is_from_pool = bool(self._pool_option()) and own.connection is None
        try:
            was_autocommit = own.get_autocommit()
            if own.vendor == "mysql" and not was_autocommit:
                _refuse_open_transaction(own)
            own.set_autocommit(own.vendor == "mysql")
        except NemconError:
            raise
        except Exception as error:
            if type(error.__cause__).__name__ != "PoolTimeout":
                # Outside a request nothing else replaces a lost connection.
                own.close_if_unusable_or_obsolete()
                raise
            raise NemconError("OVERLOADED", "The pool had no free connection. Raise its max_size.") from None
        # Code in `outside()` gets another connection meanwhile.
        del connections[self.alias]
        vars(connections[self.alias]).update(private.added_state(own))

        def release() -> bool:
            with suppress(Exception):
                connections[self.alias].close()
            connections[self.alias] = own
            if own.connection is None:
                return False
            try:
                own.rollback()
                own.set_autocommit(was_autocommit)
                if is_from_pool:
                    # Django would keep the connection until its request ends, and the place's next holder needs it.
                    own.close()
            except Exception:
                with suppress(Exception):
                    own.close()
                return False
            return True

        def discard() -> None:
            with suppress(Exception):
                own.close()

        takes_several = own.vendor == "postgresql" and getattr(own.connection, "prepare_threshold", None) != 0
        info = {"wrappers": private.execute_wrappers(own), "server": private.server_facts(own)}
        return Borrowed(own.connection, was_autocommit, release, takes_several, info, discard=discard)

    def scalar(self, query: str) -> Any:
        own = connections[self.alias]
        was_closed = own.connection is None
        try:
            with own.cursor() as cursor:
                cursor.execute(query)
                return cursor.fetchone()[0]
        except Exception:
            own.close()
            raise
        finally:
            if was_closed:
                own.close()

    def connect_extra(self) -> AbstractContextManager[Any]:
        return closing(private.connect_without_pool(connections[self.alias]))

    def connect_elsewhere(self, redirect: Redirect) -> tuple[Any, Callable[[], None]]:
        connection = private.connect_without_pool(connections[self.alias], lambda given: redirect(given, "psycopg"))
        return connection, connection.close

    def carried_settings(self, of_functions: list[str]) -> list[str]:
        return [*plain_settings, *of_functions] if self.vendor == "postgresql" else []

    def carried_state(self, at_join: dict[str, str]) -> AbstractContextManager[None]:
        return carried_state(self.alias, at_join)

    def end_thread(self) -> None:
        connections.close_all()

    def is_in_plain_transaction(self) -> bool:
        with without_context():
            return private.is_in_atomic_block(connections[self.alias])


@functools.cache
def _joined_class(backend: Any) -> Any:
    class Joined(private.OverStandIn, backend):  # type: ignore[misc]
        """Django's own logic for atomic blocks runs unchanged, over a stand-in."""

        nemcon_scope: Scope

        def connect(self) -> None:
            loan = Loan(self.nemcon_scope)
            self.attach(stand_in_for(loan), loan.autocommit)
            # Applications set the request's tenant here, which was not yet known at the join. On SQLite they set
            # pragmas, which the real connection has already, and which may fail within a transaction.
            if not self.nemcon_scope.source.is_sqlite:
                connection_created.send(sender=backend, connection=self)

        def copy(self, alias: str | None = None) -> Any:
            other = super().copy(alias)
            other.nemcon_scope = self.nemcon_scope
            return other

        def after_close(self) -> None:
            if not self.nemcon_scope.is_open:
                # Late work has used the thread's ordinary connection.
                with without_context():
                    connections[self.alias].close()

        def on_commit(self, func: Any, robust: bool = False) -> None:
            # Django itself drops the hooks of a block that rolls back.
            defer = functools.partial(self.nemcon_scope.add_hook, "committed", func, follows_rollbacks=False)
            super().on_commit(defer if callable(func) else func, robust)

    return Joined


@functools.cache
def _enlisted() -> _AliasSource:
    private.check()
    source = _AliasSource(**getattr(settings, "NEMCON", {}))
    name_services(source.options.services)
    handler = type(connections)
    ordinary = handler.__getitem__

    def choose(self: Any, alias: str) -> Any:
        own = ordinary(self, alias)
        scope = current_scope()
        if scope is None or scope.source is not source or alias != source.alias or self is not connections:
            return own
        if isinstance(own, private.OverStandIn):
            # The application has passed it on from another thread.
            return own
        joined = getattr(scope.per_thread, "connection", None)
        if joined is None:
            joined = scope.per_thread.connection = _joined_class(own.__class__)(own.settings_dict, alias)
            joined.nemcon_scope = scope
            vars(joined).update(private.added_state(own), **scope.part.route.database.info["server"])
            private.execute_wrappers(joined).extend(scope.part.route.database.info["wrappers"])
        return joined

    def watch(connection: Any, **_: Any) -> None:
        if _check not in private.execute_wrappers(connection):
            private.execute_wrappers(connection).insert(0, _check)

    handler.__getitem__ = choose
    private.around_rendered_exceptions(noting)
    connection_created.connect(watch, weak=False)
    for connection in connections.all(initialized_only=True):
        watch(connection)
    follow_threads()
    follow_caches()
    mute_second_finished()
    return source


def _followers() -> list[Follower]:
    """A management command has loaded no middleware, so this does not depend on the source."""
    alias = getattr(settings, "NEMCON", {}).get("database", "default") if settings.configured else None
    if alias is None or not private.is_in_atomic_block(connections[alias]):
        return []

    def follow(outcome: Outcome, hook: Hook) -> bool:
        """Django has no hook for a rollback."""
        if outcome == "committed":
            connections[alias].on_commit(hook)
        return outcome == "committed"

    return [follow]


follower_finders.append(_followers)
service = BlockingService(_enlisted)


def _check(execute: Any, sql: Any, parameters: Any, many: bool, context: Any) -> Any:
    source, connection = _enlisted(), context["connection"]
    if not isinstance(connection.connection, StandIn):
        enlisted = source if connection.alias == source.alias else None
        if enlisted is not None and connection.vendor == "postgresql":
            note_plain_settings(connection, sql, None if many else parameters)
        check_unjoined(enlisted, sql, connection.connection, connection.vendor, connection)
    return execute(sql, parameters, many, context)

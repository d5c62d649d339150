"""Interceptors by which a server of grpcio joins its callers' transactions (docs/use/calls.md)."""

import importlib
import inspect
from collections.abc import Awaitable, Callable
from contextlib import suppress
from http import HTTPStatus
from typing import Any, NoReturn

import grpc

from ._adapters.service import BlockingService
from ._calls.grpc_status import PUSHBACK_TRAILER, REPEAT_TRAILER, http_status_of
from ._core.context import without_ticket
from ._core.lazy import finished
from ._errors import FAILURE_HEADER, PROBE_TICKET, TICKET_HEADER, NemconError, UnknownTicket, failure_response
from ._requests.middleware import refusal_without_ticket
from ._scope.caller import Caller
from ._scope.scope import Scope

__all__ = ["AioInterceptor", "Interceptor"]

# An interceptor covers a whole server, and these calls write nothing.
PROBES = ("/grpc.health.", "/grpc.reflection.")
CODES = {
    HTTPStatus.BAD_REQUEST: grpc.StatusCode.INVALID_ARGUMENT,
    HTTPStatus.FORBIDDEN: grpc.StatusCode.PERMISSION_DENIED,
}


class Interceptor(grpc.ServerInterceptor):  # type: ignore[misc]
    """For `grpc.server`. It comes first, so that the handlers that other interceptors wrap join too."""

    def __init__(self, service: BlockingService) -> None:
        service._require_sync("AioInterceptor")
        self._service = service

    def intercept_service(self, continuation: Callable[[Any], Any], handler_call_details: Any) -> Any:
        handler = continuation(handler_call_details)
        return handler and _ServedCall(self._service, handler, handler_call_details).handler()


class AioInterceptor(grpc.aio.ServerInterceptor):  # type: ignore[misc]
    """For `grpc.aio.server`, with a service of SQLAlchemy."""

    def __init__(self, service: BlockingService) -> None:
        if not hasattr(service, "join_async"):
            raise NemconError("INVALID_REQUEST", "Django's connections belong to threads. Use grpc.server.")
        self._service = service

    async def intercept_service(self, continuation: Callable[[Any], Awaitable[Any]], handler_call_details: Any) -> Any:
        handler = await continuation(handler_call_details)
        return handler and _ServedCall(self._service, handler, handler_call_details).handler()


class _Aborted(Exception):
    """Ends a handler that has called `abort`."""


class _HeldContext:
    """A handler's context. An aio server would send the status of `abort` at once, before the part has ended."""

    def __init__(self, context: Any) -> None:
        self._context = context
        self.held_code = grpc.StatusCode.OK
        # The details of `abort`, or None if the handler has not called it.
        self.abort_details: str | None = None
        self._trailers: tuple[Any, ...] = ()

    def __getattr__(self, name: str) -> Any:
        return getattr(self._context, name)

    def set_code(self, code: Any) -> None:
        self.held_code = code
        self._context.set_code(code)

    def set_trailing_metadata(self, trailing_metadata: Any) -> None:
        self._trailers = tuple(trailing_metadata or ())
        self._context.set_trailing_metadata(self._trailers)

    def end(self, scope: Scope) -> None:
        if added := _trailers_of(scope):
            self.set_trailing_metadata([*self._trailers, *added])
        if scope.is_prepared:
            self._forbid_retry()

    def _forbid_retry(self) -> None:
        """Prepared work has used its ticket up, so a retry with that ticket could only abort the transaction."""
        if self.held_code != grpc.StatusCode.OK:
            kept = [each for each in self._trailers if each[0] != PUSHBACK_TRAILER]
            self.set_trailing_metadata([*kept, (PUSHBACK_TRAILER, "-1")])

    def abort(self, code: Any, details: str = "", trailing_metadata: Any = ()) -> NoReturn:
        self.set_code(grpc.StatusCode.UNKNOWN if code == grpc.StatusCode.OK else code)
        self.abort_details = details
        if trailing_metadata:
            self.set_trailing_metadata(trailing_metadata)
        raise _Aborted

    def abort_with_status(self, status: Any) -> NoReturn:
        self.abort(status.code, status.details, status.trailing_metadata)


class _ServedCall:
    def __init__(self, service: BlockingService, handler: Any, details: Any) -> None:
        self._source = service._source
        self._handler = handler
        self._path: str = details.method
        self._metadata = dict(iter(details.invocation_metadata or ()))
        self._ticket: str | None = self._metadata.get(TICKET_HEADER.lower())
        self._reply: Any = None

    def handler(self) -> Any:
        given = self._handler
        if self._ticket == PROBE_TICKET:
            # A probe has no message, for which a unary handler would wait.
            return grpc.stream_unary_rpc_method_handler(self._refuse_probe)
        joins = self._ticket is not None
        if given.request_streaming or given.response_streaming:
            return grpc.stream_unary_rpc_method_handler(self._refuse_stream) if joins else given
        is_exempt = self._path.startswith(PROBES)
        if not is_exempt and (refusal := refusal_without_ticket(self._source, self._path, self._metadata.get)):
            return grpc.stream_unary_rpc_method_handler(lambda _, context: self._abort(context, refusal))
        if inspect.iscoroutinefunction(given.unary_unary):
            serve = self._joined_async if joins else self._plain_async
        else:
            serve = self._joined if joins else self._plain
        return grpc.unary_unary_rpc_method_handler(serve, given.request_deserializer, given.response_serializer)

    def _plain(self, request: Any, context: Any) -> Any:
        with without_ticket():
            return self._handler.unary_unary(request, context)

    async def _plain_async(self, request: Any, context: Any) -> Any:
        with without_ticket():
            return await self._handler.unary_unary(request, context)

    def _refuse_probe(self, requests: Any, context: Any) -> None:
        self._abort(context, UnknownTicket("TICKET_REFUSED", "This is no ticket."))

    def _refuse_stream(self, requests: Any, context: Any) -> None:
        detail = f"{self._path} is a stream, and only unary calls can join a transaction."
        self._abort(context, NemconError("INVALID_REQUEST", detail))

    def _joined(self, request: Any, context: Any) -> Any:
        scope = self._new_scope()
        held = _HeldContext(context)
        if self._source.is_async:
            scope.refuse(f"{self._path} needs an async handler, since the engine is async.")
        context.add_callback(lambda: scope.fail(NemconError("NOT_ACTIVE", "The caller has cancelled its call.")))
        try:
            with scope.entered(self._ticket, lambda: self._prepares(scope, held)), suppress(_Aborted):
                self._reply = finished(self._handler.unary_unary(request, held))
        except Exception:
            if scope.failure is None:
                raise
            return self._abort(context, scope.failure, *_trailers_of(scope))
        held.end(scope)
        return self._reply if held.abort_details is None else context.abort(held.held_code, held.abort_details)

    async def _joined_async(self, request: Any, context: Any) -> Any:
        # A service with Django may lack SQLAlchemy.
        from .sqlalchemy import _entered

        scope = self._new_scope()
        held = _HeldContext(context)
        try:
            async with _entered(scope, self._ticket, lambda: self._prepares(scope, held)):
                with suppress(_Aborted):
                    self._reply = await self._handler.unary_unary(request, held)
        except Exception:
            if scope.failure is None:
                raise
            return await self._abort(context, scope.failure, *_trailers_of(scope))
        held.end(scope)
        return self._reply if held.abort_details is None else await context.abort(held.held_code, held.abort_details)

    def _new_scope(self) -> Scope:
        return Scope(self._source, Caller.of(self._metadata.get, self._metadata.get("nemcon-accept")))

    def _prepares(self, scope: Scope, held: _HeldContext) -> bool:
        body = b"" if self._source.options.rollback_if is None else _body_of(self._reply)
        return scope.accepts(http_status_of(held.held_code), body)

    def _abort(self, context: Any, failure: NemconError, *more: tuple[str, str]) -> Any:
        status, _, text = failure_response(failure)
        trailers = [(FAILURE_HEADER.lower(), text.decode()), *more]
        if failure.reason == "TICKET_REFUSED" and "grpc-previous-rpc-attempts" in self._metadata:
            trailers.append((REPEAT_TRAILER, "1"))
        context.set_trailing_metadata(tuple(trailers))
        return context.abort(CODES.get(status, grpc.StatusCode.INTERNAL), text.decode())


def _trailers_of(scope: Scope) -> list[tuple[str, str]]:
    return [(name.lower(), value) for name, value in scope.response_headers(500)]


def _body_of(reply: Any) -> bytes:
    """The option `rollback_if` gets a message of protobuf as JSON. grpcio does not depend on that package."""
    if hasattr(reply, "DESCRIPTOR"):
        reply = importlib.import_module("google.protobuf.json_format").MessageToJson(reply)
    if reply is None:
        return b"null"
    return reply if isinstance(reply, bytes) else str(reply).encode()

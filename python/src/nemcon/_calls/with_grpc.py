"""Tickets for grpcio. The patch lies below all stubs, since a channel without an interceptor could not be noticed."""

import copy
import re
from collections.abc import Callable
from typing import Any

import grpc
from grpc import _channel
from grpc.aio import _channel as _aio_channel

from .._core.context import bind, place, within, without_context
from .._core.patch import replacing, require_members
from .._scope.scope import current_scope
from .call import FAILURE, Answer, Call
from .grpc_status import REPEAT_TRAILER, http_status_of
from .marks import CONTEXT_HEADER, mark_of, note_answer
from .services import call_to, is_in_transaction

TESTED = "1.86"
STREAM = "it is a stream, and only unary calls can join a transaction. Call it in nemcon.outside()."
STREAMS = ("UnaryStream", "StreamUnary", "StreamStream")
# A connection that breaks during a call is UNAVAILABLE too, and only its text tells it from a callee that is down.
DROPPED = re.compile(r"Socket closed|Stream removed|recvmsg")


def intercept() -> None:
    require_members("grpcio", TESTED, {"_channel._UnaryUnaryMultiCallable._target": _channel})
    # Only `with_call` gives the trailers of a call that succeeds.
    with_call = _channel._UnaryUnaryMultiCallable.with_call
    _patch(_channel._UnaryUnaryMultiCallable, "__call__", lambda *given: _blocking(*given)[0], with_call)
    _patch(_channel._UnaryUnaryMultiCallable, "with_call", _blocking)
    _patch(_channel._UnaryUnaryMultiCallable, "future", _future)
    for kind in (*STREAMS, "SingleThreadedUnaryStream"):
        _patch(getattr(_channel, f"_{kind}MultiCallable"), "__call__", _stream)
    _patch(_channel._StreamUnaryMultiCallable, "with_call", _stream)
    _patch(_channel._StreamUnaryMultiCallable, "future", _stream)
    _patch(_aio_channel.UnaryUnaryMultiCallable, "__call__", _unary_async)
    for kind in STREAMS:
        _patch(getattr(_aio_channel, f"{kind}MultiCallable"), "__call__", _stream)


def _patch(methods: Any, name: str, in_transaction: Callable[..., Any], instead: Any = None) -> None:
    plain = getattr(methods, name)

    @replacing(methods, name)
    def patched(method: Any, *args: Any, **options: Any) -> Any:
        if place.get() is None:
            return plain(method, *args, **options)
        options.update(
            zip(("timeout", "metadata", "credentials", "wait_for_ready", "compression"), args[1:], strict=False)
        )
        options = _marked(method, options)
        if not is_in_transaction():
            return plain(method, *args[:1], **options)
        return in_transaction(method, options, lambda own, given: (instead or plain)(own, *args[:1], **given))


Invoke = Callable[[Any, dict[str, Any]], Any]


def _urls_of(method: Any) -> list[str]:
    """A target is `host:port`, which may follow `dns:` or `dns://server/`, or `ipv4:` with a list of addresses."""
    if hasattr(method, "_target"):
        target = method._target
    else:
        require_members("grpcio", TESTED, {"MultiCallable._channel.target": method})
        target = method._channel.target
    addresses = re.sub(r"^(\w+://[^/]*/|(dns|ipv4|ipv6):)", "", target.decode()).split(",")
    return [f"grpc://{address}{method._method.decode()}" for address in addresses]


def _call_of(method: Any, metadata: Any) -> Call | None:
    return next(filter(None, (call_to("", url, metadata or ()) for url in _urls_of(method))), None)


def _marked(method: Any, options: dict[str, Any]) -> dict[str, Any]:
    given = tuple(options.get("metadata") or ())
    mark = next(filter(None, (mark_of("", url, given) for url in _urls_of(method))), None)
    if mark is None:
        return options
    return {**options, "metadata": (*(each for each in given if each[0] != CONTEXT_HEADER), (CONTEXT_HEADER, mark))}


def _as_stream(method: Any, kind: Any) -> Any:
    """A probe opens the call and sends no message, so that no handler of a unary method can run."""
    stream = object.__new__(kind)
    for name in (*getattr(method, "__dict__", ()), *getattr(method, "__slots__", ())):
        if hasattr(method, name):
            setattr(stream, name, getattr(method, name))
    return stream


def _probe(method: Any, call: Call, options: dict[str, Any]) -> Any:
    given = {name: value for name, value in _with_ticket(call, options).items() if name != "request"}
    with within(None):
        return _as_stream(method, _channel._StreamUnaryMultiCallable).future(iter(()), **given)


def _with_ticket(call: Call, options: dict[str, Any]) -> dict[str, Any]:
    return {
        **options,
        "metadata": call.headers(options.get("metadata") or ()),
        "timeout": call.timeout(options.get("timeout")),
    }


def _answer(code: Any, details: str | None, trailers: Any) -> Answer:
    if code == grpc.StatusCode.UNAVAILABLE and DROPPED.match(details or ""):
        return Answer(500, {})
    by_name = dict(iter(trailers or ()))
    # A server in Go can't add a trailer to its answer to a probe.
    if (details or "").startswith("TICKET_REFUSED"):
        by_name.setdefault(FAILURE, details)
    headers = {FAILURE: by_name[FAILURE]} if FAILURE in by_name else {}
    return Answer(http_status_of(code), headers, REPEAT_TRAILER in by_name)


def _answer_of(ended: Any) -> Answer:
    return _answer(ended.code(), ended.details(), ended.trailing_metadata())


def _note_unnamed(metadata: Any, answer: Answer) -> None:
    note_answer(dict(iter(metadata or ())).get(CONTEXT_HEADER), answer.headers.get(FAILURE))


def _blocking(method: Any, options: dict[str, Any], invoke: Invoke) -> Any:
    call = _call_of(method, options.get("metadata"))
    if call is None:
        try:
            return invoke(method, options)
        except grpc.RpcError as error:
            _note_unnamed(options.get("metadata"), _answer_of(error))
            raise

    def send() -> Any:
        try:
            return invoke(method, _with_ticket(call, options))
        except grpc.RpcError as error:
            return error

    def answer_of(ended: Any) -> Answer:
        return _answer_of(ended if isinstance(ended, grpc.RpcError) else ended[1])

    result = call.run(send, lambda: _probe(method, call, options), answer_of)
    if isinstance(result, grpc.RpcError):
        raise result
    return result


def _future(method: Any, options: dict[str, Any], invoke: Invoke) -> Any:
    call = _call_of(method, options.get("metadata"))

    def send() -> Any:
        # A thread that the channel starts now goes on to run the callbacks of other requests.
        with within(None):
            return invoke(method, options if call is None else _with_ticket(call, options))

    future = send() if call is None else call.start(send, lambda: _probe(method, call, options), _answer_of)
    add = future.add_done_callback
    if call is not None:
        add(lambda ended: call.finish(_answer_of(ended)))
    elif scope := current_scope():
        # A callback may run only after the application has caught the error, and has ended its work.
        scope.calls.last_checks.append(
            bind(lambda: _note_unnamed(options.get("metadata"), _answer_of(future)) if future.done() else None)
        )
    future.add_done_callback = lambda callback: add(bind(callback))
    return future


def _stream(method: Any, options: dict[str, Any], invoke: Invoke) -> Any:
    if isinstance(call := _call_of(method, options.get("metadata")), Call):
        call.refuse(STREAM)
    return invoke(method, options)


def _unary_async(method: Any, options: dict[str, Any], invoke: Invoke) -> Any:
    if _call_of(method, options.get("metadata")) is None and current_scope() is None:
        return invoke(method, options)
    # As the last interceptor it gives a ticket to each try of an interceptor that retries.
    own = copy.copy(method)
    own._interceptors = [*(method._interceptors or ()), _TicketInterceptor(method)]
    return invoke(own, options)


class _TicketInterceptor:
    def __init__(self, method: Any) -> None:
        self._method = method

    async def intercept_unary_unary(self, continuation: Any, details: Any, request: Any) -> Any:
        call = _call_of(self._method, details.metadata)
        if call is None:
            sent, answer = await _ended(await continuation(details, request))
            _note_unnamed(details.metadata, answer)
            return sent

        async def send() -> tuple[Any, Answer]:
            metadata = grpc.aio.Metadata(*call.headers(details.metadata or ()))
            own = grpc.aio.ClientCallDetails(
                details.method, call.timeout(details.timeout), metadata, details.credentials, details.wait_for_ready
            )
            return await _ended(await continuation(own, request))

        async def probe() -> tuple[Any, Answer]:
            stream = _as_stream(self._method, _aio_channel.StreamUnaryMultiCallable)
            stream._interceptors = None
            options = {
                name: getattr(details, name) for name in ("timeout", "metadata", "credentials", "wait_for_ready")
            }
            with without_context():
                return await _ended(stream(iter(()), **_with_ticket(call, options)))

        return await call.run_async(send, probe)


async def _ended(sent: Any) -> tuple[Any, Answer]:
    try:
        return sent, _answer(await sent.code(), await sent.details(), await sent.trailing_metadata())
    except BaseException:
        sent.cancel()
        raise

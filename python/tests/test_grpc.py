"""Servers and clients of grpcio, with and without asyncio (docs/use/calls.md)."""

import asyncio
import json
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from queue import Queue
from types import SimpleNamespace
from typing import Any

import grpc
import pytest
import sqlalchemy
from grpc import StatusCode
from grpclib.client import Channel, UnaryUnaryMethod
from sqlalchemy.util import greenlet_spawn
from stacks import NEVER_S, Alchemy, Django, Regret, drop_proofs, sell, sold, url_for

import nemcon
from nemcon._calls.services import named_services
from nemcon.grpc import AioInterceptor, Interceptor
from nemcon.sqlalchemy import enlist

SELL = "/shop.Shop/Sell"
DIRECT = [("grpc.enable_http_proxy", 0)]
CODEC: Any = SimpleNamespace(__content_subtype__="proto", encode=lambda text, _: text, decode=lambda text, _: text)


class Shop:
    """Its handler sells the request's text, and then runs the next of `steps` with the call's context."""

    def __init__(self, kind: str) -> None:
        self.steps: list[Callable[[Any], object]] = []
        # A gateway before the service answers with these codes first.
        self.refusals: list[Any] = []
        self.stop: Callable[[], object]
        self.stack = Alchemy("asyncpg") if kind == "aio" else Django("wsgi")
        if kind == "aio":
            loop = asyncio.new_event_loop()
            threading.Thread(target=loop.run_forever, daemon=True).start()
            server = asyncio.run_coroutine_threadsafe(self._serve_async(), loop).result()
            self.stop = lambda: asyncio.run_coroutine_threadsafe(server.stop(None), loop).result()
        else:
            gateway = SimpleNamespace(intercept_service=lambda onward, details: self._refusal() or onward(details))
            server = grpc.server(ThreadPoolExecutor(2), interceptors=[gateway, Interceptor(self.stack.service)])
            self._start(server, self._sell)
            self.stop = lambda: server.stop(None).wait()
        self.channel = grpc.insecure_channel(f"dns:///{self.address}", DIRECT)
        self.sell = self.channel.unary_unary(SELL)
        self.engine = sqlalchemy.create_engine(url_for("psycopg"))
        self.caller = enlist(self.engine, participant="stock", services={f"grpc://{self.address}/shop.Shop": "stock"})

    def _refusal(self) -> Any:
        def refuse(_: object, context: Any) -> bytes:
            context.set_code(self.refusals.pop())
            return b""

        # A probe has no message.
        return grpc.stream_unary_rpc_method_handler(refuse) if self.refusals else None

    def _start(self, server: Any, handle: Any) -> Any:
        methods = {
            "Sell": grpc.unary_unary_rpc_method_handler(handle),
            "List": grpc.unary_stream_rpc_method_handler(lambda *_: iter([b"listed"])),
        }
        for name in ("shop.Shop", "grpc.health.v1.Health"):
            server.add_generic_rpc_handlers([grpc.method_handlers_generic_handler(name, methods)])
        self.address = f"127.0.0.1:{server.add_insecure_port('127.0.0.1:0')}"
        return server.start()

    async def _serve_async(self) -> Any:
        async def handle(request: bytes, context: Any) -> bytes:
            return await greenlet_spawn(self._sell, request, context)

        refusal = self._refusal

        class Gateway(grpc.aio.ServerInterceptor):  # type: ignore[misc]
            async def intercept_service(self, onward: Any, details: Any) -> Any:
                return refusal() or await onward(details)

        server = grpc.aio.server(interceptors=[Gateway(), AioInterceptor(self.stack.service)])
        await self._start(server, handle)
        return server

    def _sell(self, request: bytes, context: Any) -> bytes:
        self.stack.auto(sell(request.decode()))
        if self.steps:
            self.steps.pop(0)(context)
        return request

    def call(self, style: str, text: bytes, **headers: str) -> Any:
        metadata = [(name.replace("_", "-"), value) for name, value in headers.items()]

        async def call_async() -> Any:
            async with grpc.aio.insecure_channel(self.address, DIRECT) as channel:
                return await channel.unary_unary(SELL)(text, metadata=metadata)

        async def by_grpclib() -> Any:
            host, port = self.address.split(":")
            async with Channel(host, int(port), codec=CODEC) as channel:
                return await UnaryUnaryMethod(channel, SELL, bytes, bytes)(text, metadata=metadata)

        if style in ("aio", "grpclib"):
            return asyncio.run(call_async() if style == "aio" else by_grpclib())
        if style == "future":
            return self.sell.future(text, metadata=metadata).result()
        return self.sell(text, NEVER_S, metadata)


@pytest.fixture(scope="module", params=["threads", "aio"])
def served(request: Any) -> Iterator[Shop]:
    shop = Shop(request.param)
    yield shop
    named_services.clear()
    shop.channel.close()
    shop.stop()
    shop.engine.dispose()


@pytest.fixture
def shop(served: Shop) -> Shop:
    served.stack.configure()
    return served


def code_of(call: Callable[[], Any]) -> Any:
    try:
        return call()
    except grpc.RpcError as error:
        return error.code()


def regret(_: object) -> None:
    raise Regret


@pytest.mark.parametrize("style", ["blocking", "future", "aio"])
def test_a_call_follows_its_transaction_and_a_conflict_is_retried(shop: Shop, style: str) -> None:
    with pytest.raises(Regret):
        shop.caller.atomic(lambda: regret(shop.call(style, b"a")))
    shop.steps = [lambda _: shop.stack.auto("DO $$ BEGIN RAISE SQLSTATE '40001'; END $$")]
    assert shop.caller.atomic(lambda: shop.call(style, b"b"), attempts=2) == b"b"
    shop.steps = [regret]
    with pytest.raises(nemcon.TransactionAborted, match="answered 500"):
        shop.caller.atomic(lambda: code_of(lambda: shop.call(style, b"c")))
    assert (shop.call(style, b"plain"), sold()) == (b"plain", ["b", "plain"])


def test_grpclib_is_refused_unless_it_is_invited(shop: Shop) -> None:
    with pytest.raises(nemcon.NemconError, match="sent by grpclib"):
        shop.caller.atomic(lambda: shop.call("grpclib", b"a"))
    assert sold() == []
    shop.caller.transact(
        lambda tx: tx.on("stock").invite(lambda ticket: shop.call("grpclib", b"a", nemcon_ticket=ticket))
    )
    assert sold() == ["a"]


@pytest.mark.parametrize("style", ["blocking", "future", "aio", "grpclib"])
def test_the_refusal_of_an_unnamed_call_aborts_even_if_it_is_caught(shop: Shop, style: str, monkeypatch: Any) -> None:
    def work() -> None:
        with shop.engine.begin() as connection:
            connection.exec_driver_sql(sell("order"))
        with suppress(Exception):
            shop.call(style, b"a")

    monkeypatch.setattr("nemcon._calls.services.named_services", {})
    with pytest.raises(nemcon.NemconError, match="Name its address in services"):
        shop.caller.atomic(work)
    assert sold() == []
    # Another program's failure is none of the transaction's.
    shop.refusals = [StatusCode.INTERNAL]
    shop.caller.atomic(work)
    assert sold() == ["order"]


@pytest.mark.parametrize("style", ["blocking", "future", "aio"])
def test_a_failing_code_aborts_unless_it_is_accepted(shop: Shop, style: str) -> None:
    def work(**headers: str) -> Any:
        shop.steps = [lambda context: context.abort(StatusCode.ALREADY_EXISTS, "no")]
        return code_of(lambda: shop.call(style, b"a", **headers))

    with pytest.raises(nemcon.NemconError, match=r"Sell answered 409.*Nemcon-Accept: 409"):
        shop.caller.atomic(work)
    assert sold() == []
    assert (shop.caller.atomic(lambda: work(nemcon_accept="409")), sold()) == (StatusCode.ALREADY_EXISTS, ["a"])


@pytest.mark.parametrize("style", ["blocking", "future", "aio"])
def test_a_server_proves_that_it_joins_before_it_gets_a_message(shop: Shop, style: str) -> None:
    drop_proofs()
    shop.refusals = [StatusCode.OK]
    with pytest.raises(nemcon.TransactionAborted, match="answered 200 to a probe"):
        shop.caller.atomic(lambda: shop.call(style, b"a"))
    assert (shop.caller.atomic(lambda: shop.call(style, b"b")), sold()) == (b"b", ["b"])


def test_only_the_codes_of_a_4xx_prepare(shop: Shop) -> None:
    def careless(step: Callable[[Any], object], text: bytes = b"a") -> Any:
        heard = []

        def call(ticket: str) -> None:
            heard.append(code_of(lambda: shop.sell(text, metadata=[("nemcon-ticket", ticket)])))

        shop.steps = [step]
        with suppress(nemcon.TransactionAborted):
            nemcon.transact(lambda tx: tx.on("stock").invite(call))
        return [*heard, *sold()]

    shop.stack.configure(rollback_if=lambda response: response.body == "bad")
    assert careless(lambda context: context.abort(StatusCode.NOT_FOUND, "no")) == [StatusCode.NOT_FOUND, "a"]
    assert careless(lambda context: context.abort(StatusCode.DATA_LOSS, "no")) == [StatusCode.DATA_LOSS]
    assert careless(lambda context: context.set_code(StatusCode.UNAVAILABLE)) == [StatusCode.UNAVAILABLE]
    assert careless(str, b"bad") == [b"bad"]


def test_a_future_is_waited_for_and_its_cancellation_aborts(shop: Shop) -> None:
    shop.caller.atomic(lambda: bool(shop.sell.future(b"a")))
    arrived = threading.Event()
    aborted = threading.Event()

    def stall(_: object) -> None:
        arrived.set()
        shop.stack.wait(aborted)

    def cancel() -> None:
        future = shop.sell.future(b"b")
        arrived.wait(NEVER_S)
        future.cancel()

    shop.steps = [stall]
    with pytest.raises(nemcon.TransactionAborted, match="Sell answered 500"):
        shop.caller.atomic(cancel)
    aborted.set()
    assert sold() == ["a"]


def test_the_callback_of_a_future_runs_in_its_own_transaction(shop: Shop) -> None:
    added = threading.Event()
    heard: Queue[str | None] = Queue()

    def work(tx: nemcon.Transaction) -> bool:
        with nemcon.outside():
            earlier = shop.sell.future(b"a")
        shop.sell.future(b"b").add_done_callback(lambda _: heard.put(nemcon.transaction_id()))
        added.set()
        earlier.result()
        return heard.get() == tx.id

    shop.steps = [lambda _: shop.stack.wait(added)] * 2
    assert (shop.caller.transact(work), sold()) == (True, ["a", "b"])


def test_streams_are_refused_on_both_sides(shop: Shop) -> None:
    stream = shop.channel.unary_stream("/shop.Shop/List")
    with pytest.raises(nemcon.NemconError, match="is a stream"):
        shop.caller.atomic(lambda: list(stream(b"")))
    with pytest.raises(grpc.RpcError, match="is a stream"):
        list(stream(b"", metadata=[("nemcon-ticket", "any")]))

    def outside() -> list[bytes]:
        with nemcon.outside():
            return list(stream(b""))

    assert shop.caller.atomic(outside) == [b"listed"]


def test_a_closed_service_takes_a_call_with_a_ticket_from_outside_or_for_its_health(shop: Shop) -> None:
    shop.stack.configure(plain=False)
    assert code_of(lambda: shop.sell(b"a")) == StatusCode.PERMISSION_DENIED
    with nemcon.outside():
        shop.sell(b"c")
    assert code_of(lambda: shop.sell(b"b", metadata=[("nemcon-ticket", "x")])) == StatusCode.INVALID_ARGUMENT
    shop.channel.unary_unary("/grpc.health.v1.Health/Sell")(b"probe")
    assert sold() == ["c", "probe"]


@pytest.mark.parametrize("shared", [[], ["stock"]])
def test_a_retry_policy_commits_once(shop: Shop, shared: list[str]) -> None:
    # With a pause of 1 ms grpcio loses the retry, also without nemcon.
    backoff = {"initialBackoff": "0.05s", "maxBackoff": "0.05s", "backoffMultiplier": 1}
    policy = {"maxAttempts": 3, "retryableStatusCodes": ["UNAVAILABLE", "ABORTED"], **backoff}
    config = json.dumps({"methodConfig": [{"name": [{}], "retryPolicy": policy}]})
    shop.steps = [lambda context: context.abort(StatusCode.UNAVAILABLE, "busy")]
    with grpc.insecure_channel(shop.address, [*DIRECT, ("grpc.service_config", config)]) as channel:
        reply = shop.caller.transact(lambda _: channel.unary_unary(SELL)(b"a"), shared=shared, attempts=2)
        assert (reply, sold()) == (b"a", ["a"])
        shop.steps = [lambda context: context.abort(StatusCode.ABORTED, "prepared")]
        accepting = partial(channel.unary_unary(SELL), b"b", metadata=[("nemcon-accept", "409")])
        code = shop.caller.transact(lambda _: code_of(accepting), shared=shared)
        assert (code, sold()) == (StatusCode.ABORTED, ["b"])


def test_a_call_to_another_service_at_a_named_port_is_refused(shop: Shop) -> None:
    with pytest.raises(nemcon.NemconError, match=r"my\.shop\.Shop/Sell would commit alone"):
        shop.caller.atomic(lambda: shop.channel.unary_unary("/my.shop.Shop/Sell")(b"a"), attempts=1000)

"""The header Idempotency-Key under WSGI, ASGI and Django."""

import json
import logging
import os
import threading
import uuid
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from hashlib import sha256
from http.client import HTTPConnection
from typing import Any, NamedTuple
from unittest import mock
from urllib.error import HTTPError
from urllib.request import Request

import fastapi
import flask
import pytest
from conftest import each
from django import http, urls
from stacks import NEVER_S, Alchemy, Handler, Stack, sell, serve_wsgi, sold, urlopen, urlpatterns
from topics import Topic

import nemcon
from nemcon._calls.option import name_services
from nemcon._calls.services import named_services

interface = pytest.fixture(each, name="interface", params=["psycopg2", "asyncpg", "asgi", "wsgi"])


class Reply(NamedTuple):
    status: int
    is_replayed: bool
    body: bytes
    headers: Any


def user_of(request: Any) -> Any:
    if isinstance(request, dict) and "asgi" in request:
        return dict(request["headers"])[b"user"].decode()
    return getattr(request, "META", request).get("HTTP_USER")


class Caller:
    def __init__(self, stack: Stack, **options: Any) -> None:
        stack.configure(idempotency=nemcon.Idempotency(user_of, NEVER_S, max_body_bytes=100), **options)
        self.stack = stack
        self.key = str(uuid.uuid4())

    def post(self, handler: Handler | str, body: Any = b"", query: str = "", **headers: str) -> Reply:
        request = self.stack.request(handler)
        request.full_url += query
        for name, value in {"idempotency_key": self.key, "user": "ann", **headers}.items():
            request.add_header(name.replace("_", "-"), value)
        try:
            response = urlopen(request, body)
        except HTTPError as error:
            response = error
        with response:
            return Reply(response.status, "Idempotent-Replayed" in response.headers, response.read(), response.headers)


def selling(stack: Stack, *results: Any) -> Handler:
    """Its runs sell 0, 1 and so on, and each returns the next result, or what that returns if it is a function."""
    runs = enumerate(results)

    def handler() -> Any:
        number, result = next(runs)
        stack.auto(sell(number))
        return result() if callable(result) else result

    return handler


def test_a_repeat_gets_the_first_response_of_its_user(interface: Stack, topic: Topic) -> None:
    def first() -> Iterator[str]:
        topic.send("once")
        return iter("ann")

    caller = Caller(interface)
    post = partial(caller.post, selling(interface, first, 404))
    with ThreadPoolExecutor(2) as threads:
        assert sorted(each[:3] for each in threads.map(post, [b"a"] * 2)) == [(200, False, b"ann"), (200, True, b"ann")]
    assert post(b"a", idempotency_key=f'"{caller.key}"')[:2] == (200, True)
    assert [post(b"a", user="bob")[:2] for _ in range(2)] == [(404, False), (404, True)]
    refused = [post(b"b"), post(b"a", "?b"), post(user=""), post(idempotency_key='"a'), post(b"a" * 101)]
    assert [each.status for each in refused] == [422, 422, 401, 400, 413]
    assert (sold(), topic.news()) == (["0", "1"], ["once"])


def test_a_failure_frees_the_key_and_a_refusal_keeps_its_writes(any_stack: Stack) -> None:
    conflict = partial(any_stack.auto, "DO $$ BEGIN RAISE serialization_failure; END $$")
    lasting = partial(any_stack.auto, "RESET ALL")
    handler = selling(any_stack, 502, lambda: 1 / 0, nemcon.set_rollback_only, conflict, lasting, 403, 201)
    caller = Caller(any_stack)
    replies = [caller.post(handler) for _ in range(8)]
    assert ([each.status for each in replies], sold()) == ([502, 500, 200, 503, 500, 403, 201, 201], ["5", "6"])
    assert (replies[3].headers["Retry-After"], json.loads(replies[3].body)["reason"]) == ("1", "CONFLICT")
    assert b"RESET" not in replies[4].body


def test_the_application_reads_the_body_and_no_cookie_is_replayed(interface: Stack, monkeypatch: Any) -> None:
    headers = {"Location": "/1", "Set-Cookie": "a=b"}

    async def echo(request: fastapi.Request) -> Any:
        return fastapi.Response(await request.body(), headers=headers)

    if not isinstance(interface, Alchemy):
        urlpatterns.append(urls.path("echo", lambda request: http.HttpResponse(request.read(), headers=headers)))
    elif interface.is_async:
        interface.app.post("/echo")(echo)
    else:
        app = flask.Flask(__name__)
        app.post("/echo")(lambda: (flask.request.get_data(), headers))
        monkeypatch.setattr(interface, "url", serve_wsgi(interface.service.wsgi(app)))
        assert Caller(interface).post("/echo", iter([b"in ", b"chunks"])).body == b"in chunks"
    caller = Caller(interface)
    for boundary, cookie in (("first", "a=b"), ("second", None)):
        kind = f"multipart/form-data; boundary={boundary}"
        reply = caller.post("/echo", b"\xff--" + boundary.encode(), content_type=kind)
        assert (reply.body, reply.headers["Location"], reply.headers["Set-Cookie"]) == (b"\xff--first", "/1", cookie)


def test_a_caller_that_has_gone_finds_its_response(any_stack: Stack) -> None:
    begun = threading.Event()
    gone = threading.Event()

    def outlast_caller() -> int:
        begun.set()
        any_stack.wait(gone)
        return 201

    caller = Caller(any_stack)
    handler = selling(any_stack, outlast_caller)
    request = any_stack.request(handler)
    connection = HTTPConnection(request.host)
    connection.request("POST", request.selector, headers={"Idempotency-Key": caller.key, "User": "ann"})
    begun.wait(NEVER_S)
    connection.close()
    # The server has seen the disconnect once it has answered a later request.
    any_stack.call(lambda: None)
    gone.set()
    assert (caller.post(handler)[:2], sold()) == ((201, True), ["0"])


def test_a_repeat_that_can_not_outwait_the_first_run_is_told_to_retry(sync_api: Alchemy) -> None:
    caller = Caller(sync_api)

    def repeat() -> list[Any]:
        sync_api.configure(idempotency=nemcon.Idempotency(user_of, 0.3))
        with nemcon.outside():
            reply = caller.post(handler)
        return [reply.status, reply.headers["Retry-After"]]

    handler = selling(sync_api, repeat)
    # On a slow machine its time may be over before the key's answer arrives.
    assert json.loads(caller.post(handler).body) in ([409, "1"], [503, "1"])
    assert sold() == ["0"]


def test_a_response_that_is_too_large_to_store_commits_once(sync_api: Alchemy) -> None:
    caller = Caller(sync_api)
    handler = selling(sync_api, os.urandom(60_000).hex())
    assert ([caller.post(handler)[:2] for _ in range(2)], sold()) == ([(200, False), (410, True)], ["0"])


def test_the_last_round_stores_a_refusal(sync_api: Alchemy, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("nemcon._requests.keyed_request.LAST_ROUND", 1)
    caller = Caller(sync_api)
    handler = selling(sync_api, 403, 403)
    assert [caller.post(handler)[:2] for _ in range(3)] == [(403, False), (403, False), (403, True)]


@pytest.mark.parametrize("kind", ["refused", "response"])
def test_a_value_of_a_later_version_is_not_replayed(sync_api: Alchemy, kind: str) -> None:
    caller = Caller(sync_api)
    digest = sha256(f"{caller.key}\nann".encode()).hexdigest()
    nemcon.transact(lambda _: {"version": 2, "kind": kind, "request": ""}, key=f"http:{digest}:0", key_at="stock")
    assert (caller.post(selling(sync_api, 200)).status, sold()) == (500, [])


def test_a_stored_response_has_its_origin_as_on_node(sync_api: Alchemy) -> None:
    caller, handler = Caller(sync_api), selling(sync_api, 200)
    caller.post(handler, query="?token=secret")
    digest = sha256(f"{caller.key}\nann".encode()).hexdigest()
    stored: Any = nemcon.transact(lambda _: {}, key=f"http:{digest}:0", key_at="stock")
    assert (stored["version"], stored["origin"]) == (1, {"key": caller.key, "request": f"POST /run/{id(handler)}"})


def test_a_key_replaces_no_ticket(sync_api: Alchemy) -> None:
    caller = Caller(sync_api, plain=False)
    handler = selling(sync_api, 200, 200)
    assert caller.post(handler).status == 403

    def order(tx: nemcon.Transaction) -> int:
        return tx.on("stock").invite(lambda ticket: caller.post(handler, **tx.headers(ticket))).status

    with pytest.raises(nemcon.TransactionAborted):
        nemcon.transact(order)
    for _ in range(2):
        nemcon.transact(order, key=str(uuid.uuid4()), key_at="stock")
    assert sold() == ["0", "1"]


def test_no_success_is_reported_after_a_caught_error_of_atomic(any_stack: Stack) -> None:
    def catching(status: int) -> int:
        with suppress(ZeroDivisionError):
            any_stack.atomic(lambda: 1 / 0)
        if status == 202:
            nemcon.set_rollback_only()
        return status

    caller = Caller(any_stack, rollback_if=lambda response: response.status == 203)
    handler = selling(any_stack, *(partial(catching, status) for status in (201, 399, 400, 202, 203)))
    assert ([caller.post(handler).status for _ in range(5)], sold()) == ([500, 500, 400, 202, 203], [])


def test_a_route_can_ignore_the_header(interface: Stack) -> None:
    caller = Caller(interface)
    interface.configure(idempotency=nemcon.Idempotency(lambda _: False))
    handler = selling(interface, nemcon.transaction_id, nemcon.transaction_id)
    replies = [caller.post(handler, idempotency_key='"malformed')[:3] for _ in range(2)]
    assert (replies, sold()) == ([(200, False, b"null")] * 2, ["0", "1"])


def test_a_database_that_is_down_asks_for_a_retry(sync_api: Alchemy, monkeypatch: pytest.MonkeyPatch) -> None:
    def refuse() -> None:
        raise ConnectionRefusedError

    caller = Caller(sync_api)
    handler = selling(sync_api, 201)
    with monkeypatch.context() as patch:
        patch.setattr(sync_api.source, "borrow", refuse)
        assert caller.post(handler).status == 503
    assert (caller.post(handler, b"a" * 100)[:2], sold()) == ((201, False), ["0"])


def test_only_false_and_a_safe_method_ignore_the_header(sync_api: Alchemy) -> None:
    caller = Caller(sync_api)
    users: list[Any] = [None, 0, True]
    sync_api.configure(idempotency=nemcon.Idempotency(lambda _: users.pop(0)))
    assert ([caller.post(selling(sync_api, 200)).status for _ in range(3)], sold()) == ([401, 500, 500], [])
    sync_api.app.get("/id")(lambda: nemcon.transaction_id() is None)
    assert json.load(urlopen(Request(f"{sync_api.url}/id", headers={"Idempotency-Key": "a"}))) is True


def test_a_request_is_keyed_only_with_both_header_and_option(sync_api: Alchemy) -> None:
    caller = Caller(sync_api)
    assert sync_api.call(nemcon.transaction_id) == (200, "null")
    sync_api.configure()
    assert caller.post(nemcon.transaction_id)[:3] == (200, False, b"null")


@pytest.mark.parametrize("status", [408, 409, 425, 429])
def test_a_status_that_a_client_repeats_rolls_back(sync_api: Alchemy, status: int) -> None:
    caller = Caller(sync_api)
    handler = selling(sync_api, status, 201)
    assert ([caller.post(handler)[:2] for _ in range(2)], sold()) == ([(status, False), (201, False)], ["1"])


def test_a_refusal_after_a_call_aborts_whatever_the_client_accepts(sync_api: Alchemy) -> None:
    def reserve_and_refuse() -> int:
        sync_api.call(lambda: sync_api.auto(sell("reserved")))
        return 402

    caller = Caller(sync_api, independent_calls=True)
    with mock.patch.dict(named_services):
        name_services({sync_api.url: "stock"})
        assert (caller.post(reserve_and_refuse, nemcon_accept="402").status, sold()) == (402, [])


def test_a_refusal_that_has_sent_a_message_is_stored(sync_api: Alchemy, topic: Topic) -> None:
    def refuse() -> int:
        topic.send("locked out")
        return 403

    caller = Caller(sync_api)
    assert ([caller.post(refuse)[:2] for _ in range(2)], topic.news()) == ([(403, False), (403, True)], ["locked out"])


def test_a_chosen_request_without_a_key_runs_once_as_a_whole(interface: Stack, topic: Topic) -> None:
    def sending(status: int) -> int:
        with interface.transaction():
            topic.send(status)
        return status

    conflict = partial(interface.auto, "DO $$ BEGIN RAISE serialization_failure; END $$")
    handler = selling(interface, partial(sending, 502), conflict, partial(sending, 201))
    interface.configure(atomic_requests=nemcon.AtomicRequests(lambda _: True, NEVER_S))
    assert ([interface.call(handler)[0] for _ in range(3)], sold(), topic.news()) == ([502, 503, 201], ["2"], [201])
    interface.configure(atomic_requests=nemcon.AtomicRequests(lambda _: False))
    assert interface.call(nemcon.transaction_id) == (200, "null")


TRACE_ID = "4bf92f3577b34da6a3ce929d0e0e4736"
TRACEPARENT = f"00-{TRACE_ID}-00f067aa0ba902b7-01"


def page_of(reply: Reply) -> Any:
    (transaction,) = reply.headers.get_all("Nemcon-Transaction")
    return json.load(urlopen(f"{os.environ['NEMCON_URL']}/v1/cluster/transactions/{transaction}"))


def test_each_keyed_response_names_its_transaction_and_that_its_request(interface: Stack) -> None:
    conflict = partial(interface.auto, "DO $$ BEGIN RAISE serialization_failure; END $$")
    handler = selling(interface, lambda: 1 / 0, conflict, nemcon.transaction_id)
    caller = Caller(interface)
    replies = [caller.post(handler, query="?token=secret", traceparent=TRACEPARENT) for _ in range(4)]
    assert [each[:2] for each in replies] == [(500, False), (503, False), (200, False), (200, True)]
    pages = [page_of(each) for each in replies]
    assert [each["state"].startswith("commit") for each in pages] == [False, False, True, True]
    assert {(each["request"], each["traceId"]) for each in pages} == {(f"POST /run/{id(handler)}", TRACE_ID)}
    assert all(caller.key in each.values() for each in pages)
    assert replies[3].headers["Nemcon-Transaction"] == replies[2].headers["Nemcon-Transaction"]
    assert replies[2].headers["Nemcon-Transaction"].encode() in replies[2].body
    assert "Nemcon-Transaction" not in caller.post(handler, user="").headers


@pytest.mark.parametrize("is_atomic", [False, True])
def test_the_error_page_names_the_last_transaction(interface: Stack, is_atomic: bool) -> None:
    begun: list[str | None] = []

    def fail() -> None:
        begun.append(nemcon.transaction_id())
        raise ZeroDivisionError

    def handler() -> None:
        if not is_atomic:
            interface.atomic(lambda: None)
        interface.atomic(fail)

    caller = Caller(interface)
    interface.configure(atomic_requests=nemcon.AtomicRequests(lambda _: is_atomic, NEVER_S))
    reply = caller.post(handler, traceparent="malformed")
    assert (reply.status, [reply.headers["Nemcon-Transaction"]]) == (500, begun)
    assert page_of(reply)["request"] == f"POST /run/{id(handler)}"


def test_a_log_record_and_an_error_have_the_id(sync_api: Alchemy, caplog: pytest.LogCaptureFixture) -> None:
    begun = []

    def work(tx: nemcon.Transaction) -> None:
        begun.append(tx.id)
        logging.getLogger("shop").warning("within")
        tx.on("stock").sql("SELECT 1 / 0")

    with pytest.raises(nemcon.NemconError) as raised:
        nemcon.transact(work)
    logging.getLogger("shop").warning("after")
    assert raised.value.transaction == begun[0]

    def refused() -> None:
        logging.getLogger("shop").warning("joined")
        sync_api.auto("RESET ALL")

    own = Caller(sync_api).post(refused).headers["Nemcon-Transaction"]
    sync_api.call(refused, ticket=f"admin.logged.in~{'s' * 22}")
    records = [
        (each.name, vars(each)["nemcon_transaction"]) for each in caplog.records if each.name in ("shop", "nemcon")
    ]
    assert records == [
        ("shop", begun[0]),
        ("shop", ""),
        ("shop", own),
        ("nemcon", own),
        ("nemcon", own),
        ("nemcon", ""),
    ]
    assert all(
        own in each.getMessage()
        for each in caplog.records
        if each.name == "nemcon" and vars(each)["nemcon_transaction"]
    )
    assert "s" * 22 not in caplog.text

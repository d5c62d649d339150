"""Calls to the addresses in the option `services`, by each HTTP client (docs/use/calls.md)."""

import asyncio
import socket
import threading
import uuid
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import replace
from functools import partial
from http import HTTPStatus
from typing import Any
from urllib.request import Request

import flask
import pytest
import sqlalchemy
import urllib3
from conftest import IN_SOAK
from http_clients import (
    by_aiohttp,
    by_async_curl_cffi,
    by_async_httpx,
    by_async_pycurl,
    by_curl_cffi,
    by_http_client,
    by_httpx,
    by_httpx2,
    by_pycurl,
    by_requests,
    by_tornado,
    by_tornado_with_curl,
    by_urllib,
    get_async,
)
from stacks import NEVER_S, Regret, RejectedForm, Stack, drop_proofs, sell, serve_wsgi, sold, url_for

import nemcon
from nemcon._calls.option import name_services
from nemcon._calls.services import named_services
from nemcon._core.api import Api
from nemcon._core.exchange import Exchange
from nemcon.sqlalchemy import enlist

Get = Callable[..., int]


class Gateway:
    """It answers with `refusals` first. Its service sells the last path segment, and answers with `statuses`."""

    def __init__(self) -> None:
        self.refusals: list[int] = []
        self.statuses: list[int | Callable[[], object]] = []
        self.headers: list[str | None] = []
        # The headers of each probe, and the statuses with which the gateway answers probes itself.
        self.probes: list[dict[str, Any]] = []
        self.probe_refusals: list[int] = []
        self.drops_tickets = False
        self.elsewhere_calls: list[str] = []
        self.elsewhere = serve_wsgi(self._note_call)
        self.url = serve_wsgi(self._refuse)
        self.engine = sqlalchemy.create_engine(url_for("psycopg"))
        with socket.create_server(("127.0.0.1", 0)) as listener:
            self.closed_url = f"http://127.0.0.1:{listener.getsockname()[1]}"
        services = {f"{self.url}/api/": "nobody", f"{self.url}/api/stock": "stock", self.closed_url: "stock"}
        self.service = enlist(self.engine, participant="stock", independent_calls=True, services=services, strict=True)
        self.stock = f"{self.url}/api/stock"

    def run(self, sql: str) -> None:
        with self.engine.begin() as connection:
            connection.exec_driver_sql(sql)

    def _note_call(self, environ: dict[str, Any], start: Any) -> Any:
        self.elsewhere_calls.append(environ["REQUEST_METHOD"])
        start("200 OK", [])
        return []

    def _refuse(self, environ: dict[str, Any], start: Any) -> Any:
        is_probe = environ["REQUEST_METHOD"] == "HEAD"
        if is_probe:
            self.probes.append(dict(environ))
        else:
            self.headers.append(environ.get("HTTP_NEMCON_CALL"))
        if self.drops_tickets:
            del environ["HTTP_NEMCON_TICKET"]
        refusals = self.probe_refusals if is_probe else self.refusals
        if not refusals:
            return self.service.wsgi(self._sell)(environ, start)
        start(f"{refusals.pop(0)} No", [])
        return []

    def _sell(self, environ: dict[str, Any], start: Any) -> Any:
        if environ["REQUEST_METHOD"] != "HEAD":
            self.run(sell(environ["PATH_INFO"].rpartition("/")[2]))
        status = self.statuses.pop(0) if self.statuses else 200
        start(f"{status() if callable(status) else status} Fine", [("Location", environ["QUERY_STRING"])])
        return []


@pytest.fixture(scope="module")
def gateway() -> Iterator[Gateway]:
    own = Gateway()
    yield own
    named_services.clear()
    own.engine.dispose()


CLIENTS = [by_requests, by_httpx, by_httpx2, by_async_httpx, by_urllib]
each_client = pytest.mark.parametrize("get", CLIENTS)
any_client = pytest.mark.parametrize("get", CLIENTS if IN_SOAK else [by_requests])


def abort_of(gateway: Gateway, work: Callable[[], object], **options: Any) -> nemcon.NemconError:
    def careless() -> None:
        with suppress(Exception):
            work()

    with pytest.raises(nemcon.NemconError) as raised:
        gateway.service.atomic(careless, attempts=1000, **options)
    assert sold() == []
    return raised.value


@each_client
def test_each_request_of_a_redirect_has_a_ticket_only_for_a_named_prefix(gateway: Gateway, get: Get) -> None:
    def work() -> None:
        get(f"{gateway.stock}/a?/api/stock/b?/apis/alone")
        raise Regret

    gateway.statuses = [302, 302]
    with pytest.raises(Regret):
        gateway.service.atomic(work)
    assert (sold(), [each and each[:6] for each in gateway.headers[-3:]]) == (["alone"], ["step=1", "step=2", None])


@any_client
def test_a_5xx_or_no_answer_aborts(gateway: Gateway, get: Get) -> None:
    gateway.statuses = [200, 500]
    assert (gateway.service.atomic(lambda: get(f"{gateway.stock}/a", {"Nemcon-Ticket": "old"})), sold()) == (200, ["a"])
    heard = []
    abort = abort_of(gateway, lambda: heard.append(get(f"{gateway.stock}/a?secret")))
    assert (heard, abort.retryable, "/a answered 500." in abort.detail) == ([500], False, True)
    assert abort_of(gateway, lambda: get(gateway.closed_url)).retryable


@pytest.mark.parametrize("is_down", [False, True])
def test_an_error_that_follows_a_failed_call_does_not_hide_the_abort(gateway: Gateway, is_down: bool) -> None:
    gateway.statuses = [] if is_down else [500]
    with pytest.raises(nemcon.TransactionAborted) as aborted:
        gateway.service.atomic(lambda: by_requests(gateway.closed_url if is_down else f"{gateway.stock}/a") / 0)
    assert (aborted.value.retryable, aborted.value.__cause__ is not None, sold()) == (is_down, True, [])


@any_client
def test_a_call_ends_at_the_deadline(gateway: Gateway, get: Get) -> None:
    with socket.create_server(("127.0.0.1", int(gateway.closed_url.rpartition(":")[2]))):
        abort = abort_of(gateway, lambda: get(gateway.closed_url), timeout_s=0.15)
    assert abort.reason in ("TIMEOUT", "DEADLINE_EXCEEDED")


@pytest.mark.parametrize(
    "get",
    [
        by_http_client,
        by_aiohttp,
        by_tornado,
        by_tornado_with_curl,
        by_pycurl,
        by_async_pycurl,
        by_curl_cffi,
        by_async_curl_cffi,
    ],
)
def test_other_clients_are_refused_unless_they_are_invited(gateway: Gateway, get: Get) -> None:
    url = f"{gateway.stock}/a"
    assert "can't carry a ticket" in abort_of(gateway, lambda: get(url)).detail
    gateway.service.transact(lambda tx: tx.on("stock").invite(lambda ticket: get(url, tx.headers(ticket))))
    assert sold() == ["a"]


def call_from(stack: Stack, url: str) -> int:
    return sqlalchemy.util.await_only(get_async(url)) if stack.is_async else by_requests(url)


def test_a_joined_request_calls_on_and_passes_a_conflict_back(gateway: Gateway, any_stack: Stack) -> None:
    def handler() -> int:
        return call_from(any_stack, f"{gateway.stock}/a")

    any_stack.keeps_meaning(handler, ["a"])
    gateway.refusals = [503]
    any_stack.aborts(handler, "RESOURCE_FAILED")
    gateway.statuses = [lambda: gateway.run("DO $$ BEGIN RAISE SQLSTATE '40001'; END $$")]
    assert (any_stack.order(handler)[0], sold(), gateway.statuses) == (200, ["a"], [])


@each_client
def test_a_redirect_is_no_success_unless_it_is_accepted(gateway: Gateway, get: Get) -> None:
    def work(headers: Any = None) -> None:
        gateway.statuses = [302]
        get(f"{gateway.stock}/a?/api/stock/b", headers)

    assert "Nemcon-Accept: 302" in abort_of(gateway, work).detail
    gateway.service.atomic(partial(work, {"Nemcon-Accept": "302"}))
    assert sold() == ["a", "b"]


def test_no_write_follows_a_redirect_to_another_origin(gateway: Gateway) -> None:
    gateway.statuses, gateway.elsewhere_calls[:] = [307], []
    moved = partial(by_requests, f"{gateway.stock}/a?{gateway.elsewhere}/", {"Nemcon-Accept": "307"})
    assert ("follows the redirect" in abort_of(gateway, moved).detail, gateway.elsewhere_calls) == (True, [])


def test_a_request_whose_status_would_be_in_its_body_is_refused(gateway: Gateway) -> None:
    call = partial(by_requests, f"{gateway.stock}/a", {"Content-Type": "application/grpc-web"})
    assert "a failure would commit" in abort_of(gateway, call).detail


@pytest.mark.parametrize(("status", "rows"), [(201, ["a"]), (402, []), (503, [])])
def test_work_that_returns_a_response_is_judged_by_it(gateway: Gateway, status: int, rows: list[str]) -> None:
    def work() -> flask.Response:
        by_requests(f"{gateway.stock}/a")
        return flask.Response(status=status)

    assert (gateway.service.atomic(work).status_code, sold()) == (status, rows)
    as_tuple = gateway.service.atomic(lambda: (flask.Response(str(work())), status))
    assert (as_tuple[1], sold()) == (status, rows)


@pytest.mark.parametrize("result", [{"counts": {7: 1}}, {"counts": HTTPStatus.OK}, {"counts": {1}}])
def test_a_result_that_a_repeat_would_not_get_commits_nothing(gateway: Gateway, result: object) -> None:
    def work(_: object) -> object:
        gateway.run(sell("a"))
        return result

    with pytest.raises(nemcon.NemconError, match=r"another result\['counts'\]"):
        gateway.service.transact(work, key=str(uuid.uuid4()))
    assert sold() == []


@each_client
def test_a_refused_post_only_marks_the_transaction(gateway: Gateway, get: Get) -> None:
    def work(headers: Any = None) -> None:
        gateway.statuses = [409]
        heard.append(get(f"{gateway.stock}/a", headers))
        gateway.run(sell("order"))
        heard.append("goes on")

    heard: list[object] = []
    assert f"POST {gateway.stock}/a answered 409, so" in abort_of(gateway, work).detail
    assert heard == [409, "goes on"]
    with pytest.raises(ZeroDivisionError):
        gateway.service.atomic(lambda: [step() for step in (work, lambda: 1 / 0)])
    assert "Nemcon-Accept: 409" in abort_of(gateway, partial(work, {"Nemcon-Accept": "404"})).detail
    gateway.service.atomic(partial(work, {"Nemcon-Accept": "404, 409"}))
    assert sold() == ["a", "order"]


@pytest.mark.parametrize("accept", ["500", "200", "4xx", "404 409"])
def test_only_a_4xx_can_be_accepted(gateway: Gateway, accept: str) -> None:
    sent = len(gateway.headers)
    abort = abort_of(gateway, lambda: by_requests(f"{gateway.stock}/a", {"Nemcon-Accept": accept}))
    assert ("Nemcon-Accept names" in abort.detail, len(gateway.headers)) == (True, sent)


def test_a_callee_commits_its_call_only_with_a_success_of_its_own(gateway: Gateway, any_stack: Stack) -> None:
    def after(call: Callable[[str], object], status: int) -> int:
        call(f"{gateway.stock}/a")
        return status

    assert (any_stack.order(partial(after, by_requests, 402))[0], sold()) == (402, [])
    assert (any_stack.order(partial(after, partial(by_requests, method="GET"), 401))[0], sold()) == (401, ["a"])
    gateway.statuses = [409, 409]
    assert (any_stack.order(partial(after, by_requests, 402))[0], sold()) == (402, [])
    status, failure = any_stack.order(partial(after, by_requests, 200))
    assert (status, "/a answered 409" in failure, "Nemcon-Accept" in failure, sold()) == (500, True, True, [])

    def accepting(tx: nemcon.Transaction) -> None:
        request = any_stack.request(partial(after, by_requests, 402))
        request.add_header("Nemcon-Accept", "402")
        tx.on("stock").fetch(request)

    nemcon.transact(accepting)
    assert sold() == ["a"]


def test_a_forwarded_nemcon_accept_does_not_count(gateway: Gateway, any_stack: Stack) -> None:
    def forwarding(tx: nemcon.Transaction) -> None:
        forwarded = {"Nemcon-Accept": "409", "Nemcon-Ticket": "of the request"}
        request = any_stack.request(lambda: by_requests(f"{gateway.stock}/a", forwarded) and 200)
        request.add_header("Nemcon-Accept", "409")
        tx.on("stock").fetch(request)

    gateway.statuses = [409]
    with pytest.raises(nemcon.TransactionAborted, match="answered 409"):
        nemcon.transact(forwarding)
    assert sold() == []


@pytest.mark.parametrize("result", [RejectedForm(), {"errors": [{"message": "Sold out."}]}])
def test_a_failure_with_the_status_200_counts_as_400(gateway: Gateway, stack: Stack, result: object) -> None:
    def handler() -> object:
        stack.auto(sell("a"))
        if isinstance(result, Exception):
            raise result
        return result

    name_services({stack.url: "stock"})
    call = partial(by_requests, stack.request(handler).full_url)
    assert "answered 200 with errors" in abort_of(gateway, call).detail
    assert (gateway.service.atomic(partial(call, {"Nemcon-Accept": "400"})), sold()) == (200, ["a"])


@each_client
def test_a_service_that_does_not_join_gets_no_call(gateway: Gateway, get: Get, monkeypatch: Any) -> None:
    drop_proofs()
    with monkeypatch.context() as patch:
        patch.setattr(gateway, "drops_tickets", True)
        abort = abort_of(gateway, lambda: get(f"{gateway.stock}/a"))
    assert (abort.reason, abort.retryable, "NEMCON_NO_PROBE=stock" in abort.detail) == ("NOT_JOINED", False, True)
    gateway.probes.clear()
    gateway.service.atomic(lambda: [get(f"{gateway.stock}/{id}?q", {"Authorization": "ann"}) for id in "ab"])
    probes = [(each["PATH_INFO"], each["QUERY_STRING"], each["HTTP_AUTHORIZATION"]) for each in gateway.probes]
    assert (probes[:1], sold()) == ([("/api/stock/a", "q", "ann")], ["a", "b"])


@each_client
@pytest.mark.parametrize("status", [401, 503, 504])
def test_a_client_may_try_again_after_a_probe_has_met_an_obstacle(gateway: Gateway, get: Get, status: int) -> None:
    drop_proofs()
    gateway.probe_refusals = [status]
    gateway.service.atomic(lambda: get(f"{gateway.stock}/a") == status and get(f"{gateway.stock}/a"), attempts=1000)
    assert sold() == ["a"]


def test_a_probe_that_fails_leaves_a_blocking_pool_as_it_was(gateway: Gateway) -> None:
    def post() -> int:
        return pool.urlopen("POST", "/api/stock/a", retries=False, preload_content=False, pool_timeout=0).status

    with urllib3.connection_from_url(gateway.url, maxsize=1, block=True) as pool:
        drop_proofs()
        gateway.probe_refusals = [404, 503]
        with pytest.raises(nemcon.TransactionAborted, match="answered 404 to a probe"):
            gateway.service.atomic(post)
        assert abort_of(gateway, post).retryable
        assert (gateway.service.atomic(post), sold()) == (200, ["a"])


def test_each_named_path_needs_its_own_proof(gateway: Gateway, monkeypatch: Any) -> None:
    name_services({f"{gateway.url}/second": "stock"})
    gateway.service.atomic(lambda: by_requests(f"{gateway.stock}/a"))
    assert sold() == ["a"]
    monkeypatch.setattr(gateway, "drops_tickets", True)
    assert "to a probe" in abort_of(gateway, lambda: by_requests(f"{gateway.url}/second/b")).detail


def test_a_route_takes_its_tickets_ahead_after_two_like_runs(gateway: Gateway, monkeypatch: Any) -> None:
    ask = Api.ask
    paths: list[str] = []

    def watched(api: Api, path: str, *rest: Any) -> Any:
        paths.append(path)
        return ask(api, path, *rest)

    monkeypatch.setattr(Api, "ask", watched)

    def order(number: int, calls: str) -> tuple[int, list[str]]:
        paths.clear()
        with Exchange(f"POST /orders/{number}").serving():
            gateway.service.atomic(lambda: [by_requests(f"{gateway.stock}/{id}") for id in calls])
        return paths.count("/v1/runs/ticket"), sold()

    orders = [order(number, calls) for number, calls in enumerate(["a", "a", "a", "", "a"])]
    assert orders == [(1, ["a"]), (1, ["a"]), (0, ["a"]), (0, []), (1, ["a"])]
    # A begin may fail for the participant of a call that the work no longer makes.
    assert order(5, "a") == (1, ["a"])
    with Exchange("POST /orders/6").serving(), pytest.raises(nemcon.NemconError, match="attempts"):
        gateway.service.atomic(list, attempts=0)
    assert order(7, "a") == (1, ["a"])


def test_an_explicit_fetch_probes_too(gateway: Gateway, monkeypatch: Any) -> None:
    def order(id: str, **options: bool) -> str:
        with pytest.raises(nemcon.TransactionAborted) as aborted:
            nemcon.transact(lambda tx: tx.on("stock").fetch(Request(f"{gateway.stock}/{id}", b""), **options))
        return aborted.value.detail

    drop_proofs()
    monkeypatch.setattr(gateway, "drops_tickets", True)
    assert ("probe=False" in order("a"), sold()) == (True, [])
    assert ("probe" in order("b", probe=False), sold()) == (False, ["b"])


def test_a_service_can_be_named_without_a_probe(gateway: Gateway) -> None:
    name_services({f"{gateway.url}/trusted": {"participant": "stock", "probe": False}})
    gateway.probes.clear()
    gateway.service.atomic(lambda: by_requests(f"{gateway.url}/trusted/a"))
    assert (gateway.probes, sold()) == ([], ["a"])
    with pytest.raises(nemcon.NemconError, match="services must be"):
        name_services({gateway.url: {"participant": "stock", "prob": False}})


def test_variables_name_the_services_and_those_without_a_probe(gateway: Gateway, monkeypatch: Any) -> None:
    named: dict[Any, Any] = {}
    monkeypatch.setattr("nemcon._calls.option.named_services", named)
    monkeypatch.setattr("nemcon._calls.services.named_services", named)
    monkeypatch.setenv("NEMCON_NO_PROBE", "stock")
    for address in ("127.0.0.1", gateway.url, gateway.url.removeprefix("http://")):
        named.clear()
        monkeypatch.setenv("NEMCON_SERVICES", f"billing=billing, {address}=stock")
        name_services(None)
        drop_proofs()
        gateway.probes.clear()
        gateway.statuses = [409]
        assert "answered 409" in abort_of(gateway, lambda: by_requests(f"{gateway.stock}/a")).detail
        assert gateway.probes == []
    monkeypatch.setenv("NEMCON_SERVICES", "stock")
    with pytest.raises(nemcon.NemconError, match="CONFIG_INVALID"):
        name_services(None)


@pytest.mark.parametrize("is_nested", [False, True])
def test_a_call_has_a_key_only_if_its_transaction_has_one(gateway: Gateway, any_stack: Stack, is_nested: bool) -> None:
    gateway.service._source.options = replace(gateway.service._source.options, idempotency=nemcon.Idempotency(str))
    call = keyed = partial(by_requests, f"{gateway.stock}/a", {"Idempotency-Key": "k"})
    if is_nested:
        name_services({any_stack.url: "stock"})
        call = partial(by_requests, any_stack.request(keyed).full_url)
    assert "its transaction has no key" in abort_of(gateway, call).detail
    assert (gateway.service.transact(lambda _: call(), key=str(uuid.uuid4())), sold()) == (200, ["a"])


def test_a_rollback_keeps_the_response_after_a_lasting_failure_of_a_call(gateway: Gateway, any_stack: Stack) -> None:
    def apologize() -> str:
        call_from(any_stack, f"{gateway.stock}/a")
        nemcon.set_rollback_only()
        return "sorry"

    gateway.statuses = [500, 503]
    assert (any_stack.order(apologize), sold()) == ((200, '"sorry"'), [])
    status, failure = any_stack.order(apologize)
    assert (status, failure.split(" ")[0], sold()) == (500, "RESOURCE_FAILED", [])


def test_a_retry_with_the_same_ticket_cannot_commit_the_calls_of_a_failed_try(
    gateway: Gateway, any_stack: Stack
) -> None:
    def twice(ticket: str) -> None:
        any_stack.call(lambda: by_requests(f"{gateway.stock}/a") and 503, ticket)
        any_stack.call(lambda: 200, ticket)

    with pytest.raises(nemcon.TransactionAborted):
        nemcon.transact(lambda tx: tx.on("stock").invite(twice))
    assert sold() == []


@pytest.mark.parametrize("commits", [True, False])
def test_a_late_call_is_sent_only_after_a_commit(gateway: Gateway, any_stack: Stack, commits: bool) -> None:
    answered = threading.Event()
    results = []

    def late() -> int:
        any_stack.wait(answered)
        return call_from(any_stack, f"{gateway.stock}/late")

    any_stack.order(lambda: results.append(any_stack.start(late)), commits=commits, then=answered.set)
    result = results[0]()
    assert (getattr(result, "reason", result), sold()) == ((200, ["late"]) if commits else ("NOT_ACTIVE", []))


def test_a_cancelled_call_aborts_although_its_callee_prepares(gateway: Gateway) -> None:
    async def work() -> None:
        call = asyncio.create_task(get_async(f"{gateway.stock}/a"))
        gateway.statuses = [lambda: call.get_loop().call_soon_threadsafe(call.cancel) and 200]
        await asyncio.wait([call], timeout=NEVER_S)

    assert "gave no answer" in abort_of(gateway, lambda: asyncio.run(work())).detail


def test_a_client_that_retries_commits_once_and_an_outage_has_three_reruns(gateway: Gateway) -> None:
    def retrying() -> int:
        return by_requests(
            f"{gateway.stock}/a", retries=urllib3.Retry(9, allowed_methods=None, status_forcelist=[429, 500, 503])
        )

    gateway.refusals = [429, 500, *[503] * 6, 429, 429]
    assert abort_of(gateway, lambda: by_requests(f"{gateway.stock}/a")).reason == "NOT_JOINED"
    assert (abort_of(gateway, retrying).retryable, len(gateway.refusals)) == (False, 8)
    assert (abort_of(gateway, lambda: by_requests(f"{gateway.stock}/a")).retryable, len(gateway.refusals)) == (True, 7)
    assert (abort_of(gateway, retrying).retryable, len(gateway.refusals)) == (True, 3)
    assert (gateway.service.atomic(retrying, attempts=1000), sold()) == (200, ["a"])


def test_a_post_that_would_commit_alone_by_mistake_is_refused(gateway: Gateway) -> None:
    nemcon.transact(lambda tx: tx.on("stock").fetch(Request(f"{gateway.stock}/a")))
    assert sold() == ["a"]
    for url in (f"{gateway.url}/API/b", f"{gateway.stock.replace('127.0.0.1', 'localhost')}/b"):
        assert "/b would commit alone" in abort_of(gateway, partial(by_requests, url)).detail
    with pytest.raises(nemcon.NemconError, match=r"Use service\.transact"):
        nemcon.transact(lambda _: by_requests(f"{gateway.stock}/c"))
    gateway.service.atomic(nemcon.outside()(lambda: by_requests(f"{gateway.url}/API/d")))
    assert sold() == ["d"]


@pytest.mark.parametrize("address", ["stock:3000", "http://me:secret@a", "http://a?secret", "ws://a", "http://*.a", 1])
def test_an_address_that_could_never_match_is_refused(address: Any) -> None:
    with pytest.raises(nemcon.NemconError, match=r"services (?!.*secret)"):
        enlist(sqlalchemy.create_engine(url_for("psycopg")), services={address: "stock"})

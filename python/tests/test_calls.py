"""Calls to the addresses in the option `services`, by each HTTP client (docs/use/calls.md)."""

import asyncio
import io
import socket
import threading
from collections.abc import Callable, Iterator
from contextlib import closing, suppress
from http.client import HTTPConnection
from typing import Any
from urllib.error import HTTPError
from urllib.request import Request

import aiohttp
import httpx
import httpx2
import pycurl
import pytest
import requests
import sqlalchemy
import urllib3
from conftest import IN_SOAK
from stacks import NEVER_S, Regret, Stack, sell, serve_wsgi, sold, url_for, urlopen
from tornado.curl_httpclient import CurlAsyncHTTPClient
from tornado.httpclient import HTTPClient

import nemcon
from nemcon._calls.services import named_services
from nemcon.sqlalchemy import enlist

Get = Callable[..., int]


class Gateway:
    """It answers with `refusals` first. Its service sells the last path segment, and answers with `statuses`."""

    def __init__(self) -> None:
        self.refusals: list[int] = []
        self.statuses: list[int | Callable[[], object]] = []
        self.headers: list[str | None] = []
        self.url = serve_wsgi(self._refuse)
        self.engine = sqlalchemy.create_engine(url_for("psycopg"))
        with socket.create_server(("127.0.0.1", 0)) as listener:
            self.closed_url = f"http://127.0.0.1:{listener.getsockname()[1]}"
        services = {f"{self.url}/api/": "nobody", f"{self.url}/api/stock": "stock", self.closed_url: "stock"}
        self.service = enlist(self.engine, participant="stock", independent_calls=True, services=services)
        self.stock = f"{self.url}/api/stock"

    def run(self, sql: str) -> None:
        with self.engine.begin() as connection:
            connection.exec_driver_sql(sql)

    def _refuse(self, environ: dict[str, Any], start: Any) -> Any:
        self.headers.append(environ.get("HTTP_NEMCON_CALL"))
        if not self.refusals:
            return self.service.wsgi(self._sell)(environ, start)
        start(f"{self.refusals.pop(0)} No", [])
        return []

    def _sell(self, environ: dict[str, Any], start: Any) -> Any:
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


def by_requests(url: str, headers: Any = None, body: Any = None, retries: Any = 0) -> int:
    with requests.Session() as session:
        session.trust_env = False
        session.mount("http://", requests.adapters.HTTPAdapter(max_retries=retries))
        return session.get(url, headers=headers, data=body).status_code


# Loading the certificates would take longer than the call.
HTTPX: dict[str, Any] = {"trust_env": False, "verify": False, "follow_redirects": True, "timeout": None}


def by_httpx(url: str, headers: Any = None, body: Any = b"body") -> int:
    with httpx.Client(**HTTPX) as client:
        return client.request("GET", url, headers=headers, content=body).status_code


async def get_async(url: str, headers: Any = None) -> int:
    async with httpx.AsyncClient(**HTTPX) as client:
        return (await client.get(url, headers=headers)).status_code


def by_httpx2(url: str, headers: Any = None) -> int:
    with httpx2.Client(**HTTPX) as client:
        return client.post(url, headers=headers, content=b"body").status_code


def by_async_httpx(url: str, headers: Any = None) -> int:
    return asyncio.run(get_async(url, headers))


def by_urllib(url: str, headers: Any = None, body: Any = None) -> int:
    try:
        with urlopen(Request(url, body, headers or {})) as response:
            return int(response.status)
    except HTTPError as error:
        return error.code


def by_http_client(url: str, headers: Any = None) -> int:
    _, _, host, path = url.split("/", 3)
    with closing(HTTPConnection(host)) as connection:
        connection.request("GET", f"/{path}", headers=headers or {})
        return connection.getresponse().status


def by_aiohttp(url: str, headers: Any = None) -> int:
    async def get() -> int:
        async with aiohttp.request("GET", url, headers=headers) as response:
            return response.status

    return asyncio.run(get())


def by_tornado(url: str, headers: Any = None) -> int:
    with closing(HTTPClient()) as client:
        return client.fetch(url, headers=headers).code


def by_tornado_with_curl(url: str, headers: Any = None) -> int:
    with closing(HTTPClient(CurlAsyncHTTPClient)) as client:
        return client.fetch(url, headers=headers, prepare_curl_callback=lambda curl: curl.setopt(pycurl.PROXY, "")).code


def by_pycurl(url: str, headers: Any = None, perform: Callable[[Any], object] = lambda curl: curl.perform()) -> int:
    with closing(pycurl.Curl()) as curl:
        curl.setopt(pycurl.PROXY, "")
        curl.setopt(pycurl.URL, url)
        curl.setopt(pycurl.HTTPHEADER, [f"{name}: {value}" for name, value in (headers or {}).items()])
        perform(curl)
        return int(curl.getinfo(pycurl.RESPONSE_CODE))


def by_async_pycurl(url: str, headers: Any = None) -> int:
    async def perform(curl: Any) -> None:
        async with pycurl.AsyncCurlMulti() as multi:
            await multi.perform(curl)

    return by_pycurl(url.removeprefix("http://"), headers, lambda curl: asyncio.run(perform(curl)))


CLIENTS = [by_requests, by_httpx, by_httpx2, by_async_httpx, by_urllib]
each_client = pytest.mark.parametrize("get", CLIENTS)
any_client = pytest.mark.parametrize("get", CLIENTS if IN_SOAK else [by_requests])


def abort_of(gateway: Gateway, work: Callable[[], object], **options: Any) -> nemcon.NemconError:
    def careless() -> None:
        with suppress(Exception):
            work()

    with pytest.raises(nemcon.NemconError) as raised:
        gateway.service.atomic(careless, **options)
    assert sold() == []
    return raised.value


@each_client
def test_each_request_of_a_redirect_has_a_ticket_only_for_a_named_prefix(gateway: Gateway, get: Get) -> None:
    def work() -> None:
        get(f"{gateway.stock}/a?/api/stock/b?/apis/alone")
        raise Regret

    gateway.statuses = [307, 302]
    with pytest.raises(Regret):
        gateway.service.atomic(work)
    assert (sold(), [each and each[:6] for each in gateway.headers[-3:]]) == (["alone"], ["step=1", "step=2", None])


@any_client
def test_a_4xx_continues_and_a_5xx_or_no_answer_aborts(gateway: Gateway, get: Get) -> None:
    gateway.statuses = [499, 500]
    assert (gateway.service.atomic(lambda: get(f"{gateway.stock}/a", {"Nemcon-Ticket": "old"})), sold()) == (499, ["a"])
    heard = []
    abort = abort_of(gateway, lambda: heard.append(get(f"{gateway.stock}/a?secret")))
    assert (heard, abort.retryable, "/a answered 500." in abort.detail) == ([500], False, True)
    assert abort_of(gateway, lambda: get(gateway.closed_url)).retryable


@any_client
def test_a_call_ends_at_the_deadline(gateway: Gateway, get: Get) -> None:
    with socket.create_server(("127.0.0.1", int(gateway.closed_url.rpartition(":")[2]))):
        abort = abort_of(gateway, lambda: get(gateway.closed_url), timeout_s=0.15)
    assert abort.reason in ("TIMEOUT", "DEADLINE_EXCEEDED")


@pytest.mark.parametrize(
    "get", [by_http_client, by_aiohttp, by_tornado, by_tornado_with_curl, by_pycurl, by_async_pycurl]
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


def test_behind_the_proxy_a_4xx_aborts_after_a_call(gateway: Gateway, any_stack: Stack, monkeypatch: Any) -> None:
    def refuse_after_call() -> int:
        call_from(any_stack, f"{gateway.stock}/a")
        return 402

    def refuse_after_write() -> int:
        any_stack.auto(sell("b"))
        return 402

    def proxied(handler: Any) -> Request:
        return Request(direct(handler).full_url, method="POST", headers={"Nemcon-Context": "c"})

    direct = any_stack.request
    assert (any_stack.order(refuse_after_call)[0], sold()) == (402, ["a"])
    monkeypatch.setattr(any_stack, "request", proxied)
    assert (any_stack.order(refuse_after_call)[0], sold()) == (402, [])
    assert (any_stack.order(refuse_after_write)[0], sold()) == (402, ["b"])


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

    assert "was cancelled" in abort_of(gateway, lambda: asyncio.run(work())).detail


def test_a_client_that_retries_commits_once_and_an_outage_has_three_reruns(gateway: Gateway) -> None:
    def retrying() -> int:
        return by_requests(f"{gateway.stock}/a", retries=urllib3.Retry(9, status_forcelist=[429, 500, 503]))

    gateway.refusals = [429, 500, *[503] * 6, 429, 429]
    assert abort_of(gateway, lambda: by_requests(f"{gateway.stock}/a")).reason == "NOT_JOINED"
    assert (abort_of(gateway, retrying).retryable, len(gateway.refusals)) == (False, 8)
    assert (abort_of(gateway, lambda: by_requests(f"{gateway.stock}/a")).retryable, len(gateway.refusals)) == (True, 7)
    assert (abort_of(gateway, retrying).retryable, len(gateway.refusals)) == (True, 3)
    assert (gateway.service.atomic(retrying), sold()) == (200, ["a"])


@pytest.mark.parametrize("send", [by_requests, by_httpx, by_urllib])
def test_only_the_same_request_makes_up_for_a_refused_one(gateway: Gateway, send: Get) -> None:
    def after(refusal: int, query: str, body: bytes, **headers: str) -> Callable[[], None]:
        def work() -> None:
            runs.append(send(f"{gateway.stock}/a", None, b"a"))
            if runs[-1] != 200:
                send(f"{gateway.stock}/a{query}", headers, body)

        gateway.refusals = [refusal]
        runs.clear()
        return work

    runs: list[int] = []
    assert abort_of(gateway, after(429, "", b"b")).reason == "NOT_JOINED"
    assert abort_of(gateway, after(429, "?b", b"a")).reason == "NOT_JOINED"
    gateway.service.atomic(after(401, "", b"a", Authorization="b", traceparent="b"))
    assert (runs, sold()) == ([401], ["a"])
    gateway.service.atomic(after(429, "", b"a", Authorization="b"))
    assert (runs, sold()) == ([429, 200], ["a"])


def test_a_repeat_whose_body_cannot_be_compared_makes_the_work_run_again(gateway: Gateway) -> None:
    def work() -> None:
        runs.append(by_requests(f"{gateway.stock}/a", body=io.BytesIO(b"a")))
        if runs[-1] != 200:
            by_requests(f"{gateway.stock}/a", body=io.BytesIO(b"a"))

    runs: list[int] = []
    gateway.refusals = [429]
    gateway.service.atomic(work)
    assert (runs, sold()) == ([429, 200], ["a"])


def test_a_call_that_commits_alone_by_mistake_gives_a_warning(gateway: Gateway, caplog: Any) -> None:
    nemcon.transact(lambda tx: tx.on("stock").fetch(Request(f"{gateway.stock}/a")))
    gateway.service.atomic(lambda: by_requests(f"{gateway.url}/API/b"))
    nemcon.transact(lambda _: by_requests(f"{gateway.stock}/c"))
    codes = [each.code for each in caplog.records if each.name == "nemcon"]
    assert (codes, sold()) == (["NEMCON_UNNAMED_ORIGIN", "NEMCON_CLIENT_TRANSACT"], ["a", "b", "c"])


@pytest.mark.parametrize("address", ["stock:3000", "http://me:secret@a", "http://a?secret", "ws://a", "http://*.a", 1])
def test_an_address_that_could_never_match_is_refused(address: Any) -> None:
    with pytest.raises(nemcon.NemconError, match=r"services (?!.*secret)"):
        enlist(sqlalchemy.create_engine(url_for("psycopg")), services={address: "stock"})

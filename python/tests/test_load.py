"""Real pools under more work than they have room for."""

import asyncio
import itertools
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from typing import Any
from urllib.error import HTTPError
from urllib.request import Request

import pytest
from django import db
from sqlalchemy import NullPool, create_engine
from stacks import NEVER_S, Alchemy, Django, Regret, Stack, admin, alias, sell, serve_wsgi, sold, url_for, urlopen

import nemcon
import nemcon.django
from nemcon._core import admission
from nemcon._scope.scope import current_scope
from nemcon.sqlalchemy import enlist

start = Stack().start
transact = partial(nemcon.transact, timeout_s=NEVER_S)
numbers = itertools.count()


def metric(stack: Stack, name: str) -> float:
    """The sum of the metric's samples, or the one whose labels `name` includes."""
    text = stack.service.metrics() if isinstance(stack, Alchemy) else nemcon.django.metrics()
    samples = [line.removeprefix("nemcon_service_").split() for line in text.splitlines() if line[0] != "#"]
    return sum(float(value) for key, value in samples if name in (key, key.partition("{")[0]))


def until(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + NEVER_S
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.002)


def own(stack: Stack, work: Callable[[], Any], tx: nemcon.Transaction) -> Any:
    join = stack.service.join if isinstance(stack, Alchemy) else nemcon.django.join
    return tx.on("stock").invite(lambda ticket: join(ticket, work))


def call_with(stack: Stack, header: str, handler: Callable[[], Any] = lambda: None) -> str:
    """Returns the callee's failure, or nothing."""

    def call(ticket: str) -> None:
        request = stack.request(handler)
        request.headers = {"Nemcon-Ticket": ticket, "Nemcon-Call": header}
        urlopen(request).close()

    try:
        transact(lambda tx: tx.on("stock").invite(call))
    except nemcon.TransactionAborted as error:
        assert isinstance(error.__cause__, HTTPError)
        return error.__cause__.headers["Nemcon-Failure"]
    return ""


@contextmanager
def busy(stack: Stack, requests: int) -> Iterator[None]:
    """So many joined requests hold a place or wait for one during the block. All commit after it."""
    may_end = threading.Event()
    before = metric(stack, "connections") + metric(stack, "waiting")
    calls = [start(lambda: call_with(stack, "", lambda: stack.wait(may_end))) for _ in range(requests)]
    try:
        until(lambda: metric(stack, "connections") + metric(stack, "waiting") == before + requests)
        yield
    finally:
        may_end.set()
    assert [each() for each in calls] == [""] * requests


@pytest.fixture(autouse=True)
def separate_callers(monkeypatch: pytest.MonkeyPatch) -> None:
    """The callers in these tests stand for other processes, unless they join a pool themselves."""
    monkeypatch.setattr(admission, "enlisted_pools", set())
    admission._last_run_of.cache_clear()


@pytest.fixture(params=["psycopg", "psycopg2", "asyncpg", "wsgi", "asgi"])
def small(request: Any, monkeypatch: pytest.MonkeyPatch) -> Iterator[Stack]:
    """A service with a pool of three connections."""
    stack: Stack
    if request.param in ("wsgi", "asgi"):
        db.connection.close()
        monkeypatch.setitem(alias, "OPTIONS", {"pool": {"min_size": 1, "max_size": 3, "timeout": NEVER_S}})
        stack = Django(request.param)
        stack.source._gates.clear()
        stack.configure()
    else:
        stack = Alchemy(request.param, pool_size=1, max_overflow=2, pool_timeout=NEVER_S)
    yield stack
    db.connection.close_pool()
    stack.configure()
    sold()
    assert (metric(stack, "connections"), metric(stack, "waiting")) == (0, 0)


def only(*stacks: str) -> pytest.MarkDecorator:
    return pytest.mark.parametrize("small", stacks, indirect=True)


def test_a_full_callee_serves_plain_requests_and_later_steps_and_refuses_what_has_no_time(small: Stack) -> None:
    with busy(small, 4):
        assert (metric(small, "connections"), metric(small, 'waiting{kind="call"}')) == (2, 2)
        assert small.call(lambda: small.auto("SELECT 1")) == (200, "[1]")
        assert call_with(small, "step=2") == ""
        assert call_with(small, "step=1, left-ms=5").startswith("OVERLOADED The service is overloaded.")
    assert (metric(small, 'refused_total{kind="call"}'), metric(small, "wait_seconds_count")) == (1, 5)


@only("psycopg", "wsgi")
def test_at_twice_the_capacity_the_excess_is_refused_before_it_begins(small: Stack) -> None:
    may_end = threading.Event()
    runs: list[nemcon.Transaction] = []

    def save() -> None:
        small.auto(sell(next(numbers)))
        if len(runs) > 1:
            small.wait(may_end)

    def work(tx: nemcon.Transaction) -> None:
        runs.append(tx)
        own(small, save, tx)

    transact(work)
    patient = [start(lambda: transact(work)) for _ in range(4)]
    until(lambda: metric(small, 'waiting{kind="begin"}') == 2)
    excess = [start(lambda: transact(work, timeout_s=0.01)) for _ in range(4)]
    assert [each().reason for each in excess] == ["OVERLOADED"] * 4
    assert small.call(lambda: small.auto("SELECT 1")) == (200, "[1]")
    may_end.set()
    assert ([each() for each in patient], len(runs), len(sold())) == ([None] * 4, 5, 5)
    assert metric(small, 'transactions_total{outcome="committed"}') == 4


def test_two_services_with_default_pools_call_each_other(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(alias, "OPTIONS", {"pool": True})
    flask = Alchemy("psycopg2")
    django = Django("wsgi")
    django.source._gates.clear()
    django.configure()
    are_full = threading.Event()

    def save(home: Stack, other: Stack, tx: nemcon.Transaction) -> None:
        home.auto(sell(next(numbers)))
        home.wait(are_full)
        tx.on("stock").fetch(other.request(lambda: other.auto(sell(next(numbers)))))

    def at_flask() -> None:
        transact(lambda tx: own(flask, partial(save, flask, django, tx), tx))

    def at_django() -> None:
        transact(lambda tx: own(django, partial(save, django, flask, tx), tx))

    try:
        calls = [start(partial(flask.call, at_flask)) for _ in range(30)]
        calls += [start(partial(django.call, at_django)) for _ in range(8)]
        until(lambda: (metric(flask, "waiting"), metric(django, "waiting")) == (30 - 14, 8 - 3))
        are_full.set()
        assert ([each()[0] for each in calls], len(sold())) == ([200] * 38, 2 * 38)
    finally:
        db.connection.close_pool()
        flask.engine.dispose()


@only("psycopg")
def test_work_that_calls_before_it_joins_holds_no_place_meanwhile(small: Stack) -> None:
    admission.enlisted_pools.add(small.source)

    def work(tx: nemcon.Transaction) -> float:
        taken = metric(small, "connections")
        tx.on("stock").sql("SELECT 1")
        own(small, lambda: None, tx)
        return taken

    assert [transact(work), transact(work)] == [0, 0]
    assert [metric(small, f'wait_seconds_count{{kind="{kind}"}}') for kind in ("begin", "own")] == [2, 2]


@only("psycopg")
def test_reruns_and_outcomes_are_counted(small: Stack) -> None:
    admission.enlisted_pools.add(small.source)
    errors = [nemcon.NemconError("CONFLICT", "A row was taken."), Regret(), Regret()]

    def fail(*_: object) -> None:
        raise errors.pop(0)

    with pytest.raises(nemcon.TransactionAborted):
        transact(partial(own, small, fail))
    with pytest.raises(Regret):
        transact(fail)
    names = ["reruns_total", 'transactions_total{outcome="aborted"}', 'transactions_total{outcome="threw"}']
    assert [metric(small, name) for name in names] == [1, 1, 1]


@only("psycopg")
def test_a_transaction_within_a_request_does_not_wait_for_that_request(small: Stack) -> None:
    admission.enlisted_pools.add(small.source)
    small.configure(connections=1)
    small.order(lambda: transact(partial(own, small, lambda: small.auto(sell("a")))))
    assert sold() == ["a"]


@only("wsgi")
def test_a_thread_that_has_a_connection_of_djangos_pool_does_not_wait_with_it(small: Stack) -> None:
    def view() -> None:
        small.auto("SELECT 1")
        transact(partial(own, small, lambda: small.auto(sell("a"))))
        db.connection.close()
        with pytest.raises(nemcon.NemconError, match="This attempt was not begun"):
            transact(partial(own, small, lambda: None), timeout_s=0.01)

    with busy(small, 2):
        assert (small.call(view)[0], sold()) == (200, ["a"])


@only("psycopg")
def test_an_event_loop_is_never_blocked_and_a_cancelled_task_leaves_the_queue(small: Alchemy) -> None:
    async def join(ticket: str) -> None:
        task = asyncio.create_task(small.service.join_async(ticket, lambda: asyncio.sleep(0)))
        await asyncio.to_thread(until, lambda: metric(small, "waiting") == 1)
        task.cancel()
        await asyncio.wait([task])
        assert metric(small, "waiting") == 0
        small.service.join(ticket, lambda: small.auto(sell("a")))

    with busy(small, 2):
        transact(lambda tx: tx.on("stock").invite(lambda ticket: asyncio.run(join(ticket))))
    assert sold() == ["a"]


@only("psycopg2")
def test_only_so_many_threads_wait(small: Stack) -> None:
    small.configure(waiting_threads=1)
    with busy(small, 3):
        assert "option waiting_threads" in call_with(small, "")


@only("psycopg")
def test_waiting_threads_leaves_threads_of_fastapi_to_calls_and_plain_requests(small: Stack) -> None:
    def endpoint() -> int:
        with suppress(nemcon.NemconError):
            transact(partial(own, small, lambda: None))
            return 200
        return 503

    small.configure(waiting_threads=8)
    assert small.call(endpoint)[0] == 200
    with busy(small, 2):
        calls = [start(partial(small.call, endpoint)) for _ in range(40)]
        until(lambda: metric(small, "refused_total") == 32)
        assert (small.call(lambda: small.auto("SELECT 1"))[0], call_with(small, "step=2")) == (200, "")
    assert sorted(each()[0] for each in calls) == [200] * 8 + [503] * 32


@only("asyncpg", "asgi")
def test_waiting_tasks_are_no_threads(small: Stack) -> None:
    small.configure(waiting_threads=1)
    with busy(small, 4):
        assert metric(small, "waiting") == 2


def test_without_a_pool_only_the_option_sets_a_limit(site: Django) -> None:
    with busy(site, 5):
        assert metric(site, "waiting") == 0
    site.configure(connections=1)
    with busy(site, 2):
        assert metric(site, "waiting") == 1


@pytest.mark.parametrize("pool", [{"poolclass": NullPool}, {"max_overflow": -1}, {"pool_size": 0}])
def test_an_unlimited_pool_has_no_limit(pool: dict[str, Any]) -> None:
    assert "\nnemcon_service_connections_limit" not in enlist(create_engine(url_for("psycopg"), **pool)).metrics()


@pytest.mark.parametrize(("size", "connections", "limit"), [(1, None, 1), (2, None, 1), (2, 2, 2)])
def test_the_limit_of_a_small_pool(size: int, connections: int | None, limit: int) -> None:
    engine = create_engine(url_for("psycopg"), pool_size=size, max_overflow=0)
    assert f"\nnemcon_service_connections_limit {limit}\n" in enlist(engine, connections=connections).metrics()


@pytest.mark.parametrize("option", [{"connections": 16}, {"connections": 0}, {"waiting_threads": "2"}])
def test_a_wrong_limit_is_named(option: dict[str, Any]) -> None:
    with pytest.raises(nemcon.NemconError, match=min(option)):
        enlist(create_engine(url_for("psycopg")), **option)


@pytest.mark.parametrize("goes_on", [False, True])
def test_a_request_is_dropped_after_its_callers_deadline(stack: Stack, goes_on: bool) -> None:
    results = []

    def handler() -> None:
        stack.auto(sell("a"))
        scope = current_scope()
        assert scope is not None
        scope.progress.deadline -= 1000
        if goes_on:
            results.append(stack.auto("SELECT 1"))

    assert call_with(stack, "left-ms=900000", handler).startswith("NOT_ACTIVE The caller's deadline")
    assert (results, sold()) == ([], [])


def test_each_call_names_its_step_and_the_time_that_is_left(sync_api: Alchemy) -> None:
    headers = []

    def app(request: Any, respond: Any) -> list[bytes]:
        headers.append(request["HTTP_NEMCON_CALL"].split(", left-ms="))
        if request["PATH_INFO"] == "/further":
            with nemcon.join(request["HTTP_NEMCON_TICKET"], timeout_s=2 * NEVER_S) as stock:
                stock.fetch(Request(url))
        respond("200 OK", [])
        return []

    def work(tx: nemcon.Transaction) -> None:
        tx.on("stock").invite(lambda ticket: urlopen(Request(url, headers=tx.headers(ticket))).close())
        tx.on("stock").fetch(Request(f"{url}/further"))

    sync_api.configure(strict=True)
    url = serve_wsgi(sync_api.service.wsgi(app))
    transact(work)
    assert [step for step, _ in headers] == ["step=1", "step=2", "step=3"]
    assert all(0 < int(left_ms) <= NEVER_S * 1000 for _, left_ms in headers)


@pytest.mark.parametrize("waits_at", ["statement", "background task"])
def test_a_lock_wait_that_an_abort_cancels_gives_no_warning(
    sync_api: Alchemy, waits_at: str, caplog: pytest.LogCaptureFixture
) -> None:
    callees = []
    sync_api.configure(strict=True)

    async def app(_: Any, __: Any, send: Any) -> None:
        if waits_at == "background task":
            await send({"type": "http.response.start", "status": 200})
        sync_api.auto("SELECT FROM account FOR UPDATE")

    async def serve(ticket: str) -> None:
        request = {"type": "http", "headers": [(b"nemcon-ticket", ticket.encode())]}
        await sync_api.service.asgi(app)(request, None, lambda _: asyncio.sleep(0))

    def work(tx: nemcon.Transaction) -> None:
        callees.append(tx.on("stock").invite(lambda ticket: start(lambda: asyncio.run(serve(ticket)))))
        until(lambda: admin.execute("SELECT FROM pg_locks WHERE NOT granted").rowcount)
        raise Regret

    caplog.set_level("DEBUG", "nemcon")
    with admin.transaction():
        admin.execute("SELECT FROM account FOR UPDATE")
        with suppress(Regret):
            transact(work)
        assert "due to user request" in str(callees[0]()) + caplog.text
    assert "NEMCON_ROLLED_BACK" not in caplog.text


@pytest.mark.parametrize(
    ("long_wait_s", "clause", "answer"), [(0, "", "CONFLICT"), (0, "NOWAIT", "null"), (NEVER_S, "", "null")]
)
def test_only_a_long_wait_until_the_lock_timeout_is_a_conflict(
    stack: Stack, long_wait_s: float, clause: str, answer: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    def handler() -> None:
        with pytest.raises(Exception, match="lock"), stack.transaction() as run:
            run("SET LOCAL lock_timeout = 1")
            run(f"LOCK account {clause}")

    monkeypatch.setattr("nemcon._scope.loan.LONG_WAIT_S", long_wait_s)
    with admin.transaction():
        admin.execute("LOCK account")
        assert stack.order(handler)[1].split()[0] == answer


@only("psycopg", "asyncpg")
def test_a_shared_call_waits_for_its_place_only_when_it_has_its_session(small: Stack) -> None:
    def call() -> bytes:
        request = small.request(lambda: small.auto("SELECT 1"))
        return transact(lambda tx: tx.on("stock").fetch(request), shared=["stock"])

    def sessions() -> set[Any]:
        return set(admin.execute("SELECT pid, xact_start FROM pg_stat_activity WHERE state = 'idle in transaction'"))

    with busy(small, 2):
        until(lambda: len(sessions()) == 2)
        waiter = start(call)
        until(lambda: metric(small, "waiting") == 1 and len(sessions()) == 3)
        if not small.is_async:
            small.configure(waiting_threads=1)
            with pytest.raises(nemcon.TransactionAborted, match="overloaded"):
                call()
    assert waiter() == b"[1]"

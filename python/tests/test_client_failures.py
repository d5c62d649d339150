"""Which failures a caller survives, repeats or reports."""

import json
import socket
import uuid
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from datetime import datetime, timedelta, timezone
from os import environ
from typing import Any
from urllib.request import Request

import pytest
from stacks import NEVER_S, Alchemy, Regret, sell, serve_wsgi, sold, urlopen

from nemcon import NemconError, OutcomeUnknown, Transaction, TransactionAborted, join, transact
from nemcon._core.api import Api
from nemcon._core.values import to_json

REFUSED = {"reason": "INVALID_REQUEST"}
OVERLOADED = {"reason": "OVERLOADED", "retryable": True}
INTERNAL = {"reason": "INTERNAL"}
UNKNOWN = {"outcome": "unknown"}
FORGOTTEN = {"next": "return", "transaction": "", "outcome": "unknown", "detail": ""}


def failing(ending: str, *failures: Any) -> str:
    """A proxy that gives these answers to the first requests whose path has this ending. None lets a request pass."""
    left = iter(failures)

    def app(request: dict[str, Any], start: Any) -> list[bytes]:
        body = request["wsgi.input"].read(int(request["CONTENT_LENGTH"]))
        url = environ["NEMCON_URL"] + request["PATH_INFO"]
        if url.endswith(ending) and (failure := next(left, None)):
            start("500 Failed" if "reason" in failure else "200 OK", [])
            return [json.dumps(failure).encode()]
        start("200 OK", [])
        return [urlopen(Request(url, body, {"Content-Type": "application/json"})).read()]

    return serve_wsgi(app)


@pytest.mark.parametrize(
    ("ending", "failures", "result", "rows"),
    [
        ("runs", [REFUSED], "INVALID_REQUEST", []),
        ("runs", [OVERLOADED, OVERLOADED], 1, ["a", "b"]),
        ("stock", [REFUSED], 1, ["b"]),
        ("stock", [OVERLOADED], 2, ["a", "b"]),
        ("stock", [UNKNOWN], 2, ["a", "b"]),
        ("stock", [INTERNAL], "INTERNAL", []),
        ("", [None, OVERLOADED, None, {"reason": "DEADLINE_EXCEEDED"}], "OVERLOADED", []),
        ("end", [REFUSED], "NOT_JOINED", []),
        ("end", [OVERLOADED], 1, ["a", "b"]),
    ],
)
def test_a_failure_at_each_step(ending: str, failures: list[Any], result: object, rows: list[str]) -> None:
    runs = []

    def work(tx: Transaction) -> object:
        runs.append(tx)
        for id in "ab":
            with suppress(NemconError):
                tx.on("stock").sql(sell(id))
        return len(runs)

    try:
        ended = transact(work, url=failing(ending, *failures), timeout_s=NEVER_S)
    except NemconError as error:
        ended = error.reason
    assert (ended, sold()) == (result, rows)


def test_a_commit_is_asked_for_longer_than_an_abort(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("nemcon._core.run.ABORT_S", 0.001)
    assert transact(lambda _: 7, url=failing("end", OVERLOADED, OVERLOADED), timeout_s=NEVER_S) == 7


def test_an_outcome_that_is_no_longer_kept_is_unknown() -> None:
    with pytest.raises(OutcomeUnknown, match="KEY_EXPIRED"):
        transact(str, key=str(uuid.uuid4()), url=failing("runs", FORGOTTEN))


def test_work_that_returns_after_its_time_does_not_commit() -> None:
    def work(tx: Transaction) -> None:
        tx.on("stock").sql(sell("a"))
        tx._api.deadline = 0

    with pytest.raises(TransactionAborted, match="TIMEOUT"):
        transact(work, timeout_s=NEVER_S)
    assert sold() == []


def test_no_pause_or_request_outlasts_the_deadline(monkeypatch: pytest.MonkeyPatch) -> None:
    class Clock:
        now = 100.0

        def monotonic(self) -> float:
            return self.now

        def sleep(self, seconds: float) -> None:
            self.now += seconds

    clock = Clock()
    monkeypatch.setattr("nemcon._core.api.time", clock)
    api = Api(None, 0.25)
    assert (api.left_ms(), api.pause(0.25), clock.now) == (251, False, 100)
    assert (api.pause(0.125), clock.now) == (True, 100.125)
    clock.now = 100.25
    with pytest.raises(NemconError, match="DEADLINE_EXCEEDED"):
        api.post("begin", {}, {})


def test_each_request_goes_to_the_next_address_if_one_is_down() -> None:
    def urls() -> str:
        with socket.create_server(("127.0.0.1", 0)) as closed:
            return f"http://127.0.0.1:{closed.getsockname()[1]}, {environ['NEMCON_URL']}"

    def callee(ticket: str) -> None:
        with join(ticket, url=urls()) as stock:
            stock.sql(sell("a"))

    transact(lambda tx: tx.on("stock").invite(callee), url=urls())
    assert sold() == ["a"]


def test_threads_find_the_coordinator_of_their_ticket_whichever_the_others_prefer() -> None:
    urls = f"{failing('', *[{'reason': 'NOT_MINE'}] * 100)},{environ['NEMCON_URL']}"

    def callee(ticket: str) -> None:
        with join(ticket, url=urls) as stock:
            stock.sql(sell(ticket))

    with ThreadPoolExecutor(4) as threads:
        list(threads.map(lambda _: transact(lambda tx: tx.on("stock").invite(callee)), range(12)))
    assert len(sold()) == 12


def test_an_interrupt_does_not_wait_for_a_coordinator_that_is_down(monkeypatch: pytest.MonkeyPatch) -> None:
    def work(_: Transaction) -> None:
        raise KeyboardInterrupt

    monkeypatch.setattr("nemcon._core.run.ABORT_S", 0.05)
    with pytest.raises(KeyboardInterrupt):
        transact(work, url=failing("end", *[OVERLOADED] * 100_000), timeout_s=3600)


def test_named_parameters_and_expected_rows() -> None:
    assert transact(lambda tx: tx.on("stock").sql("SELECT CAST(:a AS float8)", {"a": 0.1}).rows) == [(0.1,)]
    with pytest.raises(NemconError, match="2 were expected"):
        transact(lambda tx: tx.on("stock").sql(sell("a"), expect_rows=2))
    assert sold() == []


@pytest.mark.parametrize("report", [None, INTERNAL])
@pytest.mark.parametrize(("error", "reason"), [(Regret(), "NOT_JOINED"), (NemconError("CONFLICT", ""), "CONFLICT")])
def test_a_failed_call_aborts_with_its_reason(report: Any, error: Exception, reason: str) -> None:
    def call(_: str) -> None:
        raise error

    def work(tx: Transaction) -> None:
        with pytest.raises(TransactionAborted) as aborted:
            tx.on("stock").invite(call)
        raise SystemExit((aborted.value.reason, aborted.value.retryable))

    with pytest.raises(SystemExit) as ended:
        transact(work, url=failing("stock", None, report))
    assert ended.value.args == ((reason, reason == "CONFLICT"),)


def test_a_conflict_whose_first_report_is_lost_stays_a_conflict(sync_api: Alchemy) -> None:
    def call(_: str) -> None:
        raise NemconError("CONFLICT", "A row is held.")

    sync_api.configure(url=failing("orders", None, INTERNAL))
    with pytest.raises(TransactionAborted, match=r"^CONFLICT.*set the option attempts"):
        sync_api.service.transact(lambda tx: tx.on("orders").invite(call))


def test_a_redirect_is_a_failed_call(sync_api: Alchemy) -> None:
    with pytest.raises(TransactionAborted, match=r"answered 300\."):
        transact(lambda tx: tx.on("stock").fetch(sync_api.request(lambda: 300)))


def test_a_key_is_printable_text_and_a_result_without_one_any_value() -> None:
    key = f"ä{uuid.uuid4()}"
    assert transact(str, key=key) == transact(lambda _: "again", key=key)
    for options in ({"key": ""}, {"key": "\ud800"}, {"fingerprint": "lamp"}, {"key": key, "fingerprint": 7}):
        with pytest.raises(NemconError, match="INVALID_REQUEST"):
            transact(str, **options)
    ended = transact(lambda tx: tx)
    with pytest.raises(NemconError, match=r"NOT_ACTIVE: \S+ has ended\.$"):
        ended.on("stock").sql(sell("late"))


def test_a_time_keeps_its_zone_or_its_lack_of_one() -> None:
    noon = datetime(2020, 1, 1, 12)
    assert to_json([noon, noon.replace(tzinfo=timezone(timedelta(hours=1)))]) == [
        "2020-01-01 12:00:00",
        {"timestamp": "2020-01-01T11:00:00Z"},
    ]


def test_a_begin_that_is_cut_off_does_not_hide_why_the_coordinator_is_unreachable() -> None:
    url = failing("runs", {"reason": "COORDINATOR_UNREACHABLE", "retryable": True}, {"reason": "DEADLINE_EXCEEDED"})
    with pytest.raises(NemconError, match="COORDINATOR_UNREACHABLE"):
        transact(str, url=url, timeout_s=NEVER_S)


def test_a_begin_that_is_cut_off_does_not_hide_a_held_key() -> None:
    url = failing("runs", {**OVERLOADED, "abortReason": "KEY_IN_PROGRESS"}, {"reason": "DEADLINE_EXCEEDED"})
    with pytest.raises(NemconError, match="KEY_IN_PROGRESS"):
        transact(str, url=url, timeout_s=NEVER_S)

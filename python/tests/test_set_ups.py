"""Defaults, and engines, aliases and event loops of less common kinds."""

import asyncio
import queue
import threading
from typing import Any

import pytest
from django import db
from django.core.signals import request_finished
from sqlalchemy import create_engine, event
from sqlalchemy.exc import DBAPIError
from sqlalchemy.pool import StaticPool
from stacks import NEVER_S, Alchemy, Django, Stack, admin, alias, sell, sold, url_for

import nemcon
import nemcon.django
from nemcon._core.extra_connection import extra_connection_of
from nemcon._core.source import Options
from nemcon.sqlalchemy import enlist

MADE_UP = f"a~{'a' * 22}"


def test_an_engine_has_the_same_defaults_as_django() -> None:
    assert enlist(create_engine(url_for("psycopg")))._source.options == Options()


@pytest.mark.parametrize("url", ["sqlite://", url_for("psycopg")], ids=["database", "driver"])
def test_another_database_or_driver_is_refused_at_the_join(url: str) -> None:
    engine = create_engine(url)
    engine.dialect.driver = "other"
    service = enlist(engine)
    with pytest.raises(nemcon.NemconError, match="needs PostgreSQL"):
        service.join(MADE_UP, lambda: None)


@pytest.mark.parametrize(
    ("url", "options", "advice"),
    [
        ("sqlite://", {}, "Use a file"),
        (url_for("psycopg"), {"poolclass": StaticPool}, "Use the default pool"),
        (url_for("psycopg"), {}, None),
    ],
    ids=["database", "pool", "none"],
)
def test_an_engine_that_cannot_join_is_warned_of_and_serves_plain_work(
    url: str, options: Any, advice: str | None, caplog: pytest.LogCaptureFixture
) -> None:
    engine = create_engine(url, **options)
    enlist(engine)
    warned = [text for text in caplog.messages if text.startswith("NEMCON_CANNOT_JOIN")]
    assert [str(advice) in text for text in warned] == ([] if advice is None else [True])
    with engine.connect() as connection:
        assert connection.exec_driver_sql("SELECT 1").scalar() == 1
    engine.dispose()


@pytest.mark.parametrize(
    ("backend", "is_warned"), [("dummy", True), ("sqlite3", False), ("postgresql", False), ("missing", False)]
)
@pytest.mark.parametrize("site", ["wsgi"], indirect=True)
def test_django_starts_on_any_database_and_warns_if_it_cannot_join(
    site: Django, backend: str, is_warned: bool, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    with monkeypatch.context() as patch:
        patch.setitem(db.connections.settings["default"], "ENGINE", f"django.db.backends.{backend}")
        nemcon.django.Middleware(lambda request: None)
    assert ("NEMCON_CANNOT_JOIN" in caplog.text, "with nemcon.join(ticket)" in caplog.text) == (is_warned, is_warned)


@pytest.mark.parametrize(("default", "level"), [("SERIALIZABLE", "serializable"), ("AUTOCOMMIT", "read committed")])
def test_an_engine_with_autocommit_joins_at_its_default_level(default: Any, level: str) -> None:
    stack = Alchemy("psycopg", execution_options={"isolation_level": "AUTOCOMMIT"})
    stack.auto("SELECT 1")
    stack.engine.dialect.default_isolation_level = default
    assert stack.order(lambda: stack.auto("SHOW transaction_isolation")) == (200, f'["{level}"]')


def test_a_driver_that_prepares_every_statement_joins() -> None:
    stack = Alchemy("psycopg", connect_args={"prepare_threshold": 0})
    stack.keeps_meaning(lambda: stack.auto(sell("a")), ["a"])


def test_a_connection_serves_one_request_after_another() -> None:
    stack = Alchemy("asyncpg")
    opened = []
    event.listen(stack.engine, "connect", lambda *_: opened.append(1))
    assert ([stack.order(lambda: None)[0] for _ in range(2)], opened) == ([200, 200], [1])


def test_the_engine_recognises_a_lost_connection(sync_api: Alchemy) -> None:
    seen = []

    def handler() -> None:
        try:
            sync_api.auto("SELECT pg_terminate_backend(pg_backend_pid())")
        except DBAPIError as error:
            seen.append(error.connection_invalidated)

    sync_api.aborts(handler, "RESOURCE_FAILED")
    assert seen == [True]


def test_each_driver_reports_a_conflict_with_its_state(alchemy: Alchemy) -> None:
    conflict = "DO $$BEGIN RAISE serialization_failure; END$$"
    alchemy.aborts(lambda: alchemy.auto(conflict), "CONFLICT A statement failed with SQLSTATE 40001")


def test_a_bound_coroutine_joins(sync_api: Alchemy) -> None:
    async def job() -> None:
        sync_api.auto(sell("a"))

    def handler() -> None:
        bound = nemcon.bind(job)
        with nemcon.outside():
            asyncio.run(bound())

    sync_api.keeps_meaning(handler, ["a"])


def test_an_exit_waits_for_the_thread_that_follows_a_decision(sync_api: Alchemy) -> None:
    threads: queue.Queue[threading.Thread] = queue.Queue()
    sync_api.order(lambda: nemcon.after_commit(lambda: threads.put(threading.current_thread())))
    assert not threads.get(timeout=NEVER_S).daemon


def test_the_event_loops_of_two_threads_share_no_connection() -> None:
    source = Alchemy("asyncpg").source
    assert Stack().start(lambda: extra_connection_of(source))() is not extra_connection_of(source)


def test_djangos_join_returns_a_value_without_a_length() -> None:
    value = nemcon.transact(lambda tx: tx.on("stock").invite(lambda ticket: nemcon.django.join(ticket, lambda: 7)))
    db.connection.close()
    assert value == 7


def test_a_question_for_a_decision_leaves_djangos_connection_as_it_was(site: Django) -> None:
    db.connection.ensure_connection()
    site.source.scalar("SELECT 1")
    assert db.connection.connection is not None
    db.connection.close()
    site.source.scalar("SELECT 1")
    assert db.connection.connection is None


@pytest.mark.parametrize(("site", "name"), [("wsgi", "WSGIHandler"), ("asgi", "ASGIHandler")], indirect=["site"])
def test_request_finished_has_its_usual_sender(site: Django, name: str) -> None:
    senders = []

    def receiver(sender: type, **_: Any) -> None:
        if nemcon.transaction_id():
            senders.append(sender.__name__)

    request_finished.connect(receiver)
    site.order(lambda: None)
    request_finished.disconnect(receiver)
    assert senders == [name]


def test_a_request_that_has_written_reads_an_alias_of_another_kind(
    site: Django, monkeypatch: pytest.MonkeyPatch
) -> None:
    def handler() -> None:
        site.auto(sell("a"))
        with db.connections["other"].cursor() as cursor:
            cursor.execute("SELECT * FROM sqlite_master")

    sqlite = {**alias, "ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}
    monkeypatch.setitem(db.connections.settings, "other", sqlite)
    assert (site.order(handler)[0], sold()) == (200, ["a"])


def test_a_join_without_a_ticket_stays_in_the_request_around_it(sync_api: Alchemy) -> None:
    sync_api.keeps_meaning(lambda: sync_api.service.join(None, lambda: sync_api.auto(sell("a"))), ["a"])


def test_callproc_joins() -> None:
    stack = Alchemy("psycopg2")

    def handler() -> None:
        with stack.engine.begin() as connection:
            connection.connection.cursor().callproc("sell", ["a"])

    stack.keeps_meaning(handler, ["a"])


@pytest.mark.parametrize("state", ["alive", "lost", "prepares everything"])
def test_django_joins_on_the_threads_connection_and_keeps_it_unless_it_is_lost(
    state: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    def work() -> None:
        db.connection.cursor().execute(sell("a"))

    binding = {"prepare_threshold": 0, "server_side_binding": True} if state == "prepares everything" else {}
    db.connection.close()
    monkeypatch.setitem(alias, "OPTIONS", {"pool": {"min_size": 1}, **binding})
    try:
        db.connection.ensure_connection()
        if state == "lost":
            pid = db.connection.connection.info.backend_pid
            admin.execute(f"SELECT pg_terminate_backend({pid}, {int(NEVER_S * 1000)})")
        nemcon.transact(lambda tx: tx.on("stock").invite(lambda ticket: nemcon.django.join(ticket, work)))
        assert (db.connection.connection is None, sold()) == (state == "lost", ["a"])
    finally:
        db.connection.close()
        db.connection.close_pool()

"""A notification leaves after the commit, or its request aborts."""

from collections.abc import Iterator
from contextlib import suppress
from functools import partial
from typing import Any

import psycopg
import pytest
import sqlalchemy
from django import db
from stacks import DATABASE, NEVER_S, Alchemy, Django, Regret, Stack, admin, sell, url_for


@pytest.fixture
def heard() -> Iterator[Any]:
    with psycopg.connect(DATABASE, autocommit=True) as listener:
        listener.execute('LISTEN jobs; LISTEN "Jobs"')
        yield lambda count: [each[:2] for each in listener.notifies(timeout=NEVER_S, stop_after=count)]


@pytest.fixture
def job_table() -> Iterator[None]:
    admin.execute("""CREATE TABLE job (id text);
      CREATE FUNCTION announce() RETURNS trigger LANGUAGE plpgsql AS
        $$ BEGIN PERFORM pg_notify('jobs', NEW.id); RETURN NEW; END $$;
      CREATE TRIGGER announce AFTER INSERT ON job FOR EACH ROW EXECUTE FUNCTION announce()""")
    yield
    admin.execute("DROP TABLE job; DROP FUNCTION announce")


@pytest.mark.usefixtures("job_table")
def test_only_committed_notifications_arrive(any_stack: Stack, heard: Any) -> None:
    def handler() -> None:
        with suppress(Regret), any_stack.transaction() as run:
            run("SELECT pg_notify('jobs', 'rolled back')")
            raise Regret
        any_stack.auto("INSERT INTO job VALUES ('a')")
        any_stack.auto("SELECT pg_notify('jobs', 'b')")
        assert any_stack.auto("NOTIFY Jobs;") == []
        any_stack.auto("""NOTIFY "Jobs", 'It''s \\ C' -- a comment""")

    any_stack.order(partial(any_stack.auto, "NOTIFY jobs, 'aborted'"), commits=False)
    assert any_stack.order(handler)[0] == 200
    assert heard(4) == [("jobs", "a"), ("jobs", "b"), ("jobs", ""), ("Jobs", "It's \\ C")]


def test_a_payload_may_be_a_parameter(site: Django, heard: Any) -> None:
    def handler() -> None:
        db.connection.cursor().execute("NOTIFY jobs, %s", ["It's"])

    assert site.order(handler)[0] == 200
    assert heard(1) == [("jobs", "It's")]


def test_the_recording_path_does_not_stay_in_the_pool() -> None:
    stack = Alchemy("psycopg", pool_size=1)
    before = stack.auto("SHOW search_path")
    statements = ["SELECT pg_notify('other', '')", "SET search_path = public"]
    assert stack.order(lambda: [stack.auto(sql) for sql in statements])[0] == 200
    assert stack.auto("SHOW search_path") == before


def test_what_is_not_recorded_aborts(sync_api: Alchemy, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("nemcon._routes.schema.SCHEMA_LASTS_S", 0)
    sync_api.aborts(partial(sync_api.auto, "SELECT pg_catalog.pg_notify('jobs', '')"), "brokers.md")
    admin.execute("ALTER FUNCTION nemcon_notify.notification_survey RENAME TO hidden")
    try:
        sync_api.aborts(partial(sync_api.auto, "NOTIFY jobs"), "nemcon doctor")
    finally:
        admin.execute("ALTER FUNCTION nemcon_notify.hidden RENAME TO notification_survey")


def test_a_view_does_not_notify_within_another_connections_savepoint(alchemy: Alchemy) -> None:
    def handler(query: str) -> list[Any]:
        with suppress(Regret), alchemy.transaction() as run:
            run(sell("a"))
            alchemy.auto(query)
            level = run("SHOW client_min_messages")
            raise Regret
        return level

    alchemy.keeps_meaning(partial(handler, "SELECT 1"), [])
    alchemy.configure(wait_s=0.05)
    admin.execute("CREATE VIEW waking AS SELECT 1 FROM pg_notify('jobs', '')")
    try:
        alchemy.aborts(partial(handler, "SELECT * FROM waking"), "waited for another local transaction")
    finally:
        admin.execute("DROP VIEW waking")


@pytest.mark.parametrize("sql", ["NOTIFY jobs", "SELECT pg_notify('jobs', '')"])
def test_another_engine_does_not_notify_before_the_decision(sync_api: Alchemy, sql: str) -> None:
    def handler() -> None:
        with sqlalchemy.create_engine(url_for("psycopg"), poolclass=sqlalchemy.NullPool).begin() as connection:
            connection.exec_driver_sql(sql)

    sync_api.aborts(handler, "through another engine")

"""The connections of a request share one session of PostgreSQL, with its settings and advisory locks."""

import threading
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from contextvars import ContextVar
from functools import partial
from typing import Any

import pytest
from django.db.backends.signals import connection_created
from sqlalchemy import NullPool, event
from stacks import Alchemy, Django, Regret, Stack, admin, run_on, sell, sold

TENANT = "SELECT concat(current_setting('app.tenant', true))"
tenant = ContextVar("tenant", default="nobody")


def is_free(key: str) -> bool:
    return admin.execute(f"SELECT pg_try_advisory_xact_lock({key})").fetchall() == [(True,)]


@contextmanager
def function(body: str) -> Iterator[str]:
    admin.execute(f"CREATE FUNCTION act() RETURNS int LANGUAGE plpgsql AS $$ BEGIN {body}; RETURN 1; END $$")
    try:
        yield "SELECT act()"
    finally:
        admin.execute("DROP FUNCTION act")


def set_tenant(connection: Any, *_: Any, **__: Any) -> None:
    with closing(connection.cursor()) as cursor:
        cursor.execute(f"SET app.tenant = {tenant.get()}")
    connection.commit()


def read_as(stack: Stack, name: str) -> list[Any]:
    tenant.set(name)
    with stack.transaction() as run:
        return list(run(TENANT))


def test_an_advisory_lock_lasts_until_the_decision(stack: Stack) -> None:
    def handler() -> Any:
        stack.auto("SELECT pg_advisory_lock(-17), pg_advisory_lock_shared(-1, 2), pg_advisory_lock(19)")
        stack.auto(sell("a"))
        with suppress(Regret), stack.transaction() as run:
            unlocked = run("SELECT pg_advisory_unlock(-17) AND pg_advisory_unlock_shared(-1, 2)")
            raise Regret
        return unlocked

    keys, free = ["-17", "-1, 2", "19"], list[bool]()
    assert (stack.order(handler, then=lambda: free.extend(map(is_free, keys))), sold()) == ((200, "[true]"), ["a"])
    assert free == [False] * 3
    assert all(map(is_free, keys))


def test_a_failed_request_leaves_no_advisory_lock(alchemy: Alchemy) -> None:
    def handler(lock: str) -> None:
        alchemy.auto(lock)
        alchemy.auto("LISTEN sales")

    alchemy.aborts(partial(handler, "SELECT pg_try_advisory_lock(18)"), "LISTEN")
    assert is_free("18")
    with function("PERFORM pg_advisory_lock(18)") as call:
        alchemy.aborts(partial(handler, call), "LISTEN")
    assert is_free("18")


def test_late_work_does_not_go_on_without_its_lock(sync_api: Alchemy) -> None:
    locked, answered = threading.Event(), threading.Event()
    jobs = []

    def job() -> None:
        with sync_api.engine.connect() as connection:
            run_on(connection, "SELECT pg_advisory_lock(21)")
            connection.commit()
            locked.set()
            sync_api.wait(answered)
            run_on(connection, sell("a"))

    def handler() -> None:
        jobs.append(sync_api.start(job))
        sync_api.wait(locked)

    sync_api.order(handler, then=answered.set)
    assert "advisory lock" in str(jobs[0]())


@pytest.mark.parametrize(
    ("first", "second", "cause"),
    [
        ("SET search_path = acme, public", sell("a"), "have set search_path differently"),
        ("SELECT act()", TENANT, "have set app.region differently"),
        ("SELECT pg_advisory_lock(20)", "SELECT pg_try_advisory_lock(20)", "the same advisory lock"),
    ],
)
def test_connections_may_not_share_a_setting_or_lock(sync_api: Alchemy, first: str, second: str, cause: str) -> None:
    def handler() -> None:
        with sync_api.engine.connect() as connection:
            run_on(connection, first)
            connection.commit()
            sync_api.auto(second)

    with function("PERFORM set_config('app.region', lower('EU'), false)"):
        sync_api.aborts(handler, cause)


def test_a_local_setting_of_a_function_ends_with_its_transaction(stack: Stack) -> None:
    def handler() -> Any:
        with stack.transaction() as run:
            run(call)
            inside = run(f"{TENANT} || current_user")
        return inside + stack.auto(f"{TENANT} || current_user")

    def beside() -> None:
        with stack.transaction() as run:
            run(sell("a"))
            stack.start(lambda: stack.auto(call))()

    with function("PERFORM set_config('app.tenant', '7', true); SET LOCAL ROLE pg_monitor") as call:
        stack.keeps_meaning(handler, [])
        stack.configure(wait_s=0.01)
        stack.aborts(beside, "waited for another local transaction")
    with function("PERFORM set_config('app.tenant', '7', 1 = 1)") as call:
        stack.aborts(handler, "app.tenant, locally or not")


def test_the_writes_of_a_function_are_checked_at_the_local_commit(stack: Stack) -> None:
    def handler() -> None:
        with pytest.raises(Exception, match="foreign key"), stack.transaction() as run:
            run(call)

    with function("INSERT INTO sale_line VALUES ('none')") as call:
        stack.keeps_meaning(handler, [])


def test_an_invalidated_connection_passes_no_setting_on() -> None:
    stack = Alchemy("psycopg", pool_size=1)

    def handler(reads: bool = False) -> Any:
        with stack.engine.connect() as connection:
            set_tenant(connection.connection)
            connection.invalidate()
        return stack.auto(TENANT) if reads else None

    assert (stack.order(handler)[0], stack.auto(TENANT)) == (200, [""])
    stack.aborts(partial(handler, True), "have set app.tenant differently")


def test_a_checkout_listener_that_remembers_the_tenant() -> None:
    stack = Alchemy("psycopg", pool_size=1)

    @event.listens_for(stack.engine, "checkout")
    def switch(connection: Any, record: Any, _: Any) -> None:
        if record.info.get("tenant") != tenant.get():
            set_tenant(connection)
            record.info["tenant"] = tenant.get()

    stack.keeps_meaning(lambda: [read_as(stack, name) for name in ("a", "a", "nobody", "b")], [])
    assert stack.auto(TENANT) == ["nobody"]


def test_a_connect_listener_without_a_pool_sets_the_tenant() -> None:
    stack = Alchemy("psycopg", poolclass=NullPool)
    event.listen(stack.engine, "connect", set_tenant)
    stack.keeps_meaning(lambda: [read_as(stack, name) for name in "ab"], [])


def test_connection_created_sets_the_tenant(site: Django) -> None:
    connection_created.connect(set_tenant)
    try:
        site.keeps_meaning(partial(read_as, site, "a"), [])
    finally:
        connection_created.disconnect(set_tenant)

"""Sessions, pools, and FastAPI's dependencies and background tasks."""

import asyncio
import os
import threading
from collections.abc import Iterator
from contextlib import suppress
from typing import Annotated, Any

import pytest
from fastapi import BackgroundTasks, Depends
from sqlalchemy import create_engine, event, func, select, text
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column
from stacks import NEVER_S, Alchemy, run_on, sell, sold, url_for

import nemcon
from nemcon.sqlalchemy import enlist


class Base(DeclarativeBase):
    pass


class Sale(Base):
    __tablename__ = "sale"
    id: Mapped[str] = mapped_column(primary_key=True)
    level: Mapped[str | None]


def test_objects_that_a_commit_has_expired_load_the_new_values(alchemy: Alchemy) -> None:
    def handler() -> Any:
        with Session(alchemy.engine) as session:
            old, new = Sale(id="a", level="old"), Sale(id="b")
            session.add_all([old, new])
            session.commit()
            old.level = "changed"
            with suppress(Exception), session.begin_nested():
                session.execute(text(sell("a")))
            session.commit()
            return [old.level, new.id, *session.scalars(select(Sale.id).order_by("id").execution_options(yield_per=1))]

    alchemy.keeps_meaning(handler, ["a", "b"])


def test_dependencies_and_background_tasks_join(sync_api: Alchemy) -> None:
    def committing() -> Iterator[Session]:
        with Session(sync_api.engine) as session, session.begin():
            yield session

    @sync_api.app.post("/background")
    async def handler(session: Annotated[Session, Depends(committing)], tasks: BackgroundTasks) -> None:
        session.add(Sale(id="a"))
        tasks.add_task(sync_api.auto, sell("b"))
        await asyncio.get_running_loop().run_in_executor(None, sync_api.auto, sell("c"))

    assert (sync_api.order("/background", commits=False)[0], sold()) == (200, [])
    assert (sync_api.order("/background")[0], sold()) == (200, ["a", "b", "c"])


def test_gathered_sessions_lose_no_update(async_api: Alchemy) -> None:
    async def append() -> None:
        async with AsyncSession(async_api.given) as session, session.begin():
            sale = (await session.scalars(select(Sale).with_for_update())).one()
            sale.id += "+"

    @async_api.app.post("/gather")
    async def handler() -> None:
        async with async_api.given.begin() as connection:
            await connection.execute(text(sell("a")))
        await asyncio.gather(append(), append(), append())

    async_api.keeps_meaning("/gather", ["a+++"])


@pytest.mark.parametrize("driver", ["asyncpg", "psycopg_async"])
def test_a_cancelled_statement_aborts_and_frees_the_connection(driver: str) -> None:
    async def main(ticket: str) -> None:
        engine = create_async_engine(url_for(driver), pool_size=1, max_overflow=0)

        async def work() -> None:
            async with engine.connect() as connection:
                await connection.execute(text(sell("a")))
                with suppress(asyncio.TimeoutError):
                    await asyncio.wait_for(connection.execute(text(f"SELECT pg_sleep({NEVER_S})")), 0.05)

        try:
            await enlist(engine, wait_s=NEVER_S).join_async(ticket, work)
        finally:
            with nemcon.outside():
                async with engine.begin() as connection:
                    await connection.execute(text(sell("next")))
            await engine.dispose()

    with pytest.raises(nemcon.TransactionAborted) as aborted:
        nemcon.transact(lambda tx: tx.on("stock").invite(lambda ticket: asyncio.run(main(ticket))))
    assert "CancelledError" in str(aborted.value.__cause__)
    assert sold() == ["next"]


def test_options_of_a_connection(alchemy: Alchemy) -> None:
    def write(**options: Any) -> None:
        with alchemy.engine.connect().execution_options(**options) as connection:
            connection.execute(select(func.set_config("app.tenant", "7", True)))
            run_on(connection, sell("a"))
            connection.commit()

    def handler() -> Any:
        with pytest.raises(Exception, match="read-only"):
            write(postgresql_readonly=True)
        write(isolation_level="READ COMMITTED")
        return alchemy.auto("SELECT concat(current_setting('app.tenant', true))")

    alchemy.keeps_meaning(handler, ["a"])
    alchemy.aborts(lambda: write(isolation_level="REPEATABLE READ"), 'isolation="repeatable read"')


@pytest.mark.parametrize("driver", ["psycopg", "psycopg2", "asyncpg"])
def test_an_engine_with_autocommit_a_checkout_listener_and_a_new_pool(driver: str) -> None:
    stack = Alchemy(driver, isolation_level="AUTOCOMMIT", pool_pre_ping=True, pool_size=1)
    tenants = ["none"]
    event.listen(stack.engine, "checkout", lambda real, *_: real.cursor().execute(f"SET app.tenant = {tenants[0]}"))
    stack.engine.dispose()

    def handler() -> None:
        for tenants[0] in "ab":
            with stack.engine.connect() as connection:
                run_on(connection, "INSERT INTO sale VALUES (current_setting('app.tenant'))")

    def mixed() -> None:
        tenants[0] = "c"
        with stack.engine.connect() as connection:
            handler()
            run_on(connection, "SHOW app.tenant")

    stack.aborts(mixed, "have set app.tenant differently")
    stack.keeps_meaning(handler, ["a", "b"])


def test_an_exhausted_pool_is_named() -> None:
    stack = Alchemy("psycopg", pool_size=1, max_overflow=0, pool_timeout=0.01)
    with stack.engine.connect():
        assert stack.order(lambda: None)[1].startswith("OVERLOADED The pool")


def test_no_other_connection_commits_in_silence(sync_api: Alchemy) -> None:
    with sync_api.engine.connect() as shared:
        sync_api.aborts(lambda: run_on(shared, sell("a")), "opened outside this request")
    with create_engine(url_for("psycopg")).connect() as other:
        sync_api.aborts(lambda: run_on(other, sell("a")), "another engine")
        sync_api.keeps_meaning(lambda: run_on(other, "SELECT 1"), [])
    sync_api.aborts(lambda: sync_api.engine.raw_connection().transaction(), "driver's transaction")


def test_a_session_that_outlives_its_request_serves_only_plain_ones(sync_api: Alchemy) -> None:
    with Session(sync_api.engine) as session:

        def write() -> None:
            session.execute(text(sell("a")))
            session.commit()

        assert sync_api.order(lambda: session.scalar(text("SELECT 200")), commits=False)[0] == 200
        sync_api.aborts(write, "opened outside this request")
        assert (sync_api.call(write)[0], sold()) == (200, ["a"])


def test_a_forked_process_is_refused_the_connection(sync_api: Alchemy) -> None:
    def handler() -> Any:
        if (child := os.fork()) == 0:
            try:
                sync_api.auto(sell("a"))
            except nemcon.NemconError:
                os._exit(1)
            finally:
                os._exit(0)
        return [os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])]

    assert (sync_api.order(handler), sold()) == ((200, "[1]"), [])


def test_a_caller_that_has_gone_leaves_nothing_prepared(sync_api: Alchemy) -> None:
    async def app(_: Any, receive: Any, send: Any) -> None:
        sync_api.auto(sell("a"))
        await receive()
        await send({"type": "http.response.start", "status": 200})
        await send({"type": "http.response.body"})

    async def call(ticket: str) -> None:
        messages: asyncio.Queue[object] = asyncio.Queue()
        messages.put_nowait({"type": "http.disconnect"})
        request = {"type": "http", "headers": [(b"nemcon-ticket", ticket.encode())]}
        await sync_api.service.asgi(app)(request, messages.get, messages.put)

    sync_api.configure(strict=True)
    with pytest.raises(nemcon.TransactionAborted, match="rolled back"):
        nemcon.transact(lambda tx: tx.on("stock").invite(lambda ticket: asyncio.run(call(ticket))))


def test_a_late_task_does_not_block_the_loop_that_has_to_answer(sync_api: Alchemy) -> None:
    returned = threading.Event()
    tasks = []

    async def late() -> None:
        while not returned.is_set():
            await asyncio.sleep(0)
            returned.wait(0.001)
        with suppress(nemcon.NemconError):
            sync_api.auto(sell("a"))

    async def work() -> None:
        event.listen(sync_api.engine, "checkin", lambda *_: returned.set(), once=True)
        tasks.append(asyncio.create_task(late()))

    with pytest.raises(nemcon.TransactionAborted) as aborted:
        nemcon.transact(lambda tx: tx.on("stock").invite(lambda t: asyncio.run(sync_api.service.join_async(t, work))))
    assert "block the event loop" in str(aborted.value.__cause__)


def test_a_failed_background_task_is_named(sync_api: Alchemy) -> None:
    @sync_api.app.post("/failing")
    def handler(tasks: BackgroundTasks) -> None:
        sync_api.auto(sell("a"))
        tasks.add_task(lambda: 1 / 0)

    status, failure = sync_api.order("/failing")
    assert (status, sold()) == (500, [])
    assert "background task, failed with ZeroDivisionError" in failure

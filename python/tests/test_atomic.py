"""Transactions that an enlisted service begins itself."""

import asyncio
import threading
import uuid
from collections.abc import Iterator
from contextlib import suppress
from functools import partial
from typing import Annotated, Any

import fastapi
import pytest
from sqlalchemy import NullPool, event, text
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import Session
from stacks import NEVER_S, Alchemy, Regret, Stack, sell, sold, url_for
from test_send import Sale
from topics import Topic

import nemcon
from nemcon._core.api import Api
from nemcon.sqlalchemy import enlist

CONFLICT = "DO $$ BEGIN RAISE serialization_failure; END $$"
DISCONNECT = "SELECT pg_terminate_backend(pg_backend_pid())"


def test_one_handler_serves_requests_with_and_without_a_ticket(stack: Stack, topic: Topic) -> None:
    def work() -> str:
        stack.auto(sell("a"))
        stack.atomic(lambda: topic.send("a"))
        return "sold"

    stack.keeps_meaning(lambda: stack.atomic(work), ["a"])
    assert topic.news() == ["a", "a"]


def test_an_error_is_raised_again_and_leaves_nothing(any_stack: Stack, topic: Topic) -> None:
    def work() -> None:
        any_stack.auto(sell("a"))
        topic.send("a")
        raise Regret

    def handler() -> None:
        with suppress(Regret):
            any_stack.atomic(work)

    assert (any_stack.call(handler)[0], any_stack.order(handler)[0], topic.news(), sold()) == (200, 200, [], [])


def test_work_runs_again_after_a_conflict_and_a_lost_connection(stack: Stack, topic: Topic) -> None:
    statements = [CONFLICT, DISCONNECT, sell("a")]

    def work() -> None:
        topic.send(len(statements))
        stack.auto(statements.pop(0))

    assert (stack.call(lambda: stack.atomic(work))[0], topic.news(), sold()) == (200, [1], ["a"])


def test_work_that_has_not_begun_takes_no_attempt() -> None:
    stack, losses = Alchemy("psycopg"), [True, True]
    event.listen(stack.engine, "checkout", lambda connection, *_: losses and losses.pop() and connection.close())
    assert (stack.atomic(lambda: stack.auto("SELECT 7"), attempts=1), losses) == ([7], [])


@pytest.mark.parametrize(
    ("sql", "catches", "kind", "reason"),
    [
        ("LISTEN sales", False, nemcon.NemconError, "INVALID_REQUEST"),
        ("LISTEN sales", True, nemcon.TransactionAborted, "NOT_JOINED"),
        (CONFLICT, False, nemcon.TransactionAborted, "CONFLICT"),
    ],
)
def test_a_refusal_is_raised_again_unless_the_work_has_caught_it(
    sync_api: Alchemy, sql: str, catches: bool, kind: type, reason: str
) -> None:
    def work() -> None:
        with suppress(Exception if catches else Regret):
            sync_api.auto(sql)

    with pytest.raises(nemcon.NemconError) as raised:
        sync_api.atomic(work, attempts=1)
    assert (type(raised.value), raised.value.reason) == (kind, reason)


def test_nothing_begins_within_a_plain_local_transaction(stack: Stack) -> None:
    def handler() -> None:
        with stack.transaction() as run:
            run(sell("a"))
            with pytest.raises(nemcon.NemconError, match="A local transaction is open"):
                stack.atomic(lambda: None)
        stack.atomic(lambda: stack.auto(sell("b")))

    assert (stack.call(handler)[0], sold()) == (200, ["a", "b"])


def test_a_session_that_has_read_must_return_its_connection_first(sync_api: Alchemy) -> None:
    with Session(sync_api.engine) as session:
        with session.begin(), pytest.raises(nemcon.NemconError, match="A local transaction is open"):
            sync_api.atomic(lambda: 7)
        session.execute(text("SELECT 1"))
        with pytest.raises(nemcon.NemconError, match=r"Call close\(\)"):
            sync_api.atomic(lambda: 7)
        session.close()
        assert sync_api.atomic(lambda: session.scalar(text("SELECT 7"))) == 7


def test_the_read_of_a_dependency_is_seen_from_the_handlers_thread(sync_api: Alchemy) -> None:
    def authenticated() -> Iterator[Session]:
        with Session(sync_api.engine) as session:
            session.get(Sale, "a")
            yield session

    @sync_api.app.post("/read-first")
    def handler(session: Annotated[Session, fastapi.Depends(authenticated)]) -> Any:
        with pytest.raises(nemcon.NemconError, match=r"Call close\(\)"):
            sync_api.atomic(lambda: 7)
        session.close()
        return sync_api.atomic(lambda: 7)

    assert sync_api.call("/read-first") == (200, "7")


@pytest.mark.parametrize("change", ["add", "add and send", "update", "delete", "add to an older transaction"])
def test_unflushed_changes_never_commit_after_the_work(
    sync_api: Alchemy, topic: Topic, change: str, caplog: pytest.LogCaptureFixture
) -> None:
    def work() -> None:
        if change == "update":
            session.get_one(Sale, "a").id = "b"
        elif change == "delete":
            session.delete(session.get_one(Sale, "a"))
        else:
            session.add(Sale(id="b"))
        if change != "add":
            topic.send(change)

    sync_api.configure(wait_s=0.01)
    sync_api.auto(sell("a"))
    with Session(sync_api.engine) as session:
        if "older" in change:
            sync_api.atomic(lambda: session.get(Sale, "a"))
        with pytest.raises(nemcon.NemconError, match="left a local transaction open"):
            sync_api.atomic(work)
        with pytest.raises(nemcon.NemconError, match="was rolled back"):
            session.commit()
    assert (topic.news(), sold()) == ([], ["a"])
    assert "A transaction that this service has begun is rolled back" in caplog.text


@pytest.mark.parametrize("commits", [True, False])
def test_a_session_on_anothers_connection_ends_with_that(sync_api: Alchemy, topic: Topic, commits: bool) -> None:
    def work() -> Session:
        with Session(sync_api.engine) as session:
            helper = Session(session.connection())
            helper.add(Sale(id="a"))
            helper.flush()
            topic.send("within")
            session.commit() if commits else session.rollback()
        topic.send("after")
        return helper

    sync_api.configure(wait_s=0.01)
    sync_api.atomic(work)
    assert (sold(), topic.news()) == ((["a"], ["within", "after"]) if commits else ([], ["after"]))


def test_a_read_after_the_commit_may_stay_open(sync_api: Alchemy, topic: Topic) -> None:
    def work() -> None:
        session.add(sale := Sale(id="a"))
        session.commit()
        topic.send(sale.id)

    with Session(sync_api.engine) as session:
        sync_api.atomic(work)
    assert (topic.news(), sold()) == (["a"], ["a"])


def test_a_caught_error_of_an_inner_atomic_is_named(sync_api: Alchemy) -> None:
    def work() -> None:
        with suppress(ZeroDivisionError):
            sync_api.atomic(lambda: 1 / 0)

    with pytest.raises(nemcon.NemconError, match="atomic has raised ZeroDivisionError"):
        sync_api.atomic(work)


def test_mistaken_calls_are_named(sync_api: Alchemy) -> None:
    service = sync_api.service
    for call in (service.atomic, service.transact):
        with pytest.raises(TypeError, match="neither a context manager"):
            call()
        with pytest.raises(TypeError, match="nor a decorator"):

            @call  # type: ignore[untyped-decorator]
            def work() -> None:
                raise Regret

    with pytest.raises(nemcon.NemconError, match="a str, not UUID"):
        service.transact(print, key=uuid.uuid4())
    service.atomic(lambda: None)
    for key in (None, f"event:{None}", "event-undefined", "None"):
        with pytest.raises(nemcon.NemconError, match="None"):
            service.transact(pytest.fail, key=key)
    assert service.transact(lambda _: 1, key=f"{uuid.uuid4()}:AllOrNone") == 1


def test_atomic_does_not_commit_apart_from_the_transaction_around_it(sync_api: Alchemy) -> None:
    def sale() -> None:
        sync_api.atomic(lambda: sync_api.auto(sell("a")))

    with pytest.raises(nemcon.NemconError, match=r"Use service\.transact"):
        nemcon.transact(lambda _: sale())
    late = []
    for commits in (False, True):
        sync_api.order(lambda: late.append(nemcon.bind(sale)), commits=commits)
    with pytest.raises(nemcon.NemconError, match="NOT_ACTIVE"):
        late[0]()
    late[1]()
    assert sold() == ["a"]


def test_transact_within_a_transaction_needs_outside(sync_api: Alchemy) -> None:
    def handler() -> None:
        with pytest.raises(nemcon.NemconError, match=r"running already.*atomic.*return False"):
            sync_api.service.transact(lambda _: sync_api.auto(sell("a")))
        with nemcon.outside():
            sync_api.service.transact(lambda _: sync_api.auto(sell("b")))

    assert (sync_api.order(handler, commits=False)[0], sold()) == (200, ["b"])


def test_a_begin_that_may_wait_for_its_key_holds_no_place(sync_api: Alchemy, monkeypatch: pytest.MonkeyPatch) -> None:
    ask = Api.ask
    taken = {}

    def watched(api: Api, path: str, *rest: Any) -> Any:
        taken[path] = sync_api.source.gate._taken
        return ask(api, path, *rest)

    monkeypatch.setattr(Api, "ask", watched)
    sync_api.service.transact(lambda _: None, key=str(uuid.uuid4()))
    assert taken["/v1/runs"] == 0


def test_a_request_does_not_prepare_half_of_an_atomic(sync_api: Alchemy) -> None:
    begun = threading.Event()
    answered = threading.Event()

    def work() -> None:
        begun.set()
        answered.wait()

    def handler() -> None:
        sync_api.start(lambda: sync_api.atomic(work))
        begun.wait()

    sync_api.configure(wait_s=0.01)
    sync_api.aborts(handler, "atomic was running")
    answered.set()


def test_a_key_lives_at_the_services_own_participant(sync_api: Alchemy, topic: Topic) -> None:
    def work(id: str, tx: nemcon.Transaction) -> str:
        sync_api.auto(sell(id))
        tx.on("stock").send(topic.name, id)
        with suppress(Regret), sync_api.transaction():
            tx.on("stock").send(topic.name, "rolled back")
            raise Regret
        return id

    key = str(uuid.uuid4())
    nemcon.transact(lambda _: "of another service", key=key, key_at="orders")
    values = [sync_api.service.transact(partial(work, id), key=key) for id in "ab"]
    assert (values, topic.news(), sold()) == (["a", "a"], ["a"], ["a"])


def test_a_cancellation_with_asyncpg_aborts(topic: Topic) -> None:
    engine = create_async_engine(url_for("asyncpg"), poolclass=NullPool)
    service = enlist(engine, participant="stock")

    async def main() -> Any:
        async def work() -> None:
            async with AsyncSession(engine) as session, session.begin():
                await session.execute(text(sell("a")))
                topic.send("a")
            task.cancel()
            await asyncio.sleep(NEVER_S)

        task = asyncio.create_task(service.atomic_async(work, timeout_s=NEVER_S))
        await task

    with pytest.raises(asyncio.CancelledError):
        asyncio.run(main())
    assert (topic.news(), sold()) == ([], [])

"""A message or a hook exists if and only if the work around it commits."""

import queue
import threading
from contextlib import ExitStack, suppress
from functools import partial
from typing import Any

import pytest
from sqlalchemy import create_engine, event, text
from sqlalchemy.exc import IntegrityError
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column
from stacks import NEVER_S, Alchemy, Regret, Stack, run_on, sell, sold
from topics import Topic

import nemcon


class Base(DeclarativeBase):
    pass


class Sale(Base):
    __tablename__ = "sale"
    id: Mapped[str] = mapped_column(primary_key=True)


def as_callee(work: Any) -> Any:
    return nemcon.transact(lambda tx: tx.on("stock").invite(work))


def test_messages_follow_local_transactions_and_the_decision(any_stack: Stack, topic: Topic) -> None:
    def handler() -> None:
        body = [1]
        topic.send(body)
        body.clear()
        with suppress(Regret), any_stack.transaction():
            topic.send("before any statement")
            raise Regret
        with suppress(Exception), any_stack.transaction() as run:
            run("INSERT INTO sale_line (sale) VALUES ('missing')")
            topic.send("its commit fails")
        with any_stack.transaction() as run, suppress(Exception):
            topic.send("its commit is a rollback")
            run("SELECT 1 / 0")
        with any_stack.transaction() as run:
            for number, sql in enumerate([sell("a"), "SAVEPOINT s", "SAVEPOINT s", "RELEASE s", "ROLLBACK TO s"]):
                topic.send(number)
                run(sql)
            topic.send("the savepoint remains")
            for sql in ("SAVEPOINT t", "SAVEPOINT s", "ROLLBACK TO t"):
                run(sql)
            run('ROLLBACK TO "s"')
            topic.send(2**70)

    assert (any_stack.order(handler, commits=False)[0], topic.news(), sold()) == (200, [], [])
    assert (any_stack.order(handler)[0], topic.news(), sold()) == (200, [[1], 0, 1, 2**70], ["a"])


def test_messages_follow_a_session_that_has_sent_no_sql(sync_api: Alchemy, topic: Topic) -> None:
    def handler() -> None:
        with Session(sync_api.engine) as session:
            for end in (session.rollback, session.close, session.commit):
                session.add(Sale(id="a"))
                topic.send(end.__name__)
                end()
            session.add(Sale(id="a"))
            topic.send("duplicate")
            try:
                session.commit()
            except IntegrityError:
                topic.send("after the failure")
        with Session(sync_api.engine) as session, session.begin():
            topic.send("outer")
            with suppress(Regret), session.begin_nested():
                with session.begin_nested():
                    topic.send("nested")
                raise Regret
        with Session(sync_api.engine) as session:
            sale = session.get_one(Sale, "a")
            topic.send("changed and closed")
            sale.id = "b"

    assert (sync_api.order(handler)[0], topic.news(), sold()) == (200, ["commit", "after the failure", "outer"], ["a"])


def test_a_transaction_that_owns_an_effect_must_end(sync_api: Alchemy, topic: Topic) -> None:
    def handler(begin: Any, effect: Any) -> None:
        begin(sessions.enter_context(Session(sync_api.engine)))
        effect()

    sync_api.configure(wait_s=0.01)
    for begin in (Session.begin, lambda session: session.add(Sale(id="a"))):
        for effect in (partial(topic.send, "a"), partial(nemcon.after_commit, print)):
            with ExitStack() as sessions:
                sync_api.aborts(partial(handler, begin, effect), "left a local transaction open")
        with ExitStack() as sessions:
            assert sync_api.order(partial(handler, begin, lambda: None))[0] == 200


def test_a_close_that_would_drop_a_message_by_mistake_aborts(sync_api: Alchemy, topic: Topic) -> None:
    def handler() -> None:
        with sync_api.engine.connect() as connection:
            run_on(connection, "SELECT sell('b')")
            topic.send("b")

    sync_api.aborts(handler, "closed after a query")
    assert topic.news() == []


def test_closing_drops_a_message_only_together_with_writes(sync_api: Alchemy, topic: Topic) -> None:
    def handler() -> None:
        with Session(sync_api.engine) as session:
            session.add(sale := Sale(id="a"))
            session.commit()
            topic.send(sale.id)
        for sql in ("SELECT 1", "SELECT sell('b')"):
            with suppress(Regret), sync_api.engine.connect() as connection:
                run_on(connection, sql)
                topic.send(sql)
                raise Regret
        with Session(create_engine("sqlite://")) as other:
            other.execute(text("SELECT 1"))
            topic.send("beside another database")
            other.rollback()
            other.add(Sale(id="c"))
            topic.send("beside its changes")
        with sync_api.engine.connect() as reader:
            run_on(reader, "SELECT 1")
            with suppress(Regret), sync_api.transaction():
                topic.send("beside a reader")
                raise Regret

    assert sync_api.order(handler)[0] == 200
    assert (topic.news(), sold()) == (["a", "SELECT 1", "beside another database", "beside its changes"], ["a"])


def test_a_message_belongs_to_the_transaction_of_its_thread(stack: Stack, topic: Topic) -> None:
    def own_transaction() -> None:
        with stack.transaction():
            topic.send("kept")

    def beside(job: Any) -> None:
        with suppress(Regret), stack.transaction():
            stack.start(job)()
            raise Regret

    assert (stack.order(partial(beside, own_transaction))[0], topic.news()) == (200, ["kept"])
    stack.aborts(partial(beside, partial(topic.send, "whose?")), "it is unclear")


def test_two_transactions_of_a_thread_that_end_differently_abort(sync_api: Alchemy, topic: Topic) -> None:
    def handler() -> None:
        with sync_api.transaction(), suppress(Regret), sync_api.transaction():
            topic.send("whose?")
            raise Regret

    sync_api.aborts(handler, "it is unclear")


def test_a_message_belongs_to_the_only_writer_if_that_is_innermost(sync_api: Alchemy, topic: Topic) -> None:
    def handler(inner_sql: str, outer_sql: str) -> None:
        with suppress(Regret), sync_api.transaction() as outer:
            with sync_api.transaction() as inner:
                inner(inner_sql)
                inner("SELECT 1")
                topic.send("a")
            outer(outer_sql)
            raise Regret

    assert (sync_api.order(partial(handler, sell("a"), "SELECT 1"))[0], topic.news(), sold()) == (200, ["a"], ["a"])
    for inner_sql in (sell("a"), "SELECT 1"):
        sync_api.aborts(partial(handler, inner_sql, sell("b")), "it is unclear")


def test_a_session_may_pass_from_thread_to_thread(sync_api: Alchemy, topic: Topic) -> None:
    def endpoint(session: Session) -> None:
        session.add(Sale(id="a"))
        topic.send("a")

    def dependency() -> None:
        with suppress(Regret), Session(sync_api.engine) as session, session.begin():
            sync_api.start(partial(endpoint, session))()
            raise Regret

    assert (sync_api.order(dependency)[0], topic.news()) == (200, [])


def test_a_session_keeps_its_thread_when_another_one_connects_it(sync_api: Alchemy, topic: Topic) -> None:
    def handler() -> None:
        with suppress(Regret), Session(sync_api.engine) as session, session.begin():
            topic.send("a")
            sync_api.start(session.connection)()
            raise Regret

    assert (sync_api.order(handler)[0], topic.news()) == (200, [])


def test_a_callers_message_needs_no_join(sync_api: Alchemy, topic: Topic, monkeypatch: pytest.MonkeyPatch) -> None:
    def work(tx: nemcon.Transaction) -> None:
        stock = tx.on("stock")
        with monkeypatch.context() as patch:
            patch.delenv("NEMCON_URL")
            stock.invite(lambda ticket: sync_api.service.join(ticket, lambda: stock.send(topic.name, "a")))

    nemcon.transact(work)
    assert topic.news() == ["a"]


def test_send_is_refused_without_a_transaction(sync_api: Alchemy, topic: Topic) -> None:
    late = as_callee(lambda ticket: sync_api.service.join(ticket, lambda: nemcon.bind(topic.send)))
    for send in (topic.send, late):
        with pytest.raises(nemcon.NemconError, match=r"INVALID_REQUEST.*atomic.*send before the commit"):
            send(1)


def test_a_refused_message_fails_its_request(sync_api: Alchemy, topic: Topic) -> None:
    sync_api.aborts(lambda: nemcon.send(topic.name, 1, at="nobody"), "UNKNOWN_PARTICIPANT")
    sync_api.aborts(lambda: topic.send(float("nan")), "JSON")
    sync_api.aborts(lambda: nemcon.send("", 1), "topic")
    sync_api.aborts(lambda: nemcon.send(topic.name, 1, delay_s=-1), "delay_s")


def test_many_messages_keep_their_order_and_options(sync_api: Alchemy, topic: Topic) -> None:
    other = Topic("orders")

    def handler() -> None:
        nemcon.send(topic.name, "later", delay_s=NEVER_S)
        for number in range(501):
            topic.send(number)
        nemcon.send(other.name, "there", at="orders")

    assert (sync_api.order(handler)[0], topic.news(), other.news()) == (200, list(range(501)), ["there"])


def test_a_request_joins_once_at_the_coordinator(sync_api: Alchemy, topic: Topic) -> None:
    def handler(ticket: str) -> None:
        for number in range(2):
            with nemcon.join(ticket) as stock:
                stock.send(topic.name, number)
        with suppress(Regret), sync_api.transaction():
            with nemcon.join(ticket) as stock:
                stock.send(topic.name, "rolled back")
            raise Regret
        topic.send(2)

    def callee(ticket: str) -> None:
        sync_api.service.join(ticket, partial(handler, ticket))

    def joined_first(ticket: str) -> None:
        with nemcon.join(ticket):
            callee(ticket)

    for each in (callee, joined_first):
        as_callee(each)
        assert topic.news() == [0, 1, 2]


def test_half_a_block_of_join_never_commits(sync_api: Alchemy) -> None:
    def failing(ticket: str) -> None:
        with suppress(Regret), nemcon.join(ticket) as stock:
            stock.sql(sell("a"))
            raise Regret

    def unfinished(ticket: str) -> None:
        blocks.enter_context(nemcon.join(ticket)).sql(sell("a"))

    def careless(handler: Any, ticket: str) -> None:
        with suppress(nemcon.NemconError):
            sync_api.service.join(ticket, partial(handler, ticket))

    for handler in (failing, unfinished):
        with ExitStack() as blocks, pytest.raises(nemcon.TransactionAborted):
            as_callee(partial(careless, handler))
        assert sold() == []


def test_hooks_follow_local_rollbacks_in_their_order(any_stack: Stack) -> None:
    ran: queue.Queue[str] = queue.Queue()

    def register(name: str) -> None:
        nemcon.after_commit(partial(ran.put, f"{name} committed"))
        nemcon.on_abort(partial(ran.put, f"{name} aborted"))

    def handler() -> None:
        register("a")
        with suppress(Regret), any_stack.transaction():
            register("b")
            raise Regret
        with any_stack.transaction():
            register("c")

    for outcome in ("committed", "aborted"):
        any_stack.order(handler, commits=outcome == "committed", then=partial(ran.put, "undecided"))
        assert [ran.get(timeout=NEVER_S) for _ in range(4)] == [
            "undecided",
            f"a {outcome}",
            "b aborted",
            f"c {outcome}",
        ]
    register("plain")
    assert list(ran.queue) == ["plain committed"]


def test_a_listener_of_a_session_can_wait_for_the_decision(sync_api: Alchemy) -> None:
    ran = threading.Event()
    early = []

    def handler() -> None:
        with Session(sync_api.engine) as session, session.begin():
            event.listen(session, "after_commit", lambda _: nemcon.after_commit(ran.set))
            session.add(Sale(id="a"))

    sync_api.order(handler, then=lambda: early.append(ran.is_set()))
    assert (early, ran.wait(NEVER_S)) == ([False], True)

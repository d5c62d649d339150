"""Services on SQLite, as callee and as caller. The contract runs in test/suites/python/contract-sqlite.test.ts."""

import queue
import sqlite3
import threading
import time
import uuid
from collections.abc import Iterator
from contextlib import closing, suppress
from functools import cache, partial
from typing import Any

import pytest
from conftest import started
from django import db
from django.db.backends.signals import connection_created
from sqlalchemy import NullPool, create_engine, event, text
from sqlalchemy.orm import Session
from stacks import NEVER_S, Alchemy, Django, Regret, Stack, file_of, sell, sold
from test_consume import selling
from test_idempotency import Caller
from topics import Topic

import nemcon
from nemcon.sqlalchemy import enlist

MADE_UP = f"a~{'a' * 22}"


def settle(participant: str) -> None:
    """A plain write may meet a guard until the commit is applied."""
    with closing(sqlite3.connect(file_of(participant))) as file:
        while file.execute("SELECT 1 FROM nemcon_held").fetchall():
            time.sleep(0.001)


def take(participant: str, table: str = "sale") -> list[Any]:
    """Takes a table's rows out. A branch's statement waits until every part has ended."""
    work = partial(nemcon.transact, timeout_s=NEVER_S)
    rows = work(lambda tx: tx.on(participant).sql(f"DELETE FROM {table} RETURNING id").rows)
    settle(participant)
    return sorted(id for (id,) in rows)


def regret() -> Any:
    raise Regret


class OnSqlite(Stack):
    participant = "shop"

    def sold(self) -> list[str]:
        return take(self.participant)


class SqliteAlchemy(OnSqlite, Alchemy):
    def __init__(self, framework: str, participant: str = "shop", has_keys: bool = True, **options: Any) -> None:
        self.participant = participant
        super().__init__(framework, **{"connect_args": {"timeout": NEVER_S}, **options})
        if has_keys:
            event.listen(self.engine, "connect", lambda real, _: real.executescript(PRAGMAS))

    def _url_for(self, driver: str) -> str:
        return f"sqlite:///{file_of(self.participant)}"


class SqliteDjango(OnSqlite, Django):
    pass


# The second one fails within a transaction.
PRAGMAS = "PRAGMA foreign_keys = ON; PRAGMA synchronous = NORMAL"


@cache
def on_sqlite(name: str) -> Stack:
    return SqliteDjango(name) if name in ("wsgi", "asgi") else SqliteAlchemy(name)


def each(request: Any, monkeypatch: pytest.MonkeyPatch) -> Iterator[Stack]:
    stack = on_sqlite(request.param)
    if isinstance(stack, Django):
        monkeypatch.setattr(stack.source, "alias", "shop")
    stack.configure()
    yield stack
    stack.sold()


every = pytest.fixture(each, name="every", params=["flask", "fastapi", "wsgi", "asgi"])
lite = pytest.fixture(each, name="lite", params=["flask", "wsgi"])
flask_app = pytest.fixture(each, name="flask_app", params=["flask"])
django_app = pytest.fixture(each, name="django_app", params=["wsgi"])


@pytest.fixture
def topic() -> Topic:
    return Topic("shop")


def test_local_transactions_threads_and_returned_rows_keep_their_meaning(every: Stack) -> None:
    def handler() -> Any:
        returned = every.auto(f"{sell('a')} RETURNING id")
        with suppress(Regret), every.transaction() as run:
            run(sell("b"))
            raise Regret
        with every.transaction() as run:
            run(sell("c"))
        with suppress(Exception):
            every.auto(sell("a"))
        return [returned, every.start(lambda: every.auto(f"{sell('d')} RETURNING id"))()]

    every.keeps_meaning(handler, ["a", "c", "d"])


def test_a_failed_request_frees_the_file_and_leaves_nothing(lite: Stack) -> None:
    def work(tx: nemcon.Transaction) -> None:
        tx.on("shop").invite(partial(lite.call, lambda: [lite.auto(sell("a")), 503][1]))
        assert lite.order(lambda: lite.auto(sell("b"))) == (200, "[]")

    with pytest.raises(nemcon.TransactionAborted, match="rolled back"):
        nemcon.transact(work, timeout_s=NEVER_S)
    assert lite.sold() == ["b"]


def test_later_calls_see_earlier_ones_also_with_shared_tickets(lite: Stack, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(lite, "shared", ("shop",))
    assert lite.order(lambda: lite.auto(sell("a")), lambda: lite.auto("SELECT id FROM sale")) == (200, '["a"]')
    assert lite.sold() == ["a"]


def test_a_caller_commits_its_rows_calls_and_messages_once_for_a_key(lite: Stack, topic: Topic) -> None:
    stock = started("psycopg")
    stock.configure()

    def work(tx: nemcon.Transaction, regrets: bool = False) -> str:
        lite.auto(sell("own"))
        topic.send("sold")
        tx.on("stock").fetch(stock.request(lambda: stock.auto(sell("called"))))
        if regrets:
            raise Regret
        return tx.id

    transact = partial(lite.service.transact, key=str(uuid.uuid4()), timeout_s=NEVER_S)
    with pytest.raises(Regret):
        transact(partial(work, regrets=True))
    assert (lite.sold(), sold(), topic.news()) == ([], [], [])
    assert transact(work) == transact(work)
    assert (lite.sold(), sold(), topic.news()) == (["own"], ["called"], ["sold"])


def test_a_caller_runs_again_after_its_busy_timeout() -> None:
    stack = SqliteAlchemy("flask", connect_args={"timeout": 0})
    runs: list[None] = []
    with closing(sqlite3.connect(file_of("shop"), timeout=NEVER_S, check_same_thread=False)) as writer:

        def block_once(*_: Any) -> None:
            runs.append(None)
            writer.execute("BEGIN IMMEDIATE") if len(runs) == 1 else writer.rollback()

        event.listen(stack.engine, "engine_connect", block_once)
        stack.service.atomic(lambda: stack.auto(sell(len(runs) > 1)), timeout_s=NEVER_S, attempts=1000)
    assert stack.sold() == ["True"]


def test_a_request_with_a_key_has_one_effect(every: Stack) -> None:
    def handler() -> Any:
        return every.auto(f"{sell(uuid.uuid4())} RETURNING id")

    caller = Caller(every)
    first, second = caller.post(handler), caller.post(handler)
    assert (first.status, first.is_replayed, second.is_replayed, second.body) == (200, False, True, first.body)
    assert [f'["{id}"]'.encode() for id in every.sold()] == [first.body]


def test_a_consumer_commits_its_rows_with_its_position(lite: Stack, topic: Topic) -> None:
    tries = iter([Regret()])

    def fail_once(*_: object) -> None:
        if error := next(tries, None):
            raise error

    topic.publish("a")
    with selling(lite, topic, fail_once) as committed:
        assert committed() == ["a"]
    assert lite.sold() == ["a"]


@pytest.mark.parametrize("commits", [True, False])
def test_work_after_the_decision_sees_it_in_the_file(lite: Stack, commits: bool) -> None:
    seen: queue.Queue[Any] = queue.Queue()

    def handler() -> None:
        lite.auto(sell("a"))
        nemcon.after_decision(lambda outcome: seen.put((outcome, lite.auto("SELECT id FROM sale"))))

    lite.order(handler, commits=commits)
    assert seen.get(timeout=NEVER_S) == (("committed", ["a"]) if commits else ("aborted", []))


def test_the_writes_of_on_commit_follow_the_commit(django_app: Stack) -> None:
    ended = threading.Event()

    def handler(name: str) -> None:
        with django_app.transaction() as run:
            run(sell(name))
            db.transaction.on_commit(lambda: django_app.atomic(lambda: run(sell(f"after {name}"))), "shop")
            db.transaction.on_commit(ended.set, "shop")

    django_app.order(partial(handler, "aborted"), commits=False)
    django_app.order(partial(handler, "a"))
    assert ended.wait(NEVER_S)
    assert django_app.sold() == ["a", "after a"]


@pytest.mark.parametrize("commits", [True, False])
def test_a_thread_that_outlives_its_request_writes_only_after_a_commit(lite: Stack, commits: bool) -> None:
    has_begun, answered, results = threading.Event(), threading.Event(), []

    def late() -> None:
        lite.auto(sell("early"))
        has_begun.set()
        lite.wait(answered)
        with lite.transaction() as run:
            run(sell("late"))

    def handler() -> None:
        results.append(lite.start(late))
        lite.wait(has_begun)

    lite.order(handler, commits=commits, then=answered.set)
    assert ("NOT_ACTIVE" in str(results[0]()), lite.sold()) == ((False, ["early", "late"]) if commits else (True, []))


@pytest.mark.parametrize(
    ("sql", "cause"),
    [
        ("INSERT OR ROLLBACK INTO sale VALUES ('earlier')", "OR ROLLBACK"),
        ("CREATE TABLE other (id)", "changed the schema"),
        ("CREATE TEMP TABLE other (id)", "TEMP table"),
        ("INSERT INTO sale_line (sale) VALUES ('missing')", "CONSTRAINT"),
        ("INSERT INTO sale VALUES (hex(zeroblob(9e6)))", "LIMIT_EXCEEDED"),
        ("PRAGMA foreign_keys = OFF", "PRAGMA foreign_keys"),
        ("SAVEPOINT alone", "Run BEGIN first"),
        ("VACUUM", "VACUUM"),
        ("UPDATE search SET body = 'other'", "direct write to the search index search"),
        ("UPDATE OR IGNORE main.`Search` SET body = 'other'", "direct write to the search index search"),
        ("DELETE FROM [search]", "direct write to the search index search"),
    ],
)
def test_what_a_part_would_lose_aborts_it_with_its_cause_in_the_log(
    flask_app: Stack, sql: str, cause: str, caplog: pytest.LogCaptureFixture
) -> None:
    def handler() -> None:
        with suppress(Exception):
            flask_app.auto(sql)
        flask_app.auto(sell("later"))

    flask_app.aborts(handler, cause)
    assert [text for text in caplog.messages if text.startswith("NEMCON_ROLLED_BACK") and cause in text]


@pytest.mark.parametrize("method", ["executescript", "backup", "blobopen"])
def test_the_drivers_ways_around_a_transaction_are_refused(django_app: Stack, method: str) -> None:
    def handler() -> None:
        with db.connections["shop"].cursor() as cursor:
            getattr(cursor if method == "executescript" else cursor.connection, method)(sell("a"))

    django_app.aborts(handler, method)


def test_outside_reads_but_cannot_write(lite: Stack) -> None:
    def outside(sql: str) -> Any:
        with nemcon.outside():
            return lite.auto(sql)

    assert lite.order(lambda: [lite.auto(sell("a")), outside("SELECT id FROM sale")], commits=False)[1] == "[[], []]"
    lite.aborts(partial(outside, sell("a")), "one writer")


def test_another_alias_of_the_file_does_not_miss_the_requests_writes(django_app: Stack) -> None:
    def read(table: str) -> Any:
        with db.connections["shop_again"].cursor() as cursor:
            return cursor.execute(f"SELECT id FROM {table}").fetchall()

    django_app.keeps_meaning(lambda: [django_app.auto(sell("a")), read("sale_line")], ["a"])
    django_app.aborts(partial(read, "sale"), "another engine or alias")


def test_a_handlers_commit_and_rollback_stay_local(flask_app: SqliteAlchemy) -> None:
    def handler() -> Any:
        with closing(flask_app.engine.raw_connection()) as connection:
            cursor: Any = connection.cursor()
            for sql in (sell("a"), "COMMIT", sell("b"), "ROLLBACK", "BEGIN IMMEDIATE", sell("c"), "END TRANSACTION"):
                cursor.execute(sql)
            cursor.executemany("INSERT INTO sale VALUES (?)", [("d",), ("e",)])
            connection.commit()
            cursor.execute("SELECT id FROM sale ORDER BY id")
            return [cursor.fetchone(), cursor.fetchmany(2), list(cursor)]

    flask_app.keeps_meaning(handler, ["a", "c", "d", "e"])


@pytest.mark.parametrize(
    "statements",
    [["SAVEPOINT s", sell("a"), "RELEASE s"], ["WITH given AS (SELECT 'a') INSERT INTO sale SELECT * FROM given"]],
    ids=["savepoint", "with"],
)
def test_a_write_that_only_the_driver_commits_is_not_dropped(flask_app: SqliteAlchemy, statements: list[str]) -> None:
    def handler(statements: list[str], commits: bool) -> None:
        with flask_app.engine.connect() as connection:
            for sql in statements:
                connection.exec_driver_sql(sql)
            if commits:
                connection.commit()

    assert (flask_app.call(partial(handler, statements, False))[0], flask_app.sold()) == (200, ["a"])
    flask_app.aborts(partial(handler, statements, False), "closed without a commit")
    flask_app.keeps_meaning(partial(handler, statements, True), ["a"])
    flask_app.keeps_meaning(partial(handler, [sell("b"), *statements], False), [])


def test_a_branchs_own_statement_beside_its_part_aborts(lite: Stack) -> None:
    def work(tx: nemcon.Transaction) -> None:
        lite.auto(sell("a"))
        tx.on("shop").sql(sell("b"))

    with pytest.raises(nemcon.NemconError, match="one after the other"):
        lite.service.transact(work, timeout_s=8)
    assert lite.sold() == []


def test_receivers_that_set_pragmas_run_only_for_real_connections(django_app: Stack) -> None:
    def tune(connection: Any, **_: Any) -> None:
        if connection.vendor == "sqlite":
            connection.cursor().execute("PRAGMA synchronous = NORMAL")

    connection_created.connect(tune)
    try:
        django_app.keeps_meaning(lambda: django_app.auto(sell("a")), ["a"])
    finally:
        connection_created.disconnect(tune)


@pytest.mark.parametrize("mode", [{}, {"isolation_level": None}, {"autocommit": True}, {"autocommit": False}], ids=str)
def test_an_engine_keeps_its_drivers_mode_of_transactions(mode: dict[str, Any]) -> None:
    stack = SqliteAlchemy(
        "flask", "kiosk", has_keys=False, connect_args={"timeout": NEVER_S, **mode}, poolclass=NullPool
    )
    if mode.get("autocommit") is None:
        event.listen(stack.engine, "begin", lambda connection: connection.exec_driver_sql("BEGIN IMMEDIATE"))

    def handler() -> None:
        with suppress(Regret), stack.transaction() as run:
            run(sell("a"))
            raise Regret
        with stack.transaction() as run:
            run(sell("b"))

    stack.keeps_meaning(handler, ["a", "b"] if mode.get("autocommit") else ["b"])


def test_the_manuals_immediate_transaction_keeps_other_writers_out_and_lets_readers_in() -> None:
    stack = SqliteAlchemy("flask", "kiosk", has_keys=False)
    count = text("SELECT count(*) FROM sale")

    def handler() -> None:
        with Session(stack.engine) as session:
            session.execute(text("BEGIN IMMEDIATE"))
            other = sqlite3.connect(file_of("kiosk"), timeout=0)
            with closing(other), pytest.raises(sqlite3.OperationalError, match="locked"):
                other.execute(sell("other"))
            with Session(stack.engine) as reader:
                assert reader.scalar(count) == session.scalar(count)
            session.execute(text(sell("a")))
            session.commit()

    stack.keeps_meaning(handler, ["a"])


def test_a_kept_connection_serves_parts_and_plain_work_in_turn(django_app: Stack) -> None:
    django_app.auto(sell("before"))
    kept = db.connections["shop"].connection
    with suppress(Regret):
        django_app.atomic(lambda: [django_app.auto(sell("aborted")), regret()])
    django_app.atomic(lambda: django_app.auto(sell("joined")))
    settle("shop")
    django_app.auto(sell("later"))
    assert db.connections["shop"].connection is kept
    assert django_app.sold() == ["before", "joined", "later"]


def test_foreign_keys_that_are_off_stay_off_and_need_the_participants_flag() -> None:
    kiosk = SqliteAlchemy("flask", "kiosk", has_keys=False)
    orphaning = [sell("a"), "INSERT INTO sale_line VALUES (1, 'a')", "DELETE FROM sale"]
    assert kiosk.order(lambda: [kiosk.auto(sql) for sql in orphaning])[0] == 200
    assert take("kiosk", "sale_line") == [1]
    assert "--foreign-keys off" in SqliteAlchemy("flask", has_keys=False).order(lambda: None)[1]


def test_a_wrong_ticket_file_or_driver_is_named(lite: Stack, tmp_path: Any) -> None:
    assert lite.call(lambda: lite.auto(sell("a")), MADE_UP)[0] == 400
    elsewhere = enlist(create_engine(f"sqlite:///{tmp_path}/other.db"), participant="shop")
    with pytest.raises(nemcon.NemconError, match="Give both the same file"):
        elsewhere.atomic(lambda: None)
    with pytest.raises(nemcon.NemconError, match="--parts allowed"):
        enlist(create_engine(f"sqlite:///{file_of('shop')}"), participant="stock").atomic(lambda: None)
    engine = create_engine(f"sqlite:///{tmp_path}/other.db")
    engine.dialect.driver = "aiosqlite"
    with pytest.raises(nemcon.NemconError, match=r"sqlite\+aiosqlite"):
        enlist(engine).join(MADE_UP, lambda: None)

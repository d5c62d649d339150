"""Services on MySQL. The contract's cases run in test/suites/python/contract-mysql.test.ts."""

import asyncio
import os
import queue
import re
import threading
import time
import uuid
from collections.abc import Iterator
from contextlib import closing, contextmanager, nullcontext, suppress
from functools import cache, partial
from types import ModuleType
from typing import Any

import MySQLdb
import pytest
import sqlalchemy
from conftest import IN_SOAK, started
from django import db
from django.db import models
from sqlalchemy import create_engine, event, make_url, text
from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column
from stacks import MYSQL, NEVER_S, Alchemy, Django, Handler, Regret, Stack, sell, sold
from test_consume import selling
from test_idempotency import Caller
from topics import Topic

import nemcon
from nemcon.sqlalchemy import enlist

pytestmark = pytest.mark.skipif(not MYSQL, reason="MySQL is not installed.")

MADE_UP = f"a~{'a' * 22}"
DRIVERS = ["mysqldb", "pymysql", "aiomysql", "asyncmy"]
BALANCE = "SELECT balance FROM account WHERE id = 1"


def connect() -> Any:
    return MySQLdb.connect(host="127.0.0.1", port=make_url(MYSQL).port, user="root", database="market", autocommit=True)


def ask(*statements: str, on: Any = None) -> list[Any]:
    """Returns the first column of the last statement."""
    with nullcontext(on) if on else connect() as connection, connection.cursor() as cursor:
        for each in statements:
            cursor.execute(each)
        return [row[0] for row in cursor.fetchall()]


def await_row(query: str) -> Any:
    while not (rows := ask(query)):
        time.sleep(0.002)
    return rows[0]


def await_lock_wait() -> int:
    """Returns the id of the connection that waits."""
    waits = "performance_schema.data_lock_waits JOIN performance_schema.threads ON thread_id = requesting_thread_id"
    return int(await_row(f"SELECT processlist_id FROM {waits}"))


def url_for(driver: str, url: str = MYSQL, **changes: Any) -> str:
    return str(make_url(url).set(drivername=f"mysql+{driver}", **changes))


def regret() -> Any:
    raise Regret


class OnMysql(Stack):
    participant = "market"

    def sold(self) -> list[str]:
        """The lock waits until every part has ended."""
        ids = ask("SELECT id FROM sale ORDER BY id FOR UPDATE")
        ask("DELETE FROM sale")
        return ids

    @contextmanager
    def cursor(self) -> Iterator[Any]:
        """A cursor of the driver, in a local transaction."""
        raise NotImplementedError


class MysqlAlchemy(OnMysql, Alchemy):
    def __init__(self, driver: str, **options: Any) -> None:
        self.driver = driver
        # The base class tells async drivers and frameworks by these names.
        super().__init__({"pymysql": "flask", "aiomysql": "async"}.get(driver, driver), **options)

    def _url_for(self, driver: str) -> str:
        return url_for(self.driver)

    @contextmanager
    def cursor(self) -> Iterator[Any]:
        with closing(self.engine.raw_connection()) as connection, closing(connection.cursor()) as cursor:
            yield cursor
            connection.commit()


class MysqlDjango(OnMysql, Django):
    @contextmanager
    def cursor(self) -> Iterator[Any]:
        with db.transaction.atomic("market"), db.connections["market"].cursor() as cursor:
            yield cursor


@cache
def on_mysql(name: str, pool_size: int = 5) -> OnMysql:
    if name in DRIVERS:
        return MysqlAlchemy(name, pool_size=pool_size, max_overflow=0, pool_pre_ping=name == "pymysql")
    return MysqlDjango(name)


def each(request: Any, monkeypatch: pytest.MonkeyPatch) -> Iterator[OnMysql]:
    stack = on_mysql(request.param, 1 if request.fixturename == "single" else 5)
    if isinstance(stack, Django):
        monkeypatch.setattr(stack.source, "alias", "market")
    stack.configure()
    ask("REPLACE INTO account VALUES (1, 100), (2, 100)")
    yield stack
    stack.sold()


every = pytest.fixture(each, name="every", params=[*DRIVERS, "wsgi", "asgi"])
both = pytest.fixture(each, name="both", params=[*DRIVERS[: 2 if IN_SOAK else 1], "wsgi"])
alchemy = pytest.fixture(each, name="alchemy", params=DRIVERS)
# These have a pool of one.
single = pytest.fixture(each, name="single", params=DRIVERS)
flask_app = pytest.fixture(each, name="flask_app", params=["pymysql"])
django_app = pytest.fixture(each, name="django_app", params=["wsgi"])


@pytest.fixture
def topic() -> Topic:
    return Topic("market")


class Base(DeclarativeBase):
    pass


class Account(Base):
    __tablename__ = "account"
    id: Mapped[int] = mapped_column(primary_key=True)
    balance: Mapped[int]


class Entry(models.Model):  # type: ignore[misc]
    name = models.CharField(max_length=20, unique=True)
    count = models.IntegerField(default=0)

    class Meta:
        app_label = "market"
        db_table = "entry"


@pytest.fixture(scope="module", autouse=True)
def schema() -> None:
    ask(
        "CREATE TABLE IF NOT EXISTS entry (id int AUTO_INCREMENT PRIMARY KEY, name varchar(20) UNIQUE, count int)",
        "CREATE OR REPLACE VIEW visited AS SELECT id FROM visit",
        "SET GLOBAL log_bin_trust_function_creators = ON",
        "CREATE FUNCTION IF NOT EXISTS sell(id text) RETURNS int BEGIN INSERT INTO sale VALUES (id); RETURN 1; END",
        "CREATE PROCEDURE IF NOT EXISTS report() BEGIN SELECT 1; INSERT INTO sale VALUES ('called'); SELECT 2; END",
        f"CREATE FUNCTION IF NOT EXISTS balance() RETURNS int RETURN ({BALANCE})",
        "CREATE PROCEDURE IF NOT EXISTS settle() COMMIT",
    )


def test_local_transactions_and_threads_keep_their_meaning(every: Stack) -> None:
    def handler() -> Any:
        every.auto(sell("a"))
        with suppress(Regret), every.transaction() as run:
            run(sell("b"))
            raise Regret
        with every.transaction() as run:
            run(sell("c"))
            with suppress(Exception):
                run(sell("a"))
            run(sell("d"))
        every.start(lambda: every.auto(sell("e")))()
        return every.auto("SELECT id FROM sale ORDER BY id")

    every.keeps_meaning(handler, ["a", "c", "d", "e"])


def test_cursors_give_what_the_drivers_give(every: OnMysql) -> None:
    def handler() -> Any:
        with every.cursor() as cursor:
            cursor.execute("DELETE FROM entry")
            seen = [cursor.executemany("INSERT INTO sale VALUES (%s)", [("a",), ("b'%s",), ("c",)]), cursor.rowcount]
            cursor.execute("INSERT INTO entry (id) VALUES (%(id)s)", {"id": 7})
            seen += [cursor.lastrowid, cursor.description]
            seen.append(cursor.execute("SELECT id FROM sale WHERE id <> %s", ("",)))
            seen += [cursor.fetchone(), cursor.fetchmany(), cursor.fetchall(), cursor.fetchone()]
            cursor.execute("CALL report()")
            while cursor.description:
                seen.append(list(cursor))
                cursor.nextset()
            return seen

    every.keeps_meaning(handler, ["a", "b'%s", "c", "called"])


def test_a_streamed_result_outlasts_other_statements(alchemy: MysqlAlchemy) -> None:
    def handler() -> None:
        with alchemy.engine.connect() as reader:
            for id in reader.execution_options(yield_per=1).scalars(text("SELECT id FROM account")):
                alchemy.auto(sell(id))

    alchemy.keeps_meaning(handler, ["1", "2"])


@pytest.mark.parametrize("driver", ["aiomysql", "asyncmy"])
def test_an_async_session_joins(driver: str) -> None:
    stack: Any = on_mysql(driver)

    async def work() -> Any:
        async with AsyncSession(stack.given) as session, session.begin():
            await session.execute(text(sell("a")))
            streamed = [id async for id in await session.stream_scalars(text("SELECT id FROM sale"))]
            return [streamed, list(await session.scalars(text("SELECT id FROM sale")))]

    stack.keeps_meaning(lambda: sqlalchemy.util.await_only(work()), ["a"])


def test_djangos_queries_keep_their_meaning(django_app: Stack, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("django.conf.settings.DEBUG", True)
    entries = Entry.objects.using("market")

    def handler() -> Any:
        entries.all().delete()
        first, _ = entries.get_or_create(name="a")
        entries.bulk_create([Entry(name="b"), Entry(name="a")], ignore_conflicts=True)
        with suppress(db.IntegrityError), db.transaction.atomic("market"):
            entries.create(name="a")
        entries.update_or_create(name="b", defaults={"count": 2})
        entries.filter(pk=first.pk).update(count=models.F("count") + 1)
        entries.bulk_update(list(entries.iterator(chunk_size=1)), ["count"])
        logged = db.connections["market"].queries[-3]["sql"]
        return [list(entries.order_by("name").values_list("name", "count")), logged[:6]]

    django_app.keeps_meaning(handler, [])


def test_the_guard_covers_each_row_of_a_flush(alchemy: MysqlAlchemy) -> None:
    def handler() -> None:
        with suppress(Exception), Session(alchemy.engine) as session, session.begin():
            for account in session.query(Account):
                account.balance -= 1

    with closing(connect()) as holder:
        ask("BEGIN", "UPDATE account SET balance = 50 WHERE id = 2", on=holder)
        threading.Thread(target=lambda: (await_lock_wait(), holder.commit())).start()
        assert alchemy.order(handler)[1].startswith("CONFLICT")
    assert alchemy.order(handler)[0] == 200
    assert ask("SELECT balance FROM account FOR UPDATE") == [99, 49]


def test_the_guard_takes_a_timed_out_wait_for_a_conflict() -> None:
    stack = MysqlAlchemy("pymysql", connect_args={"init_command": "SET innodb_lock_wait_timeout = 1"})
    with closing(connect()) as holder:
        ask("BEGIN", "REPLACE INTO account VALUES (1, 100)", on=holder)
        stack.aborts(lambda: [stack.auto(BALANCE), stack.auto("UPDATE account SET balance = 1")], "CONFLICT")


def test_a_fault_in_a_guarded_update_is_the_updates_own(both: Stack) -> None:
    def handler() -> Any:
        both.auto(BALANCE)
        with pytest.raises(Exception, match="Unknown column 'missing'"):
            both.auto("UPDATE account SET balance = 1 WHERE missing")
        both.auto(sell("a"))

    both.keeps_meaning(handler, ["a"])


def test_only_the_session_that_took_the_snapshot_keeps_it(alchemy: MysqlAlchemy) -> None:
    def handler() -> Any:
        ask("UPDATE account SET balance = 100")
        with alchemy.transaction() as first:
            first(BALANCE)
            ask("UPDATE account SET balance = 5")
            alchemy.auto(sell("a"))
            return [first(BALANCE), alchemy.auto(BALANCE), first(BALANCE)]

    assert alchemy.order(handler) == alchemy.call(lambda: [ask("DELETE FROM sale"), handler()][1])


@pytest.mark.parametrize("sql", ["SHOW TABLES", "SELECT count(*) FROM information_schema.tables", "SELECT balance()"])
def test_a_read_after_a_lock_is_fresh_whatever_has_taken_the_snapshot(flask_app: Stack, sql: str) -> None:
    def handler() -> Any:
        flask_app.auto(sql)
        ask("UPDATE account SET balance = 5")
        with flask_app.transaction() as run:
            run("SELECT id FROM account WHERE id = 2 FOR UPDATE")
            balance = run(BALANCE)
            if "balance()" not in sql:
                run(sql)
        return balance

    assert flask_app.order(handler) == (200, "[5]")


@pytest.mark.parametrize(
    "sql",
    [
        "SELECT count(*) FROM account a LEFT JOIN entry ON TRUE FOR UPDATE OF a",
        "SELECT count(*) FROM account a USE INDEX FOR ORDER BY (PRIMARY), entry FOR SHARE OF a",
        "SELECT (SELECT count(*) FROM (account a, account other) FOR UPDATE OF a NOWAIT)",
        "(SELECT count(*) FROM account a STRAIGHT_JOIN entry) FOR UPDATE OF a",
    ],
)
def test_a_join_that_locks_by_name_asks_for_a_rerun_once_the_snapshot_is_old(flask_app: Stack, sql: str) -> None:
    def in_one_transaction() -> None:
        with flask_app.transaction() as run:
            run(BALANCE)
            run(sql)

    rerun = "NEEDS_SERIALIZABLE The request would read an old snapshot through a join with FOR UPDATE OF"
    assert flask_app.order(in_one_transaction)[0] == 200
    flask_app.aborts(lambda: [flask_app.auto(BALANCE), flask_app.auto(sql)], rerun)
    flask_app.aborts(lambda: [flask_app.auto(sql), flask_app.auto(sql)], rerun)


def test_a_callers_own_work_runs_again_where_a_function_would_read_an_old_snapshot(flask_app: Stack) -> None:
    balances = [6, 5]

    def work() -> Any:
        flask_app.auto(BALANCE)
        ask(f"UPDATE account SET balance = {balances.pop()} WHERE id = 2")
        flask_app.auto(sell("a"))
        return flask_app.auto("SELECT balance()") + flask_app.auto("SELECT balance FROM account WHERE id = 2")

    assert (flask_app.atomic(work), balances, flask_app.sold()) == ([100, 6], [], ["a"])


def test_a_single_table_may_be_locked_by_name_on_an_old_snapshot(flask_app: Stack) -> None:
    sql = """SELECT a.id, (SELECT count(*) FROM account, entry) FROM account a USE INDEX FOR JOIN (PRIMARY)
      WHERE a.id IN (1, 3) ORDER BY 1, 2 FOR UPDATE OF a"""
    assert flask_app.order(lambda: [flask_app.auto(BALANCE), flask_app.auto(sql)]) == (200, "[[100], [1]]")


def test_a_read_after_a_lock_outside_the_database_is_fresh(flask_app: Stack) -> None:
    def handler() -> Any:
        flask_app.auto(BALANCE)
        ask("UPDATE account SET balance = 5")
        nemcon.after_decision(lambda _: None)
        return flask_app.auto(BALANCE)

    assert flask_app.order(handler) == (200, "[5]")


def test_the_option_isolation_holds_only_for_requests_with_a_ticket(single: Stack) -> None:
    def handler() -> Any:
        before = single.auto(BALANCE)[0]
        ask("UPDATE account SET balance = balance + 1")
        return [single.auto(BALANCE)[0] - before, *single.auto("SELECT @@transaction_isolation")]

    def level() -> Any:
        with single.transaction() as run:
            return run("SELECT @@transaction_isolation")

    single.configure(isolation="read committed")
    assert single.order(handler) == (200, '[1, "READ-COMMITTED"]')
    assert single.order(lambda: 500)[0] == 500
    assert single.call(level) == (200, '["REPEATABLE-READ"]')


def test_a_function_that_writes_belongs_to_its_own_local_transaction(both: Stack) -> None:
    def handler() -> None:
        with both.transaction() as run:
            run("SELECT sell('a')")
            both.start(lambda: both.auto(sell("b")))()

    def beside() -> None:
        with both.transaction() as run:
            run(sell("a"))
            assert both.start(lambda: both.auto("SELECT hex(1) FROM account WHERE id = 1"))() == ["1"]
            both.start(lambda: both.auto("SELECT sell('b')"))()

    both.configure(wait_s=0.01)
    both.aborts(handler, "another local transaction")
    both.aborts(beside, "another local transaction")


def test_begin_commits_the_open_local_transaction(both: OnMysql) -> None:
    def handler() -> None:
        with both.cursor() as cursor:
            for sql in (sell("a"), "START TRANSACTION", sell("b"), "ROLLBACK"):
                cursor.execute(sql)

    both.keeps_meaning(handler, ["a"])


@pytest.mark.parametrize(
    ("sql", "cause"),
    [
        ("CREATE TABLE other (id int)", "CREATE TABLE"),
        ("/*!50000 DROP TABLE sale */", "DROP TABLE"),
        ("SET @a = 1", "SET"),
        ("USE mysql", "USE"),
        ("LOCK TABLES sale WRITE", "LOCK"),
        ("XA END 'a'", "XA"),
        ("COMMIT AND CHAIN", "COMMIT AND CHAIN"),
        ("START TRANSACTION WITH CONSISTENT SNAPSHOT", "CONSISTENT SNAPSHOT"),
        ("DO 1; DO 2", "several statements"),
        ("SET TRANSACTION ISOLATION LEVEL SERIALIZABLE", "SET TRANSACTION"),
        ("SELECT GET_LOCK('a', 0)", "GET_LOCK"),
        ("DO RELEASE_LOCK('a')", "RELEASE_LOCK"),
        ("DO RELEASE_ALL_LOCKS()", "RELEASE_ALL_LOCKS"),
        ("INSERT INTO market.`Visit` VALUES (1)", "visit is not InnoDB's"),
        ("INSERT INTO visited VALUES (1)", "visited is not InnoDB's"),
        ("DELETE v FROM visit v JOIN sale", "visit is not InnoDB's"),
        ("CALL settle()", "procedure"),
    ],
)
def test_what_a_part_cannot_take_is_refused_by_name(both: Stack, sql: str, cause: str) -> None:
    both.aborts(lambda: both.auto(sql), cause)
    assert ask("SELECT id FROM visit") == []


def test_a_procedures_write_to_another_engine_fails_at_the_end(both: Stack) -> None:
    ask("CREATE PROCEDURE IF NOT EXISTS add_visit() INSERT INTO visit VALUES (1)")
    both.aborts(lambda: both.auto("CALL add_visit()"), "INVALID_REQUEST the request has written")
    ask("DELETE FROM visit")


def test_the_id_of_another_connections_insert_is_refused(both: Stack) -> None:
    def handler() -> None:
        with both.transaction() as run:
            run("SELECT 1")
            both.start(lambda: both.auto("INSERT INTO entry () VALUES ()"))()
            run("SELECT LAST_INSERT_ID()")

    def alone() -> Any:
        with both.transaction() as run:
            return [run("INSERT INTO entry () VALUES ()"), run("SELECT LAST_INSERT_ID() = max(id) FROM entry")]

    both.aborts(handler, "LAST_INSERT_ID")
    assert both.order(alone) == (200, "[[], [1]]")


def test_another_alias_neither_writes_nor_misses_a_write(django_app: Stack) -> None:
    def run(sql: str) -> Any:
        with db.connections["market_again"].cursor() as cursor:
            cursor.execute(sql)
            return cursor.fetchall()

    django_app.aborts(lambda: run(sell("a")), "another engine or alias")
    django_app.aborts(lambda: run("SELECT `id` FROM `sale`"), "has written sale")
    assert django_app.order(lambda: [django_app.auto(sell("a")), run(BALANCE)]) == (200, "[[], [[100]]]")


@pytest.mark.parametrize("driver", DRIVERS)
def test_a_sessions_settings_are_respected(driver: str) -> None:
    settings = "SET sql_mode = 'ANSI,NO_BACKSLASH_ESCAPES', sql_safe_updates = ON"
    stack = MysqlAlchemy(driver, connect_args={"init_command": settings})

    def handler() -> None:
        stack.auto("""INSERT INTO "sale" VALUES ('a\\'), ('; COMMIT')""")

    stack.keeps_meaning(handler, ["; COMMIT", "a\\"])
    stack.aborts(lambda: stack.auto('INSERT INTO "visit" VALUES (1)'), "visit is not InnoDB's")


def test_a_connection_that_the_participant_refuses_is_told_why() -> None:
    stack = MysqlAlchemy("mysqldb", connect_args={"init_command": "SET sql_log_bin = OFF"})
    assert stack.order(regret) == (500, "TICKET_REFUSED the connection needs sql_log_bin = ON")


@pytest.mark.parametrize("driver", DRIVERS[:2])
@pytest.mark.parametrize(
    ("url", "changes", "failure"),
    [
        (os.environ.get("MARIADB_URL"), {}, "INVALID_REQUEST: MariaDB can lose"),
        (MYSQL, {"database": "bazaar"}, "TICKET_REFUSED: .* parts: allowed"),
    ],
    ids=["MariaDB", "no parts"],
)
def test_a_database_without_parts_is_refused_by_name(driver: str, url: str | None, changes: Any, failure: str) -> None:
    if url is None:
        pytest.skip("MariaDB is not installed.")
    with pytest.raises(nemcon.NemconError, match=failure):
        enlist(create_engine(url_for(driver, url, **changes))).join(MADE_UP, regret)


@pytest.mark.parametrize("driver", DRIVERS[:2])
def test_each_right_that_the_user_lacks_is_reported_in_the_servers_words(driver: str) -> None:
    ask("DROP USER IF EXISTS clerk", "CREATE USER clerk", "GRANT INSERT ON sale TO clerk")
    stack = MysqlAlchemy(driver)
    event.listen(stack.engine, "do_connect", lambda _dialect, _record, _args, given: given.update(user="clerk"))
    stack.engine.dispose()
    order = partial(stack.order, lambda: stack.auto(sell("a")))
    for failure, right in [
        ("TICKET_REFUSED .*nemcon doctor.*SELECT command denied .*nemcon_tickets", "SELECT ON nemcon_tickets"),
        ("INVALID_REQUEST .*nemcon doctor.*command denied", "UPDATE (state) ON nemcon_tickets"),
        ("INVALID_REQUEST .*nemcon doctor.*INSERT command denied .*nemcon_marks", "INSERT ON nemcon_marks"),
    ]:
        assert re.match(failure, order()[1])
        ask(f"GRANT {right} TO clerk")
    assert (order()[0], stack.sold()) == (200, ["a"])


def test_another_driver_is_refused_by_name(django_app: Stack, monkeypatch: pytest.MonkeyPatch) -> None:
    engine = create_engine(url_for("pymysql"))
    engine.dialect.driver = "mysqlconnector"
    with pytest.raises(nemcon.NemconError, match=r"mysql\+mysqlconnector\. Use one of these drivers"):
        enlist(engine).join(MADE_UP, regret)
    monkeypatch.setattr(db.connections["market"], "Database", ModuleType("mysql.connector"))
    with pytest.raises(nemcon.NemconError, match="needs mysqlclient or PyMySQL"):
        nemcon.django.join(MADE_UP, regret)


def test_a_shared_ticket_is_refused_by_name(both: Stack, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(both, "shared", ("market",))
    status, failure = both.order(regret)
    assert (status, "can't share a session" in failure) == (500, True)


@pytest.mark.parametrize("first_status", [200, 500])
def test_a_ticket_joins_once(every: Stack, first_status: int) -> None:
    statuses = []

    def first(ticket: str) -> int:
        every.auto(sell("a"))
        if not every.is_async:
            with nemcon.outside():
                statuses.append(every.call(regret, ticket))
        return first_status

    def call_twice(ticket: str) -> None:
        every.call(partial(first, ticket), ticket)
        statuses.append(every.call(regret, ticket))

    with suppress(nemcon.TransactionAborted):
        nemcon.transact(lambda tx: tx.on("market").invite(call_twice), timeout_s=NEVER_S)
    assert {(status, failure.split()[0]) for status, failure in statuses} == {(500, "TICKET_REFUSED")}
    assert every.sold() == (["a"] if first_status == 200 else [])
    assert every.call(regret, MADE_UP)[0] == 400


@contextmanager
def failing(stack: Stack, how: str) -> Iterator[Handler]:
    """Gives a handler that writes, fails in that way, catches the error, and tries to write again."""

    def end_wait() -> None:
        waiter = await_lock_wait()
        ask("UPDATE account SET balance = 0 WHERE id = 1" if how == "deadlock" else f"{how} {waiter}", on=holder)

    def handler() -> None:
        stack.auto(sell("early"))
        if how == "exception":
            raise Regret
        # InnoDB rolls back the transaction that has written less.
        ask("BEGIN", "INSERT INTO entry (count) VALUES " + ", ".join(["(0)"] * 50), on=holder)
        ask("UPDATE account SET balance = 0 WHERE id = 2", on=holder)
        ending.start()
        with suppress(Exception), stack.transaction() as run:
            run("UPDATE account SET balance = balance + 1 WHERE id = 1")
            run("UPDATE account SET balance = balance + 1 WHERE id = 2")
        with suppress(Exception):
            stack.auto(sell("late"))

    ending = threading.Thread(target=end_wait)
    with closing(connect()) as holder:
        yield handler
        if how != "exception":
            ending.join()


FAILURES = {"exception": "", "deadlock": "CONFLICT", "KILL QUERY": "1317", "KILL CONNECTION": "RESOURCE_FAILED"}


@pytest.mark.parametrize("how", FAILURES)
def test_a_failed_request_leaves_its_connection_outside_any_transaction(single: Stack, how: str) -> None:
    def plain() -> None:
        with single.transaction() as run:
            run(sell("plain"))

    with failing(single, how) as handler:
        status, failure = single.order(handler)
    assert (status, FAILURES[how] in failure) == (500, True)
    assert (single.call(plain)[0], ask("SELECT id FROM sale")) == (200, ["plain"])
    assert (single.order(lambda: single.auto(sell("joined")))[0], single.sold()) == (200, ["joined", "plain"])


@pytest.mark.parametrize("how", FAILURES)
def test_a_failed_request_leaves_djangos_lasting_connection_outside_any_transaction(
    django_app: Stack, how: str
) -> None:
    def join(work: Handler) -> None:
        tickets = []

        def call_once(ticket: str) -> None:
            tickets.append(ticket)
            nemcon.django.join(ticket, work if len(tickets) == 1 else regret)

        nemcon.transact(lambda tx: tx.on("market").invite(call_once), timeout_s=NEVER_S)

    django_app.auto("DO 1")
    with failing(django_app, how) as handler, pytest.raises((Regret, nemcon.NemconError)):
        join(handler)
    django_app.auto(sell("plain"))
    assert ask("SELECT id FROM sale") == ["plain"]
    join(lambda: django_app.auto(sell("joined")))
    assert django_app.sold() == ["joined", "plain"]


@pytest.mark.parametrize("single", ["aiomysql", "asyncmy"], indirect=True)
def test_a_cancelled_task_fails_the_part_and_spoils_no_later_request(single: Stack) -> None:
    async def cancel_statement() -> None:
        waiting = asyncio.ensure_future(sqlalchemy.util.greenlet_spawn(single.auto, f"{BALANCE} FOR UPDATE"))
        await asyncio.to_thread(await_lock_wait)
        waiting.cancel()
        await asyncio.wait([waiting])
        holder.rollback()

    with closing(connect()) as holder:
        ask("BEGIN", f"{BALANCE} FOR UPDATE", on=holder)
        single.aborts(lambda: sqlalchemy.util.await_only(cancel_statement()), "CancelledError")
    single.keeps_meaning(lambda: [single.auto(sell("a")), single.auto(BALANCE)], ["a"])


@pytest.mark.parametrize("driver", DRIVERS[:2])
@pytest.mark.filterwarnings("ignore::DeprecationWarning")
def test_a_driver_that_would_reconnect_commits_nothing_alone(driver: str) -> None:
    stack = MysqlAlchemy(driver)
    event.listen(stack.engine, "checkout", lambda connection, *_: connection.ping(True))

    def handler() -> None:
        ask(f"KILL CONNECTION {stack.auto('SELECT CONNECTION_ID()')[0]}")
        for id in "abc":
            with suppress(Exception):
                stack.auto(sell(id))

    stack.aborts(handler, "RESOURCE_FAILED")


@pytest.mark.parametrize("then", ["a statement", "a local transaction", "the response"])
def test_a_lost_connection_is_an_outage_whatever_follows(every: Stack, then: str) -> None:
    def handler() -> None:
        ask(f"KILL CONNECTION {every.auto('SELECT CONNECTION_ID()')[0]}")
        if then == "a statement":
            every.auto(sell("a"))
        elif then == "a local transaction":
            with every.transaction() as run:
                run(sell("a"))

    status, failure = every.order(handler)
    assert (status, failure.split()[0], every.sold()) == (500, "RESOURCE_FAILED", [])


def test_a_connection_that_has_died_in_the_pool_is_replaced(single: Stack) -> None:
    ask(f"KILL CONNECTION {single.call(lambda: single.auto('SELECT CONNECTION_ID()'))[1].strip('[]')}")
    assert (single.order(lambda: single.auto(sell("a")))[0], single.sold()) == (200, ["a"])


def test_the_join_does_not_commit_a_transaction_that_django_has_open(django_app: Stack) -> None:
    def join() -> None:
        django_app.atomic(lambda: [django_app.auto(sell("joined")), db.transaction.commit("market")])

    db.transaction.set_autocommit(False, "market")
    try:
        django_app.auto(sell("open"))
        with pytest.raises(nemcon.NemconError, match="within a transaction"):
            join()
        db.transaction.rollback("market")
        join()
        assert not db.transaction.get_autocommit("market")
    finally:
        db.connections["market"].close()
    assert django_app.sold() == ["joined"]


def test_a_caller_commits_its_rows_calls_and_messages_once_for_a_key(both: Stack, topic: Topic) -> None:
    stock = started("psycopg")
    stock.configure()

    def work(tx: nemcon.Transaction, regrets: bool = False) -> str:
        both.auto(sell("own"))
        topic.send("sold")
        tx.on("stock").fetch(stock.request(lambda: stock.auto(sell("called"))))
        if regrets:
            raise Regret
        return tx.id

    transact = partial(both.service.transact, key=str(uuid.uuid4()), timeout_s=NEVER_S)
    with pytest.raises(Regret):
        transact(partial(work, regrets=True))
    assert (both.sold(), sold(), topic.news()) == ([], [], [])
    assert transact(work) == transact(work)
    assert (both.sold(), sold(), topic.news()) == (["own"], ["called"], ["sold"])


@pytest.mark.parametrize("how", ["deadlock", "KILL QUERY", "KILL CONNECTION"])
def test_a_caller_runs_again_after_a_passing_failure(both: Stack, how: str) -> None:
    with failing(both, how) as handler:
        runs: list[Handler] = [handler, lambda: both.auto(sell("again"))]
        both.atomic(lambda: runs.pop(0)())
    assert both.sold() == ["again"]


def test_a_request_with_a_key_has_one_effect_and_one_message(every: Stack, topic: Topic) -> None:
    def handler() -> Any:
        id = str(uuid.uuid4())
        every.auto(sell(id))
        topic.send(id)
        return id

    caller = Caller(every)
    first, second = caller.post(handler), caller.post(handler)
    assert (first.status, first.is_replayed, second.is_replayed, second.body) == (200, False, True, first.body)
    assert every.sold() == topic.news() == [first.body.decode().strip('"')]


def test_a_consumer_commits_its_rows_with_its_position(both: Stack, topic: Topic) -> None:
    tries = iter([Regret()])

    def fail_once(*_: object) -> None:
        if error := next(tries, None):
            raise error

    topic.publish("a")
    with selling(both, topic, fail_once) as committed:
        assert committed() == ["a"]
    assert both.sold() == ["a"]


@pytest.mark.parametrize("commits", [True, False])
def test_work_after_the_decision_sees_it_in_the_database(every: Stack, commits: bool) -> None:
    seen: queue.Queue[Any] = queue.Queue()

    def handler() -> None:
        every.auto(sell("a"))
        nemcon.after_commit(lambda: seen.put(("after_commit", ask("SELECT id FROM sale"))))
        nemcon.on_abort(lambda: seen.put(("on_abort", ask("SELECT id FROM sale FOR UPDATE NOWAIT"))))

    every.order(handler, commits=commits)
    assert seen.get(timeout=NEVER_S) == (("after_commit", ["a"]) if commits else ("on_abort", []))


@pytest.mark.parametrize("level", ["READ UNCOMMITTED", "SERIALIZABLE"])
def test_a_hook_waits_for_the_decision_at_any_level_of_the_pool(level: str) -> None:
    stack = MysqlAlchemy("pymysql", isolation_level=level)
    outcomes: queue.Queue[str] = queue.Queue()
    asked = "SELECT coalesce(sum(count_star), 0) FROM performance_schema.events_statements_summary_by_digest"
    asked += " WHERE digest_text LIKE 'SELECT IF%transaction_isolation%nemcon_tickets%'"
    (before,) = ask(asked)

    def await_question() -> None:
        await_row(f"SELECT 1 FROM DUAL WHERE ({asked}) > {before}")

    stack.order(lambda: nemcon.after_decision(outcomes.put), commits=False, then=await_question)
    assert outcomes.get(timeout=NEVER_S) == "aborted"


def test_no_hook_runs_if_the_outcome_is_no_longer_known(flask_app: Stack, caplog: pytest.LogCaptureFixture) -> None:
    seen: list[str] = []

    def handler() -> None:
        nemcon.after_commit(lambda: seen.append("after_commit"))
        nemcon.on_abort(lambda: seen.append("on_abort"))
        nemcon.after_decision(seen.append)

    def call(ticket: str) -> None:
        # The question then finds no row, as it does after the participant has deleted it.
        ask(f"UPDATE nemcon_tickets SET outcome = CONCAT(outcome, ' AND FALSE') WHERE hash = SHA2('{ticket}', 256)")
        flask_app.call(handler, ticket)

    nemcon.transact(lambda tx: tx.on("market").invite(call), timeout_s=NEVER_S)
    asyncio.run(flask_app.service.drain())
    assert (seen, "NEMCON_DECISION_UNKNOWN" in caplog.text) == (["unknown"], True)


@pytest.mark.parametrize("commits", [True, False])
def test_a_thread_that_outlives_its_request_writes_only_after_a_commit(both: Stack, commits: bool) -> None:
    has_begun, answered, results = threading.Event(), threading.Event(), []

    def late() -> None:
        both.auto(sell("early"))
        has_begun.set()
        both.wait(answered)
        with suppress(Regret), both.transaction() as run:
            run(sell("regretted"))
            raise Regret
        with both.transaction() as run:
            run(sell("late"))

    def handler() -> None:
        results.append(both.start(late))
        both.wait(has_begun)

    both.order(handler, commits=commits, then=answered.set)
    assert ("NOT_ACTIVE" in str(results[0]()), both.sold()) == ((False, ["early", "late"]) if commits else (True, []))

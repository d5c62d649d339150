"""The modes and states of one local transaction: in its turn, beside another one, and after its request."""

from functools import partial
from typing import Any

import pytest
from sqlalchemy import text
from sqlalchemy.exc import StatementError
from stacks import NEVER_S, Alchemy, Run, admin, run_on, sell, sold

from nemcon._scope.scope import current_scope

READ_ONLY = "SET TRANSACTION READ ONLY"


def outcomes(run: Run, statements: list[str]) -> list[Any]:
    """The rows of each statement, or the first line of its error."""
    found: list[Any] = []
    for sql in statements:
        try:
            found.append(run(sql))
        except Exception as error:
            found.append(str(error).splitlines()[0])
    return found


@pytest.mark.parametrize(
    ("statements", "rows"),
    [
        (["BEGIN", sell("a"), "ROLLBACK", sell("b")], ["b"]),
        (["BEGIN READ ONLY", sell("a"), "COMMIT"], []),
        (["BEGIN READ ONLY", "SELECT 1", "SAVEPOINT s", "COMMIT", sell("a")], ["a"]),
        ([READ_ONLY, sell("a")], ["a"]),
        (["BEGIN", "SELECT 1", READ_ONLY, sell("a"), "COMMIT"], []),
        (["BEGIN", "SELECT 1", "SET TRANSACTION READ WRITE", sell("a"), "COMMIT"], ["a"]),
        (["BEGIN", "SAVEPOINT s", "SELECT 1 / 0", "SET LOCAL a.b = 1", "ROLLBACK TO s", sell("a"), "COMMIT"], ["a"]),
        (
            [
                "BEGIN",
                "SET LOCAL a.b = 1",
                "SET a.b = 2",
                "COMMIT",
                "SET a.c = 3",
                "SHOW a.b",
                "RESET a.b",
                "RESET a.c",
            ],
            [],
        ),
    ],
)
def test_transactions_in_text_keep_their_meaning(sync_api: Alchemy, statements: list[str], rows: list[str]) -> None:
    def handler() -> Any:
        with sync_api.engine.execution_options(isolation_level="AUTOCOMMIT").connect() as connection:
            return outcomes(partial(run_on, connection), statements)

    sync_api.keeps_meaning(handler, rows)


@pytest.mark.parametrize(
    ("early", "status", "late", "expected"),
    [
        (["SELECT 1 / 0"], 200, ["SELECT 1"], "was rolled back"),
        ([sell("a")], 500, ["SELECT 1"], "was rolled back"),
        ([sell("a")], 500, ["COMMIT"], "was rolled back"),
        (["SAVEPOINT s"], 500, ["SELECT 1"], "was rolled back"),
        (["SELECT 1"], 500, ["SELECT 7"], "[7]"),
        (["DELETE FROM sale"], 200, ["SELECT 7"], "[7]"),
        ([], 200, [READ_ONLY, sell("a")], "read-only"),
        ([], 200, ["SELECT 1", READ_ONLY, sell("a")], "read-only"),
        ([], 200, ["SET TRANSACTION ISOLATION LEVEL SERIALIZABLE", "SHOW transaction_isolation"], "serializable"),
    ],
)
def test_a_connection_that_outlives_its_request(
    sync_api: Alchemy, early: list[str], status: int, late: list[str], expected: str
) -> None:
    connections = []

    def handler() -> int:
        connections.append(sync_api.engine.connect())
        outcomes(partial(run_on, connections[0]), early)
        return status

    assert sync_api.order(handler)[0] == status
    with connections[0] as connection:
        assert expected in str(outcomes(partial(run_on, connection), late)[-1])
    assert sold() == []


def test_a_read_that_fails_beside_a_writer_fails_only_its_own_transaction(sync_api: Alchemy) -> None:
    def handler() -> Any:
        with sync_api.transaction() as reader:
            with sync_api.transaction() as writer:
                writer(sell("a"))
                seen = outcomes(reader, ["SELECT 1 / 0"])
            return seen + outcomes(reader, [sell("b")])

    sync_api.keeps_meaning(handler, ["a"])


@pytest.mark.parametrize(
    ("first", "second"),
    [
        (["SAVEPOINT s", "SELECT 1"], [sell("b")]),
        (["SAVEPOINT s", "SELECT 1 / 0"], ["SELECT 1"]),
        ([sell("a")], ["SELECT pg_advisory_xact_lock(30)"]),
        ([sell("a")], ["SELECT 1 / 0", "SELECT 1"]),
    ],
)
def test_what_may_not_pass_an_open_transaction(sync_api: Alchemy, first: list[str], second: list[str]) -> None:
    def handler() -> None:
        with sync_api.transaction() as holder, sync_api.transaction() as other:
            outcomes(holder, first)
            outcomes(other, second)

    sync_api.configure(wait_s=0.01)
    sync_api.aborts(handler, "waited for another local transaction")


def test_a_holder_that_makes_progress_is_waited_for(sync_api: Alchemy) -> None:
    def handler() -> Any:
        scope = current_scope()
        assert scope is not None
        with sync_api.transaction() as run:
            run(sell("a"))
            return [scope.part.is_overdue(waited_s=2 * NEVER_S)]

    assert sync_api.order(handler) == (200, "[false]")


@pytest.mark.parametrize(("unlock", "status"), [("unlock(31)", 200), ("unlock_all()", 200), ("unlock(32)", 500)])
def test_another_connection_gets_a_lock_after_its_unlock(sync_api: Alchemy, unlock: str, status: int) -> None:
    def handler() -> None:
        with sync_api.engine.connect() as connection:
            run_on(connection, "SELECT pg_advisory_lock(31), pg_advisory_lock(32)")
            run_on(connection, f"SELECT pg_advisory_{unlock}")
            connection.commit()
            sync_api.auto("SELECT pg_try_advisory_lock(31)")

    assert sync_api.order(handler)[0] == status


def test_the_role_is_restored_before_a_setting_that_needs_its_rights(sync_api: Alchemy) -> None:
    def handler() -> Any:
        with sync_api.transaction() as run:
            run("SET LOCAL deadlock_timeout = '7s'")
            run("SET LOCAL ROLE pg_monitor")
        return sync_api.auto("SHOW deadlock_timeout")

    sync_api.keeps_meaning(handler, [])


@pytest.mark.parametrize("sql", ["SET SESSION AUTHORIZATION pg_monitor", "SET LOCAL SESSION AUTHORIZATION pg_monitor"])
def test_another_session_user_is_refused_by_name(sync_api: Alchemy, sql: str) -> None:
    sync_api.aborts(lambda: sync_api.auto(sql), "SET SESSION AUTHORIZATION")


def test_a_transaction_that_has_become_read_only_keeps_its_turn(sync_api: Alchemy) -> None:
    def handler() -> None:
        with sync_api.transaction() as holder:
            outcomes(holder, ["SELECT 1", READ_ONLY])
            sync_api.auto(sell("a"))

    sync_api.configure(wait_s=0.01)
    sync_api.aborts(handler, "waited for another local transaction")


def test_an_error_of_the_driver_leaves_the_transaction_intact(alchemy: Alchemy) -> None:
    def handler() -> None:
        with alchemy.engine.begin() as connection:
            run_on(connection, sell("a"))
            with pytest.raises(StatementError):
                connection.execute(text("SELECT CAST(:number AS int)"), {"number": object()})

    alchemy.keeps_meaning(handler, ["a"])


def test_a_failed_transaction_rolls_back_to_its_savepoint_beside_a_function_that_sets(sync_api: Alchemy) -> None:
    def handler() -> Any:
        with sync_api.transaction() as run:
            return outcomes(run, ["SAVEPOINT s", "SELECT 1 / 0", "ROLLBACK TO s", sell("a")])

    admin.execute("CREATE FUNCTION act() RETURNS text LANGUAGE sql AS $$SELECT set_config('a.b', '1', true)$$")
    try:
        sync_api.keeps_meaning(handler, ["a"])
    finally:
        admin.execute("DROP FUNCTION act")


def test_a_query_that_writes_is_tried_only_once_beside_a_writer(sync_api: Alchemy) -> None:
    notices: list[object] = []

    def handler() -> None:
        scope = current_scope()
        assert scope is not None
        scope.part.route.database.connection.add_notice_handler(notices.append)
        with sync_api.transaction() as run:
            run(
                "CREATE FUNCTION act() RETURNS text LANGUAGE plpgsql AS $$BEGIN RAISE INFO 'a'; RETURN sell('a'); END$$"
            )
            sync_api.auto("SELECT act()")

    sync_api.configure(wait_s=0.05)
    sync_api.aborts(handler, "waited for another local transaction")
    assert len(notices) == 1


def test_a_batch_that_fails_with_autocommit_leaves_what_its_driver_would(alchemy: Alchemy) -> None:
    def handler() -> Any:
        with alchemy.engine.execution_options(isolation_level="AUTOCOMMIT").connect() as connection:
            insert = partial(connection.execute, text("INSERT INTO sale VALUES (:id)"))
            count = insert([{"id": "a"}, {"id": "b"}]).rowcount
            with pytest.raises(StatementError):
                insert([{"id": "c"}, {"id": "a"}])
            return [count]

    alchemy.keeps_meaning(handler, [*"abc"] if alchemy.engine.driver == "psycopg2" else [*"ab"])


def test_a_conflict_with_autocommit_raises_the_error_of_the_driver(sync_api: Alchemy) -> None:
    seen: list[str] = []
    conflict = "DO $$BEGIN RAISE serialization_failure; END$$"
    sync_api.aborts(lambda: seen.extend(outcomes(sync_api.auto, [conflict])), "CONFLICT")
    assert "SerializationFailure" in seen[0]

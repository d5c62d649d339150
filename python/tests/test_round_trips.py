"""What a joined request sends to its database beyond its own statements."""

import math
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from sqlalchemy.exc import IntegrityError
from stacks import Alchemy, admin, sell, sold


@pytest.fixture
def nothing_deferrable() -> Iterator[None]:
    """The constraints come back as new ones, as a migration adds them, so each pool notices them at once."""
    named = "SELECT conname, pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'sale_line'::regclass"
    constraints = admin.execute(named).fetchall()
    for name, _ in constraints:
        admin.execute(f"ALTER TABLE sale_line DROP CONSTRAINT {name}")
    yield
    for name, definition in constraints:
        admin.execute(f"ALTER TABLE sale_line ADD CONSTRAINT {name} {definition}")


@pytest.mark.usefixtures("nothing_deferrable")
def test_a_request_adds_three_round_trips_and_one_for_each_local_transaction(tmp_path: Path) -> None:
    stack = Alchemy("psycopg")
    with stack.engine.connect() as connection:
        driver: Any = connection.connection.driver_connection
    statements = [sell("a"), "SELECT 1", sell("b")]
    trace = tmp_path / "trace"
    with trace.open("w") as file:
        driver.pgconn.trace(file.fileno())
        stack.order(lambda: [stack.auto(sql) for sql in statements])
        driver.pgconn.untrace()
    assert (trace.read_text().count("ReadyForQuery"), sold()) == (3 + 2 * len(statements), ["a", "b"])


@pytest.mark.usefixtures("nothing_deferrable")
def test_a_deferred_constraint_that_the_request_creates_is_checked_at_its_commit(sync_api: Alchemy) -> None:
    def handler() -> None:
        sync_api.auto("CREATE TABLE seat (id int UNIQUE INITIALLY DEFERRED)")
        with pytest.raises(IntegrityError):
            sync_api.auto("INSERT INTO seat VALUES (1), (1)")
        sync_api.auto("DROP TABLE seat")

    sync_api.keeps_meaning(handler, [])


@pytest.mark.usefixtures("nothing_deferrable")
def test_the_catalog_is_read_again_after_a_new_function_or_a_second(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    stack = Alchemy("psycopg")
    with stack.engine.connect() as connection:
        driver: Any = connection.connection.driver_connection

    def reads_catalog() -> bool:
        with (tmp_path / "trace").open("w") as file:
            driver.pgconn.trace(file.fileno())
            stack.order(lambda: stack.auto("SELECT 1"))
            driver.pgconn.untrace()
        trace = (tmp_path / "trace").read_text()
        assert "pg_stat_get_xact_numscans" not in trace
        return "condeferrable" in trace

    monkeypatch.setattr("nemcon._routes.schema.SCHEMA_LASTS_S", math.inf)
    assert [reads_catalog(), reads_catalog()] == [True, False]
    admin.execute("CREATE FUNCTION pg_temp.newer() RETURNS int RETURN 1")
    assert [reads_catalog(), reads_catalog()] == [True, False]
    admin.execute("DROP FUNCTION pg_temp.newer")
    assert reads_catalog()
    monkeypatch.setattr("nemcon._routes.schema.SCHEMA_LASTS_S", 0)
    assert reads_catalog()

"""
The guard against lost updates. A ticket delays a commit beyond its response, so the next request may read the old row
and write back what it has computed from it. Such a write shows itself by having to wait for the row's lock.
"""

from .._core.source import Statement
from .._core.sql import Facts
from .._errors import NemconError, is_cancellation, sql_state
from .route import FailingScope, Route
from .session import assignments

RELEASE = "RELEASE nemcon_guard"
# PostgreSQL sometimes reports a lock's timeout as a cancellation.
TIMED_OUT = ("55P03", "57014")


def send_guarded(route: Route, statement: Statement, failing_scope: FailingScope) -> None:
    if _send_without_waiting(route, statement, failing_scope):
        return
    try:
        # This waits for the holder's decision, so that the caller's retry reads the new row.
        changed = statement.send(route.database.connection)
        if changed == 0 and statement.facts.counts_changes:
            # A condition, as on a version column, has noticed the other transaction's write.
            return
    except Exception as error:
        if sql_state(error) not in TIMED_OUT:
            raise
        route.was_cancelled |= is_cancellation(error)
    with failing_scope():
        raise lost_update(statement.facts)


def lost_update(facts: Facts) -> NemconError:
    return NemconError(
        "CONFLICT",
        f"The request has read without a lock, and overwrites a row of {min(facts.tables.overwrites)} "
        "that another transaction was changing.",
    )


def _send_without_waiting(route: Route, statement: Statement, failing_scope: FailingScope) -> bool:
    database = route.database
    with failing_scope():
        restore = assignments(route.session.read(["lock_timeout"]), is_local=True)
        database.run("SAVEPOINT nemcon_guard", "SET LOCAL lock_timeout = 1")
    try:
        statement.send(database.connection)
    except Exception as error:
        with failing_scope():
            if sql_state(error) in TIMED_OUT:
                database.run("ROLLBACK TO nemcon_guard", RELEASE)
                return False
            # After an error of the server, the application's own rollback removes the savepoint.
            if route.is_usable():
                database.run(*restore, RELEASE)
        raise
    with failing_scope():
        database.run(*restore, RELEASE)
    return True

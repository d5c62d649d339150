"""
The local transactions of one stand-in connection. Each is a savepoint in the scope's transaction.

Savepoints form one stack, so only one loan at a time has one open: it holds the turn. SQLAlchemy begins a transaction
for every read, so a holder that has only read yields its turn to the next loan that asks.
"""

import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any

from .._core.context import without_context
from .._core.source import Borrowed, Statement
from .._core.sql import Facts
from .._effects.claims import Claimant, Ending
from .._errors import NemconError, database_failure, is_cancellation, is_of_lock, sql_state
from .._routes.notifications import RECORDING_PATH, traced_notifications
from .._routes.route import READ_ONLY, Sender
from .._routes.session import assignments
from .part import LocalTransaction
from .scope import Scope, current_scope
from .unjoined import refuse_foreign_connection

# How long a read of a table that the holder has changed waits for the holder's end, before it runs beside it.
READ_WAITS_S = 0.1
# A lock_timeout below this asks for a quick failure. A longer wait is a conflict, as when the participant ends it.
LONG_WAIT_S = 1.0
NEVER_COMMITTED = (
    "A session or connection was closed without a commit, after a write that starts with WITH or is in begin_nested(). "
    "Only without a ticket does the module sqlite3 keep such a write. Call commit() or rollback()."
)


class Loan:
    def __init__(self, scope: Scope) -> None:
        self.scope = scope
        self._part = scope.part
        self._route = scope.part.route
        self._database = self._route.database
        self._session = self._route.session
        self.autocommit = self._database.was_autocommit
        self.isolation: str | None = None
        self.read_only = False
        self.share = self._session.take_share()
        self._local = LocalTransaction()
        self.claimant: Claimant | None = None
        # After the scope has closed, each local transaction has a connection of its own.
        self._late: Borrowed | None = None

    def _has_turn(self) -> bool:
        return self._part.holder is self._local

    @property
    def has_begun(self) -> bool:
        """Whether it is in a transaction by SQLite's rule, where a read begins none."""
        return self._local.is_explicit or self._local.may_have_written

    @property
    def has_sent(self) -> bool:
        """Whether its local transaction has had a statement."""
        return self._local.has_sent

    def _is_one_statement(self) -> bool:
        return self.autocommit and not self._local.is_explicit

    def _is_read_only(self) -> bool:
        return self.read_only if self._local.read_only is None else self._local.read_only

    def connection(self) -> Any:
        """The real connection, for cursors and attributes."""
        return (self._late or self._database).connection

    @property
    def settings(self) -> dict[str, str]:
        """What this connection has set for its session."""
        return self.share.settings | self._local.new_settings

    def note_use(self) -> None:
        """From its begin, a local transaction claims the request's messages and hooks."""
        if self._local.is_explicit or not self.autocommit:
            self.claimant = self.claimant or self.scope.effects.begin()
            self.claimant.note_use()
            self.claimant.is_explicit = self._local.is_explicit or self._database.was_autocommit
        elif not self._has_turn():
            self._end_claims("closed")

    def note_result(self, facts: Facts) -> None:
        if self._database.begins_late and not self._local.is_explicit and not self.autocommit:
            self._note_commit_by_driver(facts)

    def _note_commit_by_driver(self, facts: Facts) -> None:
        """Without a BEGIN, a write that starts with WITH commits at once, and so does the RELEASE of a savepoint."""
        local = self._local
        if not facts.is_query and not facts.verbs <= {"pragma"}:
            verb = min(facts.verbs, default="")
            local.first_verb = local.first_verb or verb
            local.is_committed_by_driver |= (local.first_verb, verb) in (("with", "with"), ("savepoint", "release"))

    def note_closing(self) -> None:
        self._local.is_closing = True

    def execute(self, statement: Statement) -> None:
        facts = statement.facts
        here = current_scope()
        if here is not None and here is not self.scope:
            refuse_foreign_connection(here)
        if facts.refusal is not None:
            raise self.scope.fail(facts.refusal)
        if facts.notifies and not self._route.notifications.can_record:
            raise self.scope.refuse("The participant can't record a NOTIFY under a ticket. Run nemcon doctor.")
        if self._route.notifications.may_notify(facts):
            # The recording is a write, which must not run in another loan's savepoint.
            facts.is_query = False
        if facts.control in ("commit", "rollback"):
            self.end(commits=facts.control == "commit")
        elif facts.control is not None:
            self._set_modes(facts)
            self.note_use()
        elif self._is_one_statement():
            try:
                self._send(statement)
            except Exception:
                self.end(commits=False)
                raise
            self.end(commits=True)
        else:
            self.note_use()
            self._send(statement)
            if self.claimant is not None:
                self.claimant.may_have_written |= not facts.is_query
                for verb, name in facts.savepoints:
                    self.claimant.note_savepoint(verb, name)

    def _set_modes(self, facts: Facts) -> None:
        self._local.is_explicit |= facts.control == "begin"
        if self._is_one_statement():
            return
        self._local.isolation = facts.isolation or self._local.isolation
        if facts.read_only and (self._has_turn() or self._late):
            self._send(Statement(Facts(pins=True), lambda _: (self._late or self._database).run(READ_ONLY)))
        if facts.read_only is not None:
            self._local.read_only = facts.read_only

    def _send(self, statement: Statement) -> None:
        facts = statement.facts
        scope = self.scope
        self._local.has_sent = True
        may_pass = facts.is_query and not facts.pins and not self._local.has_failed
        for waited_s in scope.source.attempts():
            with scope.exclusive():
                if not scope.is_open:
                    break
                scope.check()
                with self._failing_scope_on_error():
                    is_free = self._has_turn() or self._part.free_turn()
                if is_free:
                    self._send_in_turn(statement)
                    return
                holder = self._part.holder
                assert holder is not None
                if may_pass and not holder.has_failed and not holder.changes_settings:
                    sees_writes = not holder.written.isdisjoint(facts.tables.reads)
                    if sees_writes and max(waited_s, self._part.idle_s()) < READ_WAITS_S:
                        continue
                    if self._try_read(statement, holder.seen if sees_writes else None):
                        return
                    may_pass = False
                if self._part.is_overdue(waited_s):
                    raise scope.refuse(
                        "A statement waited for another local transaction of the same request. "
                        "Under a ticket they share one connection: end the first, or use its session."
                    )
        self._send_late(statement)

    def _send_in_turn(self, statement: Statement) -> None:
        facts = statement.facts
        if not self._has_turn():
            with self._failing_scope_on_error():
                self._route.begin_turn(self._is_read_only(), self._is_one_statement())
                if self._local.has_failed:
                    # The failed transaction has yielded its turn. The server has to refuse its statements again.
                    with suppress(Exception):
                        self._database.run("SELECT 1 / 0")
            self._part.holder = self._local
        with self._failing_scope_on_error():
            may_change = self._route.admit(facts)
        self._local.may_have_written |= not facts.is_query
        if self._route.notifications.may_notify(facts) and not self._local.has_failed:
            with self._failing_scope_on_error():
                self._route.notifications.start_recording()
        possible = self._session.function_settings | facts.possible_settings if may_change else {}
        named = [*facts.local_settings, *facts.session_settings]
        try:
            before = {} if self._local.has_failed else self._session.read([*possible, *named])
            self._send_checked(statement)
            self._local.has_failed = False
        except Exception as error:
            # An error of the driver, such as a parameter that it can't convert, leaves the transaction intact.
            with self._failing_scope_on_error():
                self._route.check_after_error()
                self._local.has_failed = bool(sql_state(error)) and not self._route.is_usable()
            if self.claimant is not None:
                # A failed transaction that is left open is rolled back without its `end`.
                self.claimant.has_changes |= self._local.has_failed
            raise
        finally:
            self._part.progress_at = time.monotonic()
        self._local.is_pinned |= facts.pins
        self._local.written |= facts.tables.writes
        with self._failing_scope_on_error():
            if facts.rolls_back_to_savepoint:
                self._part.refuse_if_writes_were_read(self._local)
            after = self._session.read(list(before))
        for name, old in before.items():
            if name in named:
                self._note_setting(name, old, after[name], is_local=name not in facts.session_settings)
            elif after[name] != old:
                if possible[name] is None:
                    raise self.scope.refuse(
                        f"A function has set {name}, locally or not. Give all functions the same constant is_local."
                    )
                self._note_setting(name, old, after[name], is_local=possible[name] or name in self._local.restores)

    def _note_setting(self, name: str, old: str, new: str, is_local: bool) -> None:
        self._local.is_pinned = self._local.changes_settings = True
        if name == "search_path":
            # The old value is restored for the connection's next user.
            old = old.removesuffix(RECORDING_PATH)
        if is_local:
            self._local.restores.setdefault(name, old)
        else:
            self._session.at_join.setdefault(name, self._local.restores.pop(name, old))
            self._local.new_settings[name] = new

    def _try_read(self, statement: Statement, seen: list[tuple[Statement, Any]] | None) -> bool:
        """
        Runs a query within the holder's savepoint, and adds its result to `seen`.
        Returns False if it writes, notifies, locks rows or changes a setting.
        """
        with self._failing_scope_on_error():
            if not self._route.can_read_beside(statement.facts):
                return False
            self._route.begin_read()
            before = self._session.read(list(self._session.function_settings))
        try:
            with traced_notifications(self._database) as notifications:
                self._send_checked(statement)
        except Exception as error:
            with self._failing_scope_on_error():
                self._route.end_read(undoes=True)
                self._route.check_after_error()
            if sql_state(error) == "25006":
                return False
            self._local.has_failed = bool(sql_state(error))
            if seen is not None:
                seen.append((statement, None))
            raise
        with self._failing_scope_on_error():
            if notifications or self._session.read(list(before)) != before:
                self._route.end_read(undoes=True)
                return False
            if seen is not None:
                seen.append((statement, statement.fetch(self._database.connection)))
            self._route.end_read(undoes=False)
        return True

    def _send_checked(self, statement: Statement) -> None:
        facts = statement.facts
        with self._failing_scope_on_error():
            self._part.check_level(facts, self._local, wanted=self._local.isolation or self.isolation)
            # A connection may need several statements to make its own settings.
            if facts.writes or not (facts.session_settings or facts.local_settings):
                self._session.check_settings(self.share, overridden=self._local.new_settings | self._local.restores)
            self._session.note_locks(self.share, facts)
            sender = Sender(self._local, self.share, self._part.may_hold_outside_lock)
            statement = self._route.adapted(statement, sender)
        if self._route.others is not None:
            self._route.others.note_tried_locks(facts)
        sent_at = time.monotonic()
        try:
            if not self._part.needs_guard(facts) or self._local.has_failed:
                statement.send(self._database.connection)
            elif self._route.is_shared:
                # The participant guards the statements of its branch.
                self._route.note_reads(self._part.read_unlocked)
                statement.send(self._database.connection)
            else:
                self._route.send_guarded(statement, self._failing_scope_on_error)
        except BaseException as error:
            if sql_state(error) == "55P03" and not facts.has_nowait and time.monotonic() - sent_at >= LONG_WAIT_S:
                detail = "A statement has waited for a lock until the pool's lock_timeout."
                self.scope.fail(NemconError("CONFLICT", detail))
            self._on_error(error)
            raise
        if self.scope.may_have_invited and self._route.others is not None:
            self._route.others.read_after_call |= facts.tables.reads
        with self._failing_scope_on_error():
            self._part.note(facts)

    def _on_error(self, error: BaseException) -> None:
        """Fails the scope for errors that the application can't handle as it would without a ticket."""
        state = sql_state(error)
        self._route.was_cancelled |= is_cancellation(error)
        self.scope.has_met_lock |= is_of_lock(error)
        if not isinstance(error, Exception) or state in ("40001", "40P01"):
            self.scope.fail(database_failure("A statement", error))
        elif state in ("25001", "2D000"):
            self.scope.refuse(f"A statement can't run within the caller's transaction (SQLSTATE {state}).")
        if failure := self._route.failure_after(error):
            self.scope.fail(failure)

    def end(self, commits: bool) -> None:
        scope = self.scope
        try:
            if self._late is not None:
                self._end_late(self._late, commits)
            elif self._has_turn():
                with scope.exclusive():
                    if self._has_turn():
                        self._part.holder = None
                        self._part.progress_at = time.monotonic()
                        # The request may end as soon as the turn is free, and has to know this ending by then.
                        with self._ending_claims(commits):
                            self._end_turn(commits)
        finally:
            self._end_claims(self._ending(commits))
            self._local = LocalTransaction()

    def _ending(self, commits: bool) -> Ending:
        if self._local.has_failed:
            return "rolled back"
        if commits:
            return "committed"
        return "closed" if self._local.is_closing else "rolled back"

    def _end_claims(self, ending: Ending) -> None:
        if self.claimant is not None:
            self.claimant.end(ending)
            self.claimant = None

    @contextmanager
    def _ending_claims(self, commits: bool) -> Iterator[None]:
        try:
            yield
            self._end_claims(self._ending(commits))
        finally:
            self._end_claims("rolled back")

    def _end_turn(self, commits: bool) -> None:
        if not self.scope.is_open or self.scope.failure is not None:
            if commits:
                raise self.scope.failure or _rolled_back()
            return
        if not commits or self._local.has_failed:
            with self._failing_scope_on_error():
                is_dropped = self._local.is_committed_by_driver and self._local.is_closing
                if is_dropped and self._route.savepoint_has_written():
                    raise NemconError("INVALID_REQUEST", NEVER_COMMITTED)
                if self.claimant is not None and self.claimant.effects and self._ending(commits) == "closed":
                    self.claimant.has_changes = self._route.savepoint_has_written()
                self._part.roll_back(self._local)
            return
        # The check fires nemcon's own trigger too, which writes.
        may_check = self._route.may_defer_constraints and not self._is_read_only()
        with self._failing_scope_on_error():
            checks = may_check and (self._local.may_have_written or self._route.savepoint_has_written())
        try:
            if checks:
                self._database.run(*self._route.constraint_check)
        except BaseException as error:
            self._on_error(error)
            with self._failing_scope_on_error():
                self._part.roll_back(self._local)
            raise
        restores = assignments(self._local.restores, is_local=True)
        with self._failing_scope_on_error():
            self._route.end_turn(*restores, *(self._route.constraint_modes if checks else []))
        self.share.settings |= self._local.new_settings
        self._session.in_force |= self._local.new_settings

    @contextmanager
    def _failing_scope_on_error(self) -> Iterator[None]:
        """After an error in this block the state of the savepoints is unknown, so the scope fails."""
        try:
            yield
        except BaseException as error:
            self.scope.fail(database_failure("The joined connection", error))
            raise

    def _send_late(self, statement: Statement) -> None:
        if current_scope() is self.scope:
            self.scope.await_commit()
        if self.share in self._session.lock_holders.values():
            raise NemconError("NOT_ACTIVE", "This connection's advisory lock has ended with its request's transaction.")
        if self._local.has_failed or (self._has_turn() and (self._local.may_have_written or self._local.is_pinned)):
            raise _rolled_back()
        if self._has_turn():
            self._part.holder = None
        if self._late is None:
            with without_context():
                self._late = self.scope.source.borrow()
            level = self._local.isolation or self.isolation or self._route.isolation
            modes = f"ISOLATION LEVEL {level}{' READ ONLY' if self._is_read_only() else ''}"
            self._route.begin_late(self._late, statement.facts, self._local.is_explicit, modes, self.share.settings)
        statement.send(self._late.connection)

    def _end_late(self, late: Borrowed, commits: bool) -> None:
        self._late = None
        try:
            if commits:
                late.connection.commit()
        finally:
            with without_context():
                late.release()


def _rolled_back() -> NemconError:
    return NemconError("NOT_ACTIVE", "This local transaction was rolled back when its request ended.")

"""
Follows SQLAlchemy's transactions where the driver can't see them: one begins before its first statement, a session
holds changes that it has not sent, and a close looks like a rollback.
"""

import functools
import weakref
from collections.abc import Callable
from typing import Any

from sqlalchemy import Connection, RootTransaction, event
from sqlalchemy.orm import Session, SessionTransaction, SessionTransactionOrigin

from .._core.patch import replacing
from .._effects.claims import Claimant
from .._errors import NemconError
from .._scope.dbapi import StandIn
from .._scope.loan import Loan
from .._scope.scope import Scope, current_scope
from .sqlalchemy_plain import has_unflushed, note_plain, source_of

_claimants: weakref.WeakKeyDictionary[Session, Claimant] = weakref.WeakKeyDictionary()


@functools.cache
def follow_transactions() -> None:
    event.listen(Session, "after_transaction_create", _on_session_begin)
    event.listen(Session, "after_begin", _on_session_connection)
    event.listen(Session, "transient_to_pending", _on_add)
    event.listen(Session, "before_flush", _refuse_abandoned)
    event.listen(Session, "after_commit", _on_session_commit, insert=True)
    event.listen(Session, "after_rollback", _on_session_rollback, insert=True)
    event.listen(Session, "after_transaction_end", _on_session_end, insert=True)
    _call_before(Session, "expunge_all", _note_unflushed)
    _call_before(Connection, "begin", _on_begin)
    _call_before(RootTransaction, "close", _on_close)


def _call_before(owner: type, name: str, listener: Callable[[Any], None]) -> None:
    method = getattr(owner, name)

    @replacing(owner, name)
    def call(self: Any) -> Any:
        listener(self)
        return method(self)


def _loan_of(connection: Connection) -> Loan | None:
    if connection.closed or connection.invalidated:
        return None
    real: object = connection.connection.dbapi_connection
    return real.loan if isinstance(real, StandIn) else None


def _on_begin(connection: Connection) -> None:
    if loan := _loan_of(connection):
        loan.note_use()


def _on_close(transaction: RootTransaction) -> None:
    if transaction.is_active and (loan := _loan_of(transaction.connection)):
        loan.note_closing()


def _claim(scope: Scope, session: Session) -> Claimant:
    claimant = scope.effects.begin()
    reference = weakref.ref(session)
    claimant.has_unflushed = lambda: (alive := reference()) is not None and has_unflushed(alive)
    if session.bind is not None and source_of(session.bind.dialect) is not scope.source:
        claimant.transaction = None
    _claimants[session] = claimant
    return claimant


def _refuse_abandoned(session: Session, *_: object) -> None:
    """Changes that were never sent outlive a rollback, and a dependency would commit them without their messages."""
    if (claimant := _claimants.get(session)) and claimant.is_abandoned:
        detail = "This session has changes of a transaction that was rolled back. Make them in `with session.begin():`."
        raise NemconError("NOT_ACTIVE", detail)


def _on_session_begin(session: Session, transaction: SessionTransaction) -> None:
    scope = current_scope()
    if scope is None or not scope.is_open:
        note_plain(transaction)
    elif transaction.parent is None:
        _claim(scope, session).is_explicit = transaction.origin is not SessionTransactionOrigin.AUTOBEGIN
    elif transaction.nested and (claimant := _claimants.get(session)):
        claimant.note_use()
        claimant.note_savepoint("savepoint", str(id(transaction)))


def _on_session_connection(session: Session, _: SessionTransaction, connection: Connection) -> None:
    claimant = _claimants.get(session)
    if claimant is not None and claimant.transaction in (claimant, None):
        loan = _loan_of(connection)
        claimant.transaction = loan.claimant if loan else None
        if claimant.transaction is not None:
            claimant.transaction.users |= claimant.users
            claimant.users = claimant.transaction.users


def _on_add(session: Session, _: object) -> None:
    claimant = _claimants.get(session)
    scope = current_scope()
    if scope is not None and scope.is_open:
        if claimant is None or not (claimant.ending or claimant.is_abandoned or scope.effects.knows(claimant)):
            # The session's transaction is older than the scope.
            claimant = _claim(scope, session)
    elif transaction := session.get_transaction():
        note_plain(transaction)
    if claimant is not None:
        claimant.note_use()
        claimant.has_changes = claimant.has_changed_objects = True


def _on_session_commit(session: Session) -> None:
    if (claimant := _claimants.get(session)) and not session.in_nested_transaction():
        claimant.end("committed")


def _on_session_rollback(session: Session) -> None:
    if claimant := _claimants.get(session):
        if nested := session.get_nested_transaction():
            claimant.note_savepoint("rollback", str(id(nested)))
        else:
            claimant.end("rolled back")


def _on_session_end(session: Session, transaction: SessionTransaction) -> None:
    if transaction.parent is None and (claimant := _claimants.pop(session, None)):
        claimant.end("closed")


def _note_unflushed(session: Session) -> None:
    """A session that closes forgets its objects before it ends its transaction."""
    if (claimant := _claimants.get(session)) and claimant.effects:
        claimant.has_changed_objects |= has_unflushed(session)
        claimant.has_changes |= claimant.has_changed_objects

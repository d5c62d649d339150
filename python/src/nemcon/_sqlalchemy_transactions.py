"""
Follows SQLAlchemy's transactions where the driver can't see them: one begins before its first statement, a session
holds changes that it has not sent, and a close looks like a rollback.
"""

import functools
import weakref
from collections.abc import Callable
from contextvars import ContextVar
from typing import Any

from sqlalchemy import Connection, RootTransaction, event
from sqlalchemy.orm import Session, SessionTransaction, SessionTransactionOrigin

from ._dbapi import StandIn
from ._effects import Claimant
from ._loan import Loan
from ._scope import current_scope
from ._sql import begins_with_write

_claimants: weakref.WeakKeyDictionary[Session, Claimant] = weakref.WeakKeyDictionary()
# The transactions outside any scope that the running code has begun in a session, or has written in.
_plain: ContextVar[tuple[weakref.ref[Any], ...]] = ContextVar("nemcon_plain_transactions", default=())


@functools.cache
def follow_transactions() -> None:
    event.listen(Session, "after_transaction_create", _on_session_begin)
    event.listen(Session, "after_begin", _on_session_connection)
    event.listen(Session, "transient_to_pending", _on_add)
    event.listen(Session, "after_commit", _on_session_commit, insert=True)
    event.listen(Session, "after_rollback", _on_session_rollback, insert=True)
    event.listen(Session, "after_transaction_end", _on_session_end, insert=True)
    _call_before(Session, "expunge_all", _note_unflushed)
    _call_before(Connection, "begin", _on_begin)
    _call_before(RootTransaction, "close", _on_close)


def _call_before(owner: type, name: str, listener: Callable[[Any], None]) -> None:
    method = getattr(owner, name)

    @functools.wraps(method)
    def call(self: Any) -> Any:
        listener(self)
        return method(self)

    setattr(owner, name, call)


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


def _on_session_begin(session: Session, transaction: SessionTransaction) -> None:
    scope = current_scope()
    if scope is None or not scope.is_open:
        _note_plain(transaction)
    elif transaction.parent is None:
        _claimants[session] = scope.effects.begin()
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
    if claimant := _claimants.get(session):
        claimant.note_use()
        claimant.has_changes = True
    elif transaction := session.get_transaction():
        _note_plain(transaction)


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
        claimant.has_changes |= _has_unflushed(session)


def _has_unflushed(session: Session) -> bool:
    return bool(session.new or session.deleted) or any(map(session.is_modified, session.dirty))


def _open_plain() -> list[Any]:
    return [each for each in (reference() for reference in _plain.get()) if each is not None and each.is_active]


def _note_plain(transaction: object) -> None:
    known = _open_plain()
    if transaction not in known:
        _plain.set(tuple(map(weakref.ref, [*known, transaction])))


def note_plain_statement(connection: Connection, statement: str) -> None:
    if begins_with_write(statement) and not getattr(connection.connection.dbapi_connection, "autocommit", False):
        transaction = connection.get_transaction()
        if transaction is not None:
            _note_plain(transaction)


def is_in_plain_transaction(dialect: object) -> bool:
    """A transaction that SQLAlchemy has begun for a read has nothing to commit, and does not count."""

    def counts(transaction: RootTransaction | SessionTransaction) -> bool:
        if isinstance(transaction, RootTransaction):
            return transaction.connection.dialect is dialect
        session = transaction.session
        if session.bind is not None and session.bind.dialect is not dialect:
            return False
        return transaction.origin is not SessionTransactionOrigin.AUTOBEGIN or _has_unflushed(session)

    return any(map(counts, _open_plain()))

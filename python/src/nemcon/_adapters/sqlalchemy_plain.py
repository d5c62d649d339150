"""SQLAlchemy's transactions outside any scope: `atomic` must not begin beside them, and hooks follow their outcome."""

import functools
import weakref
from contextvars import ContextVar
from dataclasses import dataclass, field
from typing import Any

from sqlalchemy import Connection, RootTransaction, event
from sqlalchemy.orm import Session, SessionTransaction, SessionTransactionOrigin

from .._core.context import Outcome, request_transactions
from .._core.source import Source
from .._core.sql import begins_with_write
from .._core.warnings import log
from .._effects.hooks import Follower, Hook, follower_finders
from .._gate.waiting import is_on_event_loop
from .._routes.sqlite_driver import has_autocommit

Plain = RootTransaction | SessionTransaction


@dataclass
class _Waiting:
    hooks: list[tuple[Outcome, Hook]] = field(default_factory=list)
    outcome: Outcome = "aborted"


# The transactions that the running code has begun in a session, or has used.
_used: ContextVar[tuple[weakref.ref[Plain], ...]] = ContextVar("nemcon_plain_transactions", default=())
_writers: weakref.WeakSet[RootTransaction] = weakref.WeakSet()
_sessions: weakref.WeakKeyDictionary[RootTransaction, weakref.ref[Session]] = weakref.WeakKeyDictionary()


@functools.cache
def follow_plain_transactions() -> None:
    event.listen(Session, "after_begin", _on_connection)
    event.listen(Session, "after_commit", _on_commit, insert=True)
    event.listen(Session, "after_transaction_end", _on_end)
    follower_finders.append(_followers)


def source_of(dialect: Any) -> Source | None:
    """An engine shares its dialect only with the copies that `execution_options` makes."""
    return getattr(dialect, "_nemcon_source", None)


def has_unflushed(session: Session) -> bool:
    try:
        return bool(session.new or session.deleted) or any(map(session.is_modified, session.dirty))
    except RuntimeError:
        # Another thread has changed the session during the iteration.
        return True


def _open_here() -> list[Plain]:
    return [each for each in (reference() for reference in _used.get()) if each is not None and each.is_active]


def _open_in_request() -> list[Plain]:
    shared = request_transactions.get()
    others = [] if shared is None else [reference() for reference in shared.copy()]
    return [*_open_here(), *(each for each in others if each is not None and each.is_active)]


def note_plain(transaction: Plain) -> None:
    known = _open_here()
    if transaction not in known:
        _used.set(tuple(map(weakref.ref, [*known, transaction])))
        shared = request_transactions.get()
        if shared is not None and not is_on_event_loop():
            shared.add(weakref.ref(transaction, shared.discard))


def note_plain_statement(connection: Connection, statement: str) -> None:
    transaction = connection.get_transaction()
    if transaction is not None and not _commits_at_once(connection):
        note_plain(transaction)
        if begins_with_write(statement):
            _writers.add(transaction)


def _commits_at_once(connection: Connection) -> bool:
    real: Any = connection.connection.dbapi_connection
    if connection.dialect.driver == "pysqlite":
        return has_autocommit(real) and not real.in_transaction
    if connection.dialect.name == "mysql" and hasattr(real, "get_autocommit"):
        return bool(real.get_autocommit())
    return bool(getattr(real, "autocommit", False))


def _has_outcome(transaction: Plain) -> bool:
    """A transaction that SQLAlchemy has begun for a read has nothing to commit."""
    if isinstance(transaction, RootTransaction):
        return transaction in _writers
    return transaction.origin is not SessionTransactionOrigin.AUTOBEGIN or has_unflushed(transaction.session)


def _bind_of(transaction: Plain) -> Any:
    """It is None for a session that chooses its engine for each statement."""
    return transaction.connection if isinstance(transaction, RootTransaction) else transaction.session.bind


def is_in_plain_transaction(dialect: object) -> bool:
    binds = [_bind_of(each) for each in _open_in_request() if _has_outcome(each)]
    return any(bind is None or bind.dialect is dialect for bind in binds)


def holds_plain_connection(dialect: object) -> bool:
    return any(isinstance(each, RootTransaction) and each.connection.dialect is dialect for each in _open_in_request())


def _owner_of(transaction: Plain) -> Session | RootTransaction:
    if isinstance(transaction, SessionTransaction):
        return transaction.session
    session = _sessions[transaction]() if transaction in _sessions else None
    return transaction if session is None else session


def _followers() -> list[Follower]:
    enlisted = [each for each in _open_in_request() if (bind := _bind_of(each)) is None or source_of(bind.dialect)]
    owners = {_owner_of(each) for each in enlisted if _has_outcome(each)}
    return [functools.partial(_follow, owner) for owner in owners]


def _follow(owner: Session | RootTransaction, outcome: Outcome, hook: Hook) -> bool:
    """A connection has no event after its commit, and a session that only another thread uses may be unrelated."""
    if not isinstance(owner, Session) or isinstance(owner.bind, Connection):
        return False
    if owner not in map(_owner_of, _open_here()):
        return False
    _waiting_for(_innermost(owner)).hooks.append((outcome, hook))
    return True


def _innermost(session: Session) -> SessionTransaction | None:
    return session.get_nested_transaction() or session.get_transaction()


def _waiting_for(transaction: SessionTransaction | None) -> _Waiting:
    """A hook may refer to its session, which an entry in a weak dictionary would then keep alive."""
    waiting: _Waiting = vars(transaction).setdefault("_nemcon_waiting", _Waiting())
    return waiting


def _on_connection(session: Session, _: SessionTransaction, connection: Connection) -> None:
    if transaction := connection.get_transaction():
        _sessions[transaction] = weakref.ref(session)


def _on_commit(session: Session) -> None:
    if transaction := _innermost(session):
        _waiting_for(transaction).outcome = "committed"


def _on_end(session: Session, transaction: SessionTransaction) -> None:
    waiting = vars(transaction).pop("_nemcon_waiting", None)
    if waiting is None:
        return
    if transaction.nested and waiting.outcome == "committed":
        _waiting_for(_innermost(session)).hooks += waiting.hooks
        return
    for outcome, hook in waiting.hooks:
        if outcome == waiting.outcome:
            try:
                hook()
            except Exception:
                log.exception("A hook of after_commit or on_abort has failed.")

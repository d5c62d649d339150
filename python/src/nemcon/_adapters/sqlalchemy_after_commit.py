"""
SQLAlchemy's event after_commit follows a local commit, which in a joined request precedes the decision. So a listener
has to pass its effects to `nemcon.after_commit`, or be marked as `outside`. Any other is refused before it runs.
"""

import functools
import inspect
from collections.abc import Callable, Iterator
from typing import Any

from sqlalchemy.orm import Session, SessionTransaction

from .._core.context import OUTSIDE_MARK
from .._scope.scope import Scope, current_scope

Listener = Callable[[Any], object]

HOOKS = {"after_commit", "on_abort", "after_decision"}
TOO_EARLY = (
    "The listener {} of after_commit would run before the decision. Let it pass its effects to nemcon.after_commit, "
    "or decorate it with @nemcon.outside() if it may also run before an abort."
)


@functools.cache
def check_after_commit() -> None:
    commit = SessionTransaction.commit

    @functools.wraps(commit)
    def checking(self: SessionTransaction, *args: Any, **kwargs: Any) -> None:
        scope = current_scope()
        dispatch: Any = self.session.dispatch
        if scope is None or not scope.is_open or isinstance(dispatch.after_commit, _Checking):
            return commit(self, *args, **kwargs)
        stand_in = _Checking(scope, dispatch.after_commit)
        dispatch.after_commit = stand_in
        try:
            return commit(self, *args, **kwargs)
        finally:
            dispatch.after_commit = stand_in.listeners

    SessionTransaction.commit = checking  # type: ignore[method-assign]


class _Checking:
    """Stands in for a session's collection of listeners during a commit."""

    def __init__(self, scope: Scope, listeners: Any) -> None:
        self.listeners = listeners
        self._scope = scope

    def __getattr__(self, name: str) -> Any:
        return getattr(self.listeners, name)

    def __iter__(self) -> Iterator[Listener]:
        yield from self.listeners

    def for_modify(self, dispatch: Any) -> Any:
        """SQLAlchemy calls this to add a listener, as the events of the commit's own flush may do."""
        dispatch.after_commit = self.listeners
        self.listeners = self.listeners.for_modify(dispatch)
        dispatch.after_commit = self
        return self.listeners

    def __call__(self, session: Session) -> None:
        for listener in list(self):
            function = _function_of(listener)
            name = f"{getattr(function, '__module__', '')}.{getattr(function, '__qualname__', type(function).__name__)}"
            if function is None or name.startswith("nemcon.") or _may_run_early(function):
                listener(session)
            else:
                self._scope.refuse(TOO_EARLY.format(name))


def _function_of(listener: Any) -> Any:
    """Returns None for a listener with once=True that has run already."""
    if isinstance(listener, functools.partial):
        return _function_of(listener.func)
    if inspect.isfunction(listener) and listener.__qualname__ == "only_once.<locals>.go":
        unused = inspect.getclosurevars(listener).nonlocals["once"]
        return _function_of(unused[0]) if unused else None
    return listener.__func__ if inspect.ismethod(listener) else listener


def _may_run_early(function: Any) -> bool:
    if not inspect.isfunction(function):
        return False
    return OUTSIDE_MARK in vars(function) or not HOOKS.isdisjoint(inspect.unwrap(function).__code__.co_names)

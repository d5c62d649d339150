"""In a joined request, the listeners of the session event after_commit wait for the decision."""

import asyncio
import functools
import inspect
from collections.abc import Callable, Iterator
from contextlib import suppress
from types import SimpleNamespace
from typing import Any

from sqlalchemy.orm import Session, SessionTransaction

from .._core.warnings import warn
from .._gate.waiting import is_on_event_loop
from .._scope.scope import Scope, current_scope
from . import sqlalchemy_private as private
from .sqlalchemy_listeners import function_of, passes_effects_on, popped_keys, reaches_session

Listener = Callable[[Any], object]

_reported: set[str] = set()


@functools.cache
def defer_after_commit() -> None:
    commit = SessionTransaction.commit

    @functools.wraps(commit)
    def deferring(self: SessionTransaction, *args: Any, **kwargs: Any) -> None:
        scope = current_scope()
        dispatch: Any = self.session.dispatch
        if scope is None or not scope.is_open or isinstance(dispatch.after_commit, _Deferring):
            return commit(self, *args, **kwargs)
        stand_in = _Deferring(scope, dispatch.after_commit)
        dispatch.after_commit = stand_in
        try:
            return commit(self, *args, **kwargs)
        finally:
            dispatch.after_commit = stand_in.listeners

    SessionTransaction.commit = deferring  # type: ignore[method-assign]


class _Deferring:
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
        for registered in list(self):
            listener = _take(registered)
            if listener is not None:
                self._call_or_defer(listener, session)

    def _call_or_defer(self, listener: Listener, session: Session) -> None:
        """The choice is a guess, so a warning names it, unless the listener has passed an effect on."""
        function, _ = function_of(listener)
        name = f"{getattr(function, '__module__', '')}.{getattr(function, '__qualname__', type(function).__name__)}"
        is_own = name.startswith("nemcon.")
        entries = None if is_own or passes_effects_on(listener) else _entries_for(listener, session)
        if entries is None:
            hooks_before = self._scope.hook_count
            listener(session)
            if not is_own and self._scope.hook_count == hooks_before:
                _warn_once("NEMCON_EARLY_LISTENER", name, "runs before the decision, also if that is an abort")
            return
        _warn_once("NEMCON_LATE_LISTENER", name, "runs after the decision, in another thread and without its session")
        for key in entries:
            del session.info[key]
        hook = _as_here(functools.partial(listener, SimpleNamespace(info=entries)))
        self._scope.add_hook("committed", hook, follows_rollbacks=session.in_nested_transaction())


def _take(listener: Listener) -> Listener | None:
    """A listener with once=True is used up now, or it would also hear the commit of a rerun."""
    if inspect.isfunction(listener) and listener.__qualname__ == "only_once.<locals>.go":
        unused: list[Listener] = inspect.getclosurevars(listener).nonlocals.get("once", [listener])
        return unused.pop() if unused else None
    return listener


def _entries_for(listener: Listener, session: Session) -> dict[str, object] | None:
    """What the listener takes from the session's info, or None if it can't wait."""
    # The application's lazy proxies may raise when they are inspected.
    with suppress(Exception):
        keys = popped_keys(listener)
        entries = {key: session.info[key] for key in keys or () if key in session.info}
        if keys is not None and not reaches_session(listener) and not reaches_session(entries):
            return entries
    return None


def _as_here(call: Callable[[], object]) -> Callable[[], object]:
    """Hooks run in a thread, and a listener may need the event loop of its commit."""
    if not is_on_event_loop():
        return call
    loop = asyncio.get_running_loop()
    return lambda: asyncio.run_coroutine_threadsafe(private.in_greenlet(call), loop).result()


def _warn_once(code: str, name: str, how: str) -> None:
    if code + name not in _reported:
        _reported.add(code + name)
        text = f"The listener {name} of after_commit {how}. Let it pass its effects to nemcon.after_commit."
        warn(code, text, cause=name)

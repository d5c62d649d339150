"""
An object believes that its changes are saved, also after its run of `transact` has aborted. If it is older than that
run, the next one would send nothing for it. This tells a scope of such objects, by SQLAlchemy's public events.
"""

import functools
import weakref
from typing import Any

from sqlalchemy import event
from sqlalchemy.orm import InstanceState, Mapper

from .._core.context import transaction_id
from .._scope.scope import current_scope

# Stands for the row itself among an object's saved attributes.
INSERT = "new row"

# The objects that were made or loaded outside any scope.
_older: weakref.WeakSet[InstanceState[Any]] = weakref.WeakSet()


@functools.cache
def watch_objects() -> None:
    event.listen(Mapper, "init", _on_made, raw=True)
    event.listen(Mapper, "load", _on_made, raw=True)
    event.listen(Mapper, "refresh", _on_refresh, raw=True)
    event.listen(Mapper, "before_insert", _on_save, raw=True)
    event.listen(Mapper, "before_update", _on_save, raw=True)


def _on_made(state: InstanceState[Any], *_: object) -> None:
    if transaction_id() is None:
        _older.add(state)


def _on_refresh(state: InstanceState[Any], _: object, names: Any) -> None:
    if (scope := current_scope()) and state in scope.unsaved:
        scope.unsaved[state] -= set(names or state.attrs.keys())


def _on_save(mapper: Mapper[Any], _: object, state: InstanceState[Any]) -> None:
    scope = current_scope()
    if scope is None or state not in _older:
        return
    changed = {each.key for each in mapper.column_attrs if state.attrs[each.key].history.has_changes()}
    saved = changed if state.has_identity else {INSERT}
    scope.saved.setdefault(state, set()).update(saved)
    scope.unsaved.get(state, set()).difference_update(saved)

"""
An object believes that its changes are saved, also after its run of `transact` has aborted. If it is older than that
run, it gets its earlier values back. The next run has to save them again, unless it reads or leaves the object.
"""

import functools
import weakref
from typing import Any

from sqlalchemy import event
from sqlalchemy.orm import InstanceState, Mapper, Session, attributes

from .._core.context import transaction_id
from .._scope.scope import Scope, current_scope

# Stands for the row itself among an object's saved attributes.
INSERT = "new row"

# The transaction in which each object was made or loaded.
_origins: weakref.WeakKeyDictionary[InstanceState[Any], str | None] = weakref.WeakKeyDictionary()


@functools.cache
def watch_objects() -> None:
    event.listen(Mapper, "init", _on_made, raw=True)
    event.listen(Mapper, "load", _on_made, raw=True)
    event.listen(Mapper, "refresh", _on_refresh, raw=True)
    event.listen(Mapper, "before_insert", _on_save, raw=True)
    event.listen(Mapper, "before_update", _on_save, raw=True)
    event.listen(Session, "detached_to_persistent", _on_attach, raw=True)


def _on_made(state: InstanceState[Any], *_: object) -> None:
    _origins[state] = transaction_id()


def _on_attach(_: Session, state: InstanceState[Any]) -> None:
    if (scope := current_scope()) and state in scope.unused_objects:
        scope.unused_objects.remove(state)


def _on_refresh(state: InstanceState[Any], _: object, names: Any) -> None:
    if (scope := current_scope()) and state in scope.unsaved:
        scope.unsaved[state] -= set(names or state.attrs.keys())


def _on_save(mapper: Mapper[Any], _: object, state: InstanceState[Any]) -> None:
    scope = current_scope()
    if scope is None or _origins.get(state, scope.transaction_id) == scope.transaction_id:
        return
    histories = {each.key: state.attrs[each.key].history for each in (*mapper.column_attrs, *mapper.relationships)}
    changes = {name: history for name, history in histories.items() if state.has_identity and history.has_changes()}
    names = set(changes) if state.has_identity else {INSERT}
    scope.unsaved.get(state, set()).difference_update(names)

    def rewind(rerun: Scope) -> None:
        rerun.unsaved.setdefault(state, set()).update(names)
        if state.session is None:
            rerun.unused_objects.add(state)
        for name in changes.keys() & state.dict.keys():
            before = list(changes[name].non_added())
            if getattr(mapper.attrs[name], "uselist", False):
                attributes.set_committed_value(state.object, name, before)
            elif before:
                attributes.set_committed_value(state.object, name, before[0])
            else:
                # Its earlier value was never loaded.
                del state.dict[name]
                state.expired_attributes.add(name)

    scope.rewinds.append(rewind)

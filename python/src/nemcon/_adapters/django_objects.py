"""
An object keeps the changes of a run that has aborted, so `balance -= 10` would count twice in a rerun. A run that saves
an object which is older than itself is therefore not repeated.
"""

import functools
from collections.abc import Iterable
from typing import Any

from django.db.models import Model, QuerySet
from django.db.models.base import ModelState
from django.db.models.signals import pre_save

from .._core.context import current_attempt, current_request


@functools.cache
def watch_objects() -> None:
    refresh = Model.refresh_from_db

    @functools.wraps(refresh)
    def refresh_from_db(instance: Any, using: Any = None, fields: Any = None, *args: Any, **kwargs: Any) -> None:
        refresh(instance, using, fields, *args, **kwargs)
        if fields is None:
            _note_own(instance._state)

    # Each object gets a new state, also one that is copied, or unpickled from a cache. No signal tells of those.
    ModelState.__new__ = lambda kind, *_: _note_own(object.__new__(kind))
    Model.refresh_from_db = refresh_from_db
    pre_save.connect(lambda instance, **_: _note_saved([instance]), weak=False)
    for name in ("bulk_create", "bulk_update"):
        setattr(QuerySet, name, _noting_objects(getattr(QuerySet, name)))


def _noting_objects(save: Any) -> Any:
    @functools.wraps(save)
    def noted(query: Any, objs: Iterable[Any], *args: Any, **kwargs: Any) -> Any:
        objs = list(objs)
        _note_saved(objs)
        return save(query, objs, *args, **kwargs)

    return noted


def _note_own(state: Any) -> Any:
    attempt = current_attempt()
    if attempt is not None and attempt.own_objects is not None:
        attempt.own_objects.add(state)
    return state


def _note_saved(instances: list[Any]) -> None:
    attempt = current_attempt()
    if attempt is None or attempt.own_objects is None or current_request() is None:
        return
    if older := next((each for each in instances if each._state not in attempt.own_objects), None):
        attempt.note_lasting(f"the save of an older object of {type(older).__name__}")

"""
Lets Django's caches follow the decision. Until then another request can fill a deleted key with the old rows, and a key
that the work has written may have rows that never commit.
"""

import functools
import inspect
import threading
from collections.abc import Callable
from typing import Any, Literal
from weakref import WeakKeyDictionary

from django.conf import settings
from django.core.cache import caches
from django.utils.module_loading import import_string

from .._core.context import JoinedRequest, current_request

# A key that `add` or django-redis's `nx` has written serves as a lock, which another request may hold later.
type Change = Literal["write", "deletion", "lock"]
# A cache or its alias, a key, and its version. Without a key it stands for all of them.
type Entry = tuple[Any, Any, int | None]

CHANGES: dict[str, Change] = {
    "set": "write",
    "set_many": "write",
    "get_or_set": "write",
    "add": "lock",
    "delete": "deletion",
    "delete_many": "deletion",
    "clear": "deletion",
}
# Sessions and the throttles of Django REST framework and allauth hold no rows.
OF_REQUESTS = ("django.contrib.sessions.", "throttle_", "allauth:")

_last_changes: WeakKeyDictionary[JoinedRequest, dict[Entry, Change]] = WeakKeyDictionary()


def follow_caches() -> None:
    for each in settings.CACHES.values():
        _watch(import_string(each["BACKEND"]))


@functools.cache
def _watch(backend: Any) -> None:
    for name in CHANGES:
        setattr(backend, name, _noting(name, getattr(backend, name)))


def _noting(name: str, plain: Callable[..., Any]) -> Callable[..., Any]:
    signature = inspect.signature(plain)

    @functools.wraps(plain)
    def noting(cache: Any, *args: Any, **options: Any) -> Any:
        request = current_request()
        if request is None or not request.is_open:
            return plain(cache, *args, **options)
        if name == "delete_many" and args:
            args = (list(args[0]), *args[1:])
        given = signature.bind(cache, *args, **options).arguments
        version = given.get("version", options.get("version"))
        first = args[0] if args else next((options[each] for each in ("key", "keys", "data") if each in options), None)
        # A hit leaves the entry as it is, which may be another request's old value.
        if name != "get_or_set" or not cache.has_key(first, version=version):
            for key in first or () if name.endswith("_many") else [first]:
                _note(request, (_alias_of(cache), key, version), "lock" if options.get("nx") else CHANGES[name])
        return plain(cache, *args, **options)

    return noting


def _alias_of(cache: Any) -> Any:
    """The work after the decision runs in another thread, and a client of Memcached belongs to one."""
    return next((alias for alias in caches if caches[alias] is cache), cache)


def _note(request: JoinedRequest, entry: Entry, change: Change) -> None:
    changes = _last_changes.setdefault(request, {})
    if str(entry[1]).startswith(OF_REQUESTS) or changes.get(entry) == "lock" or (change == "lock" and entry in changes):
        return
    if change != "lock" and all(each == "lock" for each in changes.values()):
        request.add_hook("committed", lambda: _evict(changes, has_committed=True))
        request.add_hook("aborted", lambda: _evict(changes, has_committed=False))
        done = request.evictions_done = threading.Event()
        request.add_hook("committed", done.set)
        request.add_hook("aborted", done.set)
    changes[entry] = change


def _evict(changes: dict[Entry, Change], has_committed: bool) -> None:
    for (name, key, version), change in changes.items():
        cache = caches[name] if isinstance(name, str) else name
        if key is None:
            cache.clear()
        elif change == "deletion" or (change == "write" and not has_committed):
            cache.delete(key, version=version)

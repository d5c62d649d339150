"""Django's caches follow the decision (docs/reference/joined-requests.md#caches)."""

import threading
from collections.abc import Callable

import pytest
from django.core.cache import cache
from stacks import NEVER_S, Django, sell

import nemcon

CASES: dict[str, tuple[Callable[[], object], bool, bool, int | None]] = {
    "a reader refills a deleted key": (lambda: cache.delete("k"), True, True, None),
    "a reader refills one of many": (lambda: cache.delete_many(iter(["k"])), True, True, None),
    "a reader refills a cleared cache": (lambda: cache.clear(), True, True, None),
    "an abort follows a write": (lambda: cache.set("k", 2), False, False, None),
    "an abort follows a load": (lambda: cache.get_or_set("k", 2), False, False, None),
    "a commit follows a write": (lambda: (cache.delete("k"), cache.set_many({"k": 2})), False, True, 2),
    "another request takes a released lock": (lambda: (cache.add("k", 0), cache.delete("k")), True, True, 1),
}


@pytest.mark.parametrize("case", CASES)
def test_a_cache_follows_the_decision(site: Django, case: str) -> None:
    change, is_refilled, commits, cached = CASES[case]
    decided = threading.Event()

    def handle() -> None:
        site.auto(sell("a"))
        change()
        nemcon.after_commit(decided.set)
        nemcon.on_abort(decided.set)

    cache.clear()
    assert site.order(handle, commits=commits, then=lambda: is_refilled and refill())[0] == 200
    assert (decided.wait(NEVER_S), cache.get("k")) == (True, cached)


def test_the_eviction_precedes_what_the_caller_writes_next(site: Django) -> None:
    def work() -> None:
        cache.delete("k")
        refill()

    site.service.atomic(work)
    assert cache.get("k") is None


@nemcon.outside()
def refill() -> None:
    cache.set("k", 1)

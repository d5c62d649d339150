"""How a source waits: by the time since its start, and never by blocking an event loop."""

from types import SimpleNamespace
from typing import Any

import pytest

from nemcon._core.source import Source


def test_attempts_count_from_their_start_with_growing_pauses(monkeypatch: pytest.MonkeyPatch) -> None:
    passed = [1000.0]
    monkeypatch.setattr("nemcon._core.source.time", SimpleNamespace(monotonic=lambda: sum(passed)))
    source: Any = SimpleNamespace(sleep=passed.append)
    attempts = Source.attempts(source, first_pause_s=1, longest_pause_s=5)
    assert [next(attempts) for _ in range(5)] == [0, 1, 3, 7, 12]


@pytest.mark.parametrize(("is_async", "pauses"), [(True, 2), (False, 0)])
def test_only_a_thread_blocks_on_a_held_lock(is_async: bool, pauses: int) -> None:
    attempts = iter(range(5))
    is_free = iter([False, False, True])
    source: Any = SimpleNamespace(is_async=is_async, attempts=lambda: attempts)
    lock: Any = SimpleNamespace(acquire=lambda blocking: blocking or next(is_free))
    Source.acquire(source, lock)
    assert next(attempts) == pauses + 1

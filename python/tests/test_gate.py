"""Who gets a place at a gate, in virtual time."""

import math
from typing import Any

import pytest

from nemcon import NemconError
from nemcon._gate.gate import Applicant, Gate, Limits
from nemcon._gate.progress import Progress, progress_in


class Pool:
    def __init__(self, size: float) -> None:
        self.now = 0.0
        self.gate = Gate(lambda: Limits(size, size - 1, exhausted_s=30), lambda: self.now)

    def arrive(self, kind: Any = "call", step: int = 1, left_s: float = 12, id: str | None = None) -> Applicant:
        applicant = Applicant(kind, step if kind == "call" else 0, left_s, id)
        self.gate.apply(applicant)
        return applicant

    def crowd(self, count: int, kind: str = "call", **others: Any) -> list[Applicant]:
        return [self.arrive(kind, **others) for _ in range(count)]


def placed(*applicants: Applicant) -> list[bool]:
    return [each.has_place for each in applicants]


@pytest.mark.parametrize(("step", "id", "fits"), [(1, "b", False), (2, "b", False), (3, "b", True), (1, "a", True)])
def test_the_last_connection_goes_to_work_that_the_holders_may_wait_for(step: int, id: str, fits: bool) -> None:
    pool = Pool(2)
    pool.arrive(step=2, id="a")
    assert placed(pool.arrive(step=step, id=id), pool.arrive(step=4)) == [fits, not fits]


def test_a_free_place_goes_to_the_step_that_has_the_fewest() -> None:
    pool = Pool(3)
    first, _, older = pool.crowd(3, step=2)
    pool.now = 1
    newer = pool.arrive(step=1)
    pool.gate.leave(first)
    pool.gate.leave(first)
    assert placed(older, newer) == [False, True]


def test_begun_work_goes_before_new_transactions() -> None:
    pool = Pool(2)
    holder, new = pool.crowd(2, "begin")
    begun = pool.arrive("own")
    pool.gate.leave(holder)
    assert placed(new, begun) == [False, True]


@pytest.mark.parametrize(("now", "expected"), [(8.0, [True, False]), (8.2, [False, True])])
def test_behind_a_standing_queue_the_newest_goes_first(now: float, expected: list[bool]) -> None:
    pool = Pool(2)
    holder, *waiters = pool.crowd(3)
    pool.now = now
    pool.gate.leave(holder)
    assert placed(*waiters) == expected


@pytest.mark.parametrize(
    ("kind", "left_s", "pause_s", "why"),
    [
        ("call", 10, 9, "too little time"),
        ("begin", 100, 90, "This attempt was not begun"),
        ("call", math.inf, 30, "no free connection for 30 s"),
    ],
)
def test_when_a_waiter_is_refused(kind: str, left_s: float, pause_s: float, why: str) -> None:
    pool = Pool(2)
    holder, waiter = pool.crowd(2, kind, left_s=left_s)
    assert pool.gate.pause_s(waiter) == pause_s
    pool.now = pause_s
    with pytest.raises(NemconError, match=why):
        pool.gate.pause_s(waiter)
    pool.gate.leave(holder)
    assert not waiter.has_place


def test_a_queue_that_moves_is_not_stuck() -> None:
    pool = Pool(2)
    holder, _, last = pool.crowd(3, left_s=math.inf)
    pool.now = 20
    pool.gate.leave(holder)
    assert pool.gate.pause_s(last) == 30


def test_slow_work_is_refused_earlier() -> None:
    pool = Pool(2)
    for _ in range(200):
        holder = pool.arrive(left_s=10)
        pool.now += 4
        pool.gate.leave(holder)
    assert pool.gate.pause_s(pool.crowd(2, left_s=10)[1]) == pytest.approx(4, abs=0.01)


def test_a_burst_waits_and_only_a_queue_that_has_proved_too_slow_refuses_newcomers() -> None:
    pool = Pool(2)
    burst = pool.crowd(100)
    pool.now = 4
    for each in burst[:42]:
        pool.gate.leave(each)
    with pytest.raises(NemconError, match="More work waits"):
        pool.arrive()
    pool.gate.leave(burst[42])
    assert pool.gate.pause_s(pool.arrive()) == pytest.approx(10.8, abs=0.1)


def test_calls_that_have_waited_behind_own_work_get_half_of_the_places_for_a_while() -> None:
    pool = Pool(6)
    everyone = pool.crowd(5, "begin") + pool.crowd(2)
    pool.now = 1
    for each in everyone:
        pool.gate.leave(each)
    later = pool.crowd(6, "begin")
    assert sum(placed(*later)) == 2
    pool.now = 12
    pool.gate.leave(later[0])
    assert sum(placed(*later)) == 5


def after_crowding(waited_s: float) -> Pool:
    """An empty pool with four places, in which a call has just waited behind the service's own work."""
    pool = Pool(5)
    pool.now = 100
    own = pool.crowd(4, "begin")
    calls = pool.crowd(2)
    pool.now += waited_s
    for each in [*reversed(calls), *own]:
        pool.gate.leave(each)
    return pool


def test_a_short_wait_of_a_call_halves_nothing() -> None:
    assert all(placed(*after_crowding(0.05).crowd(4, "begin")))


@pytest.mark.parametrize(("calls", "pause_s"), [(1, 0.25), (2, 0.5)])
def test_only_calls_that_overlap_prolong_the_halving_and_a_waiter_wakes_at_its_end(calls: int, pause_s: float) -> None:
    pool = after_crowding(1)
    pool.now += 0.25
    pool.crowd(calls)
    later = pool.crowd(3, "begin")
    assert (placed(*later), pool.gate.pause_s(later[2])) == ([True, True, False], pause_s)


def test_a_second_call_of_a_transaction_passes_the_queue_and_a_refusal_may_be_retried() -> None:
    pool = Pool(2)
    pool.arrive(id="a")
    waiter = pool.arrive(id="b")
    assert placed(waiter, pool.arrive(id="a")) == [False, True]
    pool.now = 12
    with pytest.raises(NemconError, match="is rolled back") as refusal:
        pool.gate.pause_s(waiter)
    assert refusal.value.retryable


def test_slow_transactions_are_refused_earlier() -> None:
    pool = Pool(2)
    for _ in range(200):
        holder = pool.arrive("begin", left_s=10)
        pool.now += 2
        pool.gate.leave(holder)
        pool.gate.note_end("committed", False, holder)
    assert pool.gate.pause_s(pool.crowd(2, "begin", left_s=10)[1]) == pytest.approx(6.5, abs=0.01)


@pytest.mark.parametrize(("count", "waited_s", "is_paced"), [(6, 2, True), (6, 1, False), (5, 2, False)])
def test_after_a_long_backlog_of_late_joins_each_end_lets_one_begin(count: int, waited_s: int, is_paced: bool) -> None:
    pool = Pool(3)
    pool.now = 100
    for _ in range(count):
        pool.gate.leave(pool.arrive("begin"))
    joins = pool.crowd(count, "own")
    later = pool.crowd(2, "begin")
    pool.now += waited_s
    for each in joins[:2]:
        pool.gate.leave(each)
        pool.gate.note_end("committed", False)
    assert ([each.admitted_at is not None for each in later], any(placed(*later))) == ([is_paced, False], False)
    for each in joins[2:]:
        pool.gate.leave(each)
    pool.gate.note_end("committed", False)
    assert (later[1].admitted_at is not None, pool.arrive("begin").admitted_at is not None) == (True, is_paced)


def test_a_caller_without_a_limit_runs_fewer_transactions_after_failures_for_load() -> None:
    pool = Pool(math.inf)
    assert all(placed(*pool.crowd(100, "begin")))
    for _ in range(100):
        pool.gate.note_end("aborted", has_failed_for_load=True)
    later = pool.crowd(100, "begin")
    assert sum(placed(*later)) == 64
    for _ in later:
        pool.gate.note_end("committed", has_failed_for_load=False)
    pool.now = 11
    assert all(placed(*pool.crowd(100, "begin")))


def test_the_histogram_counts_the_waits_up_to_each_bound() -> None:
    pool = Pool(2)
    holder, _ = pool.crowd(2)
    pool.now = 2
    pool.gate.leave(holder)
    for sample in ['bucket{kind="call",le="1"} 1', 'bucket{kind="call",le="2"} 2', 'sum{kind="call"} 2.0']:
        assert f"nemcon_service_wait_seconds_{sample}\n" in pool.gate.metrics()


@pytest.mark.parametrize(
    ("header", "step"), [("", 1), ("step=0, left-ms=-1", 1), ("step=2x", 1), ("new=1,step=3", 3), ("step=99", 16)]
)
def test_a_malformed_field_of_the_header_has_its_default(header: str, step: int) -> None:
    assert progress_in(header) == Progress(step, math.inf)


@pytest.mark.parametrize(("work_s", "count"), [(0.2, 40), (2, 4)])
def test_after_slow_work_a_burst_that_fits_is_admitted_whole(work_s: float, count: int) -> None:
    pool = Pool(2)
    slow = pool.arrive(left_s=10)
    pool.now = 7
    pool.gate.leave(slow)
    burst = pool.crowd(count, left_s=10)
    for _ in burst:
        [holder] = [each for each in burst if each.has_place]
        pool.now += work_s
        for waiter in burst:
            pool.gate.pause_s(waiter)
        pool.gate.leave(holder)
    assert all(each.admitted_at is not None for each in burst)

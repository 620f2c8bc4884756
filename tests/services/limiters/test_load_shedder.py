from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any

import pytest
import simpy

from foundation_lab.errors import LoadShed, ServiceDown, ServiceError
from foundation_lab.services import Health, LoadShedder
from foundation_lab.services.limiters.load_shedder import refusal
from foundation_lab.simulation.engine import Simulation
from foundation_lab.simulation.resources.disciplines import Lifo, Priority
from foundation_lab.simulation.resources.shedding import CoDel, DeadlineAware

if TYPE_CHECKING:
    from collections.abc import Generator

    from foundation_lab.simulation.kernel.process import Process


def calling(
    sim: Simulation,
    shedder: LoadShedder,
    at: float,
    duration: float,
    *,
    priority: int = 0,
    deadline: float | None = None,
) -> Process:
    """Start a process that makes a call; its value is the end time, or (reason, end time)."""

    def process() -> Generator[Any, Any, Any]:
        try:
            yield at - sim.now
            work = partial(sim.sleep, duration)
            yield from shedder.call(work, priority=priority, deadline=deadline)
        except LoadShed as shed:
            return shed.reason, sim.now
        except (ServiceError, simpy.Interrupt) as failure:
            return type(failure).__name__, sim.now
        return sim.now

    return sim.process(process())


def values(calls: list[Process]) -> list[Any]:
    return [call.value for call in calls]


def test_calls_above_the_concurrency_wait_first_in_first_out() -> None:
    sim = Simulation(seed=1)
    shedder = LoadShedder(sim, "api", max_concurrent=2)
    calls = [calling(sim, shedder, 0, 5) for _ in range(4)]
    sim.run(until=1)
    assert (shedder.in_use, shedder.waiting, shedder.health()) == (2, 2, Health.DEGRADED)
    sim.run()
    assert values(calls) == [5, 5, 10, 10]
    admitted = sim.recording.frame(LoadShedder.Admitted)
    assert admitted.select("wait", "in_use").rows() == [(0, 1), (0, 2), (5, 2), (5, 2)]
    assert sim.recording.frame(LoadShedder.Finished)["duration"].to_list() == [5, 5, 5, 5]
    assert shedder.health() is Health.HEALTHY


def test_full_queue_rejects_calls() -> None:
    sim = Simulation(seed=2)
    shedder = LoadShedder(sim, "api", max_concurrent=1, max_waiting=1)
    calls = [calling(sim, shedder, 0, 5) for _ in range(3)]
    sim.run()
    assert values(calls) == [5, 10, ("full", 0)]
    rejected = sim.recording.frame(LoadShedder.Rejected)
    assert rejected.select("reason", "priority", "waiting").rows() == [("full", 0, 1)]


def test_shedder_without_a_queue_rejects_calls_above_the_concurrency() -> None:
    sim = Simulation(seed=3)
    shedder = LoadShedder(sim, "api", max_concurrent=1, max_waiting=0)
    calls = [calling(sim, shedder, at, 5) for at in (0, 4, 6)]
    sim.run()
    assert values(calls) == [5, ("full", 4), 11]


def test_low_priority_calls_are_rejected_before_the_queue_is_full() -> None:
    sim = Simulation(seed=4)
    shedder = LoadShedder(
        sim, "api", max_concurrent=1, max_waiting=3, discipline=Priority(), thresholds={2: 1, 1: 2}
    )
    priorities = (2, 2, 2, 1, 1, 0, 0)
    calls = [calling(sim, shedder, k / 10, 10, priority=p) for k, p in enumerate(priorities)]
    sim.run()
    assert values(calls) == [
        10,  # a slot is free
        40,  # no call waits, so this one may
        ("priority", 0.2),  # one call waits
        30,
        ("priority", 0.4),  # two calls wait
        20,  # the highest priority is served next
        ("full", 0.6),
    ]


@pytest.mark.parametrize(
    ("priority", "waiting", "expected"),
    [
        (0, 9, None),
        (0, 10, "full"),
        (1, 4, None),
        (1, 5, "priority"),
        (2, 2, "priority"),
        (3, 2, "priority"),
        (3, 1, None),
        (9, 10, "full"),
    ],
)
def test_threshold_applies_to_its_priority_and_all_lower_ones(
    priority: int, waiting: int, expected: str | None
) -> None:
    assert refusal(priority, waiting, 10, {1: 5, 2: 2}) == expected


def test_every_call_may_wait_without_a_limit_and_thresholds() -> None:
    assert refusal(9, 10**9, None, {}) is None


def test_deadline_aware_queue_sheds_calls_that_would_be_late() -> None:
    sim = Simulation(seed=5)
    shedder = LoadShedder(sim, "api", max_concurrent=1, discipline=DeadlineAware(needs=1))
    calls = [
        calling(sim, shedder, 0, 5, deadline=0.5),
        calling(sim, shedder, 0, 5, deadline=1),
        calling(sim, shedder, 1, 5, deadline=5.5),
        calling(sim, shedder, 1, 5, priority=7, deadline=6),
    ]
    sim.run()
    assert values(calls) == [("deadline", 0), 5, ("deadline", 5), 10]
    rejected = sim.recording.frame(LoadShedder.Rejected)
    assert rejected.select("time", "reason").rows() == [(0, "deadline")]
    expired = sim.recording.frame(LoadShedder.Expired)
    assert expired.select("time", "reason", "wait").rows() == [(5, "deadline", 4)]


def test_lifo_queue_serves_the_last_call_first_and_sheds_the_oldest() -> None:
    sim = Simulation(seed=6)
    shedder = LoadShedder(sim, "api", max_concurrent=1, discipline=Lifo(longest=2))
    calls = [calling(sim, shedder, at, 10) for at in (0, 1, 2, 3)]
    sim.run()
    assert values(calls) == [10, ("overflow", 3), 30, 20]


def test_crash_rejects_waiting_calls_and_lets_running_calls_end() -> None:
    sim = Simulation(seed=7)
    shedder = LoadShedder(sim, "api", max_concurrent=1)
    calls = [calling(sim, shedder, 0, 5) for _ in range(2)]
    sim.call_at(2, shedder.kill)
    calls.append(calling(sim, shedder, 3, 1))
    sim.call_at(4, shedder.restart)
    calls.append(calling(sim, shedder, 4, 1))
    sim.run()
    assert values(calls) == [5, ("ServiceDown", 2), ("ServiceDown", 3), 6]
    assert sim.recording.frame(LoadShedder.Expired)["reason"].to_list() == ["down"]
    assert sim.recording.frame(LoadShedder.Rejected)["reason"].to_list() == ["down"]
    sim.check_invariants()


def test_interrupted_call_releases_its_slot_or_leaves_the_queue() -> None:
    sim = Simulation(seed=8)
    shedder = LoadShedder(sim, "api", max_concurrent=1)
    calls = [calling(sim, shedder, 0, 9) for _ in range(3)]
    sim.call_at(1, calls[1].interrupt)
    sim.call_at(2, calls[0].interrupt)
    sim.run()
    assert values(calls) == [("Interrupt", 2), ("Interrupt", 1), 11]
    assert sim.recording.frame(LoadShedder.Abandoned)["wait"].to_list() == [1]
    assert sim.recording.frame(LoadShedder.Finished)["outcome"].to_list() == ["cancelled", "ok"]
    assert shedder.metrics() == {"in_use": 0, "waiting": 0}


@pytest.mark.parametrize("error", [ServiceDown("another service"), LoadShed("another", "other")])
def test_error_thrown_into_a_waiting_call_does_not_count_as_shedding(error: ServiceError) -> None:
    sim = Simulation(seed=9)
    shedder = LoadShedder(sim, "api", max_concurrent=1)
    _, waiter = (calling(sim, shedder, 0, 5) for _ in range(2))
    sim.call_at(1, lambda: waiter.throw(error))
    sim.run()
    assert sim.recording.frame(LoadShedder.Expired).height == 0
    assert sim.recording.frame(LoadShedder.Abandoned).height == 1
    sim.check_invariants()


def test_added_slots_admit_waiting_calls_at_once() -> None:
    sim = Simulation(seed=10)
    shedder = LoadShedder(sim, "api", max_concurrent=1)
    calls = [calling(sim, shedder, 0, 5) for _ in range(3)]
    sim.call_at(1, lambda: shedder.resize(3))
    sim.run()
    assert values(calls) == [5, 6, 6]
    assert shedder.max_concurrent == 3


def test_codel_keeps_the_wait_short_under_overload() -> None:
    """The load is 1.25 times the capacity; without CoDel the last calls wait for 10 seconds."""
    waits = {}
    for name, discipline in (("fifo", None), ("codel", CoDel())):
        sim = Simulation(seed=11)
        shedder = LoadShedder(sim, "api", max_concurrent=1, discipline=discipline)
        for k in range(5000):
            calling(sim, shedder, k * 0.008, 0.01)
        sim.run()
        waits[name] = sim.recording.frame(LoadShedder.Admitted)["wait"].tail(500).mean()
    assert waits["fifo"] == pytest.approx(9.5, abs=0.1)
    assert waits["codel"] < 0.1  # type: ignore[operator]


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ({"max_concurrent": 0}, "max_concurrent=0"),
        ({"max_concurrent": 1, "max_waiting": -1}, "max_waiting=-1"),
        ({"max_concurrent": 1, "thresholds": {1: -1}}, r"thresholds\[1\]=-1"),
    ],
)
def test_invalid_argument_is_rejected(arguments: dict[str, Any], message: str) -> None:
    sim = Simulation(seed=12)
    with pytest.raises(ValueError, match=message):
        LoadShedder(sim, "api", **arguments)
    assert not sim.components


def test_invariants_detect_too_many_running_or_waiting_calls() -> None:
    sim = Simulation(seed=13)
    shedder = LoadShedder(sim, "api", max_concurrent=1, max_waiting=1)
    for _ in range(2):
        calling(sim, shedder, 0, 5)
    sim.run(until=1)
    sim.check_invariants()
    shedder._running, shedder.max_waiting = 2, 0
    assert shedder.violations() == ["2 calls run in 1 slots", "1 calls wait, 0 allowed"]

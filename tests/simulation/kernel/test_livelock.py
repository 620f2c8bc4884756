"""A run whose time never advances ends with an error."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import pytest

from foundation_lab import (
    CircuitBreaker,
    ClosedLoop,
    Queue,
    Simulation,
)
from foundation_lab.errors import LivelockError
from foundation_lab.simulation.kernel import run_loop

if TYPE_CHECKING:
    from collections.abc import Callable, Generator


def refused_without_a_think_time(sim: Simulation) -> None:
    breaker = CircuitBreaker(sim, "db", reset_timeout=30)
    sim.call_at(1, breaker.trip)
    ClosedLoop(sim, "users", users=1, call=lambda: breaker.call(lambda: sim.sleep(0.1)))


def poisoned_without_a_delay(sim: Simulation) -> None:
    def reject_all() -> Generator[Any, Any, None]:  # a `Consumer` would pause
        while True:
            delivery = yield from queue.receive()
            delivery.nack()

    queue = Queue(sim, "jobs")
    sim.process(reject_all(), name="users")
    sim.call_at(1, lambda: queue.offer("poison"))


@pytest.mark.parametrize("progress", [None, lambda _now: None], ids=["plain", "progress"])
@pytest.mark.parametrize("model", [refused_without_a_think_time, poisoned_without_a_delay])
def test_livelock_error_names_time_and_processes(
    model: Callable[[Simulation], None],
    progress: Callable[[float], object] | None,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(run_loop, "LOOK_EVERY", 1024)
    monkeypatch.setattr(run_loop, "PROGRESS_EVERY", 512)
    sim = Simulation(seed=1)
    sim.longest_instant = 1250
    model(sim)
    with pytest.raises(LivelockError, match=r"at t=1(\.1)? for [\d,]+ steps.* in .*users"):
        sim.run(until=60, progress=progress)


def test_many_processes_may_start_at_one_instant() -> None:
    sim = Simulation(seed=1)
    sim.longest_instant = 1

    def child() -> Generator[Any, Any, None]:
        for _ in range(3):
            yield 0
        yield 1

    for _ in range(30_000):
        sim.process(child())
    sim.run()
    assert sim.now == 1

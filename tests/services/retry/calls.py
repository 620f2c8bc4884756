"""Functions that fail or take time, and calls of them through a retry."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import simpy

from foundation_lab.errors import BackendError, ServiceError
from foundation_lab.services import (
    Retry,
)
from foundation_lab.simulation.engine import Simulation

if TYPE_CHECKING:
    from collections.abc import Callable, Generator

    from foundation_lab.simulation.kernel.process import Process


class Flaky:
    """Function that fails a number of times, then succeeds; it records the times of its calls."""

    def __init__(
        self, sim: Simulation, failures: int, error: Callable[[], Exception] = BackendError
    ) -> None:
        self.times: list[float] = []
        self._sim = sim
        self._failures = failures
        self._error = error

    def __call__(self) -> str:
        self.times.append(self._sim.now)
        if len(self.times) <= self._failures:
            raise self._error()
        return "answer"


def start(sim: Simulation, retry: Retry, function: Callable[[], Any]) -> Process:
    """Start a process that makes a call; its value is the result or the exception."""

    def caller() -> Generator[Any, Any, Any]:
        try:
            return (yield from retry.call(function))
        except (ServiceError, simpy.Interrupt) as error:
            return error

    return sim.process(caller())


def run(sim: Simulation, retry: Retry, function: Callable[[], Any]) -> Any:
    caller = start(sim, retry, function)
    sim.run()
    sim.check_invariants()
    assert retry.in_flight == 0
    return caller.value


def sleeping(sim: Simulation, seconds: float) -> Callable[[], Any]:
    return lambda: sim.sleep(seconds)

"""The state machine of a breaker reports violated invariants."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from foundation_lab.services import Consecutive, State
from foundation_lab.services.circuit_breaker.state_machine import StateMachine

if TYPE_CHECKING:
    from foundation_lab.simulation.engine import Simulation


@pytest.fixture
def machine(sim: Simulation) -> StateMachine:
    """Return a state machine that has just become half-open and admits one probe."""
    machine = StateMachine(
        sim,
        "db",
        Consecutive(1),
        lambda _opening: 10.0,
        slow_after=None,
        automatic=True,
        probes=1,
        rule="every",
        max_wait=5.0,
    )
    machine.open("drill")
    sim.run(until=10.5)
    assert machine.state is State.HALF_OPEN
    assert machine.violations(in_flight=0) == []
    return machine


def test_probe_without_a_call_violates_the_invariants(machine: StateMachine) -> None:
    assert machine.admits()
    assert machine.violations(in_flight=1) == []
    assert machine.violations(in_flight=0) == ["1 probes in flight among 0 calls"]


def test_permit_returned_twice_violates_the_invariants(machine: StateMachine) -> None:
    assert machine.admits()
    machine.ignore()
    assert machine.violations(in_flight=0) == []
    machine.ignore()
    assert machine.violations(in_flight=0) == ["-1 of -1 probes in flight, 1 allowed"]


def test_half_open_state_without_a_timer_violates_the_invariants(machine: StateMachine) -> None:
    machine.halt()
    assert machine.violations(in_flight=0) == [
        "half_open, and its time is over at None",
        "half_open without a timer",
    ]

"""Faults whose occurrences multiply: an estimate before the run, and limits during it.

How often requests trigger a fault is known only during the run. Without the limits, a fault that
causes more of its own triggers would use up the memory.
"""

from __future__ import annotations

import math
from collections import deque
from typing import TYPE_CHECKING, Final

from foundation_lab import faults
from foundation_lab.scenario.checks.load_steps import occurrences, power
from foundation_lab.scenario.sections.faults import LoadStepSpec, OnEventSpec
from foundation_lab.telemetry import events
from foundation_lab.telemetry.pattern import matcher
from foundation_lab.units.instants import passed

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.scenario.model import Scenario
    from foundation_lab.scenario.sections.faults import FaultSection
    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.telemetry.record import Record

MAX_WAITING: Final = 10_000
"""Maximum number of occurrences that faults have triggered and that wait for their delay."""

MAX_STEPS_FACTOR: Final = 10_000
"""Maximum factor that the overlapping occurrences of an unlimited load step add to the first."""

FEWER_TIMES: Final = "Set when.times to a small number"


def is_unlimited(fault: FaultSection) -> bool:
    """Return whether events can trigger a fault any number of times."""
    return isinstance(fault.when, OnEventSpec) and fault.when.times is None


def self_triggered(scenario: Scenario, fault: FaultSection) -> float:
    """Return the estimated occurrences of a fault that triggers itself twice or more.

    The result is 0 for other faults, and if no fault with a known time triggers the first one.
    """
    when, horizon = fault.time(), scenario.horizon
    if not isinstance(when, faults.OnEvent) or when.times is not None:
        return 0
    firsts = [
        occurrences(other.time(), horizon).first + delay
        for other in scenario.faults
        if not isinstance(other.when, OnEventSpec)
        for delay in _trigger_delays(scenario, other, when)
    ]
    delays = _trigger_delays(scenario, fault, when)
    seconds = horizon - min(firsts, default=horizon)
    if seconds <= 0 or not delays[1:]:
        return 0
    return power(len(delays), seconds * len(delays) // sum(delays))


def limit_triggers(sim: Simulation, scenario: Scenario) -> None:
    """End the run with a `RuntimeError` if faults trigger each other more and more often."""
    kinds = {fault.tag() for fault in scenario.faults if is_unlimited(fault)}
    for index, fault in enumerate(scenario.faults):
        when, path = fault.when, f"faults.{index}"
        if isinstance(when, OnEventSpec) and when.repeats_on(("fault",)):
            count = _trigger_counter(path, when.delay, kinds)
            sim.telemetry.attach(
                path, when.event, count, where=when.where or None, on_error="raise"
            )


def limit_load(sim: Simulation, scenario: Scenario, step: LoadStepSpec, rate: float) -> None:
    """End the run with a `RuntimeError` if the occurrences of a load step make too much load.

    Nothing is checked unless events can trigger the step several times. `rate` is the workload's
    mean number of requests per second without load steps.
    """
    if not isinstance(step.when, OnEventSpec) or step.when.times == 1 or step.factor <= 1:
        return
    path = next(f"faults.{index}" for index, each in enumerate(scenario.faults) if each is step)
    fault = step.build()

    def check(record: Record) -> None:
        newest = sim.faults.active[record["fault_id"]]
        active = [*newest.others(), newest]
        factor = math.prod(getattr(each.fault, "factor", 1.0) for each in active)
        end = min(scenario.horizon, *(each.began[0] + each.length for each in active))
        repeats = sum(each.fault == fault for each in active) - 1
        escalates = is_unlimited(step) and power(step.factor, repeats) > MAX_STEPS_FACTOR
        if escalates or rate * factor * (end - sim.now) > scenario.max_requests:
            raise RuntimeError(
                f"{path}: {len(active)} overlapping load steps multiply the {step.workload!r} "
                f"load by {factor:.2g}. {FEWER_TIMES}, or reduce the factor."
            )

    where = {"service": step.workload, "kind": step.tag()}
    sim.telemetry.attach(
        f"{path}.load", events.fault.Injected, check, where=where, on_error="raise"
    )


def _trigger_delays(scenario: Scenario, fault: FaultSection, when: faults.OnEvent) -> list[float]:
    """Return the seconds from a fault's start to each occurrence that its start or end triggers."""
    names = [name for _, name in fault.targets()]
    if isinstance(fault, LoadStepSpec):
        names = [fault.workload]
    elif fault.fault.collective or not names:  # at least one event, with an unknown name
        names = [""]
    duration = occurrences(fault.time(), scenario.horizon).duration
    offsets = {
        events.fault.Injected.event_name: 0.0,
        events.fault.Cleared.event_name: fault.build().length(duration),
    }
    return [
        when.delay + offset
        for name in names
        if when.where.items() <= {"service": name, "kind": fault.tag()}.items()
        for event, offset in offsets.items()
        if matcher(when.event)(event) and math.isfinite(offset)
    ]


def _trigger_counter(path: str, delay: float, kinds: set[str]) -> Callable[[Record], None]:
    """Return an event handler that limits the triggers which come from faults of some kinds."""
    times: deque[float] = deque(maxlen=MAX_WAITING)

    def count(record: Record) -> None:
        if record.get("kind") in kinds:
            times.append(record.time)
            if len(times) == MAX_WAITING and not passed(times[0] + delay, record.time):
                raise RuntimeError(
                    f"{path}: Runaway fault, triggered by faults {MAX_WAITING:,} times within "
                    f"{delay:g} s. {FEWER_TIMES}."
                )

    return count

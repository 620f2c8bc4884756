"""The cells of a fault sweep: which fault strikes which target, when, and for how long."""

from __future__ import annotations

import math
from itertools import combinations, pairwise
from typing import TYPE_CHECKING, Final, NamedTuple

from msgspec.structs import replace

from foundation_lab.faults import CacheFlush, ClockSkew, Crash, LoadStep, Partition, Pause, SlowDown
from foundation_lab.faults.injection import groups_of, schedule_faults
from foundation_lab.faults.targets import names_for, targets_for, targets_named
from foundation_lab.recording.faults.names import sides_text
from foundation_lab.units.instants import reached
from foundation_lab.units.quantities import seconds

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence
    from datetime import timedelta

    from foundation_lab.faults import Fault
    from foundation_lab.simulation.engine import Simulation

STANDARD: Final = (
    Crash(),
    Pause(),
    SlowDown(factor=10),
    Partition(),
    LoadStep(factor=3),
    CacheFlush(),
)

NOTHING_TO_STRIKE: Final = (
    "Nothing in the model, or among the targets, supports these faults. Add a service, workload or "
    "agent, or pass other faults, as in faults=[Crash()]."
)


class MeasuredTime(NamedTuple):
    """The measured part of a run, from its start or the end of its warm-up.

    For a run of 120 s, a fault starts at 20 s and lasts up to 30 s. Recovery is judged from 90 s
    on, in five `periods` of 30 s, of which the last four exist only in a run of 240 s.
    """

    since: float
    until: float

    @property
    def quarter(self) -> float:
        """A quarter of the length."""
        return (self.until - self.since) / 4

    @property
    def start(self) -> float:
        """The start of a fault: after a sixth of the length, rounded to one digit."""
        return self.since + float(f"{(self.until - self.since) / 6:.1g}")

    @property
    def last_quarter(self) -> float:
        """The start of the last quarter, by which every fault has ended."""
        return self.until - self.quarter

    @property
    def doubled(self) -> float:
        """The end of a run of twice the length."""
        return self.until + (self.until - self.since)

    @property
    def periods(self) -> list[tuple[float, float]]:
        """The last quarter of the run, and the four that follow it."""
        edges = [self.until + number * self.quarter for number in range(-1, 5)]
        return list(pairwise(edges))

    def durations(self, given: Iterable[float | str | timedelta] | None) -> list[float]:
        """Return the durations to try in ascending order; by default 0.1, 0.2, 0.5, 1, 2, ..."""
        if given is None:
            shortest = min(0.1, self.quarter / 100)  # a very short run still gets several steps
            ladder = (float(f"{step}e{power}") for power in range(-12, 12) for step in (1, 2, 5))
            return [each for each in ladder if shortest <= each <= self.quarter]
        durations = sorted({seconds(each, "durations") for each in given})
        if not durations or durations[0] <= 0:
            raise ValueError("durations must be positive and not empty, as in [0.5, 2, '1m'].")
        return durations


class FaultCell(NamedTuple):
    """One fault on one target, or on a pair of them.

    Attributes:
        fault: The fault with its start, but without a target.
        targets: Their names.
        durations: Those to try, in ascending order. A fault with its own length has only that, and
            one without a known length has 0.
    """

    fault: Fault
    targets: tuple[str, ...]
    durations: Sequence[float]

    def lasting(self, duration: float) -> tuple[Fault, ...]:
        """Return the faults to inject for one of the `durations`."""
        fault = (
            self.fault
            if own_length(self.fault) is not None
            else replace(self.fault, duration=duration)
        )
        if groups_of(fault) is not None:
            return (fault,)
        return tuple(replace(fault, service=name) for name in self.targets)


def cells_of(
    sim: Simulation,
    faults: Sequence[Fault],
    targets: Sequence[str] | None,
    timing: MeasuredTime,
    durations: Sequence[float],
) -> list[FaultCell]:
    """Return a cell for each fault and each target that supports it, or the one that it names."""
    cells = []
    for given in faults:
        fault = replace(given, service="", start=given.start or timing.start)
        length = own_length(given)
        tried = durations if length is None else [length]
        cells += [FaultCell(fault, (name,), tried) for name in targets_of(sim, given, targets)]
    return cells


def require_fit(cells: Sequence[FaultCell], timing: MeasuredTime) -> None:
    """Raise `ValueError` unless there are cells, and each leaves time to recover."""
    if not cells:
        raise ValueError(NOTHING_TO_STRIKE)
    for fault, _, durations in cells:
        end = fault.start + durations[-1]
        if not reached(end, now=timing.last_quarter):
            raise ValueError(
                f"A {fault.kind} fault from {fault.start:g} s to {end:g} s leaves no time to "
                f"recover: it must end by {timing.last_quarter:g} s, before the last quarter of "
                "the run. Pass a later until= or shorter durations=."
            )


def fitted(cells: Iterable[FaultCell], timing: MeasuredTime) -> Iterator[FaultCell]:
    """Yield the cells without the durations that `require_fit` refuses."""
    for cell in cells:
        room = timing.last_quarter - cell.fault.start
        if durations := [each for each in cell.durations if reached(each, now=room)]:
            yield cell._replace(durations=durations)


def clock_jumps_for(timing: MeasuredTime) -> list[Fault]:
    """Return jumps of a clock in both directions.

    One by the length of the run outlasts any lease that can expire within it. One by a tenth of
    that sets the clock back to times that it has already shown.
    """
    length = timing.until - timing.since
    return [ClockSkew(offset=each) for each in (length, -length, length / 10, -length / 10)]


def pairs_of(tolerated: Sequence[FaultCell]) -> list[FaultCell]:
    """Return a cell for each two targets that tolerated the same fault."""
    return [
        first._replace(targets=first.targets + second.targets)
        for first, second in combinations(tolerated, 2)
        if first.fault == second.fault and first.targets != second.targets
    ]


def targets_of(sim: Simulation, fault: Fault, chosen: Sequence[str] | None) -> list[str]:
    """Return the target that a fault names, or else those that support it, of any `chosen` ones.

    Raises:
        ValueError: A name or a parameter is wrong. No run should be needed to show that.
    """
    groups = groups_of(fault)
    if fault.service or groups is not None:
        _check(sim, fault, fault.service)
        return [fault.service if groups is None else " | ".join(map(", ".join, groups))]
    if chosen is None:
        # A retry or a timeout runs in its caller's process, so it cannot crash on its own.
        names = [
            name
            for name, target in targets_for(sim, fault).items()
            if not (isinstance(fault, Crash) and getattr(target, "_runs_in_caller", False))
        ]
    else:
        names = [name for each in chosen for name in names_for(sim, each, fault)]
    if names:
        _check(sim, fault, names[0])
    return list(dict.fromkeys(names))


def place_of(fault: Fault) -> str:
    """Return the target of a fault, or its groups, in few enough words for a headline.

    >>> place_of(Partition(groups=[["n1", "n2"], ["n0", "n3", "c1", "c2"]]))
    'n1, n2 | n0 and 3 more'
    """
    groups = groups_of(fault)
    if groups is None:
        return fault.service
    return sides_text(groups)


def _check(sim: Simulation, fault: Fault, name: str) -> None:
    first, *others = targets = targets_named(sim, name, fault)
    timed = replace(fault, service="", start=fault.start or sim.now)
    schedule_faults(sim, targets if others else first, timed, is_left_out=True)


def own_length(fault: Fault) -> float | None:
    """Return the length of a fault that has one anyway, such as ``Crash(down_for=5)``."""
    length = fault.length(fault.duration)
    if 0 < length < math.inf:
        return length
    return 0.0 if fault.has_own_length else None

"""Breaks down the time of a process into the steps on its critical path."""

from __future__ import annotations

import re
from itertools import pairwise
from math import inf
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np
import polars as pl

from foundation_lab.recording.cache.remembered import once_per_recording
from foundation_lab.recording.simpy_processes.arrays import OwnerIndex, pairs
from foundation_lab.recording.simpy_processes.tables import (
    SLOT,
    processes_of,
    record_again,
    requests_of,
    sleeps_of,
)
from foundation_lab.recording.simpy_processes.waits import waits_of
from foundation_lab.telemetry.events import simpy

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from foundation_lab.recording.events import Events

STEP_SCHEMA: Final = {
    "journey": pl.Int64,
    "stage": pl.String,
    "is_waiting": pl.Boolean,
    "start": pl.Float64,
    "time": pl.Float64,
}
"""The columns of a step. Journeys through services use the same schema."""

_DEEPEST: Final = 100
"""The maximum depth of sub-processes, so that a recursive model cannot overflow the stack."""


def steps(recording: Events, rows: pl.DataFrame) -> pl.DataFrame:
    """Return the steps of finished processes.

    The steps of each row are in order and cover it with no gaps or overlaps. `journey` is the index
    of the row. For a wait, `stage` is the resource, container or store. For service time, it is the
    most recently acquired resource, or failing that the process kind.
    Among parallel branches, the path follows the one that ended last.

    The additional column `is_mixed` marks the waits for plain events. They count as service, but
    the event may stand for the end of a queue as well as for the end of another process's work.

    Raises:
        ValueError: The recording is from an older version.
    """
    if rows.is_empty():
        return as_frame([])
    if recording.facts.entities is None:
        raise record_again("a step-by-step breakdown")
    paths, parts = _paths_of(recording), rows.select("part", "start", "time").iter_rows()
    return as_frame(paths.of_process(part, start, end) for part, start, end in parts)


def as_frame(paths: Iterable[Iterable[PathStep]]) -> pl.DataFrame:
    """Return the steps of each journey as rows, merging consecutive steps of the same sort."""
    found: list[tuple[int, str, bool, bool, float, float]] = []
    for journey, path in enumerate(paths):
        for step in path:
            if step.end <= step.start:
                continue
            same = journey, step.stage, step.is_waiting, step.is_mixed
            began = found.pop()[4] if found and found[-1][:4] == same else step.start
            found.append((*same, began, step.end))
    schema = STEP_SCHEMA | {"is_mixed": pl.Boolean}
    columns = "journey", "stage", "is_waiting", "is_mixed", "start", "time"
    rows = pl.DataFrame(found, {name: schema[name] for name in columns}, orient="row")
    return rows.select(*schema)


class PathStep(NamedTuple):
    """An interval on a critical path."""

    stage: str
    start: float
    end: float
    is_waiting: bool = False
    is_mixed: bool = False


class Holding(NamedTuple):
    """A slot, item or span held by a process. The innermost hold sorts last."""

    start: float
    order: int
    end: float
    stage: str
    is_span: bool = False


class _Delay(NamedTuple):
    """Something that a process waited for: either another `process` or a `request`."""

    end: float
    start: float
    process: int = 0
    request: int = 0


class Paths:
    """Follows the critical paths in one recording."""

    def __init__(self, recording: Events) -> None:
        self._processes = processes = processes_of(recording)
        self._requests = requests = requests_of(recording)
        self._waits, self._stages = waits_of(recording), _stages_of(recording)
        made = np.flatnonzero(requests.action >= 0)
        self._made = OwnerIndex(requests.process[made], requests.asked[made], made)
        awaited = np.flatnonzero(processes.is_awaited)
        self._awaited = OwnerIndex(processes.starter[awaited], processes.start[awaited], awaited)
        handed, carriers = pairs(recording.facts.handovers)
        self._carried = OwnerIndex(carriers, np.zeros(len(handed)), handed)
        self._sleeps = sleeps = sleeps_of(recording)
        blocked = np.flatnonzero(sleeps.has_occurred)
        self._slept = OwnerIndex(sleeps.process[blocked], sleeps.end[blocked], blocked)

    def of_process(self, process: int, start: float, end: float) -> Iterator[PathStep]:
        """Yield the steps of a process, and of those that it awaits, between two times."""
        return self._of_process(process, start, end, self._holds_around(process), 0)

    def _of_process(
        self,
        process: int,
        start: float,
        end: float,
        outer: list[Holding],
        depth: int,
        *,
        since: float = -inf,
    ) -> Iterator[PathStep]:
        """Yield the steps of a process between two times, given the holds of its callers."""
        if end <= start:
            return
        holds = outer + self._holds(process, since, end, depth)
        for delay in self._critical_delays(process, since, end, depth):
            if since > -inf and delay.start < start and delay.end > end:
                continue  # the process left a get pending at another store
            began, ended = max(delay.start, start), min(delay.end, end)
            if ended <= began:
                continue
            yield from self._service(process, holds, start, began)
            if delay.request:
                stage = self._stages[self._requests.resource[delay.request]]
                yield PathStep(stage, began, ended, is_waiting=True)
            else:
                inherited = [hold for hold in holds if hold.start <= began < hold.end]
                yield from self._of_process(delay.process, began, ended, inherited, depth + 1)
            start = ended
        yield from self._service(process, holds, start, end)

    def _service(
        self, process: int, holds: list[Holding], start: float, end: float
    ) -> Iterator[PathStep]:
        """Split an interval without waits for resources, and name each step after a hold."""
        if end <= start:
            return
        holds = [hold for hold in holds if hold.start < end and hold.end > start]
        sleeps = self._sleeps_within(process, start, end)
        edges = {time for hold in holds for time in (hold.start, hold.end)}.union(*sleeps)
        inner_edges = sorted(time for time in edges if start < time < end)
        for began, ended in pairwise([start, *inner_edges, end]):
            current = [hold for hold in holds if hold.start <= began < hold.end]
            spans = [hold for hold in current if hold.is_span]
            stage = max(spans or current).stage if current else self._name_of(process)
            is_asleep = any(first <= began < last for first, last in sleeps)
            # With a span, the user has declared a wait for a plain event as a stage of its own.
            is_waiting = is_asleep and bool(spans)
            yield PathStep(stage, began, ended, is_waiting, is_mixed=is_asleep and not is_waiting)

    def _sleeps_within(self, process: int, start: float, end: float) -> list[tuple[float, float]]:
        """Return the start and end of the waits for plain events that ended in an interval."""
        sleeps = self._sleeps
        if not len(sleeps.process):
            return []
        ended = self._slept.between(process, start, end)
        return [(sleeps.start[each], sleeps.end[each]) for each in ended]

    def _name_of(self, process: int) -> str:
        name: str = self._processes.names[self._processes.kind[process]]
        return name

    def _critical_delays(self, process: int, since: float, end: float, depth: int) -> list[_Delay]:
        """Return the delays that blocked a process, in order; among parallel ones, the last."""
        if not process or depth >= _DEEPEST:
            return []
        waits, asked, starts = self._waits, self._requests.asked, self._processes.start
        delays = [
            _Delay(waits.end[request], asked[request], request=request)
            for request in self._made.between(process, since, end)
        ] + [
            _Delay(waits.joined_until[callee], starts[callee], callee)
            for callee in self._awaited.between(process, since, end)
        ]
        critical, limit = [], inf
        for delay in sorted(delays, key=self._precedence, reverse=True):
            if delay.start < min(delay.end, end) and delay.end <= limit:
                critical.append(delay)
                limit = delay.start
        return critical[::-1]

    def _precedence(self, delay: _Delay) -> tuple[float, bool, float]:
        """Order delays by end time. On a tie, the winner of an any-of outranks the losers."""
        requests, processes = self._requests, self._processes
        if delay.request:
            has_won = requests.is_granted[delay.request] & requests.is_attended[delay.request]
        else:
            has_won = processes.is_joined[delay.process]
        return delay.end, has_won, -delay.start

    def _holds(self, process: int, since: float, end: float, depth: int) -> list[Holding]:
        """Return the slots that a process holds, including those left by its sub-processes."""
        if not process or depth >= _DEEPEST:
            return []
        holds = self._as_holds(self._made.between(process, since, end))
        for callee in self._awaited.between(process, since, end):
            if (ended := self._processes.end[callee]) < end:
                left = self._holds(callee, -inf, ended, depth + 1)
                holds += [hold for hold in left if hold.end > ended]
        return holds

    def _holds_around(self, process: int) -> list[Holding]:
        """Return the slots that a process releases on behalf of another."""
        return self._as_holds(self._carried.between(process, 0, 0))

    def _as_holds(self, numbers: list[int]) -> list[Holding]:
        requests = self._requests
        return [
            Holding(
                requests.answered[each],
                each,
                requests.released[each],
                self._stages[requests.resource[each]],
            )
            for each in numbers
            if requests.action[each] == SLOT and requests.is_granted[each]
        ]


_paths_of = once_per_recording(Paths)


def _stages_of(recording: Events) -> list[str]:
    """Return each resource's stage: its name, or ``box`` for a ``box #7`` created mid-run."""
    names = requests_of(recording).names
    events = recording.frame(simpy.ResourceChanged, ["time", "resource", "change", "duration"])
    is_late = pl.col("duration") < pl.col("time") - recording.facts.since  # its age
    late, known = set(events.filter(is_late, change="created")["resource"]), set(names)
    firsts = (re.sub(r" #\d+$", "", name) for name in names)
    return [
        first if name in late and first in known else name
        for name, first in zip(names, firsts, strict=True)
    ]

"""Breaks down the time of a process, item or journey into the steps on its critical path."""

from __future__ import annotations

import re
from itertools import pairwise
from math import inf
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np
import polars as pl

from foundation_lab.recording.entities.arrays import Timeline, pairs
from foundation_lab.recording.entities.frames import record_again
from foundation_lab.recording.entities.links import links_of
from foundation_lab.recording.entities.tables import (
    SLOT,
    items_of,
    once_per_recording,
    processes_of,
    requests_of,
    sleeps_of,
)
from foundation_lab.recording.entities.waits import waits_of
from foundation_lab.telemetry.events import simpy

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from foundation_lab.recording.recording import Recording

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


def steps(recording: Recording, rows: pl.DataFrame) -> pl.DataFrame:
    """Return the steps of finished processes, store items or journeys.

    The steps of each row are in order and cover it with no gaps or overlaps. `journey` is the index
    of the row. For a wait, `stage` is the resource, container or store. For service time, it is the
    most recently acquired resource, or the store whose worker has the item, or failing that the
    process kind. Among parallel branches, the path follows the one that ended last.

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
    return as_frame(paths.of_part(part, start, end, 0) for part, start, end in parts)


def as_frame(paths: Iterable[Iterable[Step]]) -> pl.DataFrame:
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


class Step(NamedTuple):
    """An interval on a critical path."""

    stage: str
    start: float
    end: float
    is_waiting: bool = False
    is_mixed: bool = False


class Hold(NamedTuple):
    """A slot, item or span held by a process. The innermost hold sorts last."""

    start: float
    order: int
    end: float
    stage: str
    is_span: bool = False


class _Delay(NamedTuple):
    """Something that a process waited for: either a `part` of a journey or a `request`."""

    end: float
    start: float
    part: int = 0
    request: int = 0


class Paths:
    """Follows the critical paths in one recording."""

    def __init__(self, recording: Recording) -> None:
        self._processes = processes = processes_of(recording)
        self._requests = requests = requests_of(recording)
        self._items = items = items_of(recording)
        self._waits = waits = waits_of(recording)
        self._links = links = links_of(recording)
        self._first_item, self._stages = len(processes.kind), _stages_of(recording)
        made = np.flatnonzero((requests.action >= 0) & ~waits.is_reply)
        self._made = Timeline(requests.process[made], waits.start[made], made)
        awaited = np.flatnonzero(processes.is_awaited)
        put = np.flatnonzero(waits.awaited_until > -inf)
        self._awaited = Timeline(
            np.append(processes.starter[awaited], items.putter[put]),
            np.append(processes.start[awaited], items.start[put]),
            np.append(awaited, self._first_item + put),
        )
        self._awaited_until = np.append(waits.joined_until, waits.awaited_until)
        self._children = Timeline(links.parent, links.start[links.child], links.child)
        handed, carriers = pairs(recording.facts.handovers)
        self._carried = Timeline(carriers, np.zeros(len(handed)), handed)
        self._sleeps = sleeps = sleeps_of(recording)
        blocked = np.flatnonzero(sleeps.has_occurred)
        self._slept = Timeline(sleeps.process[blocked], sleeps.end[blocked], blocked)

    def of_part(self, part: int, start: float, end: float, depth: int) -> Iterator[Step]:
        """Yield the steps of a part, and of those that continue it, between two times."""
        links = self._links
        while links.end[part] < end and depth < _DEEPEST:
            children = self._children.between(part, -inf, end)
            child = max(children, key=lambda each: (links.reach[each], -each), default=None)
            if child is None or links.reach[child] <= links.end[part]:
                break
            # A process that was started for an item may carry it to the next store.
            if (handed := max(links.start[child], start)) > links.end[part]:
                carriers = [each for each in children if links.start[each] < handed]
                yield from self._carried_by(part, carriers, start, handed, depth)
            else:
                yield from self._of_own(part, start, handed, depth)
            part, start = child, handed
        yield from self._of_own(part, start, end, depth)

    def _carried_by(
        self, part: int, carriers: list[int], start: float, end: float, depth: int
    ) -> Iterator[Step]:
        links = self._links
        carrier = max(carriers, key=links.reach.__getitem__, default=None)
        handed = end if carrier is None else max(links.start[carrier], start)
        yield from self._of_own(part, start, handed, depth)
        if carrier is not None:
            yield from self.of_part(carrier, handed, end, depth + 1)

    def _of_own(self, part: int, start: float, end: float, depth: int) -> Iterator[Step]:
        if part < self._first_item:
            yield from self._of_process(part, start, end, self._holds_around(part), depth)
            return
        items, processes, item = self._items, self._processes, part - self._first_item
        store, left = self._stages[items.store[item]], items.left[item]
        taken = min(max(left, start), end)
        yield Step(store, start, taken, is_waiting=True)
        worker = self._requests.process[items.get[item]] or items.taker[item]
        while processes.end[worker] < end and processes.is_awaited[worker]:  # skip fetchers
            worker = processes.starter[worker]
        held = [Hold(left, items.get[item], inf, store)]
        done = min(max(self._links.end[part], taken), end)
        asked = min(self._requests.asked[items.get[item]], left)
        yield from self._of_process(worker, taken, done, held, depth, since=asked)
        yield Step(store, done, end)

    def _of_process(
        self,
        process: int,
        start: float,
        end: float,
        outer: list[Hold],
        depth: int,
        *,
        since: float = -inf,
    ) -> Iterator[Step]:
        """Yield the steps of a process between two times, given the holds of its callers."""
        if end <= start:
            return
        holds = outer + self._holds(process, since, end, depth)
        for delay in self._critical_delays(process, since, end, depth):
            if since > -inf and delay.start < start and delay.end > end:
                continue  # a worker left a get pending at another store
            began, ended = max(delay.start, start), min(delay.end, end)
            if ended <= began:
                continue
            yield from self._service(process, holds, start, began)
            if delay.request:
                stage = self._stages[self._requests.resource[delay.request]]
                yield Step(stage, began, ended, is_waiting=True)
            elif delay.part < self._first_item:
                inherited = [hold for hold in holds if hold.start <= began < hold.end]
                yield from self._of_process(delay.part, began, ended, inherited, depth + 1)
            else:
                ended = max(min(ended, self._links.reach[delay.part]), began)
                yield from self.of_part(delay.part, began, ended, depth + 1)
            start = ended
        yield from self._service(process, holds, start, end)

    def _service(self, process: int, holds: list[Hold], start: float, end: float) -> Iterator[Step]:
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
            yield Step(stage, began, ended, is_waiting, is_mixed=is_asleep and not is_waiting)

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
        waits, links = self._waits, self._links
        delays = [
            _Delay(waits.end[request], waits.start[request], request=request)
            for request in self._made.between(process, since, end)
        ] + [
            _Delay(self._awaited_until[part], links.start[part], part)
            for part in self._awaited.between(process, since, end)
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
        elif delay.part < self._first_item:
            has_won = processes.is_joined[delay.part]
        else:
            return delay.end, False, self._links.reach[delay.part]
        return delay.end, has_won, -delay.start

    def _holds(self, process: int, since: float, end: float, depth: int) -> list[Hold]:
        """Return the slots that a process holds, including those left by its sub-processes."""
        if not process or depth >= _DEEPEST:
            return []
        holds = self._as_holds(self._made.between(process, since, end))
        for part in self._awaited.between(process, since, end):
            if part < self._first_item and (ended := self._processes.end[part]) < end:
                left = self._holds(part, -inf, ended, depth + 1)
                holds += [hold for hold in left if hold.end > ended]
        return holds

    def _holds_around(self, process: int) -> list[Hold]:
        """Return the slots that a process releases on behalf of another."""
        return self._as_holds(self._carried.between(process, 0, 0))

    def _as_holds(self, numbers: list[int]) -> list[Hold]:
        requests = self._requests
        return [
            Hold(
                requests.answered[each],
                each,
                requests.released[each],
                self._stages[requests.resource[each]],
            )
            for each in numbers
            if requests.action[each] == SLOT and requests.is_granted[each]
        ]


_paths_of = once_per_recording(Paths)


def _stages_of(recording: Recording) -> list[str]:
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

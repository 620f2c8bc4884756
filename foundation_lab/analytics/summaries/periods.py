"""Each stream before, during and after the faults of a run."""

from __future__ import annotations

from itertools import cycle, pairwise
from operator import attrgetter
from typing import TYPE_CHECKING, ClassVar, Final, NamedTuple

import msgspec

from foundation_lab.analytics.results.description import Description, Time
from foundation_lab.analytics.streams.account import SUCCESSES_ONLY
from foundation_lab.analytics.streams.latency import known_figures, metric_columns, with_metrics
from foundation_lab.analytics.streams.streams import study_of_run
from foundation_lab.analytics.summaries.incidents import fault_plans, faults
from foundation_lab.prose import plain
from foundation_lab.recording.cache.remembered import once_per_run
from foundation_lab.recording.faults.names import fault_labels, name_faults
from foundation_lab.stream_metrics.measure import measure
from foundation_lab.stream_metrics.metrics import COLUMNS, METRICS
from foundation_lab.units.instants import passed
from foundation_lab.units.values import Bounds

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from foundation_lab.analytics.summaries.incidents import FaultPlan
    from foundation_lab.recording.events import Events

MOST_FAULTS: Final = 4
"""The number of faults above which they form a single period."""


@with_metrics(METRICS)
class Period(msgspec.Struct, frozen=True):
    """The work of one stream in one `RunPhase` of a run. Each metric is a further field.

    A run is divided at the start and the end of each fault. A fault that repeats counts from its
    first occurrence to its last. More than `MOST_FAULTS` faults are merged into one period.

    Attributes:
        stream: The stream.
        period: The `RunPhase.period`.
        fault: The faults that were active.
        start: The start of the period in virtual seconds.
        end: Its end.
        bounds: As in `Client`.
    """

    about: ClassVar = Description(
        "Streams by period",
        f"stream, period, fault, from = start, to = end, {metric_columns(('count', *COLUMNS))}",
        note=f"Work counts in the period in which it started. {SUCCESSES_ONLY}",
    )

    stream: str
    period: str
    fault: str | None
    start: Time
    end: Time
    bounds: dict[str, Bounds]


@once_per_run
def periods(recording: Events) -> tuple[Period, ...]:
    """Return the work by stream and period; nothing if the whole run is one period."""
    parts = parts_by_fault(recording)
    if len(parts) <= 1:
        return ()
    return measured(recording, parts, lambda part: plain(part.fault_names) or None)


def periods_by_fault(recording: Events) -> tuple[Period, ...]:
    """Return the rows of `Recording.periods`, whose faults have their stored names."""
    return measured(recording, parts_by_fault(recording), attrgetter("label"))


def totals(recording: Events) -> tuple[Period, ...]:
    """Return the work of each stream over the whole run."""
    return measured(recording, [RunPhase("all", *recording.horizon)], attrgetter("label"))


def measured(
    recording: Events, parts: Sequence[RunPhase], name_of_faults: Callable[[RunPhase], str | None]
) -> tuple[Period, ...]:
    """Return the work of each stream in some parts of a run."""
    edges = [(part.start, part.end) for part in parts]
    figures = measure(study_of_run(recording), "stream", periods=edges)
    return tuple(
        Period(
            stream,
            part.period,
            name_of_faults(part),
            part.start,
            part.end,
            dict(row.ranges),
            **known_figures(row),
        )
        for (stream,), row, part in zip(figures.keys, figures.rows, cycle(parts))
    )


class RunPhase(NamedTuple):
    """A part of a run, and the faults that were active in it.

    Its `period` is ``before``, ``during``, ``between``, ``after`` or ``all``.
    """

    period: str
    start: float
    end: float
    faults: tuple[FaultPlan, ...] = ()

    @property
    def fault_names(self) -> str:
        """The faults as they are displayed."""
        return name_faults((plan.kind, plan.service) for plan in self.faults)

    @property
    def label(self) -> str | None:
        """The value in the column `fault` of `Recording.periods`."""
        same: dict[tuple[str, int], list[tuple[str, str]]] = {}
        for plan in self.faults:
            same.setdefault((plan.kind, plan.times), []).append((plan.kind, plan.service))
        labels = (
            fault_labels(own)[0] + f" ({times:,} times)" * (times > 1)
            for (_, times), own in same.items()
        )
        return ", ".join(labels) or None


def parts_by_fault(recording: Events) -> list[RunPhase]:
    """Return the parts into which the starts and ends of the faults divide a run."""
    plans, (begin, end) = fault_plans(faults(recording)), recording.horizon
    times = sorted(time for plan in plans for time in (plan.start, plan.end))
    are_merged, edges = len(plans) > MOST_FAULTS, [begin]
    for time in (times[0], times[-1]) if are_merged else times:
        if passed(edges[-1], now=time) and passed(time, now=end):
            edges.append(time)
    if edges == [begin]:
        return [RunPhase("during" if plans else "all", begin, end, plans)]
    parts = []
    for start, until in pairwise([*edges, end]):
        middle = (start + until) / 2
        active = tuple(plan for plan in plans if are_merged or plan.start < middle < plan.end)
        if times[0] < middle < times[-1]:
            parts.append(RunPhase("during" if active else "between", start, until, active))
        else:
            parts.append(RunPhase("before" if middle < times[0] else "after", start, until))
    return parts

"""Each stream before, during and after faults, short workloads and the periods of objectives."""

from __future__ import annotations

from itertools import cycle, pairwise
from operator import attrgetter
from typing import TYPE_CHECKING, ClassVar, Final, NamedTuple

import msgspec
import polars as pl

from foundation_lab.analytics.description import Description, Time
from foundation_lab.analytics.run_tables.incidents import fault_plans, faults
from foundation_lab.analytics.streams.account import SUCCESSES_ONLY
from foundation_lab.analytics.streams.latency import known_figures, metric_columns, with_metrics
from foundation_lab.analytics.streams.streams import study_of_run
from foundation_lab.measures.measure import measure
from foundation_lab.measures.metrics import COLUMNS, METRICS
from foundation_lab.prose import plain
from foundation_lab.recording.calls import finished_requests
from foundation_lab.recording.fault_names import fault_labels, name_faults
from foundation_lab.recording.objectives.stored import objectives_in
from foundation_lab.recording.remembered import once_per_run
from foundation_lab.units.instants import passed
from foundation_lab.units.values import Bounds

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from foundation_lab.analytics.run_tables.incidents import FaultPlan
    from foundation_lab.recording.events import Events
    from foundation_lab.recording.objectives.declaring import Objective

MOST_SPANS: Final = 4
"""The number of faults and other spans above which they form a single period."""

_MERGED: Final = "during"
_WITHOUT_FAULTS: Final = ("before", "between", "after")


@with_metrics(METRICS)
class Period(msgspec.Struct, frozen=True):
    """The work of one stream in one `Part` of a run. Each metric is a further field.

    A run is divided at the start and the end of each fault. A fault that repeats counts from its
    first occurrence to its last. A run without faults is divided by the periods of its objectives
    and by its short workloads, such as a batch job, instead. A workload is short if another one
    runs more than twice as long. More than `MOST_SPANS` such spans are merged into one period.

    Attributes:
        stream: The stream.
        period: The `Part.period`.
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
    parts = parts_by_fault(recording) if faults(recording) else _parts_by_workload(recording)
    if len(parts) <= 1:
        return ()
    return measured(recording, parts, lambda part: plain(part.fault_names) or None)


def periods_by_fault(recording: Events) -> tuple[Period, ...]:
    """Return the rows of `Recording.periods`, which only faults divide."""
    return measured(recording, parts_by_fault(recording), attrgetter("label"))


def totals(recording: Events) -> tuple[Period, ...]:
    """Return the work of each stream over the whole run."""
    return measured(recording, [Part("all", *recording.horizon)], attrgetter("label"))


def measured(
    recording: Events, parts: Sequence[Part], name_of_faults: Callable[[Part], str | None]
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


class Part(NamedTuple):
    """A part of a run, and the faults that were active in it.

    Its `period` is ``before``, ``during``, ``between``, ``after``, ``all`` or a workload's name.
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
        labels = (fault_labels(own)[0] + _repeats(times) for (_, times), own in same.items())
        return ", ".join(labels) or None


def parts_by_fault(recording: Events) -> list[Part]:
    """Return the parts into which the faults divide a run."""
    plans = fault_plans(faults(recording))
    parts = []
    for name, start, end in _parts([*map(_of_fault, plans)], *recording.horizon):
        if name in _WITHOUT_FAULTS:
            parts.append(Part(name, start, end))
        else:
            active = tuple(plan for plan in plans if plan.start < (start + end) / 2 < plan.end)
            parts.append(Part("during", start, end, plans if name == _MERGED else active))
    return parts or [Part("during" if plans else "all", *recording.horizon, plans)]


def _parts_by_workload(recording: Events) -> list[Part]:
    """Return the parts into which short workloads and objectives divide a run, if they do."""
    spans = _short_workloads(recording)
    spans += _of_objectives(objectives_in(recording.facts), spans, *recording.horizon)
    return [Part(*span) for span in _parts(spans, *recording.horizon)]


class _Span(NamedTuple):
    name: str
    start: float
    end: float


def _of_fault(plan: FaultPlan) -> _Span:
    return _Span(f"{plan.kind} {plan.service}{_repeats(plan.times)}", plan.start, plan.end)


def _repeats(times: int) -> str:
    return f" ({times:,} times)" if times > 1 else ""


def _of_objectives(
    objectives: Sequence[Objective], others: Sequence[_Span], begin: float, end: float
) -> list[_Span]:
    """Return the periods of objectives that differ from the whole run and from other spans."""
    known = {(span.start, span.end) for span in others} | {(begin, end)}
    wanted = {
        (begin if each.start is None else each.start, end if each.until is None else each.until)
        for each in objectives
    }
    return [_Span("objective", *times) for times in sorted(wanted - known)]


def _short_workloads(recording: Events) -> list[_Span]:
    """Return the simulated clients that were active for less than half as long as another one."""
    if recording.facts.files:
        return []
    finished = finished_requests(recording, ["time", "client", "duration"])
    time, length = pl.col("time"), pl.col("end") - pl.col("start")
    active = finished.group_by("client", maintain_order=True).agg(
        start=(time - pl.col("duration")).min(), end=time.max()
    )
    return [_Span(*row) for row in active.filter(length < length.max() / 2).iter_rows()]


def _parts(spans: list[_Span], begin: float, end: float) -> Iterator[_Span]:
    """Yield the parts into which the starts and ends of spans divide a run, if they do."""
    if not spans:
        return
    first, last = min(span.start for span in spans), max(span.end for span in spans)
    if len(spans) > MOST_SPANS:
        spans = [_Span(_MERGED, first, last)]
    edges = [begin]
    for time in sorted(time for span in spans for time in (span.start, span.end)):
        if passed(edges[-1], now=time) and passed(time, now=end):
            edges.append(time)
    if edges == [begin]:
        return
    for start, until in pairwise([*edges, end]):
        middle = (start + until) / 2
        active = dict.fromkeys(span.name for span in spans if span.start < middle < span.end)
        otherwise = "before" if middle < first else "after" if middle > last else "between"
        yield _Span(", ".join(active) or otherwise, start, until)

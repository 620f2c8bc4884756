"""Requests before, during and after faults, short workloads and the periods of objectives."""

from __future__ import annotations

from itertools import pairwise
from typing import TYPE_CHECKING, ClassVar, Final, NamedTuple

import msgspec
import polars as pl

from foundation_lab.instants import passed
from foundation_lab.recording.calls import finished_requests
from foundation_lab.recording.excerpt import is_period
from foundation_lab.summary.description import Description, Share, Time
from foundation_lab.summary.incidents import fault_plans, faults as fault_occurrences
from foundation_lab.summary.measures import Latency
from foundation_lab.summary.requests import ONLY_SUCCESSFUL, clients

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from foundation_lab.recording.recording import Recording
    from foundation_lab.summary.incidents import Fault
    from foundation_lab.summary.objectives import Verdict

MOST_SPANS: Final = 4
"""The number of faults and other spans above which they form a single period."""

_MERGED: Final = "during"
_WITHOUT_FAULTS: Final = ("before", "between", "after")


class Period(msgspec.Struct, frozen=True):
    """The requests of one client that finished in one part of a run.

    A run is divided at the start and the end of each fault, of the period of each objective, and of
    each short workload, such as a batch job. A fault that repeats counts from its first occurrence
    to its last. A workload is short if another one runs more than twice as long. More than
    `MOST_SPANS` such spans are merged into one period, named ``during``.

    Attributes:
        client: The client.
        name: ``before``, ``between``, ``after``, or what was active, such as ``outage db``.
        start: The start of the period in virtual seconds.
        end: Its end.
        finished: Number of requests.
        success: As in `Client`; an overdue request counts in the period in which it began.
        latency: Latency of successful requests.
    """

    about: ClassVar = Description(
        "Requests by period",
        "client, period = name, from = start, to = end, finished, success, p50 = latency.p50, "
        "p95 = latency.p95, p99 = latency.p99",
        note=ONLY_SUCCESSFUL,
    )

    client: str
    name: str
    start: Time
    end: Time
    finished: int = 0
    success: Share | None = None
    latency: Latency = Latency()


def periods(
    recording: Recording, faults: Sequence[Fault], objectives: Sequence[Verdict]
) -> tuple[Period, ...]:
    """Return the requests by client and period; nothing if the whole run is one period."""
    begin, end = recording.horizon
    short = [] if recording.facts.files else _short_workloads(recording)
    spans = [*_of_faults(faults), *short]
    known = {(span.start, span.end) for span in spans} | {(begin, end)}
    wanted = {
        (begin if each.start is None else each.start, end if each.until is None else each.until)
        for each in objectives
    }
    spans += [_Span("objective", *times) for times in sorted(wanted - known)]
    by_period = {
        part: {client.name: client for client in clients(recording, part.start, part.end)}
        for part in _parts(spans, begin, end)
    }
    names = {name for found in by_period.values() for name in found}
    return tuple(
        Period(name, *part, client.finished, client.success, client.latency)
        if (client := found.get(name))
        else Period(name, *part)
        for name in sorted(names - {span.name for span in short})
        for part, found in by_period.items()
    )


class Part(NamedTuple):
    """A part of a run: ``before``, ``during``, ``between`` or ``after`` faults, or ``all``."""

    period: str
    fault: str | None
    start: float
    end: float


def parts_by_fault(recording: Recording, words: Callable[[str, str], str]) -> list[Part]:
    """Return the parts into which the faults divide a run, as they do for `Period`.

    `words` names a fault, given its kind and its target.
    """
    begin, end = recording.horizon
    end = recording.facts.until if is_period(recording) else end  # its work may end later
    spans = list(_of_faults(fault_occurrences(recording), words))
    names = ", ".join(dict.fromkeys(span.name for span in spans)) or None
    parts = [
        Part(name, None, start, until)
        if name in _WITHOUT_FAULTS
        else Part("during", names if name == _MERGED else name, start, until)
        for name, start, until in _parts(spans, begin, end)
    ]
    return parts or [Part("during" if spans else "all", names, begin, end)]


class _Span(NamedTuple):
    name: str
    start: float
    end: float


def _of_faults(
    faults: Sequence[Fault], words: Callable[[str, str], str] = "{} {}".format
) -> Iterator[_Span]:
    for plan in fault_plans(faults):
        repeated = f" ({plan.times:,} times)" if plan.times > 1 else ""
        yield _Span(f"{words(plan.kind, plan.service)}{repeated}", plan.start, plan.end)


def _short_workloads(recording: Recording) -> list[_Span]:
    """Return the clients that were active for less than half as long as another one."""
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

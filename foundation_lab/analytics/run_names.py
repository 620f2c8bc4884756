"""What every result says first about its runs, and which of their names get a colour."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np

from foundation_lab.analytics.streams.end_to_end import explored_streams
from foundation_lab.analytics.utilisation.reading import usage_rows
from foundation_lab.charts.drawing.incidents import with_downtime
from foundation_lab.charts.drawing.labels import short_labels
from foundation_lab.charts.drawing.scales import round_step
from foundation_lab.charts.names import NameStyles
from foundation_lab.charts.palette import COLOURED_NAMES, colours_of
from foundation_lab.documents.blocks import Context
from foundation_lab.recording import reprs
from foundation_lab.recording.cache.remembered import once_per_run
from foundation_lab.recording.excerpt import whole_run
from foundation_lab.recording.faults.periods import fault_spans
from foundation_lab.recording.frames.time_units import formatter_of
from foundation_lab.recording.work.kinds import JOURNEYS, REQUESTS, end_to_end_name
from foundation_lab.stream_metrics.items import ROUNDING
from foundation_lab.telemetry.events.action import Taken
from foundation_lab.units.formatting import count_text, number_text

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from foundation_lab.analytics.streams.streams import Stream
    from foundation_lab.recording.events import Events

MOST_WINDOWS: Final = 60
"""The most windows of an overview by default. A phone then has about five pixels for each."""

FEW_RESOURCES: Final = 8
"""With more resources, having a queue is too common to deserve a colour."""


class Severity(NamedTuple):
    """The failures and the peak p99 of a stream, which decide if one of many gets a colour."""

    failures: float
    tail: float


def context_of(run: Events, *, with_resources: bool = True) -> Context:
    """Return a line such as ``slow_payments · seed 7 · 100 s simulated · 1 fault``."""
    names = names_in(run, with_resources=with_resources)
    return Context(reprs.name_of(run.facts), facts_of(run), names)


def facts_of(run: Events) -> list[str]:
    """Return the parts of that line after the name."""
    facts = run.facts
    if facts.is_simulated:
        faults = _fault_count(run)
        about = [f"seed {facts.seed}", simulated(run)]
        if facts.warm_up:
            about.append(f"warm-up until {formatter_of(run).time(facts.warm_up)}")
        about.append(count_text(faults, "fault") if faults else "no faults")
        if actions := run.counts.get(Taken.event_name):
            about.append(count_text(actions, "action"))
        about += reprs.fault_changes_text(facts)
    else:
        about = [_period(run), reprs.sample_text(facts) or ""]
    if facts.status != "complete":
        about.append(facts.status)
    return about


def _fault_count(run: Events) -> int:
    """Count the faults. A part of a run also has those that began before it and are still on."""
    own = len(fault_spans(run))
    if whole_run(run) is run:
        return own
    faults, start = with_downtime(whole_run(run)), run.horizon[0]
    return own + int(((faults["start"] < start - ROUNDING) & (faults["end"] > start)).sum())


def simulated(run: Events) -> str:
    """Return the length of a simulation, or the period of an excerpt or of one with a date."""
    write, (start, end) = formatter_of(run), run.horizon
    if write.in_model_time and not start:
        return f"{number_text(end)} time units simulated"
    if write.clock.start:
        return f"{write.clock.period(start, end, date=True)} simulated"
    return f"{write.span(start, end) if start else write.time(end)} simulated"


def _period(run: Events) -> str:
    """Return the period; of an import, the line with which `foundation-lab import` states it."""
    facts = run.facts
    totals = next((note for note in facts.notes if note not in facts.doubts), "")
    if facts.files and totals[:1].isdigit():  # an excerpt has no totals
        return totals
    return run.clock.period(*run.horizon, date=True)


def names_in(*runs: Events, with_resources: bool = True) -> NameStyles:
    """Return the colours and labels of the names in some runs that are shown together.

    The colours go to clients, other streams, the targets of faults, and then resources with a
    queue. If there are more streams than colours, only the one with the most failures and the
    one with the highest peak get one.

    Args:
        runs: Usually one.
        with_resources: Whether to measure the resources, which takes time. They come last, so a
            result that shows only streams has the same colours without them.
    """
    if len(runs) == 1:
        return _names_in_one(runs[0], with_resources)
    return _names_in(runs, with_resources=with_resources)


@once_per_run
def _names_in_one(run: Events, with_resources: bool) -> NameStyles:  # noqa: FBT001  (part of the key)
    return _names_in([run], with_resources=with_resources)


def _names_in(runs: Sequence[Events], *, with_resources: bool) -> NameStyles:
    streams = [stream for run in runs for stream in explored_streams(run)]
    own = [stream for stream in streams if stream.kind != JOURNEYS]
    own.sort(key=lambda stream: stream.kind != REQUESTS)
    journeys = {end_to_end_name(stream.group): stream.name for stream in own}
    targets = [name for run in runs for name in fault_spans(run)["service"].drop_nulls()]
    rows = [row for run in runs for row in usage_rows(run)] if with_resources else []
    queues: dict[str, float] = {}
    for row in rows:
        queues[row["resource"]] = queues.get(row["resource"]) or row["mean_queue"] or 0
    severities = dict.fromkeys((stream.name for stream in own), Severity(0, 0))
    for stream in streams if len(severities) > COLOURED_NAMES else ():  # or else all get a colour
        name = journeys.get(stream.name, stream.name)  # a journey has the colour of its client
        if name in severities:
            severities[name] = Severity(*map(max, severities[name], _severity(stream)))
    names = names_among(severities, journeys, targets, queues)
    return replace(names, streams=frozenset(each.name for each in streams))


def names_among(
    streams: Mapping[str, Severity],
    journeys: Mapping[str, str],
    targets: Sequence[str],
    queues: Mapping[str, float],
) -> NameStyles:
    """Return `names_in`, given the streams, the faults' targets and each resource's mean queue."""
    coloured = list(streams)
    if len(streams) > COLOURED_NAMES:
        failing = max(streams, key=lambda name: streams[name].failures)
        slowest = max(streams, key=lambda name: streams[name].tail)
        coloured = [failing, slowest] if streams[failing].failures else [slowest]
    coloured += targets
    if len(queues) <= FEW_RESOURCES:
        coloured += [name for name, queue in queues.items() if queue]
    # A label of a stream must not depend on whether the resources were measured.
    labels = short_labels([*queues, *targets]) | short_labels(streams)
    return NameStyles(colours_of(coloured), labels, journeys, frozenset([*streams, *journeys]))


def _severity(stream: Stream) -> Severity:
    """Return the failures, and the highest p99 in the windows of an overview, as its headline."""
    items, (first, last) = stream.items, stream.recording.horizon
    first = max(first, stream.recording.facts.warm_up or first)
    starts = items.start[items.has_latency] - first + ROUNDING
    latencies = items.latencies[starts >= 0]
    if not len(latencies):
        return Severity(items.failures, 0)
    windows = starts[starts >= 0] // round_step(last - first, MOST_WINDOWS)
    # Sorted by window and then by latency, each p99 lies at a known place in a single array.
    _, counts = np.unique(windows, return_counts=True)
    places = counts.cumsum() - counts + 0.99 * (counts - 1)
    ascending = latencies[np.lexsort((latencies, windows))]
    return Severity(
        items.failures, float(np.interp(places, np.arange(len(ascending)), ascending).max())
    )

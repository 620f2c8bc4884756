"""What every result says first about its runs, and which of their names get a colour."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import numpy as np

from foundation_lab.analytics.streams.end_to_end import explored_streams
from foundation_lab.analytics.usage.reading import usage_rows
from foundation_lab.charts.names import Names, short_labels
from foundation_lab.charts.palette import COLOURED_NAMES, colours_of
from foundation_lab.documents.blocks import Context
from foundation_lab.recording import overview
from foundation_lab.recording.fault_spans import fault_spans
from foundation_lab.recording.remembered import once_per_run
from foundation_lab.recording.time_units import formatter_of
from foundation_lab.recording.work.kinds import JOURNEYS, REQUESTS, end_to_end_name
from foundation_lab.units.formatting import count_text, number_text

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.streams.streams import Stream
    from foundation_lab.recording.events import Events

FEW_RESOURCES: Final = 8
"""With more resources, having a queue is too common to deserve a colour."""


def context_of(run: Events, *, with_resources: bool = True) -> Context:
    """Return a line such as ``slow_payments · seed 7 · 100 s simulated · 1 fault``."""
    names = names_in(run, with_resources=with_resources)
    return Context(overview.name_of(run.facts), facts_of(run), names)


def facts_of(run: Events) -> list[str]:
    """Return the parts of that line after the name."""
    facts = run.facts
    if facts.is_simulated:
        faults = len(fault_spans(run))
        about = [f"seed {facts.seed}", simulated(run)]
        if facts.warm_up:
            about.append(f"warm-up until {formatter_of(run).time(facts.warm_up)}")
        about.append(count_text(faults, "fault") if faults else "no faults")
        about += overview.fault_changes_text(facts)
    else:
        about = [run.clock.period(*run.horizon, date=True), overview.sample_text(facts) or ""]
    if facts.status != "complete":
        about.append(facts.status)
    return about


def simulated(run: Events) -> str:
    """Return the length of a simulation, or the period of an excerpt or of one with a date."""
    write, (start, end) = formatter_of(run), run.horizon
    if write.in_model_time and not start:
        return f"{number_text(end)} time units simulated"
    if write.clock.start:
        return f"{write.clock.period(start, end, date=True)} simulated"
    return f"{write.span(start, end) if start else write.time(end)} simulated"


def names_in(*runs: Events, with_resources: bool = True) -> Names:
    """Return the colours and labels of the names in some runs that are shown together.

    The colours go to clients, other streams, the targets of faults, and then resources with a
    queue. If there are more streams than colours, only the one with the most failures and the
    slowest get one.

    Args:
        runs: Usually one.
        with_resources: Whether to measure the resources, which takes time. They come last, so a
            result that shows only streams has the same colours without them.
    """
    if len(runs) == 1:
        return _names_in_one(runs[0], with_resources)
    return _names_in(runs, with_resources=with_resources)


@once_per_run
def _names_in_one(run: Events, with_resources: bool) -> Names:  # noqa: FBT001  (part of the key)
    return _names_in([run], with_resources=with_resources)


def _names_in(runs: Sequence[Events], *, with_resources: bool) -> Names:
    streams = [stream for run in runs for stream in explored_streams(run)]
    own = [stream for stream in streams if stream.kind != JOURNEYS]
    own.sort(key=lambda stream: stream.kind != REQUESTS)
    journeys = {end_to_end_name(stream.group): stream.name for stream in own}
    targets = [name for run in runs for name in fault_spans(run)["service"].drop_nulls()]
    rows = [row for run in runs for row in usage_rows(run)] if with_resources else []
    resources = list(dict.fromkeys(row["resource"] for row in rows))
    queued = [row["resource"] for row in rows if row["mean_queue"]]

    names = list(dict.fromkeys(stream.name for stream in own))
    coloured = names if len(names) <= COLOURED_NAMES else _most_notable(own)
    coloured = [*coloured, *targets, *(queued if len(resources) <= FEW_RESOURCES else ())]
    # A label of a stream must not depend on whether the resources were measured.
    labels = short_labels([*resources, *targets]) | short_labels(names)
    return Names(colours_of(coloured), labels, journeys, frozenset(each.name for each in streams))


def _most_notable(streams: Sequence[Stream]) -> list[str]:
    """Return the stream with the most failures, if any has some, and the slowest."""

    def tail(stream: Stream) -> float:
        latencies = stream.items.latencies
        return float(np.quantile(latencies, 0.99)) if len(latencies) else 0

    failing = max(streams, key=lambda stream: stream.items.failures)
    slowest = max(streams, key=tail)
    return [failing.name, slowest.name] if failing.items.failures else [slowest.name]

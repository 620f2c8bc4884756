"""The figures of streams in a run that kept aggregates instead of events."""

from __future__ import annotations

import math
from collections import Counter
from typing import TYPE_CHECKING

from foundation_lab.analytics.streams.account import TOTAL, Client, client_of, idle
from foundation_lab.recording.work import from_aggregates
from foundation_lab.recording.work.overdue import together
from foundation_lab.stream_metrics.measure import measure
from foundation_lab.stream_metrics.study import Study

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.recording.aggregates.aggregates import Aggregates
    from foundation_lab.recording.aggregates.sketch import Sample
    from foundation_lab.recording.work.from_aggregates import CountedWork


def requests_of(aggregates: Aggregates) -> tuple[Client, tuple[Client, ...]]:
    """Return the request totals, overall and per client, without using a dataframe."""
    horizon, of_clients = horizon_of(aggregates), from_aggregates.counted_requests(aggregates)
    if not of_clients:
        return idle(TOTAL, horizon[1] - horizon[0]), ()
    last_end = from_aggregates.last_end(aggregates, from_aggregates.REQUESTS)
    clients = tuple(_counted_client(name, [work], horizon) for name, work in of_clients.items())
    return _counted_client(TOTAL, list(of_clients.values()), horizon, last_end), clients


def counted_stream(aggregates: Aggregates, name: str, work: CountedWork) -> tuple[Client, Sample]:
    """Return the figures of one stream, and the durations of its successes."""
    client = _counted_client(name, [work], horizon_of(aggregates))
    return client, from_aggregates.sample_of(work.durations)


def _counted_client(
    name: str,
    parts: Sequence[CountedWork],
    horizon: tuple[float, float],
    last_end: float = -math.inf,
) -> Client:
    """Return the figures of some work together. `last_end` is when any of it last ended."""
    figures = measure(Study.of(dict(enumerate(part.tally for part in parts)), horizon))
    tally, outcomes = figures.tally, Counter[str]()
    for part in parts:
        failures = 0 if part.ok is None else part.finished - part.ok
        outcomes.update(part.outcomes or {"error": failures})
    still_open = together((part.open_work for part in parts), last_end)
    return client_of(
        name,
        tally,
        figures.rows[0],
        outcomes,
        late=max(int((tally.latencies.size - tally.completed).item()), 0),
        standstill=still_open.standstill,
        total_age=still_open.total_age,
    )


def horizon_of(aggregates: Aggregates) -> tuple[float, float]:
    """Return the start and the end of the run."""
    until = aggregates.facts.until
    groups = [group for event in aggregates.counts for group in aggregates.groups(event)]
    begin = min(aggregates.facts.since, min((each.first for each in groups), default=until))
    return begin, max([until, *(each.last for each in groups)])

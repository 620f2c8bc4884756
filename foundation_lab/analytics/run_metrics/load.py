"""How busy the services of a run were, and whether their queues had time to settle."""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING, Any, Final

import msgspec
import numpy as np
import polars as pl

from foundation_lab.analytics.run_metrics.resources import Rows
from foundation_lab.analytics.stats.autocorrelation import correlation_time
from foundation_lab.analytics.stats.intervals import FEWEST_INDEPENDENT, is_too_short
from foundation_lab.analytics.streams.backlog import is_served_in_batches
from foundation_lab.analytics.streams.ledger import items_of
from foundation_lab.recording.aggregates.aggregates import Aggregates
from foundation_lab.recording.counts_over_time import with_service
from foundation_lab.recording.work.from_aggregates import MESSAGES, REQUESTS, trails_with_open_work
from foundation_lab.telemetry import events
from foundation_lab.telemetry.pattern import StoredName
from foundation_lab.units.instants import passed

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.analytics.streams.account import Account
    from foundation_lab.recording.aggregates.sketch import Floats
    from foundation_lab.recording.manifest.scenario_layout import ScenarioLayout
    from foundation_lab.recording.recording import Recording
    from foundation_lab.stream_metrics.items import Items

_QUIET: Final = 0.6
"""Below this utilisation, a single server forgets its empty start within 15 requests."""


_BETWEEN_BATCHES: Final = 20
"""A time without arrivals separates batches if it lasts for this many mean intervals. Among a
million exponential intervals, the longest is about 14 times the mean."""

_PREFIXES: Final = {
    "server": "workers of ",
    "cores": "cores of ",
    "serial": "serial work of ",
    "consumers": "consumers of ",
}


class MeanLoad(msgspec.Struct, frozen=True):
    """The means over a run after its warm-up.

    Attributes:
        utilisation: The busy share of each limited resource, by a name such as ``workers of api``.
            Of replicas, the busiest counts.
        in_progress: The number of requests in each server, or in all replicas of a set, without
            those that had not ended.
        without_queue: The resources of `utilisation` for which nothing had to wait.
    """

    utilisation: dict[str, float]
    in_progress: dict[str, float]
    without_queue: tuple[str, ...] = ()


def load_of(run: Recording | Aggregates, usage: Rows, layout: ScenarioLayout) -> MeanLoad:
    """Return the load of a run, given the use of its resources."""
    seconds = run.facts.until - (run.facts.warm_up or run.facts.since)
    if seconds <= 0:
        return MeanLoad({}, {})
    utilisation: dict[str, float] = defaultdict(float)
    with_queue = set()
    for row in usage:
        if row["utilisation"]:
            resource = _PREFIXES.get(row["kind"], "") + layout.name_of(row["service"])
            utilisation[resource] = max(utilisation[resource], row["utilisation"])
            if row["mean_queue"] is None or passed(0, now=row["mean_queue"] * seconds):
                with_queue.add(resource)

    in_progress: dict[str, float] = defaultdict(float)
    for service, duration in _seconds_in_servers(run):
        in_progress[layout.name_of(service)] += duration / seconds
    without_queue = tuple(resource for resource in utilisation if resource not in with_queue)
    return MeanLoad(dict(utilisation), dict(in_progress), without_queue)


def is_unsettled(account: Account, group: str | None = None) -> bool:
    """Return whether a latency needs a longer run to settle. That of batches never does."""
    started, horizon = account.started(group), account.work.recording.horizon
    if not _has_not_settled(started.elapsed[started.is_ok]):
        return False
    items = items_of(account.work)
    if _comes_in_batches(items if group is None else items.of_group(group), *horizon):
        return False
    streams = [items.of_group(name) for name in (items.groups if group is None else [group])]
    others = [own for own in streams if not is_served_in_batches(own, *horizon)]
    return len(others) == len(streams) or any(
        _has_not_settled(own.begun_in(*horizon).latencies) for own in others
    )


def has_only_batches(run: Recording | Aggregates) -> bool:
    """Return whether all requests and messages of a run have ended, and none arrived lately."""
    trails = [trail for trail in (REQUESTS, MESSAGES) if trail.starts[0] in run.counts]
    if not trails or trails_with_open_work(run.counts):
        return False
    begin, end = run.facts.since, run.facts.until
    starts = [trail.starts[0] for trail in trails]
    if isinstance(run, Aggregates):
        last_start = max(group.last for event in starts for group in run.groups(event))
    else:
        last_start = max(run.frame(StoredName(event), ["time"])["time"][-1] for event in starts)
    count = sum(run.counts[event] for event in starts)
    return bool(_is_between_batches(end - last_start, count, end - begin))


def cannot_have_settled(load: MeanLoad, finished: int) -> bool:
    """Estimate `is_unsettled` for aggregates, from the correlation time of an M/M/1 queue."""
    queued = load.utilisation.keys() - load.without_queue
    busiest = max((load.utilisation[resource] for resource in queued), default=0)
    return busiest > _QUIET and finished * (1 - busiest) ** 2 < FEWEST_INDEPENDENT * 4 * busiest


def _has_not_settled(durations: Floats) -> bool:
    """Return whether the empty start of a run still shows in the mean of its durations.

    Further seeds make up for skewness, which `is_too_short` counts, too, but not for that start.
    """
    are_few = len(durations) < FEWEST_INDEPENDENT * correlation_time(durations)
    return are_few and is_too_short(durations)


def _comes_in_batches(work: Items, begin: float, end: float) -> bool:
    """Return whether a batch of work was finished long before any more arrived, late in the run.

    The latencies within a batch rise by design, and a longer run would only repeat them.
    """
    next_starts = np.append(work.start[1:], end)
    is_finished = np.maximum.accumulate(np.where(work.is_open, np.inf, work.end)) < next_starts
    is_long = _is_between_batches(next_starts - work.start, len(work), end - begin)
    return bool((is_finished & is_long & (next_starts > (begin + end) / 2)).any())


def _is_between_batches(pause: Any, arrivals: int, seconds: float) -> Any:
    """Return whether a pause, or each of an array, is too long for random arrivals."""
    return pause * arrivals > _BETWEEN_BATCHES * seconds


def _seconds_in_servers(run: Recording | Aggregates) -> Iterator[tuple[str, float]]:
    """Yield each server with the total duration of its requests."""
    event = events.server.Finished.event_name
    if isinstance(run, Aggregates):
        for each in run.groups(event):
            yield str(each.service), each.measurements["duration"].moments.sum
    elif event in run.counts:
        rows = with_service(run, event, ["time", "duration"])
        if run.facts.warm_up is not None:
            rows = rows.filter(pl.col("time") >= run.facts.warm_up)
        for part in rows.partition_by("service"):
            yield part["service"][0], float(part["duration"].sum())

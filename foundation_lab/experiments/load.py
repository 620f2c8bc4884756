"""How busy the services of a run were, and whether their queues had time to settle."""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING, Final

import msgspec
import polars as pl

from foundation_lab.analytics.autocorrelation import correlation_time
from foundation_lab.analytics.samples.intervals import FEWEST_INDEPENDENT, is_too_short
from foundation_lab.recording.aggregates.aggregates import Aggregates
from foundation_lab.summary.spans import with_service
from foundation_lab.telemetry import events

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.experiments.layout import Layout
    from foundation_lab.recording.aggregates.sketch import Floats
    from foundation_lab.recording.recording import Recording
    from foundation_lab.telemetry.event import Event

_QUIET: Final = 0.6
"""Below this utilisation, a single server forgets its empty start within 15 requests."""


class Load(msgspec.Struct, frozen=True):
    """The means over a run after its warm-up; work that had not ended is missing.

    Attributes:
        utilisation: The busy share of each limited resource, by a name such as ``workers of api``.
            Of replicas, the busiest counts.
        in_progress: The number of requests in each server, or in all replicas of a set.
    """

    utilisation: dict[str, float]
    in_progress: dict[str, float]


def load_of(run: Recording | Aggregates, layout: Layout) -> Load:
    """Return the load of a run."""
    seconds = run.facts.until - (run.facts.warm_up or 0)
    if seconds <= 0:
        return Load({}, {})
    utilisation: dict[str, float] = defaultdict(float)
    for resource, busy, capacity in _resources(run, layout):
        if capacity:
            utilisation[resource] = max(utilisation[resource], min(busy / capacity / seconds, 1.0))

    in_progress: dict[str, float] = defaultdict(float)
    for service, _, (duration,) in _sums(run, events.server.Finished, "duration"):
        in_progress[layout.name_of(service)] += duration / seconds
    return Load(dict(utilisation), dict(in_progress))


def has_not_settled(durations: Floats) -> bool:
    """Return whether the empty start of a run still shows in the mean of its durations.

    Further seeds make up for skewness, which `is_too_short` counts, too, but not for that start.
    """
    are_few = len(durations) < FEWEST_INDEPENDENT * correlation_time(durations)
    return are_few and is_too_short(durations)


def cannot_have_settled(load: Load, finished: int) -> bool:
    """Estimate `has_not_settled` for aggregates, from the correlation time of an M/M/1 queue."""
    busiest = max(load.utilisation.values(), default=0)
    return busiest > _QUIET and finished * (1 - busiest) ** 2 < FEWEST_INDEPENDENT * 4 * busiest


def _resources(
    run: Recording | Aggregates, layout: Layout
) -> Iterator[tuple[str, float, float | None]]:
    """Yield the name, busy seconds and capacity of each resource; 0 or none if unlimited."""
    name_of, server = layout.name_of, events.server
    for service, count, (busy, workers) in _sums(run, server.Finished, "busy", "workers"):
        yield f"workers of {name_of(service)}", busy, workers / count
    for service, count, sums in _sums(run, server.Computed, "work", "cores", "serial"):
        work, cores, serial = sums
        yield f"cores of {name_of(service)}", work, cores / count
        if serial:
            yield f"serial work of {name_of(service)}", serial, 1

    for kind, event, field in (
        ("pool", events.connection.ConnectionReleased, "duration"),
        ("bulkhead", events.bulkhead.Finished, "duration"),
        ("backend", events.backend.Served, "service_time"),
        ("queue", events.queue.Acknowledged, "duration"),
    ):
        capacities = run.facts.capacities.get(kind, {})
        for service, _, (busy,) in _sums(run, event, field):
            name = f"consumers of {service}" if kind == "queue" else name_of(service)
            yield name, busy, capacities.get(service)


def _sums(
    run: Recording | Aggregates, event: type[Event], *fields: str
) -> Iterator[tuple[str, int, list[float]]]:
    """Yield each service that emitted an event, how often it did, and the sums of some fields."""
    if isinstance(run, Aggregates):
        for each in run.groups(event.event_name):
            sums = [each.measurements[field].moments.sum for field in fields]
            yield str(each.service), each.count, sums
    elif event.event_name in run.counts:
        rows = with_service(run, event.event_name, ["time", *fields])
        if run.facts.warm_up is not None:
            rows = rows.filter(pl.col("time") >= run.facts.warm_up)
        for part in rows.partition_by("service"):
            yield part["service"][0], len(part), [float(part[field].sum()) for field in fields]

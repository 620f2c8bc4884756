"""How busy the services of a run were, from its aggregates."""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING

import msgspec

from foundation_lab.telemetry import events

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.experiments.layout import Layout
    from foundation_lab.recording.aggregates.aggregates import Aggregates
    from foundation_lab.recording.aggregates.summaries import ServiceSummary


class Load(msgspec.Struct, frozen=True):
    """The means over a run; work that had not ended is missing.

    Attributes:
        utilisation: The busy share of each limited resource, by a name such as ``workers of api``.
            Of replicas, the busiest counts.
        in_progress: The number of requests in each server, or in all replicas of a set.
    """

    utilisation: dict[str, float]
    in_progress: dict[str, float]


def load_of(aggregates: Aggregates, layout: Layout) -> Load:
    """Return the load of a run."""
    seconds = aggregates.facts.until
    utilisation: dict[str, float] = defaultdict(float)
    for resource, busy, capacity in _resources(aggregates, layout):
        if capacity:
            utilisation[resource] = max(utilisation[resource], min(busy / capacity / seconds, 1.0))

    in_progress: dict[str, float] = defaultdict(float)
    for each in aggregates.groups(events.server.Finished.event_name):
        in_progress[layout.name_of(each.service)] += _sum(each, "duration") / seconds
    return Load(dict(utilisation), dict(in_progress))


def _resources(aggregates: Aggregates, layout: Layout) -> Iterator[tuple[str, float, float | None]]:
    """Yield the name, busy seconds and capacity of each resource; 0 or none if unlimited."""
    groups, name_of = aggregates.groups, layout.name_of
    for each in groups(events.server.Finished.event_name):
        yield f"workers of {name_of(each.service)}", _sum(each, "busy"), _mean(each, "workers")
    for each in groups(events.server.Computed.event_name):
        yield f"cores of {name_of(each.service)}", _sum(each, "work"), _mean(each, "cores")
        if serial := _sum(each, "serial"):
            yield f"serial work of {name_of(each.service)}", serial, 1

    sizes = {
        each.service: (_mean(each, "size") or 0) + (_mean(each, "max_overflow") or 0)
        for each in groups(events.connection.PoolCreated.event_name)
    }
    for each in groups(events.connection.ConnectionReleased.event_name):
        yield name_of(each.service), _sum(each, "duration"), sizes.get(each.service)

    with_places = {
        events.bulkhead.Finished.event_name: "duration",
        events.backend.Served.event_name: "service_time",
    }
    for event, field in with_places.items():
        for each in groups(event):
            name = name_of(each.service)
            yield name, _sum(each, field), layout.places.get(name)


def _sum(group: ServiceSummary, field: str) -> float:
    return group.measurements[field].moments.sum


def _mean(group: ServiceSummary, field: str) -> float | None:
    return group.measurements[field].moments.mean

"""How busy the services were, and how long their queues."""

from __future__ import annotations

from typing import Any, ClassVar

import msgspec

from foundation_lab.analytics.results.description import Description, Seconds, Share
from foundation_lab.analytics.streams.backlog import is_backlog_in_queue
from foundation_lab.analytics.utilisation.history import OF_SIMPY
from foundation_lab.analytics.utilisation.reading import usage_rows
from foundation_lab.analytics.utilisation.service_slots import most_open_requests
from foundation_lab.recording.cache.remembered import once_per_run
from foundation_lab.recording.events import Events
from foundation_lab.telemetry.store_facts import QUEUE


class ServiceUsage(msgspec.Struct, frozen=True):
    """The slots of a service, with figures of `analytics.resource_usage`; ``None`` if unknown."""

    about: ClassVar = Description(
        "Utilisation and queues",
        "resource, kind, capacity, requests, utilisation, mean_queue, max_queue, mean_wait, "
        "p95_wait, gave up = withdrawn, rejected, still_waiting",
        note=(
            "Wait times cover only requests that got a slot. Utilisation and queue lengths also "
            "include abandoned and unfinished requests."
        ),
    )

    resource: str
    kind: str
    capacity: float | None
    requests: int
    utilisation: Share | None
    mean_queue: float | None
    mean_wait: Seconds | None
    p95_wait: Seconds | None
    still_waiting: int | None
    max_queue: int | None = None
    withdrawn: int | None = None
    rejected: int | None = None


@once_per_run
def service_usage(recording: Events) -> tuple[ServiceUsage, ...]:
    """Return the services that got a request, the one with the longest mean queue first."""
    rows = [row for row in by_queue(recording) if row["kind"] not in OF_SIMPY and row["requests"]]
    return msgspec.convert(rows, tuple[ServiceUsage, ...])


def may_end_with_backlog(recording: Events) -> bool:
    """Return false if so few requests were open that `service_usage` cannot show a backlog."""
    most = most_open_requests(recording)
    return most is None or is_backlog_in_queue(most, requests=most)


def by_queue(recording: Events) -> list[dict[str, Any]]:
    """Return the figures of all resources, by descending mean queue and then utilisation."""

    def load(row: dict[str, Any]) -> tuple[float, float]:
        if row["role"] == QUEUE:
            return row["mean_level"] or 0, 0
        return row["mean_queue"] or 0, row["utilisation"] or 0

    return sorted(usage_rows(recording), key=load, reverse=True)


def usage_by_name(recording: Events, kind: str, names: list[str]) -> dict[str, dict[str, Any]]:
    """Return the figures of some services of a kind; a figure is missing if it is unknown."""
    found = {row["service"]: row for row in usage_rows(recording) if row["kind"] == kind}
    return {name: found.get(name, {}) for name in names}

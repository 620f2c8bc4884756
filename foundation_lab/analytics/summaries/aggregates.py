"""The figures of a run that kept aggregates instead of events.

They cover requests, objectives, durations and errors, but nothing that depends on the order of
events, such as how long a circuit breaker was open, the use of a pool, or the times of faults.
"""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, ClassVar

import msgspec
import polars as pl

from foundation_lab.analytics.results.description import Description
from foundation_lab.analytics.streams.latency import Latency, latency_of, percentile_columns
from foundation_lab.analytics.summaries.failures import ERROR_FIELDS
from foundation_lab.analytics.summaries.incidents import of_kind
from foundation_lab.analytics.summaries.timings import WITH_OWN_TABLES
from foundation_lab.telemetry import events

if TYPE_CHECKING:
    from foundation_lab.recording.aggregates.aggregates import Aggregates
    from foundation_lab.telemetry.event import Event


class CountedService(msgspec.Struct, frozen=True):
    """A service.

    Attributes:
        name: Its name.
        kind: Its kind: ``backend``, ``circuit_breaker``, ...
        status: ``up`` or ``down`` at the end.
        restarts: Number of restarts.
        events: Number of emitted events by name, without ``foundation.service.*``. Of services with
            the same name, each has the events of its own kind and those that belong to no kind.
    """

    about: ClassVar = Description("Services", "service = name, kind, status, restarts, activity")

    name: str
    kind: str
    status: str
    restarts: int
    events: dict[str, int]

    @property
    def activity(self) -> str:
        """Its events in words, such as ``754 served, 3 rejected``."""
        words = (event.rpartition(".")[2].replace("_", " ") for event in self.events)
        return ", ".join(map("{:,} {}".format, self.events.values(), words))


class CountedDuration(msgspec.Struct, frozen=True):
    """A field in seconds of one event of one service, such as `wait`."""

    about: ClassVar = Description(
        "Durations",
        f"service, event, measured = field, count = latency.count, {percentile_columns('latency')}",
    )

    service: str
    event: str
    field: str
    latency: Latency


class CountedError(msgspec.Struct, frozen=True):
    """The number of occurrences of an error in one event of one emitter."""

    about: ClassVar = Description("Errors", "error, service, event, count")

    event: str
    service: str | None
    error: str
    count: int


def counted_services(aggregates: Aggregates) -> tuple[CountedService, ...]:
    """Return the services that started, in that order."""
    e, occurrences, labels = events.service, aggregates.occurrences(), aggregates.labels()

    def by_kind(event: type[Event]) -> Counter[tuple[str, str]]:
        rows = labels.filter(event=event.event_name, field="kind")["service", "value", "count"]
        return Counter({(service, kind): count for service, kind, count in rows.iter_rows()})

    started, restarted = by_kind(e.Started), by_kind(e.Restarted)
    emitted: dict[str, dict[str, int]] = {}
    for event, service, count in occurrences.select("event", "service", "count").iter_rows():
        emitted.setdefault(service, {})[event] = count
    down = set(by_kind(e.Stopped) - restarted)
    active = by_kind(events.fault.Injected) - by_kind(events.fault.Cleared)
    down |= {
        (name, kind)
        for name, kind in started
        if active[name, "outage"] and (kind == "backend" or (name, "backend") not in started)
    }
    starts = occurrences.filter(event=e.Started.event_name).sort("first", "service")
    order = starts["service"].to_list()
    kinds: dict[str, list[str]] = {}
    for name, kind in sorted(started, key=lambda each: order.index(each[0])):
        kinds.setdefault(name, []).append(kind)
    return tuple(
        CountedService(
            name=name,
            kind=kind,
            status="down" if (name, kind) in down else "up",
            restarts=restarted[name, kind],
            events=of_kind(emitted[name], kind, kinds[name]),
        )
        for name in kinds
        for kind in kinds[name]
    )


def counted_durations(aggregates: Aggregates) -> tuple[CountedDuration, ...]:
    """Return all durations except those of requests, faults and alerts."""
    timed = aggregates.frame().filter(
        (pl.col("unit") == "s") & (pl.col("count") > 0) & pl.col("service").is_not_null()
    )
    return tuple(
        CountedDuration(row["service"], row["event"], row["field"], latency_of(row))
        for row in timed.sort("service", "event", "field").iter_rows(named=True)
        if not row["event"].startswith(WITH_OWN_TABLES)
    )


def counted_errors(aggregates: Aggregates) -> tuple[CountedError, ...]:
    """Return the errors, the most frequent first."""
    named = aggregates.labels().filter(pl.col("field").is_in(ERROR_FIELDS))
    alike = named.sort("count", "event", "service", "value", descending=[True, False, False, False])
    columns = alike.select("event", "service", "value", "count")
    return tuple(CountedError(*row) for row in columns.iter_rows())

"""Summaries of limits on calls, rates and resources, of connection pools and of queues."""

from __future__ import annotations

from typing import ClassVar

import polars as pl

from foundation_lab.analytics.results.description import Description, Share, Time
from foundation_lab.analytics.streams.latency import Latency, latencies
from foundation_lab.analytics.summaries.fields import (
    Others,
    ServiceSummary,
    count,
    counts,
    derived,
    latency,
    of,
    other,
    ratio,
)
from foundation_lab.analytics.summaries.usage import usage_by_name
from foundation_lab.recording.counts_over_time import (
    active_connections,
    capacities,
    time_average,
)
from foundation_lab.recording.events import Events
from foundation_lab.recording.work.deliveries import handler_starts
from foundation_lab.telemetry import events as e


class Bulkhead(ServiceSummary, frozen=True):
    """A bulkhead.

    Attributes:
        admitted: Admitted calls.
        rejected: Rejected calls.
        rejected_share: `rejected` / (`admitted` + `rejected`).
        reasons: Number of rejected calls by reason.
        mean_in_use: Time-weighted mean of the slots in use.
        peak_in_use: Largest number of slots in use.
        wait: Waiting time of admitted calls.
    """

    table: ClassVar = "bulkheads"
    about: ClassVar = Description(
        "Bulkheads",
        "bulkhead = name, admitted, rejected, rejected_share, reasons, mean_in_use, peak_in_use, "
        "wait.mean, wait.p95, wait.max",
        kind="bulkhead",
    )

    admitted: int = count(e.bulkhead.Permitted)
    rejected: int = count(e.bulkhead.Rejected)
    rejected_share: Share | None = ratio("rejected", "admitted", "rejected")
    reasons: dict[str, int] = counts("reason", e.bulkhead.Rejected)
    mean_in_use: float | None = other(None)
    peak_in_use: int = of(e.bulkhead.Permitted, pl.col("in_use").max())
    wait: Latency = latency(e.bulkhead.Permitted, "wait")

    @classmethod
    def others(cls, recording: Events, names: list[str]) -> Others:
        """Return the mean number of slots in use."""
        usage = usage_by_name(recording, "bulkhead", names)
        return {name: {"mean_in_use": own.get("mean_level")} for name, own in usage.items()}


class AdaptiveLimit(ServiceSummary, frozen=True):
    """An adaptive limiter.

    Attributes:
        permitted: Permitted calls.
        rejected: Rejected calls.
        changed: Number of changes of the limit.
        lowest: Smallest limit.
        mean: Time-weighted mean of the limit since the first call.
        highest: Largest limit.
        last: Limit at the end.
        wait: Waiting time of permitted calls.
    """

    table: ClassVar = "adaptive_limits"
    about: ClassVar = Description(
        "Adaptive limits",
        "limiter = name, permitted, rejected, changed, lowest, mean, highest, last, wait.mean, "
        "wait.p95",
        kind="adaptive_limiter",
    )

    permitted: int = count(e.adaptive_limit.Permitted)
    rejected: int = count(e.adaptive_limit.Rejected)
    changed: int = count(e.adaptive_limit.Changed)
    lowest: int | None = other(None)
    mean: float | None = other(None)
    highest: int | None = other(None)
    last: int | None = other(None)
    wait: Latency = latency(e.adaptive_limit.Permitted, "wait")

    @classmethod
    def others(cls, recording: Events, names: list[str]) -> Others:
        """Return the extremes and the mean of the limit."""
        if not names:
            return {}
        limits = pl.concat(
            recording.frame(event, ["sequence", "service_id", "time", "limit"])
            for event in (e.adaptive_limit.Permitted, e.adaptive_limit.Changed)
        ).rename({"limit": "level"})
        until = recording.horizon[1]
        return {
            own["service_id"][0]: {
                "lowest": own["level"].min(),
                "mean": time_average(own, until),
                "highest": own["level"].max(),
                "last": own["level"].last(),
            }
            for own in limits.sort("sequence").partition_by("service_id")
        }


class Shedder(ServiceSummary, frozen=True):
    """A load shedder, or the queue of a backend that sheds load.

    Attributes:
        admitted: Admitted calls; ``None`` if none is reported, as by the queue of a backend.
        rejected: Calls rejected on arrival.
        expired: Calls removed from the queue.
        abandoned: Calls that left a shedder's queue by themselves.
        reasons: Number of rejected and expired calls by reason.
        wait: Time in the queue of admitted calls.
    """

    table: ClassVar = "shedders"
    about: ClassVar = Description(
        "Load shedding",
        "shedder = name, admitted, rejected, expired, abandoned, reasons, wait.mean, wait.p95, "
        "wait.max",
        kind="load_shedder",
    )

    admitted: int | None = of(e.load_shed.Admitted, pl.col("wait").len(), None)
    rejected: int = count(e.load_shed.Rejected)
    expired: int = count(e.load_shed.Expired)
    abandoned: int = count(e.load_shed.Abandoned)
    reasons: dict[str, int] = counts("reason", e.load_shed.Rejected, e.load_shed.Expired)
    wait: Latency = latency(e.load_shed.Admitted, "wait")


class Limiter(ServiceSummary, frozen=True):
    """A rate limiter: its allowed and denied requests, and the fraction denied."""

    table: ClassVar = "limiters"
    about: ClassVar = Description(
        "Rate limiters", "limiter = name, allowed, denied, denied_share", kind="rate_limiter"
    )

    allowed: int = count(e.rate_limiter.Allowed)
    denied: int = count(e.rate_limiter.Denied)
    denied_share: Share | None = ratio("denied", "allowed", "denied")


class Resource(ServiceSummary, frozen=True):
    """A limited resource.

    Attributes:
        acquired: Acquired tokens.
        released: Released tokens.
        exhausted: Times that no token was left.
        wait: Waiting time for acquired tokens.
        held: Time between acquisition and release.
    """

    table: ClassVar = "resources"
    about: ClassVar = Description(
        "Limited resources",
        "resource = name, acquired, released, exhausted, wait.mean, wait.max, held.mean",
    )
    by: ClassVar = "resource"

    acquired: int = of(e.resource.Acquired, pl.col("sequence").len())
    released: int = of(e.resource.Released, pl.col("sequence").len())
    exhausted: int = of(e.resource.Exhausted, pl.col("sequence").len())
    wait: Latency = latency(e.resource.Acquired)
    held: Latency = latency(e.resource.Released)


class Pool(ServiceSummary, frozen=True):
    """A connection pool.

    Attributes:
        capacity: Largest number of connections, size + overflow; ``None`` if the pool's creation is
            not recorded.
        acquired: Successful checkouts.
        failed: Checkouts that failed, and connections that were lost while in use.
        timeouts: Checkouts that timed out.
        active: Connections in use at the end.
        peak_active: Largest number of connections in use.
        mean_active: Time-weighted mean of the connections in use since the pool's creation.
        utilisation: See `analytics.resource_usage`.
        waited: Successful checkouts that had to wait.
        peak_waiting: Largest number of waiting owners; ``None`` in a very large run.
        wait: Waiting time of all successful checkouts, including 0 for those that did not wait.
        held: Time between checkout and return of a connection.
    """

    table: ClassVar = "pools"
    about: ClassVar = Description(
        "Connection pools",
        "pool = name, capacity, acquired, failed, timeouts, active, peak_active, mean_active, "
        "utilisation, waited, peak_waiting, wait.mean, wait.p95, wait.max, held.mean",
        kind="connection_manager",
    )

    capacity: int | None = other(None)
    acquired: int = count(e.connection.ConnectionAcquired)
    failed: int = count(e.connection.ConnectionFailed)
    timeouts: int = count(e.connection.Timeout)
    active: int = other(0)
    peak_active: int = other(0)
    mean_active: float | None = other(None)
    utilisation: Share | None = other(None)
    waited: int = of(e.connection.ConnectionAcquired, (pl.col("duration") > 0).sum())
    peak_waiting: int | None = other(None)
    wait: Latency = latency(e.connection.ConnectionAcquired)
    held: Latency = latency(e.connection.ConnectionReleased)

    @classmethod
    def others(cls, recording: Events, names: list[str]) -> Others:
        """Return the capacity and the levels over time."""
        if not names:
            return {}
        capacity, level = capacities(recording), pl.col("level")
        active = (
            active_connections(recording)
            .group_by("pool_id")
            .agg(active=level.last(), peak_active=level.max())
        )
        peaks = {row["pool_id"]: row for row in active.iter_rows(named=True)}
        return {
            name: {
                "capacity": capacity.get(name),
                "mean_active": usage.get("mean_level"),
                "utilisation": usage.get("utilisation"),
                "peak_waiting": usage.get("max_queue"),
                **peaks.get(name, {}),
            }
            for name, usage in usage_by_name(recording, "pool", names).items()
        }


class Queue(ServiceSummary, frozen=True):
    """A message queue.

    Attributes:
        published: Accepted messages.
        full: Times that a message arrived at a full queue.
        delivered: Deliveries.
        redelivered: Messages returned for another delivery.
        acknowledged: Acknowledged messages.
        dead_lettered: Messages moved to a dead-letter queue.
        dropped: Messages discarded.
        redriven: Dead letters returned to their original queue.
        depth: Messages in the queue at the end, if it was empty when the recording began.
        peak_depth: Largest depth right after a message was published.
        age: Time from publication to acknowledgement.
        peak_at: When the depth first was at its peak.
        wait: Time that a message was available before each start of a handler.
    """

    table: ClassVar = "queues"
    about: ClassVar = Description(
        "Message queues",
        "queue = name, published, full, delivered, redelivered, acknowledged, dead_lettered, "
        "dropped, redriven, depth, peak_depth, age.mean, age.p95, age.max, peak_at, wait.mean, "
        "wait.p95, wait.max",
        kind="queue",
    )

    published: int = count(e.queue.Published)
    full: int = count(e.queue.Full)
    delivered: int = count(e.queue.Delivered)
    redelivered: int = count(e.queue.Redelivered)
    acknowledged: int = count(e.queue.Acknowledged)
    dead_lettered: int = count(e.queue.DeadLettered)
    dropped: int = count(e.queue.Dropped)
    redriven: int = count(e.queue.Redriven)
    depth: int = derived(
        lambda published, *ended: max(0, published - sum(ended)),
        *("published", "acknowledged", "dead_lettered", "dropped", "redriven"),
    )
    peak_depth: int = of(e.queue.Published, pl.col("depth").max())
    age: Latency = latency(e.queue.Acknowledged, "age")
    peak_at: Time | None = of(
        e.queue.Published, pl.col("time").get(pl.col("depth").arg_max()), None
    )
    wait: Latency = other(Latency())

    @classmethod
    def others(cls, recording: Events, names: list[str]) -> Others:
        """Return the waits."""
        has_deliveries = e.queue.Delivered.event_name in recording.counts
        waits = latencies(handler_starts(recording), "service_id", "wait") if has_deliveries else {}
        return {name: {"wait": waits.get(name, Latency())} for name in names}

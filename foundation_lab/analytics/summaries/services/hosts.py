"""Summaries of backends, and of the services that balance, scale or restart them."""

from __future__ import annotations

import math
from typing import ClassVar

import polars as pl

from foundation_lab.analytics.results.description import Description, Seconds, Share, shares_text
from foundation_lab.analytics.streams.latency import Latency
from foundation_lab.analytics.summaries.fields import (
    Others,
    ServiceSummary,
    count,
    latency,
    of,
    other,
    shares,
)
from foundation_lab.analytics.summaries.usage import usage_by_name
from foundation_lab.analytics.utilisation.reading import period_of
from foundation_lab.recording.events import Events
from foundation_lab.telemetry import events as e

MAX_EVENTS_OF_CALLS = 2_000_000
"""Above this number of events, summaries and reports do without the tree of calls, for speed."""


class Backend(ServiceSummary, frozen=True):
    """A backend.

    Attributes:
        served: Processed requests, successful or not.
        failed: Processed requests that failed.
        rejected: Rejected requests.
        abandoned: Requests abandoned by their callers.
        busy_seconds: Total service time, also that of requests that were abandoned or have not
            ended. ``None`` if the recording lacks such requests.
        mean_busy: Mean number of busy slots: `busy_seconds` per second of the recording.
        concurrency: Number of slots; ``None`` if it is unknown.
        utilisation: See `analytics.resource_usage`; ``None`` if unknown.
        wait: Time in the queue of processed requests.
        service_time: Service time of processed requests.
    """

    table: ClassVar = "backends"
    about: ClassVar = Description(
        "Backends",
        "backend = name, served, failed, rejected, abandoned, concurrency, mean_busy, utilisation, "
        "wait.mean, wait.p95, service_time.mean, service_time.p95",
        kind="backend",
        note="Busy time includes work on requests that the caller later abandoned.",
    )

    served: int = count(e.backend.Served)
    failed: int = of(e.backend.Served, (pl.col("outcome") != "ok").sum())
    rejected: int = count(e.backend.Rejected)
    abandoned: int = count(e.backend.Abandoned)
    busy_seconds: Seconds | None = other(0.0)
    mean_busy: float | None = other(None)
    concurrency: int | None = other(None)
    utilisation: Share | None = other(None)
    wait: Latency = latency(e.backend.Served, "wait")
    service_time: Latency = latency(e.backend.Served, "service_time")

    @classmethod
    def others(cls, recording: Events, names: list[str]) -> Others:
        """Return the use of the slots."""
        return _use_of_slots(recording, "backend", names)


def _use_of_slots(recording: Events, kind: str, names: list[str]) -> Others:
    """Return the figures of `resource_usage` for some services, by the names of their fields."""
    (first, last), found = period_of(recording), {}
    for name, usage in usage_by_name(recording, kind, names).items():
        capacity, busy = usage.get("capacity"), usage.get("busy_seconds")
        found[name] = {
            "concurrency": math.ceil(capacity) if capacity else None,
            "busy_seconds": busy,
            "mean_busy": busy / (last - first) if busy is not None and last > first else None,
            "utilisation": usage.get("utilisation"),
        }
    return found


class EventLoop(ServiceSummary, frozen=True):
    """An event loop.

    Attributes:
        served: Processed requests, successful or not.
        failed: Processed requests that failed.
        rejected: Rejected requests.
        abandoned: Requests abandoned by their callers.
        lagged: CPU bursts that started later than the loop's threshold allows.
        mean_busy: Mean number of busy threads, also with requests that were abandoned.
        cpu: CPU time per processed request.
        io: Time per request spent waiting for other services.
        lag: Time per request spent ready, waiting for the loop.
    """

    table: ClassVar = "event_loops"
    about: ClassVar = Description(
        "Event loops",
        "event loop = name, served, failed, rejected, abandoned, lagged, mean_busy, lag.mean, "
        "lag.p95, lag.max, cpu.mean, io.mean",
        kind="event_loop",
    )

    served: int = count(e.event_loop.Served)
    failed: int = of(e.event_loop.Served, (pl.col("outcome") != "ok").sum())
    rejected: int = count(e.event_loop.Rejected)
    abandoned: int = count(e.event_loop.Abandoned)
    lagged: int = count(e.event_loop.Lagged)
    mean_busy: float | None = other(None)
    cpu: Latency = latency(e.event_loop.Served, "cpu")
    io: Latency = latency(e.event_loop.Served, "io")
    lag: Latency = latency(e.event_loop.Served, "lag")

    @classmethod
    def others(cls, recording: Events, names: list[str]) -> Others:
        """Return the use of the threads."""
        return _use_of_slots(recording, "event_loop", names)


class Server(ServiceSummary, frozen=True):
    """A server.

    Attributes:
        requests: Requests that have ended.
        failed: Those that failed, were rejected or were cancelled.
        workers: The largest number of workers; ``None`` without a limit.
        mean_busy: Mean number of busy workers.
        utilisation: See `analytics.resource_usage`.
        wait: Time in the queue.
        duration: Time from sending or publishing a request to its end.
        all_busy, own_work, waits_for, waiting, finding: See `analytics.worker_pools`; ``None`` in a
            recording of more than `MAX_EVENTS_OF_CALLS` events.
    """

    table: ClassVar = "servers"
    about: ClassVar = Description(
        "Servers",
        "server = name, requests, failed, workers, utilisation, time saturated = all_busy, "
        "wait.mean, wait.p99, duration.p99, self time = own_work, waiting, "
        "waiting for = waits_for",
        kind="server",
        note=(
            "Self time and waiting are fractions of the time when all workers were busy or, if "
            "that never happened, of total busy time."
        ),
    )

    requests: int = count(e.server.Finished)
    failed: int = of(e.server.Finished, (pl.col("outcome") != "ok").sum())
    workers: int | None = of(e.server.Finished, pl.col("workers").replace(0, None).max(), None)
    mean_busy: float | None = other(None)
    utilisation: Share | None = other(None)
    wait: Latency = latency(e.server.Finished, "wait")
    all_busy: Seconds | None = other(None)
    own_work: Share | None = other(None)
    waits_for: str | None = other(None)
    waiting: Share | None = other(None)
    finding: str | None = other(None)
    duration: Latency = latency(e.server.Finished, "duration")

    @classmethod
    def others(cls, recording: Events, names: list[str]) -> Others:
        """Return how busy the workers of each server were, and where they waited."""
        found: Others = {}
        if names and len(recording) <= MAX_EVENTS_OF_CALLS:
            from foundation_lab.analytics import worker_pools  # noqa: PLC0415  (slow to import)

            found = {row["service"]: row for row in worker_pools(recording).iter_rows(named=True)}
        for name, use in _use_of_slots(recording, "server", names).items():
            found.setdefault(name, {}).update(use)
        return found


class Balancer(ServiceSummary, frozen=True):
    """A load balancer.

    Attributes:
        picked: Requests sent to a host.
        rejected: Rejected requests.
        ejected: Number of ejections of a host from the rotation.
        panics: Times that too many hosts were ejected, so that all were used again.
        hosts: Fraction of the requests per host, in order of the first request.
    """

    table: ClassVar = "balancers"
    about: ClassVar = Description(
        "Load balancers",
        "balancer = name, picked, rejected, ejected, panics, hosts = share_by_host",
        kind="load_balancer",
    )

    picked: int = count(e.load_balancer.Picked)
    rejected: int = count(e.load_balancer.Rejected)
    ejected: int = count(e.load_balancer.Ejected)
    panics: int = of(e.load_balancer.PanicChanged, pl.col("panic").sum())
    hosts: dict[str, Share] = shares("host", e.load_balancer.Picked)

    @property
    def share_by_host(self) -> str | None:
        """The shares as text."""
        return shares_text(self.hosts)


class Autoscaler(ServiceSummary, frozen=True):
    """An autoscaler.

    Attributes:
        decisions: Number of evaluations of its metric.
        scaled_up: Number of decisions to add replicas.
        scaled_down: Number of decisions to remove replicas.
        fewest: Smallest desired number of replicas.
        mean: Mean desired number of replicas over all evaluations.
        most: Largest desired number of replicas.
        last: Desired number of replicas at the end.
        metric: Mean of its metric.
    """

    table: ClassVar = "autoscalers"
    about: ClassVar = Description(
        "Autoscalers",
        "autoscaler = name, decisions, scaled_up, scaled_down, min replicas = fewest, mean, "
        "max replicas = most, last, metric",
        kind="autoscaler",
    )

    decisions: int = count(e.autoscaler.Evaluated)
    scaled_up: int = of(e.autoscaler.Scaled, (pl.col("to") > pl.col("from")).sum())
    scaled_down: int = of(e.autoscaler.Scaled, (pl.col("to") <= pl.col("from")).sum())
    fewest: int = of(
        e.autoscaler.Evaluated,
        pl.min_horizontal(pl.col("replicas").min(), pl.col("desired").last()),
    )
    mean: float = of(e.autoscaler.Evaluated, pl.col("replicas").mean())
    most: int = of(
        e.autoscaler.Evaluated,
        pl.max_horizontal(pl.col("replicas").max(), pl.col("desired").last()),
    )
    last: int = of(e.autoscaler.Evaluated, pl.col("desired").last())
    metric: float = of(e.autoscaler.Evaluated, pl.col("metric").cum_sum().last() / pl.len())


class Supervisor(ServiceSummary, frozen=True):
    """A supervisor.

    Attributes:
        exits: Children that exited without being stopped by the supervisor.
        restarts: Decisions to restart a child.
        failed: Children that failed to start.
        forced: Children that were killed because they did not stop in time.
        gave_up: Times that the limit of restarts was exceeded.
    """

    table: ClassVar = "supervisors"
    about: ClassVar = Description(
        "Supervisors",
        "supervisor = name, exits, restarts, failed, forced, gave_up",
        kind="supervisor",
    )

    exits: int = count(e.supervisor.ChildExited)
    restarts: int = count(e.supervisor.ChildRestarting)
    failed: int = count(e.supervisor.StartFailed)
    forced: int = of(e.supervisor.ChildTerminated, pl.col("forced").sum())
    gave_up: int = count(e.supervisor.GaveUp)

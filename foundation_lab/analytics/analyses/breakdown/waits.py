"""Finds the intervals in which a call waited, although it was not at a gate or in a queue.

For the waits of messages between agents, see `tree` and `exchanges`.
"""

from __future__ import annotations

import json
import math
from typing import TYPE_CHECKING, Final

import numpy as np
import polars as pl

from foundation_lab.analytics.analyses.breakdown.worker_waits import passed_to_jobs
from foundation_lab.analytics.utilisation.history import Capacities, Integral, Steps, UsageHistory
from foundation_lab.analytics.utilisation.reading import Usage
from foundation_lab.recording.cache.remembered import once_per_run
from foundation_lab.recording.calls import backoffs
from foundation_lab.recording.calls.relays.cache_loads import has_shared_loads, joined_loads
from foundation_lab.recording.work.journeys.parts import with_origins
from foundation_lab.stream_metrics.items import ROUNDING
from foundation_lab.telemetry import events as e
from foundation_lab.telemetry.fault_kinds import traits_of
from foundation_lab.telemetry.resource_facts import HOLDING

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.recording.events import Events
    from foundation_lab.telemetry.event import Event

IN_CALL: Final = "call"
IN_FAILED_CALL: Final = "failed call"
"""The values of `only_in`, for waits that count only in a call to their own stage."""

_SCHEMA: Final = {
    "event": pl.Int64,
    "stage": pl.String,
    "start": pl.Float64,
    "time": pl.Float64,
    "only_in": pl.String,
    "held_by": pl.String,
}

_TIME, _DURATION = pl.col("time"), pl.col("duration")


@once_per_run
def waits_of(recording: Events) -> pl.DataFrame:
    """Return each wait's `stage`, `start`, end `time`, associated `event`, `origin` and `only_in`.

    When a session waits for its agents, `stage` is null and the wait is attributed to the session.
    A wait that lasts as long as its call has an infinite `time`. For `held_by`, see `worker_waits`.
    """
    history = Usage.of(recording).history
    sources: dict[type[Event], Callable[[Events], pl.DataFrame]] = {
        e.rate_limiter.Started: _for_permits,
        e.retry.Backoff: backoffs.of_retries,
        e.coordination.Waited: _for_agents,
        e.event_loop.Served: _for_threads,
        e.server.Computed: _for_cores,
        e.cache.Miss: _for_shared_loads,
        e.hedge.Won: hedge_delays,
        e.network_link.Lost: _for_lost_packets,
        e.fault.Struck: _in_faults,
        e.model.Call: backoffs.of_model_calls,
        e.simpy.ResourceChanged: _for_simpy_resources,
    }
    waits = [
        pl.DataFrame(schema=_SCHEMA),
        _for_slots(recording, history),
        _for_shared_slots(history),
        *(
            find(recording)
            for event, find in sources.items()
            if event.event_name in recording.counts
        ),
    ]
    rows = pl.concat(waits, how="diagonal_relaxed").select(*_SCHEMA).filter(pl.col("start") < _TIME)
    rows = pl.concat([rows, passed_to_jobs(recording, history, rows)], how="vertical_relaxed")
    return with_origins(recording, rows, "event")


def hedge_delays(recording: Events) -> pl.DataFrame:
    """Return the time before the winning attempt of each hedge, since the start or a failure."""
    call = ["correlation_id", "service_id"]
    won = recording.frame(e.hedge.Won, ["sequence", "time", "duration", "attempt", *call])
    starts = recording.frame(e.hedge.Started, ["sequence", "time", "attempt", *call])
    failures = recording.frame(e.hedge.Failed, ["sequence", "time", *call])
    return (
        won.filter(pl.col("attempt") > 1)
        .join_asof(
            starts.select("sequence", "attempt", *call, opened="sequence", sent="time"),
            on="sequence",
            by=[*call, "attempt"],
            check_sortedness=False,
        )
        .drop_nulls("opened")
        .sort("opened")
        .join_asof(
            failures.select(*call, opened="sequence", failed="time"),
            on="opened",
            by=call,
            check_sortedness=False,
        )
        .select(
            event="sequence",
            stage="service_id",
            start=pl.max_horizontal(_TIME - _DURATION, "failed"),
            time="sent",
        )
    )


# -- Capacity --------------------------------------------------------------------------------------


def _for_slots(recording: Events, history: UsageHistory) -> pl.DataFrame:
    spans = history.spans.take((history.spans.phase != HOLDING) & (history.spans.length > 0))
    services = pl.Series([resource.service for resource in history.resources], dtype=pl.String)
    # The spans of an event loop do not identify their call, so `_for_threads` is used if possible.
    only_in = [IN_FAILED_CALL if each.kind == "event_loop" else None for each in history.resources]
    return pl.DataFrame(
        {
            "event": spans.event.clip(-1, len(recording)),
            "stage": services[spans.resource],
            "start": spans.start,
            "time": spans.end,
            "only_in": pl.Series(only_in, dtype=pl.String)[spans.resource],
        }
    )


def _for_threads(recording: Events) -> pl.DataFrame:
    """Return the lag of each request to an event loop, as one wait at its start."""
    columns = ["sequence", "service_id", "time", "duration", "lag"]
    start = _TIME - _DURATION
    return recording.frame(e.event_loop.Served, columns).select(
        event="sequence", stage="service_id", start=start, time=start + pl.col("lag")
    )


def _for_cores(recording: Events) -> pl.DataFrame:
    """Return by how much each work step of a server took longer than on a core of its own."""
    columns = ["sequence", "service_id", "time", "duration", "work"]
    return (
        recording.frame(e.server.Computed, columns)
        .filter(pl.col("work") + ROUNDING < _DURATION)
        .select(
            event="sequence",
            stage="service_id",
            start=_TIME - _DURATION,
            time=_TIME - pl.col("work"),
        )
    )


def _for_shared_slots(history: UsageHistory) -> pl.DataFrame:
    """Return the time that each request to a `ProcessorSharing` backend lost to the others."""
    is_shared = [each.is_shared and each.kind == "backend" for each in history.resources]
    if not any(is_shared):
        return pl.DataFrame(schema=_SCHEMA)
    spans, steps = history.spans, history.steps
    holds = spans.take((spans.phase == HOLDING) & np.array(is_shared)[spans.resource])
    # With 4 requests on 1 core, each runs for a quarter of the time, and waits for three quarters.
    load = Steps.of(holds, Capacities(steps.resource, steps.time, steps.capacity))
    idle = np.nan_to_num(1 - load.capacity / load.level.clip(min=1)).clip(min=0) * (load.level > 0)
    ended = holds.take(np.isfinite(holds.end))
    lost = Integral(load, idle, load.time.min(), ended.end.max(initial=load.time.min())).between(
        ended.resource, ended.start, ended.end
    )
    services = pl.Series([resource.service for resource in history.resources], dtype=pl.String)
    columns = {"event": ended.event, "stage": services[ended.resource], "start": ended.start}
    return pl.DataFrame(columns | {"time": ended.start + lost}).filter(lost > ROUNDING)


def _for_simpy_resources(recording: Events) -> pl.DataFrame:
    """Return the waits of a request's own code for a SimPy resource, store or container."""
    columns = ["sequence", "time", "resource", "change", "request"]
    changes = recording.frame(e.simpy.ResourceChanged, columns)
    ends = changes.filter(pl.col("change").is_in(["granted", "withdrawn"]))
    return (
        changes.filter(change="requested")
        .select("request", event="sequence", stage="resource", start="time")
        .join(
            ends["request", "time"].unique("request", keep="last"), "request", maintain_order="left"
        )
        .drop("request")
    )


def _for_permits(recording: Events) -> pl.DataFrame:
    """Return the time from the start of each call to a rate limiter until its next event."""
    starts = recording.frame(e.rate_limiter.Started, ["sequence", "service_id", "time"])
    ends = pl.concat(
        recording.frame(event, ["cause", "time"])
        for event in (e.rate_limiter.Allowed, e.rate_limiter.Denied, e.rate_limiter.Finished)
    )
    return starts.select(event="sequence", stage="service_id", start="time").join(
        ends, left_on="event", right_on="cause", maintain_order="left"
    )


def _for_agents(recording: Events) -> pl.DataFrame:
    waits = recording.frame(e.coordination.Waited, ["sequence", "time", "duration"])
    return waits.select(event="sequence", start=_TIME - _DURATION, time=_TIME)


def _for_shared_loads(recording: Events) -> pl.DataFrame:
    """Return the time that calls of a cache waited for a load by another call."""
    if not has_shared_loads(recording):
        return pl.DataFrame(schema=_SCHEMA)
    return joined_loads(recording).select(
        "start", event="sequence", stage="service_id", time=pl.coalesce("took_over", "time")
    )


# -- Failures --------------------------------------------------------------------------------------


def _for_lost_packets(recording: Events) -> pl.DataFrame:
    return recording.frame(e.network_link.Lost, ["sequence", "service_id", "time"]).select(
        event="sequence",
        stage="service_id",
        start="time",
        time=math.inf,
        only_in=pl.lit(IN_FAILED_CALL),
    )


def _in_faults(recording: Events) -> pl.DataFrame:
    """Return the time for which a fault stopped a call: it hung, was paused, or was lost."""
    injected = recording.frame(e.fault.Injected, ["fault_id", "kind", "parameters"])
    resuming = [
        fault_id
        for fault_id, kind, parameters in injected.iter_rows()
        if not traits_of(kind).loses_calls or json.loads(parameters).get("release", kind == "hang")
    ]
    strikes = recording.frame(e.fault.Struck, ["sequence", "service", "time", "fault_id", "kind"])
    stopping = [kind for kind in strikes["kind"].unique() if traits_of(kind).stops_calls]
    resumes = pl.col("fault_id").is_in(resuming)
    cleared = recording.frame(e.fault.Cleared, ["fault_id", "time"]).filter(resumes)
    return (
        strikes.filter(pl.col("kind").is_in(stopping))
        .rename({"time": "start"})
        .join(cleared, on="fault_id", how="left", maintain_order="left")
        .select(
            "start",
            _TIME.fill_null(math.inf),
            event="sequence",
            stage="service",
            only_in=pl.when(resumes).then(pl.lit(IN_CALL)).otherwise(pl.lit(IN_FAILED_CALL)),
        )
    )

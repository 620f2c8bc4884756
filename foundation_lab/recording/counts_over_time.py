"""Spans between two events, and the number of connections, owners and sessions over time."""

from __future__ import annotations

from typing import TYPE_CHECKING

import numpy as np
import polars as pl

from foundation_lab.recording.faults.periods import fault_spans, paired
from foundation_lab.telemetry import events
from foundation_lab.telemetry.event import SUBJECT_FIELDS, catalogue
from foundation_lab.telemetry.pattern import StoredName

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.recording.events import Events
    from foundation_lab.telemetry.event import Event

ALERT_NAME = (
    pl.when(pl.col("key") == "").then("rule").otherwise(pl.format("{} [{}]", "rule", "key"))
).alias("name")
"""The name of an alert in a chart, such as ``slow [db]``."""


def merge_spans(spans: pl.DataFrame, by: Sequence[str], gap: float = 0.0) -> pl.DataFrame:
    """Merge spans of the same kind that overlap or are at most `gap` seconds apart.

    Args:
        spans: `start`, `end` and the columns `by`.
        by: The columns that identify a kind.
        gap: Largest gap in seconds.

    Returns:
        The columns `by`, then start, end, duration and `parts` (number of merged spans), sorted by
        start.
    """
    duration = (pl.col("end") - pl.col("start")).alias("duration")
    if len(spans) <= 1:  # as in most runs of a sweep; the queries would take milliseconds
        return spans.select(*by, "start", "end", duration, parts=pl.lit(1, pl.get_index_type()))
    far = pl.col("end").cum_max().shift(1).over(by)
    return (
        spans.sort("start", maintain_order=True)
        .with_columns(first=(pl.col("start") > far + gap).fill_null(value=True))
        .with_columns(number=pl.col("first").cum_sum().over(by))
        .group_by(*by, "number", maintain_order=True)
        .agg(pl.col("start").first(), pl.col("end").max(), parts=pl.len())
        .sort("start", maintain_order=True)
        .select(*by, "start", "end", duration, "parts")
    )


def alert_spans(recording: Events) -> pl.DataFrame:
    """Return the spans of firing alerts.

    Returns:
        rule, alert_id, key, severity, value, then start, end, duration and open as in `paired`.
    """
    return paired(
        recording.frame(
            events.alert.Firing, ["time", "rule", "alert_id", "key", "severity", "value"]
        ),
        recording.frame(events.alert.Resolved, ["time", "rule", "alert_id", "key"]),
        ["rule", "alert_id", "key"],
        recording._extent[1],
    )


def down_spans(recording: Events) -> pl.DataFrame:
    """Return the spans in which services were stopped or had an outage; spans may overlap.

    Returns:
        service, kind, then start, end, duration and open as in `paired`.
    """
    key = ["service", "kind"]
    stopped = paired(
        recording.frame(events.service.Stopped, ["time", *key]),
        recording.frame(events.service.Restarted, ["time", *key]),
        key,
        recording._extent[1],
    )
    kinds = recording.frame(events.service.Started, key).unique(maintain_order=True)
    # A fault names its service without the kind; a breaker may have the name of its backend.
    is_backend = pl.col("kind") == "backend"
    targets = kinds.filter(is_backend | ~is_backend.any().over("service"))
    outages = fault_spans(recording).filter(kind="outage").drop("kind")
    outages = outages.join(targets, on="service", maintain_order="left")
    return pl.concat([stopped, outages.select(stopped.columns)])


def has_breakers(recording: Events) -> bool:
    """Return whether `breaker_spans` has any rows, which is much quicker to find out."""
    service = events.service
    return events.circuit_breaker.StateChange.event_name in recording.counts or any(
        "circuit_breaker" in recording.frame(event, ["kind"])["kind"].to_list()
        for event in (service.Started, service.Stopped, service.Restarted)
    )


def breaker_spans(recording: Events) -> pl.DataFrame:
    """Return the states of circuit breakers: service, state, start, end, duration.

    A breaker's first span starts with its start event, or with the recording if there is none. Its
    state is the one that the first change leaves, or ``closed`` without changes. The state is
    ``down`` while the service is down, and ``closed`` after a restart. A duration may be 0.
    """
    begin, until = recording._extent
    changes = recording.frame(
        events.circuit_breaker.StateChange, ["sequence", "time", "service_id", "from", "to"]
    )
    first = changes.group_by("service_id", maintain_order=True).agg(pl.col("from").first())
    started = _of_breakers(recording, events.service.Started)
    breakers = (
        started.group_by("service", maintain_order=True)
        .agg(pl.col("time").first())
        .join(
            first.rename({"service_id": "service"}),
            on="service",
            how="full",
            coalesce=True,
            maintain_order="left_right",
        )
    )
    begun = breakers.select(
        pl.lit(-1, dtype=pl.Int64).alias("sequence"),
        pl.col("time").fill_null(begin),
        "service",
        pl.col("from").fill_null("closed").alias("state"),
    )
    moves = [
        begun,
        changes.select(
            "sequence", "time", pl.col("service_id").alias("service"), pl.col("to").alias("state")
        ),
        _state_changes(recording, events.service.Stopped, "down"),
        _state_changes(recording, events.service.Restarted, "closed"),
    ]
    end = pl.col("time").shift(-1).over("service").fill_null(until)
    return (
        pl.concat(moves)
        .sort("sequence", maintain_order=True)
        .with_columns(start=pl.col("time"), end=end)
        .select("service", "state", "start", "end", duration=pl.col("end") - pl.col("start"))
    )


def _of_breakers(recording: Events, event: type) -> pl.DataFrame:
    rows = recording.frame(event, ["sequence", "time", "service", "kind"])
    return rows.filter(pl.col("kind") == "circuit_breaker")


def _state_changes(recording: Events, event: type, state: str) -> pl.DataFrame:
    return _of_breakers(recording, event).select(
        "sequence", "time", "service", pl.lit(state).alias("state")
    )


def with_service(recording: Events, event: str, columns: list[str]) -> pl.DataFrame:
    """Return `service`, which names the emitter, and some columns of an event."""
    schema = recording.schema(event)
    subject = next((name for name in SUBJECT_FIELDS if name in schema), None)
    if subject is not None and event in catalogue:
        return recording.frame(StoredName(event), [subject, *columns]).rename({subject: "service"})
    spine = recording.batches(columns=["event", "service"])
    emitters = pl.concat(batch.filter(event=event)["service"] for batch in spine)
    return recording.frame(StoredName(event), columns).select(emitters, *columns)


# -- Numbers of events -----------------------------------------------------------------------------


class EmitterCounts:
    """The number of events of a recording by emitter and event name."""

    def __init__(self, recording: Events) -> None:
        self._counts: dict[str, dict[str, int]] = {}
        self._emitters: dict[str, set[str]] = {}
        for service, event, count in recording._tally():
            self._emitters.setdefault(event, set()).add(service)
            counts = self._counts.setdefault(service, {})
            counts[event] = counts.get(event, 0) + count

    def count(self, subject: str, *events: type[Event]) -> int:
        """Return the number of events of the given classes from one emitter."""
        counts = self._counts.get(subject, {})
        return sum(counts.get(event.event_name, 0) for event in events)

    def events(self, subject: str) -> dict[str, int]:
        """Return the number of events from one emitter by event name, sorted by name."""
        return dict(sorted(self._counts.get(subject, {}).items()))

    def subjects(self, family: str) -> list[str]:
        """Return the emitters of ``foundation.<family>.*`` events, in order of the first event."""
        prefix = f"foundation.{family}."
        events = [event for event in self._emitters if event.startswith(prefix)]
        emitters = {subject for event in events for subject in self._emitters[event]}
        return [subject for subject in self._counts if subject in emitters]


# -- Step functions over time ----------------------------------------------------------------------


def active_connections(recording: Events) -> pl.DataFrame:
    """Return the number of connections in use of each pool, after each change.

    It is reset to 0 when a pool stops or is created again.

    Returns:
        pool_id, time (s), level; sorted by pool and time.
    """
    c = events.connection
    stopped = recording.frame(events.service.Stopped, ["sequence", "time", "service", "kind"])
    stopped = stopped.filter(pl.col("kind") == "connection_manager")
    created, acquired, released = (
        recording.frame(event, ["sequence", "time", "pool_id"])
        for event in (c.PoolCreated, c.ConnectionAcquired, c.ConnectionReleased)
    )
    steps = [
        _steps(created, 0, resets=True),
        _steps(stopped.rename({"service": "pool_id"}), 0, resets=True),
        _steps(acquired, 1),
        _steps(released, -1),
    ]
    life = pl.col("resets").cum_sum().over("pool_id").alias("life")
    return (
        pl.concat(steps)
        .sort("sequence")
        .with_columns(life)
        .select("pool_id", "time", level=pl.col("step").cum_sum().over("pool_id", "life"))
        .sort("pool_id", maintain_order=True)
    )


def capacities(recording: Events) -> dict[str, int]:
    """Return the largest number of connections of each pool: `size` + `max_overflow`."""
    columns = ["pool_id", "size", "max_overflow"]
    created = recording.frame(events.connection.PoolCreated, columns)
    return {pool: size + overflow for pool, size, overflow in created.iter_rows()}


def time_average(levels: pl.DataFrame, until: float) -> float | None:
    """Return the time-weighted average of a step function from its first step to `until`.

    Args:
        levels: `time` (s) and `level`, sorted by time; a level lasts until the next row.
        until: The end of the last level, in virtual seconds.

    Returns:
        The average; ``None`` if the duration is 0.

    >>> time_average(pl.DataFrame({"time": [0.0, 2.0, 6.0], "level": [0, 3, 1]}), until=8.0)
    1.75
    """
    if levels.is_empty():
        return None
    times = levels["time"].to_numpy().clip(max=until)
    areas = pl.Series(np.diff(times, append=until) * levels["level"].to_numpy())
    passed = until - float(times[0])
    return float(areas.sum()) / passed if passed > 0 else None


def _steps(frame: pl.DataFrame, step: int, *, resets: bool = False) -> pl.DataFrame:
    return frame.select(
        "sequence",
        "time",
        "pool_id",
        pl.lit(step, dtype=pl.Int64).alias("step"),
        pl.lit(int(resets), dtype=pl.Int64).alias("resets"),
    )

"""Infers from events the `ResourceFacts` that older recordings lack: up to 0.4.0, all of them."""

from __future__ import annotations

import math
from array import array
from collections import defaultdict
from collections.abc import Iterator

import polars as pl

from foundation_lab.analytics.utilisation.history import UsedResource
from foundation_lab.analytics.utilisation.sources import SOURCES
from foundation_lab.recording.events import Events
from foundation_lab.telemetry import events as e
from foundation_lab.telemetry.resource_facts import (
    BUFFERED,
    GRANTED,
    HOLDING,
    NO_EVENT,
    Membership,
    ResourceFacts,
    with_memberships,
)

Key = tuple[str, str]
"""The kind of a resource, and the name of its service."""


def resources_in_events(recording: Events) -> tuple[ResourceFacts, ...]:
    """Return the resources that granted a slot, with what events and the scenario say of them."""
    recorded = recording.counts
    if recording.facts.files:
        return ()
    capacities: dict[Key, list[float]] = {}
    for source in SOURCES:
        is_recorded = source.event.event_name in recorded
        if is_recorded and source.phase == GRANTED and source.event is not e.server.Computed:
            names = source.names(recording.frame(source.event, source.emitter)).unique(
                maintain_order=True
            )
            capacities |= {(source.kinds, name): [] for name in names}
    for key, time, capacity in _capacities(recording):
        capacities.setdefault(key, []).extend((time, capacity))
    holds: dict[Key, list[float]] = defaultdict(list)
    for key, start, end in _holds_without_release(recording):
        holds[key] += HOLDING, start, end, NO_EVENT
    return tuple(
        ResourceFacts(
            *key,
            since=changes[0] if changes else recording.horizon[0],
            capacities=array("d", changes).tobytes(),
            spans=array("d", holds[key]).tobytes(),
            is_complete=False,
        )
        for key, changes in capacities.items()
    )


def with_replicas(
    stated: tuple[ResourceFacts, ...], recording: Events
) -> tuple[ResourceFacts, ...]:
    """Add the membership of replicas, which recordings up to 0.10.0 have only in events."""
    has_replicas = e.replica.Started.event_name in recording.counts
    if not has_replicas or any(each.replica_set for each in stated):
        return stated
    started = recording.frame(e.replica.Started, ["replica", "service_id"])
    removals = dict(recording.frame(e.replica.Stopped, ["replica", "time"]).iter_rows())
    members = {name: Membership(owner, removals.get(name)) for name, owner in started.iter_rows()}
    return with_memberships(stated, members, recording.facts.until)


def with_losses(resources: list[UsedResource], recording: Events) -> list[UsedResource]:
    """Mark the resources whose figures rest on missing spans, such as of abandoned requests."""
    if all(each.is_complete for each in resources):
        return resources
    abandoned = recording.frame(e.backend.Abandoned, ["service_id"]).to_series().unique()
    lost = {("backend", name) for name in abandoned}
    lost |= {
        (each.kind, each.name)
        for each in recording.facts.resources
        if not each.has_events or each.counts[BUFFERED]
    }
    return [
        each._replace(lost="all")
        if (each.kind, each.service) in lost and not each.is_complete
        else each
        for each in resources
    ]


def _capacities(recording: Events) -> Iterator[tuple[Key, float, float]]:
    """Yield each resource with a time, and its capacity from then on."""
    services = (recording.facts.scenario or {}).get("services")
    for name, options in services.items() if isinstance(services, dict) else ():
        kind = options.get("kind", "backend") if isinstance(options, dict) else None
        if option := {"backend": "concurrency", "bulkhead": "max_concurrent"}.get(str(kind)):
            slots = options.get(option)
            if isinstance(slots, int) and slots > 0:
                yield (str(kind), name), recording.horizon[0], slots
    for event in (e.connection.PoolCreated, e.connection.Resized):
        sizes = recording.frame(event, ["pool_id", "time", "size", "max_overflow"])
        for name, time, size, overflow in sizes.iter_rows():
            yield ("pool", name), time, size + overflow
    if e.server.Finished.event_name in recording.counts:
        before = pl.col("workers").shift().over("service_id")
        since = pl.when(before.is_null()).then(recording.horizon[0]).otherwise("time")
        served = recording.frame(e.server.Finished, ["service_id", "time", "workers"])
        changes = served.with_columns(time=since).filter(before.ne_missing(pl.col("workers")))
        for name, time, workers in changes.iter_rows():
            yield ("server", name), time, workers or math.inf


def _holds_without_release(recording: Events) -> Iterator[tuple[Key, float, float]]:
    """Yield the holds that lasted to the end of the run, or until their pool went down."""
    for kind, subject, grant, release in (
        ("pool", "pool_id", e.connection.ConnectionAcquired, e.connection.ConnectionReleased),
        ("bulkhead", "service_id", e.bulkhead.Permitted, e.bulkhead.Finished),
    ):
        if grant.event_name not in recording.counts:
            continue
        keys = [subject, "time"]
        grants = recording.frame(grant, keys).group_by(keys).agg(granted=pl.len()).sort(keys[::-1])
        starts = recording.frame(release, [*keys, "duration"]).select(
            subject, start=pl.col("time") - pl.col("duration")
        )
        matched = starts.sort("start").join_asof(
            grants,
            left_on="start",
            right_on="time",
            by=subject,
            strategy="nearest",
            check_sortedness=False,
        )
        released = matched.group_by(keys).agg(released=pl.len())
        counts = grants.join(released, on=keys, how="left", maintain_order="left").fill_null(0)
        stopped = recording.frame(e.service.Stopped, ["service", "kind", "time"])
        stops = stopped.filter(kind="connection_manager").rows() if kind == "pool" else []
        for name, start, taken, returned in counts.filter(
            pl.col("granted") > pl.col("released")
        ).rows():
            ends = (time for service, _, time in stops if service == name and time > start)
            yield from [((kind, name), start, next(ends, math.inf))] * (taken - returned)

"""The tracks of resources, and of the other components whose capacity or state changes."""

from __future__ import annotations

import math
from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final

import numpy as np
import polars as pl

from foundation_lab.analytics.overview.kinds import (
    BALANCER,
    BREAKER,
    CACHE,
    RATE_LIMITER,
    REPLICA_SET,
    RESOURCE,
)
from foundation_lab.analytics.overview.levels import Level, capacities
from foundation_lab.analytics.overview.tracks import Track
from foundation_lab.analytics.series.grid import Grid
from foundation_lab.analytics.utilisation.history import WITHOUT_SLOTS, ratio
from foundation_lab.analytics.utilisation.reading import Usage
from foundation_lab.analytics.utilisation.resource_usage import between_edges, existing
from foundation_lab.recording.cache.remembered import remembered
from foundation_lab.recording.counts_over_time import breaker_spans, has_breakers
from foundation_lab.recording.excerpt import whole_run
from foundation_lab.telemetry import events

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Mapping, Sequence

    from foundation_lab.analytics.overview.limits import Limits
    from foundation_lab.analytics.overview.runs import ShownRun
    from foundation_lab.analytics.stats.floats import Numbers
    from foundation_lab.recording.events import Events

OF_RESOURCES: Final = ("utilisation", "mean_wait", "mean_queue")
OF_STORES: Final = ("mean_item_wait", "mean_level")
"""The further metrics of a SimPy store."""

_ONLY_FOR: Final = {
    "mean_level": WITHOUT_SLOTS,
    "mean_item_wait": ("store",),
    "preempted": ("resource",),
}
"""The figures that only SimPy has, and the kinds of resource that have them."""

_OPEN: Final = ("open", "forced_open")
_UNKNOWN: Final = Level(np.zeros(1), np.full(1, np.nan))


def component_tracks(
    run: Events, edges: Numbers, limits: Limits, *, with_resources: bool
) -> list[Track]:
    """Return the tracks of all but the streams."""
    resources, slots = _resources(run, edges, limits) if with_resources else ([], {})
    whole = whole_run(run)  # a state may have begun before an excerpt
    return [
        *_replica_sets(whole, edges, slots),
        *resources,
        *cache_tracks(whole, edges),
        *_breakers(whole, edges),
        *_balancers(whole, edges),
        *_rate_limiters(whole, edges),
    ]


def without_idle_balancers(runs: Sequence[ShownRun]) -> list[ShownRun]:
    """Remove the balancers that ejected no host in any run or seed. Every replica set has one."""
    balancers = (track for run in runs for track in run.tracks if track.kind == BALANCER)
    active = {track.name for track in balancers if track.totals["max_ejected"] > 0}
    return [
        run._replace(
            tracks=[one for one in run.tracks if one.kind != BALANCER or one.name in active]
        )
        for run in runs
    ]


def _resources(
    run: Events, edges: Numbers, limits: Limits
) -> tuple[list[Track], dict[str, list[Level]]]:
    """Return the resources of `resource_usage`, and the capacities of each set's replicas."""
    usage = replace(Usage.of(run), first=float(edges[0]), last=float(edges[-1]))
    tracks: list[Track] = []
    slots: dict[str, list[Level]] = {}
    if not usage.history.resources:
        return tracks, slots
    # A run's cell, its comparisons and its report mostly have the same windows.
    in_windows = remembered(run, (_resources, edges.tobytes()), lambda: between_edges(usage, edges))
    over_time = in_windows.iter_slices(len(edges) - 1)
    every = zip(usage.rows, over_time, capacities(usage), existing(usage), strict=True)
    for totals, rows, capacity, exists in every:
        if not exists:
            continue
        name, kind = totals["resource"], totals["kind"]
        metrics = OF_RESOURCES + OF_STORES if kind == "store" else OF_RESOURCES
        windows = {metric: rows[metric].to_numpy().tolist() for metric in metrics}
        others = [figure for figure, kinds in _ONLY_FOR.items() if kind not in kinds]
        track = Track(RESOURCE, name, totals, windows, limits.of_resource(name))
        tracks.append(_with_levels(track, edges, capacity=capacity)._replace(inapplicable=others))
        if totals["replica_set"] is not None and name == totals["service"]:  # not its cores
            slots.setdefault(totals["replica_set"], []).append(capacity)
    return tracks, slots


def _replica_sets(
    run: Events, edges: Numbers, slots: Mapping[str, Sequence[Level]]
) -> Iterator[Track]:
    replica = events.replica
    states = {replica.Ready: 1, replica.Started: 0, replica.Draining: 0, replica.Stopped: 0}
    if not _has_any(run, states):
        return
    changes = _by_service(with_values(run, states, "replica"))
    scaled = _by_service(run.frame(replica.Scaled, ["time", "service_id", "from", "to"]))
    started = run.frame(replica.Started, ["service_id", "reason"])
    for name, rows in changes.items():
        since = rows["time"][0]
        times, counts = [since], [len(started.filter(service_id=name, reason="begin"))]
        if name in scaled:
            times += list(scaled[name]["time"].clip(since))
            counts += list(scaled[name]["to"])
        yield _with_levels(
            Track(REPLICA_SET, name, {}, {}),
            edges,
            ready=_members(rows, "replica", since),
            desired=Level(np.array(times), np.array(counts, float)),
            capacity=Level.sum(slots[name], since) if name in slots else _UNKNOWN,
        )


def cache_tracks(run: Events, edges: Numbers) -> Iterator[Track]:
    """Yield the lookups and the hit ratio of each cache that was used."""
    grid, lookups = _grid(edges), {events.cache.Hit: 1, events.cache.Miss: 0}
    if not _has_any(run, lookups):
        return
    for name, rows in _by_service(with_values(run, lookups)).items():
        times = rows["time"].to_numpy()
        counts, hits = grid.sums(times), grid.sums(times, rows["value"].to_numpy())
        ratios = ratio(hits, counts)
        totals = {
            "lookups": int(counts.sum()),
            "hits": int(hits.sum()),
            "hit_ratio": float(ratio(hits.sum(), counts.sum())),
            "min_hit_ratio": float(np.fmin.reduce(ratios)),
        }
        windows = {"hit_ratio": ratios.tolist(), "lookups": ratio(counts, grid.lengths).tolist()}
        yield Track(CACHE, name, totals, windows)


def _breakers(run: Events, edges: Numbers) -> Iterator[Track]:
    if run.facts.files or not has_breakers(run):  # an import has none
        return
    grid, first, last = _grid(edges), float(edges[0]), float(edges[-1])
    rejections = run.frame(events.circuit_breaker.CallRejected, ["time", "service_id"])
    states = breaker_spans(run).filter(pl.col("start") <= last)
    states = states.rename({"service": "service_id"}).with_columns(
        is_open=pl.col("state").is_in(_OPEN), is_half_open=pl.col("state") == "half_open"
    )
    rejections_of = _by_service(rejections)
    for name, rows in _by_service(states).items():
        periods = tuple(
            (max(start, first), min(end, last))
            for start, end, is_open in zip(rows["start"], rows["end"], rows["is_open"], strict=True)
            if is_open and end > first
        )
        rejected = grid.sums(rejections_of.get(name, rejections.clear())["time"].to_numpy())
        totals = {
            "open_periods": periods,
            "times_open": len(periods),
            "time_open": math.fsum(end - start for start, end in periods),
            "rejected": int(rejected.sum()),
        }
        windows = {
            "open": Level.of(rows["start"], rows["is_open"]).means(edges),
            "half_open": Level.of(rows["start"], rows["is_half_open"]).means(edges),
            "rejected": ratio(rejected, grid.lengths),
        }
        yield Track(BREAKER, name, totals, {key: own.tolist() for key, own in windows.items()})


def _balancers(run: Events, edges: Numbers) -> Iterator[Track]:
    """Yield the load balancers, and the outlier detectors that work without one."""
    started = run.frame(events.service.Started, ["service", "kind"])
    names = started.filter(pl.col("kind").is_in(["load_balancer", "outlier_detector"]))["service"]
    if names.is_empty():
        return
    balancer, detector = events.load_balancer, events.outlier_detector
    moves = with_values(run, {balancer.Ejected: 1, balancer.Readmitted: 0}, "host")
    alone = with_values(run, {detector.Ejected: 1, detector.Returned: 0}, "host")
    removals = run.frame(balancer.HostsChanged).filter(change="removed").with_columns(value=0)
    parts = [moves, alone.join(moves, "host", "anti"), removals.select(moves.columns)]
    every = pl.concat(parts, how="vertical_relaxed").sort("sequence")
    for name in dict.fromkeys(names):
        ejected = _members(every.filter(service_id=name), "host", since=run.horizon[0])
        yield _with_levels(Track(BALANCER, name, {}, {}), edges, ejected=ejected)


def _rate_limiters(run: Events, edges: Numbers) -> Iterator[Track]:
    """Yield the client rate limiters that were throttled. Before that, they have no limit."""
    if events.client_rate.Throttled.event_name not in run.counts:
        return
    stops = run.frame(events.service.Stopped).filter(kind="client_rate_limiter")
    changes = [
        run.frame(events.client_rate.Throttled, ["sequence", "time", "service_id", "rate"]),
        run.frame(events.client_rate.Permitted, ["sequence", "time", "service_id", "rate"]),
        stops.select("sequence", "time", service_id="service", rate=math.nan),
    ]
    every = pl.concat(changes, how="vertical_relaxed").sort("sequence")
    for name, rows in _by_service(every).items():
        limit = Level.of(rows["time"], rows["rate"])
        yield _with_levels(Track(RATE_LIMITER, name, {}, {}), edges, rate_limit=limit)


def with_values(run: Events, values: Mapping[Any, int], *columns: str) -> pl.DataFrame:
    """Return `time`, `service_id` and further columns of some events, each with its `value`."""
    wanted = ["sequence", "time", "service_id", *columns]
    frames = (
        run.frame(event, wanted).with_columns(value=pl.lit(value, pl.Int64))
        for event, value in values.items()
    )
    return pl.concat(frames).sort("sequence")


def _has_any(run: Events, classes: Iterable[Any]) -> bool:
    return not run.counts.keys().isdisjoint(each.event_name for each in classes)


def _by_service(rows: pl.DataFrame) -> dict[str, pl.DataFrame]:
    return {own["service_id"][0]: own for own in rows.partition_by("service_id")}


def _members(rows: pl.DataFrame, member: str, since: float) -> Level:
    """Count the members whose latest `value` is 1."""
    change = pl.col("value") - pl.col("value").shift(fill_value=0).over(member)
    counts = rows.select(change.cum_sum()).to_series().to_numpy()
    return Level(np.append(since, rows["time"].to_numpy()), np.append(0.0, counts))


def _grid(edges: Numbers) -> Grid:
    return Grid(edges, float(edges[1] - edges[0]) or 1.0)  # data with one timestamp has no length


def _with_levels(track: Track, edges: Numbers, **levels: Level) -> Track:
    """Add the range and the mean of some levels, and their means in each window."""
    totals, windows = dict(track.totals), dict(track.windows)
    for name, level in levels.items():
        lowest, highest = level.extremes(edges[0], edges[-1])
        mean = float(level.means(edges[[0, -1]])[0]) if highest < math.inf else math.nan
        totals |= {f"min_{name}": lowest, f"mean_{name}": mean, f"max_{name}": highest}
        windows[f"mean_{name}"] = level.means(edges).tolist()
    return track._replace(totals=totals, windows=windows)

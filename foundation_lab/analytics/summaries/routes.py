"""Summary of the requests to each route."""

from __future__ import annotations

from typing import ClassVar

import msgspec
import numpy as np
import polars as pl

from foundation_lab.analytics.calls.overlaps import latest_earlier_end
from foundation_lab.analytics.results.description import Description, Share
from foundation_lab.analytics.streams.latency import Latency, percentile_columns
from foundation_lab.recording.cache.remembered import once_per_run
from foundation_lab.recording.events import Events
from foundation_lab.recording.missing_data.unknown_outcomes import HAS_FAILED
from foundation_lab.recording.traces.attributes import imported_requests
from foundation_lab.stream_metrics.items import Items
from foundation_lab.stream_metrics.measure import measure
from foundation_lab.stream_metrics.metrics import LATENCIES
from foundation_lab.stream_metrics.study import Study
from foundation_lab.telemetry import events

NO_ROUTE = "(no route)"

_SPAN = ["sequence", "correlation_id", "time", "duration"]


class Route(msgspec.Struct, frozen=True):
    """The imported requests to one route, or the requests to one endpoint of a simulated server.

    Attributes:
        route: The operation without its ids; see `Recording.with_attributes`.
        service: The service that received the requests.
        requests: Requests that ended.
        failed: Those whose outcome is not ``ok``.
        failed_share: Their share.
        latency: Latency of successful requests.
        time_share: The share of the time of all requests, with any outcome, that they spent in the
            route or in what it called. A second counts once, however many calls were in progress.
    """

    about: ClassVar = Description(
        "Routes",
        "route, service, requests, errors = failed, error rate = failed_share, "
        f"{percentile_columns('latency')}, time_share",
        note=(
            "Routes that account for the most time or errors are listed first. A route's time "
            "includes the routes that it calls. Percentiles exclude failed requests."
        ),
    )

    route: str
    service: str
    requests: int
    failed: int
    failed_share: Share
    latency: Latency
    time_share: Share | None


@once_per_run
def routes(recording: Events) -> tuple[Route, ...]:
    """Return the routes, the one with the largest share of all time or of all failures first."""
    rows = _requests(recording)
    if not rows["route"].count():
        return ()
    rows = rows.with_columns(pl.col("route", "service").fill_null(NO_ROUTE))
    rows, whole = _with_waiting_time(rows, recording)
    groups = rows.group_by("route", "service", maintain_order=True).agg(
        pl.col("duration").cast(pl.Float64),
        is_failed=HAS_FAILED,
        time_share=(pl.sum("waited").cast(pl.Float64) / whole).fill_nan(None),
    )
    streams = dict(enumerate(map(_items, groups["duration"], groups["is_failed"])))
    metrics = ("count", "failed", "error_rate", *LATENCIES)
    figures = measure(Study.of(streams, recording.horizon), "stream", metrics=metrics)
    keys = groups.select("route", "service", "time_share").rows()
    timed = figures.tally.latencies.size.tolist()
    found = [
        Route(route, service, row.count, row.failed, row.error_rate, Latency.of_row(row, n), share)
        for (route, service, share), row, n in zip(keys, figures.rows, timed, strict=True)
    ]
    failures = max(sum(route.failed for route in found), 1)

    def weight(route: Route) -> tuple[float, int]:
        return max(route.time_share or 0, route.failed / failures), route.requests

    return tuple(sorted(found, key=weight, reverse=True))


def _items(durations: pl.Series, is_failed: pl.Series) -> Items:
    """Return the requests to a route. Only the whole run is measured, so they need no start."""
    return Items.finished(np.zeros(len(durations)), durations.to_numpy(), is_failed.to_numpy())


def _requests(recording: Events) -> pl.DataFrame:
    """Return route, service, outcome and duration of each request."""
    if recording.facts.files:
        return imported_requests(recording)
    # The calls of a long simulation would take several times the memory of these columns.
    served = recording.frame(events.server.Finished, ["endpoint", "service_id", "outcome", *_SPAN])
    return served.rename({"endpoint": "route", "service_id": "service"})


def _with_waiting_time(rows: pl.DataFrame, recording: Events) -> tuple[pl.DataFrame, float]:
    """Return the rows with the nanoseconds that each adds to its route, and those of all requests.

    In whole nanoseconds, a sum does not depend on the order of the additions.
    """
    if recording.facts.files:  # these are outermost requests, so none is part of another
        rows = rows.with_columns(waited=_nanoseconds("duration").cast(pl.Int128))
        return rows, float(rows["waited"].sum())
    of_clients = recording.frame(events.request.Finished, _SPAN).select(_SPAN)
    whole = _without_overlaps(pl.concat([rows.select(_SPAN), of_clients]))["waited"].sum()
    return _without_overlaps(rows, "route", "service").sort("sequence"), float(whole)


def _without_overlaps(calls: pl.DataFrame, *groups: str) -> pl.DataFrame:
    """Add `waited`: the part of each call that no earlier one of its request and group covers."""
    start, end = pl.col("start"), pl.col("end")
    calls = calls.with_columns(
        start=_nanoseconds("time") - _nanoseconds("duration"), end=_nanoseconds("time")
    ).sort("start", "sequence")
    keys = calls.select("correlation_id", *groups).hash_rows()
    covered = latest_earlier_end(calls["end"].fill_null(0), keys)
    begin = pl.max_horizontal(start, pl.when(pl.col("correlation_id").is_not_null()).then(covered))
    return calls.with_columns(waited=(end - begin).clip(0).cast(pl.Int128))


def _nanoseconds(column: str) -> pl.Expr:
    return (pl.col(column) * 1e9).round().cast(pl.Int64, strict=False)

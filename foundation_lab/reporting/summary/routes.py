"""Summary of the requests to each route."""

from __future__ import annotations

from typing import TYPE_CHECKING, ClassVar

import msgspec
import polars as pl

from foundation_lab.recording.traces.attributes import imported_requests
from foundation_lab.reporting.summary.description import Description, Share
from foundation_lab.reporting.summary.measures import Latency, latencies
from foundation_lab.telemetry import events

if TYPE_CHECKING:
    from foundation_lab.recording.recording import Recording

NO_ROUTE = "(no route)"


class Route(msgspec.Struct, frozen=True):
    """The imported requests to one route, or the requests to one endpoint of a simulated server.

    Attributes:
        route: The operation without its ids; see `Recording.with_attributes`.
        service: The service that received the requests.
        requests: Requests that ended.
        failed: Those whose outcome is not ``ok``.
        failed_share: Their share.
        latency: Latency of successful requests.
        time_share: The route's share of the durations of all routes, with any outcome.
    """

    about: ClassVar = Description(
        "Routes",
        "route, service, requests, errors = failed, error rate = failed_share, p50 = latency.p50, "
        "p95 = latency.p95, p99 = latency.p99, share of all time = time_share",
        note="Routes with a large share of the time or of the errors come first. "
        "Percentiles are those of successful requests.",
    )

    route: str
    service: str
    requests: int
    failed: int
    failed_share: Share
    latency: Latency
    time_share: Share | None


def routes(recording: Recording) -> tuple[Route, ...]:
    """Return the routes, the one with the largest share of all time or of all failures first."""
    rows = _requests(recording)
    if not rows["route"].count():
        return ()
    rows = rows.with_columns(pl.col("route", "service").fill_null(NO_ROUTE))
    is_ok = pl.col("outcome").eq_missing("ok")
    totals = (
        # In whole nanoseconds, the sum does not depend on the order of the additions.
        rows.with_columns(failed=~is_ok, time=_nanoseconds())
        .group_by("route", "service", maintain_order=True)
        .agg(pl.sum("failed", "time"), requests=pl.len())
        .with_columns(
            failed_share=pl.col("failed") / pl.col("requests"),
            time_share=_share_of_all("time"),
            key=pl.int_range(pl.len()).cast(pl.String),
        )
    )
    keys = totals.select("route", "service", "key")
    latency = latencies(
        rows.filter(is_ok).join(keys, on=["route", "service"], maintain_order="left"), "key"
    )
    weight = pl.max_horizontal("time_share", _share_of_all("failed")).fill_null(0)
    ordered = totals.sort(weight, "requests", descending=True, maintain_order=True).drop("time")
    return tuple(
        Route(latency=latency.get(row.pop("key"), Latency()), **row) for row in ordered.to_dicts()
    )


def _requests(recording: Recording) -> pl.DataFrame:
    """Return route, service, outcome and duration of each request."""
    if recording.facts.files:
        return imported_requests(recording)
    # The calls of a long simulation would take several times the memory of these columns.
    served = recording.frame(
        events.server.Finished, ["endpoint", "service_id", "outcome", "duration"]
    )
    return served.rename({"endpoint": "route", "service_id": "service"})


def _nanoseconds() -> pl.Expr:
    return (pl.col("duration") * 1e9).round().cast(pl.Int128, strict=False)


def _share_of_all(name: str) -> pl.Expr:
    values = pl.col(name).cast(pl.Float64)
    return (values / pl.col(name).sum().cast(pl.Float64)).fill_nan(None)

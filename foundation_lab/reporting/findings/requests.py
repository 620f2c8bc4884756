"""How the work of a recording went as a whole: its figures, its errors and its slowest requests."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.analytics.summaries.failures import on_unfinished_failures
from foundation_lab.prose import Verbatim, code, sentences
from foundation_lab.recording.missing_data.unknown_outcomes import HAS_FAILED
from foundation_lab.recording.texts.redaction import shown_errors
from foundation_lab.recording.traces.attributes import with_routes
from foundation_lab.recording.traces.failure_origins.failures import (
    with_root_errors,
    with_roots_of_requests,
)
from foundation_lab.recording.work.kinds import REQUESTS
from foundation_lab.reporting.findings.wording import Line, listed
from foundation_lab.stream_metrics.items import ROUNDING, Items
from foundation_lab.stream_metrics.measure import Metrics, measure_stream
from foundation_lab.stream_metrics.metrics import KEY_PERCENTILES, METRICS
from foundation_lab.units.formatting import duration_text, joined, share_text

if TYPE_CHECKING:
    from foundation_lab.analytics.waterfalls.requests import Example
    from foundation_lab.recording.work.kinds import Kind
    from foundation_lab.reporting.findings.evidence import Evidence
    from foundation_lab.units.clock import WallClock

USUAL_FAILURES: Final = 0.01
"""The share of the work that may fail in a recording in which nothing went wrong. This is a
convention: it is the error budget of an objective of 99 %."""

_LEAST_SHARE_OF_FAILURES: Final = 0.5
"""A route is named only if it has at least this share of all failures, so that it is the main
source of them."""

_LEAST_FAILURE_RATIO: Final = 5
"""The route must also fail this many times as often as the other routes. The busiest route has the
most failures even if all routes fail alike. The value is a convention."""

_FEWEST_FAILURES: Final = 10
"""With fewer failures, one route can have most of them by chance. The value is a convention."""

_MOST_TRACED: Final = 50_000
"""More failed requests keep their own errors; their calls would take hundreds of megabytes."""

FAILED: Final = HAS_FAILED


def metrics_of(rows: pl.DataFrame) -> Metrics:
    """Return the metrics of some rows of finished work."""
    return measure_stream(Items.of_rows(rows), (-math.inf, math.inf))


def has_failures(rows: pl.DataFrame) -> bool:
    """Return whether more than the usual share of these rows of finished work failed."""
    return metrics_of(rows).error_rate > USUAL_FAILURES


def overall(evidence: Evidence, kind: Kind, rows: pl.DataFrame) -> str:
    """Return a clause on finished work: its failures if it has many, or else its latencies."""
    metrics = metrics_of(rows)
    total = kind.counted(metrics.count)
    if evidence.recording.facts.unknown_outcomes:
        text = f"{total} ended{_latencies(metrics)}"
        return f"{text}; at least {metrics.failed:,} failed" if metrics.failed else text
    if metrics.error_rate <= USUAL_FAILURES:
        return f"{share_text(1 - metrics.error_rate)} of {total} succeeded{_latencies(metrics)}"
    route = failing_route(evidence) if kind == REQUESTS else None
    text = f"{share_text(metrics.error_rate)} of {total} failed, {_failures(evidence, kind, rows)}"
    return text if route is None else f"{text}; {route}"


def _failures(evidence: Evidence, kind: Kind, rows: pl.DataFrame) -> str:
    """Return when some work failed, and by which error."""
    failed = rows.filter(FAILED)
    text = evidence.recording.clock.when(failed["time"].to_list())
    errors = _errors_of(evidence, kind, failed).fill_null(failed["outcome"])
    error = errors.mode().sort()[0]
    return text if error == "error" else f"{text}, most often with {error}"


def _latencies(metrics: Metrics) -> str:
    """Return words such as ", with p50 2 ms and p99 9 ms" for the successes, if they are timed."""
    if math.isnan(metrics.p50):
        return ""
    values = [
        f"{METRICS[name].label} {duration_text(metrics.values[name])}" for name in KEY_PERCENTILES
    ]
    return f", with {joined(values)}"


def errors(evidence: Evidence, rows: pl.DataFrame) -> list[Line]:
    """Return the most frequent errors in these rows, with their counts."""
    failed = rows.filter(FAILED)  # a 404 that counts as ok keeps its status
    shown = _errors_of(evidence, REQUESTS, failed).drop_nulls()
    return [("Errors", f"{_counted(shown)}.")] if len(shown) else []


def all_errors(evidence: Evidence) -> list[Line]:
    """Return where the failed requests of the overview began to fail, and what clients saw."""
    run, rows = evidence.recording, evidence.requests
    start = pl.col("time") - pl.col("duration").fill_null(0)
    if run.facts.warm_up is not None:
        rows = rows.filter(start >= run.facts.warm_up - ROUNDING)
    if (failed := rows.filter(FAILED, start >= run.horizon[0] - ROUNDING)).is_empty():
        return []
    origins = _origins(evidence, REQUESTS, failed)
    seen = shown_errors(failed["error"], run.facts).fill_null(failed["outcome"])
    clauses = [Verbatim(f"{_counted(_named(origins).fill_null(seen))}.")]
    if (origins["error"] != seen).any():
        clauses.append(Verbatim(f"Clients saw {_counted(seen)}."))
    return [("Errors", sentences([*clauses, *on_unfinished_failures(run, REQUESTS)]))]


def _counted(errors: pl.Series) -> str:
    counts = sorted(errors.value_counts().rows(), key=lambda row: (-row[1], row[0]))
    return listed([f"{name} ({count:,})" for name, count in counts], ", ")


def failing_route(evidence: Evidence) -> str | None:
    """Describe the route that has most of the failures, if it fails far more than others."""
    if evidence.weight > 1 or not evidence.requests["operation"].count():
        return None
    routes = with_routes(evidence.recording).select("sequence", "route")
    counts = (
        evidence.requests.join(routes, on="sequence").group_by("route").agg(FAILED.sum(), pl.len())
    )
    route, failed, total = counts.sort("outcome", "route").row(-1)
    _, all_failures, all_total = counts.sum().row(0)
    share_of_others = (all_failures - failed) / max(all_total - total, 1)
    needed = max(_LEAST_SHARE_OF_FAILURES * all_failures, _FEWEST_FAILURES)
    is_main = failed >= needed and total < all_total
    if route is None or not is_main or failed / total < _LEAST_FAILURE_RATIO * share_of_others:
        return None
    part = "all" if failed == all_failures else f"{failed:,}"
    often = f"which failed in {share_text(failed / total)} of its requests"
    return f"{part} of the {all_failures:,} failures are of {code(route)}, {often}"


def described(example: Example, heading: str, clock: WallClock) -> list[Line]:
    """Return where the time of a request went, if it took any."""
    took, end = duration_text(example.request["duration"]), clock.text(example.request["time"])
    return [(heading, f"{took}, ended at {end}: {example.spent}.")] if example.spent else []


def _errors_of(evidence: Evidence, kind: Kind, failed: pl.DataFrame) -> pl.Series:
    """Return the error of each failed row; of a simulated request, its root with the service."""
    return _named(_origins(evidence, kind, failed))


def _named(origins: pl.DataFrame) -> pl.Series:
    names = {name: code(name) for name in origins["service"].drop_nulls().unique()}
    at_service = pl.concat_str("error", pl.col("service").replace(names), separator=" at ")
    return origins.select(pl.coalesce(at_service, "error")).to_series()


def _origins(evidence: Evidence, kind: Kind, failed: pl.DataFrame) -> pl.DataFrame:
    """Return the `error` with which each row began to fail, and its `service` if that is known."""
    facts, unknown = evidence.recording.facts, pl.lit(None, pl.String)
    if evidence.is_searched or kind != REQUESTS or len(failed) > _MOST_TRACED:
        return failed.select(error=shown_errors(failed["error"], facts), service=unknown)
    if "service" not in failed.columns:
        failed = with_root_errors(evidence.recording, failed.with_columns(service=unknown))
    elif "root_error" not in failed.columns:
        failed = with_roots_of_requests(evidence.recording, failed)
    # An error that the client's own code raised has no service to name.
    service = pl.when(pl.col("root_service").ne_missing(pl.col("service"))).then("root_service")
    error = shown_errors(failed["root_error"].fill_null(failed["error"]), facts)
    return failed.select(error=error, service=service.cast(pl.String))

"""How the work of a recording went as a whole: its figures, its errors and its slowest requests."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.analytics.series.latency_drift import drift_of
from foundation_lab.formatting import duration_text, share_text
from foundation_lab.recording.texts.shown import shown_errors
from foundation_lab.recording.traces.attributes import with_routes
from foundation_lab.recording.work.kinds import REQUESTS
from foundation_lab.reporting.answer.wording import Line, drift_text, listed

if TYPE_CHECKING:
    from foundation_lab.clock import Clock
    from foundation_lab.recording.work.kinds import Kind
    from foundation_lab.reporting.views.evidence import Evidence
    from foundation_lab.reporting.views.examples import Example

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

FAILED: Final = pl.col("outcome").ne_missing("ok")


def has_failures(rows: pl.DataFrame) -> bool:
    """Return whether more than the usual share of these rows of finished work failed."""
    return rows.filter(FAILED).height > USUAL_FAILURES * len(rows)


def overall(evidence: Evidence, kind: Kind, rows: pl.DataFrame) -> str:
    """Return a clause on finished work: its failures if it has many, or else its latencies."""
    failed, total = rows.filter(FAILED), kind.counted(len(rows))
    share = len(failed) / len(rows)
    if not has_failures(rows):
        return f"{share_text(1 - share)} of {total} succeeded{latencies(rows)}"
    shown = shown_errors(failed["error"], evidence.recording.facts)
    error = shown.fill_null(failed["outcome"]).mode().sort()[0]
    clock, (first, last) = evidence.recording.clock, failed["time"].sort()[[0, -1]]
    when = (
        f"from {clock.period(first, last)}"
        if clock.text(first) != clock.text(last)
        else f"at {clock.text(first)}"
    )
    text = f"{share_text(share)} of {total} failed, {when}"
    if error != "error":
        text += f", most often with {error}"
    route = failing_route(evidence) if kind == REQUESTS else None
    return text if route is None else f"{text}; {route}"


def latencies(rows: pl.DataFrame) -> str:
    """Return words such as ", with p50 2 ms and p99 9 ms" for the successes, if they are timed."""
    durations = rows.filter(~FAILED)["duration"]
    if not durations.count():
        return ""
    p50, p99 = (duration_text(durations.quantile(q, "linear")) for q in (0.5, 0.99))
    return f", with p50 {p50} and p99 {p99}"


def errors(evidence: Evidence, rows: pl.DataFrame) -> list[Line]:
    """Return the most frequent errors in these rows, with their counts."""
    named = rows.filter(FAILED)["error"].drop_nulls()  # a 404 that counts as ok keeps its status
    if named.is_empty():
        return []
    shown = shown_errors(named, evidence.recording.facts)
    counts = sorted(shown.value_counts().rows(), key=lambda row: (-row[1], row[0]))
    return [("Errors", f"{listed([f'{name} ({count:,})' for name, count in counts], ', ')}.")]


def rise(evidence: Evidence, kind: Kind = REQUESTS) -> list[str]:
    """Return clauses on the durations of requests, or of the main work, that rose over time."""
    if kind == REQUESTS or evidence.work is None:
        drifts = evidence.hidden_drifts or {"latency": evidence.drift}
    else:
        rows = evidence.at_usual_times(evidence.work[1])
        drifts = {f"the duration of {kind.plural}": drift_of(rows)}
    return [f"{name} {drift_text(each)}" for name, each in drifts.items() if each and each.rises]


def failing_route(evidence: Evidence) -> str | None:
    """Describe the route that has most of the failures, if it fails far more than others."""
    if evidence.weight > 1 or not evidence.requests["operation"].count():
        return None
    routes = with_routes(evidence.recording).select("sequence", "route")
    counts = (
        evidence.requests.join(routes, on="sequence").group_by("route").agg(FAILED.sum(), pl.len())
    )
    route, failures, total = counts.sort("outcome", "route").row(-1)
    _, all_failures, all_total = counts.sum().row(0)
    share_of_others = (all_failures - failures) / max(all_total - total, 1)
    needed = max(_LEAST_SHARE_OF_FAILURES * all_failures, _FEWEST_FAILURES)
    is_main = failures >= needed and total < all_total
    if route is None or not is_main or failures / total < _LEAST_FAILURE_RATIO * share_of_others:
        return None
    part = "all" if failures == all_failures else f"{failures:,}"
    often = f"which failed in {share_text(failures / total)} of its requests"
    return f"{part} of the {all_failures:,} failures are of {route}, {often}"


def slowest_within(evidence: Evidence, start: float, end: float) -> Example | None:
    """Return the slowest of the examples that were under way in a period."""
    inside = (
        each
        for each in evidence.examples
        if start <= each.request["time"] and each.request["start"] <= end
    )
    return next(inside, None)


def described(example: Example, heading: str, clock: Clock) -> list[Line]:
    """Return where the time of a request went, if it took any."""
    took, end = duration_text(example.request["duration"]), clock.text(example.request["time"])
    return [(heading, f"{took}, ended at {end}: {example.spent}.")] if example.spent else []

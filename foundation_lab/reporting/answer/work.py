"""How the work of a recording went as a whole: its figures, its errors and its slowest requests."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import numpy as np
import polars as pl

from foundation_lab.analytics.series.latency_drift import drift_of
from foundation_lab.formatting import duration_text, share_text
from foundation_lab.recording.texts.shown import shown_errors
from foundation_lab.recording.traces.attributes import with_routes
from foundation_lab.recording.traces.failures import with_root_errors
from foundation_lab.recording.work.kinds import REQUESTS, work_named
from foundation_lab.reporting.answer.streams import Subject, subjects_of, whole_of
from foundation_lab.reporting.answer.wording import Line, drift_text, listed
from foundation_lab.reporting.impact.faults import when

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

_MOST_TRACED: Final = 50_000
"""More failed requests keep their own errors; their calls would take hundreds of megabytes."""

_BURST_SHARE: Final = 0.25
"""Failures came in a burst if most of them are among this share of the work that ended between the
first and the last. Ten failures at an even rate rarely crowd so."""

FAILED: Final = pl.col("outcome").ne_missing("ok")


def has_failures(rows: pl.DataFrame) -> bool:
    """Return whether more than the usual share of these rows of finished work failed."""
    return rows.filter(FAILED).height > USUAL_FAILURES * len(rows)


def overall(evidence: Evidence, kind: Kind, rows: pl.DataFrame) -> str:
    """Return a clause on finished work: its failures if it has many, or else its latencies."""
    subject = whole_of(evidence, kind)
    if not has_failures(rows):
        share = share_text(1 - rows.filter(FAILED).height / len(rows))
        return f"{share} of {subject.counted(len(rows))} succeeded{latencies(rows)}"
    route = failing_route(evidence) if kind == REQUESTS else None
    text = failures(evidence, subject, rows)
    return text if route is None else f"{text}; {route}"


def failures_by_stream(evidence: Evidence, kind: Kind, rows: pl.DataFrame) -> list[str]:
    """Return a clause on each stream of which much failed, or one on all of them together."""
    together = [overall(evidence, kind, rows)] if has_failures(rows) else []
    if kind.group not in rows.columns or not rows.filter(FAILED).height:
        return together
    work = work_named(evidence.recording, kind.name)
    rows = rows.with_columns(stream=work.groups_of(rows))
    counts = rows.group_by("stream").agg(failed=FAILED.sum(), total=pl.len())
    failed, total = pl.col("failed"), pl.col("total")
    # If little fails on the whole, one failure of a rare client is bad luck, and no trouble.
    is_notable = (failed >= _FEWEST_FAILURES) | (failed > total / 2) | bool(together)
    failing = counts.filter(failed > USUAL_FAILURES * total, is_notable)
    names = failing.sort(1 - failed / total, "stream")["stream"].to_list()
    subjects = subjects_of(evidence, work, names)
    if len(counts) == 1 or any(subject.group is None for subject in subjects):
        return together
    return [failures(evidence, each, rows.filter(stream=each.group)) for each in subjects]


def failures(evidence: Evidence, subject: Subject, rows: pl.DataFrame) -> str:
    """Return a clause on how much of some work failed, when, and by which error."""
    failed, clock = rows.filter(FAILED), evidence.recording.clock
    share, total = share_text(len(failed) / len(rows)), subject.counted(len(rows))
    text = f"{share} of {total} failed, {when(failed['time'], clock)}"
    if not evidence.is_searched and len(burst := _burst(rows)):
        text += f" ({len(burst):,} of the {len(failed):,} {when(burst, clock)})"
    errors = _errors_of(evidence, subject.kind, failed).fill_null(failed["outcome"])
    error = errors.mode().sort()[0]
    return text if error == "error" else f"{text}, most often with {error}"


def latencies(rows: pl.DataFrame) -> str:
    """Return words such as ", with p50 2 ms and p99 9 ms" for the successes, if they are timed."""
    durations = rows.filter(~FAILED)["duration"]
    if not durations.count():
        return ""
    p50, p99 = (duration_text(durations.quantile(q, "linear")) for q in (0.5, 0.99))
    return f", with p50 {p50} and p99 {p99}"


def errors(evidence: Evidence, rows: pl.DataFrame) -> list[Line]:
    """Return the most frequent errors in these rows, with their counts."""
    failed = rows.filter(FAILED)  # a 404 that counts as ok keeps its status
    shown = _errors_of(evidence, REQUESTS, failed).drop_nulls()
    if shown.is_empty():
        return []
    counts = sorted(shown.value_counts().rows(), key=lambda row: (-row[1], row[0]))
    return [("Errors", f"{listed([f'{name} ({count:,})' for name, count in counts], ', ')}.")]


def rise(evidence: Evidence, kind: Kind = REQUESTS) -> list[str]:
    """Return clauses on the durations of requests, or of the main work, that rose over time."""
    if kind == REQUESTS or evidence.work is None:
        drifts = evidence.hidden_drifts or {"latency": evidence.drift}
    else:
        rows = evidence.at_usual_times(evidence.work[1])
        drifts = {f"the duration of {whole_of(evidence, kind).words}": drift_of(rows)}
    return [f"{name} {drift_text(each)}" for name, each in drifts.items() if each and each.rises]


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


def _burst(rows: pl.DataFrame) -> pl.Series:
    """Return the times of the failures in a short period that has most of them, if there is one."""
    rows = rows.select("time", is_failed=FAILED).sort("time", maintain_order=True)
    places = rows["is_failed"].arg_true()
    rows = rows[places[0] : places[-1] + 1]
    is_failed = rows["is_failed"].to_numpy()
    # The period with the largest excess over the mean rate is the maximum subarray of the excesses.
    excess = np.append(0, np.cumsum(is_failed - is_failed.mean()))
    end = int(np.argmax(excess - np.minimum.accumulate(excess)))
    period = rows[int(np.argmin(excess[: end + 1])) : end]
    times = period.filter("is_failed")["time"]
    has_most = len(times) >= _FEWEST_FAILURES and len(times) > len(places) / 2
    return times if has_most and len(period) < _BURST_SHARE * len(rows) else times.clear()


def _errors_of(evidence: Evidence, kind: Kind, failed: pl.DataFrame) -> pl.Series:
    """Return the error of each failed row; of a simulated request, its root with the service."""
    facts = evidence.recording.facts
    if evidence.is_searched or kind != REQUESTS or len(failed) > _MOST_TRACED:
        return shown_errors(failed["error"], facts)
    if "root_error" not in failed.columns:
        unknown = {} if "service" in failed.columns else {"service": pl.lit(None, pl.String)}
        failed = with_root_errors(evidence.recording, failed.with_columns(**unknown))
    # An error that the client's own code raised has no service to name.
    service = pl.when(pl.col("root_service").ne_missing(pl.col("service"))).then("root_service")
    error = pl.lit(shown_errors(failed["root_error"].fill_null(failed["error"]), facts))
    named = pl.coalesce(pl.concat_str(error, service, separator=" at "), error)
    return failed.select(named.alias("error")).to_series()

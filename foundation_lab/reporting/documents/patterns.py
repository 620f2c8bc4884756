"""Trend, correlations and unusual periods of a recording: a sentence each, and a chart if any.

The trend and the periods come from the same `Evidence` as the answer, so that they agree with it.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final, NamedTuple

import polars as pl

from foundation_lab import analytics
from foundation_lab.analytics.display import About
from foundation_lab.analytics.series.drift import LEAST_CHANGE, Drift
from foundation_lab.analytics.series.excursions import FEWEST_VALUES
from foundation_lab.recording.call_roles import kinds_with_role
from foundation_lab.recording.calls import incoming_among
from foundation_lab.recording.sessions.table import noun_for
from foundation_lab.reporting.answer import drift_text, listed
from foundation_lab.reporting.drawing.canvas import Canvas
from foundation_lab.reporting.drawing.chart import Axis
from foundation_lab.reporting.drawing.marks import Line, period
from foundation_lab.reporting.drawing.timeline import TimeColumn, Timeline
from foundation_lab.reporting.of_agents import findings as of_agents
from foundation_lab.reporting.of_results import series_plots
from foundation_lab.reporting.of_results.plots import plot
from foundation_lab.reporting.palette import BLACK, BLUE, RED, translucent
from foundation_lab.reporting.units import duration_text, share_text, unit_of

if TYPE_CHECKING:
    from foundation_lab.clock import Clock
    from foundation_lab.recording.recording import Recording
    from foundation_lab.reporting.drawing.chart import Chart
    from foundation_lab.reporting.views.evidence import Evidence

_MOST_SERVICES: Final = 8
"""The services with the most calls that are compared; their matrix is still readable."""

_STRONG: Final = 0.5
"""The correlation that is conventionally called large (Cohen, 1988)."""

_CHANCE: Final = 0.01
"""The p-value, corrected for the number of pairs, below which a correlation is named."""

_HEADINGS: Final = ("Trend", "Correlations", "Unusual periods")


class Pattern(NamedTuple):
    """The finding of one analysis; it has a chart unless nothing was found."""

    heading: str
    sentence: str
    chart: Chart | None = None


def patterns(evidence: Evidence, clock: Clock) -> list[Pattern]:
    """Return the three findings on requests, or else on sessions of agents, or else none."""
    recording = evidence.recording
    if len(evidence.requests):
        findings = [
            _trend_of_requests(evidence),
            _correlations(evidence),
            _periods(evidence, clock),
        ]
    elif len(recording.sessions):
        findings = _of_sessions(recording, clock)
    else:
        return []
    return [Pattern(heading, *each) for heading, each in zip(_HEADINGS, findings, strict=True)]


def _trend_of_requests(evidence: Evidence) -> tuple[str, Chart | None]:
    """Return the trend of all requests, or else those of single clients with the first's chart."""
    drifts = evidence.hidden_drifts or {"latency": evidence.drift}
    (subject, drift), *others = drifts.items()
    has_periods = bool(evidence.passing_periods)
    sentence, chart = _trend(drift, evidence.recording, subject, has_periods=has_periods)
    further = [f"The {name} {drift_text(each)}." for name, each in others if each]
    if evidence.hidden_drifts:
        further.append("This does not show when all requests are taken together.")
        chart = chart and replace(chart, title=f"Trend of the {subject}")
    return " ".join([sentence, *further]), chart


def _of_sessions(recording: Recording, clock: Clock) -> list[tuple[str, Chart | None]]:
    sessions, periods = recording.sessions, of_agents.unusual_periods(recording)
    subject = f"the duration of {noun_for(sessions['protocol'].unique())}s"
    trend = _trend(of_agents.drift(recording), recording, subject, has_periods=len(periods) > 0)
    if len(sessions) < FEWEST_VALUES:
        too_few = "There are too few sessions to tell.", None
        return [trend, too_few, too_few]

    pairs = analytics.correlations(sessions, ["duration", "lost"], max_lag=0)
    correlation = f"{subject.capitalize()} is not clearly correlated with lost messages."
    for strength in pairs.filter(pl.col("p_value") < _CHANCE)["correlation"]:
        correlation = f"{subject.capitalize()} is correlated with lost messages ({strength:.2f})."
    worst_first = periods.sort("score", descending=True, maintain_order=True)
    spans = worst_first.select("time", "end", "finding").rows()
    unusual = (
        (_spans_text(spans, clock), plot(periods)) if spans else ("No period stands out.", None)
    )
    return [trend, (correlation, None), unusual]


def _trend(
    drift: Drift | None, recording: Recording, subject: str, *, has_periods: bool
) -> tuple[str, Chart | None]:
    if drift is None:
        rows = "requests" if subject == "latency" else "sessions"
        return f"Too few successful {rows} have a duration to look for a trend.", None
    capitalised = subject[0].upper() + subject[1:]
    start = f"Apart from the unusual periods, {subject}" if has_periods else capitalised
    if drift.trend is None:
        if max(drift.first, drift.last) <= LEAST_CHANGE * min(drift.first, drift.last):
            return f"{start} has no trend of more than {share_text(LEAST_CHANGE - 1)}.", None
        first, last = duration_text(drift.first), duration_text(drift.last)
        return (
            f"{start} has no clear trend, although it began at {first} and ended at {last}.",
            None,
        )
    about = About(column="duration", is_seconds=True)
    chart = series_plots.trend(drift.trend, drift.series, about)
    ends = TimeColumn(drift.series["time"]).at(pl.Series(recording.horizon, dtype=pl.Float64))
    (panel,) = chart.panels
    x = Axis(range=(ends[0], ends[1]), is_timeline=True)
    y = replace(
        panel.y, title=panel.y.title.replace("duration", "mean of the middle half of latencies")
    )
    marks = [
        replace(each, in_legend=False) if each.name == "duration" else each for each in chart.marks
    ]
    chart = replace(chart, panels=[replace(panel, x=x, y=y)], marks=marks)
    manner = "" if drift.is_steady else ", but not evenly"
    return f"{start} {drift_text(drift)}{manner}.", chart


def _correlations(evidence: Evidence) -> tuple[str, Chart | None]:
    """Compare the services that do work; a client or a wrapper only repeats what it calls."""
    recording = evidence.sample
    every = recording.calls.select("sequence", "parent", "time", "service", "kind", "duration")
    calls = incoming_among(every).drop_nulls(["service", "duration"])
    if not recording.facts.files:
        calls = calls.filter(~pl.col("kind").is_in(kinds_with_role(recording, "client", "wrapper")))
    counts = calls.group_by("service").len().sort("len", "service", descending=[True, False])
    if len(counts) <= 1:
        return (
            "Apart from clients and wrappers, there are fewer than two services to compare."
        ), None
    busiest = counts["service"].head(_MOST_SERVICES).implode()
    rows = calls.filter(pl.col("service").is_in(busiest)).select("time", "service", "duration")
    pairs = analytics.correlations(rows, "duration", by="service", max_lag=0)
    if not pairs["correlation"].count():
        return (
            "The services cannot be compared: they have too few calls, or their durations hardly "
            "vary."
        ), None
    strength = pl.col("correlation").abs()
    strong = pairs.filter(strength >= _STRONG, pl.col("p_value") < _CHANCE)
    scope = f", among the {_MOST_SERVICES} busiest of {len(counts):,}" * (
        len(counts) > _MOST_SERVICES
    )
    if strong.is_empty():
        return f"No two services clearly become slow and fast together{scope}.", None
    strongest = strong.sort(strength, descending=True, maintain_order=True)
    texts = [_pair_text(*row) for row in strongest.select("first", "second", "correlation").rows()]
    sentence = f"The mean durations of services are correlated{scope}: {listed(texts)}."
    if calls["parent"].count():
        sentence += " A caller's duration includes those of its callees."
    return sentence, plot(pairs)


def _pair_text(first: str, second: str, correlation: float) -> str:
    return f"{first} {'with' if correlation > 0 else 'against'} {second} ({correlation:.2f})"


def _periods(evidence: Evidence, clock: Clock) -> tuple[str, Chart | None]:
    found = evidence.found
    if found.status == "too few":
        return "There are too few requests to find an unusual period.", None
    spans = list(evidence.bursts)
    for start, end, service, strength in evidence.periods.select(
        "start", "end", "service", "evidence"
    ).rows():
        is_named = strength == "strong" and len(found.services) > 1
        spans.append((start, end, f"probably {service}" if is_named else ""))
    if not spans:
        return f"No period stands out{' from the trend' * (found.start is not None)}.", None
    return _spans_text(spans, clock), _chart_of_periods(evidence, spans)


def _spans_text(spans: list[tuple[float, float, str]], clock: Clock) -> str:
    texts = [clock.period(start, end) + f" ({note})" * bool(note) for start, end, note in spans]
    count = (
        f"{len(spans)} periods stand out, the worst first" if spans[1:] else "One period stands out"
    )
    return f"{count}: {listed(texts)}."


def _chart_of_periods(evidence: Evidence, spans: list[tuple[float, float, str]]) -> Chart | None:
    """Return the latency, and the failures if there are any, with the periods in red."""
    windows = evidence.found.requests
    if windows.is_empty():
        return None
    timeline = Timeline(evidence.recording, wall_clock=False)
    times = timeline.at(windows["time"])
    unit = unit_of(max(windows["p99"].drop_nulls(), default=0.0))
    has_failures = bool(windows["error_ratio"].sum())
    headings = [""] * (1 + has_failures)
    y = Axis(f"latency ({unit.symbol})", from_zero=True)
    canvas = Canvas("Unusual periods", timeline.axis, y, headings=headings)
    for name, colour in (("p50", BLUE), ("p99", BLACK)):
        canvas.add(Line(name, times, windows[name].to_numpy() / unit.seconds, colour))
    if has_failures:
        canvas.set_axes(1, y=Axis("failed (%)", from_zero=True))
        canvas.add(Line("failed", times, 100 * windows["error_ratio"].to_numpy(), RED, panel=1))
    for start, end, _ in spans:
        left, right = timeline.at([start, end])
        for panel in range(len(headings)):
            canvas.annotate(period(left, right, translucent(RED, 0.15), panel=panel))
    return canvas.finish()

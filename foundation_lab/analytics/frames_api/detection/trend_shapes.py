"""Adds the headline and outcome of `lab.trends` to the results of `trend` and `trends`."""

from __future__ import annotations

import math
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Any, cast

import numpy as np
import polars as pl

from foundation_lab.analytics.analyses.trends import wording
from foundation_lab.analytics.analyses.trends.history import History, Topic, as_work, history_of
from foundation_lab.analytics.display import About
from foundation_lab.analytics.frames import finite_rows
from foundation_lab.analytics.metrics.definitions import LATENCY, started_in
from foundation_lab.analytics.metrics.streams import streams_of
from foundation_lab.analytics.outcomes import Outcome
from foundation_lab.analytics.usage.reading import period_of
from foundation_lab.clock import clock_in
from foundation_lab.presentation.values import NUMBER, SECONDS, Formatter
from foundation_lab.recording.dataframes import backdrop_of

if TYPE_CHECKING:
    from collections.abc import Collection, Sequence

    from foundation_lab.analytics.analyses.trends.findings import Finding, Trends
    from foundation_lab.analytics.frames import Timed
    from foundation_lab.analytics.named_series.parts import Part
    from foundation_lab.analytics.stats.slopes import Trend
    from foundation_lab.recording.recording import Recording


@dataclass(frozen=True)
class AboutShapes(About):
    """An `About` with the `findings` to draw, and the time of the series' first row in seconds."""

    findings: Sequence[Finding] = field(default=(), compare=False, repr=False)
    first_time: float = 0.0


def of_streams(run: Recording, about: About) -> list[History]:
    """Return the history of each stream of a run, including its unfinished work."""
    streams, write = streams_of(run), Formatter(run.clock, about.in_model_time)
    first, last = period_of(run)
    if math.isinf(last):  # a SimPy model ran until an infinite timeout ended
        last = max(float(stream.pieces.start.max()) for stream in streams)
    return [
        history_of(
            Topic(stream.name, LATENCY, SECONDS, write),
            started_in(stream.pieces, (run.horizon[0], last), first, math.inf),
            (first, last),
            backdrop_of(run),
        )
        for stream in streams
    ]


def of_part(part: Part, timed: Timed[Any], about: About) -> History:
    """Return the history of a set of rows, placing work at its start time if that is known."""
    rows = part.rows
    is_ok = pl.lit(value=True)
    has_outcomes = "outcome" in rows.columns and "ok" in rows["outcome"].cast(pl.String)
    if has_outcomes:
        is_ok = pl.col("outcome").cast(pl.String).eq_missing("ok")
    is_work = has_outcomes or part.column == "duration"
    has_starts = "start" in rows.columns and rows["start"].dtype.is_numeric()
    by_start = is_work and has_starts and timed.name == "time" and timed.origin is None
    time = pl.coalesce("start", "time") if by_start else pl.col("time")
    rows = rows.select(time=time, value=pl.col(part.column), is_ok=is_ok)
    rows = finite_rows(rows, "value", ["is_ok"]).filter(pl.col("time").is_finite()).sort("time")
    work = as_work(*(rows[name].to_numpy() for name in ("time", "value", "is_ok")))
    every = timed.rows.select(time).to_series().cast(pl.Float64).to_numpy()
    every = np.append(every[np.isfinite(every)], work.start)
    period = (every.min(), every.max()) if len(every) else (0.0, 0.0)
    write = Formatter(
        clock_in(about.shown_unit, timed.origin or about.start, about.span),
        about.in_model_time,
    )
    quantity = LATENCY if part.column == "duration" else part.column if is_work else ""
    unit = SECONDS if part.is_seconds else NUMBER
    backdrop = about.backdrop if timed.origin is None else None
    return history_of(Topic(part.name, quantity, unit, write), work, period, backdrop)


def concluded(about: About, trends: Trends, directions: Collection[str | None]) -> About:
    """Add the headline, outcome and caveats for `trends` to a result with these `directions`."""
    supported = {None, "none", *(row.direction for row in trends.rows)}
    cautions = [*about.cautions, *wording.cautions(trends), *wording.on_omitted_windows(trends)]
    headline, outcome = wording.headline(trends), trends.outcome
    if not supported.issuperset(directions):
        cautions.append(wording.STRAIGHT_LINE)
    # Pooled rows can also drift because the mix of their parts changes.
    tested = [cast("Trend", part).direction for part in about.parts.values()] or directions
    if outcome is Outcome.NOT_FOUND and not supported.issuperset(tested):
        headline, outcome = wording.UNCONFIRMED, Outcome.UNDECIDED
    return replace(about, lead=(headline,), outcome=outcome, cautions=tuple(cautions))

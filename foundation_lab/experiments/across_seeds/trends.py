"""`trend` and `trends` across seeds: the mean of the runs' slopes, with Student's interval.

Within one run, a queue drifts by chance. The drifts of different seeds are independent, so their
spread needs no allowance for autocorrelation.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from statistics import fmean
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import numpy as np
import polars as pl

from foundation_lab import analytics
from foundation_lab.analytics.arguments import require_confidence
from foundation_lab.analytics.outcomes import Outcome, is_large_change
from foundation_lab.analytics.runs import AcrossSeeds
from foundation_lab.experiments.across_seeds import answers, courses
from foundation_lab.experiments.across_seeds.repeats import Run, repeat
from foundation_lab.experiments.across_seeds.work import Part, Subject, work_in
from foundation_lab.formatting import value_text
from foundation_lab.recording.aggregates import intervals

if TYPE_CHECKING:
    from foundation_lab.experiments.results import Results

_FIGURES: Final = {
    "direction": pl.String,
    **dict.fromkeys(("p_value", "tau", "slope_per_second", "low", "high"), pl.Float64),
    **dict.fromkeys(("count", "rising", "falling", "seeds"), pl.Int64),
}
_SLOPES: Final = ("slope_per_second", "low", "high")


_VISIBLE: Final = 0.25
"""A course strays from its line by at least this share of the line's height. Where a rising line
begins near 0, any small distance would be a large factor."""


class _Slope(NamedTuple):
    """The trend of one stream in one run; `tested` is ``None`` if it has too few values."""

    part: Part
    tested: dict[str, Any] | None
    course: courses.Course


class _OfRun(NamedTuple):
    subject: Subject
    parts: dict[tuple[Any, ...], _Slope]


def trends(
    results: Results, column: str, by: str | Sequence[str], confidence: float, time: str
) -> pl.DataFrame:
    """Return a row for each setting and stream; `analytics.trends` describes the arguments."""
    confidence = require_confidence(confidence)
    repeats = repeat(
        results, partial(_of_run, column=column, by=by, confidence=confidence, time=time)
    )
    subject = repeats.every[0].subject
    groups = list(answers.gathered(repeats, lambda found: found.parts))
    rows = [_combined(runs, confidence) for _, _, runs in groups]
    marks = intervals.holm([row["p_value"] for row in rows], confidence)
    about = AcrossSeeds(
        "trends",
        f"Trend of {subject.column} by {' and '.join(subject.groups)}",
        column=subject.column,
        is_seconds=subject.is_seconds,
        seconds=_SLOPES if subject.is_seconds else (),
        groups=subject.groups,
        main_columns=(*subject.groups, "direction", *_SLOPES, "rising", "falling", "seeds"),
        span=max((np.ptp(run.course.edges) for _, _, runs in groups for run in runs), default=0.0),
        in_model_time=subject.in_model_time,
    )

    clauses: dict[Outcome, list[str]] = {outcome: [] for outcome in Outcome}
    lines: dict[Outcome | None, list[pl.DataFrame]] = {key: [] for key in (*Outcome, None)}
    cautions = []
    for (place, key, runs), row, is_significant in zip(groups, rows, marks, strict=True):
        name, setting = runs[0].part.series, answers.label(repeats, place)
        unit = courses.unit_of(subject)
        line = courses.line(
            [run.course for run in runs], f"median {name}", setting, unit, confidence
        )
        row.update(zip(subject.groups, key, strict=True))
        if hanging := sum(run.part.overdue > 0 for run in runs):
            text = f"some {runs[0].part.words} never ended {answers.in_seeds(hanging, len(runs))}"
            cautions.append(answers.with_setting(repeats, place, f"{text}, and have no duration"))
        if is_significant is None:
            lines[None].append(line)
            text = f"there are too few {runs[0].part.words} for a trend"
            cautions.append(answers.with_setting(repeats, place, text))
            continue
        slope = row["slope_per_second"]
        fitted = (pl.col("value") - slope * pl.col("time")).median() + slope * pl.col("time")
        first, last = line.select(fitted).to_series()[[0, -1]]
        outcome = Outcome.of(is_significant=is_significant, is_large=is_large_change(first, last))
        direction = "increasing" if (slope or row["tau"]) > 0 else "decreasing"
        row["direction"] = direction if is_significant else "none"
        clauses[outcome].append(
            answers.with_setting(repeats, place, f"the {name} {_course(row, outcome, about)}")
        )
        if _strays(line.with_columns(fitted=fitted)):
            lowest, highest = (
                value_text(value, is_seconds=subject.is_seconds)
                for value in line.select(low=pl.min("value"), high=pl.max("value")).row(0)
            )
            text = f"the median {name} moves between {lowest} and {highest}, and not along a line"
            cautions.append(
                answers.with_setting(repeats, place, f"{text}; see analytics.anomalies")
            )
        lines[outcome].append(line.with_columns(fitted=fitted) if is_significant else line)

    undecided = [f"undecided: {text}; {answers.MORE_SEEDS}" for text in clauses[Outcome.UNDECIDED]]
    drawn = [line for own in lines.values() for line in own]
    about = replace(
        about,
        lead=answers.first_of([*clauses[Outcome.FOUND], *clauses[Outcome.NOT_FOUND]], "row"),
        outcome=Outcome.of_all(outcome for outcome, own in clauses.items() if own),
        cautions=answers.first_of([*undecided, *cautions], "caution"),
        lines=pl.concat(drawn, how="diagonal") if drawn else None,
    )
    schema = answers.key_schema(subject.groups, [key for _, key, _ in groups]) | _FIGURES
    return answers.answer(repeats, [place for place, _, _ in groups], rows, schema, about)


def _of_run(run: Run, column: str, by: str | Sequence[str], confidence: float, time: str) -> _OfRun:
    work = work_in(run, column, by, time).with_times()
    parts = {}
    for part in work.parts:
        points = pl.DataFrame({"time": part.times, "value": part.values})
        tested = analytics.trends(points, confidence=confidence).drop_nulls("direction")
        course = courses.Course.of(part.times, part.values, work.period, np.median)
        parts[part.key] = _Slope(part.without_values(), next(iter(tested.to_dicts()), None), course)
    return _OfRun(work.subject, parts)


def _combined(runs: Sequence[_Slope], confidence: float) -> dict[str, Any]:
    """Return the figures of a stream across seeds, but for its direction."""
    tested = [run.tested for run in runs if run.tested is not None]
    slopes = [row["slope_per_second"] for row in tested]
    figures: dict[str, Any] = dict.fromkeys(_FIGURES) | {
        "count": sum(row["count"] for row in tested),
        "rising": sum(slope > 0 for slope in slopes),
        "falling": sum(slope < 0 for slope in slopes),
        "seeds": len(tested),
    }
    if not tested:
        return figures
    figures["tau"] = fmean(row["tau"] for row in tested)
    if len(tested) == 1 or all(row == tested[0] for row in tested):
        # Equal runs have no spread, and would prove any drift. So the test of one run decides.
        return figures | {name: tested[0][name] for name in ("p_value", *_SLOPES)}
    slope, low, high, p_value = intervals.mean(slopes, confidence)
    return figures | {"p_value": p_value, "slope_per_second": slope, "low": low, "high": high}


def _strays(line: pl.DataFrame) -> bool:
    """Return whether the band of a line lies far from the fitted one, as it does in an incident.

    An incident comes at the same time in all seeds, so they all agree on the slope that it gives.
    """
    known = line.drop_nulls()
    fitted = known["fitted"].to_numpy()
    nearest = fitted.clip(known["low"].to_numpy(), known["high"].to_numpy())
    is_visible = np.abs(nearest - fitted) > _VISIBLE * np.abs(fitted).max(initial=0)
    # A single window may hold the start of a queue that was empty.
    return sum(map(is_large_change, fitted[is_visible], nearest[is_visible])) > 1


def _course(row: dict[str, Any], outcome: Outcome, about: AcrossSeeds) -> str:
    """Return a trend in words, such as "rises in 9 of 10 seeds, on average by ..."."""
    is_rising = (row["slope_per_second"] or row["tau"]) > 0

    def text(slope: float) -> str:
        return value_text(slope * about.period.seconds, is_seconds=about.is_seconds)

    per_period = f"per {about.period.name}"
    if outcome is Outcome.NOT_FOUND:
        slope = f"slope {text(row['low'])} to {text(row['high'])} {per_period}"
        excludes_zero = row["low"] > 0 or row["high"] < 0
        return f"has no steady trend ({slope}{', which may be chance' * excludes_zero})"
    verb = "rises" if is_rising else "falls"
    if not row["slope_per_second"]:  # most values are equal
        return f"{verb} in a minority of the values"
    low, high = sorted(row[end] if is_rising else -row[end] for end in ("low", "high"))
    size = f"by {text(abs(row['slope_per_second']))} {per_period} ({text(low)} to {text(high)})"
    seeds = answers.in_seeds(row["rising" if is_rising else "falling"], row["seeds"])
    return f"{verb} {seeds}, on average {size}"

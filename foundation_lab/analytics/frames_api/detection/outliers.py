"""The result of `anomalies` for a series: the values that are far from their neighbours."""

from __future__ import annotations

import math
from collections.abc import Iterable, Sequence
from dataclasses import replace
from datetime import timedelta
from typing import Any, Final, NamedTuple

import numpy as np
import polars as pl

from foundation_lab.analytics.analyses.anomalies import wording
from foundation_lab.analytics.analyses.anomalies.findings import strictness
from foundation_lab.analytics.analyses.anomalies.series_anomalies import (
    find_shifts,
    find_undecided_shift,
    is_low_normal,
)
from foundation_lab.analytics.analyses.anomalies.unusual_periods import NORMAL_MAD
from foundation_lab.analytics.arguments import (
    group_columns,
    require_count,
    require_not_negative,
    require_positive,
    require_unused_names,
)
from foundation_lab.analytics.frames import Frame, Rows, Timed, per_group
from foundation_lab.analytics.frames_api.detection.captions import MOST_SENTENCES, formatter_of
from foundation_lab.analytics.frames_api.detection.trailing_spread import (
    spread_before,
    trailing_spread,
)
from foundation_lab.analytics.frames_api.series.anomaly_scores import (
    FEWEST_VALUES,
    scores_both_ways,
)
from foundation_lab.analytics.metrics.significance import change_size
from foundation_lab.analytics.named_series.grid import METRIC, STREAM
from foundation_lab.analytics.named_series.stream_series import FAILURES
from foundation_lab.analytics.named_series.table import SeriesTable
from foundation_lab.analytics.outcomes import (
    Outcome,
    is_large_change,
    is_large_change_of_share,
)
from foundation_lab.analytics.stats.floats import tick_count, ticks
from foundation_lab.analytics.subjects import messages_instead
from foundation_lab.formatting import count_text
from foundation_lab.presentation.prose import Note, code
from foundation_lab.presentation.values import NUMBER, SECONDS, SHARE
from foundation_lab.quantities import seconds

_WINDOW: Final = 300.0
_TICK, _ROW = "__tick", "__row"
_PAST: Final[dict[str, Any]] = {"baseline": pl.Float64, "spread": pl.Float64, "points": pl.Int64}
_RESULTS: Final = ("baseline", "spread", "score", "points", "episode", "is_start")


class Rule(NamedTuple):
    """The arguments of `anomalies` that say which values are unusual, and how clear they must be.

    `least_score` is the score of `anomaly_scores` that a value must exceed without a `window`.
    """

    window: float | None
    threshold: float
    refractory: float
    min_points: int
    min_deviation: float
    least_score: float = 1.0

    @classmethod
    def checked(
        cls,
        window: float | str | timedelta | None,
        threshold: float,
        refractory: float | str | timedelta,
        min_points: int,
        min_deviation: float,
    ) -> Rule:
        """Return the rule for a user's arguments, or raise the errors of `anomalies`."""
        return cls(
            None if window is None else require_positive("window", seconds(window, "window")),
            require_positive("threshold", threshold),
            require_not_negative("refractory", seconds(refractory, "refractory")),
            require_count("min_points", min_points, least=2),
            require_not_negative("min_deviation", min_deviation),
        )


class _Flagged(NamedTuple):
    """The unusual rows of a series, and the numbers of its values by how they were judged."""

    rows: pl.DataFrame
    judged: int
    unjudged: int
    without_second_check: int


def unusual_values(
    frame: Rows[Frame],
    column: str | None,
    by: str | Sequence[str],
    time: str,
    rule: Rule,
    *,
    cautions: Sequence[str],
) -> Frame:
    """Return the result of `anomalies` for one column."""
    frame = messages_instead(frame, by, column)
    timed = Timed.of(frame, time, "duration" if column is None else column)
    column = timed.column
    groups = group_columns(timed.rows, by)
    given = timed.in_time_order(groups).rows
    require_unused_names(given, _RESULTS, frame)
    rows = _prepared(given, column)
    length = rule.window or _default_window(given, groups, rule.min_points)
    parts = rows.partition_by(groups, maintain_order=True) if groups else [rows]
    flagged = [_flag(part, column, length, rule) for part in parts or [rows]]
    found = pl.concat(_with_episodes(part.rows, rule) for part in flagged)
    found = found.sort(_ROW).drop(_ROW, _TICK)

    timed = timed.used_by("anomalies", "Anomalies of {}", groups, keeps_series=True)
    findings = [
        wording.single_values(
            len(found),
            column,
            (row["time"], row["baseline"], row[column]),
            SECONDS if timed.about.is_seconds else NUMBER,
            formatter_of(timed),
        )
        for row in found.sort(-pl.col("score").abs(), maintain_order=True)
        .head(1)
        .cast({column: float})
        .to_dicts()
    ]
    timed = _concluded(timed, flagged, rule, findings, cautions=cautions)
    return timed.restored(found, "baseline", "spread")


def unusual_values_of_series(table: SeriesTable[Frame], rule: Rule) -> Frame:
    """Return the result of `anomalies` for named series."""
    rows = _prepared(table.rows, "value")
    parts = rows.partition_by("series", maintain_order=True) or [rows]
    rule = rule._replace(least_score=strictness(len(parts)))
    searched = [_search_series(part, table.window, rule) for part in parts]
    found = pl.concat(part.rows for part in searched).drop(_ROW, _TICK)

    timed = table.used_by("anomalies", f"Anomalies of {table.rows['series'].n_unique():,} series")
    quiet = [part for part, own in zip(parts, searched, strict=True) if own.rows.is_empty()]
    doubts = [doubt for part in quiet if (doubt := _doubt(part, table.window, timed, len(parts)))]
    findings, failing = _largest(found, table.window, timed), _on_usual_failures(quiet)
    timed = _concluded(timed, searched, rule, findings, cautions=failing, doubts=doubts)
    about = replace(
        timed.about,
        column="value",
        groups=("series",),
        series=timed.with_given_times(table.rows, "time"),
        main_columns=("time", "end", "series", "unit", "value", "baseline", "score"),
    )
    return replace(timed, about=about).converted(found, "time", "end")


# -- One series ------------------------------------------------------------------------------------


def _prepared(rows: pl.DataFrame, column: str) -> pl.DataFrame:
    value = pl.col(column).cast(pl.Float64)
    numbered = rows.with_row_index(_ROW).with_columns(ticks(rows["time"]).alias(_TICK))
    return numbered.filter(value.is_not_null(), value.is_not_nan())


def _default_window(rows: pl.DataFrame, groups: Sequence[str], min_points: int) -> float:
    """Return the default length of the window, in seconds."""
    steps = per_group(pl.col("time").cast(pl.Float64).diff(), groups)
    gap = rows.select(steps.median().fill_null(0)).item()
    return 100.0 * gap if min_points * gap > _WINDOW else _WINDOW


def _flag(part: pl.DataFrame, column: str, length: float, rule: Rule) -> _Flagged:
    """Return the unusual rows of one series with their scores, for a window of some length."""
    value, period = pl.col(column).cast(pl.Float64), tick_count("window", length)
    times, values = part[_TICK].to_numpy(), part.select(value).to_series().to_numpy()
    is_judged = times.searchsorted(times) - times.searchsorted(times - period) >= rule.min_points
    unchecked = 0
    past: Iterable[tuple[float, float, int]]
    if rule.window is None:
        scores = scores_both_ways(values, part["time"].cast(pl.Float64).to_numpy())
        is_first = np.arange(len(values)) < FEWEST_VALUES
        looks_ahead = is_first & ~is_judged & ~np.isnan(scores)
        ahead = times.searchsorted(times + period, "right") - times.searchsorted(times, "right")
        is_judged |= looks_ahead & (ahead >= rule.min_points)
        unchecked = int(np.sum(is_judged & np.isnan(scores)))
        chosen = np.flatnonzero(~(scores <= rule.least_score))  # this includes NaN
        backwards = -times[::-1], values[::-1]
        past = [
            spread_before(*backwards, period, len(values) - 1 - row)
            if looks_ahead[row]
            else spread_before(times, values, period, row)
            for row in chosen.tolist()
        ]
        part = part[chosen]
    else:
        past = trailing_spread(times.tolist(), values.tolist(), period)
    deviation = value - pl.col("baseline")
    rows = (
        part.hstack(pl.DataFrame(list(past), _PAST, orient="row"))
        .filter(pl.col("points") >= rule.min_points)
        .with_columns(score=deviation / pl.col("spread"))
        .filter(pl.col("score").abs() >= rule.threshold, deviation.abs() > rule.min_deviation)
        .select(*part.columns, "baseline", "spread", "score", "points")
    )
    return _Flagged(rows, int(is_judged.sum()), int((~is_judged).sum()), unchecked)


def _with_episodes(flagged: pl.DataFrame, rule: Rule) -> pl.DataFrame:
    numbers = _episodes(flagged[_TICK], tick_count("refractory", rule.refractory))
    episodes = pl.Series("episode", list(numbers), dtype=pl.Int64)
    return flagged.with_columns(episodes).with_columns(
        is_start=pl.col("episode").diff().fill_null(1) > 0
    )


def _episodes(ticks_of_flagged: Iterable[int], gap: int) -> Iterable[int]:
    episode, start = -1, 0
    for tick in ticks_of_flagged:
        if episode < 0 or tick - start >= gap:
            episode, start = episode + 1, tick
        yield episode


def _concluded(
    timed: Timed[Frame],
    parts: list[_Flagged],
    rule: Rule,
    findings: Sequence[str],
    *,
    cautions: Sequence[str],
    doubts: Sequence[str] = (),
) -> Timed[Frame]:
    """Return the rows with the headline of their search, and with what it could not judge."""
    is_judged = any(part.judged for part in parts)
    outcome = Outcome.of(is_significant=bool(findings), is_large=bool(doubts) or not is_judged)
    nothing = wording.NOTHING_FOUND if is_judged else wording.TOO_LITTLE_DATA
    headline, *notes = findings or doubts[:1] or [nothing]
    cautions, reason = (
        list(cautions),
        (f"each needs at least {rule.min_points} other values in its window"),
    )
    if doubts and not findings:
        cautions.append(wording.on_undecided("more data"))
    if not is_judged:
        cautions.append(Note(f"no values could be tested: {reason}", "analyse a longer period"))
    elif unjudged := sum(part.unjudged for part in parts):
        notes.append(f"{count_text(unjudged, 'value')} could not be tested: {reason}")
    if findings and (unchecked := sum(part.without_second_check for part in parts)):
        notes.append(
            f"{count_text(unchecked, 'value')} had fewer than {FEWEST_VALUES} neighbours on each "
            "side, so false positives are much more likely if the data is skewed"
        )
    about = replace(
        timed.about, lead=(headline,), outcome=outcome, cautions=(*timed.about.cautions, *cautions)
    )
    return replace(timed, about=about).noting(*notes)


# -- Several series --------------------------------------------------------------------------------


def matters(series: pl.DataFrame, first: float, second: float) -> bool:
    """Return whether a difference in the rows of one named series is worth a row of a result.

    A run has dozens of series, and most are nearly constant, so a trifle stands out in some.
    """
    role, unit = series["role"][0], series["unit"][0]
    if role == METRIC:  # only its owner knows how much is much
        return True
    if unit == SHARE:
        return is_large_change_of_share(first, second)
    is_trifle = unit == NUMBER and abs(second - first) < 1  # less than one request in a queue
    return is_large_change(first, second) and not is_trifle


def _search_series(part: pl.DataFrame, step: float, rule: Rule) -> _Flagged:
    """Return the lasting shifts of a series, and its unusual values outside them."""
    length = rule.window or _default_window(part, (), rule.min_points)
    flagged = _flag(part, "value", length, rule)
    single = flagged.rows.with_columns(end=pl.col("time") + step)
    values = part["value"].to_numpy()
    if rule.window is None and flagged.without_second_check:
        # The distance from the median alone would flag some value in most skewed series.
        others = np.sort(values)[1:-1]
        room = (rule.least_score - 1 / 2) * np.ptp(others)
        is_far = ~pl.col("value").is_between(others[0] - room, others[-1] + room)
        has_score = ~np.isnan(scores_both_ways(values, part["time"].to_numpy()))
        single = single.filter(is_far | pl.col(_ROW).is_in(part[_ROW].filter(has_score).implode()))
    shifts = _lasting_shifts(part, step).select(single.columns) if len(part) else single
    for begin, end in shifts.select("time", "end").rows():
        single = single.filter(~pl.col("time").is_between(begin - step, end))
    rows = pl.concat([shifts, single]).sort("time")
    kept = [matters(part, *pair) for pair in rows.select("baseline", "value").rows()]
    rows = _with_episodes(rows.filter(pl.Series(kept, dtype=pl.Boolean)), rule)
    return flagged._replace(rows=rows.select(pl.exclude("end"), "end"), without_second_check=0)


def _lasting_shifts(part: pl.DataFrame, step: float) -> pl.DataFrame:
    """Return the first row of each lasting shift, with the median of the shift as its value."""
    values, times = part["value"].to_numpy(), part["time"].to_numpy()
    shifts = find_shifts(values, only_rises=_is_low_normal(part))
    is_usual = np.ones(len(values), dtype=bool)
    for begin, end, _ in shifts:
        is_usual[begin:end] = False
    usual = values[is_usual]
    baseline = float(np.median(usual))
    spread = NORMAL_MAD * float(np.median(np.abs(usual - baseline)))
    figures = [
        (np.median(values[begin:end]), baseline, spread, score, times[end - 1] + step, len(usual))
        for begin, end, score in shifts
    ]
    schema = dict.fromkeys(["value", "baseline", "spread", "score", "end"], pl.Float64)
    table = pl.DataFrame(figures, {**schema, "points": pl.Int64}, orient="row")
    return part[[shift.begin for shift in shifts]].drop("value").hstack(table)


def _is_low_normal(part: pl.DataFrame) -> bool:
    return bool(len(part)) and is_low_normal(part["series"][0], part["unit"][0])


def _doubt(part: pl.DataFrame, step: float, timed: Timed[Any], subjects: int) -> str | None:
    """Return the clause for a large and lasting shift of a series in which nothing was found."""
    values = part["value"].to_numpy()
    shift = find_undecided_shift(values, subjects, only_rises=_is_low_normal(part))
    if shift is None:
        return None
    level, usual = float(np.median(values[shift])), float(np.median(np.delete(values, shift)))
    if not matters(part, usual, level):
        return None
    row = part.row(shift.start, named=True) | {"value": level, "baseline": usual}
    return wording.unproven(
        _describe(row | {"end": part["time"][shift.stop - 1] + step}, step, timed)
    )


def _on_usual_failures(parts: list[pl.DataFrame]) -> list[str]:
    """Return a caution for each of the streams without an anomaly that fail often."""
    cautions = []
    for part in parts:
        if len(part) and (part["role"][0], part["measure"][0]) == (STREAM, FAILURES):
            share = float((part["value"] * part["count"]).sum()) / float(part["count"].sum() or 1)
            if is_large_change_of_share(0.0, share):
                cautions.append(wording.error_rate(part["subject"][0], share))
    return cautions[:MOST_SENTENCES]


def _largest(found: pl.DataFrame, step: float, timed: Timed[Any]) -> list[str]:
    """Describe the largest change of some series: streams first, and shifts before spikes."""

    def rank(row: dict[str, Any]) -> tuple[bool, bool, float]:
        metric = "error_rate" if row["measure"] == FAILURES and row["unit"] == SHARE else "value"
        size = abs(change_size(metric, row["baseline"], row["value"]))
        return row["role"] == STREAM, not _is_single(row, step), size

    largest: dict[str, dict[str, Any]] = {}
    for row in sorted(found.to_dicts(), key=rank, reverse=True):
        largest.setdefault(row["series"], row)
    return [_describe(row, step, timed) for row in list(largest.values())[:MOST_SENTENCES]]


def _is_single(row: dict[str, Any], step: float) -> bool:
    return math.isclose(row["end"] - row["time"], step, rel_tol=1e-3)


def _describe(row: dict[str, Any], step: float, timed: Timed[Any]) -> str:
    interval = row["time"], row["time" if _is_single(row, step) else "end"]
    levels = row["baseline"], row["value"]
    return wording.change(code(row["series"]), levels, interval, row["unit"], formatter_of(timed))

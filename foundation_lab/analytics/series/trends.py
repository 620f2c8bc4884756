"""Trend test: whether a series increases or decreases over time, and at which rate."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import astuple, dataclass, fields
from typing import Any, Literal, cast, overload

import numpy as np
import polars as pl

from foundation_lab._suggestions import explains_keywords
from foundation_lab.analytics.arguments import (
    group_columns,
    require_confidence,
)
from foundation_lab.analytics.autocorrelation import inflation_of_tau
from foundation_lab.analytics.display import About, Described, about_of, as_sentence, described
from foundation_lab.analytics.floats import DURATION_DIGITS
from foundation_lab.analytics.frames import Frame, Rows, Timed, finite_rows, parts
from foundation_lab.analytics.ranks import kendall_test, median_slope
from foundation_lab.analytics.runs import Runs, Sweep, for_each_run
from foundation_lab.analytics.subjects import messages_instead, require_calls, unmixed
from foundation_lab.formatting import value_text

_MIN_VALUES = 5  # four points in perfect order still have p = 2 / 4! = 0.083
_MAX_PAIRED = 3_000  # Theil-Sen holds all pairs in memory: 36 MB for 3 000 points

_MAX_SCORE = 8
"""The widest interval of a significant slope, in standard deviations. The latencies of a growing
queue are so alike that the correction would otherwise admit almost any slope."""


@dataclass(frozen=True, slots=True)
class Trend(Described):
    """Result of `trend`.

    Attributes:
        direction: "increasing" or "decreasing" if the test is significant, else "none".
        p_value: Two-sided p-value of the Mann-Kendall test.
        tau: Kendall's tau-b between value and time, from -1 to 1.
        slope_per_second: Theil-Sen slope, in the column's unit per second.
        low: Lower end of the slope's confidence interval.
        high: Upper end of the slope's confidence interval.
        count: Number of values used.
    """

    direction: Literal["increasing", "decreasing", "none"]
    p_value: float
    tau: float
    slope_per_second: float
    low: float
    high: float
    count: int

    def _repr_html_(self) -> str:
        about = about_of(self) or About()
        return as_sentence(f"{course_text(self, about)} ({evidence_text(self, about)}).", about)


@overload
def trend(
    frame: Rows[Frame], column: str = "value", confidence: float = 0.95, *, time: str = "time"
) -> Trend: ...


@overload
def trend(
    frame: Runs[Frame] | Sweep,
    column: str = "value",
    confidence: float = 0.95,
    *,
    time: str = "time",
) -> Frame: ...


@explains_keywords
def trend(
    frame: Any, column: str = "value", confidence: float = 0.95, *, time: str = "time"
) -> Any:
    """Test a series for a monotonic trend and estimate its slope; both are robust to outliers.

    The test is Mann-Kendall: Kendall's tau between value and time. The p-value is exact for small
    series without ties; otherwise it uses the normal approximation corrected for ties (Mann,
    Econometrica 13, 1945; Kendall, "Rank Correlation Methods", 1975). The slope is the median of
    the slopes between all pairs of points, with Sen's interval (Sen, Journal of the American
    Statistical Association 63, 1968). If there are more than 3 000 points, the slope uses averages
    of successive points. A constant series has tau 0, p 1 and slope 0.

    Autocorrelation, as in successive queue lengths, can look like a trend. If successive values are
    correlated, the p-value and the interval allow for it (Hamed and Rao, "A modified Mann-Kendall
    trend test for autocorrelated data", Journal of Hydrology 204, 1998). The correction uses the
    stronger of two autocorrelations: that of the series, and that of a first-order autoregressive
    process with the same lag-1 correlation. If the test finds no trend, the interval includes 0.

    The waits in an overloaded queue are a random walk, which never returns to its line. Their slope
    varies far more between runs than the interval suggests, so compare several seeds.

    Args:
        frame: Rows in any order; a frame of polars or pandas. Null, NaN and infinite values in
            `column` are ignored. A dict of runs gives the frame of `trends`, with a row for each.
        column: Numeric column to test; without a column `value`, the default is `duration`. Of a
            recording, the default is the duration of its requests.
        confidence: Confidence level of the slope's interval; the significance level of the test is
            1 - `confidence`.
        time: Time column: seconds, dates, durations, or dates as text.

    Raises:
        ValueError: A column is unknown or not numeric, there are fewer than 5 values, all values
            are at one instant, or `confidence` is not between 0 and 1.

    Examples:
        >>> import polars as pl
        >>> memory = pl.DataFrame({"time": [0.0, 10.0, 20.0, 30.0, 40.0], "mib": [1, 3, 5, 7, 9]})
        >>> leak = trend(memory, "mib")
        >>> leak.direction, round(leak.tau, 12), leak.slope_per_second
        ('increasing', 1.0, 0.2)
    """
    if isinstance(frame, Mapping | Sweep):
        return trends(frame, column, confidence=confidence, time=time)
    confidence = require_confidence(confidence)
    require_calls(frame)
    frame = messages_instead(frame, column=column)
    timed = Timed.of(unmixed(frame) if column == "value" else frame, time, column)
    points = _points(timed.rows, timed.column, ())
    _require_enough(points, timed.column)
    about = timed.used_by("trend", "Trend of {}", keeps_series=True).about
    return described(_tested(points, confidence, about), about)


@explains_keywords
def trends(
    frame: Rows[Frame] | Runs[Frame] | Sweep,
    column: str = "value",
    by: str | Sequence[str] = (),
    *,
    confidence: float = 0.95,
    time: str = "time",
) -> Frame:
    """Test each group for a trend, as `trend` does.

    At a confidence of 0.95, one healthy group in twenty shows a trend by chance. Raise `confidence`
    if there are many groups.

    Args:
        frame: Rows in any order; a frame of polars or pandas.
            A dict of runs gives the result of each, with its key in a first column `run`.
        column: Numeric column to test, as in `trend`. Of a recording by service, the default is the
            duration of the calls that each service received.
        by: Columns to group by; without any, the whole frame is one group.
        confidence: Confidence level of the slopes' intervals and of the tests.
        time: Time column: seconds, dates, durations, or dates as text.

    Returns:
        One row per group with values, in order of first appearance: the columns of `by` and the
        attributes of `Trend`. All attributes but `count` are null if a group has fewer than 5
        values, or if all its values are at one instant.

    Raises:
        ValueError: A column is unknown or not numeric, `confidence` is not between 0 and 1, or a
            column of `by` has the name of a result column.

    Examples:
        >>> import polars as pl
        >>> memory = pl.DataFrame(
        ...     {"time": range(10), "host": ["a", "b"] * 5, "mib": [1, 7, 3, 7, 5, 7, 7, 7, 9, 7]}
        ... )
        >>> trends(memory, "mib", by="host").select("host", "direction", "slope_per_second").rows()
        [('a', 'increasing', 1.0), ('b', 'none', 0.0)]
    """
    if isinstance(frame, Mapping | Sweep):
        of_runs = for_each_run(trends, frame, column, by=by, confidence=confidence, time=time)
        return cast("Frame", of_runs)
    confidence = require_confidence(confidence)
    frame = messages_instead(frame, by, column)
    timed: Timed[Frame] = Timed.of(unmixed(frame, by) if column == "value" else frame, time, column)
    column = timed.column
    names = [each.name for each in fields(Trend)]
    groups = group_columns(timed.rows, by, reserved=[*names, "time", "value"], given=frame)
    timed = timed.used_by("trends", "Trend of {}", groups)
    found = []
    for key, part in parts(_points(timed.rows, column, groups), timed.rows, groups):
        is_enough = part.height >= _MIN_VALUES and part["time"].n_unique() > 1
        untested = [None] * 6 + [part.height]
        tested = astuple(_tested(part, confidence, timed.about)) if is_enough else untested
        found.append((*key, *tested))
    schema = {name: timed.rows.schema[name] for name in groups} | dict.fromkeys(names, pl.Float64)
    schema |= {"direction": pl.String(), "count": pl.Int64()}
    table = pl.DataFrame(found, schema=schema, orient="row")
    counts = {each: (table["direction"] == each).sum() for each in ("increasing", "decreasing")}
    named = [f"{each}: {count:,} of {len(table):,}" for each, count in counts.items() if count]
    if not groups and table["direction"].count():
        timed = timed.noting(f"{column} {_course(Trend(*table.row(0)), timed.about)}")
    elif table["direction"].count():
        timed = timed.noting("; ".join(named) or "no trend is significant")
    slopes = ["slope_per_second", "low", "high"] if timed.about.is_seconds else []
    return timed.converted(table, seconds=slopes)


def course_text(found: Trend, about: About) -> str:
    """Return a trend in words, such as "Duration rises by 1.1 ms a minute"."""
    subject = about.column or "value"
    subject = subject.capitalize() if subject in {"duration", "value"} else subject
    return f"{subject} {_course(found, about)}"


def _course(found: Trend, about: About) -> str:
    if found.direction == "none":
        return "has no steady trend"
    verb = "rises" if found.direction == "increasing" else "falls"
    if not found.slope_per_second:  # most values are equal
        return f"{verb} in a minority of the values"
    slope = abs(found.slope_per_second) * about.period.seconds
    size = value_text(slope, is_seconds=about.is_seconds)
    return f"{verb} by {size} per {about.period.name}"


def evidence_text(found: Trend, about: About) -> str:
    """Return the interval of the slope and the p-value in words."""
    low, high = (
        value_text(each * about.period.seconds, is_seconds=about.is_seconds)
        for each in (found.low, found.high)
    )
    chance = "p < 0.001" if found.p_value < 0.001 else f"p = {found.p_value:.2g}"
    return f"slope {low} to {high} per {about.period.name}, {chance}"


# -- private ---------------------------------------------------------------------------------------


def _points(rows: pl.DataFrame, column: str, groups: Sequence[str]) -> pl.DataFrame:
    """Return time and value in time order, without gaps."""
    points = finite_rows(rows, column, groups)
    return points.filter(pl.col("time").is_finite()).sort("time", maintain_order=True)


def _require_enough(points: pl.DataFrame, column: str) -> None:
    if points.height < _MIN_VALUES:
        raise ValueError(
            f"column={column!r} has {points.height} values; a trend needs at least {_MIN_VALUES}, "
            "so use a longer recording or narrower windows"
        )
    if points["time"].n_unique() == 1:
        raise ValueError(
            f"time={points['time'][0]!r} is the same for every value; "
            "a trend needs two instants or more, so use a longer recording"
        )


def _tested(points: pl.DataFrame, confidence: float, about: About) -> Trend:
    from scipy.special import ndtri, stdtr  # noqa: PLC0415 - scipy is slow to import

    times, values = points["time"].to_numpy(), points["value"].to_numpy()
    count = len(values)
    levels = values.round(DURATION_DIGITS) if about.is_seconds else values
    if levels.min() == levels.max():
        return Trend("none", 1.0, 0.0, 0.0, 0.0, 0.0, count)
    tau, p_value, z_score = kendall_test(times, levels)
    inflation = inflation_of_tau(levels)
    if inflation > 1:
        one_sided = p_value / 2  # it is exact in short series, and may underflow in long ones
        score = (float(ndtri(one_sided)) if one_sided else -z_score) / np.sqrt(inflation)
        p_value = 2 * float(stdtr(_degrees_of_freedom(count, inflation), score))
    is_significant = p_value < 1 - confidence

    block = -(-count // _MAX_PAIRED)
    if block > 1:
        starts = np.arange(0, count, block)
        sizes = np.diff(np.append(starts, count))
        times, values = (np.add.reduceat(each, starts) / sizes for each in (times, values))
        inflation = inflation_of_tau(values)
    limit = _critical_score(len(values), inflation, confidence)
    if is_significant:
        slope, low, high = median_slope(times, values, min(limit, _MAX_SCORE))
    else:
        slope, low, high = median_slope(times, values, limit)
        # The interval is approximate, or that of averages, so it can miss what the test allows.
        low, high = min(low, 0.0), max(high, 0.0)
    rising: Literal["increasing", "decreasing"] = "increasing" if tau > 0 else "decreasing"
    return Trend(
        direction=rising if is_significant else "none",
        p_value=p_value,
        tau=tau,
        slope_per_second=slope,
        low=low,
        high=high,
        count=count,
    )


def _critical_score(count: int, inflation: float, confidence: float) -> float:
    """Return where the test becomes significant, in standard deviations of independent values."""
    from scipy.special import ndtri, stdtrit  # noqa: PLC0415 - scipy is slow to import

    level = (1 + confidence) / 2
    if inflation == 1:
        return float(ndtri(level))
    return float(stdtrit(_degrees_of_freedom(count, inflation), level) * np.sqrt(inflation))


def _degrees_of_freedom(count: int, inflation: float) -> float:
    """Return the effective number of independent values, less the two parameters of a line."""
    return max(count / inflation - 2, 1)

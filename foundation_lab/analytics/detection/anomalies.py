"""Anomalies: unusual periods of calls, or values far from those of a trailing window."""

from __future__ import annotations

import math
from bisect import bisect_left, insort
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import partial
from typing import cast

import numpy as np
import polars as pl

from foundation_lab._suggestions import explains_keywords
from foundation_lab.analytics.arguments import (
    group_columns,
    require_count,
    require_not_negative,
    require_positive,
    require_unused_names,
)
from foundation_lab.analytics.floats import Numbers, tick_count, ticks
from foundation_lab.analytics.frames import Frame, Rows, Timed
from foundation_lab.analytics.runs import Runs, Sweep, for_each_run
from foundation_lab.analytics.series.anomaly_scores import may_be_anomalies
from foundation_lab.analytics.series.unusual_periods import (
    NORMAL_MAD,
    find_unusual_periods,
    holds_calls,
)
from foundation_lab.analytics.subjects import messages_instead
from foundation_lab.quantities import seconds

_WINDOW, _THRESHOLD, _MIN_POINTS, _MIN_DEVIATION = 300.0, 3.5, 10, 1e-9
_TICK, _ROW = "__tick", "__row"


@explains_keywords
def anomalies(
    frame: Rows[Frame] | Runs[Frame] | Sweep,
    column: str | None = None,
    window: float | str | None = None,
    *,
    threshold: float = _THRESHOLD,
    refractory: float | str = 0.0,
    by: str | Sequence[str] = (),
    min_points: int = _MIN_POINTS,
    min_deviation: float = _MIN_DEVIATION,
    time: str = "time",
) -> Frame:
    """Return the unusual periods of a recording or its calls, or the unusual values of a series.

    **Periods.** For a recording, or its requests, calls or sessions, the result has a row for each
    period in which they were slower or failed more often than in the rest of the time. A period has
    at least five such calls, and lies at least twice as far above the usual level as any equally
    long stretch of the rest. So single slow calls, and queues that form by chance, do not count.
    Fewer calls make a period only in a freeze: they took ten times as long as usual, and no other
    call began meanwhile although 30 were due. A call is compared with those of its own operation,
    and nested calls count once. A steady rise to less than ten times counts as usual; see `trend`.
    A quarter of the calls must be healthy. The messages of consumers are not requests; to search
    them, give `recording.work("messages")`.

    **Values.** For any other frame, or if an argument other than `by` and `time` is given, the
    result has the rows whose robust z-score against a trailing window reaches a threshold. If
    `window` is not given, a row must also score above 1 in `anomaly_scores`. This second check
    avoids many false alarms on skewed values, such as latencies, and on counts of rare events. It
    applies only to rows with at least 58 earlier values.

    The baseline of a row at time t is the rows in [t - window, t), so rows at the same instant are
    not part of it. The score is (value - median) / (1.4826 MAD), where MAD is the median absolute
    deviation from the median. If more than half of the window has one value, MAD is 0 (float
    rounding aside) and 1.2533 times the mean absolute deviation replaces the denominator. If that
    is 0 too, the window is constant and any other value scores plus or minus infinity. Both factors
    scale the denominator to the standard deviation of normal data.

    Flagged rows are grouped into episodes. An episode starts with a flagged row and includes the
    flagged rows of the next `refractory` seconds, so a lasting fault starts a new episode every
    `refractory` seconds.

    Source: Iglewicz and Hoaglin, "How to Detect and Handle Outliers" (1993), for the score and the
    default threshold of 3.5.

    Args:
        frame: A polars or pandas frame with rows in any order. If the rows of a group are not in
            time order, the rows are sorted by time. Rows with null or NaN in `column` are ignored.
            A dict of runs gives the result of each, with its key in a first column `run`.
        column: Numeric column whose single values are checked; by default `duration`.
        window: Length of the trailing window in seconds, or as text: ``"1h"``. The default is
            300 s. If 300 s would typically contain fewer than `min_points` rows, the default is 100
            times the median gap between rows.
        threshold: Smallest absolute score that is flagged.
        refractory: Length of an episode in seconds; with 0 every flagged row is an episode.
        by: Columns to group by; each group has its own baseline and episodes.
        min_points: Rows that the window needs for a score.
        min_deviation: A value that deviates from the median by at most this amount, in the unit of
            `column`, is never flagged. The default ignores float rounding errors around a constant.
        time: Time column: seconds, dates, durations, or dates as text.

    Returns:
        The periods in time order: the columns of `by`, `time` and `end` (when its first call
        began and its last one ended), `finding` (``slow``, ``failing`` or ``slow and failing``),
        `count`, `duration` (the median of its successful calls), `baseline` (that median outside
        all periods), `error_ratio`, `usual_error_ratio`, `score` (standard errors), `episode` and
        `is_start` (each period is an episode), `spread` (the estimated standard deviation around
        `baseline`) and `points` (the calls outside all periods). The other columns of the calls
        follow, such as `correlation_id`. They are those of the period's most unusual call: the
        slowest one, or in a failing period the slowest that failed.

        Or the flagged rows in the order of the frame: its columns, `baseline` (median), `spread`
        (estimated standard deviation), `score`, `points` (rows in the window), `episode` (Int64,
        from 0 in each group) and `is_start` (Boolean, first row of its episode).

    Raises:
        ValueError: `window` or `threshold` is not above 0, `refractory` or `min_deviation` is
            negative, `min_points` is below 2, a column is unknown or not numeric, a column of `by`
            has the name of a result column, or a time is missing.

    Examples:
        >>> from foundation_lab import Backend, ErrorRate, Simulation, Window, Workload, inject, lab
        >>> from foundation_lab import poisson
        >>> sim = Simulation(seed=1)
        >>> db = Backend(sim, "db", concurrency=4, service_time=0.02)
        >>> _ = Workload(sim, "readers", poisson(rate=10), db.request)
        >>> _ = inject(sim, db, ErrorRate(rate=1), when=Window(start=20, duration=10))
        >>> found = anomalies(lab.run(sim, until=60))
        >>> [(round(time), round(end), what) for time, end, what in found[:, :3].rows()]
        [(20, 30, 'failing')]

        The window 8, 9, 10, 11, 12 has median 10 and MAD 1, so 20 scores 10 / 1.4826.

        >>> import polars as pl
        >>> times = [0.0, 1.0, 2.0, 3.0, 4.0, 5.0]
        >>> load = pl.DataFrame({"time": times, "queue": [8, 9, 10, 11, 12, 20]})
        >>> found = anomalies(load, "queue", window=60.0, min_points=5)
        >>> found.select("time", "queue", "baseline", pl.col("score").round(3), "is_start").rows()
        [(5.0, 20, 10.0, 6.745, True)]
    """
    if isinstance(frame, Mapping | Sweep):
        of_runs = for_each_run(
            anomalies,
            frame,
            column,
            window,
            threshold=threshold,
            refractory=refractory,
            by=by,
            min_points=min_points,
            min_deviation=min_deviation,
            time=time,
        )
        return cast("Frame", of_runs)
    options = (column, window, threshold, refractory, min_points, min_deviation)
    defaults = (None, None, _THRESHOLD, 0.0, _MIN_POINTS, _MIN_DEVIATION)
    if options == defaults and holds_calls(frame):
        return find_unusual_periods(frame, by, time)
    frame = messages_instead(frame, by, column)
    timed = Timed.of(frame, time, "duration" if column is None else column)
    column = timed.column
    given = timed.rows
    groups = group_columns(given, by)
    given = timed.in_time_order(groups).rows
    length = (
        _default_window(given, groups, min_points) if window is None else seconds(window, "window")
    )
    refractory = seconds(refractory, "refractory")
    require_positive("window", length)
    threshold = require_positive("threshold", threshold)
    require_not_negative("refractory", refractory)
    min_deviation = require_not_negative("min_deviation", min_deviation)
    min_points = require_count("min_points", min_points, least=2)
    require_unused_names(
        given, ["baseline", "spread", "score", "points", "episode", "is_start"], frame
    )
    value = pl.col(column).cast(pl.Float64)
    rows = (
        given.with_row_index(_ROW)
        .with_columns(ticks(given["time"]).alias(_TICK))
        .filter(value.is_not_null(), value.is_not_nan())
    )
    period = tick_count("window", length)
    gap = tick_count("refractory", refractory)
    unusual = (pl.col("score").abs() >= threshold) & (
        (value - pl.col("baseline")).abs() > min_deviation
    )
    parts = rows.partition_by(groups, maintain_order=True) if groups else [rows]
    judged = partial(_scored, column=column, period=period, min_points=min_points)
    flagged = [
        _with_episodes(judged(part, selects=window is None).filter(unusual), gap) for part in parts
    ]
    empty = _with_episodes(judged(rows.clear(), selects=False), gap)
    found = pl.concat([empty, *flagged]).sort(_ROW).drop(_ROW, _TICK)
    timed = timed.used_by("anomalies", "Anomalies of {}", groups, keeps_series=True)
    if holds_calls(frame):
        timed = timed.noting("these are single calls; without further arguments, you get periods")
    return timed.restored(found, "baseline", "spread")


def _default_window(rows: pl.DataFrame, groups: Sequence[str], min_points: int) -> float:
    """Return the default length of the window, in seconds."""
    steps = pl.col("time").cast(pl.Float64).diff()
    steps = steps.over(groups) if groups else steps
    gap = rows.select(steps.median().fill_null(0)).item()
    return 100.0 * gap if min_points * gap > _WINDOW else _WINDOW


def _scored(
    part: pl.DataFrame, column: str, period: int, min_points: int, *, selects: bool
) -> pl.DataFrame:
    """Return the rows with their scores; with `selects`, only those that may be anomalies."""
    value = pl.col(column).cast(pl.Float64)
    times, values = part[_TICK], part.select(value).to_series()
    found: Iterable[tuple[float, float, int]]
    if selects:
        instants = part["time"].cast(pl.Float64).to_numpy()
        chosen = np.flatnonzero(may_be_anomalies(values.to_numpy(), instants))
        past_of = partial(spread_before, times.to_numpy(), values.to_numpy(), period)
        found, part = map(past_of, chosen), part[chosen]
    else:
        found = trailing_spread(times.to_list(), values.to_list(), period)
    past = pl.DataFrame(
        list(found),
        schema={"baseline": pl.Float64, "spread": pl.Float64, "points": pl.Int64},
        orient="row",
    )
    return (
        part.hstack(past)
        .filter(pl.col("points") >= min_points)
        .with_columns(score=(value - pl.col("baseline")) / pl.col("spread"))
        .select(*part.columns, "baseline", "spread", "score", "points")
    )


def _with_episodes(flagged: pl.DataFrame, gap: int) -> pl.DataFrame:
    episodes = pl.Series("episode", list(_episodes(flagged[_TICK], gap)), dtype=pl.Int64)
    return flagged.with_columns(episodes).with_columns(
        is_start=pl.col("episode").diff().fill_null(1) > 0
    )


def _episodes(ticks_of_flagged: Iterable[int], gap: int) -> Iterable[int]:
    episode, start = -1, 0
    for tick in ticks_of_flagged:
        if episode < 0 or tick - start >= gap:
            episode, start = episode + 1, tick
        yield episode


# -- Trailing spread -------------------------------------------------------------------------------
# The window is a sorted list with the median in the middle. Deviations from the median grow
# outwards from there, so a binary search finds their median. A row costs microseconds, and memory
# holds one window, however many rows there are.

NORMAL_MEAN = 1.2533
"""Standard deviation of a normal distribution, divided by its mean absolute deviation."""

ROUNDING = 1e-9
"""Share of the median below which a median absolute deviation is rounding, that is 0."""


def trailing_spread(
    ticks: Sequence[int], values: Sequence[float], period: int
) -> Iterator[tuple[float, float, int]]:
    """Yield median, estimated standard deviation and number of the values before each row.

    Args:
        ticks: The time of each row as a whole number; it does not go back.
        values: The value of each row; none is NaN.
        period: The length of the window: a row at t has the values of [t - period, t).
    """
    window: list[float] = []
    first = added = 0
    for tick in ticks:
        while ticks[added] < tick:
            insort(window, values[added])
            added += 1
        while first < added and ticks[first] < tick - period:
            del window[bisect_left(window, values[first])]
            first += 1
        if window:
            median = _median(window)
            yield median, _spread(window, median), len(window)
        else:
            yield math.nan, math.nan, 0


def spread_before(
    ticks: Numbers, values: Numbers, period: int, row: int
) -> tuple[float, float, int]:
    """Return what `trailing_spread` yields for a single row."""
    first, last = np.searchsorted(ticks, [ticks[row] - period, ticks[row]])
    window = np.sort(values[first:last]).tolist()
    if not window:
        return math.nan, math.nan, 0
    median = _median(window)
    return median, _spread(window, median), len(window)


def _median(ordered: list[float]) -> float:
    half, is_odd = divmod(len(ordered), 2)
    return ordered[half] if is_odd else (ordered[half - 1] + ordered[half]) / 2


def _spread(window: list[float], median: float) -> float:
    """Return the standard deviation that the deviations from the median stand for."""
    by_median = _median_deviation(window, median) * NORMAL_MAD
    if by_median > ROUNDING * abs(median):
        return by_median
    return math.fsum(abs(value - median) for value in window) / len(window) * NORMAL_MEAN


def _median_deviation(window: list[float], median: float) -> float:
    """Return the median of the absolute deviations from the median."""
    half, is_odd = divmod(len(window), 2)
    count = half + 1 if is_odd else half  # of values that are nearest to the median
    low, high = 0, len(window) - count
    while low < high:
        begin = (low + high) // 2
        if median - window[begin] > window[begin + count] - median:
            low = begin + 1
        else:
            high = begin
    last = max(median - window[low], window[low + count - 1] - median)
    if is_odd:
        return last
    left = median - window[low - 1] if low else math.inf
    right = window[low + count] - median if low + count < len(window) else math.inf
    return (last + min(left, right)) / 2

"""Anomalies: unusual periods of calls, or values far from those of a trailing window."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from datetime import timedelta
from typing import Literal, cast

from foundation_lab.analytics.analyses.anomalies.wording import ONLY_SINGLE_VALUES
from foundation_lab.analytics.frames import Frame, Rows
from foundation_lab.analytics.frames_api.detection.outliers import (
    Rule,
    unusual_values,
    unusual_values_of_series,
)
from foundation_lab.analytics.frames_api.detection.periods import find_unusual_periods
from foundation_lab.analytics.frames_api.detection.sources import holds_calls, needs_series
from foundation_lab.analytics.named_series.table import series_of
from foundation_lab.analytics.runs import Runs, Sweep, for_each_run
from foundation_lab.analytics.selection import selects
from foundation_lab.clock import Moment
from foundation_lab.errors import UnknownName

_THRESHOLD, _MIN_POINTS, _MIN_DEVIATION = 3.5, 10, 1e-9
_DEFAULTS = {
    "threshold": _THRESHOLD,
    "refractory": 0.0,
    "min_points": _MIN_POINTS,
    "min_deviation": _MIN_DEVIATION,
}
_METHODS = ("periods", "values")


@selects()
def anomalies(
    frame: Rows[Frame] | Runs[Frame] | Sweep,
    column: str | None = None,
    window: float | str | timedelta | None = None,
    *,
    threshold: float = _THRESHOLD,
    refractory: float | str | timedelta = 0.0,
    by: str | Sequence[str] = (),
    min_points: int = _MIN_POINTS,
    min_deviation: float = _MIN_DEVIATION,
    time: str = "time",
    method: Literal["periods", "values"] | None = None,
    client: str | None = None,
    outcome: str | None = None,
    start: Moment | None = None,
    end: Moment | None = None,
) -> Frame:
    """Detect anomalous periods in a recording or its calls, or outliers in a series.

    For the same findings as a short table, use `lab.anomalies`.

    **Periods.** For a recording, or its requests, calls or sessions, the result has one row for
    each period with an elevated error rate, typical latency or tail latency. Stuck work in a
    recording counts as failed. Isolated slow calls, most random queue build-ups and gradual drifts
    are not reported. Each call is compared with other calls of the same operation, and nested calls
    are counted once. Each stream is also searched separately. In imported traces only requests are
    searched, so pass `recording.work("messages")` to analyse consumers.

    `conclusion` returns the outcome, which is inconclusive if there are too few rows or if a large,
    sustained rise is not statistically significant. A constantly high error rate is reported as a
    caveat rather than a period.

    **Several series.** For a result of `time_series`, imported metrics, or a wide or long
    dataframe, each series is searched for sustained rises and for outliers. Sustained drops also
    count, except in latencies and errors. The more series there are, the more a value must stand
    out.

    **Outliers.** For any other dataframe, or if you pass ``method="values"`` or one of that
    method's options, the result contains the rows whose robust z-score against a trailing window
    reaches `threshold`. Unless you set `window`, a row must also score above 1 in `anomaly_scores`,
    which avoids many false alarms on skewed values such as latencies and on counts of rare events.
    The first 58 rows have no such score, so they are checked against the rows that follow them.
    This second check is skipped only for rows with fewer than 58 values on both sides.

    The baseline for a row at time t consists of the rows in [t - window, t), which excludes rows
    with the same timestamp. The score is (value - median) / (1.4826 MAD), where MAD is the median
    absolute deviation. If more than half of the window has the same value, MAD is 0 (up to
    rounding) and the denominator becomes 1.2533 times the mean absolute deviation. If that is also
    0, the window is constant and any other value scores plus or minus infinity. Both factors scale
    the denominator to the standard deviation of normal data. The score and the default threshold
    come from Iglewicz and Hoaglin, "How to Detect and Handle Outliers" (1993).

    Flagged rows are grouped into episodes. An episode starts at a flagged row and includes those in
    the next `refractory` seconds, so a sustained fault starts a new episode at that interval.

    A sweep lists the periods that its seeds share, and counts those seeds in `found_in`. A row has
    no `time` if most seeds have such a period, but at different times.

    Args:
        frame: A recording, or a polars or pandas dataframe with rows in any order. The rows are
            sorted by time if any group is out of order. Pass a dict of runs to analyse each one,
            with its key in a leading `run` column. Pass the result of `lab.sweep` to combine its
            replications.
        column: The numeric column to check for outliers, `duration` by default. Null and NaN values
            are ignored.
        window: The length of the trailing window, in seconds or as a string such as ``"1h"``.
            Defaults to 300 s, or to 100 times the median gap between rows if 300 s would typically
            contain fewer than `min_points` rows.
        threshold: The smallest absolute score to flag.
        refractory: The episode length in seconds. With 0, every flagged row is a separate episode.
        by: Columns to group by. Each group has a separate baseline and episodes.
        min_points: The minimum number of rows in the window needed to compute a score.
        min_deviation: Values within this distance of the median, in the unit of `column`, are never
            flagged. The default ignores floating-point noise around a constant.
        time: The time column, containing seconds, datetimes, durations or date strings.
        method: ``"periods"`` or ``"values"`` (outliers). By default it is inferred from the other
            arguments, with a caveat if they select outlier detection for calls.
        client: Only include this client's requests.
        outcome: Only include work with this outcome, such as ``"ok"``.
        start: Only include work that started at or after this time, such as ``120`` (seconds),
            ``"2m"`` or ``"12:05"``.
        end: Only include work that started before this time.

    Returns:
        For periods, one row per period in time order, with the `by` columns and:

        - `time`, `end`: when the period's first call started and its last call ended
        - `finding`: ``slow``, ``failing`` or ``slow and failing``
        - `count`, `duration`, `error_ratio`: its number of calls, the median duration of the
          successful ones, and its error rate
        - `baseline`, `usual_error_ratio`, `points`: the median duration, error rate and number of
          calls outside all periods
        - `score`, `spread`: the deviation in standard errors, and the estimated standard deviation
          around `baseline`
        - `episode`, `is_start`: each period is one episode
        - the remaining call columns, such as `correlation_id`, taken from the period's slowest call
          or, in a failing period, its slowest failed call
        - without `by`: `stream` (the stream in which the period is clearest), `stream_duration` and
          `stream_error_ratio`. Periods that appear in only one stream are listed last, and all
          their statistics refer to that stream.

        For outliers, the flagged rows in input order, with the additional columns `baseline` (the
        median), `spread` (the estimated standard deviation), `score`, `points` (rows in the
        window), `episode` (Int64, numbered from 0 in each group) and `is_start` (true for the first
        row of an episode). For several series, the rows come from `time_series`, and `end` is the
        end of the window or of the rise.

    Raises:
        ValueError: If `window` or `threshold` is not positive, `refractory` or `min_deviation` is
            negative, `min_points` is less than 2, a column is missing or not numeric, a `by` column
            clashes with a result column, a timestamp is missing, or `method` is unknown or does not
            fit the data or the other arguments.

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
    del client, outcome, start, end  # applied by the decorator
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
            method=method,
        )
        return cast("Frame", of_runs)
    is_of_values = selects_values(
        method,
        column=column,
        window=window,
        threshold=threshold,
        refractory=refractory,
        min_points=min_points,
        min_deviation=min_deviation,
    )
    are_calls = holds_calls(frame)
    if are_calls and not is_of_values:
        return find_unusual_periods(frame, by, time)
    if method == "periods":
        raise ValueError(
            "method='periods' requires a recording, or one of its work tables such as "
            "recording.requests. For other dataframes, use lab.anomalies."
        )
    rule = Rule.checked(window, threshold, refractory, min_points, min_deviation)
    if column is None and not by and needs_series(frame, "duration", time):
        return unusual_values_of_series(series_of(frame, time=time), rule)
    is_implicit = are_calls and method is None and column in (None, "duration")
    return unusual_values(
        frame, column, by, time, rule, cautions=[ONLY_SINGLE_VALUES] * is_implicit
    )


def selects_values(method: str | None, **options: object) -> bool:
    """Return whether `method`, or an option that only it has, selects the search for values.

    Raises:
        ValueError: The method is unknown, or does not have one of the given options.
    """
    if method is not None and method not in _METHODS:
        raise UnknownName.among("method", method, _METHODS)
    given = [name for name, value in options.items() if value != _DEFAULTS.get(name)]
    if method == "periods" and given:
        raise ValueError(
            f"{given[0]} applies only to method='values'. Omit it to detect anomalous periods."
        )
    return method == "values" or bool(given)

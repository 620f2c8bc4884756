"""Correlations of many series: which ones are compared, and the table of their pairs."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Final, Unpack, cast

import numpy as np
import polars as pl

from foundation_lab.analytics.arguments import require_not_negative
from foundation_lab.analytics.frames import Frame, Rows, Timed
from foundation_lab.analytics.named_series.table import SeriesTable, series_of
from foundation_lab.analytics.relations import compared_series, findings, what_users_see
from foundation_lab.analytics.relations.best_lags import best_lags
from foundation_lab.analytics.relations.compared_series import Compared
from foundation_lab.analytics.relations.correlation_significance import clear_lags, p_values
from foundation_lab.analytics.relations.pairs import PAIRS, table_of_pairs
from foundation_lab.analytics.runs import Runs, Sweep, for_each_run
from foundation_lab.analytics.selection import Selection, selects_rows
from foundation_lab.analytics.subjects import (
    are_named_series,
    lack_of_calls,
    note_on_overdue,
    require_calls,
    unmixed,
)
from foundation_lab.quantities import seconds
from foundation_lab.recording import dataframes
from foundation_lab.recording.recording import Recording

_MOST_LAGS: Final = 60
"""The lags that are tried in each direction by default. Each one makes the test stricter."""

_VALUES_PER_LAG: Final = 4
"""The default lags also reach at most a quarter of the series, so that most values have a pair."""

_EXACT: Final = 0.9999
"""Measured series correlate less than this. From here on, one is computed from the other, as the
idle share is from the busy one."""


@selects_rows
def correlations(
    frame: Rows[Frame] | Runs[Frame] | Sweep,
    column: str | Sequence[str] | None = None,
    by: str | Sequence[str] | None = None,
    window: float | str | None = None,
    *,
    max_lag: float | str | None = None,
    time: str = "time",
    **_: Unpack[Selection],
) -> Frame:
    """Return what goes together with what users see, or how all pairs of some series correlate.

    Of a recording, the latency and the failures of each stream are compared with the other series
    of `time_series`, such as the own time and the queue of each service. The caption and the plot
    give the finding. These rows follow those of the pairs described next; a result of
    `time_series` gives only them. Of metrics and of a long frame, all pairs of series are compared.

    Otherwise there is one series for each value of `by`, or else one for each numeric column. Each
    is first averaged over time windows, starting with the window that contains the first row.
    Windows without a value are ignored. Of calls and other work, the series are the mean durations
    of the services; those of a single service are its rate, its error ratio and the mean duration
    of its successful calls. Clients, and wrappers such as retries, repeat the durations of what
    they call. They are left out if two other services remain, unless `by` and `window` are given.

    The p-value is that of Pearson's correlation, using the effective sample size to account for
    autocorrelation (Bartlett, Journal of the Royal Statistical Society 98, 1935). It is multiplied
    by the number of lags and the number of series pairs tried (Bonferroni), because even two random
    series correlate strongly at some lag. A p-value below 0.05 indicates that the two series move
    together. For skewed values and rare events, the p-value comes from an approximate permutation
    test. An incident that happens once moves many series at once, and may not be significant. A
    strong correlation is then undecided; see `conclusion`.

    Args:
        frame: Rows in any order; a frame of polars or pandas.
            A dict of runs gives the result of each, with its key in a first column `run`.
            The results of `lab.sweep` give the answer across their seeds.
        column: With `by`, the numeric column to average. If it is omitted, rows are counted in the
            given `window`; without one, `value` or `duration` is averaged. Without `by`, the
            columns to compare; if omitted, all with numbers or durations, except identifiers.
        by: Columns whose values name the series. Of more than 500 series, those with the most rows
            are compared, with a warning.
        window: Length of a window and step between lags, in seconds or as text: ``"5m"``. The
            default is that of `tumbling`, or for columns the usual distance between two rows.
        max_lag: Largest lag, likewise; by default 60 windows, and at most a quarter of the series.
        time: Time column: seconds, dates, durations, or dates as text.

    Returns:
        One row per pair, the most significant first. Among the rows of streams, which have the
        stream's series as `second`, those that the caption names come first.

        - `first`, `second`: the names of the series
        - `lag`: the seconds by which the second follows the first where they correlate most. In
          the rows of streams, it is 0 unless it is clear.
        - `correlation` (-1 to 1), `pairs` (of windows), `p_value`: the figures at that lag. Like
          `lag`, they are null if a series is constant or too short.
        - `unshifted`: the correlation without a lag
        - `is_lag_clear`: whether the lag is significant, and clearly fits better than none
        - `is_repeat`: whether the two are equal by construction, as a client and what it calls

    Raises:
        ValueError: A column is unknown or not numeric, `window` is not above 0, or
            `max_lag` is negative.

    Examples:
        >>> import polars as pl
        >>> queue = [0, 5, 0, 1, 0, 7, 2, 0, 3, 0, 0, 6, 1, 4, 0, 2] * 4
        >>> load = pl.DataFrame({"time": range(64), "web": queue, "db": [0, 0, *queue[:-2]]})
        >>> correlations(load, max_lag=5).select("first", "second", "lag", "pairs").rows()
        [('web', 'db', 2.0, 62)]
    """
    if isinstance(frame, Mapping | Sweep):
        of_runs = for_each_run(correlations, frame, column, by, window, max_lag=max_lag, time=time)
        return cast("Frame", of_runs)
    if max_lag is not None:
        max_lag = require_not_negative("max_lag", seconds(max_lag, "max_lag"))
    if by is not None or column is not None:
        return _result(_as_named(frame, column, by, window, time), max_lag, frame)
    if not _has_rows_to_pair(frame):
        return _of_named_series(series_of(frame, window, time=time), max_lag, frame)

    if isinstance(frame, Recording):
        table: SeriesTable[Frame] = series_of(cast("Frame", frame), window, for_pairs=True)
        earlier = _all_pairs(compared_series.without_groups(frame, None, window, time), max_lag)
        return _of_named_series(table, max_lag, frame, earlier)
    compared = compared_series.without_groups(frame, None, window, time)
    if compared.series.columns == ["value"]:  # a long frame
        return _of_named_series(series_of(frame, window, time=time), max_lag, frame)
    return _result(compared, max_lag, frame)


def _as_named(
    frame: Rows[Frame],
    column: str | Sequence[str] | None,
    by: str | Sequence[str] | None,
    window: float | str | None,
    time: str,
) -> Compared[Frame]:
    """Return the series that `column` and `by` name."""
    require_calls(frame)
    if by is None:
        return compared_series.without_groups(frame, column, window, time)
    if not (column is None or isinstance(column, str)):
        raise ValueError(f"column={column!r}: with `by`, give one column")
    source = unmixed(frame, by) if window is None else frame
    return compared_series.of_groups(source, column, by, window, time, keeps_all=window is not None)


def _has_rows_to_pair(source: Rows[Frame]) -> bool:
    """Return whether a source has calls, other work or columns, whose pairs begin the result."""
    if isinstance(source, Recording):
        return not lack_of_calls(source)
    require_calls(source)
    return not dataframes.is_frame(source) or not are_named_series(source)


def _result(compared: Compared[Frame], max_lag: float | None, source: object) -> Frame:
    """Return the result for all pairs of some series."""
    pairs = _all_pairs(compared, max_lag)
    finding = findings.among_all_pairs(pairs, compared, source)
    series = compared.rows_of(finding.series) if finding.series else None
    return _with_finding(compared.timed, finding, series).converted(pairs, seconds=["lag"])


def _of_named_series(
    table: SeriesTable[Frame],
    max_lag: float | None,
    source: object,
    earlier: pl.DataFrame | None = None,
) -> Frame:
    """Return the result for the series of `time_series`, after the `earlier` rows."""
    if not what_users_see.has_streams(table.rows):
        return _result(compared_series.of_table(table), max_lag, source)
    table = table.aligned()
    steps = _steps(max_lag, table.window, table.rows["time"].n_unique())
    explained = what_users_see.explain(table, steps)
    finding = findings.of_streams(explained, table, source)
    series = None
    if finding.series:
        series = pl.concat(table.rows.filter(series=name) for name in finding.series)
        series = series.select("time", "series", "unit", "value")
    timed = table.used_by("correlations", "Correlations of what users see")
    # Work that hangs is in no latency and in no failure, so all may seem well.
    finding = finding._replace(cautions=(*note_on_overdue(source), *finding.cautions))
    timed = _with_finding(timed, finding, series)
    timed = replace(timed, about=replace(timed.about, main_rows=what_users_see.IS_OF_A_STREAM))
    parts = [pl.DataFrame(schema=PAIRS) if earlier is None else earlier]
    return timed.converted(pl.concat(parts + [one.pairs for one in explained]), seconds=["lag"])


def _with_finding(
    timed: Timed[Frame], finding: findings.Finding, series: pl.DataFrame | None
) -> Timed[Frame]:
    about = replace(
        timed.about,
        lead=finding.sentences,
        outcome=finding.outcome,
        cautions=finding.cautions,
        series=None if series is None else timed.with_given_times(series, "time"),
    )
    return replace(timed, about=about)


def _steps(max_lag: float | None, window: float, windows: int) -> int:
    """Return the largest lag to try, in windows."""
    if max_lag is None:
        return min(_MOST_LAGS, windows // _VALUES_PER_LAG)
    return min(math.floor(max_lag / window + 1e-9), max(windows - 1, 0))


def _all_pairs(compared: Compared[Frame], max_lag: float | None) -> pl.DataFrame:
    """Return each pair of series at its best lag, the most significant first."""
    steps = _steps(max_lag, compared.window, compared.series.height)
    values, names = compared.values(steps), compared.series.columns
    if len(values) < 2 or not values.size:
        return pl.DataFrame(schema=PAIRS)
    found = best_lags(values, steps)
    tried = (2 * steps + 1) * len(found.correlation)
    chances = p_values(values, found.pairs, found.correlation, found.windows, tried)
    is_relay = np.isin(names, list(compared.relays))
    is_repeat = is_relay[found.pairs.first] | is_relay[found.pairs.second]
    pairs = table_of_pairs(
        names,
        found,
        compared.window,
        p_value=chances,
        is_lag_clear=clear_lags(values, found, chances),
        is_repeat=is_repeat | (np.abs(found.unshifted) >= _EXACT),
    )
    by_strength = ["p_value", pl.col("correlation").abs()]
    return pairs.sort(by_strength, descending=[False, True], nulls_last=True, maintain_order=True)

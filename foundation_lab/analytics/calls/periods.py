"""Recognise frames with one row for each period, which must not be counted as calls.

Evenly spaced times are not enough: a probe or a load test makes calls at a constant rate. So a
frame is refused only if it is certain, and gets a warning if there is a second sign.
"""

from __future__ import annotations

import re
from typing import Any, Final

import numpy as np
import polars as pl

from foundation_lab.analytics.inputs.frames import series_as_durations, time_column
from foundation_lab.errors import warn
from foundation_lab.recording.frames import dataframes

_EXAMINED: Final = 1_000
"""The number of first rows that are examined."""

_LEAST_PERIODS: Final = 5
"""Fewer times may be evenly spaced by chance."""

_LEAST_FILLED: Final = 0.5
"""The share of the periods that have a row; empty ones may have been dropped."""

_TICK: Final = 1.0
"""Many logs round times to this many seconds, so such a spacing says little."""

_STATISTIC: Final = re.compile(
    r"(?i)(^|[_'])(mean|avg|median|p\d\d+)($|[_'])|^(count|len|calls|requests|n|rate)$|', '\w+'\)$"
)
"""The usual names of aggregates, and the columns of ``agg`` in pandas, which have two levels."""

_REMEDY: Final = (
    "use the original dataframe from before resample or group_by, or pass this one to lab.plot "
    "or lab.trends"
)


def require_one_row_per_call(calls: Any) -> None:
    """Refuse a frame whose rows are periods, and warn of one whose rows probably are.

    Raises:
        TypeError: The rows are periods.
    """
    are_certain, doubt = examine_periods(calls)
    if are_certain:
        raise TypeError(f"Expected one row per call, got a resampled dataframe. Either {_REMEDY}.")
    if doubt:
        warn(f"{doubt}, {_REMEDY}.")


def examine_periods(calls: Any) -> tuple[bool, str | None]:
    """Return whether the rows are certainly periods, and else a warning without its remedy."""
    rows = dataframes.to_polars(series_as_durations(calls.head(_EXAMINED)))
    step = _step(rows, calls)
    statistic = next(filter(_STATISTIC.search, rows.columns), None)
    has_only_statistics = statistic is not None and not {"duration", "outcome"} & {*rows.columns}
    if dataframes.is_resampled(calls) or _has_mean_ids(rows) or (step and has_only_statistics):
        return True, None
    if step is None:
        return False, None
    message = (
        f"The frame has a row every {step:g} s and may be aggregated, but each row is counted as "
        "one call"
    )
    if statistic is not None:
        return False, f"{message}. If the column {statistic!r} is an aggregate"
    if "outcome" not in rows.columns and _has_aggregated_durations(rows, calls, step):
        remedy = "If the rows are individual calls, add an 'outcome' column"
        return False, f"{message}. {remedy}. If they are aggregates"
    return False, None


def _step(rows: pl.DataFrame, given: object) -> float | None:
    """Return the seconds between evenly spaced times, if each group has one row at each time."""
    try:
        times = time_column(rows, "time", given)
    except ValueError:  # the analysis explains that
        return None
    if not (times.dtype.is_temporal() or times.dtype.is_numeric()):
        return None
    labels = rows.select(pl.col(pl.String, pl.Categorical, pl.Enum))
    has_ids = labels.width and labels.n_unique() > len(rows) / 2  # groups have several rows
    if has_ids or pl.DataFrame([times.alias("__time"), *labels]).is_duplicated().any():
        return None
    distinct = times.drop_nulls().unique().sort()
    if len(distinct) < _LEAST_PERIODS:
        return None
    gaps = distinct.diff().drop_nulls()
    seconds = dataframes.in_seconds(gaps) if gaps.dtype.is_temporal() else gaps.cast(pl.Float64)
    step = float(seconds.to_numpy().min())
    periods = seconds.to_numpy() / step
    is_regular = periods.mean() <= 1 / _LEAST_FILLED and _are_whole(periods)
    return step if is_regular else None


def _has_mean_ids(rows: pl.DataFrame) -> bool:
    """Return whether the numbers of a recording's calls were averaged."""
    is_float = rows.schema.get("sequence") == pl.Float64
    return is_float and not _are_whole(rows["sequence"].drop_nulls().drop_nans().to_numpy())


def _has_aggregated_durations(rows: pl.DataFrame, given: Any, step: float) -> bool:
    """Return whether evenly spaced durations look computed rather than measured."""
    durations = rows.get_column("duration", default=pl.Series(dtype=pl.String))
    if durations.dtype == pl.Duration:
        durations = dataframes.in_seconds(durations)
    if not durations.dtype.is_numeric():
        return False
    seconds = durations.cast(pl.Float64).to_numpy()
    known = seconds[np.isfinite(seconds)]
    has_empty_periods = len(known) < len(seconds)
    # `resample` sets `freq`, and a file does not. Logs round durations to microseconds or more.
    is_resampled = dataframes.is_pandas(given) and bool(getattr(given.index, "freq", None))
    is_computed = is_resampled or not _are_whole(known * 1e6)
    return (has_empty_periods and is_resampled) or (step > _TICK and is_computed)


def _are_whole(values: np.ndarray) -> bool:
    return bool(np.allclose(values, values.round(), rtol=0, atol=1e-4))

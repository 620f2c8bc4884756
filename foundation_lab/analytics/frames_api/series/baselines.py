"""Daily and weekly baselines: which values are usual at this time of the day or week."""

from __future__ import annotations

import math
from collections.abc import Sequence
from datetime import timedelta
from typing import Final

import polars as pl

from foundation_lab.analytics.arguments import (
    group_columns,
    positive_seconds,
    require_unused_names,
)
from foundation_lab.analytics.frames import Frame, Rows, Timed, per_group
from foundation_lab.analytics.selection import selects_values
from foundation_lab.analytics.stats.floats import tolerance, window_numbers
from foundation_lab.analytics.stats.quantiles import VALUE, measured
from foundation_lab.analytics.subjects import messages_instead, unmixed
from foundation_lab.clock import Moment
from foundation_lab.presentation.prose import Note

_DAY = 86_400

_FEWEST_PERIODS: Final = 3
"""With two weeks, the error of one is that of the other, so an unusual day would hide itself."""

_POOLED: Final = 4
"""A pool has so many times the windows that a band needs, so each edge rests on several errors."""


@selects_values
def baseline(
    frame: Rows[Frame],
    column: str = "value",
    window: float | str | timedelta = "1h",
    by: str | Sequence[str] = (),
    *,
    period: float | str | timedelta = "7d",
    coverage: float = 0.9,
    time: str = "time",
    client: str | None = None,
    outcome: str | None = None,
    start: Moment | None = None,
    end: Moment | None = None,
) -> Frame:
    """Compute a seasonal baseline: the expected range of each value for its time of the week.

    The expected value is the median of the same time window in the other weeks. The range adds the
    errors that this prediction made in those weeks, pooled over all windows at a similar level. A
    row's own week is excluded, so an anomalous day cannot widen its own range. Timestamps with a
    time zone or offset are compared in local time, so 9:00 still matches 9:00 after a clock change.

    A range requires at least three weeks of data. If the weeks differ from each other, for example
    because of steady growth, more are needed to reach the requested coverage.

    Args:
        frame: A recording, or a polars or pandas dataframe with rows in any order.
        column: The numeric column. For a recording, the default is the same as in `trends`. Null
            and NaN values are ignored.
        window: The window length, in seconds or as a string such as ``"15m"``.
        by: Columns to group by. Each group gets a separate baseline.
        period: The length of the cycle: ``"7d"`` for a weekly baseline, ``"1d"`` for a daily one.
        coverage: The fraction of new, normal values that should fall within the range.
        time: The time column, containing seconds, datetimes, durations or date strings.
        client: Only include this client's requests.
        outcome: Only include work with this outcome, such as ``"ok"``.
        start: Only return values at or after this time, such as ``120`` (seconds), ``"2m"`` or
            ``"12:05"``.
        end: Only return values before this time.

    Returns:
        The input rows with the additional columns `expected` (the median), `low` and `high`, in the
        unit of `column`. `expected` is null where no other week has a value. The range is null
        where the history is too short, in which case the caption reports how much is needed.

    Raises:
        ValueError: If a column is missing, is not numeric or clashes with a result column, if
            `window` or `period` is not positive, or if `coverage` is not between 0 and 1.

    Examples:
        >>> import polars as pl
        >>> values = [1, 9] * 11 + [1, 2]
        >>> load = pl.DataFrame({"time": range(0, 12 * 86400, 43200), "value": values})
        >>> bands = baseline(load, period="1d")
        >>> bands.filter(pl.col("value") < pl.col("low")).select("time", "value", "expected").rows()
        [(993600, 2, 9.0)]
    """
    del client, outcome, start, end  # applied by the decorator
    frame = messages_instead(frame, by, column)
    timed: Timed[Frame] = Timed.of(unmixed(frame, by) if column == "value" else frame, time, column)
    column = timed.column
    rows = timed.rows
    require_unused_names(rows, ["expected", "low", "high"], frame)
    groups = group_columns(rows, by)
    length, cycle = positive_seconds("window", window), positive_seconds("period", period)
    if not 0 < coverage < 1:
        raise ValueError(
            f"coverage={coverage!r} is invalid. Expected a number > 0 and < 1, such as 0.9."
        )
    instants = timed.since_epoch(is_local=cycle % _DAY == 0 or _DAY % cycle == 0)
    cycles = window_numbers(instants, cycle)
    slots = ((instants - cycles * cycle) / length + tolerance(instants, length)).floor()
    placed = rows.select(
        *groups,
        measured(rows, column),
        __cycle=cycles,
        __slot=slots.clip(lower_bound=0),
    )
    found = _add_bands(_add_expected(placed, groups), groups, coverage)
    timed = timed.used_by("baseline", "Usual range of {}", groups, window=length)
    if len(rows) and not found["expected"].count():
        timed = timed.noting(
            Note(
                f"no window has values in two periods of {timed.length_text(cycle)}, so there is "
                "no range",
                "pass a shorter period, or use analytics.anomalies",
            )
        )
    elif lacking := found["expected"].count() - found["low"].count():
        which = "there is no range" if lacking == len(rows) else f"{lacking:,} rows have no range"
        timed = timed.noting(
            Note(
                f"{which}, since the history is too short: a window needs values in "
                f"{_FEWEST_PERIODS} periods of {timed.length_text(cycle)}, and a coverage of "
                f"{coverage:g} needs {_fewest_windows(coverage):,} such windows in the other "
                "periods",
                "use more data, or a shorter period or window",
            )
        )
    bounds = found.select("expected", "low", "high")
    return timed.restored(rows.hstack(bounds), *bounds.columns)


def _add_expected(placed: pl.DataFrame, groups: Sequence[str]) -> pl.DataFrame:
    """Add the median of the other periods as `expected`, and their number as `__others`."""
    figures = {"expected": pl.median(VALUE), "__others": pl.col("__cycle").n_unique()}
    return _add_from_other_periods(placed, placed.drop_nulls(VALUE), [*groups, "__slot"], figures)


def _add_bands(rows: pl.DataFrame, groups: Sequence[str], coverage: float) -> pl.DataFrame:
    """Add `low` and `high`: `expected` with the quantiles of its errors in the other periods."""
    value, expected = pl.col(VALUE), pl.col("expected")
    has_history = pl.col("__others") >= _FEWEST_PERIODS - 1
    # Load and latency vary in proportion to their level, so their errors are factors.
    is_relative = (value.min() > 0).over("__pool", *groups)
    pools = _pool_windows(rows.filter(has_history).drop_nulls(VALUE), groups, coverage)
    rows = rows.join(pools, [*groups, "__slot"], "left", nulls_equal=True, maintain_order="left")
    error = pl.when(is_relative).then(value / expected).otherwise(value - expected)
    errors = rows.with_columns(__error=error).filter(has_history).drop_nulls("__error")

    # A new error is below the k-th smallest of n others with the probability k / (n + 1).
    count = pl.len().cast(pl.Int64)
    outside = ((count + 1) * (1 - coverage) / 2).round().cast(pl.Int64).clip(lower_bound=1)
    figures = {
        "low": pl.col("__error").sort().get(outside - 1),
        "high": pl.col("__error").sort().get(count - outside),
        "__windows": pl.struct("__slot", "__cycle").n_unique(),
    }
    rows = _add_from_other_periods(rows, errors, [*groups, "__pool"], figures)
    low, high = (
        pl.when(is_relative).then(expected * pl.col(name)).otherwise(expected + pl.col(name))
        for name in ("low", "high")
    )
    has_band = has_history & (pl.col("__windows") >= _fewest_windows(coverage))
    return rows.with_columns(
        low=pl.when(has_band).then(pl.min_horizontal(low, expected)),
        high=pl.when(has_band).then(pl.max_horizontal(high, expected)),
    )


def _pool_windows(rows: pl.DataFrame, groups: Sequence[str], coverage: float) -> pl.DataFrame:
    """Return the `__pool` of each time of the week; those of a similar level share their errors.

    The values of one window of one week rise and fall together, so they count as one.
    """
    slots = rows.group_by(*groups, "__slot").agg(
        __level=pl.median(VALUE), __windows=pl.col("__cycle").n_unique()
    )
    windows = pl.col("__windows")
    pools = (windows.sum() // (_POOLED * _fewest_windows(coverage))).clip(lower_bound=1)
    pool = ((windows.cum_sum() - windows) / windows.sum() * pools).floor()
    by_level = slots.sort("__level", "__slot")
    return by_level.select(*groups, "__slot", __pool=per_group(pool, groups))


def _fewest_windows(coverage: float) -> int:
    """Return the least n for which the extremes of n values hold this share of new ones."""
    return math.ceil(round((1 + coverage) / (1 - coverage), 6))


def _add_from_other_periods(
    rows: pl.DataFrame, known: pl.DataFrame, keys: list[str], figures: dict[str, pl.Expr]
) -> pl.DataFrame:
    """Add to each row the figures of the known rows that have its keys, but another `__cycle`."""
    parts = [
        known.filter(pl.col("__cycle") != cycle)
        .group_by(keys)
        .agg(**figures)
        .with_columns(__cycle=pl.lit(cycle, dtype=pl.Float64))
        for cycle in rows["__cycle"].drop_nulls().unique()
    ]
    if not parts:
        return rows.with_columns(pl.lit(None, pl.Float64).alias(name) for name in figures)
    on = [*keys, "__cycle"]
    return rows.join(pl.concat(parts), on, "left", nulls_equal=True, maintain_order="left")

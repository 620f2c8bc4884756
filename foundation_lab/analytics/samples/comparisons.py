"""Comparison of two runs, or of two weeks, in one table."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Any

import numpy as np
import polars as pl

from foundation_lab._suggestions import explains_keywords
from foundation_lab.analytics.arguments import (
    group_columns,
    positive_seconds,
    require_columns,
    require_confidence,
)
from foundation_lab.analytics.floats import Numbers, tolerance
from foundation_lab.analytics.frames import (
    Frame,
    Rows,
    Timed,
    describe,
    finite_rows,
    has_time,
    parts,
    sorted_by_time,
    values_of,
)
from foundation_lab.analytics.quantiles import as_quantiles, quantile_names
from foundation_lab.analytics.samples.differences import (
    cliffs_delta,
    difference_interval,
    is_enough,
    statistic,
)
from foundation_lab.analytics.subjects import (
    messages_instead,
    refuse_several,
    rows_text,
    warn_of_rows,
)

_RESULTS = ("first", "second", "difference", "low", "high", "is_significant", "effect")


@explains_keywords
def compare_samples(
    first: Rows[Frame],
    second: Any = None,
    column: str = "duration",
    by: str | Sequence[str] = (),
    *,
    window: float | str | None = None,
    q: float | Sequence[float] = (0.5, 0.9, 0.99),
    confidence: float = 0.95,
    time: str = "time",
) -> Frame:
    """Compare mean and percentiles of two runs, with intervals and an effect size.

    If the frames have a time column, the confidence intervals account for autocorrelation:
    consecutive values may be similar, as latencies are while a queue is long.

    If the slowest requests of a run all waited in a few long queues, the interval of p99 is wide.
    Only a longer run makes it narrower.

    Args:
        first: Rows of the first run, in any order; a frame of polars or pandas.
        second: Rows of the second run. Without it, the last `window` of `first` is compared with
            the one before it.
        column: Numeric column to compare. Null, NaN and infinite values are ignored.
        by: Columns to group by; without any, each frame is one group.
        window: Length of the two periods in seconds, or as text: ``"7d"``.
        q: Quantiles to compare, between 0 and 1.
        confidence: Confidence level of the intervals.
        time: Time column: seconds, dates, durations, or dates as text.

    Returns:
        One row per group and statistic: the columns of `by`, `statistic` ("mean", "p50", ...),
        `first`, `second`, `difference` (second - first), `low` and `high` (its interval),
        `is_significant` (the interval excludes 0) and `effect` (Cliff's delta of the whole group,
        from -1 to 1). Null where there are too few values.

    Raises:
        ValueError: Both or neither of `second` and `window` are given, a column is unknown or not
            numeric, a quantile or `confidence` is out of range, or a column of `by` has the name of
            a result column.

    Examples:
        >>> import polars as pl
        >>> before = pl.DataFrame({"duration": [n % 10 / 10 for n in range(1000)]})
        >>> after = before.with_columns(pl.col("duration") + 1)
        >>> found = compare_samples(before, after, q=[0.5])
        >>> found.select("statistic", "difference", "is_significant", "effect").rows()
        [('mean', 1.0, True, 1.0), ('p50', 1.0, True, 1.0)]
    """
    refuse_several(first)
    if (second is None) == (window is None):
        raise ValueError("give either a `second` frame or a `window`, such as window='7d'")
    confidence = require_confidence(confidence)
    q = as_quantiles(q)
    names = quantile_names(q)
    first, second = messages_instead(first, by, column), messages_instead(second, by, column)
    if window is None:
        before, earlier, back = values_of(first, column)
        after, later, _ = values_of(second, column)
    else:
        timed = Timed.of(first, time, column)
        before, after = _periods(timed, positive_seconds("window", window))
        _, earlier, back = values_of(first, column)
        later = earlier
    groups = group_columns(before, by, reserved=["statistic", *_RESULTS, "value"], given=first)
    group_columns(after, by)
    if time != "time":
        require_columns(before, "time", [time])
        require_columns(after, "time", [time])
    named = pl.concat([before.select(groups), after.select(groups)], how="vertical_relaxed")
    sides = [_values(before, earlier, groups, time), _values(after, later, groups, time)]
    is_series = has_time(before, time) and has_time(after, time)
    rows: list[tuple[Any, ...]] = []
    for key in named.unique(maintain_order=True).iter_rows() if groups else [()]:
        old, new = (side.get(key, np.empty(0)) for side in sides)
        effect = cliffs_delta(old, new) if len(old) and len(new) else None
        for name, each in [("mean", None), *zip(names, q, strict=True)]:
            rows.append(
                (*key, name, *_difference(old, new, each, confidence, is_series=is_series), effect)
            )
    schema: dict[str, Any] = {name: named.schema[name] for name in groups}
    schema |= {"statistic": pl.String, **dict.fromkeys(_RESULTS, pl.Float64)}
    schema["is_significant"] = pl.Boolean
    about = describe("compare_samples", "Change of {}", first, before, earlier, groups=groups)
    about = replace(
        about,
        rows=f"from {about.rows} to {rows_text(after, groups)}",
        notes=about.notes or warn_of_rows(second, groups),
    )
    return back(pl.DataFrame(rows, schema=schema, orient="row"), about)


compare = compare_samples
"""Older name of `compare_samples`."""


# -- private ---------------------------------------------------------------------------------------


def _periods(timed: Timed[Frame], length: float) -> tuple[pl.DataFrame, pl.DataFrame]:
    """Return the rows of the period before the last, and those of the last."""
    rows = timed.rows.sort("time", maintain_order=True)
    times = rows["time"].cast(pl.Float64)
    age = ((pl.lit(times).max() - pl.lit(times)) / length + tolerance(times, length)).floor()
    return rows.filter(age == 1), rows.filter(age == 0)


def _values(
    frame: pl.DataFrame, column: str, groups: Sequence[str], time: str
) -> dict[tuple[Any, ...], Numbers]:
    """Return the values of each group, in time order if there is a time column."""
    needed = sorted_by_time(frame, time).select(*dict.fromkeys([*groups, column]))
    rows = finite_rows(needed, column, groups)
    return {key: part["value"].to_numpy() for key, part in parts(rows, frame, groups)}


def _difference(
    old: Numbers, new: Numbers, q: float | None, confidence: float, *, is_series: bool
) -> tuple[float | bool | None, ...]:
    """Return both statistics, their difference, its interval, and whether that excludes 0."""
    known = [statistic(each, q) if len(each) else None for each in (old, new)]
    if known[0] is None or known[1] is None:
        return *known, None, None, None, None
    difference = known[1] - known[0]
    if not (is_enough(old, q) and is_enough(new, q)):
        return *known, difference, None, None, None
    low, high = difference_interval(old, new, q, confidence, is_series=is_series)
    return *known, difference, low, high, low > 0 or high < 0

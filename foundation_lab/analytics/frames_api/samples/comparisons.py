"""Comparison of two runs, or of two weeks, in one table."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from datetime import timedelta
from typing import Any

import numpy as np
import polars as pl

from foundation_lab._interface.suggestions import explains_keywords
from foundation_lab.analytics.arguments import (
    group_columns,
    positive_seconds,
    require_columns,
    require_confidence,
)
from foundation_lab.analytics.frames import (
    Frame,
    Rows,
    Timed,
    describe,
    has_time,
    holds_seconds,
    parts,
    time_name,
    values_of,
)
from foundation_lab.analytics.frames_api.samples.differences import (
    Comparison,
    change_text,
    cliffs_delta,
    is_enough,
    outcome_of,
    sample_of,
    statistic,
    weighed,
)
from foundation_lab.analytics.frames_api.samples.pairs import Sample
from foundation_lab.analytics.outcomes import Outcome
from foundation_lab.analytics.stats.floats import Numbers, tolerance
from foundation_lab.analytics.stats.quantiles import NumberList, as_quantiles, quantile_names
from foundation_lab.analytics.subjects import (
    messages_instead,
    refuse_several,
    rows_text,
    warn_of_rows,
)
from foundation_lab.recording.inputs import opens_two_paths

_RESULTS = ("first", "second", "difference", "low", "high", "is_significant", "effect")
_SCHEMA = {
    "statistic": pl.String,
    **dict.fromkeys(_RESULTS, pl.Float64),
    "is_significant": pl.Boolean,
}


@explains_keywords
@opens_two_paths
def compare_samples(
    first: Rows[Frame],
    second: Any = None,
    column: str = "duration",
    by: str | Sequence[str] = (),
    *,
    window: float | str | timedelta | None = None,
    q: float | NumberList = (0.5, 0.9, 0.99),
    confidence: float = 0.95,
    time: str = "time",
) -> Frame:
    """Compare mean and percentiles of two runs, with intervals and an effect size.

    If the frames have a time column, the confidence intervals account for autocorrelation:
    consecutive values may be similar, as latencies are while a queue is long.

    If the slowest requests of a run all waited in a few long queues, the interval of p99 is wide.
    Only a longer run makes it narrower. The growth of an overloaded queue does not count as noise.

    A run and its replay with the same seed are compared in pairs, which shows far smaller changes.
    They are recognised by their values, which rise and fall together from request to request.

    The result is *undecided* if nothing is significant, although a mean has doubled or halved; see
    `conclusion`.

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
        raise ValueError(
            "Pass exactly one of `second` (a dataframe to compare with) or `window` (a duration "
            "such as '7d')."
        )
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
    sides = [_samples(before, earlier, groups, time), _samples(after, later, groups, time)]
    if window is not None:  # two periods of one run share no random numbers
        sides[0] = {key: Sample(sample.values) for key, sample in sides[0].items()}
    is_series = has_time(before, time) and has_time(after, time)
    is_seconds = holds_seconds(before, first, earlier)
    rows: list[tuple[Any, ...]] = []
    comparisons, outcomes, unproven = [], [], []
    for key in named.unique(maintain_order=True).iter_rows() if groups else [()]:
        old, new = (side.get(key, Sample(np.empty(0))) for side in sides)
        comparison = Comparison(old, new, is_series=is_series)
        comparisons.append(comparison)
        effect = (
            cliffs_delta(old.values, new.values) if len(old.values) and len(new.values) else None
        )
        for name, level in [("mean", None), *zip(names, q, strict=True)]:
            figures = _difference(old.values, new.values, comparison, level, confidence)
            rows.append((*key, name, *figures, effect))
            was, became, _, low, high, _ = figures
            if low is None:
                continue
            outcome = outcome_of(was, became, low, high, old)
            # In one pair of healthy runs in ten, one p99 is twice the other. So the means decide.
            if outcome is Outcome.UNDECIDED and level is not None:
                outcome = Outcome.NOT_FOUND
            outcomes.append(outcome)
            if outcome is Outcome.UNDECIDED:
                subject = f"mean of {' '.join(map(str, key))}" if groups else "mean"
                unproven.append(change_text(subject, was, became, is_seconds=is_seconds))
    schema: dict[str, Any] = {name: named.schema[name] for name in groups} | _SCHEMA
    about = describe("compare_samples", "Change of {}", first, before, earlier, groups=groups)
    about = replace(
        about,
        rows=f"from {about.rows} to {rows_text(after, groups)}",
        notes=about.notes or warn_of_rows(second, groups),
        outcome=Outcome.of_all(outcomes),
    )
    about = weighed(about, comparisons, unproven, first)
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


def _samples(
    frame: pl.DataFrame, column: str, groups: Sequence[str], time: str
) -> dict[tuple[Any, ...], Sample]:
    """Return the values of each group."""
    needed = {*groups, column, "start", time_name(frame, time)}
    rows = frame.select(name for name in frame.columns if name in needed)
    return {key: sample_of(own, column, time) for key, own in parts(rows, frame, groups)}


def _difference(
    old: Numbers, new: Numbers, comparison: Comparison, q: float | None, confidence: float
) -> tuple[Any, ...]:
    """Return both statistics, their difference, its interval, and whether that excludes 0."""
    known = [statistic(values, q) if len(values) else None for values in (old, new)]
    if known[0] is None or known[1] is None:
        return *known, None, None, None, None
    difference = known[1] - known[0]
    if not (is_enough(old, q) and is_enough(new, q)):
        return *known, difference, None, None, None
    low, high = comparison.interval(q, confidence)
    return *known, difference, low, high, low > 0 or high < 0

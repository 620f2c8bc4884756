"""Change points: when the level of a series has changed, and how precisely that is known."""

from __future__ import annotations

from functools import partial
from typing import Final

import numpy as np
import polars as pl

from foundation_lab._suggestions import explains_keywords
from foundation_lab.analytics.arguments import (
    require_count,
    require_positive,
)
from foundation_lab.analytics.floats import Numbers, magnitude
from foundation_lab.analytics.frames import Frame, Rows, Timed
from foundation_lab.analytics.series.piecewise_trends import replace_stairs
from foundation_lab.analytics.series.segmentation import (
    explained,
    noise,
    significant_changes,
    without_spikes,
)
from foundation_lab.analytics.subjects import messages_instead, unmixed
from foundation_lab.clock import Clock
from foundation_lab.formatting import value_text

MAX_VALUES: Final = 20_000
"""The largest number of values: the search takes seconds for as many."""

_LIKELIHOOD: Final = 7.35  # -2 log(1 - sqrt(0.95)), see `change_points`


_NAMED: Final = 4
"""The number of changes that the caption describes."""


@explains_keywords
def change_points(
    frame: Rows[Frame],
    column: str = "value",
    *,
    least: int = 5,
    strictness: float = 3.0,
    time: str = "time",
) -> Frame:
    """Return when the mean of a series changed, or the course of a series that drifts.

    The series is split into the segments that minimise a cost: the sum of squared deviations from
    each segment's mean, plus a penalty for each change. The penalty is `strictness` * noise
    variance * log n, for n values. The noise is estimated from the differences between neighbouring
    values, independently of the changes. The search is exact: PELT (Killick, Fearnhead and Eckley,
    "Optimal Detection of Changepoints With a Linear Computational Cost", Journal of the American
    Statistical Association 107, 2012).

    Each change has a 95 % confidence interval for its time, valid if the noise is normal and
    independent (Siegmund, "Confidence sets in change-point problems", International Statistical
    Review 56, 1988).

    Spikes of fewer than `least` values are clipped before the search. A change is kept only if it
    is significant given the distribution and autocorrelation of the surrounding values, so that
    skewed values, rare events and slow fluctuations give few false changes. A series may be too
    short relative to its autocorrelation (see `is_too_short` in the result of `steady_state`). Then
    only sudden steps and steady rises are reported, because other changes may be random, like the
    fluctuations of a queue's length.

    Where the series drifts instead of stepping, it is split into straight lines, and the changes
    are its jumps and bends: the start and the end of a ramp, or a peak. The interval of a bend is
    only a rough guide. A smooth rise or fall has no change; `trend` finds it.

    Args:
        frame: A polars or pandas frame with rows in any order, such as the result of `tumbling`.
            Null and NaN in `column` are ignored.
        column: Numeric column to examine.
        least: The smallest number of values between two changes.
        strictness: Larger values give fewer changes.
        time: Time column: seconds, dates, durations, or dates as text.

    Returns:
        One row per change in time order: `time` (of the first value after it), `low` and `high`
        (the ends of its interval), `before` and `after` (the means of the parts on both sides).

    Raises:
        ValueError: A column is unknown or not numeric, a time is missing, there are more than
            20 000 values, `least` is below 2, or `strictness` is not above 0.

    Examples:
        >>> import polars as pl
        >>> load = pl.DataFrame({"time": range(40), "value": [5, 6] * 10 + [9, 8] * 10})
        >>> change_points(load).select("time", "before", "after").rows()
        [(20, 5.5, 8.5)]
    """
    frame = messages_instead(frame, column=column)
    timed: Timed[Frame] = Timed.of(
        unmixed(frame) if column == "value" else frame, time, column
    ).in_time_order()
    timed = timed.used_by("change_points", "Changes in the level of {}", keeps_series=True)
    column = timed.column
    least = require_count("least", least, least=2)
    strictness = require_positive("strictness", strictness)
    points = timed.rows.select("time", value=pl.col(column).cast(pl.Float64))
    points = points.filter(pl.col("value").is_finite())
    if len(points) > MAX_VALUES:
        raise ValueError(
            f"column={column!r} has {len(points)} values, above the limit of {MAX_VALUES}; "
            "aggregate them first with tumbling"
        )
    values = points["value"].to_numpy()
    changes, levels = [], values
    if len(values) >= 2 * least:
        levels = without_spikes(values, least)
        steps = significant_changes(values, levels, least, strictness)
        changes = replace_stairs(levels, steps, least, strictness)
        if changes != steps:
            timed = timed.noting(
                "the series drifts, so only its bends and jumps count; see analytics.trend"
            )
    rows = []
    bounds = [0, *changes, len(values)]
    for begin, change, end in zip(bounds, changes, bounds[2:], strict=False):
        low, high = _interval(levels[begin:end], change - begin, least)
        means = values[begin:change].mean(), values[change:end].mean()
        rows.append((change, begin + low, begin + high, *map(float, means)))
    names = ["time", "low", "high"]
    schema = {**dict.fromkeys(names, pl.Int64), "before": pl.Float64, "after": pl.Float64}
    found = pl.DataFrame(rows, schema=schema, orient="row")
    instants = points["time"]
    dated = found.with_columns(instants[found[name]].alias(name) for name in names)
    return timed.noting(*_list_changes(dated, timed)).summary(dated, *names)


# -- private ---------------------------------------------------------------------------------------


def _list_changes(found: pl.DataFrame, timed: Timed[Frame]) -> list[str]:
    """Return a sentence for each of the first changes, or that there is none."""
    if found.is_empty():
        return ["no change of level was found"] * bool(len(timed.rows))
    clock = Clock.of(timed.origin or timed.about.start, timed.rows["time"][-1])
    as_text = partial(value_text, is_seconds=timed.about.is_seconds)
    sentences = []
    for time, before, after in found.select("time", "before", "after").head(_NAMED).rows():
        when = f"{clock.text(time)} {clock.zone}".rstrip()
        if timed.about.in_model_time:
            when = f"time {time:,g}"
        verb = "rose" if after > before else "fell"
        sentences.append(f"at {when}, the mean {verb} from {as_text(before)} to {as_text(after)}")
    if len(found) > _NAMED:
        sentences.append(f"these are the first of {len(found):,} changes")
    return sentences


def _interval(part: Numbers, change: int, least: int) -> tuple[int, int]:
    """Return the first and the last place that are hardly less likely than the best one."""
    count = len(part)
    places = np.arange(min(least, change), max(count - least, change) + 1)
    gains = explained(part, places)
    likely = places[gains >= gains.max() - _LIKELIHOOD * noise(part / magnitude(part)) ** 2]
    return int(min(likely[0], change)), int(max(likely[-1], change))

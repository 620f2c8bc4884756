"""Counters and histograms of imported metrics as levels: rates per second, and means.

The raw value of a counter says only how long its process has been running.
"""

from __future__ import annotations

from typing import Final

import polars as pl

SERIES: Final = ("metric", "labels")
"""The columns that identify a series."""

_MOST_RESETS: Final = 0.1
"""The share of its samples at which a counter may fall, because its process has restarted."""

_BOUND: Final = r'"le":"([^"]*)",?'
_METRIC, _VALUE = pl.col("metric"), pl.col("value")
_STEP: Final = _VALUE.diff().over(SERIES)
_STEM: Final = _METRIC.str.replace("_(sum|count|bucket)$", "")

IS_COUNTER: Final = _METRIC.str.contains("_(total|count|sum|bucket)$") & (
    (_STEP < 0).mean().over("metric") <= _MOST_RESETS
).fill_null(value=False)
"""Whether a sample belongs to a counter, by its name and because the values rarely fall."""

RATE: Final = pl.when(_STEP < 0).then(_VALUE).otherwise(_STEP) / pl.col("time").diff().over(SERIES)
"""The increase per second of a counter, for samples in order of time."""


def levels(samples: pl.DataFrame) -> pl.DataFrame:
    """Return samples in which counters are rates, and histograms and summaries are means.

    Args:
        samples: `time`, `metric`, `labels` (as JSON) and `value`, in order of time.

    Returns:
        These columns, and `form`: ``gauge``, ``rate`` or ``mean``. A mean has the name of its
        histogram without a suffix.

    Examples:
        >>> rows = {"time": [0.0, 10.0, 20.0], "value": [5.0, 25.0, 35.0]}
        >>> samples = pl.DataFrame({**rows, "metric": "hits_total", "labels": "{}"})
        >>> levels(samples)["value"].to_list()
        [2.0, 1.0]
    """
    rows = (
        samples.select("time", *SERIES, "value")
        .filter(_VALUE.is_finite())
        .with_columns(step=_STEP, is_counter=IS_COUNTER, rate=RATE)
    )
    # A number of things, such as `replica_count`, has no sum and mostly stays as it is.
    has_sum = _METRIC.str.ends_with("_sum").any().over(_STEM)
    is_steady = (pl.col("step") > 0).mean().over("metric") < 1 / 2
    is_counter = pl.col("is_counter") & ~(_METRIC.str.ends_with("_count") & ~has_sum & is_steady)
    rows = rows.select(
        "time",
        *SERIES,
        value=pl.when(is_counter).then("rate").otherwise(_VALUE),
        form=pl.when(is_counter).then(pl.lit("rate")).otherwise(pl.lit("gauge")),
    ).filter(_VALUE.is_finite())
    sums, counts, buckets = (
        rows.filter(_METRIC.str.ends_with(suffix), form="rate").with_columns(_STEM)
        for suffix in ("_sum", "_count", "_bucket")
    )
    exact = sums.join(counts, on=["time", *SERIES], maintain_order="left").select(
        "time", *SERIES, _VALUE / pl.col("value_right")
    )
    estimated = _means_of_buckets(buckets.join(exact.select("metric"), on="metric", how="anti"))
    means = pl.concat([exact, estimated]).filter(_VALUE.is_finite())
    is_in_mean = _METRIC.str.ends_with("_bucket") | (
        _METRIC.str.ends_with("_sum") & _STEM.is_in(exact["metric"].unique().implode())
    )
    return pl.concat([rows.filter(~is_in_mean), means.with_columns(form=pl.lit("mean"))])


def _means_of_buckets(buckets: pl.DataFrame) -> pl.DataFrame:
    """Return the means of histograms without a sum, with each value in the middle of its bucket."""
    labels, bound = pl.col("labels"), pl.col("bound")
    lower = bound.shift(fill_value=0)
    middle = pl.when(bound.is_finite()).then((lower + bound) / 2).otherwise(lower)
    inside = _VALUE - _VALUE.shift(fill_value=0)
    return (
        buckets.with_columns(
            bound=labels.str.extract(_BOUND).cast(pl.Float64, strict=False),
            labels=labels.str.replace(_BOUND, "").str.replace(",}$", "}"),
        )
        .drop_nulls("bound")
        .sort("time", "bound")
        .group_by("time", *SERIES, maintain_order=True)
        .agg(value=(middle * inside).sum() / inside.sum())
    )

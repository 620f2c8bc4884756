"""Extracts the series from metric samples, a wide or long dataframe, or a table of series.

Each input is first normalised to one row per value, with the columns of `grid.SCHEMA`. `averaged`
then aggregates the values into windows.
"""

from __future__ import annotations

import json
import math
from typing import TYPE_CHECKING, Final

import numpy as np
import polars as pl

from foundation_lab.analytics.series.counters import levels
from foundation_lab.analytics.series.grid import METRIC, SCHEMA, max_rows
from foundation_lab.analytics.series.service_series import (
    ERRORS,
    LOSSES,
    OWN_ERRORS,
    OWN_TIME,
)
from foundation_lab.analytics.series.stream_series import FAILURES, LATENCY
from foundation_lab.analytics.series.windows import every_window, numbered, round_window
from foundation_lab.analytics.stats.floats import tolerance, usual_step
from foundation_lab.tables.roles.columns import identifies_requests
from foundation_lab.units.values import NUMBER, PER_SECOND

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

LABELS: Final = ("series", "subject", "measure", "role", "unit")
"""The columns that are the same in all rows of a series."""

PER_EVENT: Final = (LATENCY, FAILURES, OWN_TIME, ERRORS, OWN_ERRORS, LOSSES)
"""The measures that are means over the events of a window, and not over its time."""

_TEXT: Final = (pl.String, pl.Categorical, pl.Enum)

FEWEST_VALUES: Final = 3
"""A column of text names series only if it has this many rows for each of its values, on average.
Otherwise it holds identifiers or messages."""

_JITTER: Final = 0.25
"""The share of the usual step by which the distance of regular samples may differ from it. Of the
distances between random events, fewer than a fifth are so close to their median."""


def values_of_samples(samples: pl.DataFrame) -> pl.DataFrame:
    """Return the samples of metrics as values; counters become rates, and histograms means."""
    rows = levels(samples.cast({"metric": pl.String, "labels": pl.String}).sort("time"))
    subjects = {labels: _subject(labels) for labels in rows["labels"].unique().drop_nulls()}
    subject = pl.col("labels").replace_strict(subjects, default=None, return_dtype=pl.String)
    is_rate = pl.col("form") == "rate"
    return _named(
        rows.select(
            "time",
            "value",
            subject=subject,
            measure="metric",
            unit=pl.when(is_rate).then(pl.lit(PER_SECOND)).otherwise(pl.lit(NUMBER)),
        )
    )


def values_of_columns(
    rows: pl.DataFrame, units: Mapping[str, str], keys: Sequence[str]
) -> pl.DataFrame:
    """Return a series for each column in `units`, and for each combination of the `keys`."""
    texts = [pl.col(name).cast(pl.String) for name in keys]
    subject = pl.concat_str(texts, separator=" ", ignore_nulls=True) if keys else pl.lit(None)
    subject = subject.cast(pl.String).replace("", None)
    parts = []
    for column, unit in units.items():
        # In a long frame, the keys say what is measured, and the name of the column says nothing.
        is_long = bool(keys) and list(units) == ["value"]
        part = rows.select(
            pl.col("time").cast(pl.Float64),
            value=pl.col(column).cast(pl.Float64),
            subject=pl.lit(None, pl.String) if is_long else subject,
            measure=subject.fill_null(column) if is_long else pl.lit(column),
            unit=pl.lit(unit),
        )
        parts.append(part)
    return _named(pl.concat(parts))


def keys_of(rows: pl.DataFrame, columns: Sequence[str]) -> list[str]:
    """Return the columns of text that tell the series of a frame apart."""
    texts = [name for name, dtype in rows.schema.items() if dtype in _TEXT and name[:2] != "__"]
    keys = [name for name in texts if 1 < rows[name].n_unique() <= len(rows) / FEWEST_VALUES]
    if list(columns) == ["value"]:
        return keys  # nothing else says what a long frame measures, so even an id may be a name
    keys = [name for name in keys if not identifies_requests(name) or _are_sampled(rows, name)]
    # A wide frame has a row for each time, unless it holds the same columns for several subjects.
    return keys if rows["time"].n_unique() * 2 <= len(rows) else []


def _are_sampled(rows: pl.DataFrame, key: str) -> bool:
    """Return whether a key's groups have a row at most times, as an oscilloscope's traces do."""
    times = rows["time"].n_unique() if "time" in rows else 0
    if times < FEWEST_VALUES:
        return False
    return 2 * rows.n_unique([key, "time"]) > rows[key].n_unique() * times


def natural_window(values: pl.DataFrame) -> float:
    """Return the step of regular samples, so that none is averaged away; else a round length."""
    times = values.select("series", "time").unique().sort("series", "time")
    gaps = times.select(pl.col("time").diff().over("series")).to_series().drop_nulls().to_numpy()
    if not len(gaps):
        return 1.0
    step = usual_step(pl.Series(np.append(0, gaps.cumsum())))
    if np.mean(np.abs(gaps - step) <= _JITTER * step) < 1 / 2:
        return round_window(values, "series")
    # Scrapes are some milliseconds early or late, but their mean distance is a round one.
    mean = float(gaps[np.abs(gaps - step) <= _JITTER * step].mean())
    return step if math.isclose(mean, step, rel_tol=1e-6) else float(f"{mean:.3g}")


def start_of_samples(values: pl.DataFrame, length: float) -> float | None:
    """Return where windows must begin so that each holds one of some regular samples.

    If the samples are a little early or late, those near an edge would fall on either side of it.
    """
    if values.is_empty():
        return None
    times = values["time"].to_numpy()
    first = float(times.min())
    offsets = (times - first) / length
    errors = np.abs(offsets - offsets.round())
    if errors.max() <= tolerance(values["time"], length):
        return first
    return first - length / 2 if np.median(errors) < _JITTER / 2 else None


def averaged(
    values: pl.DataFrame, length: float, start: float | None, count: int | None = None
) -> pl.DataFrame:
    """Return the table of some values: their means in windows, of which there may be a `count`."""
    if values.is_empty():
        return pl.DataFrame(schema=SCHEMA)
    windows, start = numbered(values["time"], length, start)
    windows = windows if count is None else windows.clip(0, count - 1)
    values = values.with_columns(windows)
    labels = values.select(LABELS).unique("series", keep="first", maintain_order=True)
    span = windows if count is None else pl.Series([0, count - 1])
    if is_sparse(span, len(labels), len(values)):
        occupied = values.select("series", "window").unique().sort("window")
        rows = labels.join(occupied, on="series", maintain_order="left_right")
    else:
        rows = labels.join(every_window(span), how="cross", maintain_order="left_right")
    is_known = pl.col("value").is_finite()
    # A rate or a level stands for its window, however few events it rests on.
    is_per_event = pl.col("measure").is_in(PER_EVENT)
    weight = pl.when(is_per_event).then("count").otherwise(1)
    means = (
        values.filter(is_known)
        .with_columns(part=pl.col("value") * (weight / weight.sum().over("series", "window")))
        .group_by("series", "window")
        .agg(pl.sum("count"), value=pl.sum("part").fill_nan(None))
    )
    return (
        rows.join(means, on=["series", "window"], how="left", maintain_order="left")
        .with_columns(pl.col("count").fill_null(0), time=start + pl.col("window") * length)
        .select(pl.col(name).cast(dtype) for name, dtype in SCHEMA.items())
    )


def is_sparse(windows: pl.Series, series: int, samples: int) -> bool:
    """Return whether padding each series from the first to the last window exceeds `max_rows`."""
    return samples > 0 and series * (int(np.ptp(windows.to_numpy())) + 1) > max_rows(samples)


def _named(rows: pl.DataFrame) -> pl.DataFrame:
    name = pl.concat_str("measure", "subject", separator=" of ", ignore_nulls=True)
    return rows.with_columns(series=name, role=pl.lit(METRIC), count=pl.lit(1, pl.Int64))


def _subject(labels: str) -> str | None:
    """Return the labels of a metric, which are JSON, as ``host=a, zone=b``."""
    return ", ".join(f"{name}={value}" for name, value in json.loads(labels).items()) or None

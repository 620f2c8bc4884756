"""`time_series` across seeds: the mean of each series in each window, with its interval."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import numpy as np
import polars as pl

from foundation_lab.analytics.named_series import grid
from foundation_lab.analytics.named_series.frame_series import LABELS
from foundation_lab.analytics.named_series.table import series_of
from foundation_lab.analytics.runs import AcrossSeeds
from foundation_lab.experiments.across_seeds import result_frames
from foundation_lab.experiments.across_seeds.mean_curves import mean_of
from foundation_lab.experiments.across_seeds.reruns import Run, repeat
from foundation_lab.formatting import Unit, window_text
from foundation_lab.presentation.values import NUMBER, SHARE

if TYPE_CHECKING:
    from foundation_lab.experiments.results import Results

_SCHEMA: Final = grid.SCHEMA | {"low": pl.Float64, "high": pl.Float64, "seeds": pl.Int64}


class _OfRun(NamedTuple):
    rows: pl.DataFrame
    window: float
    in_model_time: bool
    clock_unit: Unit | None


def time_series(results: Results, **options: Any) -> pl.DataFrame:
    """Return a row for each setting, series and window; see `analytics.time_series`."""
    repeats = repeat(results, partial(_of_run, **options))
    window = max(found.window for found in repeats.every)
    if any(found.window != window for found in repeats.every):  # each run chose its own
        options["window"] = window
        repeats = repeat(results, partial(_of_run, **options))
    places, rows = [], []
    for place, by_seed in enumerate(repeats.by_setting):
        own = _combined([found.rows for found in by_seed.values()], window) if by_seed else []
        places += [place] * len(own)
        rows += own
    in_model_time = repeats.every[0].in_model_time
    about = AcrossSeeds(
        "time_series",
        "Series over time",
        f"windows of {window_text(window, in_model_time=in_model_time)}",
        column="value",
        groups=("series",),
        main_columns=("time", "series", "unit", "value", "low", "high", "seeds"),
        in_model_time=in_model_time,
        clock_unit=repeats.every[0].clock_unit,
        notes=("each value is a mean across seeds, with its 95 % interval",),
    )
    return result_frames.answer(repeats, places, rows, _SCHEMA, about)


def _of_run(run: Run, **options: Any) -> _OfRun:
    table = series_of(run, **options)
    # A filtered frame no longer refers to its recording.
    rows = table.rows.filter(pl.col("time").is_not_null())
    about = table.timed.about
    return _OfRun(rows, table.window, about.in_model_time, about.shown_unit)


def _combined(tables: list[pl.DataFrame], window: float) -> list[dict[str, Any]]:
    """Return the rows of one setting, given the table of each seed."""
    begin = pl.col("time").min()
    number = ((pl.col("time") - begin) / window).round()
    windows = (
        pl.concat(_with_zeros(tables))
        .with_columns(time=begin + number * window)
        .group_by(*LABELS, "time", maintain_order=True)
        .agg("value", pl.sum("count"))
        .with_row_index("order")
        .sort(pl.col("order").min().over("series"), "time")
        .drop("order")
    )
    rows = windows.to_dicts()
    for row in rows:
        values = np.array(row["value"], dtype=np.float64)
        found = mean_of(values, result_frames.CONFIDENCE, is_share=row["unit"] == SHARE)
        row.update(zip(("value", "low", "high"), found, strict=True))
        row["seeds"] = int(np.isfinite(values).sum())
    return rows


def _with_zeros(tables: list[pl.DataFrame]) -> list[pl.DataFrame]:
    """Return the tables with the rates and amounts that only other seeds have, as zeros.

    A run without refusals has no such series. Without its zeros, the mean would be too high.
    """
    is_counted = pl.col("unit").str.starts_with("1/") | (pl.col("unit") == NUMBER)
    every = pl.concat(table.select(LABELS) for table in tables).unique(maintain_order=True)
    counted = every.filter(is_counted, pl.col("role") != grid.METRIC)
    completed = []
    for table in tables:
        missing = counted.join(table, on="series", how="anti", maintain_order="left")
        times = table.select("time").unique(maintain_order=True)
        zeros = missing.join(times, how="cross", maintain_order="left_right")
        zeros = zeros.with_columns(value=0.0, count=pl.lit(0, pl.Int64))
        completed.append(pl.concat([table, zeros.select(table.columns)]))
    return completed

"""The series that `correlations` compares in all pairs: groups of rows, columns, or named ones."""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from datetime import timedelta
from typing import TYPE_CHECKING, Any, Final, Generic

import numpy as np
import polars as pl

from foundation_lab.analytics.analyses.correlations.evidence import level_constant
from foundation_lab.analytics.arguments import group_columns, positive_seconds
from foundation_lab.analytics.calls.call_trees import TREE
from foundation_lab.analytics.frames import Frame, Rows, Timed, holds_seconds
from foundation_lab.analytics.named_series.frame_series import is_sparse
from foundation_lab.analytics.named_series.windows import (
    align,
    every_window,
    numbered,
    red_metrics,
    round_window,
)
from foundation_lab.analytics.stats.floats import Numbers, usual_step
from foundation_lab.analytics.subjects import are_samples, measures_of, unmixed
from foundation_lab.errors import warn
from foundation_lab.presentation.prose import Note
from foundation_lab.presentation.values import PER_SECOND, SECONDS, SHARE
from foundation_lab.quantities import seconds
from foundation_lab.recording import dataframes
from foundation_lab.recording.call_roles import has_role
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.sessions.table import are_sessions
from foundation_lab.recording.work.kinds import kind_of_rows

if TYPE_CHECKING:
    from collections.abc import Collection, Mapping, Sequence

    from foundation_lab.analytics.named_series.table import SeriesTable

MOST_GROUPS: Final = 500
"""The number of groups that are compared. They form 124,750 pairs, which take some seconds."""

_NAMED: Final = 4
"""The number of columns that fit into a title."""


@dataclass(frozen=True)
class Compared(Generic[Frame]):
    """Series on common windows.

    Attributes:
        timed: The input.
        times: The start of each window; windows that are empty in all series may be omitted.
        series: A column for each series, with a row for each window.
        window: The length of a window.
        units: The units of those series whose unit is known.
        relays: The series that only repeat others, such as the durations of a client.
    """

    timed: Timed[Frame]
    times: pl.Series
    series: pl.DataFrame
    window: float
    units: Mapping[str, str] = field(default_factory=dict)
    relays: Collection[str] = ()

    def values(self, max_lag: int) -> Numbers:
        """Return a matrix with a row for each series, and NaN where it has no value.

        Up to `max_lag` omitted windows of each gap are restored, so that no lag bridges the gap.
        """
        columns = [column.cast(pl.Float64).to_numpy() for column in self.series]
        values = np.array(columns).reshape(self.series.width, self.series.height)
        values = np.where(np.isfinite(values), values, np.nan)
        omitted = (np.diff(self.times.to_numpy()) / self.window - 1).round().clip(0, max_lag)
        gaps = np.arange(1, len(self.times)).repeat(omitted.astype(int))
        values = np.insert(values, gaps, np.nan, axis=1)
        if not self.timed.about.is_seconds:
            return values
        return np.array([level_constant(row) for row in values]).reshape(values.shape)


def of_table(table: SeriesTable[Frame]) -> Compared[Frame]:
    """Return named series; of too many, those with the most values."""
    known = _keep_largest_groups(table.rows.drop_nulls("value"), "series")
    rows = table.rows.filter(pl.col("series").is_in(known["series"].unique().implode()))
    table = replace(table, rows=rows).aligned()
    parts = table.rows.partition_by("series", maintain_order=True)
    series = pl.DataFrame([part["value"].alias(part["series"][0]) for part in parts])
    units = {part["series"][0]: part["unit"][0] for part in parts}
    timed = table.used_by("correlations", f"Correlations of {series.width:,} series")
    return Compared(timed, table.rows["time"].head(series.height), series, table.window, units)


def without_groups(
    frame: Rows[Frame],
    column: str | Sequence[str] | None,
    window: float | str | timedelta | None,
    time: str,
) -> Compared[Frame]:
    """Return the series of a call without `by`."""
    timed = Timed.of(frame, time)
    if column is None and are_samples(timed.rows):
        return of_groups(frame, "value", ["metric", "labels"], window, time)
    if column is not None:
        labels = [column] if isinstance(column, (str, int)) else column
        names = [dataframes.column_name(label) for label in labels]
    else:
        keys = {timed.name, *dataframes.index_columns(frame)}
        names = [name for name in measures_of(timed.rows) if name not in keys]
    are_calls = {*TREE, "outcome", "duration"} <= set(timed.rows.columns)
    is_other_work = column is None and kind_of_rows(timed.rows) and not are_sessions(timed.rows)
    if is_other_work or (are_calls and names == ["duration"]):
        if timed.rows["service"].n_unique() > 1:
            return of_groups(unmixed(frame, "service"), "duration", "service", window, time)
        return _of_one_service(unmixed(frame), window, time)
    times, series, length = _averaged(timed.with_numbers(frame, "column", *names), names, window)
    title = f"Correlations of {', '.join(names) if 0 < len(names) <= _NAMED else 'the columns'}"
    units = {name: SECONDS for name in names if holds_seconds(timed.rows, frame, name)}
    return Compared(
        timed.used_by("correlations", title, window=length), times, series, length, units
    )


def of_groups(
    frame: Rows[Frame],
    column: Any,
    groups: str | Sequence[str],
    window: float | str | timedelta | None,
    time: str,
    *,
    keeps_all: bool = False,
) -> Compared[Frame]:
    """Return a series for each group."""
    timed = Timed.of(frame, time, column or dataframes.series_name(frame))
    if not timed.column and window is None:
        usual = [name for name in ("value", "duration") if name in timed.rows.columns]
        timed = Timed.of(frame, time, usual[0]) if usual else timed
    groups = group_columns(timed.rows, groups)
    if not groups:
        raise ValueError("by must not be empty. Pass a column name, or omit the argument.")
    by = groups[0]
    notes: list[str] = []
    relays: list[str] = []
    if groups == ["service"] and timed.column == "duration":
        timed, relays, notes = _set_aside_relays(timed, keeps_all=keeps_all)
    rows = timed.rows.with_columns(_name_of_group(groups)) if groups[1:] else timed.rows
    rows = _keep_largest_groups(rows, by)
    length = round_window(rows, by) if window is None else seconds(window, "window")
    origin = timed.start_of_windows(length) or 0
    rows = rows.with_columns(pl.col("time") - origin)
    needed = dict.fromkeys(filter(None, ["time", by, timed.column]))
    windows = align(rows.select(*needed), length, timed.column or None, by)
    numbers, _ = numbered(rows.drop_nulls(by)["time"].cast(pl.Float64), length)
    series = windows.filter(pl.int_range(pl.len()) >= pl.lit(numbers).min())
    if not timed.column and isinstance(frame, Recording):
        warn(
            Note(
                "these are correlations between call counts, which all follow the load",
                "to correlate latencies instead, pass column='duration'",
            )
        )
    title = "Correlations of mean {}" if timed.column else "Correlations of counts"
    timed = timed.used_by("correlations", title, groups, window=length)
    units = dict.fromkeys(series.columns, SECONDS) if timed.about.is_seconds else {}
    times = series["time"] + origin
    return Compared(timed.noting(*notes), times, series.drop("time"), length, units, relays)


def _name_of_group(groups: Sequence[str]) -> pl.Expr:
    """Return the values of several columns as one text; a metric without labels is just a name."""
    values = [pl.col(name).cast(pl.String).replace("{}", None) for name in groups]
    return pl.concat_str(values, separator=" ", ignore_nulls=True).alias(groups[0])


def _set_aside_relays(
    timed: Timed[Frame], *, keeps_all: bool
) -> tuple[Timed[Frame], list[str], list[str]]:
    """Return the calls without the services that only pass calls on, their names, and a note."""
    calls = timed.rows
    if not {"kind", "sequence", "parent"} <= set(calls.columns) or not calls["parent"].count():
        return timed, [], []
    passes_on = (has_role("client") | has_role("wrapper")).all()
    parents = calls["parent"].drop_nulls().cast(calls.schema["sequence"], strict=False)
    has_callees = pl.col("sequence").is_in(parents.implode()).any()
    by_service = calls.drop_nulls("service").group_by("service", maintain_order=True)
    services = by_service.agg(is_relay=passes_on & has_callees)
    relays = services.filter("is_relay")["service"]
    if relays.is_empty():
        return timed, [], []
    names = ", ".join(relays.head(_NAMED)) + ", ..." * (len(relays) > _NAMED)
    reason = "clients and wrappers mirror the latency of the services that they call"
    if keeps_all or len(services) - len(relays) < 2:
        return timed, relays.to_list(), [f"{reason}: {names}"]
    others = calls.filter(~pl.col("service").is_in(relays.implode()))
    return timed.of_rows(others), [], [f"excluded {names}, because {reason}"]


def _keep_largest_groups(rows: pl.DataFrame, by: str) -> pl.DataFrame:
    sizes = rows.select(group=by).drop_nulls().group_by("group", maintain_order=True).len()
    if len(sizes) <= MOST_GROUPS:
        return rows
    warn(
        f"by={by!r} has {len(sizes):,} values, too many to compare pairwise. Only the "
        f"{MOST_GROUPS} largest groups were correlated. Filter the rows to select others."
    )
    largest = sizes.sort("len", descending=True, maintain_order=True).head(MOST_GROUPS)
    return rows.filter(pl.col(by).is_in(largest["group"].implode()))


def _of_one_service(
    calls: Rows[Frame], window: float | str | timedelta | None, time: str
) -> Compared[Frame]:
    """Return the load, the errors and the durations."""
    timed = Timed.of(calls, time, "duration")
    length = round_window(timed.rows) if window is None else positive_seconds("window", window)
    origin = timed.start_of_windows(length) or 0
    time_in_windows = pl.col("time") - origin
    windows = red_metrics(timed.rows.select(time_in_windows, "duration", "outcome"), window=length)
    # The calls may cover the first and the last window only in part.
    whole = windows.filter(pl.col("count").cum_sum() > 0)[1:-1]
    series = whole.select("rate", "error_ratio", duration="mean")
    title = "Correlations of rate, errors and mean duration"
    units = {"rate": PER_SECOND, "error_ratio": SHARE}
    units |= {"duration": SECONDS} if timed.about.is_seconds else {}
    timed = timed.used_by("correlations", title, window=length)
    return Compared(timed, whole["time"] + origin, series, length, units)


def _averaged(
    timed: Timed[Frame], names: Sequence[str], window: float | str | timedelta | None
) -> tuple[pl.Series, pl.DataFrame, float]:
    """Return the starts of the windows, the mean of each column in them, and their length."""
    rows = timed.rows
    times = rows["time"].cast(pl.Float64)
    length = usual_step(times) if window is None else positive_seconds("window", window)
    start = None if window is None else timed.start_of_windows(length)
    windows, start = numbered(times, length, start)
    means = (
        rows.select(windows, *(pl.col(name).cast(pl.Float64).fill_nan(None) for name in names))
        .group_by("window")
        .mean()
    )
    grid = means.select("window").sort("window")
    if names and not is_sparse(windows, len(names), len(names) * len(rows)):
        grid = every_window(windows)
    series = grid.join(means, on="window", how="left", maintain_order="left").drop("window")
    return start + grid["window"] * length, series, length

"""Conversion between the frames and series of pandas and the frames of polars.

foundation-lab computes with polars. Every function that takes a user's frame converts it here, and
converts its result back here. pandas is never imported for a frame of polars.
"""

from __future__ import annotations

import sys
from datetime import datetime, timedelta
from os import PathLike
from typing import TYPE_CHECKING, Any, Final, NamedTuple
from weakref import WeakKeyDictionary

import polars as pl

from foundation_lab.telemetry.events import action, fault
from foundation_lab.telemetry.pattern import StoredName
from foundation_lab.units.formatting import Unit, unit_of

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Mapping, Sequence

    import pandas as pd

    from foundation_lab.recording.events import Events

UNNAMED_SERIES: Final = "value"
"""The column of a series without a name."""

FAULT_COLUMNS: Final = ("time", "service", "fault_id", "kind", "parameters", "plan")
"""The columns of the faults in a `Backdrop`; their ends have the first three."""

_SOURCE: Final = "foundation_lab"
"""The key in `attrs` of pandas under which a frame keeps its `FrameOrigin`."""

_SAMPLE_RATE: Final = "_foundation_lab_sample_rate"
_START: Final = "_foundation_lab_start"
_BACKDROP: Final = "_foundation_lab_backdrop"
_INSTEAD: Final = "_foundation_lab_events"
_OVERDUE: Final = "_foundation_lab_overdue"

_ZONES: Final = {
    timedelta(hours=4.5): "Asia/Kabul",
    timedelta(hours=5.5): "Asia/Kolkata",
    timedelta(hours=5.75): "Asia/Kathmandu",
    timedelta(hours=6.5): "Asia/Yangon",
    timedelta(hours=9.5): "Australia/Darwin",
}
"""polars has only offsets of whole hours. These zones keep another offset all year."""

_ONE_KIND: Final = {
    "string", "bytes", "boolean", "integer", "integer-na", "floating", "mixed-integer-float",
    "decimal", "date", "time", "timedelta", "timedelta64", "datetime64", "empty",
}  # fmt: skip
"""The results of pandas' `infer_dtype` for objects that Arrow converts with their meaning."""


class FrameOrigin(NamedTuple):
    """What a frame of `Recording.to_pandas` keeps of its recording, also when it is filtered.

    Attributes:
        start: The date of second 0 in ISO 8601, if the recording has one.
        since: The first second of the recording.
        until: Its last second.
        sample_rate: The share of all traces that it has, if that is below 1.
        lacks_outcomes: Whether ``ok`` stands for unknown, as in frames saved up to version 0.11.0.
    """

    start: str | None
    since: float
    until: float
    sample_rate: float | None
    lacks_outcomes: bool = False


class Backdrop(NamedTuple):
    """What the time axis of a chart shows of a run. Unlike the run, it is small enough to keep.

    Attributes:
        horizon: The first and the last second.
        is_imported: Whether the run is of a real system, and so in real time.
        injected: A row of `FAULT_COLUMNS` for each start of a fault.
        cleared: Likewise, for each end.
        has_time_unit: Whether the run is of a SimPy model that declares its time unit.
        warm_up: The time from which its figures count.
        violations: Each rule that it broke at a known time, with that time.
        actions: The time and the label of each action.
        runs: If it stands for several runs that differ, the name and the backdrop of each.
    """

    horizon: tuple[float, float]
    is_imported: bool
    injected: tuple[tuple[Any, ...], ...]
    cleared: tuple[tuple[Any, ...], ...]
    has_time_unit: bool
    warm_up: float | None = None
    violations: tuple[tuple[str, float], ...] = ()
    actions: tuple[tuple[float, str], ...] = ()
    runs: tuple[tuple[str, Backdrop], ...] = ()


_BACKDROPS: Final[WeakKeyDictionary[Events, Backdrop]] = WeakKeyDictionary()


def is_pandas(frame: object) -> bool:
    """Return whether a value is a frame or a series of pandas."""
    pandas = sys.modules.get("pandas")  # it is imported if there is such a value
    # Another thread may be halfway through importing it.
    return isinstance(frame, (getattr(pandas, "DataFrame", ()), getattr(pandas, "Series", ())))


def is_frame(frame: object) -> bool:
    """Return whether `to_polars` takes a value."""
    return isinstance(frame, (pl.DataFrame, pl.LazyFrame, pl.Series)) or is_pandas(frame)


def to_polars(frame: Any) -> pl.DataFrame:
    """Return a frame or a series of polars or pandas as a frame of polars.

    Of pandas, each named level of the index becomes a column, and an unnamed one with times
    becomes `time`, unless there is such a column. NaN and NaT become null, categories their values,
    and periods their starts. Objects of several kinds in one column become text.

    Raises:
        TypeError: It is neither a frame nor a series.
        ValueError: Two columns have the same name.

    Examples:
        >>> import pandas as pd
        >>> to_polars(pd.Series([200, "-"], pd.to_timedelta([0, 1], unit="s"))).columns
        ['time', 'value']
    """
    if isinstance(frame, pl.DataFrame):
        return frame
    if isinstance(frame, pl.LazyFrame):
        return frame.collect()
    if isinstance(frame, pl.Series):
        return frame.to_frame(series_name(frame))
    if not is_pandas(frame):
        hint = ""
        if isinstance(frame, str | PathLike):
            hint = ". To read a file, use lab.read(path).work()."
        elif hasattr(type(frame), "recording"):
            hint = ". Pass its .recording instead."
        elif frame is None:
            hint = ". sim.run() returns nothing; use sim.recording or lab.run(sim, until=...)."
        raise TypeError(f"Expected a polars or pandas DataFrame, got {type(frame).__name__}{hint}")
    table = _as_table(frame)
    columns = {name: table.index.get_level_values(level) for level, name in _levels(table)}
    for label, values in table.items():
        if (name := column_name(label)) in columns:
            raise ValueError(
                f"The dataframe has two columns named {name!r}. Rename or drop one of them."
            )
        columns[name] = values
    return pl.DataFrame([_column(values).alias(name) for name, values in columns.items()])


def like(given: Any, result: pl.DataFrame) -> Any:
    """Return a result in the library, and with the sample rate, of what it was computed from."""
    if isinstance(given, pl.LazyFrame):
        return result.lazy()
    if not is_pandas(given):
        return with_facts_of(given, result)
    converted = result.to_pandas()
    for label, dtype in _as_table(given).dtypes.items():
        name = column_name(label)
        is_category = dtype == "category" and result.schema.get(name) == pl.String
        if is_category and set(result[name].drop_nulls().unique()) <= set(dtype.categories):
            converted[name] = converted[name].astype(dtype)
    if _SOURCE in given.attrs:
        converted.attrs[_SOURCE] = given.attrs[_SOURCE]
    return converted


def with_columns(given: Any, columns: Iterable[pl.Series]) -> Any:
    """Return a frame with new or replaced columns; one of pandas keeps its index and its types."""
    if not is_pandas(given):
        return like(given, to_polars(given).with_columns(columns))
    table = _as_table(given).copy()
    labels = {column_name(label): label for label in table.columns}
    levels = {name: level for level, name in _levels(table)}
    for column in columns:
        values = column.to_pandas().array
        if column.name in levels:
            index = table.index.to_frame(index=False)
            index.isetitem(levels[column.name], values)
            table.index = index.set_index(list(index.columns)).index.set_names(table.index.names)
        else:
            table[labels.get(column.name, column.name)] = values
    is_one_series = given.ndim == 1 and table.shape[1] == 1
    return table.iloc[:, 0].rename(given.name) if is_one_series else table


def indexed_by_time(rows: pl.DataFrame, source: FrameOrigin) -> pd.DataFrame:
    """Return rows of a recording as a frame of pandas whose index is the column `time`."""
    frame = rows.to_pandas().set_index("time")
    frame.attrs[_SOURCE] = source._asdict()  # pandas writes `attrs` to Parquet as JSON
    return frame


def source_of(frame: Any) -> FrameOrigin | None:
    """Return what a frame keeps of its recording; nothing if it has its own regular windows."""
    if not is_pandas(frame) or _SOURCE not in frame.attrs or is_resampled(frame):
        return None
    return FrameOrigin(**frame.attrs[_SOURCE])


def with_facts_of(source: Any, rows: pl.DataFrame) -> pl.DataFrame:
    """Return rows that know what a recording or another frame does, such as its sample rate."""
    marked = rows.clone()
    setattr(marked, _SAMPLE_RATE, sample_rate_of(source))
    setattr(marked, _START, start_of(source))
    setattr(marked, _BACKDROP, backdrop_of(source))
    return marked


def with_all_facts_of(frame: pl.DataFrame, widened: pl.DataFrame) -> pl.DataFrame:
    """Return the same rows with more columns, which know all that the frame knows."""
    for name in (_SAMPLE_RATE, _START, _BACKDROP, _INSTEAD, _OVERDUE):
        if hasattr(frame, name):
            setattr(widened, name, getattr(frame, name))
    return widened


def handed_out(frame: pl.DataFrame) -> pl.DataFrame:
    """Return a cached frame as one that the user may edit in place. No data is copied."""
    return with_all_facts_of(frame, frame.clone())


def in_place_of(rows: pl.DataFrame, counts: dict[str, int]) -> pl.DataFrame:
    """Return an empty frame of calls that knows which events its recording has instead."""
    setattr(rows, _INSTEAD, counts)
    return rows


def events_instead(source: Any) -> dict[str, int] | None:
    """Return the numbers of events that `in_place_of` gave to a frame, if any."""
    return getattr(source, _INSTEAD, None) if isinstance(source, pl.DataFrame) else None


def beside_overdue(ended: pl.DataFrame, words: str | None) -> pl.DataFrame:
    """Return a frame of ended work that knows how much more is overdue, as in "3 votes"."""
    setattr(ended, _OVERDUE, words)
    return ended


def overdue_beside(source: Any) -> str | None:
    """Return the words that `beside_overdue` gave to a frame, if any."""
    return getattr(source, _OVERDUE, None) if isinstance(source, pl.DataFrame) else None


def has_followed_work(source: Any) -> bool:
    """Return whether a frame has rows of `Recording.work` that were open at the end of the run."""
    if not (isinstance(source, pl.DataFrame) or is_pandas(source)):
        return False
    is_of_a_run = {"sequence", "correlation_id"} <= set(getattr(source, "columns", ()))
    return is_of_a_run and bool(source["sequence"].count() < len(source))


def may_hide_unfinished_work(source: Any) -> bool:
    """Return whether a frame has finished work, but no count of the work that never ended."""
    if not is_frame(source) or _OVERDUE in getattr(source, "__dict__", ()):
        return False
    if has_followed_work(source):
        return False
    is_lazy = isinstance(source, pl.LazyFrame)
    names = {*(source.collect_schema() if is_lazy else getattr(source, "columns", ()))}
    return "duration" in names and not names.isdisjoint({"start", "outcome"})


def start_of(source: Any) -> str | None:
    """Return the date of second 0 in ISO 8601, if a recording or a frame of polars knows it."""
    if is_frame(source):
        return None if is_pandas(source) else getattr(source, _START, None)
    return getattr(getattr(source, "facts", None), "start", None)


def backdrop_of(source: Any) -> Backdrop | None:
    """Return the backdrop of a recording, or of the one that a frame of polars comes from."""
    if is_frame(source):
        return None if is_pandas(source) else getattr(source, _BACKDROP, None)
    if not hasattr(type(source), "horizon"):
        return None
    if source not in _BACKDROPS:
        _BACKDROPS[source] = Backdrop(
            source._extent,
            not source.facts.is_simulated,
            _rows_of(source, fault.Injected.event_name, FAULT_COLUMNS),
            _rows_of(source, fault.Cleared.event_name, FAULT_COLUMNS[:3]),
            bool(source.facts.time_unit),
            source.facts.warm_up,
            tuple((one.rule, one.time) for one in source.facts.defects if one.time is not None),
            _rows_of(source, action.Taken.event_name, ("time", "label")),
        )
    return _BACKDROPS[source]


def actions_of(run: Events) -> tuple[tuple[float, str], ...]:
    """Return the time and the label of each action in a run."""
    backdrop = backdrop_of(run) if action.Taken.event_name in run.counts else None
    return backdrop.actions if backdrop else ()


def backdrop_of_runs(runs: Mapping[str, Backdrop | None]) -> Backdrop | None:
    """Return the backdrop of a chart of several runs. If they differ, only actions call for one."""
    if len(set(runs.values())) == 1:
        return next(iter(runs.values()))
    known = {name: run for name, run in runs.items() if run is not None}
    if len(known) < len(runs) or not any(run.actions for run in known.values()):
        return None
    starts, ends = zip(*(run.horizon for run in known.values()), strict=True)
    first = next(iter(known.values()))
    return first._replace(horizon=(min(starts), max(ends)), runs=tuple(known.items()))


def backdrop_of_seeds(seeds: Sequence[Backdrop | None]) -> Backdrop | None:
    """Return the backdrop of the first seed, with only the actions that all seeds share."""
    first, *others = seeds
    if first is None:
        return None
    shared = set(first.actions).intersection(*(seed.actions for seed in others if seed))
    return first._replace(actions=tuple(each for each in first.actions if each in shared))


def unit_in(backdrop: Backdrop | None) -> Unit | None:
    """Return the unit of a run's `Clock`; ``None`` if it declares no time unit."""
    if backdrop is None or not backdrop.has_time_unit:
        return None
    return unit_of(backdrop.horizon[1] - backdrop.horizon[0])


def sample_rate_of(source: Any) -> float | None:
    """Return the share of all traces that a recording or a frame rests on, if known to be below 1.

    A frame of polars knows it only as long as it comes from a recording or an analysis.
    """
    rate: float | None
    if is_pandas(source):
        rate = source.attrs.get(_SOURCE, {}).get("sample_rate")
    elif is_frame(source):
        rate = getattr(source, _SAMPLE_RATE, None)
    else:
        rate = getattr(getattr(source, "facts", None), "sample_rate", None)
    return rate


def is_resampled(frame: Any) -> bool:
    """Return whether a frame was made from that of a recording, and has regular windows as rows."""
    return is_pandas(frame) and _SOURCE in frame.attrs and bool(getattr(frame.index, "freq", None))


def column_name(label: object) -> str:
    """Return the name in polars of a column that pandas labels with any value.

    >>> column_name(0), column_name(("time", "")), column_name(("duration", "max"))
    ('0', 'time', "('duration', 'max')")
    """
    if isinstance(label, tuple) and label and all(part == "" for part in label[1:]):
        return str(label[0])
    return str(label)


def series_name(frame: Any) -> str | None:
    """Return the column that a series becomes; ``None`` for anything else."""
    if isinstance(frame, pl.Series):
        return frame.name or UNNAMED_SERIES
    if is_pandas(frame) and frame.ndim == 1:
        return UNNAMED_SERIES if frame.name is None else column_name(frame.name)
    return None


def index_columns(frame: Any) -> list[str]:
    """Return the columns of `to_polars` that come from an index."""
    return [name for _, name in _levels(_as_table(frame))] if is_pandas(frame) else []


def in_seconds(lengths: pl.Series) -> pl.Series:
    """Return a column of durations, of any resolution, as seconds."""
    if getattr(lengths.dtype, "time_unit", None) == "ns":
        return lengths.dt.total_nanoseconds() / 1e9
    return lengths.dt.total_microseconds() / 1e6  # nanoseconds overflow after 292 years


# -- Private ---------------------------------------------------------------------------------------


def _rows_of(recording: Events, event: str, columns: Sequence[str]) -> tuple[Any, ...]:
    return (
        tuple(recording.frame(StoredName(event), columns).rows())
        if event in recording.counts
        else ()
    )


def _as_table(frame: Any) -> Any:
    return frame.to_frame(series_name(frame)) if frame.ndim == 1 else frame


def _levels(table: Any) -> Iterator[tuple[int, str]]:
    """Yield the position and the name of each level of the index that becomes a column."""
    taken = {column_name(label) for label in table.columns}
    for level, label in enumerate(table.index.names):
        if label is None and not _holds_times(table.index.get_level_values(level)):
            continue
        name = "time" if label is None else column_name(label)
        if name not in taken:
            taken.add(name)
            yield level, name


def _holds_times(index: Any) -> bool:
    return index.dtype.kind in "mM" or index.inferred_type in {"period", "datetime", "date"}


def _column(given: Any) -> pl.Series:
    """Return a column or a level of an index as a series of polars."""
    import pandas as pd  # noqa: PLC0415  (heavy; the caller has imported it)
    import pyarrow as pa  # noqa: PLC0415

    values = pd.Series(given.array, dtype=given.dtype, name="", copy=False)
    if isinstance(values.dtype, pd.CategoricalDtype):
        codes = pl.Series(values.cat.codes.to_numpy(), dtype=pl.Int64)
        return _column(values.cat.categories).gather(codes.set(codes < 0, None))
    if isinstance(values.dtype, pd.SparseDtype):
        values = values.sparse.to_dense()  # type: ignore[attr-defined]
    elif isinstance(values.dtype, pd.PeriodDtype):
        values = values.dt.start_time
    elif isinstance(values.dtype, pd.IntervalDtype) or _is_mixed(values):
        return _as_text(values)
    try:
        column: pl.Series = pl.from_pandas(_in_known_zone(values))
    except (pa.ArrowException, pl.exceptions.PolarsError, OverflowError, TypeError):
        return _as_text(values)  # such as complex numbers, or lists of mixed values
    return column.cast(pl.String) if column.dtype in (pl.Categorical, pl.Enum) else column


def _is_mixed(values: Any) -> bool:
    """Return whether a column holds objects of several kinds.

    Arrow would refuse most of them, but it takes a number beside a timedelta for microseconds, and
    a date without a zone beside one with a zone for UTC.
    """
    import pandas as pd  # noqa: PLC0415  (heavy; the caller has imported it)

    if values.dtype != object:
        return False
    known = values.dropna()
    kind = pd.api.types.infer_dtype(known)
    if kind == "datetime":
        return len({each.tzinfo is None for each in known}) > 1
    return kind not in _ONE_KIND and not all(map(pd.api.types.is_list_like, known))


def _as_text(values: Any) -> pl.Series:
    cells = zip(values, values.isna(), strict=True)
    return pl.Series(
        [None if is_missing else str(each) for each, is_missing in cells], dtype=pl.String
    )


def _in_known_zone(values: Any) -> Any:
    """Return dates in a zone that polars has; in UTC if it has none with their offset."""
    import pandas as pd  # noqa: PLC0415  (heavy; the caller has imported it)

    if values.dtype == object:
        first = next(iter(values.dropna()), None)
        has_zones = isinstance(first, datetime) and first.tzinfo is not None
        return pd.to_datetime(values, utc=True) if has_zones else values  # their offsets may differ
    has_zone = getattr(getattr(values.dtype, "pyarrow_dtype", values.dtype), "tz", None) is not None
    offset = values.dt.tz.utcoffset(None) if has_zone else None  # None if it is not fixed
    if offset is None or not offset % timedelta(hours=1):
        return values
    return values.dt.tz_convert(_ZONES.get(offset, "UTC"))

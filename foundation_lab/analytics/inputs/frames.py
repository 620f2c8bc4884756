"""Frames as users have them: of polars or pandas, with a time column of any name and kind."""

from __future__ import annotations

import re
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta
from functools import partial
from typing import TYPE_CHECKING, Any, Generic, Protocol, TypeAlias, TypeVar, cast, overload

import numpy as np
import polars as pl
import typing_extensions

from foundation_lab.analytics.inputs.arguments import (
    require_columns,
    require_finite_times,
    require_numbers,
)
from foundation_lab.analytics.inputs.rows import (
    are_samples,
    clock_unit_of,
    in_model_time,
    lack_of_calls,
    note_on_overdue,
    note_on_timing,
    refuse_mixed_metrics,
    refuse_several,
    rows_of,
    rows_text,
)
from foundation_lab.analytics.results.captions import About, about_of, described, statistics_of
from foundation_lab.errors import warn
from foundation_lab.recording.events import Events
from foundation_lab.recording.frames import dataframes
from foundation_lab.recording.frames.time_units import CLOCK_UNIT
from foundation_lab.tables.frame_table import parse_dates
from foundation_lab.tables.timestamps import ticks_per_second
from foundation_lab.units.clock import Moment, WallClock, wall_time
from foundation_lab.units.formatting import window_text
from foundation_lab.units.quantities import seconds

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    import pandas as pd
    from numpy.typing import NDArray

Frame = typing_extensions.TypeVar(  # that of `typing` has no default before Python 3.13
    "Frame", bound="pl.DataFrame | pl.LazyFrame | pd.DataFrame", default=pl.DataFrame
)
"""The result of an analysis: a frame of the library that it was given, or else of polars."""

_Table_co = TypeVar("_Table_co", covariant=True)


class FrameSeries(Protocol[_Table_co]):
    """A series of polars or pandas, known to type checkers by the frames of its library."""

    def to_frame(self) -> _Table_co:
        """Return the series as a frame with one column."""
        ...


Rows: TypeAlias = Events | FrameSeries[Frame] | Frame
"""The input of an analysis: a frame, a series, or a recording, which stands for its main work."""

_GIVEN = "__given_"
"""The prefix of the columns that keep the given values of those that were converted to seconds."""

_SUBSTITUTES = ("start", "timestamp")
_MICROSECONDS = 1e6

_SMALLER_UNIT = re.compile(r"(?i)(^|[\W_])[mµun]s(ec)?\W?$|milli|micro|nano")


_CHECKED = 100
"""The number of rows that show whether durations are seconds."""

_ROUNDING = 1e-3
"""The seconds by which times may be off because they were rounded, as those of logs are."""


def as_polars(frame: Rows[Frame]) -> tuple[pl.DataFrame, Callable[[pl.DataFrame], Frame]]:
    """Return a frame as a polars DataFrame, and the function that converts a result back.

    Raises:
        TypeError: It is neither a frame, nor a series, nor a recording.
    """
    refuse_several(frame)
    rows = rows_of(frame) if isinstance(frame, Events) else dataframes.to_polars(frame)
    return rows, partial(dataframes.like, frame)


def events_of(frame: Rows[Frame]) -> Rows[Frame]:
    """Return the events of a recording, and a frame as it is."""
    return cast("Frame", frame.events) if isinstance(frame, Events) else frame


def require_recording(recording: object) -> None:
    """Raise a `TypeError` unless the argument of a function that reads events is a recording."""
    refuse_several(recording)
    if not isinstance(recording, Events):
        raise TypeError(
            f"Expected a Recording, got {type(recording).__name__}. This function reads events, "
            "so pass the recording itself, such as the result of lab.run or formats.read."
        )


def seconds_in(
    source: object, times: pl.Series, moment: Moment | None, argument: str
) -> float | None:
    """Return a moment as seconds since the start of a recording, or of a frame that it gave.

    Raises:
        ValueError: It is not a time, or a clock time although the source has no date.
    """
    if moment is None:
        return None
    if isinstance(source, Events):
        return source.clock.seconds(moment, argument)
    if (start := dataframes.start_of(source)) is None and wall_time(moment) is not None:
        raise ValueError(
            f"{argument}={moment!r} requires a dataframe with dates. Pass a time in seconds, or "
            "convert the dataframe with recording.dated."
        )
    return WallClock.of(start, cast("float", times.max() or 0.0)).seconds(moment, argument)


@dataclass(frozen=True)
class Timed(Generic[Frame]):
    """A frame with its times and durations in seconds, and the way back.

    Attributes:
        rows: The frame with a column `time` in seconds: as given, or since `origin`.
        name: The time column of the given frame.
        column: The column of numbers that is analysed; empty if there is none.
        about: What the results are about; `used_by` completes it.
    """

    rows: pl.DataFrame
    name: str
    column: str
    _dtype: pl.DataType | None
    _first: pl.Series | None
    about: About
    _given: object
    _convert_back: Callable[[pl.DataFrame], Frame]

    @classmethod
    def of(
        cls,
        frame: Rows[Frame],
        time: str = "time",
        column: str | None = None,
        also: Sequence[str] = (),
    ) -> Timed[Frame]:
        """Return a frame with its time column in seconds.

        Dates count from the first one. Those of `Recording.to_pandas` count from the start of their
        recording, so that windows are the same as for `Recording.calls`.

        Args:
            frame: A frame, a series or a recording.
            time: The time column: seconds, dates, durations, or dates as text. Where there is no
                column `time`, a column `start` or `timestamp` takes its place, as in many files;
                then an index with times, or the only dates.
            column: The column to analyse. That of a series is the series; durations become seconds.
            also: Further columns of times, which get the scale of `time`.

        Raises:
            ValueError: A column is unknown, or holds values of another kind.
            TypeError: It is not a frame.
        """
        given, back = as_polars(frame)
        values = time_column(given, time, frame)
        others = [_on_scale_of(values, time_column(given, name, frame)) for name in also]
        first = _first_date([values, *others], dataframes.source_of(frame))
        rows = given
        for name, each in {"time": values, **{each.name: each for each in others}}.items():
            if each.dtype.is_temporal():
                rows = _replaced(rows, _seconds(each, first).alias(name))
            elif each.dtype in (pl.Decimal, pl.Null):
                rows = _replaced(rows, each.cast(pl.Float64).alias(name))
            else:
                require_numbers(given, "time", each.name, frame)
                rows = rows if each.name == name else _replaced(rows, each.alias(name))
        analysed = "" if column is None else _value_name(given, frame, column)
        if column is not None:
            rows = _with_numbers(rows, frame, "column", analysed)
        dtype = values.dtype if values.dtype.is_temporal() else None
        about = About(
            is_seconds=holds_seconds(given, frame, analysed),
            in_model_time=in_model_time(frame, given),
            clock_unit=clock_unit_of(frame, given),
        )
        return cls(rows, values.name, analysed, dtype, first, about, frame, back)

    def length_text(self, length: float) -> str:
        """Return a length of time in words, in the unit of the rows."""
        return window_text(length, in_model_time=self.about.in_model_time)

    def used_by(
        self,
        analysis: str,
        title: str,
        groups: Sequence[str] = (),
        *,
        window: float | None = None,
    ) -> Timed[Frame]:
        """Return the frame as the input of an analysis; its results then know what they are.

        It warns if a recording has no calls.

        Args:
            analysis: The name of the function.
            title: What the result shows; ``{}`` stands for the column.
            groups: The columns of `by`.
            window: The length of the windows in seconds, for the caption.
        """
        by = f" by {' and '.join(groups)}" if groups else ""
        windows = "" if window is None else f"; windows of {self.length_text(window)}"
        refuse_mixed_metrics(self.rows, groups)
        notes = note_on_overdue(self._given)
        if lack := lack_of_calls(self._given):
            warn(lack)
            notes = [lack, *notes]
        notes += note_on_timing(self.rows) if self.column == "duration" else []
        about = replace(
            self.about,
            analysis=analysis,
            title=title.replace("{}", self.column) + by,
            rows=rows_text(self.rows, groups) + windows,
            column=self.column,
            groups=tuple(groups),
            time=self.name,
            start=dataframes.start_of(self._given),
            backdrop=dataframes.backdrop_of(self._given),
            span=self.rows.select(pl.max("time") - pl.min("time")).item() or 0.0,
            notes=tuple(notes),
        )
        return replace(self, about=about)

    def noting(self, *notes: str) -> Timed[Frame]:
        """Return the frame with further notes for the caption of its results."""
        return replace(self, about=replace(self.about, notes=(*self.about.notes, *notes)))

    @property
    def origin(self) -> datetime | None:
        """The date of second 0, if the frame has dates."""
        return None if self._first is None else self._first.item()

    def with_numbers(self, frame: Rows[Frame], argument: str, *columns: str) -> Timed[Frame]:
        """Return the frame with further columns of numbers; durations become seconds."""
        rows = self.rows
        for column in columns:
            rows = _with_numbers(rows, frame, argument, column)
        return replace(self, rows=rows)

    def in_time_order(self) -> Timed[Frame]:
        """Return the frame sorted by time.

        Raises:
            ValueError: A time is null, NaN or infinite.
        """
        require_finite_times(self.rows["time"], self.name)
        if self.rows["time"].is_sorted():
            return self
        return replace(self, rows=self.rows.sort("time", maintain_order=True))

    @overload
    def seconds(self, moment: Moment, argument: str) -> float: ...

    @overload
    def seconds(self, moment: None, argument: str) -> None: ...

    def seconds(self, moment: Moment | None, argument: str) -> float | None:
        """Return a time on the scale of `rows`; for dates it can be a clock time.

        Raises:
            ValueError: It is not a time, or a clock time although the frame has no dates.
        """
        if moment is None:
            return None
        if (first := self.origin) is None:
            return seconds_in(self._given, self.rows["time"], moment, argument)
        if isinstance(given := wall_time(moment), datetime) and given.tzinfo is None:
            moment = given.replace(tzinfo=first.tzinfo)  # with the offset of that day
        return WallClock.of(first, self.rows.select(pl.max("time")).item()).seconds(
            moment, argument
        )

    def restored(self, result: pl.DataFrame) -> Frame:
        """Return a result made of rows of the frame, with their own times and durations."""
        kept = [name for name in result.columns if name.startswith(_GIVEN)]
        if self.name != "time" and f"{_GIVEN}time" not in kept:
            result = result.drop("time")
        given = [result[name].alias(name.removeprefix(_GIVEN)) for name in kept]
        return self._convert_back(result.with_columns(given).drop(kept))

    def converted(self, result: pl.DataFrame, *columns: str) -> Frame:
        """Return a result with new rows; its `columns` hold times, and get the frame's type."""
        return self._convert_back(self.with_given_times(result, *columns))

    def summary(self, result: pl.DataFrame, *columns: str) -> Frame:
        """Return `converted` for statistics of `column`; a notebook shows them with units."""
        statistics = statistics_of(result) if self.about.is_seconds else []
        about = replace(self.about, seconds=[*statistics, *columns])
        return described(self.converted(result, *columns), about)

    def with_given_times(self, result: pl.DataFrame, *columns: str) -> pl.DataFrame:
        """Return a result in which columns of seconds have the type of the frame's times."""
        if self._dtype is None:
            return result
        dtype = pl.Datetime("us", getattr(self._dtype, "time_zone", None))
        first = pl.duration() if self._first is None else pl.lit(self._first).min().cast(dtype)
        for name in columns:
            passed = (pl.col(name) * _MICROSECONDS).round().cast(pl.Int64)
            result = result.with_columns((first + passed.cast(pl.Duration("us"))).alias(name))
        return result


def time_column(rows: pl.DataFrame, time: str, given: object = None) -> pl.Series:
    """Return the time column that `Timed.of` uses, with dates in place of text.

    `given` is the frame of pandas that the rows were converted from, if any.

    Raises:
        ValueError: The column is unknown, or holds text that is not a date.
    """
    time = default_time(rows, given) if time == "time" else dataframes.column_name(time)
    if time == "time" and time not in rows.columns and dataframes.is_pandas(given):
        raise ValueError(
            "The dataframe has no 'time' column or time index. Pass time= with one of "
            f"{rows.columns}. If the index is in seconds, call .rename_axis('time') first."
        )
    require_columns(rows, "time", [time])
    # The times of a recording are seconds since the start of its run, however large they are.
    if rows[time].dtype.is_numeric() and "sequence" not in rows.columns:
        return _in_unix_time(rows[time])
    return _parsed(rows[time])


def default_time(rows: pl.DataFrame, given: object) -> str:
    """Return the column that `Timed.of` uses by default, or ``time`` if there is none."""
    if has_time(rows):
        return time_name(rows)
    dates = [name for name, dtype in rows.schema.items() if dtype in (pl.Datetime, pl.Date)]
    return time_index(rows, given) or (dates[0] if len(dates) == 1 else "time")


def time_index(rows: pl.DataFrame, given: object) -> str | None:
    """Return the column of the rows that was an index with times in the given frame, if any."""
    levels = dataframes.index_columns(given)
    return next((name for name in levels if rows.schema[name].is_temporal()), None)


def with_time_index(rows: pl.DataFrame, given: object) -> pl.DataFrame:
    """Return rows with a column `time` if their only times are an index with another name."""
    name = None if has_time(rows) else time_index(rows, given)
    return rows if name is None else rows.with_columns(rows[name].alias("time"))


def series_as_durations(calls: Any) -> Any:
    """Return a series under the name `duration`, unless it holds outcomes; a frame as it is.

    Raises:
        ValueError: It holds numbers, and its name states another unit than seconds.
    """
    name = dataframes.series_name(calls)
    if name is None or name == "outcome":
        return calls
    if _SMALLER_UNIT.search(name) and dataframes.to_polars(calls.head(1))[name].dtype.is_numeric():
        raise ValueError(
            f"The series name {name!r} indicates a unit other than seconds. Convert the values to "
            "seconds, and rename the series."
        )
    return calls.rename("duration")


def durations_fit(calls: pl.DataFrame) -> bool:
    """Return whether the column `duration` holds the seconds from `start` to `time`."""
    start, end, duration = (calls[name].head(_CHECKED) for name in ("start", "time", "duration"))
    if start.dtype.is_temporal() and start.dtype == end.dtype:
        lengths = dataframes.in_seconds(end - start)
    elif start.dtype.is_numeric() and end.dtype.is_numeric():
        lengths = end.cast(pl.Float64) - start.cast(pl.Float64)
    else:
        return False
    errors = (lengths - duration.cast(pl.Float64)).to_numpy()
    return not (abs(errors) > _ROUNDING).any()


def time_name(frame: pl.DataFrame) -> str:
    """Return the name of the time column: ``time``, or that of a column in its place."""
    return next((name for name in ("time", *_SUBSTITUTES) if name in frame.columns), "time")


def has_time(frame: pl.DataFrame) -> bool:
    """Return whether a frame has the time column, or another one in its place."""
    return time_name(frame) in frame.columns


def _in_unix_time(numbers: pl.Series) -> pl.Series:
    """Return dates for Unix timestamps in a smaller unit than seconds; other numbers as given."""
    ticks = ticks_per_second(numbers.cast(pl.Float64).drop_nans().drop_nulls().to_numpy())
    if ticks is None or ticks == 1:
        return numbers
    microseconds = (numbers.cast(pl.Float64) * (_MICROSECONDS / ticks)).round()
    return microseconds.cast(pl.Int64, strict=False).cast(pl.Datetime("us", "UTC"))


def _parsed(values: pl.Series) -> pl.Series:
    """Return dates for a column of text, and any other column as it is."""
    if values.dtype == pl.Time:
        return values.cast(pl.Duration("ns"))
    if values.dtype in (pl.Categorical, pl.Enum):
        values = values.cast(pl.String)
    if values.dtype != pl.String:
        return values.cast(pl.Datetime("us")) if values.dtype == pl.Date else values
    return parse_dates(values)


def _seconds(values: pl.Series, first: pl.Series | None) -> pl.Series:
    """Return dates as seconds since `first`, and durations as seconds."""
    return dataframes.in_seconds(values if first is None else values - first)


def _on_scale_of(times: pl.Series, other: pl.Series) -> pl.Series:
    """Return a further column of times in the zone and the resolution of the time column."""
    if not other.count():
        return pl.Series(other.name, dtype=times.dtype).clear(len(other))
    if not (times.dtype.is_temporal() or other.dtype.is_temporal()):
        return other
    zone, other_zone = (getattr(each.dtype, "time_zone", None) for each in (times, other))
    if times.dtype.base_type() != other.dtype.base_type() or (zone is None) != (other_zone is None):
        raise ValueError(
            f"Columns {times.name!r} ({times.dtype}) and {other.name!r} ({other.dtype}) have "
            "incompatible types. Convert both to seconds, to timezone-aware datetimes or to naive "
            "datetimes."
        )
    return other if zone is None else other.dt.convert_time_zone(zone)


def _first_date(
    columns: Sequence[pl.Series], source: dataframes.FrameOrigin | None
) -> pl.Series | None:
    """Return the date of second 0 as a series of one value; ``None`` if there are no dates."""
    dtype = columns[0].dtype
    if not isinstance(dtype, pl.Datetime):
        return None
    first = pl.concat(each.cast(dtype).to_frame("time").min() for each in columns).min()["time"]
    if source is None or source.start is None or not first.count():
        return first
    start = datetime.fromisoformat(source.start)
    if (start.tzinfo is None) != (dtype.time_zone is None):
        return first
    origin = pl.Series([start if start.tzinfo is None else start.astimezone(UTC)])
    origin = origin if dtype.time_zone is None else origin.dt.convert_time_zone(dtype.time_zone)
    is_inside = _seconds(columns[0], origin).is_between(0, source.until + _ROUNDING).all()
    return origin if is_inside else first  # the user may have moved the times


# -- Values ----------------------------------------------------------------------------------------


def as_floats(argument: str, values: Any) -> NDArray[np.float64]:
    """Return a list, an array or a series as floats: durations as seconds, and gaps as NaN.

    Raises:
        ValueError: The values are dates or text, or a frame with several columns.
        TypeError: They are something else, such as a recording.
    """
    remedy = "Pass a single numeric column, such as recording.requests['duration']."
    refuse_several(values)
    if dataframes.is_frame(values):
        rows = dataframes.to_polars(values)
        own = [name for name in rows.columns if name not in dataframes.index_columns(values)]
        if len(own) != 1:
            raise ValueError(
                f"{argument} must be one-dimensional, got a dataframe with {len(own)} columns. "
                f"{remedy}"
            )
        values = rows[own[0]].to_numpy()
    array = np.asarray(values)
    first = array.flat[0] if array.size else None
    if array.dtype.kind == "M" or isinstance(first, datetime):
        raise ValueError(f"{argument} must contain numbers or durations, got dates.")
    if array.dtype.kind == "m":
        return np.asarray(array / np.timedelta64(1, "s"))
    if array.dtype == object and any(isinstance(each, timedelta) for each in array.flat):
        return np.array([seconds(each, argument) for each in array.flat])
    try:
        return array.astype(np.float64, copy=False)
    except (TypeError, ValueError) as error:
        kind = "text" if isinstance(first, str) else f"a {type(first).__name__}"
        raise type(error)(f"{argument} must be numeric, got {kind}. {remedy}") from None


def _value_name(rows: pl.DataFrame, given: object, column: str) -> str:
    """Return the column to analyse; `duration` takes the place of a missing column `value`.

    Of the samples of imported metrics, `value` takes the place of `duration`.
    """
    name = dataframes.column_name(column)
    if name in rows.columns:
        return name
    if name == "duration" and are_samples(rows):
        return "value"
    has_substitute = name == "value" and "duration" in rows.columns
    return dataframes.series_name(given) or ("duration" if has_substitute else name)


def _with_numbers(rows: pl.DataFrame, given: object, argument: str, column: str) -> pl.DataFrame:
    """Return rows in which a column holds numbers; durations become seconds."""
    if rows.schema.get(column) == pl.Duration:
        return _replaced(rows, dataframes.in_seconds(rows[column]))
    require_numbers(rows, argument, column, given)
    return rows


def _replaced(rows: pl.DataFrame, seconds: pl.Series) -> pl.DataFrame:
    """Return rows with a column of seconds; `Timed.restored` brings back the one it replaces."""
    hidden = _GIVEN + seconds.name
    if seconds.name in rows.columns and hidden not in rows.columns:
        rows = rows.with_columns(rows[seconds.name].alias(hidden))
    return rows.with_columns(seconds)


def holds_seconds(rows: pl.DataFrame, given: object, column: str) -> bool:
    """Return whether the unit of a column is certain. A name is not enough: users convert units."""
    if pl.Duration in (rows.schema.get(column), rows.schema.get(_GIVEN + column)):
        return True
    if in_model_time(given, rows):
        return False
    if (about := about_of(given)) is not None and column in about.seconds:
        return True
    is_converted = CLOCK_UNIT in rows.columns or (
        "span_id" in rows.columns and clock_unit_of(given, rows) is not None
    )
    if column == "duration" and is_converted:
        return True
    is_call = {"start", "time", "duration"} <= set(rows.columns)
    return column == "duration" and is_call and durations_fit(rows)


# -- Groups ----------------------------------------------------------------------------------------


def finite_rows(frame: pl.DataFrame, column: str, groups: Sequence[str]) -> pl.DataFrame:
    """Return the groups, `time` if it has numbers, and `value`, without null, NaN and infinity."""
    numbers = frame[column].cast(pl.Float64)
    chosen = [frame[name] for name in groups]
    if "time" in frame.columns and "time" not in groups and frame.schema["time"].is_numeric():
        chosen.append(frame["time"].cast(pl.Float64))
    rows = pl.DataFrame([*chosen, numbers.alias("value")])
    is_finite = numbers.is_finite().fill_null(value=False)
    return rows if is_finite.all() else rows.filter(is_finite)


def parts(
    rows: pl.DataFrame, frame: pl.DataFrame, groups: Sequence[str]
) -> Iterator[tuple[tuple[Any, ...], pl.DataFrame]]:
    """Yield each group with its rows, in the order in which the frame names the groups."""
    if not groups:
        if len(rows):
            yield (), rows
        return
    found = rows.partition_by(groups, as_dict=True)
    for key in frame.select(groups).unique(maintain_order=True).iter_rows():
        if key in found:
            yield key, found[key]


def in_order(result: pl.DataFrame, frame: pl.DataFrame, groups: Sequence[str]) -> pl.DataFrame:
    """Return a result with its groups in the order in which the frame names them."""
    if not groups:
        return result
    order = frame.select(groups).unique(maintain_order=True)
    return order.join(result, on=groups, nulls_equal=True, maintain_order="left_right")

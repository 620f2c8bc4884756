"""Reads a numeric field of an event or a span as a time series, named like ``gpu.batch.size``."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

import polars as pl

from foundation_lab.analytics.inputs.arguments import group_columns
from foundation_lab.analytics.utilisation.reading import period_of
from foundation_lab.errors import UnknownName, nearest
from foundation_lab.prose import code
from foundation_lab.recording.storage.numbers import are_durations, numbers_of
from foundation_lab.recording.work.custom_events import own_work_of
from foundation_lab.recording.work.deliveries import handler_starts
from foundation_lab.telemetry.event import NAMESPACE
from foundation_lab.telemetry.events.queue import Delivered
from foundation_lab.telemetry.pattern import StoredName, stored_names
from foundation_lab.units.formatting import count_text, first_few
from foundation_lab.units.values import NUMBER, SECONDS

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.recording.events import Events

_IDENTIFIERS: Final = {"sequence", "span_id", "parent_span_id"}


class EventSeries(NamedTuple):
    """The samples of one field.

    Attributes:
        rows: One row per event with a number, in time order and excluding the warm-up. The columns
            are `time`, the grouping columns, and the values under the name of the series.
        unit: The unit of the values.
        cautions: A caveat on the events without a number, if there are any.
    """

    rows: pl.DataFrame
    unit: str
    cautions: tuple[str, ...]


def event_series(run: Events, name: str, by: Sequence[str] = ()) -> EventSeries:
    """Return the series with a name such as ``gpu.batch.size``.

    Raises:
        ValueError: The event, the field or a grouping column is unknown, or there are no numbers.
    """
    if (found := find_field(run, name)) is None:
        raise _unknown(run, name)
    event, field = found
    events = _rows(run, event)
    if field == "wait" and _tables(run, event) == [Delivered.event_name]:
        waits = handler_starts(run).select("sequence", "wait")
        events = events.drop("wait").join(waits, "sequence", "left", maintain_order="left")
    values = numbers_of(events[field])
    groups = [_as_label(events[column]) for column in group_columns(events, by, ["time"])]
    rows = pl.DataFrame([events["time"], *groups, values.alias(name)])
    rows = rows.filter(pl.col("time").is_between(*period_of(run)))
    if rows.is_empty():
        raise ValueError(f"No {event!r} event occurred after the warm-up. Use a longer run.")
    known = rows.filter(rows[name].is_finite()).sort("time", maintain_order=True)
    if known.is_empty():
        raise ValueError(
            f"The field {field!r} of {event!r} contains no numbers. Choose a numeric field. To "
            f"group by this field, pass `by={field!r}`."
        )
    units = {run.tables[table].units.get(field) for table in _tables(run, event)}
    is_of_span = field == "duration" and "span_id" in events.columns
    texts = (run._numeric_texts(table).get(field) for table in _tables(run, event))
    is_timedelta = any(each.is_duration for each in texts if each) or are_durations(events[field])
    unit = SECONDS if SECONDS in units or is_of_span or is_timedelta else NUMBER
    missing, total = len(rows) - len(known), count_text(len(rows), "event")
    caution = f"{code(name)} is missing or not a finite number in {missing:,} of {total}"
    return EventSeries(known, unit, (caution,) if missing else ())


def find_field(run: Events, name: str) -> tuple[str, str] | None:
    """Return the event and the field that a name refers to, if they were recorded."""
    return next((split for split in _splits(name) if split[1] in _fields(run, split[0])), None)


def series_names(run: Events) -> list[str]:
    """Return the names of the numeric fields, to suggest in place of an unknown name."""
    events = [*own_work_of(run), *(table.removeprefix(f"{NAMESPACE}.") for table in run.counts)]
    return [name for event in dict.fromkeys(events) for name in _numeric_series(run, event)]


def refers_to_events(run: Events, name: str) -> bool:
    """Return whether a name is, or begins with, that of a recorded event or span."""
    return any(_tables(run, event) for event, _ in _splits(name))


def _splits(name: str) -> list[tuple[str, str]]:
    """Return each possible event and field, the longest event first. Both may contain dots."""
    parts = name.split(".")
    return [(".".join(parts[:at]), ".".join(parts[at:])) for at in range(len(parts), 0, -1)]


def _unknown(run: Events, name: str) -> UnknownName:
    if _tables(run, name):
        choices = first_few(map(repr, _numeric_series(run, name)), 5)
        remedy = f"Append a field: {choices}." if choices else "Append the name of a numeric field."
        return UnknownName(f"{name!r} is an event, not a series. {remedy}")
    known = series_names(run)
    if nearest(name, known):
        return UnknownName.among("series", name, known)
    examples = f", such as {first_few(map(repr, known), 5)}" if known else ""
    return UnknownName(
        f"Unknown series {name!r}. A series is a numeric event field{examples}. For a client's "
        "latency or error rate, pass stream= instead."
    )


def _tables(run: Events, event: str) -> list[str]:
    """Return the tables of an event, or else those of the events that end a span of that name."""
    if tables := stored_names(event, run.counts):
        return tables
    ends = (f"{event}.stop", f"{event}.exception")
    return [end for end in ends if end in run.counts and "span_id" in run.schema(end)]


def _fields(run: Events, event: str) -> dict[str, pl.DataType]:
    fields = (field for table in _tables(run, event) for field in run.schema(table).items())
    return {name: dtype for name, dtype in fields if name not in _IDENTIFIERS}


def _numeric_series(run: Events, event: str) -> list[str]:
    return [f"{event}.{name}" for name, dtype in _fields(run, event).items() if dtype.is_numeric()]


def _rows(run: Events, event: str) -> pl.DataFrame:
    if stored_names(event, run.counts):
        return run.frame(event)
    # Only the end of a span has all of its fields. They are dated by its start, as latency is.
    ends = pl.concat(
        [run.frame(StoredName(end)) for end in _tables(run, event)], how="diagonal_relaxed"
    )
    return ends.with_columns((pl.col("time") - pl.col("duration")).round(9))


def _as_label(column: pl.Series) -> pl.Series:
    """Return a grouping column. `emit` stores ``gpu=1`` as a float, but its label is "1"."""
    return column.cast(pl.String).str.strip_suffix(".0") if column.dtype.is_float() else column

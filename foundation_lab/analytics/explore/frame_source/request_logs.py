"""Implements ``kind="requests"`` and ``failed=``, by giving a log a `duration` and an `outcome`."""

from __future__ import annotations

import re
from typing import Any, Final, NamedTuple

import polars as pl

from foundation_lab.analytics.arguments import require_columns, require_numbers
from foundation_lab.analytics.explore.frame_source.text_numbers import on_bad_cells
from foundation_lab.analytics.explore.frame_source.time_values import parse_times
from foundation_lab.analytics.explore.query import Query
from foundation_lab.analytics.frames import holds_seconds
from foundation_lab.formatting import count_text, first_few, joined
from foundation_lab.presentation.prose import Note, code
from foundation_lab.recording import dataframes
from foundation_lab.recording.missing_data import on_dropped_iterations
from foundation_lab.tables.frame_table import FrameTable, UnreadableCell, with_gaps_of
from foundation_lab.tables.headings import named_unit, words
from foundation_lab.tables.numbers import in_unit
from foundation_lab.tables.roles import jmeter_samples
from foundation_lab.tables.roles.columns import HEADINGS, choose, find
from foundation_lab.tables.roles.dialects import JMETER, Dialect, dialect_of
from foundation_lab.tables.roles.k6_iterations import count_iterations
from foundation_lab.tables.roles.statuses import of_word
from foundation_lab.tables.roles.time_columns import are_unix_times, is_ordered
from foundation_lab.tables.table import FEW_VALUES
from foundation_lab.tables.times.durations import read_durations

_OHA: Final = Dialect(
    "results of oha",
    "request-start request-duration",
    "start=request-start duration=request-duration",
    "s",
    side="client",
    remark="requests that got no response are missing from oha's CSV output",
)

_LATENCY: Final = re.compile(
    r"\b(latency|duration|elapsed|rtt|took|(resp(onse)?|total|request) time|time total|ms|millis)\b"
)
_NOT_PER_REQUEST: Final = {"p", "avg", "average", "mean", "median", "min", "max", "start", "end"}


class Latency(NamedTuple):
    """Each request's latency, whether that is in seconds, and the columns that it replaces."""

    values: pl.Series
    is_seconds: bool
    columns: tuple[str, ...]
    notes: tuple[str, ...] = ()
    cautions: tuple[str, ...] = ()


def roles_in(rows: pl.DataFrame) -> tuple[Dialect, dict[str, str]]:
    """Return the tool that wrote a log, and the columns that `lab.read` would use, by role."""
    dialect = _OHA if set(_OHA.marks.split()) <= set(rows.columns) else dialect_of(rows.columns)
    names = [name for name, dtype in rows.schema.items() if not dtype.is_nested()]
    return dialect, choose(names, dialect, {})


def flattened(rows: pl.DataFrame) -> pl.DataFrame:
    """Replace nested JSON objects with columns such as ``data.tags.status``."""
    while nested := [column for column in rows if column.dtype == pl.Struct]:
        rows = rows.drop(column.name for column in nested).with_columns(
            field.alias(f"{column.name}.{field.name}")
            for column in nested
            for field in column.struct.unnest()
        )
    return rows


def latency_columns(rows: pl.DataFrame) -> list[str]:
    """Return the column that `lab.read` would take as the latency, or else all plausible ones."""
    dialect, roles = roles_in(rows)
    usual = roles.get("duration") or find(rows.columns, HEADINGS["duration"])
    if usual and dialect.marks:
        return [usual]
    others = [
        column.name
        for column in rows
        if column.name != usual and _LATENCY.search(" ".join(words(column.name)))
        if _NOT_PER_REQUEST.isdisjoint(words(column.name)) and not are_unix_times(column)
    ]
    if usual is None:
        return others
    # Beside `response_ms`, a rising `elapsed` or a constant `duration` describes the whole test.
    is_clock = "elapsed" in words(usual) and is_ordered(rows[usual])
    is_of_test = len(rows) > FEW_VALUES and (is_clock or rows[usual].n_unique() == 1)
    return others if others and is_of_test else [usual]


def only_requests(rows: pl.DataFrame) -> tuple[pl.DataFrame, list[str]]:
    """Drop the rows for k6's other metrics or Gatling's users, and return a note on that."""
    first = rows.to_series(0)
    if first.dtype == pl.String and "REQUEST" in first and "USER" in first:
        note = f"requests are the rows whose {code(first.name)} is `REQUEST`"
        return rows.filter(first == "REQUEST"), [note]
    dialect, roles = roles_in(rows)
    heading, _, values = dialect.rows.partition("=")
    name = find(rows.columns, [heading])
    if name is None or rows[name].n_unique() == 1:  # the user may have chosen another metric
        return rows, []
    kept = rows.filter(rows[name].cast(pl.String).is_in(values.split("|")))
    kept = kept.drop_nulls(roles.get("duration", name))  # k6 declares each metric in a row
    found = first_few(map(code, kept[name].unique(maintain_order=True)), 2)
    return kept, [f"requests are the rows whose {code(name)} is {found}"]


def cautions_on_dropped_load(rows: pl.DataFrame) -> list[str]:
    """Return the caution that an import gives if k6 dropped iterations."""
    dialect, roles = roles_in(rows)
    name = find(rows.columns, [dialect.rows.partition("=")[0]])
    if name is None or "duration" not in roles:
        return []
    dropped, sent = count_iterations(dialect, rows[name].cast(pl.String), rows[roles["duration"]])
    return [on_dropped_iterations(dropped, dropped / (dropped + sent)).note] if dropped else []


def repeated_samples(rows: pl.DataFrame) -> pl.Series:
    """Return which rows JMeter wrote for a redirect, an embedded resource or a transaction."""
    dialect, roles = roles_in(rows)
    if dialect is not JMETER:
        return pl.repeat(value=False, n=len(rows), eager=True)
    # Whole microseconds compare exactly, so a sample never seems to overlap the next one.
    start, duration = ((pl.col(name) * 1e6).round().cast(pl.Int64) for name in ("time", "duration"))
    times = rows.select(start=start, end=start + duration.fill_null(0))

    def read(heading: str, role: str) -> pl.Series:
        text = rows[heading].cast(pl.String)
        return text.fill_null("null") if role == "url" else text  # pandas reads ``null`` as NaN

    totals, parts = jmeter_samples.repeats(times, rows.columns, roles.get("operation"), read)
    return totals | parts


# -- Latency ---------------------------------------------------------------------------------------


def latency_of(rows: pl.DataFrame, frame: object, query: Query) -> Latency:
    """Return the latencies in `query.column`, or in the column that evidently holds them.

    Raises:
        ValueError: There is no such column, or it does not hold numbers or durations.
    """
    roles = roles_in(rows)[1]
    names = latency_columns(rows) if query.column is None else [str(query.column)]
    if not names and roles.keys() >= {"start", "time"}:
        return _between(rows, roles["start"], roles["time"], query)
    if len(names) != 1:
        listed = first_few(map(repr, names or rows.columns), 20)
        raise ValueError(
            f"Cannot determine the latency column. Pass column= with one of: {listed}."
        )
    require_columns(rows, "column", names)
    latency = _with_own_unit(rows, rows[names[0]]) or _from_numbers(rows, names[0])
    if query.column is None:
        latency = latency._replace(notes=(f"latency is {code(names[0])}", *latency.notes))
    if holds_seconds(rows, frame, names[0]):
        latency = latency._replace(is_seconds=True)
    if not latency.is_seconds:
        latency = latency._replace(cautions=(_on_unknown_unit(names[0]),))
    values = latency.values.fill_nan(None)
    is_invalid = ((values < 0) | values.is_infinite()).fill_null(value=False)
    if count := int(is_invalid.sum()):  # servers log -1 if they could not measure a time
        caution = f"ignored {count_text(count, 'negative or infinite value')} in {code(names[0])}"
        latency = latency._replace(cautions=(*latency.cautions, caution))
    return latency._replace(values=values.set(is_invalid, None))


def _between(rows: pl.DataFrame, start: str, end: str, query: Query) -> Latency:
    first, last = (
        parse_times(rows, name, query.call, keeps_scale=False).values for name in (start, end)
    )
    if first.dtype.is_temporal() != last.dtype.is_temporal():
        raise ValueError(
            f"Cannot compute latency, because only one of {start!r} and {end!r} contains dates. "
            "Convert the other, or pass column= to select a latency column."
        )
    lengths = last - first
    seconds = dataframes.in_seconds(lengths) if lengths.dtype.is_temporal() else lengths
    if (seconds < 0).any():
        raise ValueError(
            f"{end!r} is before {start!r} in some rows. Drop those rows, or pass column= to "
            "select a latency column."
        )
    note = f"latency is the time from {code(start)} to {code(end)}"
    unfinished = int((first.is_not_null() & last.is_null()).sum())
    caution = f"counted {count_text(unfinished, 'row')} with no {code(end)}, and hence no latency"
    is_seconds = lengths.dtype.is_temporal() or named_unit(start) is not None
    return Latency(seconds, is_seconds, (end,), (note,), (caution,) * bool(unfinished))


def _with_own_unit(rows: pl.DataFrame, column: pl.Series) -> Latency | None:
    """Return timedeltas, or texts such as ``12ms``, in seconds."""
    names = (column.name,)
    if column.dtype == pl.Duration:
        return Latency(dataframes.in_seconds(column), is_seconds=True, columns=names)
    if column.dtype != pl.String or not column.str.contains(r"\d").any():
        return None
    text = column.set(~column.str.contains(r"\d").fill_null(value=False), None)
    try:
        seconds = read_durations(FrameTable.of(rows), text.drop_nulls())
    except UnreadableCell as error:
        raise ValueError(
            f"{str(error).removesuffix('.')}. Correct the value, or drop its row."
        ) from None
    if seconds is None:
        return None
    seconds = with_gaps_of(text, seconds)
    return Latency(
        seconds, is_seconds=True, columns=names, cautions=(*on_bad_cells(column, seconds),)
    )


def _from_numbers(rows: pl.DataFrame, name: str) -> Latency:
    require_numbers(rows, "column", name)
    numbers, dialect = rows[name].cast(pl.Float64), roles_in(rows)[0]
    unit, notes = named_unit(name), []
    # These tools write whole numbers, so fractions show that someone has converted the column.
    is_converted = (dialect is JMETER or dialect.unit == "ns") and (numbers % 1 > 0).any()
    is_own = find([name], dialect.roles().get("duration", ()))
    if unit is None and dialect.unit and is_own and not is_converted:
        unit = named_unit(dialect.unit)
        notes.append(f"read {code(name)} as {dialect.unit}, as in the {dialect.name}")
    values = numbers if unit is None else in_unit(numbers, unit)
    return Latency(values, unit is not None, (name,), tuple(notes))


def _on_unknown_unit(name: str) -> str:
    """Return the caution for a latency column whose name and type state no unit."""
    names = joined([code(f"{name}_{unit}") for unit in ("s", "ms", "us", "ns")], " or ")
    return Note(
        f"the unit of {code(name)} is unknown, so latency is shown without one",
        f"to specify the unit, rename the column to {names}",
    )


# -- Failures --------------------------------------------------------------------------------------


def with_standard_successes(rows: pl.DataFrame) -> pl.DataFrame:
    """Return rows whose `outcome` is ``ok`` in place of a word such as ``success``.

    Any other word counts as a failure. So beside an unknown word such as ``pending``, the rows stay
    as they are, to be refused, unless an ``ok`` shows that they follow our convention.
    """
    if rows.schema.get("outcome") not in (pl.String, pl.Categorical, pl.Enum):
        return rows
    outcomes = rows["outcome"].cast(pl.String)
    meanings = {word: of_word(word) for word in outcomes.drop_nulls().unique()}
    if "ok" not in meanings and None in meanings.values():
        return rows
    synonyms = {word: "ok" for word, meaning in meanings.items() if meaning == "ok" != word}
    return rows.with_columns(outcomes.replace(synonyms)) if synonyms else rows


def failures_in(rows: pl.DataFrame, frame: Any, failed: Any) -> pl.Series:
    """Evaluate `failed=` for `rows`, which are all the rows of `frame` in the same order.

    Raises:
        TypeError: It does not give booleans.
        ValueError: It does not match the dataframe.
    """
    failed = failed(frame) if callable(failed) else failed
    if isinstance(failed, str):
        require_columns(rows, "failed", [failed])
        mask = rows[failed]
    elif isinstance(failed, pl.Expr):
        mask = _evaluated(rows, failed)
    elif dataframes.series_name(failed) and dataframes.is_pandas(failed):
        mask = dataframes.to_polars(_aligned(failed, frame).reset_index(drop=True)).to_series()
    elif isinstance(failed, pl.Series | list | tuple) or getattr(failed, "ndim", 0) == 1:
        mask = failed if isinstance(failed, pl.Series) else pl.Series(list(failed), strict=False)
    else:
        raise TypeError(
            "failed= must be a column name, a boolean Series or array, a polars expression or a "
            f"function that takes the dataframe, got {type(failed).__name__}."
        )
    is_binary = mask.dtype.is_numeric() and ((mask == 0) | (mask == 1)).all()
    if mask.dtype != pl.Boolean and not is_binary:
        raise TypeError(
            f"failed= must be boolean, got {mask.dtype}. Pass a condition, such as "
            'failed=df["status"] >= 500'
        )
    if len(mask) != len(rows):
        raise ValueError(
            f"failed= has {len(mask):,} values, but the dataframe has {len(rows):,} rows. Compute "
            "the mask from the same dataframe."
        )
    return mask.cast(pl.Boolean)


def _evaluated(rows: pl.DataFrame, expression: pl.Expr) -> pl.Series:
    try:
        return rows.with_columns(failed=expression)["failed"]
    except pl.exceptions.PolarsError as error:
        reason = str(error).partition("\n")[0]
        raise ValueError(f"failed= cannot be evaluated on this dataframe: {reason}") from None


def _aligned(mask: Any, frame: Any) -> Any:
    """Match a pandas mask to the rows by index, as ``frame[mask]`` does."""
    if not dataframes.is_pandas(frame) or mask.index.equals(frame.index):
        return mask
    if not (mask.index.is_unique and frame.index.isin(mask.index).all()):
        raise ValueError(
            "The index of failed= does not match the dataframe's index. Compute the mask from the "
            "same dataframe."
        )
    return mask.reindex(frame.index)

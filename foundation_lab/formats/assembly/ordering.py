"""Put imported rows in the order of a recording, each once, and give them its columns."""

from __future__ import annotations

import polars as pl

from foundation_lab.formats.schema import ROWS
from foundation_lab.formats.traces.ids import with_equal_ids
from foundation_lab.tables.numbers import divided


def joined(frames: list[pl.DataFrame]) -> pl.DataFrame:
    """Return the rows of frames with only the columns that occur, and always with times."""
    times = pl.DataFrame(schema={name: ROWS[name] for name in ("event", "start", "end")})
    return pl.concat([times, *(frame for frame in frames if len(frame))], how="diagonal")


def distinct(rows: pl.DataFrame) -> pl.DataFrame:
    """Return rows with one spelling for each id, and without spans that were delivered twice."""
    rows = with_equal_ids(rows)
    if "span" not in rows or not may_repeat(rows["span"]):
        return rows
    names = ("correlation_id", "span", "start", "end", "service", "operation")
    key = pl.struct(name for name in names if name in rows)
    return rows.filter(pl.col("span").is_null() | key.is_first_distinct())


def sort(rows: pl.DataFrame) -> None:
    """Sort rows by their ends, the shorter call first; one column at a time, to save memory."""
    start = pl.col("start").fill_null(pl.col("end"))
    keys = ["end", start, *(["event"] if rows["event"].min() != rows["event"].max() else [])]
    descending = [key is start for key in keys]
    order = rows.select(pl.arg_sort_by(keys, descending=descending, maintain_order=True))
    for index in range(rows.width):
        rows.replace_column(index, rows.to_series(index).rechunk().gather(order.to_series()))


def first_time(rows: pl.DataFrame) -> int:
    """Return the nanosecond at which the first of the rows begins."""
    return int(rows.select(pl.min_horizontal(pl.col("start", "end").min())).item())


def numbered(rows: pl.DataFrame, origin: int) -> pl.DataFrame:
    """Return sorted rows with `sequence`, times in seconds from an origin, and all other columns.

    To save memory, the times are removed from the given frame.
    """
    start, end = rows.drop_in_place("start"), rows.drop_in_place("end")
    rows = rows.with_columns(
        sequence=pl.int_range(pl.len(), dtype=pl.Int64),
        start=divided(start.fill_null(end) - origin, 1e9),
        time=divided(end - origin, 1e9),
        duration=divided(end - start, 1e9).fill_nan(None),
    )
    missing = [name for name in ROWS if name not in {*rows.columns, "end"}]
    nulls = {dtype: pl.Series(dtype=dtype).clear(len(rows)) for dtype in {ROWS[n] for n in missing}}
    return rows.hstack([nulls[ROWS[name]].alias(name) for name in missing])


def may_repeat(ids: pl.Series) -> bool:
    """Return whether an id may occur twice; hashes show that several times as fast as texts."""
    hashes = ids.drop_nulls().hash()
    return hashes.n_unique() < len(hashes)

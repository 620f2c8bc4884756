"""Reading and writing the rows of a recording in batches, so that few are in memory at once."""

from __future__ import annotations

from collections.abc import Generator, Iterable, Iterator
from itertools import chain
from pathlib import Path

import polars as pl

from foundation_lab.recording.storage.parts import MemoryPart, Part, stamped

ROWS = 131_072
"""The number of rows in a batch, and in a row group of a Parquet file."""

_RISING = ("sequence", "cause")
"""Columns that are stored as differences, which are smaller and much faster to compress."""


def batches_of(
    parts: Iterable[Part], name: str | None, schema: pl.Schema, *, skip: int = 0
) -> Iterator[pl.DataFrame]:
    """Yield at least one batch; all but the last have `ROWS` rows, whatever the sizes of the parts.

    Args:
        parts: The parts of a recording.
        name: The event whose table to read; ``None`` for the spine.
        schema: The columns to read. Those that a part lacks are null.
        skip: The number of rows to leave out at the start.
    """
    columns = list(dict.fromkeys(("sequence", *schema)))  # polars has no rows without columns
    pieces: list[pl.DataFrame] = []
    room = ROWS
    for part in parts:
        size = sum(facts.rows for event, facts in part.tables.items() if name in {None, event})
        start, skip = skip, max(skip - size, 0)
        while start < size:
            if not room:
                yield _joined(pieces, schema)
                pieces, room = [], ROWS
            count = min(room, size - start)
            pieces.append(_read(part, name, columns, slice(start, start + count)))
            start, room = start + count, room - count
    yield _joined(pieces, schema)


def written(batches: Iterator[pl.DataFrame], path: Path) -> Generator[pl.DataFrame, None, None]:
    """Write the batches of `batches_of` to a Parquet file, and yield each for further use."""
    first = next(batches)
    if first.height < ROWS:  # the only one
        first.lazy().sink_parquet(path, compression_level=1)
        yield first
        return
    # Polars cannot append to a file, and pyarrow takes too long to import for small ones.
    from pyarrow.parquet import ParquetWriter  # noqa: PLC0415

    texts = [name for name, dtype in first.schema.items() if dtype == pl.String]
    with (
        path.open("wb") as file,
        ParquetWriter(
            file,
            first.clear().to_arrow().schema,
            compression="zstd",
            use_dictionary=texts,
            column_encoding={name: "DELTA_BINARY_PACKED" for name in _RISING if name in first},
            write_statistics=["sequence", "time"],
        ) as writer,
    ):
        for batch in chain([first], batches):
            writer.write_table(batch.to_arrow())
            yield batch


def _read(part: Part, name: str | None, columns: list[str], rows: slice) -> pl.DataFrame:
    if isinstance(part, MemoryPart):
        return part.batch(name, columns, rows)
    if name is None:
        return part.spine()[rows].select(columns).collect()
    own = part.schema(name)
    table = part.table(name)[rows].select(each for each in columns if each in own).collect()
    inside = pl.col("sequence").is_between(table["sequence"][0], table["sequence"][-1])
    return stamped(table.lazy(), part.spine().filter(inside, event=name), columns).collect()


def _joined(pieces: list[pl.DataFrame], schema: pl.Schema) -> pl.DataFrame:
    if len(pieces) == 1 and pieces[0].schema.items() >= schema.items() and schema:
        return pieces[0][schema.names()]
    return pl.concat([schema.to_frame(), *pieces], how="diagonal_relaxed")[schema.names()]

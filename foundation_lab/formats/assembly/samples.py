"""A recording that has only samples of metrics, stored by columns.

The rows of `schema` have texts and empty columns that take over 100 bytes for each sample. Here a
sample has its number, time and value, and small codes for its metric and labels.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from pathlib import Path
from typing import Final

import numpy as np
import polars as pl

from foundation_lab.formats.assembly.recordings import RowTotals, described, origin_of, require_rows
from foundation_lab.formats.contents import Contents
from foundation_lab.formats.samples.joining import joined
from foundation_lab.formats.schema import SAMPLE
from foundation_lab.recording.manifest.schema import STAMPS, TableFacts
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.storage.dtypes import SPINE
from foundation_lab.recording.storage.parts import stamped

_FIELDS: Final = ("metric", "labels", "value", "alias", "stale", "stale_after")


def recording_of_samples(files: Sequence[Path], contents: Contents) -> Recording:
    """Return what `recording_of` does, for contents without calls and log records."""
    names, rows = joined(contents.take_parts(), contents)
    selection = contents.selection
    if selection.is_period:
        rows = selection.of_period(rows, pl.Series(dtype=pl.String))
    require_rows(files, contents, len(rows))
    ends = rows.drop_in_place("end").to_numpy()
    order = ends.argsort(kind="stable").astype(np.uint32)
    origin = origin_of(int(ends.min()), contents)
    times = pl.Series("time", (ends[order] - origin) / 1e9)
    del ends
    # One column at a time, to save memory.
    series = rows.drop_in_place("series").gather(order)
    fields = {each.name: _coded(each).gather(series) for each in names if each.count()}
    del series
    for name in rows.columns:
        if name == "value" or rows[name].count():
            fields[name] = rows.drop_in_place(name).gather(order)
    table = pl.DataFrame([fields[name] for name in _FIELDS if name in fields])
    tally = RowTotals(origin, times[-1], 0, Counter())
    return described([SamplesPart(times, table)], files, contents, tally)


class SamplesPart:
    """The samples of an imported recording in memory; texts are expanded when they are read.

    Args:
        times: Seconds, ascending.
        fields: The fields of each sample, with texts as `polars.Enum`.
    """

    def __init__(self, times: pl.Series, fields: pl.DataFrame) -> None:
        sequence = pl.int_range(len(times), dtype=pl.Int64, eager=True).alias("sequence")
        self._rows = fields.with_columns(sequence, times)
        self._fields = [
            pl.col(name).cast(pl.String) if isinstance(dtype, pl.Enum) else pl.col(name)
            for name, dtype in fields.schema.items()
        ]
        self.tables = {SAMPLE: TableFacts(rows=len(times), units={}, json=("labels",))}

    def spine(self) -> pl.LazyFrame:
        """Return the spine."""
        return self._rows.lazy().select(_of_spine(name) for name in SPINE)

    def schema(self, name: str) -> pl.Schema:
        """Return the columns of `table` with their types."""
        return self.table(name).collect_schema()

    def table(self, name: str) -> pl.LazyFrame:  # noqa: ARG002  (there is only one)
        """Return the table of the samples."""
        return self._rows.lazy().select("sequence", *self._fields)

    def frame(self, name: str, columns: Sequence[str] | None = None) -> pl.LazyFrame:  # noqa: ARG002
        """Return the samples with the columns of `Recording.frame`, or some of them."""
        rows = self._rows.lazy().select(*map(_of_spine, STAMPS), *self._fields)
        return stamped(rows, self.spine(), columns)


def _coded(texts: pl.Series) -> pl.Series:
    return texts.cast(pl.Enum(texts.drop_nulls().unique().sort()))


def _of_spine(name: str) -> pl.Expr:
    if name in ("sequence", "time"):
        return pl.col(name)
    # Unlike a literal, this has the length of the rows even if no other column is selected.
    constant = pl.lit(SAMPLE if name == "event" else None, SPINE[name])
    return pl.when(pl.col("sequence") >= 0).then(constant).alias(name)

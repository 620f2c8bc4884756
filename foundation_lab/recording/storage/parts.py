"""Parts of a recording: consecutive rows in memory or in Parquet files."""

from __future__ import annotations

from functools import cached_property
from types import MappingProxyType
from typing import TYPE_CHECKING, Protocol

import polars as pl

from foundation_lab.output.file_names import escaped_file, plain_file, table_files
from foundation_lab.recording.manifest.schema import STAMPS, TableFacts
from foundation_lab.recording.storage.dtypes import KINDS
from foundation_lab.recording.storage.forks import require_threads

if TYPE_CHECKING:
    from collections.abc import Collection, Mapping, Sequence
    from pathlib import Path

    from foundation_lab.recording.recorder import Recorder


class Part(Protocol):
    """Consecutive rows in memory or on disk."""

    @property
    def tables(self) -> dict[str, TableFacts]:
        """Facts about the table of each event that occurs in these rows."""

    def spine(self) -> pl.LazyFrame:
        """Return the spine."""

    def schema(self, name: str) -> pl.Schema:
        """Return the columns of `table` with their types."""

    def table(self, name: str) -> pl.LazyFrame:
        """Return the table of an event: ``sequence`` and its fields."""

    def frame(self, name: str, columns: Sequence[str] | None = None) -> pl.LazyFrame:
        """Return the table of an event with the columns of `Recording.frame`, or some of them.

        Columns that these rows lack are left out.
        """


class MemoryPart:
    """Rows copied from a recorder.

    Attributes:
        rows: Their columns. Strings are numbers there, so some questions need no frame.
    """

    def __init__(self, recorder: Recorder) -> None:
        from foundation_lab.recording.storage.frames import Rows  # noqa: PLC0415  (numpy is heavy)

        self.rows = Rows(recorder)
        self._spine: pl.DataFrame | None = None
        self.tables = {
            name: TableFacts(
                rows=count,
                units=dict(recorder.tables[name].units),
                deterministic=recorder.tables[name].deterministic,
                json=recorder.tables[name].mappings,
                call_part=recorder.tables[name].call_part,
                numeric=tuple(recorder.tables[name].numeric_texts),
            )
            for name, count in self.rows.counts.items()
        }

    def spine(self) -> pl.LazyFrame:
        """Return the spine."""
        if self._spine is None:
            self._spine = self.rows.spine()
        return self._spine.lazy()

    def schema(self, name: str) -> pl.Schema:
        """Return the columns of `table` with their types."""
        return self.rows.schema(name)

    def table(self, name: str) -> pl.LazyFrame:
        """Return the table of an event."""
        return self.rows.table(name).lazy()

    def frame(self, name: str, columns: Sequence[str] | None = None) -> pl.LazyFrame:
        """Return the table of an event with the columns of `Recording.frame`, or some of them."""
        return self.rows.frame(name, columns).lazy()

    def batch(self, name: str | None, columns: Sequence[str], rows: slice) -> pl.DataFrame:
        """Return consecutive rows of `frame`, or of the spine if `name` is ``None``."""
        if name is None:
            return self.rows.spine(columns, rows)
        return self.rows.frame(name, columns, rows)


class FramePart:
    """Rows in frames, such as imported ones.

    Args:
        spine: The spine.
        frames: The table of each event.
        tables: The facts about these tables.
    """

    def __init__(
        self, spine: pl.DataFrame, frames: dict[str, pl.DataFrame], tables: dict[str, TableFacts]
    ) -> None:
        self._spine, self._frames, self.tables = spine, frames, tables

    def spine(self) -> pl.LazyFrame:
        """Return the spine."""
        return self._spine.lazy()

    def schema(self, name: str) -> pl.Schema:
        """Return the columns of `table` with their types."""
        return self._frames[name].schema

    def table(self, name: str) -> pl.LazyFrame:
        """Return the table of an event."""
        return self._frames[name].lazy()

    def frame(self, name: str, columns: Sequence[str] | None = None) -> pl.LazyFrame:
        """Return the table of an event with the columns of `Recording.frame`, or some of them."""
        if len(self._frames) == 1:  # the table has the rows of the spine, so no join is needed
            rows = self._spine.select(STAMPS).with_columns(self._frames[name])
            return stamped(rows.lazy(), self.spine(), columns)
        return stamped(self.table(name), self.spine(), columns)


class FolderPart:
    """Rows in the Parquet files of a folder.

    Attributes:
        dtypes: By event name, the types to which columns are cast when they are read.
    """

    dtypes: Mapping[str, Mapping[str, pl.DataType]] = MappingProxyType({})

    def __init__(self, folder: Path, tables: dict[str, TableFacts]) -> None:
        self.folder = folder
        self.tables = tables

    def with_dtypes(self, dtypes: Mapping[str, Mapping[str, pl.DataType]]) -> FolderPart:
        """Return the same rows with other `dtypes`."""
        part = FolderPart(self.folder, self.tables)
        part.dtypes = dtypes
        return part

    def spine(self) -> pl.LazyFrame:
        """Return the spine."""
        return self._rows(spine_path(self.folder))

    def schema(self, name: str) -> pl.Schema:
        """Return the columns of `table` with their types."""
        return self.table(name).collect_schema()

    def table(self, name: str) -> pl.LazyFrame:
        """Return the table of an event."""
        rows = self._rows(self._paths[name])
        if dtypes := self.dtypes.get(name):
            stored = rows.collect_schema()
            return rows.cast({field: dtypes[field] for field in dtypes if field in stored})
        return rows

    def frame(self, name: str, columns: Sequence[str] | None = None) -> pl.LazyFrame:
        """Return the table of an event with the columns of `Recording.frame`, or some of them."""
        return stamped(self.table(name), self.spine().filter(event=name), columns)

    @cached_property
    def _paths(self) -> dict[str, Path]:
        return {name: table_path(self.folder, name) for name in self.tables}

    def _rows(self, path: Path) -> pl.LazyFrame:
        return scan(path)


class ConvertedPart:
    """The rows of one event in a part, with an expression in place of each of some `fields`."""

    def __init__(self, part: Part, fields: Mapping[str, pl.Expr]) -> None:
        self._part, self._fields, self.tables = part, fields, part.tables

    def spine(self) -> pl.LazyFrame:
        """Return the spine."""
        return self._part.spine()

    def schema(self, name: str) -> pl.Schema:
        """Return the columns of `table` with their types."""
        return self.table(name).collect_schema()

    def table(self, name: str) -> pl.LazyFrame:
        """Return the table of the event."""
        return self._converted(self._part.table(name))

    def frame(self, name: str, columns: Sequence[str] | None = None) -> pl.LazyFrame:
        """Return the table of the event with the columns of `Recording.frame`, or some of them."""
        return self._converted(self._part.frame(name, columns))

    def _converted(self, rows: pl.LazyFrame) -> pl.LazyFrame:
        present = rows.collect_schema()
        return rows.with_columns(**{name: e for name, e in self._fields.items() if name in present})


def stamped(
    rows: pl.LazyFrame, spine: pl.LazyFrame, columns: Sequence[str] | None = None
) -> pl.LazyFrame:
    """Return the table of an event with the columns of `Recording.frame`, or some of them."""
    own = rows.collect_schema().names()
    every = dict.fromkeys((*STAMPS, *own))
    wanted = list(every) if columns is None else [each for each in columns if each in every]
    if not set(wanted) <= set(own):
        stamps = spine.select("sequence", *(set(wanted) - set(own)))
        rows = rows.join(stamps, on="sequence", how="left", maintain_order="left")
    return rows.select(wanted)


def scan(path: Path) -> pl.LazyFrame:
    """Return the rows of a Parquet file; wildcards in its path are taken literally."""
    require_threads()
    return pl.scan_parquet(path, glob=False)


def write_rows(part: Part, folder: Path) -> FolderPart:
    """Write the rows of a part to a new folder, and return them as they are there."""
    (folder / "events").mkdir(parents=True)
    part.spine().collect().write_parquet(spine_path(folder))
    for name, path in new_table_paths(folder, part.tables).items():
        part.table(name).collect().write_parquet(path)
    return FolderPart(folder, part.tables)


def parts_of(recorder: Recorder) -> list[Part]:
    """Return the rows of a recorder in order: parts on disk, then those in memory."""
    recorder.flush()  # may write a further part to disk
    # A column may have changed its type since the earlier parts were written.
    dtypes = {
        name: {field: KINDS[table.columns[field].kind] for field in table.converted}
        for name, table in recorder.tables.items()
        if table.converted
    }
    earlier = (p.with_dtypes(dtypes) if isinstance(p, FolderPart) else p for p in recorder.parts)
    return [*earlier, MemoryPart(recorder)]


def spine_path(folder: Path) -> Path:
    """Return the path of the spine in a recording's folder."""
    return folder / "spine.parquet"


def new_table_paths(folder: Path, names: Collection[str]) -> dict[str, Path]:
    """Return where to write each of the tables of a folder."""
    return {name: folder / "events" / file for name, file in table_files(names).items()}


def table_path(folder: Path, name: str) -> Path:
    """Return where an event's table was written. Earlier releases escaped no names."""
    escaped, plain = folder / "events" / escaped_file(name), plain_file(name)
    return escaped if plain is None or escaped.is_file() else escaped.with_name(plain)

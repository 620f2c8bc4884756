"""Dataframes that are displayed with their units and a caption, and otherwise behave as usual.

Only the result itself has its caption, because a frame that is derived from it, or changed in
place, may hold other rows. A column of such a frame keeps its unit if it still has its name, and
only values that the result had under that name. So a column that was scaled or summed is shown as
plain numbers, never with a wrong unit.

A polars result is a `ResultFrame`. A pandas result is a plain dataframe with two further
attributes, because `assert_frame_equal` and `compare` reject subclasses.
"""

from __future__ import annotations

import functools
import os
import sys
import weakref
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Final, Protocol

import polars as pl

from foundation_lab.documents import html
from foundation_lab.documents.blocks import Paragraph
from foundation_lab.documents.table import MOST_ROWS, Column, Table
from foundation_lab.prose import Note
from foundation_lab.recording.frames.dataframes import is_pandas, with_all_facts_of
from foundation_lab.units.formatting import joined
from foundation_lab.units.values import COUNT, NUMBER, PER_SECOND, SECONDS, SHARE, TIME, Formatter

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

    from foundation_lab.documents.blocks import Block
    from foundation_lab.documents.table import Units

TIMESTAMPS: Final = frozenset(
    {"time", "start", "end", "sent", "arrived", "handled", "first_at", "last_at", "peak_at"}
)
"""Columns that need more than three significant digits, or nearby times would look equal."""

_STORED_AS: Final = {
    TIME: "times in seconds",
    SECONDS: "durations in seconds",
    PER_SECOND: "rates per second",
    SHARE: "shares from 0 to 1",
}


class Caption(Protocol):
    """The text that belongs to a result, with the units of its columns."""

    @property
    def units(self) -> Mapping[str, str]:
        """The unit of each column that has one."""

    @property
    def write(self) -> Formatter:
        """Formats the values."""

    def blocks_of(self, result: Any, most_rows: int) -> Sequence[Block]:
        """Return a frame of polars or pandas as a notebook or a report shows it."""

    def around(self, table: str) -> str:
        """Return the text of the result as `print` shows it."""


@dataclass(frozen=True)
class ComputedResult:
    """A result as it was computed, against which the columns of a derived frame are checked.

    Attributes:
        rows: The result.
        units: The unit of each column that has one, or else of each of its values.
        key: The column that decides the unit of a row, such as `metric`.
        write: Formats the values.
    """

    rows: pl.DataFrame
    units: Mapping[str, Units]
    key: str | None = None
    write: Formatter = field(default_factory=Formatter)

    def blocks_of(self, frame: pl.DataFrame, most_rows: int) -> Sequence[Block]:
        """Return a derived frame with the units that are certain; nothing if none is."""
        table = self.table_of(frame)
        return [] if table is None else [table.head(most_rows)]

    def table_of(self, frame: pl.DataFrame) -> Table | None:
        """Return the table of `blocks_of`."""
        checked = {name: self._unit_of(frame, name) for name in self.units}
        known = {name: unit for name, unit in checked.items() if unit is not None}
        return table_with_units(frame, known, self.write) if known else None

    def _unit_of(self, frame: pl.DataFrame, name: str) -> Units | None:
        """Look up each value of a column in the result, with the key of its row if that is left."""
        dtype = self.rows.schema.get(name)
        if dtype is None or not dtype.is_float() or frame.schema.get(name) != dtype:
            return None
        given, cell = self.units[name], [name]
        if self.key and frame.schema.get(self.key) == self.rows.schema[self.key]:
            cell.append(self.key)
        else:  # a gap does not tell which row it was in
            frame = frame.drop_nulls(name)
        unit = pl.lit(given) if isinstance(given, str) else pl.Series(given, dtype=pl.String)
        known = self.rows.select(*cell, __unit=unit).unique()
        # A value such as 1 may have had two units, 100 % and 1 s, and then has neither.
        known = known.filter(pl.len().over(cell) == 1)
        cells = frame.select(cell).join(
            known, cell, "left", nulls_equal=True, maintain_order="left"
        )
        found = cells["__unit"]
        if found.is_empty() or found.has_nulls():
            return None
        if found.n_unique() == 1:
            return str(found[0])
        return found.to_list() if self.key in cell else None


def table_with_units(
    frame: pl.DataFrame, units: Mapping[str, Units], write: Formatter | None = None
) -> Table:
    """Return a result as a table, with a note on the units that the frame itself has.

    Integers get no unit and no separators, because most are ids or status codes.
    """
    columns, used = [], set[str]()
    for values in frame:
        unit: Units | None = None
        if values.dtype.is_float():
            unit = units.get(values.name, None if values.name in TIMESTAMPS else NUMBER)
            used.update([unit] if isinstance(unit, str) else unit or ())
        elif values.dtype.is_integer() and values.name == "count":
            unit = COUNT
        columns.append(Column(values.name, values, unit))
    stored = joined([text for unit, text in _STORED_AS.items() if unit in used])
    notes = [Note("", f"the frame itself holds {stored}")] if stored else []
    return Table(columns, write or Formatter(decimals=3), notes=notes)


def first_rows(table: Table, most_rows: int) -> Block:
    """Return the first rows of a table, or a remark if it has none."""
    return table.head(most_rows) if len(table) else Paragraph(["no rows"])


def _keeping_units(method: Callable[..., pl.DataFrame]) -> Any:
    @functools.wraps(method)
    def derive(frame: ResultFrame, /, *arguments: Any, **keywords: Any) -> pl.DataFrame:
        derived = method(frame, *arguments, **keywords)
        if derived is frame or frame._origin is None:
            return derived
        return result_frame(derived, frame._origin)

    return derive


class ResultFrame(pl.DataFrame):
    """A dataframe that differs from a plain one only in how it is displayed."""

    _origin: ComputedResult | None = None
    _caption: Caption | None = None

    bottom_k = _keeping_units(pl.DataFrame.bottom_k)
    drop = _keeping_units(pl.DataFrame.drop)
    drop_nulls = _keeping_units(pl.DataFrame.drop_nulls)
    filter = _keeping_units(pl.DataFrame.filter)
    head = _keeping_units(pl.DataFrame.head)
    hstack = _keeping_units(pl.DataFrame.hstack)
    join = _keeping_units(pl.DataFrame.join)
    rename = _keeping_units(pl.DataFrame.rename)
    select = _keeping_units(pl.DataFrame.select)
    sort = _keeping_units(pl.DataFrame.sort)
    tail = _keeping_units(pl.DataFrame.tail)
    top_k = _keeping_units(pl.DataFrame.top_k)
    unique = _keeping_units(pl.DataFrame.unique)
    with_columns = _keeping_units(pl.DataFrame.with_columns)

    def _about(self) -> Caption | None:
        if self._caption is None or self._origin is None:
            return None
        return self._caption if self.equals(self._origin.rows) else None

    def __str__(self) -> str:
        caption, table = self._about(), super().__str__()
        return table if caption is None else caption.around(table)

    def _repr_html_(self, **options: Any) -> str:
        configured = int(os.environ.get("POLARS_FMT_MAX_ROWS") or MOST_ROWS)  # see `pl.Config`
        blocks = blocks_of(self, sys.maxsize if configured < 0 else configured)
        return html.for_notebook(blocks) if blocks else super()._repr_html_(**options)

    def __reduce__(self) -> tuple[Any, ...]:
        """Pickle as a plain dataframe, so that it can be loaded without this package."""
        return pl.DataFrame, (), self.__getstate__()


def result_frame(
    rows: pl.DataFrame, origin: ComputedResult, caption: Caption | None = None
) -> pl.DataFrame:
    """Return a frame that shares the memory of `rows`, and displays units and a caption."""
    frame = ResultFrame(rows)
    frame._origin, frame._caption = origin, caption
    return with_all_facts_of(rows, frame)


def with_units(
    rows: pl.DataFrame, units: Mapping[str, Units], key: str | None = None
) -> pl.DataFrame:
    """Return a frame that is displayed with units; see `ComputedResult`."""
    return result_frame(rows, ComputedResult(rows.clone(), units, key))


def with_caption(frame: Any, caption: Caption) -> Any:
    """Return a polars or pandas frame, which may be lazy, with a caption and units."""
    if isinstance(frame, pl.DataFrame):
        origin = ComputedResult(frame.clone(), caption.units, write=caption.write)
        return result_frame(frame, origin, caption)
    if is_pandas(frame):
        _attach(frame, caption)
    else:
        object.__setattr__(frame, "_about", lambda: caption)
    return frame


def caption_of(frame: object) -> Caption | None:
    """Return the caption of a result that is unchanged; ``None`` for any other value."""
    try:
        caption: Caption | None = object.__getattribute__(frame, "_about")()
    except AttributeError:
        return None
    return caption


def origin_of(frame: object) -> ComputedResult | None:
    """Return the result from which a polars frame was selected, if it was."""
    return frame._origin if isinstance(frame, ResultFrame) else None


def blocks_of(frame: Any, most_rows: int) -> Sequence[Block]:
    """Return a result with its caption, a selection with its units, and else nothing."""
    source = caption_of(frame) or origin_of(frame)
    return [] if source is None else source.blocks_of(frame, most_rows)


def _attach(frame: Any, caption: Caption) -> None:
    """Add a caption to a pandas frame, with a Jupyter display hook that pandas does not define."""
    computed = frame.copy()
    current = weakref.ref(frame)  # a cycle would keep large results in memory

    def if_unchanged() -> Caption | None:
        now = current()
        return caption if now is None or now.equals(computed) else None

    def for_notebook(**_: object) -> dict[str, str]:
        if if_unchanged() is None:
            return {}
        page = html.for_notebook(caption.blocks_of(computed, MOST_ROWS))
        return {"text/plain": caption.around(repr(computed)), "text/html": page}

    vars(frame).update(_about=if_unchanged, _repr_mimebundle_=for_notebook)

"""A table of numbers with their units. They become text only when a format displays them."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import KW_ONLY, dataclass, field, replace
from itertools import pairwise
from typing import TYPE_CHECKING, Any, Final, TypeAlias

from foundation_lab.documents.cells import text_of
from foundation_lab.documents.layout import TextTable
from foundation_lab.documents.matrix import Matrix
from foundation_lab.prose import sentence
from foundation_lab.units.formatting import truncated
from foundation_lab.units.values import NUMBER, SLOPE, TEXT, Formatter, is_number

if TYPE_CHECKING:
    import polars as pl

Units: TypeAlias = str | Sequence[str]
"""A unit from `units.values`, or else one for each row."""

MOST_ROWS: Final = 24
"""The number of rows that fit on about one screen."""

_LONGEST_TEXT: Final = 120
"""Text of unknown origin is displayed up to this length. A workbook has all of it."""


@dataclass(frozen=True)
class Column:
    """A column of a table.

    Attributes:
        name: The heading in a workbook of numbers, which should match the result's dataframe.
        values: Numbers, dates, text, ``None`` for a missing value, or the classes in `cells`.
        unit: The unit of the numbers. If it is unknown, they are hardly rounded, because they may
            be ids, status codes or times.
        label: The heading that is displayed, if it differs from `name`.
        is_displayed: If false, only a workbook has the column.
    """

    name: str
    values: Sequence[Any] | pl.Series
    unit: Units | None = None
    label: str | None = None
    is_displayed: bool = True

    @property
    def heading(self) -> str:
        """The heading that is displayed."""
        return self.name if self.label is None else self.label

    def unit_of(self, row: int) -> str | None:
        """Return the unit of one value."""
        if self.unit is None or isinstance(self.unit, str):
            return self.unit
        return self.unit[row]


@dataclass(frozen=True)
class Table:
    """Columns of equal length.

    Attributes:
        columns: The columns.
        write: Formats the values on the clock of their run. Rows of different runs have one each.
        name: The name of its sheet in a workbook. Defaults to the title of its section.
        title: The heading that is displayed above it, if any.
        subtitle: A few words beside the title on how to read it, such as ``without → with``.
        notes: Clauses that explain its columns or marks, which are displayed below it.
        excerpt: The numbers of the rows to display, if not all. A workbook always has all.
        selection: How the excerpt was chosen, such as ``the slowest``, unless it is the first rows.
        is_grouped: Whether consecutive rows with the same first value are displayed as a group.
        is_displayed: If false, only a workbook has the table.
        has_sheet: If false, a workbook omits it, because another table has its numbers.
        can_turn: Whether its rows may be displayed as columns, if that fits better.

    >>> table = Table.of({"stream": TEXT, "p99": "s"}, [("web", 0.095), ("jobs", None)])
    >>> print(table.layout().text())
    stream    p99
    web     95 ms
    jobs        —
    """

    columns: Sequence[Column] = ()
    write: Formatter | Sequence[Formatter] = field(default_factory=Formatter)
    _: KW_ONLY
    name: str = ""
    title: str = ""
    subtitle: str = ""
    notes: Sequence[str] = ()
    excerpt: Sequence[int] | None = None
    selection: str = ""
    is_grouped: bool = False
    is_displayed: bool = True
    has_sheet: bool = True
    can_turn: bool = False

    @classmethod
    def of(
        cls, units: Mapping[str, Units | None], rows: Iterable[Sequence[Any]], **options: Any
    ) -> Table:
        """Return a table of rows, with a column for each key of `units`."""
        values = list(zip(*rows, strict=True)) or [()] * len(units)
        columns = zip(units, values, units.values(), strict=True)
        return cls([Column(*column) for column in columns], **options)

    @classmethod
    def of_frame(cls, frame: pl.DataFrame, units: Mapping[str, Units], **options: Any) -> Table:
        """Return a dataframe as a table, with the `units` of those columns that have one."""
        return cls([Column(each.name, each, units.get(each.name)) for each in frame], **options)

    @classmethod
    def stacked(cls, key: str, tables: Mapping[Any, Table], name: str) -> Table:
        """Return one sheet with the rows of several tables, whose keys are its first column."""
        rows = [(own, table, row) for own, table in tables.items() for row in range(len(table))]
        columns = [Column(key, [own for own, _, _ in rows], TEXT)]
        for heading in dict.fromkeys(each.name for own in tables.values() for each in own.columns):
            values: list[Any] = []
            units: list[str | None] = []
            for table in tables.values():
                missing = Column(heading, [None] * len(table))
                part = next((each for each in table.columns if each.name == heading), missing)
                values.extend(part.values)
                units += map(part.unit_of, range(len(table)))
            known = {unit for unit in units if unit is not None}
            by_row = [unit or NUMBER for unit in units]
            columns.append(
                Column(heading, values, by_row if len(known) > 1 else min(known, default=None))
            )
        writers = [table.formatter_of(row) for _, table, row in rows]
        return cls(columns, writers, name=name, is_displayed=False)

    def __len__(self) -> int:
        return len(self.columns[0].values) if self.columns else 0

    def head(self, most: int) -> Table:
        """Return the table with at most so many of its rows displayed."""
        if len(self.displayed_rows) <= most:
            return self
        return replace(self, excerpt=self.displayed_rows[:most])

    def without(self, names: Collection[str]) -> Table:
        """Return the table without some columns."""
        return replace(self, columns=[each for each in self.columns if each.name not in names])

    def showing(self, names: Collection[str]) -> Table:
        """Return the table with only some columns displayed, and a note that counts the others."""
        columns = [replace(each, is_displayed=each.name in names) for each in self.columns]
        if not (hidden := sum(not each.is_displayed for each in columns)):
            return self
        note = f"{len(columns) - hidden} of {len(columns)} columns"
        return replace(self, columns=columns, notes=[note, *self.notes])

    @property
    def displayed_rows(self) -> Sequence[int]:
        """The numbers of the rows that are displayed."""
        if not self.is_displayed:
            return ()
        return range(len(self)) if self.excerpt is None else self.excerpt

    @property
    def heading(self) -> str:
        """The title and the subtitle as plain text."""
        if self.title and self.subtitle:
            return f"{self.title} ({self.subtitle})"
        return self.title or sentence(self.subtitle)

    @property
    def footnotes(self) -> list[str]:
        """The clauses below the displayed table, which say if it omits rows."""
        count = len(self.displayed_rows)
        if count == len(self):
            return list(self.notes)
        share = f"{count:,} of {len(self):,} rows"
        return [f"{share}, {self.selection}" if self.selection else f"first {share}", *self.notes]

    def formatter_of(self, row: int) -> Formatter:
        """Return the formatter of a row."""
        return self.write if isinstance(self.write, Formatter) else self.write[row]

    def row_units(self) -> Sequence[str] | None:
        """Return the unit of each row, if a column's unit varies."""
        units = (column.unit for column in self.columns)
        return next((unit for unit in units if not isinstance(unit, str | None)), None)

    def text_at(self, column: Column, row: int) -> str:
        """Return a value as every format displays it."""
        value, unit, write = column.values[row], column.unit_of(row), self.formatter_of(row)
        if unit is None:
            text = _in_full(value) if is_number(value) else text_of(value, write, TEXT)
            return truncated(text, _LONGEST_TEXT)
        if unit == SLOPE and is_number(value):
            by_row = self.row_units()
            return write.slope(value, by_row[row] if by_row else NUMBER)
        return text_of(value, write, unit)

    def layout(self) -> TextTable:
        """Return the displayed rows and columns as text."""
        columns = [column for column in self.columns if column.is_displayed]
        rows = [[self.text_at(column, row) for column in columns] for row in self.displayed_rows]
        if self.is_grouped:
            for above, row in reversed(list(pairwise(rows))):
                if row[0] == above[0]:
                    row[0] = ""
        numeric = {column.heading for column in columns if self._is_numeric(column)}
        shown = TextTable([column.heading for column in columns], rows, numeric, self.is_grouped)
        return Matrix.of(shown) if self.can_turn else shown

    def _is_numeric(self, column: Column) -> bool:
        if column.unit is None:
            return any(is_number(column.values[row]) for row in self.displayed_rows)
        return column.unit != TEXT


def _in_full(number: float) -> str:
    """Return an integer as it is, and a float with six digits but at least three decimals."""
    if isinstance(number, int):
        return str(number)
    return f"{round(number, 3):,.15g}" if abs(number) >= 100 else f"{number:.6g}"

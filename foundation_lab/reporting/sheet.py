"""A table with its units, which a workbook holds either as numbers or as displayed text."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Any, Final, TypeAlias

from foundation_lab.reporting.tables import Column, Table
from foundation_lab.units.values import (
    COUNT,
    NUMBER,
    PER_SECOND,
    SECONDS,
    SHARE,
    TEXT,
    TIME,
    Formatter,
)

if TYPE_CHECKING:
    from foundation_lab.reporting.tables import Kind

Units: TypeAlias = Mapping[str, str | Sequence[str]]
"""For each column of measurements, a unit from `units.values`, or else one for each row."""

MODEL_TIME: Final = "model time"
PER_MODEL_TIME: Final = "1/model time"
SLOPE: Final = "unit/s"
"""The change per second, in the unit of the row."""

_IN_MODEL_TIME: Final = {
    SECONDS: MODEL_TIME,
    TIME: MODEL_TIME,
    PER_SECOND: PER_MODEL_TIME,
    SLOPE: "unit/model time",
}
_FORMATS: Final[dict[str, Kind]] = {
    SECONDS: "seconds",
    TIME: "time",
    SHARE: "share",
    COUNT: "count",
}
"""The units for which a workbook has its own heading or number format."""

_IN_HEADING: Final = {PER_SECOND, SLOPE, *_IN_MODEL_TIME.values()}

_IN_CELL: Final = {
    SHARE: "fraction",
    PER_SECOND: "per second",
    PER_MODEL_TIME: "per model time",
    NUMBER: None,
}
"""In a cell of its own, ``1/s`` would read as a measurement."""


@dataclass(frozen=True)
class Sheet:
    """A table of a workbook.

    Attributes:
        table: The values, as they were measured.
        units: Their units. Any other column, such as a parameter, is written as it is.
        write: The formatter with which the other formats show these values.
    """

    table: Table
    units: Units = field(default_factory=dict)
    write: Formatter = field(default_factory=Formatter)

    def named(self, name: str) -> Sheet:
        """Return this sheet under another name."""
        return replace(self, table=self.table._replace(name=name))

    def as_numbers(self) -> Table:
        """Return the table with units in its headings, and a column for units that vary by row."""
        table, measured = self.table, self._measured()
        columns = [
            self._labelled(column, measured[place]) if place in measured else column
            for place, column in enumerate(table.columns)
        ]
        if (by_row := self._row_units()) is None:
            return table._replace(columns=tuple(columns))
        is_taken = any(column.name == "unit" for column in columns)
        columns.append(Column("metric unit" if is_taken else "unit", "text"))
        units = (on_clock(unit, in_model_time=self.write.in_model_time) for unit in by_row)
        labels = (_IN_CELL.get(unit, unit) for unit in units)
        rows = tuple((*row, label) for row, label in zip(table.rows, labels, strict=True))
        return table._replace(columns=tuple(columns), rows=rows)

    def as_text(self) -> Table:
        """Return the table with each measurement as a page shows it, such as ``538 ms``."""
        table, by_row = self.table, self._row_units()
        rows = [list(row) for row in table.rows]
        for place, unit in self._measured().items():
            for number, row in enumerate(rows):
                value, own = row[place], unit if isinstance(unit, str) else unit[number]
                if own == SLOPE and value is not None and not math.isnan(value):
                    row[place] = self.write.slope(value, by_row[number] if by_row else NUMBER)
                else:
                    row[place] = self.write.value(value, own)
        columns = tuple(Column(column.name, "text") for column in table.columns)
        return table._replace(columns=columns, rows=tuple(map(tuple, rows)))

    def _measured(self) -> dict[int, str | Sequence[str]]:
        """Return the units by position. Text has none, since a `Styler` may have converted it."""
        return {
            place: self.units[column.name]
            for place, column in enumerate(self.table.columns)
            if self.units.get(column.name, TEXT) != TEXT
            and all(_is_measurement(row[place]) for row in self.table.rows)
        }

    def _row_units(self) -> Sequence[str] | None:
        return next((unit for unit in self._measured().values() if not isinstance(unit, str)), None)

    def _labelled(self, column: Column, unit: str | Sequence[str]) -> Column:
        if not isinstance(unit, str):
            return Column(column.name, "number")
        unit = on_clock(unit, in_model_time=self.write.in_model_time)
        name = f"{column.name} ({unit})" if unit in _IN_HEADING else column.name
        return Column(name, _FORMATS.get(unit, "number"))


def on_clock(unit: str, *, in_model_time: bool) -> str:
    """Return the unit that applies to a run. The times of a SimPy model are not seconds."""
    return _IN_MODEL_TIME.get(unit, unit) if in_model_time else unit


def _is_measurement(value: Any) -> bool:
    return value is None or (isinstance(value, int | float) and not isinstance(value, bool))

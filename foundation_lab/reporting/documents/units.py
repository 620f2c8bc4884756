"""Labels the columns of a sheet with their units, for ``lab.report(..., numbers=True)``."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Final, TypeAlias

from foundation_lab.presentation.values import COUNT, NUMBER, PER_SECOND, SECONDS, SHARE, TIME
from foundation_lab.recording.objectives import names
from foundation_lab.summary.description import Column, Table

if TYPE_CHECKING:
    from foundation_lab.summary.description import Kind
    from foundation_lab.summary.objectives import Verdict

Units: TypeAlias = Mapping[str, str | Sequence[str]]
"""For each column, a unit from `presentation.values`, or else a unit for each row."""

MODEL_TIME: Final = "model time"
PER_MODEL_TIME: Final = "1/model time"
SLOPE: Final = "unit/s"
"""The change per second, in the unit of the row."""

_OF_KIND: Final = {"seconds": SECONDS, "time": SECONDS, "rate": PER_SECOND, "share": SHARE}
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


def with_units(table: Table, units: Units, *, in_model_time: bool = False) -> Table:
    """Return a table with units in its headings, and a last column for units that vary by row."""
    columns = []
    by_row: Sequence[str] | None = None
    for column in table.columns:
        unit = units.get(column.name, NUMBER)
        if isinstance(unit, str):
            columns.append(_labelled(column, on_clock(unit, in_model_time=in_model_time)))
        else:
            columns.append(column)
            by_row = [on_clock(each, in_model_time=in_model_time) for each in unit]
    if by_row is None:
        return table._replace(columns=tuple(columns))
    is_taken = any(column.name == "unit" for column in columns)
    columns.append(Column("metric unit" if is_taken else "unit", "text"))
    labels = (_IN_CELL.get(unit, unit) for unit in by_row)
    rows = tuple((*row, label) for row, label in zip(table.rows, labels, strict=True))
    return table._replace(columns=tuple(columns), rows=rows)


def on_clock(unit: str, *, in_model_time: bool) -> str:
    """Return the unit that applies to a run. The times of a SimPy model are not seconds."""
    return _IN_MODEL_TIME.get(unit, unit) if in_model_time else unit


def unit_of_kind(kind: str | None) -> str:
    """Return the unit for a kind of column or objective, such as ``seconds`` or ``rate``."""
    return _OF_KIND.get(kind or "", NUMBER)


def unit_of_name(metric: str) -> str:
    """Return the unit of a built-in metric, such as ``web.p99``."""
    return unit_of_kind(names.unit_of(names.split(metric)[1]))


def unit_of_verdict(verdict: Verdict) -> str:
    """Return the unit of an objective's limits and observed value."""
    return on_clock(unit_of_name(verdict.name), in_model_time=verdict.in_model_time is True)


def _labelled(column: Column, unit: str) -> Column:
    if unit in _IN_HEADING:
        return Column(f"{column.name} ({unit})", "text")  # Excel's general format rounds least
    return Column(column.name, _FORMATS.get(unit, column.kind))

"""The settings × objectives table as numbers, for `objective_table`."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.analytics.result_frame import with_units

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.objectives.table import Cell, ObjectiveTable

SCHEMA: Final = {
    **dict.fromkeys(("objective", "metric"), pl.String),
    **dict.fromkeys(("at_least", "at_most", "start", "until"), pl.Float64),
    **dict.fromkeys(("worst", "lowest", "highest"), pl.Float64),
    **dict.fromkeys(("runs", "runs_met", "runs_inconclusive"), pl.Int64),
    "verdict": pl.String,
    "budget_used": pl.Float64,
}
_IN_UNIT_OF_METRIC: Final = ("at_least", "at_most", "worst", "lowest", "highest")


def frame_of(table: ObjectiveTable, parameters: Sequence[pl.Series] = ()) -> pl.DataFrame:
    """Return one row per setting and objective. Each of `parameters` has a value per setting."""
    places = pl.Series([at for at, row in enumerate(table.rows) for _ in row], dtype=pl.UInt32)
    cells = [cell for row in table.rows for cell in row.values()]
    own = pl.DataFrame(list(map(_row, cells)), SCHEMA, orient="row")
    rows = pl.DataFrame([*(values[places] for values in parameters), *own])
    kinds = ["number" if cell.target.unit == "rate" else cell.target.unit for cell in cells]
    units = dict.fromkeys(_IN_UNIT_OF_METRIC, kinds) | {"budget_used": "share"}
    return with_units(rows, units, key="metric")


def _row(cell: Cell) -> tuple[object, ...]:
    target = cell.target
    return (
        *(target.name, target.metric, target.at_least, target.at_most, target.start, target.until),
        *(cell.worst, min(cell.values, default=None), max(cell.values, default=None)),
        *(cell.runs, cell.runs_met, cell.runs_inconclusive, cell.verdict, cell.budget_used),
    )

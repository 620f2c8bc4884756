"""The settings × objectives table as numbers, for `objective_table`."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.analytics.objectives.display import headline_of
from foundation_lab.analytics.objectives.table import UNITS, ObjectiveTable
from foundation_lab.documents.card import Card
from foundation_lab.documents.frames import ComputedResult, origin_of, result_frame
from foundation_lab.units.values import SHARE

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.objectives.table import ObjectiveCell
    from foundation_lab.documents.blocks import Block

SCHEMA: Final = {
    **dict.fromkeys(("objective", "metric"), pl.String),
    **dict.fromkeys(("at_least", "at_most", "start", "until"), pl.Float64),
    **dict.fromkeys(("worst", "lowest", "highest"), pl.Float64),
    **dict.fromkeys(("runs", "runs_met", "runs_inconclusive"), pl.Int64),
    "verdict": pl.String,
    "budget_used": pl.Float64,
}
_IN_UNIT_OF_METRIC: Final = ("at_least", "at_most", "worst", "lowest", "highest")

_DETAILS: Final = ("metric", "at_least", "at_most", "start", "until", "lowest", "highest")
"""Columns that would push the verdict off the page. Most only repeat `objective`."""

_IF_ANY: Final = ("runs_inconclusive", "budget_used")
"""Columns that are shown only if they have a value above 0."""


@dataclass(frozen=True, kw_only=True)
class _Origin(ComputedResult):
    """The rows of a frame, with the table that holds its single runs. Selections keep both."""

    table: ObjectiveTable

    def blocks_of(self, frame: pl.DataFrame, most_rows: int) -> Sequence[Block]:
        """Return the frame with its units, and a headline if it still has all rows."""
        table = self.table_of(frame)
        if table is None or frame.schema != self.rows.schema:  # these columns were asked for
            return super().blocks_of(frame, most_rows)
        hidden = [*_DETAILS, *(name for name in _IF_ANY if not frame[name].sum())]
        table = table.showing([name for name in frame.columns if name not in hidden])
        behind = table_behind(frame)
        headline = headline_of(self.table) if behind and behind[1] else ""
        return Card(headline, table.head(most_rows)).blocks()


def frame_of(table: ObjectiveTable, parameters: Sequence[pl.Series] = ()) -> pl.DataFrame:
    """Return one row per setting and objective. Each of `parameters` has a value per setting."""
    places = pl.Series([at for at, row in enumerate(table.rows) for _ in row], dtype=pl.UInt32)
    cells = [cell for row in table.rows for cell in row.values()]
    own = pl.DataFrame(list(map(_row, cells)), SCHEMA, orient="row")
    rows = pl.DataFrame([*(values[places] for values in parameters), *own])
    by_row = [UNITS[cell.target.unit] for cell in cells]
    units = dict.fromkeys(_IN_UNIT_OF_METRIC, by_row) | {"budget_used": SHARE}
    return result_frame(rows, _Origin(rows.clone(), units, key="metric", table=table))


def table_behind(frame: object) -> tuple[ObjectiveTable, bool] | None:
    """Return the cells that a frame of `frame_of` still has, and whether these are all.

    The result is ``None`` for any other frame, and for one whose values were changed.
    """
    origin = origin_of(frame)
    if not isinstance(origin, _Origin) or not isinstance(frame, pl.DataFrame):
        return None
    shared = [name for name in origin.rows.columns if name in frame.columns]
    wanted, known = frame.select(shared).rows(), origin.rows.select(shared).rows()
    kept = set(wanted)
    is_kept = [row in kept for row in known]
    if "worst" not in shared or sum(is_kept) != len(wanted):
        return None
    if all(is_kept):
        return origin.table, True
    in_order, settings = iter(is_kept), []
    for setting, row in zip(origin.table.settings, origin.table.rows, strict=True):
        if targets := {target for target in row if next(in_order)}:
            runs = (run and [one for one in run if one.target in targets] for run in setting.runs)
            settings.append(setting._replace(runs=list(runs)))
    return ObjectiveTable(settings), False


def _row(cell: ObjectiveCell) -> tuple[object, ...]:
    target = cell.target
    return (
        *(target.name, target.metric, target.at_least, target.at_most, target.start, target.until),
        *(cell.worst, min(cell.values, default=None), max(cell.values, default=None)),
        *(cell.runs, cell.runs_met, cell.runs_inconclusive, cell.verdict, cell.budget_used),
    )

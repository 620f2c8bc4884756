"""Chooses the chart that shows a comparison before its table does."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from foundation_lab.analytics.comparisons.figures import main_moves, usual_moves
from foundation_lab.analytics.overview.kinds import STREAM

if TYPE_CHECKING:
    from foundation_lab.analytics.comparisons.changed_metrics import ChangeTable, Move
    from foundation_lab.analytics.overview.runs import ShownRuns

_DRAWN_AS: Final = {
    "errors": "error_rate",
    "rate": "arrivals",
    "tail": "p99",
    **dict.fromkeys(("stuck", "unfinished", "wait"), "in_flight"),
}
"""The line that shows each metric that only a comparison has."""

_WITHOUT_CHANGES: Final = 3
"""The charts that show that nothing changed."""


def charted(found: ChangeTable, runs: ShownRuns) -> list[tuple[str, str]]:
    """Return the stream and the line for each key figure, or nothing if one has no such line.

    An overview has no line for a route or for pooled streams, which need the comparison's own plot.
    """
    moves = main_moves(found) or usual_moves(found)[:_WITHOUT_CHANGES]
    streams = runs.by_name(STREAM)
    if not all(move.row.stream and move.row.name in streams for move in moves):
        return []
    return list(dict.fromkeys(map(_line_of, moves)))


def _line_of(move: Move) -> tuple[str, str]:
    return move.row.name, _DRAWN_AS.get(move.metric, move.metric)

"""The panels in the plot of a comparison of simulations, each with one metric over time."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final

import numpy as np
import polars as pl

from foundation_lab.analytics.comparisons.changed_metrics import Move
from foundation_lab.analytics.comparisons.figures import usual_moves
from foundation_lab.analytics.comparisons.populations import NAMES
from foundation_lab.analytics.comparisons.ranking import FAILURES
from foundation_lab.analytics.comparisons.wording import panel_title, unit_of
from foundation_lab.recording.aggregates import intervals
from foundation_lab.stream_metrics.metrics import KEY_PERCENTILES
from foundation_lab.units.values import SHARE

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.analytics.comparisons.changed_metrics import ChangeTable
    from foundation_lab.analytics.comparisons.replicates import Contrast

_DRAWN_AS: Final = {"stuck": "in_flight", "unfinished": "in_flight"}

_IF_UNCHANGED: Final = (*KEY_PERCENTILES, "error_rate")

_BAND: Final = 0.95


@dataclass(frozen=True)
class Panel:
    """One metric of one stream, before and after.

    Attributes:
        text: Its heading.
        metric: What it draws. An open figure is drawn as its lower bound.
        is_harm: Whether the later side is the worse one; ``None`` for load, or without a change.
        move: The change that it shows.
        course: The curves: `time`, `before` and `after`. Across seeds, these are means, and columns
            such as `before_low` and `before_high` have their intervals.
    """

    text: str
    metric: str
    is_harm: bool | None
    move: Move = field(repr=False, compare=False)
    course: pl.DataFrame = field(repr=False, compare=False)


def panels_of(
    found: ChangeTable, course_of: Callable[[Contrast, str], pl.DataFrame]
) -> list[Panel]:
    """Return the headline's moves, and the largest of each setting, work, topic and direction.

    If nothing changed, return the main metrics of the most doubtful stream, or else of the first.
    """
    largest: dict[object, Move] = {}
    for move in found.plotted:
        largest.setdefault((move.row.setting, move.row.noun, move.topic, move.is_harm), move)
    moves = [*found.leading, *(move for move in largest.values() if move not in found.leading)]
    if not (moves or found.slices):
        usual = (move for move in usual_moves(found) if move.metric in _IF_UNCHANGED)
        moves = sorted(usual, key=lambda move: _IF_UNCHANGED.index(move.metric))
    context = _behind_failures(found, moves)
    panels = []
    for move in (*moves, *context):
        if move.row.stream is not None:
            metric = _DRAWN_AS.get(move.metric, move.metric)
            is_harm = move.is_harm if largest and move not in context else None
            course = course_of(move.row.stream, metric)
            title = panel_title(move, found.write)
            panels.append(Panel(title, metric, is_harm, move, course))
    return panels


def _behind_failures(found: ChangeTable, moves: list[Move]) -> list[Move]:
    """Return the work in flight if only failures rose, while latency seemed to fall.

    Latency excludes failures, so it can fall both when load is shed and when it piles up behind
    a timeout. The work in flight tells the two apart.
    """
    if len(moves) != 1 or moves[0].metric not in FAILURES or not moves[0].is_harm:
        return []
    row = moves[0].row
    seems_faster = any(
        doubt.row == row and doubt.topic == "latency" and not doubt.is_harm
        for doubt in found.doubts
    )
    if seems_faster and "in_flight" in row.values:
        return [Move(row, "in_flight")]
    return []


def course_over_seeds(stream: Contrast, metric: str) -> pl.DataFrame:
    """Return the mean of the seeds in each section, with its interval."""
    sections = np.median([seed.sections for side in stream.sides for seed in side], axis=0)
    columns = {"time": sections[:, 1] if metric == "in_flight" else sections.mean(axis=1)}
    mean_of = intervals.share if unit_of(metric) == SHARE else intervals.mean
    for name, seeds in zip(NAMES, stream.in_sections(metric), strict=True):
        found = [mean_of(values[np.isfinite(values)].tolist(), _BAND)[:3] for values in seeds.T]
        mean, low, high = np.array(found, dtype=float).T
        if not (seeds < 0).any():
            low = low.clip(0)
        columns |= {name: mean, f"{name}_low": low, f"{name}_high": high}
    return pl.DataFrame(columns)

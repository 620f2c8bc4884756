"""The large figures of a sweep: its best and its worst setting, and how many runs there are."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from foundation_lab.documents.blocks import KeyFigure
from foundation_lab.experiments.harness.context import runs_done
from foundation_lab.experiments.sweep.display.objectives import targets_on
from foundation_lab.experiments.sweep.display.verdicts import TONES, rated_direction
from foundation_lab.prose import code

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.experiments.sweep.display.verdicts import Judged
    from foundation_lab.experiments.sweep.results import Results

_MOST_METRICS: Final = 2
"""The metrics of a sweep with a single setting."""


def figures_of(
    results: Results, columns: Sequence[Judged], labels: Sequence[str]
) -> list[KeyFigure]:
    """Return the figures for some metrics, given the `labels` of the settings."""
    known = [column for column in columns if column.estimates]
    if len(results.runs) == 1:
        of_metrics = list(map(_estimate, known[:_MOST_METRICS]))
    else:
        of_metrics = _extremes(_of_verdict(results, known), labels) if known else []
    return [*_objectives_met(results), *of_metrics, runs_done(results)]


def _objectives_met(results: Results) -> list[KeyFigure]:
    table = results._objectives
    if not table.targets or results.interrupted:
        return []
    if len(table.rows) == 1:
        label, met, total = "objectives met", table.met(0), len(table.rows[0])
    else:
        label, total = "settings within all limits", len(table.rows)
        met = sum(map(table.meets_all, range(total)))
    return [KeyFigure(label, f"{met:,} of {total:,}", tone=None if met else "bad")]


def _of_verdict(results: Results, columns: Sequence[Judged]) -> Judged:
    """Return the metric that the headline speaks of, or else the first that varies at all."""
    contested = results._objectives.contested

    def rank(column: Judged) -> tuple[bool, bool, bool]:
        decides = any(target in contested for target in targets_on(column.metric, results))
        return decides, column.differs, column.varies

    return max(columns, key=rank)


def _estimate(column: Judged) -> KeyFigure:
    metric, row = column.metric, column.rows[0]
    spread = f"single runs: {metric.range_text(row['lowest'], row['highest'])}"
    varies = row["runs"] > 1 and row["lowest"] != row["highest"]
    return KeyFigure(column.subject, metric.text(row["estimate"]), spread if varies else "")


def _extremes(column: Judged, labels: Sequence[str]) -> list[KeyFigure]:
    """Return the lowest and highest estimate. They are best and worst only if that is tested."""
    estimates, text = column.estimates, column.metric.text
    low, high = (end(estimates, key=estimates.__getitem__) for end in (min, max))
    if text(estimates[low]) == text(estimates[high]):
        where = "every setting" if len(estimates) == len(labels) else "each setting that has one"
        return [KeyFigure(column.subject, text(estimates[low]), f"with {where}")]
    places = {"lowest": low, "highest": high}
    if column.differs and not column.is_skewed_by_failures:
        if (direction := rated_direction(column.metric)) == "min":
            places = {"best": low, "worst": high}
        elif direction == "max":
            places = {"best": high, "worst": low}
    return [
        KeyFigure(
            f"{word} {column.subject}",
            text(estimates[place]),
            f"with {code(labels[place])}",
            TONES.get(column.verdicts[place]),
            column.movement(place),
        )
        for word, place in places.items()
    ]

"""The key figures of a comparison: its changed verdicts, and its significant changes."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from foundation_lab.analytics.comparisons import wording
from foundation_lab.analytics.comparisons.changed_metrics import Move
from foundation_lab.analytics.comparisons.ranking import without_echoes
from foundation_lab.documents.blocks import KeyFigure
from foundation_lab.prose import code
from foundation_lab.stream_metrics.metrics import KEY_PERCENTILES, KEY_TAILS
from foundation_lab.units.values import is_number

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.comparisons.changed_metrics import ChangeTable
    from foundation_lab.analytics.comparisons.objectives import Flip
    from foundation_lab.analytics.comparisons.violations import ChangedRule
    from foundation_lab.documents.cells import Tone
    from foundation_lab.units.values import Formatter

_MOST_MOVES: Final = 4

_MOST_FLIPS: Final = 2
"""The other places are left to the metrics, which may show what a met objective has cost."""

_WORDS: Final = {"bad": "worse", "good": "better"}
_OF_VERDICTS: Final[dict[str, tuple[Tone | None, str]]] = {
    "missed": ("bad", "✗ missed,"),
    "met": ("good", "✓ met,"),
}


def main_moves(found: ChangeTable) -> list[Move]:
    """Return the changes that get a figure and a chart, the worse ones first.

    They are those of the headline, and then one for each row and topic, so that p50, mean and p99
    of one stream cannot crowd out another. A latency that only seems better is left out.
    """
    by_topic: dict[object, Move] = {}
    for move in without_echoes([one for one in found.moves if one.row.stream not in found.copies]):
        key = move.row, move.topic, move.is_harm
        if not found.is_overstated(move) and (key not in by_topic or move.metric in KEY_TAILS):
            by_topic[key] = move
    leading = [move for move in found.leading if move in found.moves]
    moves = list(dict.fromkeys([*leading, *by_topic.values()]))[:_MOST_MOVES]
    return sorted(moves, key=lambda move: not move.is_harm)


def usual_moves(found: ChangeTable) -> list[Move]:
    """Return the main metrics of the most doubtful stream, or else of the first."""
    doubts = found.doubts[:1] if found.is_inconclusive else []
    shown = [row for row in found.rows if row.stream not in found.copies]
    rows = [move.row for move in doubts] or shown[:1]
    usual = [
        Move(row, metric)
        for row in rows
        for metric in ("error_rate", *KEY_PERCENTILES, "throughput")
        if metric in row.values and (row.has_outcomes or metric != "error_rate")
    ]
    return list(dict.fromkeys([*doubts, *usual]))


def of_simulations(found: ChangeTable) -> list[KeyFigure]:
    """Return the significant changes or, if there are none, the main metrics."""
    significant = {(move.row, move.metric): move for move in reversed(found.significant)}
    figures = []
    for move in _known(main_moves(found)) or _known(usual_moves(found)):
        if change := significant.get((move.row, move.metric)):
            figures.append(of_change(change, found.write, found.tone_of(change)))
        else:
            figures.append(of_move(move, found.write, is_undecided=move in found.doubts))
    return figures


def of_change(move: Move, write: Formatter, tone: Tone | None) -> KeyFigure:
    """Return a significant change, with a mark such as ``▲ worse,``."""
    mark = f"{move.arrow} {_WORDS[tone]}," if tone else move.arrow
    return of_move(move, write)._replace(tone=tone, mark=mark)


def of_move(move: Move, write: Formatter, *, is_undecided: bool = False) -> KeyFigure:
    """Return the later value of a metric that did not clearly change, and the earlier one."""
    row = move.row
    *before, after = write.before_and_after(*move.values, wording.unit_of(move.metric))
    reference = f"was {before[0]}" if before else "as before"
    if not is_number(move.values[0]):
        reference = "none before"
    mark = "undecided," if is_undecided else ""
    if before and not (is_undecided or row.thresholds.scope):  # or it may only be too small
        mark = "not significant,"
    label = f"{wording.subject_of(row)} {wording.name_of_metric(move)}"
    label += wording.period_suffix(row, write)
    return KeyFigure(_with_setting(label, row.setting), after, reference, None, mark)


def of_verdicts(rules: Sequence[ChangedRule], flips: Sequence[Flip]) -> list[KeyFigure]:
    """Return the newly violated rules, and the first objectives whose verdict changed."""
    figures = []
    if violated := {rule.rule for rule in rules if rule.is_new}:
        figures.append(KeyFigure("rules now violated", f"{len(violated):,}", "held before", "bad"))
    for step, before, after in flips[:_MOST_FLIPS]:
        if after.worst is not None:
            tone, mark = _OF_VERDICTS.get(after.verdict, (None, "undecided,"))
            label = _with_setting(after.target.subject + after.target.scope, step.setting)
            reference = "none before" if before.worst is None else f"was {before.figure}"
            label += ", worst run" * (after.runs > 1)
            figures.append(KeyFigure(label, after.figure, reference, tone, mark))
    return figures


def _known(moves: Sequence[Move]) -> list[Move]:
    return [move for move in moves if is_number(move.values[1])]


def _with_setting(label: str, setting: str) -> str:
    return f"{label} with {code(setting)}" if setting else label

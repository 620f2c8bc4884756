"""Keeps tables readable when an objective applies to each of many tenants, or other values."""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING, Final, NamedTuple

from foundation_lab.prose import Note, code
from foundation_lab.recording.objectives import parts

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.objectives.table import ObjectiveTable, Target

MOST_VALUES: Final = 6
"""The values of one objective that are shown. They may be a table's columns."""


class ShownObjectives(NamedTuple):
    """The objectives to show, in order, and a note on each one that has further values."""

    targets: list[Target]
    notes: Sequence[str]


def excerpt_of(table: ObjectiveTable) -> ShownObjectives:
    """Return all objectives, but of one with many values only the worst, which come first."""
    families: dict[object, list[Target]] = defaultdict(list)
    for target in table.targets:
        terms = parts.family_of(target.metric), target.condition
        families[terms if parts.selection_in(target.metric) else target].append(target)
    shown, notes = [], []
    for family in families.values():
        if len(family) > MOST_VALUES:
            family.sort(key=lambda target: _rank(table, target))
            notes.append(_note_on(table, family))
        shown += family[:MOST_VALUES]
    return ShownObjectives(shown, notes)


def _rank(table: ObjectiveTable, target: Target) -> tuple[int, int, float]:
    """Return a key that puts misses first, then the lack of a verdict, then close calls."""
    cells = [row[target] for row in table.rows if target in row]
    margins = (target.margin(cell.worst) for cell in cells if cell.worst is not None)
    missed = sum(cell.verdict == "missed" for cell in cells)
    return -missed, -sum(cell.verdict != "met" for cell in cells), min(margins, default=0.0)


def _note_on(table: ObjectiveTable, family: list[Target]) -> Note:
    hidden = family[MOST_VALUES:]
    unmet = sum(
        any(row[target].verdict != "met" for row in table.rows if target in row)
        for target in hidden
    )
    others = f"{unmet:,} of the others do not meet it" if unmet else "the others meet it"
    first = family[0]
    statement = (
        f"showing the worst {MOST_VALUES} of {len(family):,} values of "
        f"{code(parts.family_of(first.metric))} {first.condition}; {others}"
    )
    return Note(statement, "`objective_table()` has them all")

"""The objectives on both sides of a comparison, and the verdicts that changed."""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from functools import cached_property
from math import comb
from typing import TYPE_CHECKING, Final, NamedTuple

import polars as pl

from foundation_lab.analytics.comparisons.populations import NAMES
from foundation_lab.analytics.objectives import display
from foundation_lab.analytics.objectives.frame import frame_of
from foundation_lab.analytics.objectives.table import (
    Check,
    ObjectiveCell,
    ObjectiveTable,
    Setting,
    Target,
)
from foundation_lab.analytics.toolkit.wording.phrases import with_variant
from foundation_lab.analytics.verdicts.run_verdicts import checks_of
from foundation_lab.prose import sentence
from foundation_lab.recording.objectives.stored import objectives_in
from foundation_lab.units.formatting import count_text, first_few

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

    from foundation_lab.analytics.comparisons.steps import ComparisonStep
    from foundation_lab.documents.card import Card
    from foundation_lab.recording.events import Events

SIDE: Final = "run"
"""The column that says ``before`` or ``after``, or that names one of more than two runs."""

_VERDICTS: Final = ("missed", "undecided", "met")
"""The new verdicts in the order in which a headline reports them."""

_MOST_NAMED: Final = 2

_BY_CHANCE: Final = 0.025
"""The usual level for one side of a test: from 1 miss in 10 runs, it takes 7 to be worse."""


class Flip(NamedTuple):
    """An objective whose verdict changed. A baseline that lacks it has a cell without runs."""

    step: ComparisonStep
    before: ObjectiveCell
    after: ObjectiveCell

    @property
    def is_regression(self) -> bool:
        """Whether it is newly missed, however small the change behind that is.

        More seeds find more misses by chance. So 1 miss in 30 runs is no regression from 0 in 3,
        since 3 of those runs would hardly have shown it either.
        """
        if not self.before.runs:
            return self.after.verdict == "missed"
        return self.after.runs_missed * self.before.runs >= self.after.runs

    @property
    def is_undecided(self) -> bool:
        """Whether it may be newly missed."""
        was_missed = self.before.verdict == "missed"
        return self.after.verdict != "met" and not (self.is_regression or was_missed)

    @property
    def sentence(self) -> str:
        """The change in words."""
        return sentence(with_variant(self.step.phrase, _on_flip(self)))


@dataclass(frozen=True)
class Objectives:
    """The objectives of a comparison.

    Attributes:
        table: The verdicts of all settings on both sides.
        steps: The settings that are compared.
        keys: The columns that identify the settings in `frame`.
        offset: The row of the second sweep's first setting, if there are two.
    """

    table: ObjectiveTable = field(default_factory=lambda: ObjectiveTable([]))
    steps: Sequence[ComparisonStep] = ()
    keys: Sequence[pl.Series] = field(default_factory=lambda: [pl.Series(SIDE, NAMES)])
    offset: int = 0

    @classmethod
    def of_runs(
        cls, runs: Mapping[str, Events], steps: Sequence[ComparisonStep]
    ) -> Objectives | None:
        """Return those of some named recordings, if any has objectives."""
        if not any(objectives_in(run.facts) for run in runs.values()):
            return None
        table = ObjectiveTable([Setting(name, [checks_of(run)]) for name, run in runs.items()])
        return cls(table, steps, [pl.Series(SIDE, list(runs))])

    @property
    def frame(self) -> pl.DataFrame:
        """One row per setting and objective."""
        return frame_of(self.table, self.keys)

    @cached_property
    def flips(self) -> list[Flip]:
        """The changed verdicts, starting with the new misses that the most runs show."""
        rows = self.table.rows
        pairs = (
            Flip(step, _baseline_of(target, rows[step.before.place]), cell)
            for step in self.steps
            if step.is_complete  # a run that ended early may lack the outage
            for target, cell in rows[self.offset + step.after.place].items()
        )
        found = [flip for flip in pairs if _has_flipped(flip.before, flip.after)]
        found = [flip for flip in found if not self._may_be_an_old_loss(flip)]

        def rank(flip: Flip) -> tuple[int, int, int]:
            row = self.offset + flip.step.after.place
            met = self.table.met(row) if flip.after.verdict == "met" else 0
            return _VERDICTS.index(flip.after.verdict), -flip.after.runs_missed, -met

        return sorted(found, key=rank)

    def _may_be_an_old_loss(self, flip: Flip) -> bool:
        """Return whether the baseline may lack an error rate only because it fails anyway.

        Such a run is not held to its lost work. The table of streams shows whether that changed.
        """
        if flip.before.runs or not flip.after.target.metric.endswith(".error_rate"):
            return False
        return any(not cell.runs_met for cell in self.table.rows[flip.step.before.place].values())

    def headline(self, harm: str = "") -> str:
        """Describe the `flips` of one setting. `harm` is what good news alone would hide."""
        first, *rest = self.flips
        others = [flip for flip in rest if flip.step == first.step]
        text = "; ".join([_on_flip(first), *_on_others(others)])
        if harm and first.after.verdict != "missed":
            text += f", but {harm}"
        if further := {flip.step for flip in rest} - {first.step}:
            text += f"; verdicts also change with {count_text(len(further), 'other setting')}"
        return sentence(with_variant(first.step.phrase, text))

    def card(self, headline: str) -> Card:
        """Return the table under the headline of the comparison."""
        card = display.card_of(self.table)
        are_alike = len({frozenset(row) for row in self.table.rows}) == 1
        details = ["no objective changed its verdict"] if are_alike and not self.flips else []
        if not (self.flips or all(step.is_complete for step in self.steps)):
            details = ["these verdicts are not comparable, because a run ended early"]
        if len(self.steps) > 1:
            details += [card.headline, *card.details]
        return replace(card, headline=headline, details=details)


def _baseline_of(target: Target, row: Mapping[Target, ObjectiveCell]) -> ObjectiveCell:
    """Return the baseline's verdict. If only its limits differ, the new ones are applied to it."""
    if target in row:
        return row[target]
    for old, cell in row.items():
        is_alike = (old.metric, old.start, old.until) == (target.metric, target.start, target.until)
        if is_alike and len(cell.values) == cell.runs:
            checks = [Check(target, target.margin(value) >= 0, value) for value in cell.values]
            return ObjectiveCell(target, checks, errors=0)
    return ObjectiveCell(target, [], errors=0)


def _has_flipped(before: ObjectiveCell, after: ObjectiveCell) -> bool:
    """Return whether a verdict changed, or clearly more runs miss it, by Fisher's exact test."""
    if not before.runs:
        return after.verdict == "missed"
    if before.verdict != after.verdict:
        return True
    misses, runs = before.runs_missed + after.runs_missed, before.runs + after.runs
    as_uneven = sum(
        comb(after.runs, own) * comb(before.runs, misses - own)
        for own in range(after.runs_missed, min(misses, after.runs) + 1)
    )
    return as_uneven / comb(runs, misses) < _BY_CHANCE


def _on_flip(flip: Flip) -> str:
    before, after, target = flip.before, flip.after, flip.after.target
    subject = target.subject + target.scope
    if after.verdict == "undecided":
        return f"the objective on {subject} was {before.verdict}, and is now undecided"
    limits = " to ".join(map(target.limit_text, target.limits))
    verdict = f"now {'meets' if after.verdict == 'met' else 'misses'} its objective of {limits}"
    if after.runs > 1:
        count = after.runs_met if after.verdict == "met" else after.runs_missed
        verdict += f" in {count} of {after.runs} runs"
        if before.verdict == after.verdict:
            verdict += f", up from {before.runs_missed} of {before.runs}"
    if after.worst is None:
        return f"{subject} {verdict}"
    values = after.figure
    if before.worst is not None:
        values = f"from {before.figure} to {values}"
    return f"{subject} {verdict} ({'worst run: ' * (after.runs > 1)}{values})"


def _on_others(flips: Sequence[Flip]) -> Iterator[str]:
    """Name the further new misses, and count the other changes."""
    missed, unknown, met = (
        [flip.after.target for flip in flips if flip.after.verdict == verdict]
        for verdict in _VERDICTS
    )
    if missed:
        names = (target.subject + target.scope for target in missed)
        yield f"also newly missed: {first_few(names, _MOST_NAMED)}"
    if unknown:
        verb = "are" if unknown[1:] else "is"
        yield f"{count_text(len(unknown), 'other objective')} {verb} now undecided"
    if met:
        yield f"{count_text(len(met), 'other objective')} {'are' if met[1:] else 'is'} now met"

"""Cautions on objectives that are missed, or may not mean what their author intended."""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, Final

from foundation_lab.analytics.judging.run_verdicts import on_directions
from foundation_lab.analytics.objectives.verdicts import label_of
from foundation_lab.prose import sentence
from foundation_lab.units.formatting import count_text

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.run_figures.metrics import Limit
    from foundation_lab.analytics.run_figures.outcome import Outcome
    from foundation_lab.experiments.cautions.listing import Settings


_MOST_NAMED: Final = 4
"""The objectives that get a sentence."""


def on_objective_terms(settings: Settings, limits: Sequence[Limit]) -> list[str]:
    """Return a sentence on each reversed objective."""
    verdicts = [each for runs in settings.values() for run in runs for each in run.verdicts]
    upper = [limit.metric for limit in limits if limit.is_upper]
    lower = [limit.metric for limit in limits if not limit.is_upper]
    return list(map(sentence, on_directions(verdicts, upper, lower)))


def on_missed_objectives(runs: Sequence[Outcome]) -> list[str]:
    """Return which of a model's objectives the runs of one setting did not meet."""
    misses = Counter(label_of(each) for run in runs for each in run.verdicts if not each.met)
    lines = [
        f"Objective not met: {objective}, in {count} of {count_text(len(runs), 'run')}."
        for objective, count in misses.items()
    ]
    if others := lines[_MOST_NAMED:]:
        lines[_MOST_NAMED:] = [f"{count_text(len(others), 'other objective')} not met."]
    return lines

"""Names the objectives that the answer of a search does not meet."""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, Final

from foundation_lab.analytics.objectives.verdicts import label_of
from foundation_lab.units.formatting import count_text

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.experiments.outcome import Outcome

_MOST_NAMED: Final = 4
"""The objectives that get a sentence."""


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

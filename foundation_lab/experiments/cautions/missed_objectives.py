"""Names the objectives behind a count such as "met in 0 of 3 runs"."""

from __future__ import annotations

from collections import Counter, defaultdict
from typing import TYPE_CHECKING, Final

from foundation_lab.formatting import count_text, first_few
from foundation_lab.presentation.prose import code
from foundation_lab.summary.slos.table import label_of

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from foundation_lab.experiments.outcome import Outcome

_MOST_NAMED: Final = 4
"""The objectives that get a sentence, and the settings that one sentence lists."""


def on_missed_objectives(settings: Mapping[str, Sequence[Outcome]]) -> list[str]:
    """Return which settings met all of a model's objectives, and which objectives others missed."""
    misses: dict[str, list[str]] = defaultdict(list)
    passing = []
    for setting, runs in settings.items():
        unmet = Counter(label_of(each) for run in runs for each in run.verdicts if not each.met)
        where = f" with {code(setting)}" if len(settings) > 1 else ""
        for objective, count in unmet.items():
            misses[objective].append(f"{count} of {count_text(len(runs), 'run')}{where}")
        if runs and not unmet and all(run.verdicts for run in runs):
            passing.append(code(setting))
    lines = [
        f"Objective not met: {objective}, in {first_few(runs, _MOST_NAMED)}."
        for objective, runs in misses.items()
    ]
    if others := lines[_MOST_NAMED:]:
        lines[_MOST_NAMED:] = [f"{count_text(len(others), 'other objective')} not met."]
    if lines and passing:
        lines.insert(0, f"Every run met all objectives with {first_few(passing, _MOST_NAMED)}.")
    return lines

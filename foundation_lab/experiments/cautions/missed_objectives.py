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
    misses: dict[str, Counter[str]] = defaultdict(Counter)
    passing = []
    for setting, runs in settings.items():
        unmet = [label_of(each) for run in runs for each in run.verdicts if not each.met]
        for objective in unmet:
            misses[objective][setting] += 1
        if runs and not unmet and all(run.verdicts for run in runs):
            passing.append(code(setting))
    lines = [
        f"Objective not met: {objective}, in {_runs(counts, settings)}."
        for objective, counts in misses.items()
    ]
    if others := lines[_MOST_NAMED:]:
        lines[_MOST_NAMED:] = [f"{count_text(len(others), 'other objective')} not met."]
    if lines and passing:
        lines.insert(0, f"Every run met all objectives with {first_few(passing, _MOST_NAMED)}.")
    return lines


def _runs(misses: Counter[str], settings: Mapping[str, Sequence[Outcome]]) -> str:
    total = sum(len(settings[setting]) for setting in misses)
    runs = f"{misses.total()} of {count_text(total, 'run')}"
    if len(misses) == len(settings):
        return runs
    return f"{runs} with {first_few(map(code, misses), _MOST_NAMED)}"

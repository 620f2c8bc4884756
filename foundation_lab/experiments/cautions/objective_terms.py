"""Cautions on objectives that may not mean what their author intended."""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, Final

from foundation_lab.formatting import count_text, first_few
from foundation_lab.presentation.prose import Note, code, sentence
from foundation_lab.summary.slos.table import on_dating, on_directions

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.experiments.cautions.listing import Settings
    from foundation_lab.experiments.metrics import Limit
    from foundation_lab.summary.objectives import Verdict

_MOST_SETTINGS: Final = 3
"""The settings that one sentence names."""


def on_objective_terms(settings: Settings, limits: Sequence[Limit]) -> list[str]:
    """Return a sentence on each reversed objective, and each verdict that depends on dating."""
    verdicts = [each for runs in settings.values() for run in runs for each in run.verdicts]
    upper = [limit.metric for limit in limits if limit.is_upper]
    lower = [limit.metric for limit in limits if not limit.is_upper]
    return [*map(sentence, on_directions(verdicts, upper, lower)), *_on_datings(settings)]


def _on_datings(settings: Settings) -> Iterator[Note]:
    """Yield one caution for each objective and each verdict that it would get instead."""
    changes: dict[tuple[str, str], tuple[Verdict, Counter[str]]] = {}
    for setting, runs in settings.items():
        for run in runs:
            for verdict in dict.fromkeys(run.verdicts):
                if verdict.by_start:
                    key = verdict.objective, verdict.by_start.verdict
                    changes.setdefault(key, (verdict, Counter()))[1][setting] += 1
    for first, counts in changes.values():
        total = sum(len(settings[setting]) for setting in counts)
        where = f"in {counts.total()} of {count_text(total, 'run')}"
        if len(counts) < len(settings):
            where += f" with {first_few(map(code, counts), _MOST_SETTINGS)}"
        for note in on_dating([first], where=where):
            yield Note(sentence(note.statement).removesuffix("."), f"{note.advice}.")

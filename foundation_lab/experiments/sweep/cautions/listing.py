"""Phrases that name the work and the settings to which a caution applies."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping, Sequence
from typing import Final, TypeAlias

from foundation_lab.analytics.run_metrics.outcome import Outcome
from foundation_lab.analytics.streams.account import Client
from foundation_lab.prose import code, of_stream
from foundation_lab.recording.work.kinds import JOURNEYS, MESSAGES, words_for

Settings: TypeAlias = Mapping[str, Sequence[Outcome]]
"""The runs of each setting, by its label."""

_MOST_LISTED: Final = 5
"""A caution lists at most this many settings, so that it stays one readable sentence."""


def work_in(outcome: Outcome) -> dict[str, Client]:
    """Return all work of a run by the words for it, such as "`web` requests"."""
    found = {of_stream(each.name, "requests"): each for each in outcome.clients}
    found |= {kind.plural: work for kind, work in outcome.kinds}
    if outcome.consumers and outcome.work != MESSAGES:
        noun = MESSAGES.plural if found.pop(MESSAGES.plural, None) else "jobs"
        found |= {of_stream(each.name, noun): each for each in outcome.consumers}
    for each in outcome.journeys[1:]:
        client = each.name.removeprefix(f"{outcome.journeys[0].name}.")
        is_unnamed = words_for(JOURNEYS, client) == JOURNEYS.plural
        found[JOURNEYS.plural if is_unnamed else f"{code(client)} {JOURNEYS.plural}"] = each
    return found


def has_stalled(outcome: Outcome) -> bool:
    """Return whether any stream of a run stalled."""
    return any(work.standstill is not None for work in work_in(outcome).values())


def by_work(settings: Settings) -> Mapping[str, Mapping[str, list[Client]]]:
    """Return the figures in each run, by the words of `work_in` and by setting."""
    found: dict[str, dict[str, list[Client]]] = defaultdict(lambda: defaultdict(list))
    for label, runs in settings.items():
        for outcome in runs:
            for subject, work in work_in(outcome).items():
                found[subject][label].append(work)
    return found


def listed(texts: Mapping[str, str], settings: Settings) -> str:
    """Return the first texts, each with the label of its setting unless that says nothing."""
    named = [
        f"{text} ({label})" if len(settings) > 1 or "=" in label else text
        for label, text in texts.items()
    ]
    return ", ".join(named[:_MOST_LISTED]) + (", ..." if named[_MOST_LISTED:] else "")


def in_runs(counts: Mapping[str, int], settings: Settings) -> str:
    """Return words such as ``in 2 of 5 runs (n=1)``; an empty text if all counts are 0."""
    texts = {
        label: f"{count} of {len(settings[label])} runs" for label, count in counts.items() if count
    }
    return f"in {listed(texts, settings)}" if texts else ""

"""Cautions on objectives that may not mean what their author intended."""

from __future__ import annotations

from typing import TYPE_CHECKING

from foundation_lab.analytics.verdicts.publishing import on_instant_requests
from foundation_lab.analytics.verdicts.run_verdicts import on_directions
from foundation_lab.prose import sentence

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.verdicts.limits import Limit
    from foundation_lab.experiments.sweep.cautions.listing import Settings


def on_objective_terms(settings: Settings, limits: Sequence[Limit]) -> list[str]:
    """Return a sentence on each objective that is reversed, or ends when a message is published."""
    every = [run for runs in settings.values() for run in runs if not run.error]
    verdicts = [each for run in every for each in run.verdicts]
    upper = [limit.metric for limit in limits if limit.is_upper]
    lower = [limit.metric for limit in limits if not limit.is_upper]
    metrics = list(dict.fromkeys([*upper, *lower, *(each.name for each in verdicts)]))
    metrics = [name for name in metrics if not any(name in run.measured for run in every)]
    by_run = [
        list(on_instant_requests(metrics, run.clients, run.events, has_events=bool(run.windows)))
        for run in every
    ]
    # If publishing blocks in some run, the limit is a real one.
    instant = [note for own in by_run[:1] for note in own if all(note in one for one in by_run)]
    return list(map(sentence, [*on_directions(verdicts, upper, lower), *instant]))

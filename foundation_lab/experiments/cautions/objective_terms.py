"""Cautions on objectives that may not mean what their author intended."""

from __future__ import annotations

from typing import TYPE_CHECKING

from foundation_lab.analytics.judging.run_verdicts import on_directions
from foundation_lab.prose import sentence

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.judging.limits import Limit
    from foundation_lab.experiments.cautions.listing import Settings


def on_objective_terms(settings: Settings, limits: Sequence[Limit]) -> list[str]:
    """Return a sentence on each reversed objective."""
    verdicts = [each for runs in settings.values() for run in runs for each in run.verdicts]
    upper = [limit.metric for limit in limits if limit.is_upper]
    lower = [limit.metric for limit in limits if not limit.is_upper]
    return list(map(sentence, on_directions(verdicts, upper, lower)))

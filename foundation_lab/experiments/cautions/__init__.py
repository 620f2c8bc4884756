"""What a reader must know beside the figures of an experiment.

`broken` says what was wrong with runs, and `unsettled` when their figures depend on their length.
"""

from __future__ import annotations

from foundation_lab.experiments.cautions import broken, unsettled
from foundation_lab.experiments.cautions.listing import Settings
from foundation_lab.experiments.resources import overload_cautions


def cautions_of(settings: Settings) -> list[str]:
    """Return the cautions on some runs, the worst first."""
    figures = {label: [each.figures for each in runs] for label, runs in settings.items()}
    return [
        *broken.bad_news(settings),
        *broken.on_open_work(settings),
        *broken.on_estimates(settings),
        *overload_cautions(figures),
        *unsettled.cautions(settings),
    ]

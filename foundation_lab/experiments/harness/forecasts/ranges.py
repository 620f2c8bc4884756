"""The range of a forecast, which includes the error of the model.

The error that matters most is that of the own work: traces give it only roughly, and real services
get slower under load. So each run is repeated with faster and with slower work. The range that
results is narrow in a system with room to spare, and widens by itself near saturation.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.experiments.harness.single_run import run_once

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from foundation_lab.analytics.run_metrics.metrics import RunMetric
    from foundation_lab.analytics.run_metrics.outcome import Outcome
    from foundation_lab.experiments.harness.forecasts.basis import Basis
    from foundation_lab.experiments.harness.models.scenario import ScenarioModel

WORK_FACTORS: Final = (0.95, 1.1)
"""The factors on all own work at the two ends of a range. The second is further from 1, because
forecasts for real systems are too good more often than too bad."""

FASTER, SLOWER = 0, 1
"""The positions of the ends in `WORK_FACTORS` and in `Outcome.ends`."""


def work_factors(basis: Basis | None) -> tuple[float, float]:
    """Return `WORK_FACTORS`, further apart for a model that missed its own traces."""
    misfit = 1.0 if basis is None else basis.misfit
    return WORK_FACTORS[FASTER] / misfit, WORK_FACTORS[SLOWER] * misfit


def meaning(basis: Basis | None) -> str:
    """Return a sentence that says what the ranges of a model include."""
    faster, slower = (abs(100 * factor - 100) for factor in work_factors(basis))
    return (
        f"Ranges allow for model error: they cover processing times from {faster:.0f} % faster to "
        f"{slower:.0f} % slower."
    )


def run_with_ends(
    model: ScenarioModel, measure: Callable[[Any], Any] | None, seed: int, **options: Any
) -> Outcome:
    """Return the outcome of a run like `run_once`, with those at the ends of its range."""
    outcome = run_once(model, measure, seed, **options)
    options.pop("keep", None)  # analyses read only the run itself
    if outcome.error is None:
        models = (replace(model, work_factor=factor) for factor in work_factors(model.basis))
        outcome.ends = tuple(run_once(each, measure, seed, **options) for each in models)
    return outcome


def at_end(outcomes: Sequence[Outcome], end: int) -> list[Outcome]:
    """Return the outcomes at one end of the range; a run that failed stands for both ends."""
    return [each.ends[end] if each.ends else each for each in outcomes]


def range_of(
    metric: RunMetric, outcomes: Sequence[Outcome], confidence: float = 0.95
) -> tuple[float | None, float | None]:
    """Return the lowest and highest value of a metric that the model and its seeds allow.

    There is no range if a run at one of its ends failed, because that may be the worst one.
    """
    ends = [at_end(outcomes, end) for end in (FASTER, SLOWER)]
    if any(end.error for each in outcomes for end in each.ends):
        return None, None
    estimate, low, high, _ = metric.estimate(outcomes, confidence)
    values = [estimate, low, high, *(metric.estimate(each).estimate for each in ends)]
    known = [float(value) for value in values if value is not None]
    return min(known, default=None), max(known, default=None)

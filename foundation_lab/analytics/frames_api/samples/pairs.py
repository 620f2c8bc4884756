"""Two runs with the same random numbers, such as a run and its replay, compared in pairs.

Such runs have their long queues at the same times. Each varies widely, but their ratio hardly does,
so the ratios of their sections show a difference that the spread of either run would hide.
"""

from __future__ import annotations

import math
from collections.abc import Callable
from typing import Final, NamedTuple

import numpy as np

from foundation_lab.analytics.stats.autocorrelation import interval_across
from foundation_lab.analytics.stats.floats import Numbers
from foundation_lab.analytics.stats.ranks import ranked

_SECTIONS: Final = 5
"""Few sections keep each one longer than the queues of a busy system last."""

_FEWEST_PAIRS: Final = 50
"""With so many, the steps of two independent runs do not reach `_COUPLED` by chance."""

_COUPLED: Final = 0.5
"""The rank correlation of two runs' steps from which they share their random numbers. It is about 0
for two seeds, and near 1 for a replay."""

_MOST_EXAMINED: Final = 5_000
"""The pairs whose steps are correlated; more would only take longer."""

_ROUNDING: Final = 1e-9
"""The share by which the figures of two equal runs may differ, since durations are rounded."""


class Sample(NamedTuple):
    """The values of a run or of one of its groups.

    Attributes:
        values: Finite values, in time order if there are times.
        starts: When each value's work began, or else its time; ``None`` without times in seconds.
        is_work: Whether the values are those of pieces of work, such as requests.
    """

    values: Numbers
    starts: Numbers | None = None
    is_work: bool = False


class Pairs(NamedTuple):
    """The values of two runs, cut into sections at the same pieces of work.

    Attributes:
        before: The sections of the first run.
        after: Those of the second.
        signs: For each piece of work that both runs have, 1 if its value rose, -1 if it fell, or 0.
    """

    before: list[Numbers]
    after: list[Numbers]
    signs: Numbers

    def interval(
        self, statistic: Callable[[Numbers], float], confidence: float
    ) -> tuple[float, float]:
        """Return the interval of a statistic of the second run less that of the first."""
        runs = self.before, self.after
        old, new = (np.array([statistic(section) for section in run]) for run in runs)
        first, second = (statistic(np.concatenate(run)) for run in runs)
        if np.allclose([*old, first], [*new, second], rtol=_ROUNDING, atol=0):
            return min(second - first, 0.0), max(second - first, 0.0)
        if min(*old, *new, first, second) <= 0:  # such figures have no ratio
            return interval_across(new - old, second - first, confidence)
        ratios = interval_across(np.log(new) - np.log(old), math.log(second / first), confidence)
        levels = interval_across(np.log(old), math.log(first), confidence)
        # The difference is a share of the first run's level, which is uncertain, too.
        with np.errstate(over="ignore", invalid="ignore"):
            differences = np.outer(np.expm1(ratios), np.exp(levels))
        return float(np.nanmin(differences)), float(np.nanmax(differences))


def paired(first: Sample, second: Sample) -> Pairs | None:
    """Return the sections of two runs if they share their random numbers, and else ``None``."""
    if first.starts is None or second.starts is None:
        return None
    orders = np.argsort(first.starts, kind="stable"), np.argsort(second.starts, kind="stable")
    before, after = first.values[orders[0]], second.values[orders[1]]
    _, *at_equal_times = np.intersect1d(
        first.starts[orders[0]], second.starts[orders[1]], return_indices=True
    )
    matchings = [at_equal_times]
    # At another rate, or among users who wait for answers, a request keeps only its number.
    if first.is_work and second.is_work:
        matchings.append([np.arange(min(len(before), len(after)))] * 2)
    for own, other in matchings:
        are_most = len(own) >= max(_FEWEST_PAIRS, len(before) / 2, len(after) / 2)
        if are_most and _are_coupled(before[own], after[other]):
            cuts = np.arange(1, _SECTIONS) * len(own) // _SECTIONS
            has_changed = ~np.isclose(before[own], after[other], rtol=_ROUNDING, atol=0)
            signs = np.sign(after[other] - before[own]) * has_changed
            return Pairs(np.split(before, own[cuts]), np.split(after, other[cuts]), signs)
    return None


def _are_coupled(before: Numbers, after: Numbers) -> bool:
    """Return whether two series take the same steps. Their levels also agree if both only rise."""
    stride = len(before) // _MOST_EXAMINED + 1
    steps = [ranked(np.diff(values)[::stride]) for values in (before, after)]
    return all(np.ptp(ranks) for ranks in steps) and bool(np.corrcoef(steps)[0, 1] > _COUPLED)

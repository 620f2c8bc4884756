"""Quantities that change in steps, such as a capacity or a number of replicas."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

import numpy as np

from foundation_lab.analytics.utilisation.history import ratio, rounding_error
from foundation_lab.telemetry.store_facts import POOL

if TYPE_CHECKING:
    from collections.abc import Sequence

    import polars as pl

    from foundation_lab.analytics.stats.floats import Numbers
    from foundation_lab.analytics.utilisation.history import Steps
    from foundation_lab.analytics.utilisation.reading import Usage


class Level(NamedTuple):
    """Each value lasts from its time until the next. NaN is unknown, and infinity is no limit.

    >>> workers = Level(np.array([0.0, 5.0]), np.array([2.0, 4.0]))
    >>> workers.means(np.array([0.0, 4.0, 8.0])).tolist(), workers.extremes(0, 5)
    ([2.0, 3.5], (2.0, 2.0))
    """

    times: Numbers
    values: Numbers

    @classmethod
    def of(cls, times: pl.Series, values: pl.Series) -> Level:
        """Return the level of two columns, which are sorted by time."""
        return cls(times.to_numpy().astype(float), values.to_numpy().astype(float))

    @classmethod
    def sum(cls, levels: Sequence[Level], since: float) -> Level:
        """Return the sum from a time on. Each level adds nothing before its first time."""
        times = np.unique(np.concatenate([[since], *(each.times for each in levels)]))
        total = np.zeros(len(times))
        for each in levels:
            total += np.append(0, each.values)[each.times.searchsorted(times, "right")]
        return cls(times, total)

    def means(self, edges: Numbers) -> Numbers:
        """Return the mean in each window, over the time in which the level is a finite number."""
        knots, is_finite = self._knots(edges[0], edges[-1]), np.isfinite(self.values)

        def integrals(values: Numbers) -> Numbers:
            areas = np.append(0, np.cumsum(values * np.diff(knots)))
            return np.asarray(np.diff(np.interp(edges, knots, areas)))

        sums = integrals(np.where(is_finite, self.values, 0))
        return ratio(sums, integrals(is_finite)).round(9)

    def extremes(self, first: float, last: float) -> tuple[float, float]:
        """Return the lowest and the highest value that lasted for some time within a period."""
        is_lasting = np.diff(self._knots(first, last)) > rounding_error(first, last)
        known = self.values[is_lasting & ~np.isnan(self.values)]
        return (float(known.min()), float(known.max())) if len(known) else (np.nan, np.nan)

    def lasting(self) -> Level:
        """Return the level without the values that were replaced in the same instant."""
        is_kept = np.diff(self.times, append=np.inf) > 0
        return Level(self.times[is_kept], self.values[is_kept])

    def _knots(self, first: float, last: float) -> Numbers:
        return np.append(self.times, last).clip(first, last)


def capacities(usage: Usage) -> list[Level]:
    """Return the slots that requests could get at each resource. Those of a pool are its items."""
    plain, is_pool = _capacities(usage.history.steps), usage.history.in_role(POOL)
    if not is_pool.any():
        return plain
    by_role = _capacities(usage.by_role.history.steps)
    return [
        by_role[usage.by_role.places[at]] if is_pool[at] else plain[at] for at in range(len(plain))
    ]


def _capacities(steps: Steps) -> list[Level]:
    # Each request adds steps, but few of them change the capacity.
    is_first, is_known = np.roll(steps.is_last, 1), ~np.isnan(steps.capacity)
    has_changed = (steps.capacity != np.roll(steps.capacity, 1)) & (is_known | np.roll(is_known, 1))
    kept = np.flatnonzero(is_first | has_changed)
    starts = np.flatnonzero(is_first[kept])[1:]
    values = np.abs(steps.capacity[kept])  # -0.0 marks a service that is scaled to zero
    return list(map(Level, np.split(steps.time[kept], starts), np.split(values, starts)))

"""One stream before and after a change, measured over all its work and in each replicate.

The replicates are seeds if there are several, and otherwise the sections of the run. All figures
come from `measure`. One that unknown outcomes leave open is its lower bound, as an `OpenFigure`.
"""

from __future__ import annotations

import math
from dataclasses import dataclass, replace
from functools import cached_property
from typing import TYPE_CHECKING, Final, NamedTuple, TypeAlias

import numpy as np

from foundation_lab.analytics.comparisons.cells import BLOCKS
from foundation_lab.analytics.streams.backlog import ends_with_backlog
from foundation_lab.analytics.streams.marking import USUAL, Thresholds
from foundation_lab.analytics.streams.unfinished import Unfinished, unfinished_in
from foundation_lab.analytics.toolkit.replicates import as_tallies
from foundation_lab.stream_metrics.items import State
from foundation_lab.stream_metrics.measure import Figures, measure
from foundation_lab.stream_metrics.metrics import KEY_PERCENTILES, METRICS, Metric
from foundation_lab.stream_metrics.open_figures import as_searched, with_numbers
from foundation_lab.stream_metrics.periods import windows_between
from foundation_lab.stream_metrics.study import Replicate, Study
from foundation_lab.units.values import COUNT, PER_SECOND, SECONDS, SHARE

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from foundation_lab.analytics.streams.account import Client
    from foundation_lab.recording.aggregates.sketch import Sample
    from foundation_lab.stream_metrics.items import Items, Numbers
    from foundation_lab.stream_metrics.periods import Period
    from foundation_lab.stream_metrics.tally import Tally

Values: TypeAlias = dict[str, tuple[float, float]]
"""Each metric before and after."""


def _started(tally: Tally) -> Numbers:
    return METRICS["started"].value(tally)


def _errors(tally: Tally) -> Numbers:
    return np.asarray((tally.failed - tally.stuck) / (tally.count - tally.stuck))


_OF_LEFTOVERS: Final = (
    Metric("unfinished", SHARE, "stuck fraction", lambda t: t.stuck / _started(t)),
    Metric("wait", SECONDS, "mean time in system", lambda t: (t.latencies + t.cut_off).mean),
)
"""These describe how far the work has got, so they have no bounds. Work that looks stuck counts
towards the first, and a backlog towards the second, with the time that it has waited so far."""

FURTHER_METRICS: Final = (
    Metric("errors", SHARE, "error rate of finished work", _errors),
    Metric("rate", PER_SECOND, "arrival rate", lambda t: _started(t) / t.seconds),
    Metric("succeeded", COUNT, "succeeded", lambda t: t.latencies.size),
    *_OF_LEFTOVERS,
)
"""What a comparison measures in addition to `METRICS`."""

_EVERY_METRIC: Final = (*METRICS.values(), *FURTHER_METRICS)


def share_above(limit: float) -> Metric:
    """Return the metric ``tail``: the share of the successes that took longer than a limit."""

    def value(tally: Tally) -> Numbers:
        size = tally.latencies.size
        return np.asarray((size - tally.latencies.count_within(limit)) / size)

    return Metric("tail", SHARE, "slow outliers", value)


class Work(NamedTuple):
    """One stream in one run, both as it is `known` and as `as_searched` assumes it to be."""

    known: Replicate
    assumed: Replicate

    @classmethod
    def of(cls, items: Items, horizon: Period, selected: Period, *, can_fail: bool = True) -> Work:
        """Return some items. Unless they can fail, overdue ones are merely in flight."""
        known = items if can_fail else _merely_in_flight(items)
        run, assumed = Replicate({"": known}, horizon, selected), as_searched(items)
        return cls(run, run if assumed is known else replace(run, streams={"": assumed}))


class RunTallies(NamedTuple):
    """The tallies of one stream in one run, which a sweep's worker can send back.

    Attributes:
        work: Its tallies for the selected period, and for each of the `sections`.
        sections: The start and end of some equal parts of that period.
        unfinished: The work that was left in flight.
        has_backlog: Whether that is far more than usual, although none of it is lost.
        exact: The percentiles that are known better than from the sketch of a stored tally.
    """

    work: Work
    sections: Numbers
    unfinished: Unfinished
    has_backlog: bool
    exact: Mapping[str, float] = {}

    @classmethod
    def of_totals(
        cls, totals: Client, latencies: Sample | None, *, has_backlog: bool
    ) -> RunTallies:
        """Return what a sweep stores of a stream, which has no sections."""
        run = Replicate({"": totals.tally(latencies)}, (0.0, totals.seconds))
        figures = {name: totals.figure(name) for name in KEY_PERCENTILES}
        exact = {
            name: figure
            for name, figure in figures.items()
            if figure is not None and name not in totals.bounds
        }
        return cls(Work(run, run), np.empty(0), Unfinished(), has_backlog, exact)

    @classmethod
    def of(
        cls,
        items: Items,
        horizon: Period,
        selected: Period | None = None,
        *,
        can_fail: bool = True,
        is_sketched: bool = False,
    ) -> RunTallies:
        """Tally the items of a stream. `can_fail` is as for `Work.of`."""
        first, last = selected = selected or horizon
        work = Work.of(items, horizon, selected, can_fail=can_fail)
        if math.isinf(last):  # a SimPy model ran until an infinite timeout ended
            last = float(items.start.max(initial=first))
        sections = windows_between(np.linspace(first, last, BLOCKS + 1))
        periods = np.vstack([selected, sections])
        tallies = as_tallies(work.known, periods, is_sketched=is_sketched)
        of_assumed = tallies
        if work.assumed is not work.known:
            of_assumed = as_tallies(work.assumed, periods, is_sketched=is_sketched)
        own = items.begun_in(first, math.inf)
        return cls(
            Work(tallies, of_assumed),
            sections,
            unfinished_in(items if can_fail else _merely_in_flight(items), horizon, first),
            has_backlog=not own.is_lost.any() and ends_with_backlog(own, first, last),
        )


@dataclass(frozen=True, eq=False, kw_only=True)
class Contrast:
    """One stream before and after a change.

    Attributes:
        name: Its name in the table.
        noun, slice, conditions, setting: As in `Change`.
        sides: Its profile in each seed, before and after.
        has_seeds: Whether its replicates are seeds, and not the sections of a single run.
        only: The only metric to measure, in place of the usual ones.
        thresholds: The smallest changes that count.
        same_before: A contrast with the same first side, which is then measured only once.
        is_end_to_end: Whether it regroups the work of other streams, as journeys do.
        replaces_requests: Whether it is the journeys of a publisher, whose requests have no row.
    """

    name: str
    noun: str
    slice: str
    conditions: Mapping[str, str]
    sides: tuple[Sequence[RunTallies], Sequence[RunTallies]]
    setting: str = ""
    has_seeds: bool = False
    only: Metric | None = None
    thresholds: Thresholds = USUAL
    same_before: Contrast | None = None
    is_end_to_end: bool = False
    replaces_requests: bool = False

    @property
    def metrics(self) -> Sequence[Metric]:
        """What is measured."""
        return _EVERY_METRIC if self.only is None else [self.only]

    @cached_property
    def values(self) -> Values:
        """The metrics of all seeds' work together, as `lab.percentiles` shows them."""
        before, after = self._before.pooled, self._after.pooled
        return {name: (before[name], after[name]) for name in before}

    @property
    def replicates(self) -> tuple[Figures, Figures]:
        """The figures before and after, with a row for each replicate."""
        return self._before.replicates, self._after.replicates

    def in_replicates(self, metric: str, *, rose: bool) -> Numbers:
        """Return a row for each side, with the bounds that speak least for a rise or a fall."""
        before, after = self.replicates
        if rose:
            return np.array([before.high[metric], after.low[metric]])
        return np.array([before.low[metric], after.high[metric]])

    def in_sections(self, metric: str) -> list[Numbers]:
        """Return the lower bounds on each side, with a row for each seed."""
        wanted = [each for each in self.metrics if each.name == metric]
        return [
            np.array([figures_of([one.work], one.sections, wanted).low[metric] for one in side])
            for side in self.sides
        ]

    @property
    def unfinished(self) -> list[Unfinished]:
        """The work that was left in flight before and after, over all seeds."""
        return [Unfinished.pooled([seed.unfinished for seed in side]) for side in self.sides]

    @property
    def has_backlog(self) -> list[bool]:
        """Whether most seeds end with a backlog, before and after."""
        return [2 * sum(seed.has_backlog for seed in side) > len(side) for side in self.sides]

    @cached_property
    def _before(self) -> _Side:
        return self.same_before._before if self.same_before else self._measured(self.sides[0])

    @cached_property
    def _after(self) -> _Side:
        return self._measured(self.sides[1])

    def _measured(self, side: Sequence[RunTallies]) -> _Side:
        seeds = [seed.work for seed in side]
        (pooled,) = figures_of(seeds, None, self.metrics).rows
        periods = None if self.has_seeds else side[0].sections
        figures = figures_of(seeds, periods, self.metrics, by_seed=True)
        low, high = dict(figures.low), dict(figures.high)
        for name in {name for seed in side for name in seed.exact}:
            exact = np.array([seed.exact.get(name, math.nan) for seed in side])
            for bounds in low, high:
                bounds[name] = np.where(np.isnan(exact), bounds[name], exact)
        return _Side(with_numbers(pooled).values, replace(figures, low=low, high=high))


class _Side(NamedTuple):
    pooled: Mapping[str, float]
    replicates: Figures


def values_of(
    before: Sequence[Work],
    after: Sequence[Work],
    periods: Sequence[Period] | Numbers | None = None,
    metrics: Sequence[Metric] = _EVERY_METRIC,
) -> list[Values]:
    """Return the metrics of two sides in each period, by default the selected one."""
    old, new = (
        [with_numbers(row).values for row in figures_of(side, periods, metrics).rows]
        for side in (before, after)
    )
    return [
        {name: (first[name], second[name]) for name in first}
        for first, second in zip(old, new, strict=True)
    ]


def figures_of(
    seeds: Sequence[Work],
    periods: Sequence[Period] | Numbers | None,
    metrics: Sequence[Metric],
    *,
    by_seed: bool = False,
) -> Figures:
    """Measure one stream in some seeds, which are pooled by default."""

    def measured(runs: Sequence[Replicate], wanted: Sequence[Metric]) -> Figures:
        study = Study([replace(run, seed=place * by_seed) for place, run in enumerate(runs)])
        return measure(study, "seed", periods=periods, metrics=wanted)

    figures = measured([seed.known for seed in seeds], metrics)
    wanted = [metric for metric in metrics if metric in _OF_LEFTOVERS]
    if not wanted or all(seed.assumed is seed.known for seed in seeds):
        return figures
    certain = measured([seed.assumed for seed in seeds], wanted).low
    return replace(figures, low={**figures.low, **certain}, high={**figures.high, **certain})


def ratio(amount: float, total: float) -> float:
    """Divide by a count or a duration, returning NaN if it is not positive."""
    return float(amount / total) if total > 0 else math.nan


def _merely_in_flight(items: Items) -> Items:
    return items.with_state(items.is_lost, State.IN_FLIGHT) if items.is_lost.any() else items

"""Subset selection: keep every setting that no other setting clearly beats.

The true best of k settings is lost only if one of its k - 1 rivals seems to beat it. So each paired
interval may err with probability (1 - confidence) / (k - 1), by Bonferroni's inequality. For three
settings at 95 %, these would be the 97.5 % intervals:

    setting   p99      difference from a
    a         100 ms                        could be best
    b         104 ms   -3 to +11 ms         could be best
    c         150 ms   +38 to +62 ms        worse

One-sided intervals would suffice for normal data. Two-sided ones leave a margin for the skewed
output of queues, on which t intervals err more often than they state.
"""

from __future__ import annotations

import math
from bisect import bisect_left
from functools import cache
from typing import TYPE_CHECKING, Final, NamedTuple

from foundation_lab.experiments.sweep.cautions.sample_size import tail_clusters
from foundation_lab.recording.aggregates.intervals import IntervalEstimate

if TYPE_CHECKING:
    from collections.abc import Mapping

    from foundation_lab.analytics.run_metrics.metrics import RunMetric
    from foundation_lab.experiments.sweep.display.verdicts import Direction
    from foundation_lab.experiments.sweep.results import SettingRuns

MOST_SEEDS: Final = 10_000
"""A difference that needs more seeds than this is reported as too small to resolve."""

_POWER: Final = 0.8
"""The conventional probability with which a planned sample should detect a difference."""

_MOST_RIVALS: Final = 20
"""Only this many leading settings are tried as rivals, so that large grids take linear time.
Skipping a rival can only keep a setting in the set, so the confidence level still holds."""


class Standing(NamedTuple):
    """How a setting compares with the leader, which is the setting with the best estimate.

    Attributes:
        difference: Its value minus the leader's, with the corrected interval.
        beaten_by: The position of a setting that is clearly better, if there is one.
        more_seeds: The further seeds that would probably separate it from the leader.
        evidence: What shows that `beaten_by` is better: the interval of their paired difference,
            or else the two settings' own intervals, which are disjoint.
    """

    difference: IntervalEstimate = IntervalEstimate()
    beaten_by: int | None = None
    more_seeds: int | None = None
    evidence: tuple[IntervalEstimate, ...] = ()

    @property
    def is_tied(self) -> bool:
        """Whether it equalled the leader with every seed."""
        return self.difference.low == self.difference.high == 0


def screen(
    settings: Mapping[int, SettingRuns], metric: RunMetric, direction: Direction, confidence: float
) -> dict[int, Standing]:
    """Return the standing of each setting by its position, from the best estimate to the worst."""
    sign = 1 if direction == "min" else -1
    level = 1 - (1 - confidence) / max(len(settings) - 1, 1)
    intervals = {place: metric.estimate(runs.finished, level) for place, runs in settings.items()}
    estimates = {place: interval.estimate or 0 for place, interval in intervals.items()}
    order = sorted(settings, key=lambda place: sign * estimates[place])

    @cache
    def difference(place: int, rival: int) -> IntervalEstimate:
        return metric.difference(settings[rival].paired_with(settings[place]), level)

    def wins_a_seed(place: int, rival: int) -> bool:
        pairs = map(metric.values, settings[place].paired_with(settings[rival]))
        return any(sign * pair[0] < sign * pair[-1] for pair in pairs if pair)

    def evidence_against(place: int, rival: int) -> tuple[IntervalEstimate, ...]:
        gap = difference(place, rival)
        if gap.low is None or gap.high is None:
            return (gap,) if gap.estimate == sign * math.inf else ()
        # A tail that consists of a few bursts is too skewed for a t-test, so all seeds must agree.
        if tail_clusters(metric, settings[place].finished) and wins_a_seed(place, rival):
            return ()
        if min(sign * gap.low, sign * gap.high) > 0:
            return (gap,)
        # If a few seeds collapse and the others tie, the paired interval includes 0. A percentile's
        # own interval is asymmetric, and requiring two of them to be disjoint is so strict that it
        # adds almost no errors.
        own = intervals[place], intervals[rival]
        return own if metric.kind == "percentile" and _are_disjoint(*own) else ()

    standings = dict.fromkeys(order[:1], Standing())
    for rank, place in enumerate(order[1:], start=1):
        rivals = order[: min(rank, _MOST_RIVALS)]
        beaten_by = next((rival for rival in rivals if evidence_against(place, rival)), None)
        gap = difference(place, order[0])
        if beaten_by is None:
            seeds = min(len(metric.values(settings[at].finished)) for at in (place, order[0]))
            more_seeds = seeds_to_separate(gap, seeds, level)
            standings[place] = Standing(gap, None, more_seeds)
        else:
            standings[place] = Standing(gap, beaten_by, None, evidence_against(place, beaten_by))
    return standings


def seeds_to_separate(gap: IntervalEstimate, seeds: int, level: float) -> int | None:
    """Return the further seeds that would detect a difference, if it is as large as it seems.

    The standard error shrinks with the square root of the number of seeds. Returns ``None`` if
    there is no interval, or if `MOST_SEEDS` would not be enough.
    """
    from scipy.special import stdtrit  # noqa: PLC0415  (heavy)

    if not gap.estimate or gap.low is None or gap.high is None:
        return None
    size, upper = abs(gap.estimate), (1 + level) / 2
    error_now = (gap.high - gap.low) / 2 / stdtrit(seeds - 1, upper)

    def is_enough(total: int) -> bool:
        error = error_now * math.sqrt(seeds / total)
        half_width = stdtrit(total - 1, upper) * error
        return bool(half_width + stdtrit(total - 1, _POWER) * error < size)

    totals = range(seeds + 1, MOST_SEEDS + 1)
    first = bisect_left(totals, x=True, key=is_enough)
    return totals[first] - seeds if first < len(totals) else None


def _are_disjoint(first: IntervalEstimate, second: IntervalEstimate) -> bool:
    if first.low is None or first.high is None or second.low is None or second.high is None:
        return False
    return first.high < second.low or second.high < first.low

"""The one comparison of two runs of a model.

`compare` pairs the work of two ledgers. A `Pair` gives the `MeasurePair` of a measure, for the
whole runs or for any periods. Swapping the runs changes the sign of each difference, and nothing
else.

Once a change has altered the order of random draws, the runs differ by chance, too. This noise is
taken from the calmer run, which is the better one by that measure. Items that began at the same
time in both runs are held against each other, and what they share is no noise. If both runs end
with exactly the same work, or if no piece became faster while others became slower, their draws are
still in step, and there is no noise at all.
"""

from __future__ import annotations

from dataclasses import dataclass, field, fields, replace
from functools import cached_property
from typing import Any, Final, Literal, NamedTuple, TypeAlias

import numpy as np

from foundation_lab.analytics.fault_effects import noise
from foundation_lab.analytics.stats.autocorrelation import BATCHES
from foundation_lab.analytics.stats.short_arrays import quantiles_of
from foundation_lab.analytics.streams.ledger import Ledger
from foundation_lab.analytics.streams.marking import USUAL, Thresholds
from foundation_lab.recording.objectives.selections import Selection
from foundation_lab.recording.work.kinds import Kind
from foundation_lab.stream_metrics.items import ROUNDING, Items

Measure: TypeAlias = Literal["errors", "unfinished", "latency", "tail", "wait", "rate"]
"""What is compared.

- ``errors``: the share of the ended work that failed.
- ``unfinished``: the share of all work that is overdue.
- ``latency``: the mean logarithm of the durations of successes, which shows the typical one.
- ``tail``: the share of the successes that took `outlier_factor` times the runs' lower p99.
- ``wait``: the mean wait of all work that has not failed, in which open work counts with its age.
- ``rate``: the items that began per second.
"""

DELAYS: Final[tuple[Measure, ...]] = ("latency", "tail", "wait")
"""The measures of how long work takes."""

MUCH_SLOWER: Final = 1.5
"""Work that only became slower is in trouble if its mean wait or its p99 grew by this factor. The
value is a convention: any added load lengthens a queue a little, which is no trouble. With
3, the verdict on 5 of 90 replays changed."""

TAIL: Final = 0.01
"""The share of the work that takes longer than its p99."""

MOST_GROUPS: Final = 20
"""More clients, queues or protocols are compared only together, since each may differ by chance."""

_IN_STEP: Final = 5
"""So many different durations, or failures, do not agree to the nanosecond by chance."""

_SHORTEST: Final = 0.01
"""Durations count as at least this share of the mean, because 0 has no logarithm."""


WHOLE_RUN: Final = np.array([-np.inf]), np.array([np.inf])
"""The starts and ends of one period that has all work."""


class RunningTotals(NamedTuple):
    """Values at sorted `times`, as the `sums` of the first 0, 1, 2, ... of them.

    The total of any period is then the difference of two sums, however long the run is.
    """

    times: np.ndarray
    sums: np.ndarray

    @classmethod
    def of(cls, times: np.ndarray, values: np.ndarray) -> RunningTotals:
        """Add up the values."""
        sums = np.zeros(len(values) + 1)
        values.cumsum(out=sums[1:])
        return cls(times, sums)

    def between(self, starts: np.ndarray, ends: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        """Return the number and the sum of the values in each period."""
        first, last = self.times.searchsorted(starts), self.times.searchsorted(ends)
        return last - first, self.sums[last] - self.sums[first]


class MeasurePair(NamedTuple):
    """A measure in two runs, and the standard deviation that chance gives to its change.

    Each field has one entry for each period; a value is NaN if no work of its run counts there.
    """

    before: np.ndarray
    after: np.ndarray
    noise: np.ndarray

    def is_clear(self, deviations: float | np.ndarray) -> np.ndarray:
        """Return whether the change exceeds so many standard deviations."""
        exceeds: np.ndarray = np.abs(self.after - self.before) > deviations * self.noise + ROUNDING
        return exceeds


@dataclass(frozen=True, eq=False)
class Pair:
    """The same work in two runs.

    Attributes:
        kind: The kind of work.
        group: Its client, queue or protocol; ``None`` for all work of the kind.
        before: Its items in the first run.
        after: Those in the second run.
        horizons: The start and the end of each run.
        part_of: The pair of the whole runs, if this one is a result of `between`.
        unrelated: For journeys, the kind and name of the streams that they reach in neither run.
        thresholds: The smallest changes that count.
        where: The attributes of the work, if it is only that part of its stream.
    """

    kind: Kind
    group: str | None
    before: Items
    after: Items
    horizons: tuple[tuple[float, float], tuple[float, float]]
    part_of: Pair | None = None
    unrelated: frozenset[tuple[str, str]] = frozenset()
    thresholds: Thresholds = USUAL
    where: Selection = ()
    _dispersions: dict[Measure, float] = field(default_factory=dict, init=False, repr=False)

    def __getstate__(self) -> dict[str, Any]:
        """Leave the cached properties out of pickles."""
        return {each.name: getattr(self, each.name) for each in fields(self)}

    @property
    def whole(self) -> Pair:
        """The same work in the whole runs."""
        return self.part_of or self

    @property
    def runs(self) -> tuple[Items, Items]:
        """The items of the first and of the second run."""
        return self.before, self.after

    @cached_property
    def is_pooled(self) -> bool:
        """Whether it combines several streams."""
        return self.group is None and len({*self.before.groups, *self.after.groups}) > 1

    @property
    def shares_streams(self) -> bool:
        """Whether the stream, or any of the pooled streams, exists in both runs."""
        if self.group is not None:
            return all(map(len, self.whole.runs))
        return not {*self.before.groups}.isdisjoint(self.after.groups)

    @property
    def outlier_factor(self) -> float:
        """A p99 has grown by this factor if `TAIL` more of the work counts as outliers."""
        return max(MUCH_SLOWER, 1 + self.thresholds.harm)

    @property
    def is_new(self) -> bool:
        """Whether only the second run has this stream, while both have work of its kind."""
        return self.group is not None and self.group not in self.before.groups

    def of_group(self, group: str) -> Pair:
        """Return one of the pooled streams, in the whole runs."""
        before, after = (run.of_group(group) for run in self.whole.runs)
        return Pair(self.kind, group, before, after, self.horizons, thresholds=self.thresholds)

    def means_by_stream(self, measure: Measure) -> list[dict[str, float]]:
        """Return for each run the level of a measure in each of the pooled streams."""
        if measure not in self._means_by_stream:
            self._means_by_stream[measure] = [self._by_stream(measure, run) for run in self.runs]
        return self._means_by_stream[measure]

    @cached_property
    def _means_by_stream(self) -> dict[Measure, list[dict[str, float]]]:
        return {}

    def _by_stream(self, measure: Measure, run: Items) -> dict[str, float]:
        is_counted, values = self.per_item(measure, run)
        groups = run.group[is_counted]
        counts, sums = np.bincount(groups), np.bincount(groups, values[is_counted])
        return {run.groups[index]: sums[index] / counts[index] for index in np.flatnonzero(counts)}

    @cached_property
    def spell(self) -> float:
        """How many successive items of the calmer run wait alike; 1 if there is no queue."""
        waits = [self.values("wait", run)[1] for run in self.runs]
        calmer = min(filter(len, waits), key=np.mean, default=np.zeros(1))
        if calmer.std() <= ROUNDING:
            return 1.0
        return max(noise.usual_dispersion(calmer) / float(calmer.var(ddof=1)), 1.0)

    @cached_property
    def differs(self) -> bool:
        """Whether any piece differs."""
        return not self.before.equals(self.after)

    @cached_property
    def has_same_arrivals(self) -> bool:
        """Whether work began at the same times in both runs, as it does in an open workload."""
        is_same_period = self.horizons[0] == self.horizons[1]
        return is_same_period and np.array_equal(self.before.start, self.after.start)

    @cached_property
    def swapped(self) -> Pair:
        """The same work as it is seen from the second run."""
        whole = self.part_of and self.part_of.swapped
        horizons = self.horizons[::-1]
        pair = replace(self, before=self.after, after=self.before, horizons=horizons, part_of=whole)
        vars(pair)["_totals"] = self._totals[::-1]  # each takes as much memory as the work itself
        return pair

    def between(self, start: float, end: float) -> Pair:
        """Return the work of a period, which knows nothing of later times but their noise."""
        before, after = self.before.between(start, end), self.after.between(start, end)
        return replace(self, before=before, after=after, part_of=self.whole)

    def begun_in(self, start: float, end: float) -> Pair:
        """Return the work that began in a period, however late it ended."""
        before, after = (run.begun_in(start, end) for run in self.runs)
        return replace(self, before=before, after=after, part_of=self.whole)

    def overall(self, measure: Measure) -> MeasurePair:
        """Return the difference of the whole runs, which may have different lengths."""
        return self.within(measure, *WHOLE_RUN)

    def levels(
        self, measure: Measure, starts: np.ndarray, ends: np.ndarray
    ) -> tuple[np.ndarray, np.ndarray]:
        """Return `before` and `after` of `within`, which cost far less than the noise."""
        _, (before, after) = self._measured(measure, starts, ends)
        return before, after

    def within(self, measure: Measure, starts: np.ndarray, ends: np.ndarray) -> MeasurePair:
        """Return the differences of the work that began in each of several periods."""
        counts, (before, after) = self._measured(measure, starts, ends)
        if measure == "rate":
            return self._of_rates(counts, self._seconds(starts, ends))
        deviation = np.sqrt(self._dispersion(measure) * (1 / np.maximum(counts, 1)).sum(axis=0))
        if measure == "wait":  # waits vary more in busy times, and less in quiet ones
            level = np.fmax(np.minimum(before, after), self._usual_wait)
            deviation *= level / self.whole._usual_wait
        return MeasurePair(before, after, deviation)

    def values(self, measure: Measure, items: Items) -> tuple[np.ndarray, np.ndarray]:
        """Return the starts of the items that a measure counts, and its value for each."""
        counts, values = self.per_item(measure, items)
        if counts.all():
            return items.start, values.astype(float)
        return items.start[counts], values[counts].astype(float)

    def per_item(self, measure: Measure, items: Items) -> tuple[np.ndarray, np.ndarray]:
        """Return for every item whether a measure counts it, and its value."""
        counts = np.ones(len(items), dtype=bool)
        match measure:
            case "errors":
                counts, values = ~items.is_open, items.is_failed
            case "wait":
                counts, values = ~items.is_failed, items.elapsed
            case "latency":
                shortest = _SHORTEST * self.whole._usual_wait
                counts, values = items.is_ok, np.log(np.maximum(items.elapsed, shortest))
            case "tail":
                limit = self.outlier_factor * self.whole._usual_p99
                counts, values = items.is_ok, items.elapsed > limit
            case "unfinished":
                values = items.is_lost
            case "rate":
                values = counts
        return counts, values

    def _measured(
        self, measure: Measure, starts: np.ndarray, ends: np.ndarray
    ) -> tuple[np.ndarray, np.ndarray]:
        """Return the counts and the levels in each period, with a row for each run."""
        # A test asks for the same periods several times: for the size, the noise and the mix.
        latest = self._latest.get(measure)
        if latest is None or latest[0] is not starts or latest[1] is not ends:
            latest = self._latest[measure] = starts, ends, *self._summed(measure, starts, ends)
        return latest[2:]

    @cached_property
    def _latest(self) -> dict[Measure, tuple[np.ndarray, np.ndarray, np.ndarray, np.ndarray]]:
        return {}

    def _summed(
        self, measure: Measure, starts: np.ndarray, ends: np.ndarray
    ) -> tuple[np.ndarray, np.ndarray]:
        sides = []
        for run, known in zip(self.runs, self._totals, strict=True):
            if measure not in known:
                known[measure] = RunningTotals.of(*self.values(measure, run))
            sides.append(known[measure].between(starts, ends))
        counts, sums = np.array(sides, float).swapaxes(0, 1)
        if measure == "rate":
            return counts, counts / self._seconds(starts, ends)
        return counts, sums / np.where(counts, counts, np.nan)

    @cached_property
    def _totals(self) -> tuple[dict[Measure, RunningTotals], ...]:
        """For each run, the totals of the measures that have been needed so far."""
        return {}, {}

    def _seconds(self, starts: np.ndarray, ends: np.ndarray) -> np.ndarray:
        """Return how much of each period lies within each run."""
        seconds = [ends.clip(*horizon) - starts.clip(*horizon) for horizon in self.horizons]
        return np.asarray(np.maximum(seconds, ROUNDING))

    def _of_rates(self, counts: np.ndarray, seconds: np.ndarray) -> MeasurePair:
        before, after = counts / seconds
        # A run may have more work overall because it caught up after a pause. That is no noise.
        own, other = self.whole._dispersions_of_arrivals
        of_busier_run = np.where(counts[0] >= counts[1], own, other)
        dispersion = np.minimum(self._dispersion("rate"), of_busier_run)
        # Different periods may also differ in load, so they get the noise of the higher rate.
        is_same_period = self.horizons[0] == self.horizons[1]
        rate = (before + after) / 2 if is_same_period else np.maximum(before, after)
        of_chance = dispersion * rate / seconds
        of_edges = 1 / 12 / seconds**2  # even regular arrivals are rounded to whole items
        return MeasurePair(before, after, np.sqrt((of_chance + of_edges).sum(axis=0)))

    @cached_property
    def _dispersions_of_arrivals(self) -> list[float]:
        """The dispersion of the number of arrivals in each run."""
        sides = zip(self.runs, self.horizons, strict=True)
        return [noise.dispersion_of_arrivals(run.start, horizon) for run, horizon in sides]

    @cached_property
    def _usual_wait(self) -> float:
        """The mean wait in the calmer run."""
        waits = [self.values("wait", each)[1] for each in (self.before, self.after)]
        return max(min((float(each.mean()) for each in waits if len(each)), default=0), ROUNDING)

    @cached_property
    def _usual_p99(self) -> float:
        """The p99 of the successes in the calmer run."""
        durations = [run.elapsed[run.is_ok] for run in (self.before, self.after) if run.is_ok.any()]
        lower = min((quantiles_of(run, [1 - TAIL])[0] for run in durations), default=0)
        return max(lower, ROUNDING)

    @cached_property
    def _partners(self) -> tuple[np.ndarray, np.ndarray]:
        """The places, in each run, of the items that began at the same times in both."""
        before, after = self.before.start, self.after.start
        # Both are sorted. Of several items with the same start, only the first has a partner.
        own = np.flatnonzero(np.diff(before, prepend=np.nan) != 0)
        other = after.searchsorted(before[own])
        is_shared = np.append(after, np.nan)[other] == before[own]
        return own[is_shared], other[is_shared]

    @cached_property
    def survivors(self) -> Pair:
        """The work without the items whose partners failed in the other run."""
        kept = [np.ones(len(run), dtype=bool) for run in self.runs]
        own, other = self._partners
        kept[0][own], kept[1][other] = ~self.after.is_failed[other], ~self.before.is_failed[own]
        before, after = self.before[kept[0]], self.after[kept[1]]
        return replace(self, before=before, after=after, part_of=self.whole)

    @cached_property
    def changed_starts(self) -> np.ndarray:
        """The start times in the second run, except of items that fared the same in the first."""
        own, other = self._partners
        before, after = self.before[own], self.after[other]
        is_same = np.abs(after.elapsed - before.elapsed) <= ROUNDING
        return np.delete(self.after.start, other[is_same & (after.is_failed == before.is_failed)])

    @cached_property
    def moves_one_way(self) -> bool:
        """Whether the same items began, and all that changed became slower, or all faster.

        Other draws would have made about as many of them slower as faster.
        """
        before, after = self.before[self._partners[0]], self.after[self._partners[1]]
        if len(before) <= max(len(self.before), len(self.after)) / 2:
            return False
        changes = (after.elapsed - before.elapsed)[before.is_ok & after.is_ok]
        fewer, more = sorted([np.sum(changes > ROUNDING), np.sum(changes < -ROUNDING)])
        return bool(fewer == 0 and more >= BATCHES)

    def _dispersion(self, measure: Measure) -> float:
        if measure not in self._dispersions:
            if self._is_in_step(measure):
                found = 0.0
            elif self.part_of is not None:
                found = self.part_of._dispersion(measure)
            else:
                found = self._dispersion_of_calmer_run(measure)
            self._dispersions[measure] = found
        return self._dispersions[measure]

    @cached_property
    def _common_ending(self) -> Items:
        return self.after[len(self.after) - self.before.common_ending(self.after) :]

    def _is_in_step(self, measure: Measure) -> bool:
        common = self._common_ending
        both_fail = self.whole.before.failures and self.whole.after.failures
        if measure == "errors" and both_fail:  # equal successes say nothing of these draws
            return bool(common.is_failed.sum() >= _IN_STEP)
        if measure in DELAYS and self.whole.moves_one_way:
            return True
        # Open work, timeouts and fixed durations agree whatever is drawn.
        return len(np.unique(common.elapsed[common.is_ok])) >= _IN_STEP

    def _dispersion_of_calmer_run(self, measure: Measure) -> float:
        sides = self.before, self.after
        if measure == "rate":  # the calmer run is the one in which more work began
            return max(zip(map(len, sides), self._dispersions_of_arrivals, strict=True))[1]
        if measure == "errors":
            return self._dispersion_of_failures()
        if measure == "tail":  # the calmer run may have no such outliers, but it has a p99
            slowest = [run.elapsed[run.is_ok] > self._usual_p99 for run in sides if run.is_ok.any()]
            return noise.dispersion(min(slowest, key=np.mean)) if slowest else 0.0
        (starts, before), (other_starts, after) = (self.values(measure, each) for each in sides)
        runs = [
            (float(values.mean()), noise.usual_dispersion(values))
            for values in (before, after)
            if len(values)
        ]
        mean, found = min(runs, default=(0.0, 0.0))
        if measure == "unfinished":  # unlike a failure, overdue work is no matter of luck
            return mean * (1 - mean)
        return min(found, _paired_dispersion(starts, before, other_starts, after))

    def _dispersion_of_failures(self) -> float:
        """Return the dispersion of those failures of the calmer run that the other one lacks."""
        own, other = self._partners
        is_shared = self.before.is_failed[own] & self.after.is_failed[other]
        runs = []
        for items, shared in ((self.before, own[is_shared]), (self.after, other[is_shared])):
            has_ended = ~items.is_open
            fails_alone = items.is_failed.copy()
            fails_alone[shared] = False
            if has_ended.any():
                share = float(items.is_failed[has_ended].mean())
                runs.append((share, noise.dispersion_of_failures(fails_alone[has_ended])))
        return min(runs, default=(0.0, 0.0))[1]


def compare(before: Ledger, after: Ledger, thresholds: Thresholds = USUAL) -> list[Pair]:
    """Pair each kind of work in two runs, and each client, queue or protocol of either run.

    A small client can suffer without a trace in the figures of all requests.
    """
    pairs, horizons = [], (before.horizon, after.horizon)
    for name, kind in (before.kinds | after.kinds).items():
        nothing = (before.items | after.items)[name][:0]
        first, second = before.items.get(name, nothing), after.items.get(name, nothing)
        pairs.append(whole := Pair(kind, None, first, second, horizons, thresholds=thresholds))
        groups = sorted({*first.groups, *second.groups})
        if 1 < len(groups) <= MOST_GROUPS:
            pairs += map(whole.of_group, groups)
    return pairs


def _paired_dispersion(
    starts: np.ndarray, values: np.ndarray, other_starts: np.ndarray, others: np.ndarray
) -> float:
    """Return the dispersion without what two runs share, such as a daily cycle or an outage.

    It is infinite unless most of their work began at the same times.
    """
    _, own, other = np.intersect1d(starts, other_starts, return_indices=True)
    changes = values[own] - others[other]
    changes = changes[np.abs(changes) > ROUNDING]  # equal work would dilute the noise of the rest
    is_paired = len(own) > max(len(starts), len(other_starts)) / 2 and len(changes) >= BATCHES
    return noise.dispersion(changes) / 2 if is_paired else np.inf

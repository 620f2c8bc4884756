"""Decides which metrics of a set of streams changed, using one or more seeds per stream."""

from __future__ import annotations

from functools import partial
from itertools import chain
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np

from foundation_lab.analytics.analyses.trends.change import (
    OUTLIER,
    Span,
    TrendChange,
    WindowMeans,
    change_of,
)
from foundation_lab.analytics.analyses.trends.episodes import unfitted, with_own_heights
from foundation_lab.analytics.analyses.trends.fitting import (
    CLEAR,
    FEWEST_WINDOWS,
    fit_shape,
    mean_of_seeds,
)
from foundation_lab.analytics.analyses.trends.history import ERROR_RATE, Topic, TrendHistory, pooled
from foundation_lab.analytics.analyses.trends.templates import Shape
from foundation_lab.analytics.stats.decision import (
    Conclusion,
    is_large_change,
    is_large_change_of_share,
)
from foundation_lab.analytics.stats.excursions import OF_LOGARITHMS
from foundation_lab.analytics.stats.short_arrays import quantiles_of
from foundation_lab.analytics.streams.backlog import Backlog
from foundation_lab.analytics.streams.significance import TAIL_LEAD, change_size, mean_effect
from foundation_lab.analytics.streams.unfinished import Unfinished
from foundation_lab.analytics.toolkit import SHARE
from foundation_lab.recording.aggregates import intervals
from foundation_lab.recording.work.kinds import DURATIONS
from foundation_lab.stream_metrics.metrics import QUANTILES

if TYPE_CHECKING:
    from collections.abc import Collection, Sequence

    from foundation_lab.analytics.analyses.trends.staircase import Staircase
    from foundation_lab.analytics.stats.floats import Numbers


_SUSPECT: Final = 0.4
"""The corrected p-value below which a large, lasting change is reported as undecided."""

_FALSE_ALARMS: Final = 0.02
"""An upper bound on the fraction of healthy seeds that individually show a clear change."""

_FEWEST_FAILURES: Final = 10
"""The minimum number of failures for a window to count as an outlier."""

_WIDER_TAIL: Final = 1.2
"""A percentile's rise must also show in one with this much more work beyond it, as p40 for p50."""


class PeriodValue(NamedTuple):
    """A period, and the value of a metric in it."""

    start: float
    end: float
    value: float


class TrendFinding(NamedTuple):
    """The trend in one metric of a stream or series.

    Attributes:
        group: The index of the stream among those examined.
        seeds: The stream's history in each seed.
        metric: The metric's name.
        windows: The metric over time, averaged across seeds.
        change: The shape and size of the change.
        p_value: The uncorrected p-value, or ``None`` if too few windows have data.
        affected: The number of seeds that show the change if no single fit suits all, otherwise 0.
        outcome: The verdict, corrected for the number of metrics and streams tested.
        has_backlog: Whether finished work shows no change, although the backlog is growing.
    """

    group: int
    seeds: Sequence[TrendHistory]
    metric: str
    windows: WindowMeans
    change: TrendChange
    p_value: float | None
    affected: int = 0
    outcome: Conclusion = Conclusion.UNDECIDED
    has_backlog: bool = False

    @property
    def topic(self) -> Topic:
        """The stream or series."""
        return self.seeds[0].topic

    @property
    def unit(self) -> str:
        """The unit of the metric."""
        return SHARE if self.metric == ERROR_RATE else self.topic.unit

    @property
    def size(self) -> float:
        """The size of the change, for ranking."""
        return abs(change_size(self.metric, self.change.baseline, self.change.value))

    @property
    def is_gain(self) -> bool:
        """Whether a latency or an error rate fell. Other quantities have no good direction."""
        is_lower = self.change.value < self.change.baseline and not self.has_backlog
        return is_lower and self.topic.quantity in DURATIONS

    @property
    def staircase(self) -> Staircase | None:
        """The steps that describe a series better than its shape. Each seed would have its own."""
        return self.seeds[0].staircase if len(self.seeds) == 1 else None

    @property
    def fitted(self) -> Numbers | None:
        """The fitted value in each window, if a shape was found."""
        is_shown = self.outcome is Conclusion.FOUND and not self.affected
        return self.levels if is_shown else None

    @property
    def levels(self) -> Numbers:
        """The shape in each window, scaled to the measured values unless it is gradual."""
        change, times = self.change, self.windows.middles
        if self.staircase:
            return np.asarray(np.interp(times, self.staircase.times, self.staircase.levels))
        if change.fit is None or (change.slope is None and change.peaks <= 1):
            after = change.baseline if change.peaks else np.nan
            during = np.where(times < change.end, change.value, after)
            return np.where(times < change.start, change.baseline, during)
        is_known = np.isfinite(change.fit.levels)
        levels = change.fit.levels[is_known]
        if change.peaks:
            measured = sorted([change.baseline, change.value])
            levels = np.interp(levels, [levels.min(), levels.max()], measured)
        levels = np.asarray(np.interp(times, times[is_known], levels, np.nan, np.nan))
        if change.peaks:
            return with_own_heights(levels, self.windows.values, change.baseline)
        return levels

    @property
    def episodes(self) -> list[PeriodValue]:
        """The further rises that the fitted line leaves out, highest first."""
        if (levels := self.fitted) is None:
            return []
        values, edges = self.windows.values, self.windows.edges
        is_far_above = np.array(
            [
                value > level and _is_large(self.metric, level, value, self.seeds)
                for level, value in zip(levels.tolist(), values.tolist(), strict=True)
            ]
        )
        signals, found = [seed.tracks[self.metric].signal for seed in self.seeds], []
        for first, last in unfitted(levels, values, is_far_above, signals[0]):
            value = pooled(self.seeds, self.metric, (first, last))
            count = sum(signal.counts[0, first:last].sum() for signal in signals)
            is_rare = self.metric == ERROR_RATE and value * count < _FEWEST_FAILURES
            is_rise = self._is_rise(np.nanmin(levels[first:last]), value, slice(first, last))
            if is_rise and not is_rare and self.outlier not in range(first, last):
                found.append(PeriodValue(edges[first], edges[last], value))
        return sorted(found, key=lambda episode: -episode.value)

    def _is_rise(self, level: float, value: float, windows: slice) -> bool:
        """Return whether some windows are above a fitted level, and not just by a few ranks.

        If about half of the requests are cache hits, the median flickers between 0 and the fastest
        misses. That is a huge ratio, but unlike in an incident, p40 stays where it was.
        """
        if self.metric not in QUANTILES:
            return value > level
        sketches = [sketch for seed in self.seeds for sketch in seed.sketches[windows]]
        lower = 1 - _WIDER_TAIL * (1 - QUANTILES[self.metric])
        return min(value, intervals.pooled_quantile(sketches, lower)) > level

    @property
    def outlier(self) -> int | None:
        """The index of the highest window, if it lies far above a flat or gradual shape."""
        values, fit = self.windows.values, self.change.fit
        if self.p_value is None or self.change.shape in {Shape.STEP, Shape.TEMPORARY}:
            return None
        place, known = int(np.nanargmax(values)), values[~np.isnan(values)]
        usual = np.nanmax(fit.levels) if fit else quantiles_of(np.abs(known), [0.9])[0]
        count = sum(seed.tracks[self.metric].signal.counts[0, place] for seed in self.seeds)
        if self.metric == ERROR_RATE and values[place] * count < _FEWEST_FAILURES:
            return None
        return place if values[place] > OUTLIER * abs(usual) else None

    @property
    def peaks_during_fault(self) -> bool:
        """Whether the window of the `outlier` overlaps an injected fault."""
        faults = chain(*(seed.tracks[self.metric].signal.faults for seed in self.seeds))
        place = self.outlier
        return place is not None and any(start < place + 1 and place < end for start, end in faults)

    @property
    def lingers(self) -> bool:
        """Whether the last tenth of the run is still far from the baseline after a single peak."""
        change, values = self.change, self.windows.values
        if change.peaks != 1 or self.affected or self.staircase:
            return False
        return all(
            (value > change.baseline) == (change.value > change.baseline)
            and _is_large(self.metric, change.baseline, value, self.seeds)
            for value in values[np.isfinite(values)][-len(values) // 10 :]
        )

    def band(self, confidence: float) -> tuple[Numbers, Numbers]:
        """Return the confidence interval of each window's mean across seeds."""
        values = np.array([seed.tracks[self.metric].windows.values for seed in self.seeds])
        ends = np.array([mean_effect(window, confidence)[1:3] for window in values.T], dtype=float)
        lowest = -np.inf if np.any(values < 0) else 0
        low, high = ends.clip(lowest, 1 if self.metric == ERROR_RATE else np.inf).T
        return low, high


class Trends(NamedTuple):
    """The findings for a set of streams.

    Attributes:
        rows: For each stream, the latency metric that changed most, plus the error rate if it
            changed. The largest change comes first, and streams with too little data come last.
        outliers: The metrics with a `TrendFinding.outlier` that no row explains.
        echoes: The rises in flat streams during an incident that another stream shows.
    """

    rows: list[TrendFinding]
    outliers: list[TrendFinding]
    echoes: Sequence[TrendFinding] = ()

    @property
    def outcome(self) -> Conclusion:
        """The outcome of the first row."""
        return self.rows[0].outcome if self.rows else Conclusion.UNDECIDED

    @property
    def lead(self) -> TrendFinding:
        """The row for the headline: the first, unless it is a gain and harm is just as certain."""
        alike = (row for row in self.rows if row.outcome is self.outcome)
        return next((row for row in alike if not row.is_gain), self.rows[0])

    def led_by(self, groups: Collection[int]) -> Trends:
        """Return the findings with some groups first, among those that have the same outcome."""
        rows = sorted(self.rows, key=lambda found: (*_rank(found)[:2], found.group not in groups))
        return self._replace(rows=rows)


def find_trends(groups: Sequence[Sequence[TrendHistory]], confidence: float = 0.95) -> Trends:
    """Find the trends in a set of streams. Each group has the independent seeds of one stream."""
    tested = [
        [_tested(group, seeds, metric, confidence) for metric in seeds[0].tracks]
        for group, seeds in enumerate(groups)
    ]
    p_values = [found.p_value for found in chain(*tested)]
    marks, tests = iter(intervals.holm(p_values, confidence)), len(p_values) - p_values.count(None)
    rows, outliers, dismissed = [], [], []
    for own in tested:
        judged = [_judged(found, tests, is_significant=bool(next(marks))) for found in own]
        errors = [found for found in judged if found.metric == ERROR_RATE]
        latency = _moved_most([found for found in judged if found.metric != ERROR_RATE])
        changed = [found for found in errors if found.change.shape is not Shape.FLAT]
        rows += [_with_backlog(latency, has_error_trend=bool(changed)), *changed]
        outliers += [found for found in (*errors, latency) if found.outlier is not None]
        if latency.outcome is Conclusion.NOT_FOUND:
            dismissed += [
                found
                for found in own
                if found.metric != ERROR_RATE and _has_peak(found, confidence)
            ][:1]
    outliers.sort(key=lambda found: found.metric != ERROR_RATE)
    incidents = [
        row for row in rows if row.outcome is Conclusion.FOUND and _has_peak(row, confidence)
    ]
    echoes = [found for found in dismissed if any(_coincide(found, row) for row in incidents)]
    return Trends(sorted(rows, key=_rank), outliers, echoes)


def _has_peak(found: TrendFinding, confidence: float) -> bool:
    """Return whether a metric has one large, temporary rise that is significant on its own."""
    change = found.change
    is_significant = found.p_value is not None and found.p_value < 1 - confidence
    has_risen = is_significant and change.peaks == 1 and change.value > change.baseline
    return has_risen and _is_large(found.metric, change.baseline, change.value, found.seeds)


def _coincide(first: TrendFinding, second: TrendFinding) -> bool:
    """Return whether two peaks overlap for most of their time.

    A busy queue has peaks by chance, but seldom just when another stream has a significant one.
    """
    changes = first.change, second.change
    shared = min(each.end for each in changes) - max(each.start for each in changes)
    longer = max(each.end - each.start for each in changes)
    return first.topic.variant == second.topic.variant and 2 * shared > longer


def _tested(
    group: int, seeds: Sequence[TrendHistory], metric: str, confidence: float
) -> TrendFinding:
    tracks = [seed.tracks[metric] for seed in seeds]
    windows = WindowMeans(*map(_mean, zip(*(track.windows for track in tracks), strict=True)))
    signal = tracks[0].signal._replace(
        values=np.vstack([track.signal.values for track in tracks]),
        halves=np.vstack([track.signal.halves for track in tracks]),
        counts=np.vstack([track.signal.counts for track in tracks]),
        faults=frozenset.intersection(*(track.signal.faults for track in tracks)),
    )
    found = partial(TrendFinding, group, seeds, metric, windows)
    has_enough = np.isfinite(signal.values).sum(axis=1).max() >= FEWEST_WINDOWS
    if len(seeds) == 1:
        return found(tracks[0].change, tracks[0].change.p_value if has_enough else None)

    fit = fit_shape(signal.without(np.isnan(windows.values + windows.times)))
    common = change_of(fit, windows, partial(_pooled_in, seeds, metric))
    p_value = common.p_value
    if fit and abs(np.sign(fit.effects).sum()) < len(fit.effects):  # the seeds disagree
        p_value = max(p_value, mean_effect(fit.effects, confidence).p_value or 0)
    # The mean of steps at different times would look gradual.
    alike = _most_common([track.change for track in tracks])
    if alike and _are_unrelated(alike, common):
        typical = sorted(alike, key=lambda change: change.start)[len(alike) // 2]
        chance = _chance_of(len(alike), len(seeds))
        if chance <= max(p_value, CLEAR):
            return found(typical, chance, len(alike))
    return found(common, p_value if has_enough else None)


def _pooled_in(seeds: Sequence[TrendHistory], metric: str, spans: Sequence[Span]) -> list[float]:
    return [pooled(seeds, metric, span) for span in spans]


def _mean(rows: Sequence[Numbers]) -> Numbers:
    return mean_of_seeds(np.array(rows))


def _most_common(changes: Sequence[TrendChange]) -> list[TrendChange]:
    """Return the largest set of clear changes that agree in shape and majority direction."""
    clear = [change for change in changes if change.p_value < CLEAR]
    sign = np.sign(sum(np.sign(change.value - change.baseline) for change in clear))
    clear = [change for change in clear if np.sign(change.value - change.baseline) == sign]
    return max(([change for change in clear if change.shape is shape] for shape in Shape), key=len)


def _are_unrelated(changes: Sequence[TrendChange], common: TrendChange) -> bool:
    """Return whether separate per-seed fits explain far more than one common fit."""
    own = sum(change.fit.score for change in changes if change.fit)
    return common.fit is None or own > 1.5 * common.fit.score


def _chance_of(affected: int, seeds: int) -> float:
    """Return the probability that `affected` or more healthy seeds show a clear change."""
    from scipy.special import bdtrc  # noqa: PLC0415 - scipy is slow to import

    return float(bdtrc(affected - 1, seeds, _FALSE_ALARMS))


def _judged(found: TrendFinding, tests: int, *, is_significant: bool) -> TrendFinding:
    if found.p_value is None:
        return found
    if found.staircase:  # it has passed a stricter test, even if no single shape fits
        return found._replace(outcome=Conclusion.FOUND)
    change = found.change
    is_latency_peak = change.peaks == 1 and found.topic.quantity and found.metric != ERROR_RATE
    if is_latency_peak and found.size < OF_LOGARITHMS.huge_rise:
        is_significant &= change.p_value * tests < CLEAR  # a busy queue has such peaks by chance
    is_suspect = change.shape is not Shape.TEMPORARY and change.p_value * tests < _SUSPECT
    is_large = is_suspect and _is_large(found.metric, change.baseline, change.value, found.seeds)
    outcome = Conclusion.of(is_significant=is_significant, is_large=is_large)
    return _by_ending(found) if outcome is Conclusion.NOT_FOUND else found._replace(outcome=outcome)


def _by_ending(found: TrendFinding) -> TrendFinding:
    """Classify a metric with no significant shape as flat, unless most seeds end degraded."""
    seeds, metric = found.seeds, found.metric
    endings = [ending for seed in seeds if (ending := _large_ending(seed, metric))]
    if 2 * len(endings) > len(seeds):
        typical = sorted(endings, key=lambda ending: ending.value)[len(endings) // 2]
        affected = len(endings) if len(seeds) > 1 else 0
        return found._replace(change=typical, affected=affected, outcome=Conclusion.UNDECIDED)
    flat = change_of(None, found.windows, partial(_pooled_in, seeds, metric))
    may_hide_rise = 2 * sum(seed.backlog is not Backlog.NONE for seed in seeds) > len(seeds)
    outcome = Conclusion.UNDECIDED if may_hide_rise else Conclusion.NOT_FOUND
    return found._replace(change=flat, affected=0, outcome=outcome)


def _with_backlog(latency: TrendFinding, *, has_error_trend: bool) -> TrendFinding:
    """Withhold the verdict "flat" if the work that would show a rise is still in a backlog."""
    unfinished = Unfinished.pooled([seed.unfinished for seed in latency.seeds])
    has_shape = latency.p_value is not None and latency.change.shape is not Shape.FLAT
    is_reported = has_shape or (has_error_trend and unfinished.is_mostly_stuck)
    if is_reported or not unfinished.is_growing:
        return latency
    return latency._replace(outcome=Conclusion.UNDECIDED, has_backlog=True)


def _large_ending(seed: TrendHistory, metric: str) -> TrendChange | None:
    track = seed.tracks[metric]
    if (ending := track.ending) is None or not (metric == ERROR_RATE or seed.wait_scale):
        return ending
    if not _is_large(metric, ending.baseline, ending.value, [seed]):
        return None
    failures = ending.value * track.signal.counts[0, track.windows.middles > ending.start].sum()
    return ending if metric != ERROR_RATE or failures >= _FEWEST_FAILURES else None


def _is_large(metric: str, before: float, after: float, seeds: Sequence[TrendHistory]) -> bool:
    if metric == ERROR_RATE:
        return is_large_change_of_share(before, after)
    scale = max(seed.wait_scale for seed in seeds)
    has_ratio = before * after >= 0  # it needs equal signs
    return has_ratio and is_large_change(before + scale, after + scale)


def _moved_most(latencies: Sequence[TrendFinding]) -> TrendFinding:
    typical, first = latencies[0], min(latencies, key=_rank)
    is_alike = typical.outcome is first.outcome and first.size < typical.size + TAIL_LEAD
    return typical if is_alike else first


def _rank(found: TrendFinding) -> tuple[bool, int, float]:
    is_untested = found.p_value is None and not found.has_backlog
    return is_untested, list(Conclusion).index(found.outcome), -found.size

"""The `Anomaly` record, and the choice of the metric by which an anomaly is reported."""

from __future__ import annotations

import math
from dataclasses import replace
from statistics import fmean
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np

from foundation_lab.analytics.stats.decision import (
    Conclusion,
    is_large_change,
    is_large_change_of_share,
)
from foundation_lab.analytics.streams.significance import TAIL_LEAD, change_size
from foundation_lab.analytics.toolkit import Metrics, OpenFigure, Replicate, Study
from foundation_lab.stream_metrics.metrics import KEY_LATENCIES, KEY_TAILS
from foundation_lab.stream_metrics.open_figures import bounds_of, measure_for_search
from foundation_lab.stream_metrics.periods import windows_between

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.analyses.anomalies.profiles import Profile
    from foundation_lab.analytics.stats.floats import Numbers

Interval = tuple[float, float]

ERROR_RATE: Final = "error_rate"
THROUGHPUT: Final = "throughput"
RISE: Final = "rise"
DROP: Final = "drop"
"""The kinds of anomalies. The last two concern latency, or the values of a series."""

_BRIEF: Final = 0.1
"""A chance backlog that doubles the usual wait seldom holds this share of a run's work."""

_PLOTTED: Final = (ERROR_RATE, THROUGHPUT, *KEY_LATENCIES)


class Anomaly(NamedTuple):
    """An interval in which one subject departed from its baseline.

    Attributes:
        kind: What was tested.
        start: The start of the interval, or NaN if it varies between seeds.
        end: The end of the interval (exclusive).
        inside: The metrics for the interval, in each seed that shows the anomaly.
        outside: The metrics for the time outside anomalies, in the same seeds.
        outcome: Whether the anomaly is significant, merely large, or explained by chance.
        is_of_series: Whether the values are samples of a series, whose tail is not meaningful.
        seed: A seed that shows the anomaly, if known.
        may_be_backlog: Whether the run shows no cause other than ordinary queueing.
        may_be_chance: Whether it is an outlier of a kind that healthy series also have at times.
        is_silence: Whether work stopped arriving, rather than finishing.
        wait_scale: What to add to pure waits before taking their ratio; 0 for other values.
    """

    kind: str
    start: float
    end: float
    inside: Sequence[Metrics]
    outside: Sequence[Metrics]
    outcome: Conclusion = Conclusion.FOUND
    is_of_series: bool = False
    seed: int | None = None
    may_be_backlog: bool = False
    may_be_chance: bool = False
    is_silence: bool = False
    wait_scale: float = 0.0

    @property
    def metric(self) -> str:
        """The metric that changed most.

        This is the mean if both percentiles miss most of the change, for example when cache misses
        double.
        """
        if self.kind in {ERROR_RATE, THROUGHPUT}:
            return self.kind
        best = "p50"
        for tail in () if self.is_of_series else KEY_TAILS:
            if self._size_of(tail) >= self._size_of(best) + TAIL_LEAD:
                best = tail
        return "mean" if self._size_of("mean") > 2 * self._size_of(best) else best

    @property
    def levels(self) -> tuple[float, float]:
        """The baseline and the value of `metric`."""
        return self._levels_of(self.metric)

    @property
    def size(self) -> float:
        """The `change_size` of `metric`, positive in the direction implied by `kind`."""
        return self._size_of(self.metric)

    @property
    def is_large(self) -> bool:
        """Whether it is large enough to report without being statistically significant."""
        if self.kind == ERROR_RATE:
            return is_large_change_of_share(*self.levels)
        # If half of the work does not wait at all, chance alone multiplies the median wait. So the
        # tail decides for a backlog whose median stays below the usual mean, and for a brief one
        # of pure waits.
        is_low = self.metric == "p50" and self.levels[1] < mean_of(self.outside, "mean")
        inside, outside = (mean_of(each, "count") for each in (self.inside, self.outside))
        is_brief_wait = self.wait_scale > 0 and inside < _BRIEF * (inside + outside)
        is_by_tail = self.may_be_backlog and (is_low or is_brief_wait)
        baseline, value = self._levels_of("p99" if is_by_tail else self.metric)
        return is_large_change(baseline + self.wait_scale, value + self.wait_scale)

    @property
    def has_cause(self) -> bool:
        """Whether its own run shows that it is more than a backlog or a wandering level."""
        if self.is_of_series:
            return self.outcome is Conclusion.FOUND
        return not self.may_be_backlog

    @property
    def extra_failures(self) -> float:
        """The number of failures per run in excess of the baseline."""
        baseline, value = self._levels_of(ERROR_RATE)
        return (value - baseline) * mean_of(self.inside, "count")

    def overlaps(self, other: Anomaly) -> bool:
        """Return whether `other` is of the same kind and may overlap in time."""
        return self.kind == other.kind and not (self.end <= other.start or other.end <= self.start)

    def _levels_of(self, metric: str) -> tuple[float, float]:
        return mean_of(self.outside, metric), mean_of(self.inside, metric)

    def _size_of(self, metric: str) -> float:
        size = change_size(metric, *self._levels_of(metric))
        return -size if self.kind in {DROP, THROUGHPUT} else size


class PlotWindows(NamedTuple):
    """The window edges for a plot, and the value of each metric in those windows."""

    edges: Numbers
    metrics: dict[str, Numbers]

    @classmethod
    def of(cls, run: Replicate, anomalies: Sequence[Anomaly], windows: int) -> PlotWindows:
        """Align the windows with the anomalies, so that a short one is not averaged away."""
        horizon = period_of(run)
        regular, step = np.linspace(*horizon, windows + 1, retstep=True)
        fixed = np.array([horizon, *((each.start, each.end) for each in anomalies)]).ravel()
        is_apart = np.abs(regular[:, None] - fixed).min(axis=1) > step / 2
        edges = np.union1d(regular[is_apart], fixed) if step else np.array(horizon)
        rows = measure_for_search(Study([run]), periods=windows_between(edges), metrics=_PLOTTED)
        return cls(edges, {name: np.array([row.values[name] for row in rows]) for name in _PLOTTED})

    def is_one_overload(self, burst: Anomaly, main: Anomaly) -> bool:
        """Return whether two periods of failures come from a queue that stays near its limit.

        The median latency is then near its peak and far above its usual level, both between the
        periods and during the main one. As an overload may last long, the lower quartile is usual.
        A long slowdown looks the same, except that failures pause for longer than the burst lasts.
        """
        gap = min(burst.end, main.end), max(burst.start, main.start)
        latencies = self._values("p50", *gap), self._values("p50", main.start, main.end)
        if not all(map(len, latencies)):
            return False
        level = min(float(np.median(each)) for each in latencies)
        usual, peak = np.nanquantile(self.metrics["p50"], [0.25, 1]).tolist()
        is_near_limit = is_large_change(usual, level) and not is_large_change(level, peak)
        baseline = main.levels[0]
        worst = float(self._values("error_rate", *gap).max(initial=baseline))
        is_pause_brief = gap[1] - gap[0] < burst.end - burst.start
        return is_near_limit and (is_pause_brief or is_large_change_of_share(baseline, worst))

    def _values(self, metric: str, start: float, end: float) -> Numbers:
        """Return the known values of a metric in the windows that overlap a period."""
        values = self.metrics[metric][(start < self.edges[1:]) & (self.edges[:-1] < end)]
        return values[~np.isnan(values)]


class Findings(NamedTuple):
    """The findings for one subject in one run.

    Attributes:
        anomalies: All anomalies, whatever their outcome.
        baseline: The metrics outside the anomalies.
        is_testable: Whether there are enough values to establish a baseline.
        drift: The log of the factor by which the values changed gradually.
        timeline: The metrics over time.
        profile: The input to the test across seeds.
        seed: The seed of the run, if it was simulated.
        wait_scale: See `Anomaly`.
    """

    anomalies: Sequence[Anomaly]
    baseline: Metrics
    is_testable: bool
    drift: float
    timeline: PlotWindows
    profile: Profile
    seed: int | None = None
    wait_scale: float = 0.0


def mean_of(seeds: Sequence[Metrics], metric: str) -> float:
    """Return the mean of a metric over the seeds in which it is defined."""
    known = [value for seed in seeds if not math.isnan(value := getattr(seed, metric))]
    if any(isinstance(value, OpenFigure) for value in known):
        lows, highs = zip(*map(bounds_of, known), strict=True)
        return OpenFigure.between(fmean(lows), fmean(highs), fmean(known))
    return fmean(known) if known else math.nan


def period_of(run: Replicate) -> Interval:
    """Return the selected part of a run."""
    return max(run.horizon[0], run.selected[0]), min(run.horizon[1], run.selected[1])


def measure_inside(run: Replicate, start: float, end: float) -> Metrics:
    """Return the metrics of a run in an interval."""
    return measure_for_search(Study([run]), periods=[(start, end)])[0]


def measure_outside(run: Replicate, intervals: Sequence[Interval]) -> Metrics:
    """Return the metrics of a run outside all of the `intervals`."""
    gaps, (reached, last) = [], period_of(run)
    for start, end in sorted(intervals):
        gaps.append((reached, max(start, reached)))
        reached = max(reached, end)
    gaps.append((reached, max(last, reached)))
    return measure_for_search(Study([replace(run, selected=gap) for gap in gaps]))[0]


def strictness(subjects: int) -> float:
    """Return a threshold factor for many subjects, whose extremes grow logarithmically."""
    return 1 + math.log10(max(subjects, 1))

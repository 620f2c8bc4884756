"""Finds the anomalies of one subject across seeds, for a sweep or for `seeds=`.

Candidate intervals come from the single runs, whose timing is finer than a window, and from the
mean of the seeds' profiles, in which more seeds reveal smaller anomalies. The `rotation` test
decides whether they are more than chance. It is blind to incidents at random times, so those must
be clear in the single runs, and are counted.
"""

from __future__ import annotations

import math
from statistics import median
from typing import TYPE_CHECKING, Final

import numpy as np

from foundation_lab.analytics.analyses.anomalies import rotation
from foundation_lab.analytics.analyses.anomalies.coincidences import (
    NEARLY_ALL,
    SOME,
    FindingSpan,
    coinciding,
)
from foundation_lab.analytics.analyses.anomalies.findings import (
    DROP,
    ERROR_RATE,
    RISE,
    Anomaly,
    Findings,
    measure_inside,
    measure_outside,
)
from foundation_lab.analytics.analyses.anomalies.profiles import WINDOWS, aligned
from foundation_lab.analytics.analyses.anomalies.series_anomalies import WARM_UP
from foundation_lab.analytics.stats.decision import Conclusion
from foundation_lab.analytics.stats.excursions import (
    LASTING,
    OF_LOGARITHMS,
    USUAL_SHARE,
    find_candidates,
    fit_drift,
)
from foundation_lab.analytics.stats.segmentation import best_division
from foundation_lab.analytics.streams.significance import mean_effect
from foundation_lab.recording.aggregates.intervals import LEAST_RUNS

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.analytics.stats.floats import Numbers
    from foundation_lab.analytics.toolkit import Replicate

_LEVEL: Final = 0.05

_LEAST_CHANGE: Final = math.log(1.1)
_LEAST_SHARE: Final = 0.005

_SIGNALS: Final = {
    "error_rate": (ERROR_RATE, _LEAST_SHARE),
    "p50": (RISE, _LEAST_CHANGE),
    "p99": (RISE, _LEAST_SHARE),
    RISE: (RISE, _LEAST_CHANGE),
    DROP: (DROP, _LEAST_CHANGE),
}
"""For each signal in a profile, the kind of anomaly that it indicates and its minimum rise."""


def across_seeds(seeds: Sequence[Findings], subjects: int) -> list[Anomaly]:
    """Return one subject's anomalies. Those seen in too few seeds have the outcome "not found"."""
    if len(seeds) == 1:
        return list(seeds[0].anomalies)
    length = median(float(np.ptp(seed.profile.edges)) for seed in seeds)
    shared, scattered = _of_single_runs(seeds, length, subjects)
    dated = [
        each
        for each in shared
        if each.outcome is Conclusion.FOUND and len(each.inside) >= NEARLY_ALL * len(seeds)
    ]
    tested = _tested(seeds, subjects)
    significant = [each for each in tested if each.outcome is Conclusion.FOUND]
    anomalies = [*dated, *(each for each in significant if not _is_covered(each, dated, length))]
    for weaker in (shared, tested):
        anomalies += [each for each in weaker if not any(map(each.overlaps, anomalies))]
    for spans in scattered:
        rest = [span for span in spans if not any(map(span.row.overlaps, anomalies))]
        rest = [span for span in rest if not span.row.may_be_chance]
        # Every seed of a busy queue has backlogs, so they count only beside clear incidents.
        if not _are_mostly_clear(rest):
            rest = [span for span in rest if _is_clear(span) or span.row.has_cause]
        if any(map(_is_clear, rest)) or len({span.seed for span in rest}) >= LEAST_RUNS:
            counted = _at_random_times(rest, len(seeds), length)
            is_largest = all(
                counted.size > each.size + math.log(2)
                for each in filter(counted.overlaps, anomalies)
            )
            anomalies += [counted] if is_largest or counted.outcome is Conclusion.FOUND else []
    return anomalies


def decided_by_seeds(
    own: Findings, others: Sequence[Findings], run: Replicate, subjects: int
) -> Findings:
    """Return one run's findings as other seeds decide them. All values come from its own `run`."""
    if 1 + len(others) < rotation.FEWEST_SEEDS:
        return own
    common = across_seeds([own, *others], subjects)
    common = [each for each in common if each.outcome is not Conclusion.NOT_FOUND]
    judged = [each._replace(outcome=_outcome_among(common, each, own)) for each in own.anomalies]
    kept = [each for each in judged if each.outcome is not Conclusion.NOT_FOUND]
    dismissed = [each for each in judged if each.outcome is Conclusion.NOT_FOUND]

    horizon = float(own.profile.edges[0]), float(own.profile.edges[-1])
    warm_up = horizon[0] + WARM_UP * (horizon[1] - horizon[0])  # every seed starts cold
    missed = [
        each._replace(inside=[measure_inside(run, each.start, each.end)], outside=[own.baseline])
        for each in common
        if each.start < horizon[1] and each.end > warm_up  # random times are NaN
        if each.outcome is Conclusion.FOUND and not any(map(each.overlaps, kept))
    ]
    kept += [each for each in missed if each.size > 0]
    baseline = measure_outside(run, [(each.start, each.end) for each in kept])
    anomalies = [*(each._replace(outside=[baseline]) for each in kept), *dismissed]
    return own._replace(anomalies=anomalies, baseline=baseline)


def _outcome_among(common: Sequence[Anomaly], anomaly: Anomaly, run: Findings) -> Conclusion:
    """Return the outcome of one run's anomaly, given those that were found across seeds."""
    # A finding at random times stands for the largest anomaly of each run, not for all of them.
    is_largest = all(anomaly.size >= own.size for own in run.anomalies if own.kind == anomaly.kind)
    outcomes = [
        each.outcome
        for each in filter(anomaly.overlaps, common)
        if is_largest or not math.isnan(each.start)
    ]
    if anomaly.has_cause:  # an incident is real, however rare
        outcomes.append(anomaly.outcome)
    return Conclusion.of_all(outcomes) or Conclusion.NOT_FOUND


def _corrected_level(seeds: Sequence[Findings], subjects: int) -> float:
    """Apply Bonferroni's correction. Each signal is tested in the profiles and in the findings."""
    return _LEVEL / (2 * len(seeds[0].profile.signals) * subjects)


def _is_covered(anomaly: Anomaly, others: Sequence[Anomaly], length: float) -> bool:
    """Return whether other anomalies cover at least half of this one."""
    covered = sum(
        each.end - each.start + length / WINDOWS for each in filter(anomaly.overlaps, others)
    )
    return 2 * covered >= anomaly.end - anomaly.start


# -- Seeds as replicates ---------------------------------------------------------------------------


def _tested(seeds: Sequence[Findings], subjects: int) -> list[Anomaly]:
    """Return the intervals in which a signal's rise is significant, or at least large."""
    profiles = [seed.profile for seed in seeds]
    names = profiles[0].signals
    level = _corrected_level(seeds, subjects)
    _, counts = aligned([(each.edges, each.successes + each.failures) for each in profiles])
    proposed = []
    for name in names:
        kind, least = _SIGNALS[name]
        edges, signal = aligned([(each.edges, each.signals[name]) for each in profiles])
        # Windows that too few seeds have any work in are left out.
        windows = np.flatnonzero(np.isfinite(signal).sum(axis=0) >= LEAST_RUNS)
        if len(windows) < LEAST_RUNS:
            continue
        signal = signal[:, windows] - _means(signal)[:, None]
        if least != _LEAST_SHARE:
            signal -= fit_drift(_means(signal.T))
        stretches = _raised(signal, least, 0.5 if DROP in names else USUAL_SHARE)
        scored = list(_step_down(signal, counts[:, windows], stretches, level))
        if len(seeds) < rotation.FEWEST_SEEDS:
            exact = _reproduced(signal, stretches, subjects)
            scored = [(0.0, own) for own in exact] + [own for own in scored if own[1] not in exact]
        for p_value, own in scored:
            interval = float(edges[windows[own][0]]), float(edges[windows[own][-1] + 1])
            proposed.append((p_value, kind, interval))
    if not proposed:
        return []

    runs = [each.restored() for each in profiles]
    outside = [measure_outside(run, [interval for _, _, interval in proposed]) for run in runs]
    anomalies: list[Anomaly] = []
    scale = median(seed.wait_scale for seed in seeds)
    curvature = abs(median(seed.drift for seed in seeds)) / 2  # drift is never exactly linear
    for p_value, kind, interval in sorted(proposed, key=lambda each: each[0]):
        inside = [measure_inside(run, *interval) for run in runs]
        anomaly = Anomaly(
            kind, *interval, inside, outside, is_of_series=RISE in names, wait_scale=scale
        )
        if anomaly.size < _LEAST_CHANGE + (0 if kind == ERROR_RATE else curvature):
            continue
        is_large = anomaly.is_large and p_value < _LEVEL / subjects
        outcome = Conclusion.of(is_significant=p_value < level, is_large=is_large)
        if outcome is not Conclusion.NOT_FOUND and not any(map(anomaly.overlaps, anomalies)):
            anomalies.append(anomaly._replace(outcome=outcome))
    return anomalies


def _step_down(
    signal: Numbers, counts: Numbers, stretches: Sequence[slice], level: float
) -> Iterator[tuple[float, slice]]:
    """Yield the stretches with their p-values, strongest first, until one may well be chance."""
    rest, p_value = signal.copy(), 0.0
    peaks = _equal_peaks(signal, stretches)
    tests = 2 if peaks else 1  # a peak may pass on its own, or as part of the pattern
    of_pattern = rotation.p_value_of_pattern(signal, level / tests, counts) if peaks else 1.0
    if tests * of_pattern < level:
        for peak in peaks:
            yield tests * of_pattern, peak
            rest[:, peak] = np.nan
        stretches = [each for each in stretches if each not in peaks]
    for stretch in stretches:
        p_value = max(p_value, tests * rotation.p_value(rest, stretch, level / tests, counts))
        if p_value >= _LEVEL:
            return
        yield p_value, stretch
        rest[:, stretch] = np.nan  # in the rotations, a large incident would drown out the next


def _reproduced(signal: Numbers, stretches: Sequence[slice], subjects: int) -> list[slice]:
    """Return the stretches in which the seeds rise by almost exactly the same amount.

    Two seeds have too few rotations, but in a model with little noise, a t-test can still decide.
    Each stretch was selected from all windows, so the Bonferroni correction counts them all.
    """
    rest = signal.copy()
    for own in stretches:
        rest[:, own] = np.nan

    def is_significant(own: slice) -> bool:
        p_value = mean_effect(_means(signal[:, own]) - _means(rest), 1 - _LEVEL).p_value
        return p_value is not None and p_value < _LEVEL / (WINDOWS * subjects)

    return list(filter(is_significant, stretches))


def _equal_peaks(signal: Numbers, stretches: Sequence[slice]) -> list[slice]:
    """Return the stretches that are over half as high as the highest, if there are several."""
    heights = [float(np.nanmean(signal[:, each]) - np.nanmean(signal)) for each in stretches]
    peaks = [each for each, own in zip(stretches, heights, strict=True) if 2 * own > max(heights)]
    return peaks if len(peaks) > 1 else []


def _raised(signal: Numbers, least: float, quantile: float) -> list[slice]:
    """Return the stretches in which the seeds' mean exceeds a quantile, strongest first."""
    mean = _means(signal.T)
    variance = np.mean(np.nanvar(signal, axis=0, ddof=1) / np.isfinite(signal).sum(axis=0))
    penalty = 2 * float(variance) * math.log(len(mean))
    bounds = np.array([0, *best_division(mean, 1, penalty), len(mean)])
    levels = np.repeat(np.add.reduceat(mean, bounds[:-1]) / np.diff(bounds), np.diff(bounds))
    scale = OF_LOGARITHMS._replace(least_rise=least)
    is_raised = np.zeros(len(mean), dtype=bool)
    stretches = []
    for own in find_candidates(mean, bounds, float(np.quantile(levels, quantile)), scale):
        if not is_raised[max(own.start - 1, 0) : own.stop + 1].any():  # skip the flanks of a peak
            stretches.append(own)
        is_raised[own] = True
    return stretches


def _means(rows: Numbers) -> Numbers:
    """Return the mean of each row, ignoring NaN, or NaN for a row with no values."""
    counts = np.isfinite(rows).sum(axis=1)
    return np.asarray(np.nansum(rows, axis=1) / np.where(counts, counts, np.nan))


# -- What single runs found ------------------------------------------------------------------------


def _of_single_runs(
    seeds: Sequence[Findings], length: float, subjects: int
) -> tuple[list[Anomaly], list[list[FindingSpan]]]:
    """Return the anomalies that coincide across seeds, and the remaining ones grouped by kind."""
    by_kind: dict[str, list[FindingSpan]] = {}
    for seed, findings in enumerate(seeds):
        for each in (own for own in findings.anomalies if own.outcome is not Conclusion.NOT_FOUND):
            by_kind.setdefault(each.kind, []).append(
                FindingSpan(seed, each.start, each.end, each._replace(seed=findings.seed))
            )
    shared, scattered = [], []
    for spans in by_kind.values():
        groups, rest = coinciding(spans, len(seeds), length)
        for group in groups:
            anomaly = _combined([span.row for span in group])
            if not _are_mostly_clear(group):
                anomaly = anomaly._replace(
                    outcome=_outcome_of_timing(anomaly, spans, seeds, subjects)
                )
            elif (
                _occurs_elsewhere(group, rest, len(seeds))
                and _outcome_of_timing(anomaly, spans, seeds, subjects) is not Conclusion.FOUND
            ):
                anomaly = anomaly._replace(outcome=Conclusion.NOT_FOUND)
            if anomaly.outcome is not Conclusion.NOT_FOUND:
                shared.append(anomaly)
            else:
                rest += group
        scattered.append(rest)
    return shared, scattered


def _is_clear(span: FindingSpan) -> bool:
    """Return whether a run found an anomaly on its own merits, not just beside an incident."""
    anomaly: Anomaly = span.row
    return anomaly.outcome is Conclusion.FOUND and (anomaly.has_cause or anomaly.kind == RISE)


def _are_mostly_clear(spans: Sequence[FindingSpan]) -> bool:
    """Return whether at least half of the seeds among `spans` found an anomaly on their own."""
    clear = {span.seed for span in spans if _is_clear(span)}
    return 2 * len(clear) >= len({span.seed for span in spans})


def _occurs_elsewhere(
    group: Sequence[FindingSpan], rest: Sequence[FindingSpan], seeds: int
) -> bool:
    """Return whether many seeds lack a group's incident, and just those have one at another time.

    If each of five seeds has one outage at a random time, three may overlap by chance.
    """
    missing = set(range(seeds)) - {span.seed for span in group}
    elsewhere = {span.seed for span in rest if _is_clear(span)}
    return len(group) < NEARLY_ALL * seeds and missing == elsewhere


def _outcome_of_timing(
    anomaly: Anomaly, spans: Sequence[FindingSpan], seeds: Sequence[Findings], subjects: int
) -> Conclusion:
    """Test whether the runs' findings agree on an interval better than they would by chance."""
    cuts = max((seed.profile.edges for seed in seeds), key=lambda own: own[-1])[1:-1]

    def windows_of(each: Anomaly) -> slice:
        return slice(cuts.searchsorted(each.start, "right"), cuts.searchsorted(each.end) + 1)

    flagged = np.zeros((len(seeds), WINDOWS))
    for span in spans:
        flagged[span.seed, windows_of(span.row)] = 1
    level = _corrected_level(seeds, subjects)
    p_value = rotation.p_value(flagged, windows_of(anomaly), level)
    # Few seeds have few distinct rotations, so an anomaly that all of them share is not dismissed.
    is_notable = p_value < _LEVEL / subjects or len(anomaly.inside) == len(seeds)
    return Conclusion.of(is_significant=p_value < level, is_large=is_notable)


def _combined(seeds: Sequence[Anomaly]) -> Anomaly:
    return seeds[0]._replace(
        start=median(each.start for each in seeds),
        end=median(each.end for each in seeds),
        inside=[each.inside[0] for each in seeds],
        outside=[each.outside[0] for each in seeds],
        outcome=Conclusion.FOUND,
    )


def _at_random_times(spans: Sequence[FindingSpan], seeds: int, length: float) -> Anomaly:
    """Combine the largest anomaly of each seed that has one."""
    largest = {span.seed: span.row for span in sorted(spans, key=lambda span: span.row.size)}
    large = [span for span in spans if span.row.is_large]
    is_common = len({span.seed for span in large}) >= max(SOME * seeds, LEAST_RUNS)
    is_lasting = any(span.end - span.start >= LASTING * length for span in filter(_is_clear, large))
    outcome = Conclusion.of(
        is_significant=len(largest) >= NEARLY_ALL * seeds and _are_mostly_clear(spans),
        is_large=is_common or is_lasting,
    )
    return _combined(list(largest.values()))._replace(start=math.nan, end=math.nan, outcome=outcome)

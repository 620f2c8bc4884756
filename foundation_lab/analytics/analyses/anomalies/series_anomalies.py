"""Finds anomalies in one series of one run: lasting rises, lasting drops and spikes."""

from __future__ import annotations

import math
import re
from typing import TYPE_CHECKING, Final

import numpy as np

from foundation_lab.analytics.analyses.anomalies.findings import (
    DROP,
    RISE,
    Anomaly,
    Findings,
    Interval,
    Timeline,
    measure_outside,
    strictness,
)
from foundation_lab.analytics.analyses.anomalies.profiles import Profile
from foundation_lab.analytics.metrics.definitions import measure
from foundation_lab.analytics.outcomes import Outcome
from foundation_lab.analytics.stats.excursions import (
    FEWEST_AFFECTED,
    FEWEST_VALUES,
    OF_LOGARITHMS,
    USUAL_SHARE,
    Excursion,
    Scale,
    find_excursions,
    find_undecided,
    fit_drift,
    logarithms,
)
from foundation_lab.presentation.values import SECONDS

if TYPE_CHECKING:
    from foundation_lab.analytics.metrics.ledger import Pieces
    from foundation_lab.analytics.stats.floats import Numbers

_LATENCY_OR_ERRORS: Final = re.compile(
    r"latenc|duration|delay|wait|response.?time|error|fail|5xx|(?<![a-z])p\d\d", re.IGNORECASE
)

_MOST_WINDOWS: Final = 200

WARM_UP: Final = 0.05
"""A high start up to this fraction of the length is a warm-up, unless the series then collapses."""

_COLLAPSE: Final = 10
"""A drop by this factor is a collapse, even if it comes early enough to end a warm-up."""

_FINE: Final = OF_LOGARITHMS._replace(least_rise=math.log(1.05))
"""A finer scale for steady metrics such as availability, where changes far below 25 % matter."""


def is_low_normal(name: str, unit: str) -> bool:
    """Return whether a series measures latency or errors, for which a drop is not an anomaly."""
    return unit == SECONDS or bool(_LATENCY_OR_ERRORS.search(name))


def find_shifts(
    values: Numbers, scale: Scale = OF_LOGARITHMS, *, only_rises: bool
) -> list[Excursion]:
    """Return the lasting shifts of finite values from their baseline. Drops have negative scores.

    The baseline is the median, unless the first quarter of the series is at a different level, or
    the series drops permanently from its initial level.
    """
    if len(values) < FEWEST_VALUES:
        return []
    scaled = _scaled(values)
    if only_rises:
        shifts = find_excursions(scaled, scale)
    else:
        shifts = _both_ways(scaled, scale, float(np.median(scaled)))
        quarter = int(USUAL_SHARE * len(values))
        early = sum(max(min(end, quarter) - begin, 0) for begin, end, _ in shifts)
        at_both_ends = len(shifts) > 1 and (shifts[0].begin, shifts[-1].end) == (0, len(values))
        if early >= quarter or at_both_ends:
            shifts = _both_ways(scaled, scale, float(np.median(scaled[: shifts[0].end]))) or shifts
        shifts = _lasting_drop(values, shifts) or shifts
    # The start of a long shift may also have been detected as a separate shift.
    return [
        shift
        for shift in shifts
        if not any(other.begin <= shift.begin < shift.end < other.end for other in shifts)
    ]


def find_undecided_shift(values: Numbers, subjects: int, *, only_rises: bool) -> slice | None:
    """Look for a large, lasting shift in a series for which `find_shifts` found nothing."""
    scaled = logarithms(values)
    if scaled is None:
        return None
    signs = (1,) if only_rises else (1, -1)
    found = (find_undecided(sign * scaled / strictness(subjects), OF_LOGARITHMS) for sign in signs)
    return max(filter(None, found), key=lambda own: own.start, default=None)


def search_series(
    samples: Pieces, horizon: Interval, subjects: int, *, only_rises: bool
) -> Findings:
    """Search one series, stored as the latencies of `samples`, out of `subjects` in total."""
    samples = samples[samples.has_latency]
    times, values, outcome = samples.start, samples.wait, Outcome.FOUND
    sides = np.zeros(len(values))
    for begin, end, score in find_shifts(values, only_rises=only_rises) or find_shifts(
        values, _FINE, only_rises=only_rises
    ):
        sides[begin:end] = np.sign(score)
    sides[sides == 0] = _spikes(values[sides == 0], subjects)
    stretches = _runs(sides > 0) + ([] if only_rises else _runs(sides < 0))
    scaled = _scaled(values)
    drift = float(fit_drift(scaled)[-1]) if len(values) else 0.0
    is_level = not stretches and abs(drift) < math.log(2)
    if is_level and (doubt := find_undecided_shift(values, subjects, only_rises=only_rises)):
        stretches, outcome = [doubt], Outcome.UNDECIDED

    ends = np.append(times, horizon[1])[times.searchsorted(times, "right")]
    intervals = [(float(times[own.start]), float(ends[own.stop - 1])) for own in stretches]
    whole = horizon[0], np.inf  # the last sample forms a separate interval
    baseline, anomalies = measure_outside(samples, horizon, intervals), []
    for stretch, interval in zip(stretches, intervals, strict=True):
        inside = measure(samples[stretch], whole)
        kind = RISE if inside.mean > baseline.mean else DROP
        anomalies.append(Anomaly(kind, *interval, [inside], [baseline], outcome, is_of_series=True))
    windows = min(max(len(values) // 2, 1), _MOST_WINDOWS)
    signals = {RISE: scaled} if only_rises else {RISE: scaled, DROP: -scaled}
    return Findings(
        anomalies,
        baseline,
        len(values) >= FEWEST_VALUES,
        drift if logarithms(values) is not None else 0.0,
        Timeline.of(samples, horizon, anomalies, windows),
        Profile.of(samples, horizon, times, signals),
    )


def _scaled(values: Numbers) -> Numbers:
    """Return logarithms or, if there are negative values, divide by two standard deviations."""
    scaled = logarithms(values)
    if scaled is None and values.any():
        return np.asarray(values / (2 * values.std() or 1.0))
    return values if scaled is None else scaled


def _both_ways(scaled: Numbers, scale: Scale, baseline: float) -> list[Excursion]:
    """Search for rises and drops, dominant side first, masking its shifts for the second pass."""
    shifts, deviations = [], scaled - baseline
    for sign in (1, -1) if deviations.mean() >= 0 else (-1, 1):
        for begin, end, score in find_excursions(sign * deviations, scale, baseline=0.0):
            shifts.append(Excursion(begin, end, sign * score))
            deviations[begin:end] = 0
    return sorted(shifts)


def _lasting_drop(values: Numbers, shifts: list[Excursion]) -> list[Excursion]:
    """Report the rest of a series as a drop if its only rise is a steady start, not a warm-up."""
    is_high = np.zeros(len(values), dtype=bool)
    for begin, end, score in shifts:
        is_high[begin:end] |= score > 0
    if len(rises := _runs(is_high)) != 1 or is_high[-1]:
        return []
    begin, end = rises[0].start, rises[0].stop
    first, second = (float(np.median(half)) for half in np.array_split(values[begin:end], 2))
    rest, warm_up = float(np.median(values[end:])), WARM_UP * len(values)
    is_opening = begin <= min(warm_up, end / 10)  # it may have ramped up
    is_steady = first - second < second - rest
    if is_opening and is_steady and (end > warm_up or second >= _COLLAPSE * abs(rest)):
        return [Excursion(end, len(values), -max(shift.score for shift in shifts))]
    return []


def _spikes(values: Numbers, subjects: int) -> Numbers:
    """Return 1 for values far above the bulk of the series, -1 for those far below, and else 0."""
    if len(values) < FEWEST_VALUES:
        return np.zeros(len(values))
    trimmed = max(FEWEST_AFFECTED - 1, len(values) // 100)
    low, middle, high = np.sort(values)[[trimmed, len(values) // 2, -1 - trimmed]]
    is_rare_count = middle == 0 and np.array_equal(values, values.round())
    spread = max(high - middle, middle - low, float(is_rare_count), _FINE.least_noise * abs(middle))
    reach = 2 + strictness(subjects) / 2 + FEWEST_VALUES / len(values)
    top, bottom = middle + reach * spread, middle - reach * spread
    if low > 0:  # ratios describe the long tail of skewed values better than distances
        top = max(top, middle * (high / middle) ** (reach - 1 / 2))
    return np.asarray(1.0 * (values > top) - (values < bottom))


def _runs(is_marked: Numbers) -> list[slice]:
    edges = np.flatnonzero(np.diff(is_marked, prepend=False, append=False))
    return [slice(begin, end) for begin, end in edges.reshape(-1, 2)]

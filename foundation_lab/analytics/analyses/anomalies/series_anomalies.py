"""Finds anomalies in one series of one run: lasting shifts, and periods that outliers begin."""

from __future__ import annotations

import math
import re
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np

from foundation_lab.analytics.analyses.anomalies.findings import (
    DROP,
    RISE,
    Anomaly,
    Findings,
    Interval,
    PlotWindows,
    measure_outside,
    strictness,
)
from foundation_lab.analytics.analyses.anomalies.novelty import SEGMENT
from foundation_lab.analytics.analyses.anomalies.outliers import (
    Outlier,
    far_out,
    find_outliers,
    is_periodic,
)
from foundation_lab.analytics.analyses.anomalies.profiles import Profile
from foundation_lab.analytics.stats.decision import Conclusion
from foundation_lab.analytics.stats.excursions import (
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
from foundation_lab.analytics.stats.floats import rescaled
from foundation_lab.analytics.stats.short_arrays import spans_of
from foundation_lab.analytics.toolkit import SECONDS, Metrics, Replicate
from foundation_lab.stream_metrics.measure import measure_stream

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.analytics.stats.floats import Numbers
    from foundation_lab.stream_metrics.items import Items

_LATENCY_OR_ERRORS: Final = re.compile(
    r"latenc|duration|delay|wait|response.?time|error|fail|5xx|(?<![a-z])p\d\d", re.IGNORECASE
)

_MOST_WINDOWS: Final = 200

WARM_UP: Final = 0.05
"""A high start up to this fraction of the length is a warm-up, unless the series then collapses."""

_COLLAPSE: Final = 10
"""A drop by this factor is a collapse, even if it comes early enough to end a warm-up."""

_SWING: Final = 3
"""The factor by which an oscillation exceeds both the usual noise and the change of the mean."""

_FINE: Final = OF_LOGARITHMS._replace(least_rise=math.log(1.05))
"""A finer scale for steady metrics such as availability, where changes far below 25 % matter."""


class _Period(NamedTuple):
    """Some `rows` of a series, and the `neighbours` to compare them with instead of all others."""

    rows: slice
    neighbours: slice | None = None
    may_be_chance: bool = False


def is_low_normal(name: str, unit: str) -> bool:
    """Return whether a series measures latency or errors, for which a drop is not an anomaly."""
    return unit == SECONDS or bool(_LATENCY_OR_ERRORS.search(name))


def search_series(
    samples: Items, horizon: Interval, subjects: int, *, only_rises: bool, are_events: bool = False
) -> Findings:
    """Search one series, stored as the latencies of `samples`, out of `subjects` in total.

    Its values `are_events` if each describes one event, instead of sampling a level.
    """
    samples = samples[samples.has_latency]
    times, values, outcome = samples.start, samples.elapsed, Conclusion.FOUND
    shifts = _find_shifts(values, only_rises=only_rises) or _find_shifts(
        values, _FINE, only_rises=only_rises
    )
    sides = _sides(values, shifts, subjects)
    stretches = _runs(sides > 0) + _runs(sides < 0)
    levels = [np.flatnonzero(sides == 0), *(np.arange(len(values))[rows] for rows in stretches)]
    outliers = [
        outlier
        for outlier in find_outliers(values, times, levels, subjects, are_events=are_events)
        if outlier.deviation > 0 or not only_rises
        if not any(_is_edge(outlier, rows, sides[rows.start]) for rows in stretches)
    ]
    periods = [_period_of_shift(rows, values, values[levels[0]]) for rows in stretches]
    periods += _periods_of(outliers, values)
    scaled = _scaled(values)
    drift = float(fit_drift(scaled)[-1]) if len(values) else 0.0
    is_level = not periods and not shifts and abs(drift) < math.log(2)
    if is_level and (doubt := _undecided_shift(values, subjects, only_rises=only_rises)):
        periods, outcome = [_Period(doubt)], Conclusion.UNDECIDED

    baseline, anomalies = _measured(samples, horizon, periods, outcome)
    windows = min(max(len(values) // 2, 1), _MOST_WINDOWS)
    signals = {RISE: scaled} if only_rises else {RISE: scaled, DROP: -scaled}
    return Findings(
        anomalies,
        baseline,
        len(values) >= FEWEST_VALUES or bool(anomalies),
        drift if logarithms(values) is not None else 0.0,
        PlotWindows.of(Replicate({"": samples}, horizon), anomalies, windows),
        Profile.of(samples, horizon, times, signals),
    )


def _measured(
    samples: Items, horizon: Interval, periods: list[_Period], outcome: Conclusion
) -> tuple[Metrics, list[Anomaly]]:
    """Return the metrics outside all periods, and an anomaly for each period."""
    times = samples.start
    ends = np.append(times, horizon[1])[times.searchsorted(times, "right")]
    intervals = [(float(times[own.rows.start]), float(ends[own.rows.stop - 1])) for own in periods]
    whole = horizon[0], np.inf  # the last sample forms a separate interval
    baseline, anomalies = measure_outside(Replicate({"": samples}, horizon), intervals), []
    for (rows, neighbours, may_be_chance), interval in zip(periods, intervals, strict=True):
        inside = measure_stream(samples[rows], whole)
        usual = baseline if neighbours is None else measure_stream(samples[neighbours], whole)
        kind = RISE if inside.mean > usual.p50 else DROP
        anomaly = Anomaly(kind, *interval, [inside], [usual], outcome, is_of_series=True)
        anomalies.append(anomaly._replace(may_be_chance=may_be_chance))
    return baseline, anomalies


# -- Outliers --------------------------------------------------------------------------------------


def _is_edge(outlier: Outlier, shift: slice, side: float) -> bool:
    """Return whether an outlier only marks the onset of a shift, or the recovery from it."""
    if outlier.deviation * side > 0:
        return bool(-1 <= outlier.row - shift.start < SEGMENT)
    return bool(abs(outlier.row - shift.stop) < SEGMENT)


def _periods_of(outliers: list[Outlier], values: Numbers) -> Iterator[_Period]:
    """Yield the period that each outlier begins, until the series is halfway back to normal."""
    onset_end = 0
    for row, neighbours, deviation, is_far_out in outliers:
        if row < onset_end:
            continue
        is_back = (values[row] - values[row:]) / deviation >= 1 / 2
        end = row + int(np.append(is_back, values=True).argmax())
        yield _Period(slice(row, end), neighbours, may_be_chance=not is_far_out)
        onset_end = min(end, row + SEGMENT)


# -- Lasting shifts --------------------------------------------------------------------------------


def _sides(values: Numbers, shifts: list[Excursion], subjects: int) -> Numbers:
    """Return 1 for the values in a rise, -1 for those in a drop, and else 0."""
    sides = np.zeros(len(values))
    for begin, end, score in shifts:
        sides[begin:end] = np.sign(score)
    with_flanks = sides.copy()
    with_flanks[sides == 0] = far_out(values[sides == 0], subjects)
    for side in (1, -1):
        if is_periodic(sides == side):  # such as a nightly job, which is normal
            sides[sides == side] = 0
        for rows in _runs(with_flanks == side):
            if sides[rows].any():
                sides[rows] = side
    return sides


def _period_of_shift(rows: slice, values: Numbers, usual: Numbers) -> _Period:
    """Return the rows of a shift, or only its first wide swing if the level has not changed.

    An oscillation looks like a drop in logarithms: 30 and 70 have the geometric mean 46, not 50.
    """
    if not len(usual):
        return _Period(rows)
    level = np.median(usual)
    swings, noise = np.abs(values[rows] - level), np.abs(usual - level).mean()
    if swings.mean() <= _SWING * max(noise, abs(values[rows].mean() - level)):
        return _Period(rows)
    first = rows.start + int(np.argmax(swings >= np.median(swings)))
    return _Period(slice(first, first + 1))


def _find_shifts(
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


def _undecided_shift(values: Numbers, subjects: int, *, only_rises: bool) -> slice | None:
    """Look for a large, lasting shift in a series for which `_find_shifts` found nothing."""
    scaled = logarithms(values)
    if scaled is None:
        return None
    signs = (1,) if only_rises else (1, -1)
    found = (find_undecided(sign * scaled / strictness(subjects), OF_LOGARITHMS) for sign in signs)
    return max(filter(None, found), key=lambda own: own.start, default=None)


def _scaled(values: Numbers) -> Numbers:
    """Return logarithms or, if there are negative values, divide by two standard deviations."""
    scaled = logarithms(values)
    if scaled is None and values.any():
        values = rescaled(values)  # their squares may overflow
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


def _runs(is_marked: Numbers) -> list[slice]:
    return [slice(*span) for span in spans_of(is_marked)]

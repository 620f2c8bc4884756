"""Measures the size of a change in a metric, and tests its statistical significance."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Final

import numpy as np

from foundation_lab.analytics.stats.autocorrelation import (
    first_order_inflation,
    neighbour_correlation,
)
from foundation_lab.recording.aggregates import intervals

if TYPE_CHECKING:
    from foundation_lab.analytics.stats.floats import Numbers

_BACKGROUND_ERRORS: Final = 0.02
"""Added to both sides of the odds, so that a rise from 0 % to 2 % ranks like a doubled latency."""

TAIL_LEAD: Final = math.log(1.5)
"""Tail percentiles are noisier than the median, so they must change this much more to be chosen."""

_LARGEST_FACTOR: Final = 200
"""The factor assigned to a rise from zero. It ranks below an outage."""

_FAR_MORE_WORK: Final = 3
"""Within this factor, amounts of work may be one incident, such as failed requests and the messages
that they did not publish. The larger relative change then describes it better."""


def log_odds(error_rate: Numbers) -> Numbers:
    """Return error rates on a scale that is comparable to the logarithm of a latency."""
    odds = (error_rate + _BACKGROUND_ERRORS) / (1 - error_rate + _BACKGROUND_ERRORS)
    return np.asarray(np.log(odds))


def change_size(metric: str, before: float, after: float) -> float:
    """Return the signed size of a change, for ranking across metrics and streams.

    The size is a log ratio, or 0 if either value is undefined.

    >>> change_size("error_rate", 0, 0.9) > change_size("p99", 1, 10) > change_size("p50", 1, 2)
    True
    """
    if before == after or math.isnan(before) or math.isnan(after):
        return 0.0
    if metric == "error_rate":
        return float(np.diff(log_odds(np.array([before, after]))).item())
    return math.copysign(math.log1p(abs(after - before) / _base(before, after)), after - before)


def is_far_less_work(amount: float, most: float) -> bool:
    """Return whether a change affects too little work to lead, beside one that affects `most`."""
    return _FAR_MORE_WORK * amount < most


def log_ratios(before: Numbers, after: Numbers) -> Numbers:
    """Return the `change_size` of each pair of latencies, or NaN unless both are finite."""
    sizes = [change_size("latency", *pair) for pair in np.column_stack([before, after]).tolist()]
    return np.where(np.isfinite(before) & np.isfinite(after), sizes, np.nan)


def paired_test(
    changes: Numbers, overall: float, confidence: float, *, are_sections: bool = False
) -> intervals.IntervalEstimate:
    """Test the `overall` change of some pooled work, given its change in each replicate.

    This is the test of `lab.compare`, and of the marks in a sweep's table. One bad seed can move a
    pooled tail against all the others, and then the replicates prove nothing about it.
    """
    found = mean_effect(changes, confidence, are_sections=are_sections)
    if found.p_value is not None and (found.estimate or 0) * overall <= 0:
        return found._replace(p_value=1.0)
    return found


def latency_difference(
    seeds: Numbers, before: float, after: float, confidence: float
) -> intervals.IntervalEstimate:
    """Return the change of a pooled latency, with the interval and p-value of its `paired_test`.

    `seeds` has a row for each side. If their ratios have the interval 1.1 to 1.3, a latency of 2 s
    changes by 0.2 s to 0.6 s. The interval always includes the change of the pooled figures.

    >>> found = latency_difference(np.array([[1.0, 3.0], [1.1, 3.6]]), 2, 2.3, confidence=0.5)
    >>> [round(each, 2) for each in found[:3]]
    [0.3, 0.2, 0.4]
    """
    difference = after - before
    _, low, high, p_value = paired_test(log_ratios(*seeds), difference, confidence)
    if low is None or high is None or not math.isfinite(difference):
        return intervals.IntervalEstimate(difference)
    ends = np.array([low, high])
    if min(before, after) > 0:
        ends = before * np.expm1(ends)
    else:  # there is no ratio, so undo what `change_size` does instead
        ends = np.sign(ends) * _base(before, after) * np.expm1(np.abs(ends))
    low, high = ends.tolist()
    return intervals.IntervalEstimate(
        difference, min(low, difference), max(high, difference), p_value
    )


def mean_effect(
    effects: Numbers, confidence: float, *, are_sections: bool = False
) -> intervals.IntervalEstimate:
    """Estimate an effect from its replicates, and test whether it differs from zero.

    Replicates are either seeds or consecutive sections of one run. Adjacent sections share queue
    state, so the interval is widened for their autocorrelation. NaN values are skipped.
    """
    known = effects[~np.isnan(effects)]
    if are_sections and len(known) >= intervals.LEAST_RUNS:
        deviations = known - known.mean()
        inflation = first_order_inflation(max(neighbour_correlation(deviations), 0.0))
        known = known.mean() + deviations * math.sqrt(inflation)
    return intervals.mean(known.tolist(), confidence)


def _base(before: float, after: float) -> float:
    return max(min(abs(before), abs(after)), abs(after - before) / _LARGEST_FACTOR)

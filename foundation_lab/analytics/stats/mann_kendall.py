"""The Mann-Kendall test of whether a series keeps rising or falling.

It counts the pairs of values in which the later one is higher, so outliers hardly affect it (Mann,
Econometrica 13, 1945). Autocorrelation, as in successive queue lengths, can look like a trend, so
the p-value is corrected for it (Hamed and Rao, Journal of Hydrology 204, 1998).
"""

from __future__ import annotations

import math

import numpy as np

from foundation_lab.analytics.stats.autocorrelation import inflation_of_tau
from foundation_lab.analytics.stats.floats import RELATIVE_ROUNDING, Numbers
from foundation_lab.analytics.stats.ranks import kendall_test


def trend_direction(times: Numbers, values: Numbers, confidence: float) -> int:
    """Return 1 if finite values in time order rise significantly, -1 if they fall, and else 0.

    >>> trend_direction(np.arange(6.0), np.array([9.0, 7, 6, 4, 2, 1]), 0.95)
    -1
    """
    if times[0] == times[-1] or np.ptp(values) <= RELATIVE_ROUNDING * np.abs(values).max():
        return 0
    tau, p_value = trend_test(times, values)
    return int(np.sign(tau)) if p_value < 1 - confidence else 0


def trend_test(times: Numbers, values: Numbers) -> tuple[float, float]:
    """Return Kendall's tau between time and value, and its p-value given the autocorrelation."""
    from scipy.special import ndtri, stdtr  # noqa: PLC0415 - scipy is slow to import

    tau, p_value, z_score = kendall_test(times, values)
    inflation = inflation_of_tau(values)
    if inflation == 1:
        return tau, p_value
    one_sided = p_value / 2  # it is exact in short series, and may underflow in long ones
    score = (float(ndtri(one_sided)) if one_sided else -z_score) / math.sqrt(inflation)
    degrees = max(len(values) / inflation - 2, 1)  # the independent values, less those of a line
    return tau, 2 * float(stdtr(degrees, score))

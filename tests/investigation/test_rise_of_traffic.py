"""A rise of traffic is a clue only if neither chance nor the clock of a log explains it."""

import numpy as np
import polars as pl
import pytest

from foundation_lab.investigation.period import Period
from foundation_lab.investigation.sources.requests import find_rise_of_traffic

RATE, PERIOD = 40, Period(150, 161)


def starts(further=0, within=1.0):
    """Return when five minutes of steady requests began, with a burst as the period begins."""
    steady = np.arange(300 * RATE) / RATE + 0.001
    burst = PERIOD.start + np.linspace(0, within, further, endpoint=False)
    return pl.Series(np.append(steady, burst))


def test_burst_that_chance_brings_now_and_then_is_no_rise():
    # 29 requests instead of 10 lie 5.7 standard deviations above the mean, but are not that rare.
    assert find_rise_of_traffic(starts(19, within=0.25), Period(150, 152.5), 1) is None


@pytest.mark.parametrize("logged", ["start", "end"])
def test_whole_seconds_of_a_log_are_no_rise(logged):
    times = starts().floor()[140 * RATE :] + 0.05
    if logged == "end":
        times -= pl.Series(np.resize([0.02, 0.024, 0.027], len(times)))
    assert find_rise_of_traffic(times, PERIOD, 1) is None


def test_doubled_traffic_is_a_rise():
    clue = find_rise_of_traffic(starts(11 * RATE, within=11), PERIOD, 1)
    before, during = (float(each.removesuffix("/s")) for each in clue.text.split()[3::2])
    assert (before, during) == pytest.approx((RATE, 2 * RATE), rel=0.01)

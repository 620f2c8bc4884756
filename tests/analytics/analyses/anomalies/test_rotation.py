"""The randomisation test, on signals whose p-values are known."""

import numpy as np
import pytest

from foundation_lab.analytics.analyses.anomalies.rotation import p_value, p_value_of_pattern


@pytest.mark.parametrize("seeds", [1, 2, 3])
def test_p_value_is_the_chance_that_all_spikes_align(seeds):
    signal = np.tile([7.0, 9, 7, 7], (seeds, 1))
    expected = pytest.approx(4.0 ** (1 - seeds), rel=0.25)
    assert p_value(signal, slice(1, 2), 0.05) == expected
    assert p_value_of_pattern(signal, 0.05, np.ones(signal.shape)) == expected


@pytest.mark.parametrize("interval", [slice(0, 1), slice(0, 4)])
def test_a_dip_or_the_whole_run_does_not_stand_out(interval):
    assert p_value(np.tile([0, 1, 1, np.nan], (6, 1)), interval, 0.05) == 1


def test_quiet_hours_are_not_significant_because_they_are_noisy():
    counts = np.tile([1] * 2 + [100] * 28, (6, 1))
    alarms = 0
    for signal in np.random.default_rng(0).normal(size=(60, 6, 30)) / np.sqrt(counts):
        highest = signal.sum(axis=0).argmax()
        alarms += p_value(signal, slice(highest, highest + 1), 0.05, counts) < 0.05
    assert alarms <= 3

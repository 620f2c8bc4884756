"""Scaled and bootstrapped traces keep the profile and the bursts of the recorded one."""

import numpy as np
import pytest

from foundation_lab import Simulation, TraceReplay

DAY = [*np.linspace(0, 50, 500, endpoint=False), *np.linspace(50, 100, 2000, endpoint=False)]


def replayed(times=DAY, seed=1, **options):
    """Return the new and the recorded time of each request."""
    sim, sent = Simulation(seed, keep="aggregates"), []
    TraceReplay(sim, "web", times, lambda row: sent.append((sim.now, row)), time=float, **options)
    sim.run(until=300)
    return np.array(sent).reshape(-1, 2).T


@pytest.mark.parametrize("bootstrap", [None, 1e-9, "1s"])
@pytest.mark.parametrize("scale", [0.5, 2.5])
def test_rate_of_each_period_is_scaled_without_simultaneous_copies(scale, bootstrap):
    new, recorded = replayed(scale=scale, bootstrap=bootstrap)
    assert np.histogram(new, [0, 50, 100])[0] / scale == pytest.approx([500, 2000], rel=0.15)
    assert len(set(new)) == len(new)
    assert abs(new - recorded).max() < 11


def test_bootstrap_depends_on_the_seed_and_keeps_bursts_together():
    bursts = [second + part / 1e4 for second in range(100) for part in range(5)]
    first, again, other = (replayed(bursts, seed, bootstrap=4, speed=2)[0] for seed in (1, 1, 2))
    assert list(first) == list(again) != list(other)
    assert np.mean(np.diff(first) < 1e-3) == pytest.approx(0.8, abs=0.01)
    assert 49 < first.max() < 50


def test_empty_rounds_and_single_rows_end():
    assert replayed([0, 1], scale=1e-12, repeat=None).size == 0
    assert list(replayed([5], scale=3, bootstrap=1)[0]) == [0, 0, 0]

"""Spans whose starts are whole milliseconds get their order back."""

import numpy as np
import pytest

from foundation_lab.recording.traces.ticks import TICK, find_delays


def requests(seed, *, phase=0):
    """Return true starts, recorded starts, durations and parents of requests with six calls."""
    random = np.random.default_rng(seed)
    starts, durations, parents = [], [], []
    for number in range(100):
        root, now = len(starts), number * 100 * TICK + random.integers(TICK)
        starts.append(now), durations.append(0), parents.append(-1)
        for _ in range(6):
            now += random.integers(10_000, 200_000)
            length = random.integers(TICK, 5 * TICK)
            starts.append(now), durations.append(length), parents.append(root)
            now += length
        durations[root] = now + 50_000 - starts[root]
    true = np.array(starts)
    return true + phase, true // TICK * TICK + phase, np.array(durations), np.array(parents)


@pytest.mark.parametrize("phase", [0, 816_096])
def test_calls_in_sequence_follow_each_other_inside_their_request(phase):
    true, cut, durations, parents = requests(1, phase=phase)
    starts = cut + find_delays(cut, cut + durations, parents, np.zeros(len(cut)))
    assert ((cut <= starts) & (starts <= true)).all()
    starts, ends = starts.reshape(-1, 7), (starts + durations).reshape(-1, 7)
    assert (starts[:, 2:] >= ends[:, 1:-1]).all()
    assert (starts[:, 1] >= starts[:, 0]).all()
    assert (ends[:, -1] <= ends[:, 0]).all()


def test_overlaps_on_an_exact_clock_stay():
    true, cut, durations, parents = requests(2)
    starts = np.append(cut, true)
    ends = starts + np.tile(durations, 2) + np.repeat([0, 300_000], len(cut))
    parents = np.append(parents, np.where(parents < 0, -1, parents + len(cut)))
    delays = find_delays(starts, ends, parents, np.repeat([0, 1], len(cut)))
    assert delays[: len(cut)].any()
    assert not delays[len(cut) :].any()


def test_calls_side_by_side_stay_so_and_follow_the_call_before_them():
    starts = np.array([0, 1, 3, 3, 3]) * TICK
    ends = np.array([30_000, 3_400, 9_000, 12_000, 20_000]) * 1000
    delays = find_delays(starts, ends, np.array([-1, 0, 0, 0, 0]), np.zeros(5))
    assert delays.tolist() == [0, 0, 400_000, 400_000, 400_000]

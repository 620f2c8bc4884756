"""`lab.trends` lists each step of a series, and sees no steps in other changes."""

import numpy as np
import polars as pl
import pytest

from foundation_lab import lab

T = np.arange(600.0)


def trends(values, times=T, **options):
    return lab.trends(pl.DataFrame({"time": times, "x": values}), **options)


def stairs(starts, levels, times=T):
    return np.array(levels, dtype=float)[np.searchsorted(starts, times, "right")]


def noise(seed=1):
    return np.random.default_rng(seed).normal(size=len(T))


def assert_steps(frame, starts, levels):
    assert frame["shape", "outcome"].rows() == [("step", "found")] * len(starts)
    assert frame["start"].to_list() == pytest.approx(starts, abs=2)
    assert frame["baseline"].to_list() == pytest.approx(levels[:-1], rel=0.05)
    assert frame["value"].to_list() == pytest.approx(levels[1:], rel=0.05)


@pytest.mark.parametrize("sigma", [0, 1])
@pytest.mark.parametrize(
    ("starts", "levels"),
    [
        ([200, 400], [20, 25, 30]),
        ([70, 301, 512], [50, 44, 30, 25]),
        ([100, 200, 300, 400, 500], [-30, -25, -20, -15, -10, -5]),
        ([150, 300, 450], [20, 30, 45, 25]),
        ([100, 200, 300, 400, 500], [20, 30, 40, 30, 20, 10]),  # no single shape is significant
    ],
)
def test_each_step_has_a_row(starts, levels, sigma):
    frame = trends(stairs(starts, levels) + sigma * noise()).frame
    assert_steps(frame, starts, levels)
    assert frame["end"].to_list() == [*frame["start"][1:], T[-1]]


def test_steps_in_a_short_series():
    assert_steps(trends(stairs([10, 20], [1, 5, 9], T[:30]), T[:30]).frame, [10, 20], [1, 5, 9])


def test_steps_in_noise_that_grows_with_the_level():
    starts, levels = [150, 300, 450], [1, 4, 16, 64]
    assert_steps(trends(stairs(starts, levels) * np.exp(noise() / 6)).frame, starts, levels)


def test_a_spike_changes_no_level_and_a_slight_drift_has_no_row():
    values = stairs([200, 400], [20, 30, 40]) + noise() / 10 - T / 1000 + 1e4 * (T == 90)
    assert_steps(trends(values).frame, [200, 400], [20, 30, 40])


def test_steps_in_the_selected_part_of_a_long_series():
    times = np.arange(60_000) / 100
    values = stairs([50, 200, 400], [90, 20, 25, 30], times)
    values += np.random.default_rng(1).normal(size=len(times))
    assert_steps(trends(values, times, start=100).frame, [200, 400], [20, 25, 30])


@pytest.mark.parametrize("jump", [8, -8])
def test_a_jump_within_growth_has_a_row_for_each(jump):
    drift, step = trends(T / 10 + jump * (T >= 360) + noise()).frame.rows(named=True)
    assert (drift["shape"], drift["slope"]) == ("gradual", pytest.approx(0.1, rel=0.05))
    assert (step["shape"], step["start"], step["slope"]) == ("step", 360, None)
    assert (step["baseline"], step["value"]) == pytest.approx((36, 36 + jump), abs=0.5)


@pytest.mark.parametrize(
    ("values", "headline"),
    [
        (stairs([200, 400], [9, 5, 0]), "fell from 9 to 0 in 2 steps, at about 200 s and 400 s"),
        (
            stairs([150, 300, 450], [2, 3, 5, 1]),
            "changed in 3 steps, and fell from 5 to 1 in the largest, at about 450 s",
        ),
        (
            10 + T / 10 + 20 * (T >= 360),
            "rose from 10 to 89.9, with a gradual change (+6/min) and a step at about 360 s",
        ),
    ],
)
def test_headlines(values, headline):
    result = trends(values)
    assert (result.headline, result.cautions) == (f"`x` {headline}.", ())


def test_the_plot_shows_every_level():
    _, fitted = trends(stairs([150, 300, 450], [2, 3, 5, 8])).plot().data
    assert set(np.round(fitted.y, 6)) == {2, 3, 5, 8}


OTHERS = {
    "noise": lambda noise: noise,
    "ramp": lambda noise: T / 30 + noise,
    "ramp between levels": lambda noise: T.clip(200, 300) / 10 + noise,
    "exponential": lambda noise: np.exp(T / 150 + noise / 5),
    "random walk": np.cumsum,
    "noisy walk": lambda noise: noise.cumsum() + 3 * noise[::-1],
    "cycle": lambda noise: 10 * np.sin(T / 60) + noise,
    "shifts": lambda noise: stairs([50, 100], [0, 10, 20], T % 150) + noise,
    "sawtooth on a leak": lambda noise: T / 5 + T % 130 / 10 + noise,
    "incident": lambda noise: stairs([200, 300], [0, 20, 0]) + noise,
    "one step": lambda noise: stairs([200], [0, 20]) + noise,
}


@pytest.mark.parametrize("kind", OTHERS)
def test_other_changes_keep_one_row(kind):
    assert [len(trends(OTHERS[kind](noise(seed))).frame) for seed in range(8)] == [1] * 8


@pytest.mark.parametrize("seed", [29, 44])
def test_a_walk_that_resembles_steps_keeps_one_row(seed):
    assert len(trends(OTHERS["noisy walk"](noise(seed))).frame) == 1

"""Shapes without noise, whose times and levels are known exactly."""

import numpy as np
import pytest

from foundation_lab.analytics.analyses.trends.change import WindowMeans, change_of
from foundation_lab.analytics.analyses.trends.fitting import (
    WindowedMetric,
    fit_shape,
    mean_of_seeds,
)

MIDDLES = np.arange(40) + 0.5


def fit(*seeds):
    values = np.array(seeds, float)
    return fit_shape(WindowedMetric(values, values, np.full(values.shape, 100)))


def raised(*spans):
    return 1.0 + 4 * sum((start < MIDDLES) & (end > MIDDLES) for start, end in spans)


def test_a_window_has_the_mean_of_its_seeds_unless_most_lack_it():
    values = np.array([[1, 1, 1, 1, 1], [2, 2, 2, 2, np.nan], *[[3, 3, 3, np.nan, np.nan]] * 2])
    np.testing.assert_equal(mean_of_seeds(values), [2.25, 2.25, 2.25, 1.5, np.nan])
    np.testing.assert_equal(mean_of_seeds(values[-1:]), values[-1])


@pytest.mark.parametrize(
    ("values", "expected"),
    [
        (MIDDLES, ("gradual", 0, 40, 2, 38, 1, 0)),
        (MIDDLES.clip(10, 30), ("gradual", 10, 30, 10, 30, 1, 0)),
        (raised((25, 40)), ("step", 25, 40, 1, 5, None, 0)),
        (raised((11, 14)), ("temporary", 11, 14, 1, 5, None, 1)),
        (-raised((11, 22)), ("temporary", 11, 22, -1, -5, None, 1)),
        (raised((5, 9), (14, 21), (33, 37)), ("temporary", 5, 9, 1, 5, None, 3)),
    ],
)
def test_an_exact_shape_is_reproduced(values, expected):
    found, windows = fit(values), WindowMeans(np.arange(41.0), MIDDLES, values)
    assert found.levels == pytest.approx(values)
    change = change_of(found, windows, lambda spans: [values[a:b].mean() for a, b in spans])
    assert change[:7] == pytest.approx(expected)


def test_a_noisy_line_spans_the_whole_run():
    assert fit(MIDDLES + np.tile([-4, 4], 20)).curve == pytest.approx(MIDDLES / 40)


def test_seeds_share_the_shape_but_not_its_size():
    step = raised((25, 40)) - 2
    found = fit(step, 3 * step)
    assert found.levels == pytest.approx(2 * step)
    assert found.effects == pytest.approx([1 / 3, 1])


@pytest.mark.parametrize("spans", [[(10, 11), (30, 31)], [(39, 40)], [(0, 2)]])
def test_spikes_and_a_warm_up_have_no_shape(spans):
    assert fit(raised(*spans)) is None


def test_the_score_has_a_chi_squared_p_value():
    p_values = [fit(MIDDLES)._replace(score=score).p_value for score in (-1, 1.96**2)]
    assert p_values == pytest.approx([1, 0.05], abs=1e-4)

"""The interval of a slope that is not significant."""

import numpy as np
import pytest

from foundation_lab.analytics.stats.slopes import trend_of


@pytest.mark.parametrize("sign", [1, -1])
def test_a_random_walk_that_doubled_has_a_symmetric_interval(sign):
    walk = np.random.default_rng(0).normal(size=300).cumsum()[::sign]
    doubled, level = (
        trend_of(np.arange(300.0), walk + offset, 0.95, is_seconds=False) for offset in (0, 1000)
    )
    assert (doubled.direction, level.direction) == ("none", "none")
    assert (doubled.low + doubled.high) / 2 == pytest.approx(doubled.slope_per_second)
    assert (level.low + level.high) / 2 != pytest.approx(level.slope_per_second)

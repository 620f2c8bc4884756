"""The sizes of bars, and when values are a cloud of dots with a line through its medians."""

import numpy as np
import polars as pl
import pytest

from foundation_lab.analytics.plots import tables as usage_plots
from foundation_lab.analytics.plots.columns import has_fixed_interval
from foundation_lab.analytics.results.captions import About


@pytest.mark.parametrize(
    ("steps", "expected"),
    [
        ([], True),
        ([10, 10, 10, 30], True),
        ([10, 10, 10, 10, 10, 30, 30], False),
        ([10, 10, 9.1, 10.9], True),
        ([10, 10, 8.9, 11.1], False),
        ([1e-9, 2e-9, 4e-9, 8e-9], False),
        ([0, 0, 0, 0], False),
    ],
)
def test_samples_have_a_fixed_interval_if_three_quarters_of_the_steps_are_alike(steps, expected):
    assert has_fixed_interval(np.cumsum([0, *steps])) == expected


def test_panel_grows_with_its_rows_of_bars():
    def height(count):
        agents = pl.DataFrame(
            {"agent": [*"abcdefgh"][:count], "sent": 1, "handled": 1, "dropped": 0}
        )
        return usage_plots.agent_activity(agents, About("agent_activity", "Agents", "")).height

    assert height(8) - height(7) == 32

from math import inf

import numpy as np
import pytest

from foundation_lab.stream_metrics.durations import percentiles_of


@pytest.mark.parametrize(
    ("values", "expected"),
    [
        ([-inf, 1.0], [-inf, -inf, 1.0]),
        ([1.0, inf], [1.0, inf, inf]),
        ([inf, inf], [inf, inf, inf]),
    ],
)
def test_percentile_next_to_an_infinite_value_is_infinite(values, expected):
    assert percentiles_of(np.array(values), [0, 0.5, 1]) == expected

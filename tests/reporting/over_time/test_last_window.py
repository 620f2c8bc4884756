"""Steady traffic stays level to the end of every chart, wherever the recording ends."""

import numpy as np
import pytest

from foundation_lab.reporting.over_time.metrics import event_rates
from foundation_lab.reporting.over_time.requests import comparison, throughput
from foundation_lab.telemetry import events as e
from tests.reporting.worlds import play


def steady(until):
    """Return one request in the middle of every second."""
    times = np.arange(0.5, until).tolist()
    return play([(time, e.request.Finished("web", "ok", None, 0.1)) for time in times], until=until)


@pytest.mark.parametrize(
    ("until", "last_width"), [(30, 10), (30.01, 10.01), (34, 14), (36, 6), (3, 3)]
)
def test_short_remainder_belongs_to_the_window_before_it(until, last_width):
    (bars,) = throughput(steady(until), window=10).marks
    assert bars.lengths == pytest.approx(1, abs=0.01)
    assert (bars.width[-1], bars.width.sum()) == pytest.approx((last_width, until))
    for chart in (
        event_rates(steady(until), window=10),
        comparison({"a": steady(until)}, window=10),
    ):
        assert chart.marks[0].y == pytest.approx(1, abs=0.01)


@pytest.mark.parametrize("ends", [(20, 40), (40, 20)])
def test_each_line_of_a_comparison_ends_with_its_run(ends):
    chart = comparison({str(end): steady(end) for end in ends}, window=10)
    rates = {line.name: line.y.tolist() for line in chart.marks if line.panel == 0}
    assert rates == {"20": [1, 1], "40": [1, 1, 1, 1]}
    assert chart.panels[0].x.range == (0, 40)

"""Charts stay legible on paper and on logarithmic axes."""

import re

import pytest

from foundation_lab.charts.drawing.chart import Axis, Chart, Panel
from foundation_lab.charts.drawing.marks import Line
from foundation_lab.charts.page.inline import inline
from foundation_lab.charts.palette import BLUE
from foundation_lab.charts.plotly.figure import figure_of
from foundation_lab.units.clock import Clock


def stack(count):
    marks = [Line("a", [0.02, 9], [1, 2], BLUE, panel=panel) for panel in range(count)]
    return Chart(
        title="", panels=[Panel(Axis(scale="log"), Axis())] * count, marks=marks, height=300
    )


@pytest.mark.parametrize(("panels", "zoom"), [(5, []), (7, ["0.83"])])
def test_only_a_chart_that_is_taller_than_a_page_shrinks(panels, zoom):
    assert re.findall(r"--fit:([\d.]+)", inline(stack(panels), (0, 9), Clock()).body) == zoom


def test_horizontal_log_axis_has_too_few_ticks_to_label_every_digit():
    assert figure_of(stack(1)).layout.xaxis.nticks == 4

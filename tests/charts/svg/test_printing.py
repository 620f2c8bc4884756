"""Charts stay legible on paper and on logarithmic axes."""

import re

import numpy as np
import pytest

from foundation_lab.charts.drawing.chart import Axis, Chart, ChartPanel
from foundation_lab.charts.drawing.marks import Line
from foundation_lab.charts.drawing.scales import Scale
from foundation_lab.charts.page.graphic import graphic_of
from foundation_lab.charts.palette import BLUE
from foundation_lab.charts.plotly.figure import figure_of


def stack(count):
    marks = [Line("a", [0.02, 9], [1, 2], BLUE, panel=panel) for panel in range(count)]
    edges = [(1 - (n + 1) / count, 1 - n / count) for n in range(count)]
    panels = [ChartPanel(Axis(scale="log"), Axis(), upward=each) for each in edges]
    return Chart(title="", panels=panels, marks=marks, height=140 * (count + 1))


@pytest.mark.parametrize(("panels", "zoom"), [(4, []), (7, ["0.70"])])
def test_only_a_chart_that_is_taller_than_a_page_shrinks(panels, zoom):
    assert re.findall(r"--fit:([\d.]+)", graphic_of(stack(panels)).body) == zoom


def test_horizontal_log_axis_has_too_few_ticks_to_label_every_digit():
    assert figure_of(stack(1)).layout.xaxis.nticks == 4


def test_values_that_differ_only_by_a_float_error_are_level():
    scale, values = Scale(Axis()), np.array([0.1 + 0.2, 0.3])
    scale.include(values)
    assert scale.shares(values) == pytest.approx([0.5, 0.5])

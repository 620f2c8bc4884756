"""Axes in minutes or hours are relabelled in seconds, and nothing moves."""

import pytest

from foundation_lab.reporting.documents.time_axes import in_seconds
from foundation_lab.reporting.drawing.canvas import Canvas
from foundation_lab.reporting.drawing.chart import Axis
from foundation_lab.reporting.drawing.marks import Line


def chart(title, **options):
    canvas = Canvas("Load", Axis(title, range=(2, 12), **options), headings=["a", "b"])
    for panel in (0, 1):
        canvas.add(Line("load", [2, 12], [1, 2], panel=panel))
    return canvas.finish()


def test_panels_get_the_same_ticks_at_round_seconds():
    upper, lower = (each.x for each in in_seconds(chart("time (min)")).panels)
    assert (upper.title, lower.title, list(lower.tick_labels)) == (
        "",
        "time (s)",
        ["120", "240", "360", "480", "600", "720"],
    )
    assert upper.ticks == lower.ticks
    assert [60 * each for each in lower.ticks] == pytest.approx(list(map(float, lower.tick_labels)))


def test_other_axes_and_chosen_ticks_stay():
    for given in (chart("size (h)"), chart("time (min)", ticks=[5])):
        assert [each.x for each in in_seconds(given).panels] == [each.x for each in given.panels]

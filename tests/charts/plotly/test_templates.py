"""Figures under plotly's dark template."""

import copy
import json
from functools import cache

import numpy as np
import plotly.graph_objects as go
import plotly.io
import pytest

from foundation_lab import analytics, lab
from foundation_lab.charts.plotly.templates import is_dark
from foundation_lab.charts.svg.elements import channels
from foundation_lab.reporting import charts
from tests.reporting.worlds import incident

run = cache(incident)

FIGURES = {
    "latency": lambda: charts.latency(run()),
    "journey": lambda: charts.waterfall(run(), journey=True),
    "trends": lambda: lab.plot(lab.trends(run())),
    "service map": lambda: lab.plot(analytics.service_map(run())),
    "heat map": lambda: lab.plot(analytics.heat_map(run().requests, window=5)),
    "sequence": lambda: charts.sequence_diagram(lab.run("agents_vote", until=6)),
    "empty": lambda: charts.sequence_diagram(run()),
}


def contrast(colour, *backgrounds):
    """Return the ratio that WCAG 2 defines, on backgrounds that are listed from back to front."""
    behind = np.zeros(3)
    for *rgb, opacity in map(channels, filter(None, backgrounds)):
        behind += opacity * (rgb - behind)
    shares = np.array([channels(colour)[:3], behind]) / 255
    linear = np.where(shares <= 0.04045, shares / 12.92, ((shares + 0.055) / 1.055) ** 2.4)
    luminances = linear @ [0.2126, 0.7152, 0.0722] + 0.05
    return luminances.max() / luminances.min()


def colours_in(value, key=""):
    if isinstance(value, dict):
        return [colour for name, each in value.items() for colour in colours_in(each, name)]
    if "color" not in key:
        return []
    if isinstance(value, list):
        return [colour for each in value for colour in colours_in(each, key)]
    return [value] if isinstance(value, str) else []


def assert_readable_in_the_dark(figure):
    layout, template = figure.layout, figure.layout.template.layout
    paper, text = template.paper_bgcolor, layout.font.color or template.font.color
    assert contrast(text, paper) > 7
    assert contrast(layout.title.subtitle.font.color or text, paper) > 4.5
    for each in layout.annotations:
        assert contrast(each.font.color or text, paper, each.bgcolor) > 4.5, each
        assert contrast(each.arrowcolor or text, paper) > 3, each
    for part in (*figure.data, *layout.shapes):
        for colour in colours_in(part.to_plotly_json()):
            assert contrast(colour, paper) > 4, (part.name, colour)


@pytest.mark.parametrize("name", FIGURES)
def test_figure_is_readable_after_a_switch_and_can_switch_back(name):
    figure = FIGURES[name]()
    before, light = figure.to_json(), go.layout.Template(figure.layout.template)
    assert_readable_in_the_dark(figure.update_layout(template="plotly_dark"))
    figure.layout.template = light
    assert json.loads(figure.to_json()) == json.loads(before)


@pytest.mark.parametrize("name", ["latency", "sequence"])
def test_dark_default_applies_to_figures_but_not_to_their_pictures(name, monkeypatch):
    picture = FIGURES[name]().svg()
    monkeypatch.setattr(plotly.io.templates, "default", "plotly_dark")
    figure = FIGURES[name]()
    assert figure.svg() == picture
    assert_readable_in_the_dark(figure)


def test_copy_follows_its_own_template_and_keeps_the_colours_of_the_user():
    figure = FIGURES["latency"]().add_scatter(x=[1], y=[1], marker_color="#ffffff")
    before = figure.to_json()
    assert_readable_in_the_dark(copy.deepcopy(figure).update_layout(template="plotly_dark"))
    assert figure.to_json() == before


def test_template_is_dark_if_its_text_is_light():
    colours = ["White", "#eee", "rgb(200,200,200)", "black", "#444", "#2a3f5f"]
    found = [is_dark({"layout": {"font": {"color": colour}}}) for colour in colours]
    assert found == [True] * 3 + [False] * 3

"""Telling dark templates from light ones."""

from foundation_lab.charts.plotly.templates import is_dark


def test_template_is_dark_if_its_text_is_light():
    colours = ["White", "#eee", "rgb(200,200,200)", "black", "#444", "#2a3f5f"]
    found = [is_dark({"layout": {"font": {"color": colour}}}) for colour in colours]
    assert found == [True] * 3 + [False] * 3

"""Figures in notebooks: their pictures, which an edit takes away, and the dark theme."""

import copy
import json
import pickle
from xml.etree import ElementTree as ET

import IPython.display
import plotly.io
import pytest

from foundation_lab.reporting import charts
from tests.charts.svg.recorded import RECORDING
from tests.reporting.drawn import CHARTS
from tests.reporting.pages import ATTACK
from tests.reporting.views.recordings import burst
from tests.reporting.worlds import incident


def texts(svg):
    return {each.text for each in ET.fromstring(svg).findall(".//{*}*")}


@pytest.mark.parametrize("name", [*CHARTS, "waterfall"])
def test_picture_has_the_title_and_legend_also_after_a_copy(name):
    figure = {**CHARTS, "waterfall": charts.waterfall}[name](incident())
    picture = figure.svg()
    assert {figure.layout.title.text, *(each.name for each in figure.data)} <= texts(picture)
    assert pickle.loads(pickle.dumps(figure)).svg() == picture


EDITS = {
    "title": lambda figure: figure.update_layout(title="Mine"),
    "values": lambda figure: figure.data[0].update(y=[3, 4]),
    "format": lambda figure: figure.update_yaxes(tickformat=".0%"),
    "line": lambda figure: figure.add_vline(x=2),
    "frames": lambda figure: figure.update(frames=[{"name": "first"}]),
}


@pytest.mark.parametrize("name", EDITS)
def test_edited_figure_and_its_copy_have_no_picture_but_the_original_has(name):
    original = charts.throughput(RECORDING, window=5)
    figure = copy.copy(original)
    EDITS[name](figure)
    again = copy.deepcopy(figure)
    for each in (figure, again):
        with pytest.raises(ValueError, match="write_image"):
            each.svg()
    assert json.loads(again.to_json()) == json.loads(figure.to_json())
    assert original.svg().startswith("<svg")


def test_names_stay_text():
    svg = charts.waterfall(burst(f"\x1b{ATTACK}")).svg()
    assert any("</script>" in each for each in texts(svg) - {None})
    assert not ET.fromstring(svg).findall(".//{*}script")


def test_functions_of_charts_can_be_sent_to_other_processes():
    assert pickle.loads(pickle.dumps(charts.throughput)) is charts.throughput


@pytest.fixture
def outputs(monkeypatch):
    shown = []
    monkeypatch.setattr(plotly.io.renderers, "default", "plotly_mimetype")
    monkeypatch.setattr(IPython.display, "display", lambda bundle, **_: shown.append(bundle))
    return shown


def test_notebook_gets_the_interactive_figure_its_picture_and_its_theme(outputs):
    incident().plot(title="My title")._ipython_display_()
    figure, theme = outputs
    interactive, picture = figure.values()
    assert interactive["layout"]["title"]["text"] == "My title"
    assert ">My title</text>" in picture
    assert theme["text/html"].startswith("<style")


def test_only_a_figure_with_our_colours_is_darkened_also_in_plotlys_snapshot(outputs):
    for template in (None, "plotly_dark", "ggplot2"):
        figure = charts.throughput(RECORDING)
        (figure.update_layout(template=template) if template else figure).show()
    assert [".plot-img" in each["text/html"] for each in outputs[1::2]] == [True, False, False]


def test_edited_figure_is_shown_without_a_warning_and_without_the_old_picture(outputs):
    charts.throughput(incident()).add_vline(x=2).show()
    assert list(outputs[0]) == ["application/vnd.plotly.v1+json", "text/plain"]

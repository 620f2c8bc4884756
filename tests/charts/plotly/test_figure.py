"""Figures in notebooks: their pictures, also after edits, and the dark theme."""

import copy
import pickle
from xml.etree import ElementTree as ET

import IPython.display
import plotly.io
import pytest

from foundation_lab.charts.plotly.figure import Figure
from foundation_lab.reporting import charts
from tests.charts.svg.recorded import RECORDING
from tests.reporting.drawn import CHARTS, Picture, assert_near, box
from tests.reporting.pages import ATTACK
from tests.reporting.views.recordings import burst
from tests.reporting.worlds import incident


def texts(svg):
    return {each.text for each in ET.fromstring(svg).findall(".//{*}text")}


@pytest.mark.parametrize("name", [*CHARTS, "waterfall"])
def test_picture_has_the_title_and_legend_and_an_edit_changes_nothing_else(name):
    figure = getattr(charts, name)(incident())
    before, title = texts(figure.svg()), figure.layout.title.text
    assert {title, *(each.name for each in figure.data)} <= before
    assert texts(figure.update_layout(title_text="Mine").svg()) == before - {title} | {"Mine"}


def test_picture_shows_edited_values_axes_and_additions():
    figure = charts.throughput(RECORDING, window=5)
    figure.svg()
    figure.data[0].y = [1, 10]
    figure.data[1].visible = "legendonly"
    figure.add_scatter(x=[1, 9], y=[2, 50], name="mine", mode="markers", row=1, col=1)
    figure.add_hline(y=20).update_yaxes(type="log", range=[-1, 2])
    for each in (figure, copy.deepcopy(figure)):
        drawn = Picture(each.svg())
        assert_near(drawn.boxes("ok"), [(0, 5, 0.1, 1), (5, 10, 0.1, 10)])
        assert_near(drawn.markers("mine"), [(1, 2), (9, 50)])
        assert_near(box(*drawn.guides()), (0, 10, 20, 20))
        assert_near(drawn.faults(), [(2, 5)])
        assert drawn.legend == ["ok", "mine", "fault on"]


def test_picture_follows_an_edit_of_the_data_alone():
    figure = charts.throughput(RECORDING, window=5)
    figure.data[0].y = [3, 4]
    assert_near(Picture(figure.svg()).boxes("ok"), [(0, 5, 0, 3), (5, 10, 0, 4)])


def test_plain_plotly_traces_get_the_defaults_of_plotly():
    figure = (
        Figure().add_bar(x=["a", "b"], y=[2, 3], name="one").add_bar(x=["a"], y=[1], name="two")
    )
    assert_near(Picture(figure.svg()).boxes("two"), [(0, 0.4, 0, 1)])
    counted = Figure().add_scatter(y=[5, 7], name="m")
    assert_near(Picture(counted.svg()).shapes("m"), [[(0, 5), (1, 7)]])


@pytest.mark.parametrize(
    "options",
    [{"stackgroup": "one"}, {"fill": "toself"}, {"line_shape": "vh"}, {"marker_color": [1, 2]}],
)
def test_trace_that_a_picture_would_show_wrongly_is_refused(options):
    with pytest.raises(ValueError, match="Use write_image"):
        Figure().add_scatter(x=[1, 2], y=[1, 2], **options).svg()


def test_names_stay_text():
    svg = charts.waterfall(burst(f"\x1b{ATTACK}")).svg()
    assert any("</script>" in each for each in texts(svg))
    assert not ET.fromstring(svg).findall(".//{*}script")


def test_functions_of_charts_can_be_sent_to_other_processes():
    assert pickle.loads(pickle.dumps(charts.latency)) is charts.latency


@pytest.fixture
def outputs(monkeypatch):
    shown = []
    monkeypatch.setattr(plotly.io.renderers, "default", "plotly_mimetype")
    monkeypatch.setattr(IPython.display, "display", lambda bundle, **_: shown.append(bundle))
    return shown


def test_notebook_gets_the_interactive_figure_its_picture_and_its_theme(outputs):
    charts.latency(incident()).update_layout(title="My title")._ipython_display_()
    figure, theme = outputs
    interactive, picture = figure.values()
    assert interactive["layout"]["title"]["text"] == "My title"
    assert ">My title</text>" in picture
    assert theme["text/html"].startswith("<style")


def test_figure_that_cannot_be_drawn_is_still_shown(outputs):
    with pytest.warns(UserWarning, match="missing from exported notebooks: .* pie"):
        Figure().add_pie(values=[1, 2]).show()
    assert list(outputs[0]) == ["application/vnd.plotly.v1+json"]

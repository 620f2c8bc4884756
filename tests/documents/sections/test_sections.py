"""A user's own sections of a report. Seed 3."""

import base64
import copy
import json
from dataclasses import replace
from typing import NamedTuple

import pandas as pd
import plotly.graph_objects as go
import polars as pl
import pytest
from bs4 import BeautifulSoup
from IPython.display import HTML, SVG, Image, Markdown

from foundation_lab import analytics, lab
from foundation_lab.analytics.results.captions import about_of, described
from foundation_lab.documents.foreign_html import inert
from foundation_lab.prose import Note
from foundation_lab.reporting import charts, views, write_report
from tests.documents.sections.formats import page_of

MARKUP = '</td></section><marquee onstart="go()">x</marquee><a href="https://a.test">y</a>'
PNG = b"\x89PNG\r\n\x1a\n" + bytes(16)


@pytest.fixture(scope="module")
def run():
    return lab.run("first_run", until=5, seed=3)


def shown(sections):
    return BeautifulSoup(page_of(sections).html, "html.parser")


def cells(page):
    return [[cell.text for cell in row.select("th, td")] for row in page.select("tr")]


def test_sections_follow_the_verdict_in_the_given_order(run, tmp_path):
    table = lab.percentiles(run, by="service", q=0.9)
    figure = charts.plot(table, title="My own figure")
    own = ["## Advice\nBuy **three** more.", table, "## Picture", figure, views.explore(run)]
    page = write_report(run, tmp_path / "r.html", sections=own).read_text(encoding="utf-8")
    marks = ['id="answer"', ">Advice</h2>", "<strong>three</strong>", ">p90<", ">Picture</h2>"]
    marks += ["My own figure", "Slowest requests", 'id="overview"']
    places = [page.index(mark, page.index("<main>")) for mark in marks]
    assert places == sorted(places)


def test_each_heading_begins_a_section_also_in_indented_text():
    text = """
        Before.

        # One
        - a

        ```
        # no heading
        ```
        ## Two
        ### Detail
        """
    sections = shown(text).select("section")
    assert [each.h2 and each.h2.text for each in sections] == [None, "One", "Two"]
    assert sections[1].code.text == "# no heading\n"
    assert sections[2].h3.text == "Detail"


def test_dict_gives_the_headings():
    page = shown({"<i>A</i>": "text", "B": [pl.Series("n", [1]), "more"]})
    assert [each.text for each in page.select("h2")] == ["<i>A</i>", "B"]
    assert cells(page.select("section")[1]) == [["n"], ["1"]]


@pytest.mark.parametrize(
    "make",
    [
        lambda: MARKUP,
        lambda: f"## {MARKUP}",
        lambda: pl.DataFrame({MARKUP: [MARKUP]}),
        lambda: pl.DataFrame({"n": [[MARKUP]]}).lazy(),
        lambda: pd.DataFrame({MARKUP: [MARKUP]}, index=pd.Index([MARKUP], name=MARKUP)),
        lambda: pd.Series([MARKUP], name=MARKUP),
        lambda: pd.DataFrame({"n": [MARKUP]}).style,
        lambda: pd.DataFrame({"n": [1]}, index=[MARKUP]).style,
        lambda: lab.percentiles(pl.DataFrame({"duration": [1.0], "k": [MARKUP]}), by="k"),
        lambda: {MARKUP},
    ],
    ids=range(10),
)
def test_markup_in_text_and_frames_stays_text(make):
    page = shown([make()])
    assert not page.select("marquee, a")
    assert len(page.select("section")) == 1
    assert "<marquee" in page.text


def test_link_cannot_run_a_script_and_a_missing_image_is_reported():
    assert not shown("[x](javascript:alert(1))").select("a")
    with pytest.warns(UserWarning, match=r"plot\.png was omitted"):
        assert not shown("![plot](plot.png)").select("img[src]")


def test_frames_show_more_rows_than_a_notebook_and_keep_index_and_styles():
    assert len(cells(shown(pl.DataFrame({"n": range(150)})))) == 151
    frame = pd.DataFrame({"p": [0.25]}, index=pd.Index(["db"], name="service"))
    assert cells(shown(frame))[-1] == ["db", "0.25"]
    page = shown(frame.style.format("{:.0%}").highlight_max(color="gold"))
    assert cells(page)[-1] == ["db", "25%"]
    assert page.style.string.startswith("#own-1{")
    assert "gold" in page.style.string


def test_objects_appear_in_the_form_that_they_offer():
    class Result(NamedTuple):
        slope: float

    page = shown([Image(PNG), SVG("<svg><g/></svg>"), Markdown("*a*"), HTML("<u>b"), Result(2)])
    png, svg = (each["src"] for each in page.select("img"))
    assert png == f"data:image/png;base64,{base64.b64encode(PNG).decode()}"
    assert svg.startswith("data:image/svg+xml;base64,")
    assert (page.em.text, page.u.text, page.pre.text) == ("a", "b", "Result(slope=2)")


def test_figure_of_matplotlib_becomes_an_image():
    axes = pytest.importorskip("matplotlib.figure").Figure(figsize=(1, 1)).subplots()
    assert shown(axes).img["src"].startswith("data:image/png;base64,iVBOR")


def given_to_plotly(figure):
    return json.loads(shown(figure).select_one(".plotly-figure > script").string)


def test_only_an_unedited_figure_of_ours_does_without_the_script_of_plotly(run):
    ours = charts.throughput(run)
    figures = [ours, copy.deepcopy(ours), copy.deepcopy(ours).add_vline(x=1), go.Figure(go.Bar())]
    needs = ["plotly.min.js" in page_of(each).scripts for each in figures]
    assert needs == [False, False, True, True]


def test_plotly_gets_every_attribute_and_frame_but_no_secret():
    bars = go.Bar(x=["</script><!--", "redis://:s3cret@cache"], y=[7, 3])
    figure = go.Figure(bars, {"barnorm": "percent"}, [go.Frame(data=[go.Bar(y=[1, 9])])])
    assert given_to_plotly(figure) == json.loads(figure.to_json().replace("s3cret", "***"))


def test_object_that_needs_a_script_is_reported():
    with pytest.warns(UserWarning, match="third-party scripts"):
        shown(HTML('<div id="chart"></div><script>draw()</script>'))


def test_none_is_refused_before_a_file_is_written(run, tmp_path):
    with pytest.raises(TypeError, match=r"without calling \.show"):
        write_report(run, tmp_path / "r.html", sections=["text", None])
    assert not list(tmp_path.iterdir())


@pytest.mark.parametrize(
    ("markup", "kept"),
    [
        ('<meta http-equiv="refresh" content="0;url=https://a.test">a', "a"),
        ('<a href=" javascript:go()" onclick="go()">a', "<a>a</a>"),
        ('<img src="https://a.test/x.png"><iframe src="x"></iframe>', "<img>"),
        ("<div><b>a</div></div></main>b<!-- ", "<div><b>a</b></div>b"),
        ("<style>}body{display:none</style>", ""),
    ],
)
def test_foreign_html_loads_nothing_and_leaves_the_page_whole(markup, kept):
    assert inert(markup, "#own").removesuffix("&lt;!-- ") == kept


def test_own_charts_count_seconds_like_the_rest_of_the_page():
    rows = pl.DataFrame({"time": [0.0, 120.0, 300.0], "queue": [1.0, 5.0, 2.0]})
    page = BeautifulSoup(page_of(charts.plot(rows)).html, "html.parser")
    assert {"time (s)", "300"} <= set(page.stripped_strings)


def test_captions_do_not_address_the_programmer():
    table = analytics.heat_map(pl.DataFrame({"time": [0.0], "duration": [1.0]}))
    note = Note("these are several metrics", "filter by metric")
    table = described(table, replace(about_of(table), notes=(note,)))
    assert "filter by" in table._repr_html_()
    text = BeautifulSoup(page_of(table).html, "html.parser").text
    assert "These are several metrics." in text
    assert "filter" not in text
    assert "frame itself" not in text


def test_chart_for_webgl_is_drawn_as_svg_in_all_its_frames():
    def animation(trace):
        return go.Figure(trace(y=[4, 6], marker_color=[1, 2]), frames=[{"data": [trace(y=[1])]}])

    assert given_to_plotly(animation(go.Scattergl)) == given_to_plotly(animation(go.Scatter))


@pytest.mark.parametrize("trace", [go.Scatter3d(), go.Choropleth()], ids=lambda each: each.type)
def test_chart_that_cannot_be_shown_gives_a_warning_and_a_note(trace):
    with pytest.warns(UserWarning, match=f"type {trace.type} need .*Image"):
        assert "Figure omitted" in shown(go.Figure(trace)).text


def test_reference_link_finds_its_definition_anywhere_and_prefers_that_of_its_text():
    first = "See [one][1] and [two].\n\n## Sources\n\n[1]: https://a.test/1"
    second = "[1]: https://b.test/1\n[two]: https://b.test/2\n\n## More\nSee [one][1]."
    links = [each["href"] for each in shown([first, second]).select("a")]
    assert links == ["https://a.test/1", "https://b.test/2", "https://b.test/1"]


def test_results_and_frames_have_more_rows_than_in_a_notebook_and_no_note_on_frames():
    calls = pl.DataFrame({"service": [f"s{n}" for n in range(60)], "time": 0, "duration": 0.1})
    for table in (calls, analytics.heat_map(calls, by="service", bins=1)):
        page = shown([table])
        assert len(cells(page)) == 61
        assert "rows × columns" not in page.text

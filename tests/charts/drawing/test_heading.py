"""A finding takes one line of title, the subtitle as many as it needs, and no word is lost."""

import polars as pl
import pytest

from foundation_lab import lab
from foundation_lab.charts.drawing.canvas import Canvas
from foundation_lab.charts.drawing.marks import Line
from foundation_lab.charts.drawing.texts import text_width
from foundation_lab.charts.plotly.figure import figure_of
from tests.reporting.drawn import Picture

LONG = "From 120 s to 164 s, 97.2 % of the requests of orders failed instead of 0 %, " * 3 + "alas"


def figure(finding="", notes=(), title=None):
    canvas = Canvas("Topic")
    canvas.add(Line("line", [0, 1], [0, 1]))
    canvas.finding, canvas.notes = finding, list(notes)
    return figure_of(canvas.finish().retitled(title))


def test_long_texts_are_whole_and_the_panels_keep_their_height():
    short, long = figure().layout, figure(LONG, [LONG, "a note"]).layout
    title, subtitles = long.title.text, long.title.subtitle.text.split("<br>")
    assert title.endswith(",")
    assert " ".join([title, *subtitles]) == f"{LONG} Topic {LONG} · a note"
    assert text_width(title, long.title.font.size) <= 820
    assert max(text_width(line, 12) for line in subtitles) <= 820
    assert not any(line.startswith(("s ", "s,", "%")) for line in subtitles)
    assert long.margin.t - short.margin.t == long.height - short.height >= 15 * (len(subtitles) - 2)


@pytest.mark.parametrize(("words", "size"), [(10, 18), (17, 16), (20, 14)])
def test_title_is_as_large_as_one_line_allows(words, size):
    finding = " ".join(["node"] * words)
    title = figure(finding).layout.title
    assert (title.text, title.font.size) == (finding, size)


def test_finding_without_a_clause_that_fits_follows_the_topic():
    title = figure("node " * 19 + "(a, b, c, d)").layout.title
    assert (title.text, title.subtitle.text) == ("Topic", "node " * 19 + "(a, b, c, d)")


def test_word_that_is_longer_than_a_line_is_broken():
    lines = figure(title="W" * 100).layout.title.text.split("<br>")
    assert [len(line) for line in lines] == [58, 42]


def test_picture_has_all_lines_above_its_panel():
    drawn = Picture(figure(LONG, [LONG]).svg())
    top = float(drawn.panels[0].get("y"))
    above = [text for text in drawn.root.findall("{*}text") if float(text.get("y")) < top]
    assert " ".join(text.text for text in above) == f"{LONG} Topic {LONG}"
    assert top - float(above[-1].get("y")) < 50


def test_own_title_moves_the_finding_into_the_subtitle():
    result = lab.percentiles(pl.DataFrame({"size": [1.0, 3.0]}))
    title = lab.plot(result, title="<b>Ours</b>").layout.title
    assert title.text == "&lt;b&gt;Ours&lt;/b&gt;"
    assert title.subtitle.text.startswith(lab.plot(result).layout.title.text)

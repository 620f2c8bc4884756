"""Titles and subtitles take as many lines as they need, and lose no word."""

import polars as pl

from foundation_lab import lab
from foundation_lab.charts.drawing.canvas import Canvas
from foundation_lab.charts.drawing.marks import Line
from foundation_lab.charts.drawing.texts import text_width
from foundation_lab.charts.plotly.figure import figure_of
from tests.reporting.drawn import Picture

LONG = "From 120 s to 164 s, 97.2 % of the requests of orders failed instead of 0 %, " * 3 + "alas"


def figure(finding="", notes=()):
    canvas = Canvas("Topic")
    canvas.add(Line("line", [0, 1], [0, 1]))
    canvas.finding, canvas.notes = finding, list(notes)
    return figure_of(canvas.finish())


def test_long_texts_are_whole_and_the_panels_keep_their_height():
    short, long = figure().layout, figure(LONG, [LONG, "a note"]).layout
    titles, subtitles = long.title.text.split("<br>"), long.title.subtitle.text.split("<br>")
    assert " ".join(titles) == LONG
    assert " ".join(subtitles) == f"Topic {LONG} · a note"
    assert max(text_width(line, 18) for line in titles) <= 760
    assert max(text_width(line, 12) for line in subtitles) <= 760
    assert not any(line.startswith(("s ", "s,", "%")) for line in titles + subtitles)
    assert long.margin.t - short.margin.t == long.height - short.height >= 24 * (len(titles) - 1)


def test_word_that_is_longer_than_a_line_is_broken():
    lines = figure("W" * 100).layout.title.text.split("<br>")
    assert [len(line) for line in lines] == [42, 42, 16]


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

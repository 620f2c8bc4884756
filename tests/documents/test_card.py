import pickle

import pytest

from foundation_lab.documents.blocks import for_readers
from foundation_lab.documents.card import Card
from foundation_lab.documents.cells import Strong
from foundation_lab.documents.html import for_notebook
from foundation_lab.documents.layout import TextTable
from foundation_lab.documents.table import Table
from foundation_lab.documents.text import render
from foundation_lab.prose import Note, code, plain
from foundation_lab.units.clock import WallClock
from foundation_lab.units.values import PER_SECOND, SECONDS, SHARE, TEXT, TIME, Formatter

CARD = Card(
    "`web` is slow.",
    Table.of({"stream": TEXT, "p99": SECONDS}, [["web", Strong("12 s")]]),
    footer=["seed 1", Note("", "try more")],
    cautions=[Note("2 runs failed", "see `errors`")],
)


def test_layout_as_text():
    assert render(CARD.blocks()).splitlines() == [
        "`web` is slow.",
        "Caution: 2 runs failed; see `errors`.",
        "",
        "stream   p99",
        "web     12 s",
        "",
        "Seed 1. Try more.",
    ]


def test_html_has_every_part():
    for part in (">web</code> is slow", "<b>12 s</b>", "2 runs failed", "Seed 1."):
        assert part in for_notebook(CARD.blocks())


def test_advice_is_dropped_for_reports_even_after_pickling():
    blocks = for_readers(pickle.loads(pickle.dumps(CARD)).blocks())
    lines = render(blocks).splitlines()
    assert (lines[1], lines[-1]) == ("Caution: 2 runs failed.", "Seed 1.")


def test_names_stay_text():
    name = "<i>`\x1b[31m"
    card = Card(code(name), Table.of({name: TEXT}, [[name], [Strong(name)]]), [name], [name])
    assert "<i>" not in for_notebook(card.blocks())
    assert "\x1b" not in render(card.blocks()) + for_notebook(card.blocks())
    assert plain(f"{code('a`b')} and {code('c')}") == "a'b and c"


@pytest.mark.parametrize(
    ("unit", "in_seconds", "in_model_time"),
    [
        (SECONDS, "250 ms", "0.25"),
        (SHARE, "25 %", "25 %"),
        (PER_SECOND, "0.25/s", "0.25/unit"),
        (TIME, "0.25 s", "t=0.25"),
    ],
)
def test_values_get_their_unit(unit, in_seconds, in_model_time):
    assert Formatter().value(0.25, unit) == in_seconds
    assert Formatter(in_model_time=True).value(0.25, unit) == in_model_time
    assert Formatter().value(float("nan"), unit) == Formatter().value(None, unit) == "—"


@pytest.mark.parametrize(
    ("length", "text"),
    [(59, "-1 ms/s"), (60, "-60 ms/min"), (3600, "-3.6 s/h"), (86_400, "-86.4 s/day")],
)
def test_a_slope_suits_the_length_of_the_run(length, text):
    assert Formatter(WallClock(None, length)).slope(-0.001, SECONDS) == text
    assert Formatter(WallClock(None, length), in_model_time=True).slope(2, SECONDS) == "+2/unit"


@pytest.mark.parametrize(
    ("width", "lines"),
    [
        (34, ["1 s → 2 s  3 s → at least 7.48 min"]),
        (33, ["1 s → 2 s              3 s →", "           at least 7.48 min"]),
        (24, ["1 s →              3 s →", "  2 s  at least 7.48 min"]),
        (5, ["1 s →     3 s →", "  2 s  at least", "       7.48 min"]),
    ],
)
def test_table_that_is_too_wide_breaks_changes_and_then_bounds(width, lines):
    table = TextTable(["p50", "p99"], [["1 s → 2 s", "3 s → at least 7.48 min"]], {"p50", "p99"})
    assert table.text(width).splitlines()[1:] == lines

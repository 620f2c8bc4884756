"""Every format shows the same document."""

import math
import re
from dataclasses import replace

import pytest
from hypothesis import given, strategies as st

from foundation_lab.documents import excel, html, markdown, text
from foundation_lab.documents.blocks import (
    Figure,
    Listing,
    Markup,
    Paragraph,
    Role,
    Section,
    for_readers,
)
from foundation_lab.documents.cells import Change, Remarked
from foundation_lab.documents.layout import TextTable
from foundation_lab.documents.table import Column, Table
from foundation_lab.prose import Note
from foundation_lab.units.values import (
    COUNT,
    NUMBER,
    PER_SECOND,
    SECONDS,
    SHARE,
    SLOPE,
    TEXT,
    Formatter,
    OpenFigure,
)
from tests.documents.reading import sheets_of, table_of_text, tables_of_html, tables_of_markdown

SCALES = {"µs": 1e-6, "ms": 1e-3, "s": 1, "min": 60, "h": 3600, "%": 0.01, "/s": 1, "": 1}
NUMBERS = {
    SECONDS: st.floats(1e-4, 5_000),
    PER_SECOND: st.floats(0.01, 1e5),
    SHARE: st.floats(0.001, 0.99),
    NUMBER: st.floats(0.01, 1e6),
    COUNT: st.integers(0, 10**7),
}


@st.composite
def tables(draw):
    height = draw(st.integers(1, 4))
    columns = [Column("name", [f"row_{row}" for row in range(height)], TEXT)]
    for place, unit in enumerate(draw(st.lists(st.sampled_from(list(NUMBERS)), max_size=4))):
        values = st.lists(st.none() | NUMBERS[unit], min_size=height, max_size=height)
        columns.append(Column(f"c{place}", draw(values), unit))
    return Table(columns)


def displayed(table):
    """Return the cells of a table as each format for reading shows them."""
    return [
        table_of_text(text.render([table])),
        *tables_of_html(html.for_notebook([table])),
        *tables_of_html(html.for_page([table]).html),
        *tables_of_markdown(markdown.render("", [table])),
        sheets_of(excel.render("data", [table], numbers=False))["data"],
    ]


def as_sheet(table):
    return sheets_of(excel.render("data", [table]))["data"]


def parsed(cell):
    number, symbol = re.fullmatch(r"([\d,.]+) ?(.*)", cell).groups()
    return float(number.replace(",", "")) * SCALES[symbol]


def in_every_format(blocks):
    sheets = sheets_of(excel.render("T", blocks))
    return [
        text.render(blocks),
        html.for_notebook(blocks),
        html.for_page(blocks).html,
        markdown.render("T", blocks),
        "\n".join(str(cell) for rows in sheets.values() for row in rows for cell in row),
    ]


@given(tables())
def test_all_formats_show_the_same_numbers(table):
    first, *others = displayed(table)
    assert others == [first] * 4

    for place, column in enumerate(table.columns[1:], start=1):
        for value, shown, stored in zip(column.values, first[1:], as_sheet(table)[1:], strict=True):
            if value is None:
                assert (shown[place], stored[place]) == ("—", "")
            else:
                assert parsed(shown[place]) == pytest.approx(value, rel=0.006)
                assert stored[place] == pytest.approx(value, rel=1e-14)


@pytest.mark.parametrize("name", ["=1+1", "<b>a</b>", "a|b", "*a*", "@ops", "&amp;", "$a$"])
def test_a_name_stays_text(name):
    table = Table.of({name: TEXT, "n": COUNT}, [(name, 1)])
    assert displayed(table) == [[[name, "n"], [name, "1"]]] * 5


@pytest.mark.parametrize(
    ("cell", "shown", "stored"),
    [
        (
            Change(0.06, 5, is_significant=True),
            "60 ms → 5 s",
            {"p99_before (s)": 0.06, "p99 (s)": 5, "p99_significant": True},
        ),
        (Remarked(2, " (rising)"), "2 s (rising)", {"p99 (s)": 2, "p99_remark": "(rising)"}),
        (
            OpenFigure.between(66, math.inf),
            "at least 66 s",
            {"p99 (s)": "", "p99_at_least (s)": 66, "p99_at_most (s)": ""},
        ),
    ],
)
def test_a_cell_of_several_numbers_gets_a_column_for_each(cell, shown, stored):
    table = Table.of({"stream": TEXT, "p99": SECONDS}, [("web", cell)])
    assert [rows[1][1] for rows in displayed(table)] == [shown] * 5
    assert dict(zip(*as_sheet(table), strict=True)) == {"stream": "web", **stored}


def test_units_that_vary_by_row_get_a_column():
    table = Table.of({"value": [SECONDS, SHARE], "slope": SLOPE}, [(0.5, 0.001), (0.5, 0.01)])
    assert displayed(table)[0][1:] == [["500 ms", "+1 ms/s"], ["50 %", "+1 %/s"]]
    assert as_sheet(table) == [
        ["value", "slope (unit/s)", "unit"],
        [0.5, 0.001, "s"],
        [0.5, 0.01, "fraction"],
    ]


def test_model_time_is_not_called_seconds():
    table = Table.of({"wait": SECONDS}, [(90,)], write=Formatter(in_model_time=True))
    assert displayed(table)[0] == [["wait"], ["90"]]
    assert as_sheet(table) == [["wait (model time)"], [90]]


def test_workbook_has_what_is_not_displayed():
    columns = [Column("n", [1, 2, 3], COUNT, "number"), Column("id", "abc", is_displayed=False)]
    table = Table(columns).head(2)
    assert tables_of_html(html.for_notebook([table])) == [[["number"], ["1"], ["2"]]]
    assert all("2 of 3 rows" in shown for shown in in_every_format([table])[:-1])
    assert as_sheet(table) == [["n", "id"], [1, "a"], [2, "b"], [3, "c"]]

    hidden = replace(table, is_displayed=False)
    assert text.render([hidden]) == ""
    assert as_sheet(hidden) == as_sheet(table)


def test_group_is_named_once_but_on_every_row_of_a_sheet():
    rows = [("a", 1), ("a", 2), ("a", 3), ("b", 4)]
    table = Table.of({"fault": TEXT, "n": COUNT}, rows, is_grouped=True)
    (shown,) = tables_of_html(html.for_notebook([table]))
    assert [row[0] for row in shown[1:]] == ["a", "", "", "b"]
    assert [row[0] for row in as_sheet(table)[1:]] == ["a", "a", "a", "b"]


def test_every_text_reaches_every_format():
    paragraphs = [Paragraph([f"Said as {role.name}"], role) for role in Role]
    blocks = [Section("Title", [*paragraphs, Listing("listed()")])]
    for shown in in_every_format(blocks):
        assert all(f"Said as {role.name}" in shown for role in Role)
        assert "Title" in shown
        assert "listed()" in shown


def test_empty_section_is_omitted():
    blocks = [Section("Nothing", [Paragraph([""]), Table(), Figure(lambda: None)])]
    assert not any("Nothing" in shown for shown in in_every_format(blocks))


def test_only_a_browser_draws_a_figure():
    drawn = []
    figure = Figure(lambda: drawn.append(1) or Markup("picture"), [Paragraph(["Instead"])])
    shown = in_every_format([figure])
    assert ["picture" in each for each in shown] == [False, True, True, False, False]
    assert ["Instead" in each for each in shown] == [True, False, False, True, True]
    assert len(drawn) == 2


def test_readers_of_a_file_get_no_advice():
    note = Note("2 runs failed", "see errors")
    table = Table.of({"n": COUNT}, [(1,)], notes=[note])
    blocks = [Section("", [Paragraph([note], Role.CAUTION), table])]
    assert text.render(blocks).count("see errors") == 2
    assert text.render(for_readers(blocks)).count("2 runs failed.") == 2


def test_a_terminal_aligns_columns_after_wide_and_combining_characters():
    rows = [["日本", "1"], ["e\N{COMBINING ACUTE ACCENT}", "2"], ["abcde", "3"]]
    lines = TextTable(["name", "n"], rows, {"n"}).text().splitlines()
    assert [line.count(" ") for line in lines] == [3, 3, 6, 2]

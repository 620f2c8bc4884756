"""Every format has one order, also if a document is made of several results."""

import pickle
import re

import pytest
from bs4 import BeautifulSoup

from foundation_lab.charts import palette
from foundation_lab.charts.drawing.labels import short_labels
from foundation_lab.charts.names import NameStyles
from foundation_lab.documents import excel, html, markdown, page, text
from foundation_lab.documents.blocks import Context, KeyFigure, KeyFigures, Paragraph, Section
from foundation_lab.documents.card import Card
from foundation_lab.documents.cells import Change, Remarked, movement
from foundation_lab.documents.table import Table
from foundation_lab.units.values import SECONDS, SHARE, TEXT, Formatter, OpenFigure
from tests.documents.reading import sheets_of, tables_of_html

WORSE = Change(1, 4, is_significant=True, tone="bad")
NAMES = NameStyles({"web": palette.BLUE}, streams=frozenset({"web", "jobs"}))


def card(mark, names=NAMES):
    return Card(
        f"verdict_{mark}",
        Table.of({"stream": TEXT, "note": TEXT}, [["web", f"table_{mark}"]]),
        footer=["method_shared", f"method_{mark}"],
        cautions=[f"caution_{mark}"],
        findings=[f"finding_{mark}"],
        context=Context("shop", [f"context_{mark}"], names),
        figures=[KeyFigure(f"figure_{mark}", "1 s")],
    )


def in_workbook(blocks):
    return str(list(sheets_of(excel.render("shop", blocks)).values()))


FORMATS = {
    "text": text.render,
    "notebook": html.for_notebook,
    "page": lambda blocks: page.render("shop", blocks, "test"),
    "markdown": lambda blocks: markdown.render("shop", blocks),
}


def parts_of(output):
    return re.findall(
        r"(?:context|verdict|caution|figure|finding|table|method)_\w+", output.lower()
    )


@pytest.mark.parametrize("render", FORMATS.values(), ids=FORMATS)
def test_two_results_have_one_context_one_row_of_figures_and_one_method(render):
    blocks = [Section("", card("a").blocks()), Section("More", card("b").blocks())]
    assert parts_of(render(blocks)) == [
        *("context_a", "verdict_a", "caution_a", "figure_a", "finding_a", "table_a"),
        *("verdict_b", "caution_b", "finding_b", "table_b"),
        *("method_shared", "method_a", "method_b"),
    ]


def test_a_workbook_has_the_same_order_with_the_tables_on_their_own_sheets():
    assert parts_of(in_workbook(card("a").blocks())) == [
        *("context_a", "verdict_a", "caution_a", "figure_a", "finding_a"),
        *("method_shared", "method_a", "table_a"),
    ]


def test_the_method_precedes_the_appendix_which_keeps_only_its_own():
    appendix = Section("Appendix", card("b").blocks(), anchor="appendix", is_folded=True)
    found = parts_of(FORMATS["page"]([*card("a").blocks(), appendix]))
    assert found[found.index("table_a") :] == [
        *("table_a", "method_shared", "method_a"),
        *("verdict_b", "caution_b", "finding_b", "table_b", "method_b"),
    ]


def test_an_authors_result_stays_whole_and_its_colours_end_with_it():
    other = card("b", NameStyles({"web": palette.PINK}))
    blocks = [*card("a").opening(), Section("", other.blocks(), is_authors=True), card("a").table]
    output = FORMATS["page"](blocks)
    assert parts_of(output)[4:-1] == parts_of(FORMATS["page"](other.blocks()))
    keys = [key["style"] for key in BeautifulSoup(output, "html.parser").select("td .key")]
    assert keys == ["--colour:var(--pink)", "--colour:var(--blue)"]


def test_the_first_four_figures_are_shown_with_harm_first():
    tones = [None, "good", "bad", None, "bad"]
    figures = KeyFigures([KeyFigure("p99", str(at), tone=tone) for at, tone in enumerate(tones)])
    assert [(each.label, each.value) for each in figures.shown] == [("p99", at) for at in "2013"]


def test_the_parts_of_figures_and_contexts_stay_text():
    name = "<i>\x1b[31m"
    blocks = [
        Context(name, [name], NameStyles({name: palette.BLUE}, {name: f"…{name}"})),
        KeyFigures([KeyFigure(f"`{name}` {name}", f"1 {name}", name, "bad", name)]),
        Table.of({name: TEXT}, [[name]], title=name, subtitle=name),
    ]
    for kind, render in FORMATS.items():
        output = render(blocks)
        assert "\x1b" not in output
        assert kind in {"text", "markdown"} or "<i>" not in output


@pytest.mark.parametrize(
    ("before", "after", "unit", "expected"),
    [
        (0.0159, 2.8, SECONDS, "▲ 176×"),
        (3.34, 1.02, SECONDS, "▼ 3.3×"),
        (1, 1.996, SECONDS, "▲ 2.0×"),
        (1, 1.94, SECONDS, "▲ 94 %"),
        (0.0211, 0.0158, SECONDS, "▼ 25 %"),
        (0.5, 0.25, SHARE, "▼ 25 points"),
        (0, 2, SECONDS, "▲"),
        (1, OpenFigure.between(60, float("inf")), SECONDS, "▲"),
        (None, 2, SECONDS, ""),
        (2, 2, SECONDS, ""),
    ],
)
def test_size_of_a_change(before, after, unit, expected):
    assert movement(before, after, unit) == expected


def test_only_a_significant_change_has_a_colour_and_then_also_a_sign():
    changes = [WORSE, Change(1, 4, tone="bad"), Change(4, 1, is_significant=True, tone="good")]
    table = Table.of({"p99": SECONDS}, [[each] for each in changes])
    soup = BeautifulSoup(html.for_page([table]).html, "html.parser")
    assert tables_of_html(soup)[0][1:] == [
        ["1 s → 4 s ▲ 4.0×"],
        ["1 s → 4 s"],
        ["4 s → 1 s ▼ 4.0×"],
    ]
    assert [each["class"] for each in soup.select("b")] == [["bad"], ["good"]]
    assert table.layout().rows == [["1 s → 4 s ▲"], ["1 s → 4 s"], ["4 s → 1 s ▼"]]


def test_the_text_of_a_change_can_be_pickled():
    cell = Remarked(WORSE, "?").text(Formatter(), SECONDS)
    again = pickle.loads(pickle.dumps(cell))
    assert (again, again.after, again.tone) == ("1 s → 4 s? ▲", "4 s", "bad")


@pytest.mark.parametrize(
    "names",
    [
        [f"checkout_api_mobile_customers_region_{n}_authenticated" for n in range(1, 21)],
        ["inventory_postgres_primary_shard", "inventory_postgres_primary_shard_replica"],
        [f"{side}_api_mobile_customers_region_{n}_v2" for side in ("buy", "sell") for n in (1, 2)],
        ["x" * 30 + "a", "x" * 30 + "b", "x" * 31],
    ],
)
def test_long_names_get_short_labels_that_differ_and_stay_whole_in_sentences(names):
    labels = short_labels(names)
    assert len(set(labels.values())) == len(names)
    assert max(map(len, labels.values())) <= 24
    blocks = [Context("", [], NameStyles(labels=labels)), Paragraph([f"`{names[0]}`"])]
    assert BeautifulSoup(html.for_page(blocks).html, "html.parser").code.text == names[0]


def test_paper_gets_every_column_of_a_wide_table_in_parts_that_repeat_the_names():
    units = {"stream": TEXT} | {f"measurement_{n}": SECONDS for n in range(20)}
    table = Table.of(units, [["web", *range(1, 21)], ["jobs", *range(21, 41)]])
    soup = BeautifulSoup(html.for_page([table]).html, "html.parser")
    (whole,), parts = (tables_of_html(soup.select_one(each)) for each in (".scroll", ".printed"))
    assert 1 < len(parts) < 5
    for number, (name, *cells) in enumerate(whole):
        assert {part[number][0] for part in parts} == {name}
        assert [cell for part in parts for cell in part[number][1:]] == cells

"""A page, a Markdown file and a workbook show the same rows, columns, labels and lists."""

import warnings

import pandas as pd
import polars as pl
import pytest
from bs4 import BeautifulSoup

from foundation_lab import analytics
from foundation_lab.documents.author_markdown import reader
from tests.documents.sections.formats import markdown_of, page_of, workbook_of
from tests.lab.inputs import depot_sweep


def rows_in(page):
    rows = BeautifulSoup(page, "html.parser").select("tr")
    return [[cell.text.strip() for cell in row.select("th, td")] for row in rows]


def on_page(section):
    return rows_in(page_of(section).html)


def in_markdown(section):
    return rows_in(reader().render(markdown_of(section)))


def sheets(sections, **options):
    _, *tables = workbook_of(sections, **options).items()
    return dict(tables)


def in_sheet(section, **options):
    (rows,) = sheets(section, **options).values()
    return rows


# -- What a Styler hides ---------------------------------------------------------------------------


def accounts(note):
    index = pd.MultiIndex.from_tuples([("eu", "acme"), ("us", "zeta")], names=["area", "owner"])
    columns = pd.MultiIndex.from_tuples([("now", "memo"), ("then", "fee")], names=["era", "item"])
    return pd.DataFrame([[note, 701], ["late", 902]], index, columns).style


WORDS = {"eu", "acme", "us", "zeta", "area", "owner", "now", "memo", "then", "fee", "701", "902"}


@pytest.mark.parametrize("note", ["paid", "<paid>"])
@pytest.mark.parametrize(
    ("options", "hidden"),
    [
        ({"subset": []}, ""),
        ({"subset": [("us", "zeta")]}, "us zeta 902"),
        ({"subset": [("then", "fee")], "axis": 1}, "then fee 701 902"),
        ({}, "eu acme us zeta area owner"),
        ({"level": "owner"}, "acme zeta owner"),
        ({"axis": 1}, "now memo then fee"),
        ({"axis": 1, "level": "era"}, "now then"),
        ({"names": True}, "area owner"),
    ],
    ids=str,
)
def test_every_format_omits_exactly_what_is_hidden(note, options, hidden):
    styler = accounts(note).hide(**options)
    for rows in on_page(styler), in_markdown(styler), in_sheet(styler):
        words = {
            word.removesuffix(".0") for row in rows for cell in row for word in str(cell).split()
        }
        assert words & WORDS == WORDS - set(hidden.split())
        assert note in words
    assert styler.data.equals(accounts(note).data)


def test_table_with_markup_gains_no_row_numbers_or_empty_heading():
    styler = accounts("<paid>").hide().hide(axis=1)
    assert on_page(styler) == [["<paid>", "701"], ["late", "902"]]
    assert "era" not in page_of(accounts("<paid>").hide(axis=1, names=True)).html


def test_markup_in_a_hidden_column_does_not_cost_the_styles():
    styler = pd.DataFrame({"share": [0.25], "raw": ["<b>"]}).style.format({"share": "{:.0%}"})
    assert on_page(styler.hide(["raw"], axis=1))[-1] == ["0", "25%"]


def test_integer_level_stays_when_the_other_is_hidden():
    index = pd.MultiIndex.from_tuples([("acme", 404), ("zeta", 503)])
    styler = pd.DataFrame({"n": [7, 9]}, index).style.hide(level=0)
    assert in_sheet(styler)[1:] == [[404, 7], [503, 9]]


def test_hidden_index_is_no_column_whether_or_not_rows_are_hidden():
    frame = pd.DataFrame({"n": [7, 8, 9]})
    for styler in frame.style.hide([0]).hide(), frame[1:].rename_axis("id").style.hide():
        assert in_markdown(styler) == [["n"], ["8"], ["9"]]
        assert in_sheet(styler) == [["n"], [8], [9]]


def test_styled_result_keeps_its_units_unless_something_is_hidden():
    result = analytics.steady_state(
        pd.DataFrame({"time": [0], "duration": [1.0], "k": ["a"]}), by="k"
    )
    assert in_sheet(result.style) == in_sheet(result.style.hide()) == in_sheet(result)
    assert "k" not in in_sheet(result.style.hide(["k"], axis=1))[0]


# -- What a Styler masks ---------------------------------------------------------------------------


def clients(note):
    index = pd.Index(["acme", "zeta"], name="owner")
    columns = {"iban": [7351, 8812], "lat": [52.5163, 48.8584], "note": [note, None]}
    return pd.DataFrame(columns, index).rename_axis(columns="field")


MASKS = {
    "format": (lambda frame: frame.style.format({"iban": lambda _: "****"}), "7351 8812"),
    "one cell": (lambda frame: frame.style.format("?", subset=("zeta", "iban")), "8812"),
    "precision": (lambda frame: frame.style.format(precision=1), "5163 8584"),
    "constructor": (lambda frame: type(frame.style)(frame, precision=1), "5163 8584"),
    "format_index": (lambda frame: frame.style.format_index(lambda name: name[0]), "acme zeta"),
    "relabel_index": (lambda frame: frame.style.relabel_index([1, 2]), "acme zeta"),
    "headings": (lambda frame: frame.style.relabel_index(list("ABC"), axis=1), "iban"),
}
if hasattr(pd.DataFrame().style, "format_index_names"):
    MASKS["names"] = (lambda frame: frame.style.format_index_names(lambda _: "?"), "owner")


@pytest.mark.parametrize("note", ["paid", "<paid>"])
@pytest.mark.parametrize("mask", MASKS)
def test_every_format_omits_exactly_what_is_masked(mask, note):
    style, masked = MASKS[mask]
    words = {"7351", "8812", "5163", "8584", "acme", "zeta", "iban", "owner"}
    styler = style(clients(note))
    for shown in on_page, in_markdown, in_sheet, lambda each: in_sheet(each, numbers=False):
        text = str(shown(styler))
        assert {word for word in words if word not in text} == set(masked.split())
    assert styler.data.equals(clients(note))


def test_cells_that_no_format_changes_stay_numbers_in_a_sheet():
    frame = pd.DataFrame({"share": [0.25, 0.5], "p99": [0.123456789, None], "n": [7, 9]})
    styler = frame.style.format({"share": "{:.0%}"}, na_rep="unknown")
    assert in_sheet(styler)[1:] == [["25%", 0.123456789, 7], ["50%", "unknown", 9]]


@pytest.mark.parametrize("note", ["paid", "<paid>"])
@pytest.mark.parametrize("shown", [on_page, in_markdown, in_sheet])
def test_format_that_raises_is_not_replaced_by_the_value(shown, note):
    with pytest.raises(TypeError):
        shown(clients(note).style.format({"iban": lambda number: "****" + number[-2:]}))
    with pytest.raises(ValueError, match="format code"):
        shown(clients(note).style.format_index("{:.1f}"))


def test_title_and_caption_of_a_result_do_not_quote_what_is_masked():
    calls = pd.DataFrame({"time": [0, 1], "duration": [1.0, 2.0], "tenant": ["acme", "zeta"]})
    result = analytics.steady_state(calls, by="tenant")
    for shown in page_of, markdown_of, workbook_of:
        assert "tenant" in str(shown(result))
        assert "tenant" not in str(shown(result.style.hide(["tenant"], axis=1)))


# -- Labels ----------------------------------------------------------------------------------------


@pytest.mark.parametrize("numbers", [False, True])
@pytest.mark.parametrize("labels", [[200, 503], [1, 0], pd.RangeIndex(1, 3)], ids=str)
def test_integer_labels_of_a_series_are_in_every_format(labels, numbers):
    counts = pd.Series([950, 50], labels, name="requests")
    first, second = labels
    assert (
        in_markdown(counts)[1:] == on_page(counts)[1:] == [[f"{first}", "950"], [f"{second}", "50"]]
    )
    assert in_sheet(counts, numbers=numbers) == [["requests", "index"], [950, first], [50, second]]


def test_filtered_frame_keeps_its_labels_in_every_format():
    slow = pd.DataFrame({"p99": [1, 8, 9]}).query("p99 > 5")
    assert in_markdown(slow)[1:] == on_page(slow)[1:] == [["1", "8"], ["2", "9"]]
    assert in_sheet(slow) == [["p99", "index"], [8, 1], [9, 2]]


@pytest.mark.parametrize(
    "table", [pd.Series([8, 9], name="n"), pl.Series("n", [8, 9])], ids=["pandas", "polars"]
)
def test_row_numbers_get_no_column(table):
    assert in_markdown(table) == [["n"], ["8"], ["9"]]
    assert in_sheet(table) == [["n"], [8], [9]]


def test_named_labels_stay_in_the_first_column():
    counts = pd.Series({503: 50}, name="n").rename_axis("code")
    assert in_sheet(counts) == [["code", "n"], [503, 50]]


@pytest.mark.parametrize("note", ["ok", "<ok>"])
def test_every_format_shows_the_labels_that_a_styler_sets(note):
    frame = pd.DataFrame({"a": [note, "x", "y"], "b": [1, 2, 3]}, index=["p", "q", "r"])
    styler = (
        frame.style.hide(["q"]).relabel_index(["R&amp;D", "Ops"]).format_index(str.upper, axis=1)
    )
    for rows in on_page(styler), in_markdown(styler):
        assert [rows[0][1:], *rows[1:]] == [["A", "B"], ["R&D", note, "1"], ["Ops", "y", "3"]]
    assert in_sheet(styler) == [["index", "A", "B"], ["R&D", note, 1], ["Ops", "y", 3]]


def test_one_level_of_labels_can_be_formatted():
    styler = (
        accounts("paid").format_index(str.upper, level=1).format_index(str.title, axis=1, level=0)
    )
    headings, first, _ = in_markdown(styler)
    assert (headings[2:], first[:2]) == (["Now memo", "Then fee"], ["eu", "ACME"])


# -- Lists -----------------------------------------------------------------------------------------


def depths_in(page):
    items = BeautifulSoup(page, "html.parser").select("li")
    return [len(item.find_parents("li")) for item in items]


@pytest.mark.parametrize(
    ("text", "depths"),
    [
        ("- db\n  - replica\n  - pool", [0, 1, 1]),
        ("* db\n    * replica\n        * eu\n", [0, 1, 2]),
        ("1. db\n   1. replica\n   2. pool", [0, 1, 1]),
        ("1) db\r\n\r\n   - replica", [0, 1]),
        ("- db\n\t- replica\n- cache", [0, 1, 0]),
        ("    - db\n      - replica", [0, 1]),
        ("\n    - db\n      - replica\n    - cache\n    ", [0, 1, 0]),
        ("- db\n      - replica\n    ", [0, 1]),
        # Only the program indents these.
        ("- db\n    - cache\n    ", [0, 0]),
        ("- db\n        - cache", [0, 0]),
        ("Steps:\n    - db\n    - cache", [0, 0]),
    ],
)
def test_list_has_the_same_shape_in_every_format(text, depths):
    assert depths_in(page_of(text).html) == depths_in(reader().render(markdown_of(text))) == depths
    cell = "\n".join(cell for _, cell in workbook_of(text)["answer"][1:])
    items = [line for line in cell.split("\n") if not line.endswith(":")]
    assert [line.count("    ") for line in items] == depths


@pytest.mark.parametrize("rest", ["## Next", "Then wait."])
def test_text_at_the_margin_of_a_list_shows_that_the_program_indents_it(rest):
    assert markdown_of(f"- db\n    - cache\n\n    {rest}") == f"- db\n- cache\n\n{rest}"


def test_a_nested_list_may_have_a_paragraph():
    text = "- db\n  - replica\n\n  It is slow."
    assert markdown_of(text) == text


def test_indented_paragraph_does_not_join_the_list_above_it():
    assert markdown_of("- db\n\n    Then wait.") == "- db\n\nThen wait."


# -- Excel's limits --------------------------------------------------------------------------------


@pytest.mark.parametrize(
    "heading",
    ["🔥" * 40, "a" + "🔥" * 15, "a" * 40, "'a/b: [c]?*\\'", "History", "\udc80\uffff", ""],
    ids=range(7),
)
def test_any_heading_gives_a_sheet_for_each_table(heading):
    found = sheets({heading: [pl.DataFrame({"n": [number]}) for number in range(11)]})
    assert [rows[1] for rows in found.values()] == [[number] for number in range(11)]
    assert max(len(name.encode("utf-16-le")) for name in found) <= 2 * 31


def test_sheets_of_a_sweep_keep_their_endings_under_any_heading():
    _, intervals, runs = sheets({"🔥" * 30: depot_sweep()})
    assert (intervals, runs) == ("🔥" * 10 + " settings", "🔥" * 10 + " runs")
    assert len(sheets({"a" * 21 + " runs": depot_sweep()})) == 3


def test_only_a_table_that_does_not_fit_gives_a_warning(monkeypatch):
    monkeypatch.setattr("foundation_lab.documents.excel.SHEET_ROWS", 2)
    with warnings.catch_warnings(action="error"):
        assert len(in_sheet(pd.DataFrame([range(16_384)] * 2))) == 3
    with pytest.warns(UserWarning, match="'Wide' .* 16,385"):
        assert len(in_sheet({"Wide": pd.DataFrame([range(16_385)])})[0]) == 16_384
    with pytest.warns(UserWarning, match="'Long'"):
        assert in_sheet({"Long": pl.Series("n", [1, 2, 3])}) == [["n"], [1], [2]]


@pytest.mark.parametrize("numbers", [False, True])
def test_a_styled_analysis_keeps_its_units_but_not_what_is_hidden(numbers):
    result = analytics.steady_state(
        pd.DataFrame({"time": [0, 1, 2], "duration": [0.25, 0.5, 0.75]})
    )
    whole = in_sheet(result.style, numbers=numbers)
    hidden = in_sheet(result.style.hide([result.columns[-1]], axis=1), numbers=numbers)
    assert hidden == [row[:-1] for row in whole]
    assert hidden[0][0] == ("time (s)" if numbers else "time")


@pytest.mark.parametrize("note", ["paid", "<paid>"])
def test_every_format_shows_cells_as_a_styler_formats_them(note):
    frame = pd.DataFrame({"card": ["4111", "5500"], "fee": [0.5, 0.25], "note": note})
    styler = frame.style.format({"card": lambda _: "****", "fee": "{:.0%}"}).hide()
    expected = [["card", "fee", "note"], ["****", "50%", note], ["****", "25%", note]]
    assert on_page(styler) == in_markdown(styler) == in_sheet(styler) == expected
    assert frame["card"].tolist() == ["4111", "5500"]


@pytest.mark.parametrize("note", ["paid", "<paid>"])
def test_hidden_rows_are_not_formatted(note):
    cells = {"raw": 7, "fee": ["n/a", 0.5], "note": note}
    styler = pd.DataFrame(cells, index=["total", 0.25]).style.hide(["total"]).hide(["raw"], axis=1)
    styler.format("{:.0%}", subset="fee").format_index("{:.1%}")
    for headings, *rows in on_page(styler), in_markdown(styler):
        assert (headings[1:], rows) == (["fee", "note"], [["25.0%", "50%", note]])


def test_markdown_shows_the_text_of_a_format_with_markup():
    frame = pd.DataFrame({"n": [1200], "url": "https://shop.test/a", "p99": 0.0002}, index=["web"])
    styler = frame.style.format({"n": "<b>{}</b>", "p99": lambda _: "<1 ms"})
    styler.format(subset="url", hyperlinks="html").format_index("<i>{}</i>")
    assert in_markdown(styler)[1] == ["web", "1200", "https://shop.test/a", "<1 ms"]

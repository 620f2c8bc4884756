"""Names survive a Markdown parser as text, and GitHub can make no mentions or links of them."""

import pytest

from foundation_lab.documents import markdown
from foundation_lab.documents.card import Card
from foundation_lab.documents.cells import Strong
from foundation_lab.documents.layout import TextTable
from foundation_lab.documents.table import Table
from tests.reporting.pages import rendered

FORMATTING = ["a|b", r"a\|b", "*a*", "__a__", "~~a~~", "[a](b)", "![a](b)", "<b>a</b>", "&amp;"]
BLOCKS = ["# a #", "- a", "+ a", "1. a", "2) a", "> a", "---", "<!-- a", "a\\", "```", "a\n# b"]
LINKED = ["@ops", "#12", "GH-12", "https://a.test", "www.a.test", ":tada:", "$a$", "@a|`b"]


@pytest.mark.parametrize("name", FORMATTING + BLOCKS + LINKED)
def test_a_name_stays_text_in_headings_and_tables(name):
    table = markdown.table(TextTable([name, "n"], [[name, Strong(name)]]))
    page = rendered(markdown.blocks(markdown.heading(name), table))
    shown = name.replace("\n", " ")
    assert [each.text for each in page.select("h2, th, td")] == [shown, shown, "n", shown, shown]
    assert len(page.select("strong")) == 1
    if name in LINKED:
        assert [each.text for each in page.select("code")] == 4 * [name]


@pytest.mark.parametrize("name", FORMATTING + BLOCKS + LINKED)
def test_a_name_starts_no_block(name):
    page = rendered(markdown.paragraphs(name))
    assert [each.text for each in page.find_all("p", recursive=False)] == name.split("\n")


def test_ordinary_text_needs_no_escapes():
    text = "1.5 s for error_rate of `db` at 12:30:05 (95 %)"
    assert markdown.paragraphs(text) == text


def test_a_mention_next_to_a_name_is_part_of_its_code():
    assert rendered(markdown.inline("`db`@ops")).code.text == "db@ops"


def test_a_card_keeps_all_its_parts_in_order():
    table = Table.of({"a": None, "b": None}, [["x", 1]])
    card = Card("Head", table, ["foot"], ["risk"], ["more"], ["fact"])
    page = rendered(markdown.render("", card.blocks()))
    texts = [each.text for each in page.select("p, td")]
    assert texts == ["Head", "More.", "⚠ Risk.", "Fact.", "x", "1", "Foot."]
    assert [each.get("style") for each in page.select("td")] == [None, "text-align:right"]

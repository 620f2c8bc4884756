"""A view whose figure is its answer has no verdict."""

import pytest
from bs4 import BeautifulSoup
from python_calamine import CalamineWorkbook

from foundation_lab.documents.view import Opening, View
from foundation_lab.reporting import write_report


@pytest.mark.parametrize("sentence", ["", "It is slow."])
def test_only_a_sentence_takes_room_in_a_view_a_page_and_a_workbook(sentence, tmp_path):
    opening = Opening(sentence, is_trouble=False)
    view, expected = View("Shop", "<p>figure</p>", 10, opening=opening), [sentence] * bool(sentence)
    assert (opening.height > 0) == bool(sentence)
    in_view = BeautifulSoup(view.fragment(), "html.parser").select(".opening")
    page = write_report(view, tmp_path / "r.html").read_text(encoding="utf-8")
    in_page = BeautifulSoup(page, "html.parser").select("#answer")
    assert [each.text.removeprefix("Verdict") for each in in_view + in_page] == 2 * expected
    with CalamineWorkbook.from_path(write_report(view, tmp_path / "r.xlsx")) as book:
        rows = book.get_sheet_by_name("answer", load_merged_cells=False).to_python()
    assert [text for heading, text in rows if heading == "Verdict"] == expected

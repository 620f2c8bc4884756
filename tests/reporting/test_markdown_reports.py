"""A `.md` report is Markdown for every subject, and replaces only an unedited report."""

import re
import sys

import pandas as pd
import polars as pl
import pytest
from bs4 import BeautifulSoup

from foundation_lab import lab
from foundation_lab.documents.view import View
from foundation_lab.errors import MissingExtra
from foundation_lab.prose import plain
from tests.reporting.kiosk import KINDS, result, run
from tests.reporting.pages import rendered, table_rows

FIGURE = View("Figure", "<p>figure</p>", 10)


@pytest.fixture
def report(tmp_path):
    return lambda subject, **options: rendered(
        lab.report(subject, tmp_path / "r.md", **options).read_text(encoding="utf-8")
    )


def test_a_run_has_its_verdicts_finding_and_tables(report):
    page = report(run(0.4), title="<b> @ops", sections={"Plan": "Add **two**."}, command="make")
    assert (page.h1.text, page.h1.code.text, page.pre.text) == ("<b> @ops", "@ops", "make\n")
    rows = table_rows(page)
    assert ["400 ms", "missed"] in [row[1:3] for row in rows]
    assert ["web", "198", "5.56 %"] in [[*row[:2], row[2][:6]] for row in rows if row[2:]]
    assert ["till", "backend", "50"] in [row[:3] for row in rows]
    bold = {each.text for each in page.select("strong")}
    assert "two" in bold
    assert "missed" in page.strong.text
    assert plain(lab.impact(run(0.4)).headline) in page.text
    assert run(0.4).digest in page.text
    brief = table_rows(report(run(0.4), appendix=False))
    assert brief == rows[: len(brief)] != rows


@pytest.mark.parametrize("kind", KINDS)
def test_a_result_has_the_same_headline_and_table_everywhere(kind, report, tmp_path):
    found = result(kind)
    html = BeautifulSoup(found.report(tmp_path / "r.html").read_bytes(), "html.parser")
    assert html.select(".fl-view svg")
    in_notebook = table_rows(BeautifulSoup(found._repr_html_(), "html.parser"))
    assert in_notebook[0] in table_rows(html)
    if kind == "Results":  # Markdown has no colours, so its table of settings has words instead
        in_notebook = [
            [re.sub("^200 ms ▲ 2.0×$", "200 ms (worse)", text) for text in row]
            for row in in_notebook
        ]
    alone, as_section = report(found), report(FIGURE, sections=[found])
    assert alone.strong.text == as_section.strong.text == plain(found.headline)
    assert table_rows(as_section) == in_notebook
    assert table_rows(alone)[: len(in_notebook) if kind == "Changes" else None] == in_notebook


def test_a_comparison_of_dataframes_has_a_table(report):
    before, after = (pl.DataFrame({"duration": [size] * 400}) for size in (0.1, 0.3))
    page = report(lab.compare(before, after))
    assert [row[:2] for row in table_rows(page)] == [["all requests", "p50 latency"]]
    assert page.td.parent.strong.text == "100 ms → 300 ms ▲ 3.0×"


def test_sections_keep_their_markdown_but_not_their_html(report):
    text = "<img src=x> `<i>` <https://a.test>\n\n```\n<open>"
    frames = [pd.DataFrame({"a": ["x|y"], "b": [1 / 3]}), pl.DataFrame({"a": ["*z*"]})]
    page = report(FIGURE, sections=[text, *frames, FIGURE, {"Other": {"<u>"}}])
    assert not page.select("img, i, u")
    assert [each.text.strip() for each in page.select("code")] == ["<i>", "<open>", "{'<u>'}"]
    assert page.a["href"] == "https://a.test"
    assert table_rows(page) == [["x|y", "0.333333"], ["*z*"]]
    assert page.text.count("Figure “Figure” omitted. Save the report as .html or .pdf") == 2


@pytest.mark.parametrize("line_end", [b"\n", b"\r\n"])
def test_an_earlier_report_is_replaced(line_end, report, tmp_path):
    path = result("Results").view().save(tmp_path / "r.md")
    path.write_bytes(path.read_bytes().replace(b"\n", line_end))
    assert report(FIGURE, title="Later").h1.text == "Later"


@pytest.mark.parametrize("own", [b"# Mine\n", b"# Mine\nREPORT", b"REPORTMine\n"])
def test_a_users_file_is_kept_even_with_a_report_pasted_into_it(own, tmp_path):
    path = lab.report(FIGURE, tmp_path / "README.md")
    content = own.replace(b"REPORT", path.read_bytes())
    path.write_bytes(content)
    with pytest.raises(FileExistsError):
        lab.report(FIGURE, path)
    assert path.read_bytes() == content


@pytest.mark.parametrize("name", ["r.md", "r.markdown", "r.XLSX"])
def test_a_figure_is_not_saved_as_html_under_another_name(name, tmp_path):
    with pytest.raises(ValueError, match=r"\.html or \.pdf"):
        FIGURE.save(tmp_path / name)
    assert not list(tmp_path.iterdir())


def test_nothing_is_written_without_xlsxwriter(monkeypatch, tmp_path):
    monkeypatch.setitem(sys.modules, "xlsxwriter", None)
    with pytest.raises(MissingExtra):
        lab.report(FIGURE, tmp_path / "r.xlsx")
    assert not list(tmp_path.iterdir())

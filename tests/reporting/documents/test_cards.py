"""The results of analyses in reports."""

from dataclasses import replace

from bs4 import BeautifulSoup

from foundation_lab import lab
from foundation_lab.documents.card import Card
from foundation_lab.documents.layout import TextTable
from foundation_lab.prose import Note, plain
from foundation_lab.reporting.documents import patterns, run_workbook
from tests.reporting.pages import sheets


def page_of(subject, folder):
    text = lab.report(subject, folder / "r.html").read_text(encoding="utf-8")
    return BeautifulSoup(text, "html.parser")


def test_an_analysis_has_a_report_of_its_own(tmp_path):
    result = lab.percentiles(lab.run("shop", until=5))
    page, book = page_of(result, tmp_path), sheets(lab.report(result, tmp_path / "r.xlsx"))
    assert plain(result.headline) in page.main.text
    assert page.select(".figure svg")
    assert [row.td.text for row in page.select("tbody tr")] == result.frame["stream"].to_list()
    assert book["answer"][0][1].startswith(plain(result.headline))
    assert [row[1] for row in book["percentiles"][1:]] == result.frame["count"].to_list()


def test_findings_show_cards_without_advice(tmp_path, monkeypatch):
    table = TextTable(["stream"], [["<web>"]])
    card = Card("`<web>` is slow.", table, ["seed 1"], [Note("few rows", "pass more")])
    run = lab.run("first_run", until=1)
    result = replace(lab.percentiles(run), _card=card)
    for module in (patterns, run_workbook):
        monkeypatch.setattr(module, "analyses_of", lambda _: [("Trends", result)])
    finding = page_of(run, tmp_path).select("#analyses dd")[-1]
    assert (finding.code.text, finding.td.text) == ("<web>", "<web>")
    assert finding.span.text == "⚠ Few rows."
    book = sheets(lab.report(run, tmp_path / "r.xlsx"))
    assert dict(book["answer"])["Trends"] == "<web> is slow.\nFew rows.\nSeed 1."

"""Reads a page as a browser does, and has a text that must never become markup."""

import html.parser
from pathlib import Path
from tempfile import TemporaryDirectory

from bs4 import BeautifulSoup, SoupStrainer
from markdown_it import MarkdownIt
from python_calamine import CalamineWorkbook

from foundation_lab import lab
from foundation_lab.documents import text

ATTACK = "<script>alert(1)</script></script>\"'<!--&<img src=x onerror=alert(2)>"


class Page(html.parser.HTMLParser):
    """The elements, scripts and text of a page, as parsed by a browser."""

    def __init__(self, source: str) -> None:
        super().__init__()
        self.elements: list[tuple[str, dict[str, str | None]]] = []
        self.scripts: list[str] = []
        self.text = ""
        self.feed(source)
        self.close()

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self.elements.append((tag, dict(attrs)))
        if tag == "script":
            self.scripts.append("")

    def handle_data(self, data: str) -> None:
        if self.elements and self.elements[-1][0] == "script" and self.cdata_elem == "script":
            self.scripts[-1] += data
        elif self.cdata_elem != "style":
            self.text += data


def render(run, ending="html", **options):
    """Return the text of a report."""
    with TemporaryDirectory() as folder:
        return lab.report(run, Path(folder, f"report.{ending}"), **options).read_text("utf-8")


def printed(card):
    return text.render(card.blocks())


def rendered(markdown):
    """Parse Markdown with GitHub's tables, in which raw HTML takes effect."""
    parser = MarkdownIt("commonmark").enable(["table", "strikethrough"])
    return BeautifulSoup(parser.render(markdown), "html.parser")


def table_rows(page):
    rows = page.select("tbody tr")
    return [[cell.text.replace("\xa0", " ") for cell in row.select("td")] for row in rows]


def sheets(path):
    book = CalamineWorkbook.from_path(path)
    return {
        name: book.get_sheet_by_name(name, load_merged_cells=False).to_python()
        for name in book.sheet_names
    }


def read_table(page, anchor):
    """Return the rows of the first table in a report section, as dicts of text."""
    table = BeautifulSoup(page, "html.parser", parse_only=SoupStrainer(id=anchor)).table
    headings, *rows = ([cell.text for cell in row.select("th, td")] for row in table.select("tr"))
    return [dict(zip(headings, row, strict=True)) for row in rows]

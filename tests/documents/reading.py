"""Reads the tables of a document back from each format, with parsers that are not ours."""

import io
import re

from bs4 import BeautifulSoup
from python_calamine import CalamineWorkbook

from tests.reporting.pages import rendered


def tables_of_html(page):
    soup = BeautifulSoup(page, "html.parser") if isinstance(page, str) else page
    return [
        [[_spaced(cell.text) for cell in row.select("th, td")] for row in table.select("tr")]
        for table in soup.select("table")
    ]


def tables_of_markdown(text):
    return tables_of_html(rendered(text))


def table_of_text(text):
    return [re.split(r" {2,}", line.strip()) for line in text.splitlines()]


def sheets_of(content):
    book = CalamineWorkbook.from_filelike(io.BytesIO(content))
    return {
        name: book.get_sheet_by_name(name, load_merged_cells=False).to_python()
        for name in book.sheet_names
    }


def _spaced(text):
    return " ".join(text.split())

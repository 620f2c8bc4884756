"""An author's sections in each format, without a report around them."""

from foundation_lab.documents import excel, html, markdown
from foundation_lab.documents.blocks import for_readers
from foundation_lab.documents.sections.reading import sections_of
from tests.documents.reading import sheets_of


def page_of(sections):
    return html.for_page(for_readers(sections_of(sections)))


def markdown_of(sections):
    text = markdown.render("", for_readers(sections_of(sections)))
    return text.strip("\n")


def workbook_of(sections, **options):
    return sheets_of(excel.render("Title", for_readers(sections_of(sections)), **options))

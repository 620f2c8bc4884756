"""Writing a page in the format that the ending of its file names."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING, Final

from foundation_lab.errors import FoundationLabError, warn
from foundation_lab.output.ownership import with_checksum
from foundation_lab.output.reservation import is_step_summary

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.output.reservation import Output

FOLDED: Final = '<details class="appendix">'
"""The start of a part that is folded on the screen, and open on paper."""

_OF_PAGES: Final = frozenset({".html", ".htm", ""})
OF_MARKDOWN: Final = frozenset({".md", ".markdown"})


class WrittenAsHtml(UserWarning):
    """A file holds HTML although its ending names another format; the message has the remedy."""


class UnsupportedFormat(FoundationLabError, ValueError):
    """A page, such as a single figure, has no workbook or no Markdown."""


def write_page(
    output: Output,
    page: Callable[[], str],
    workbook: Callable[[], bytes] | None = None,
    markdown: Callable[[], str] | None = None,
) -> None:
    """Write a page as HTML, as PDF, as its workbook or as its Markdown.

    An unknown ending, or a PDF that cannot be printed, gets HTML. An earlier PDF is kept instead,
    since HTML under its name would be of less use.

    Raises:
        UnsupportedFormat: The ending names a workbook or Markdown, and the page has none.

    Warns:
        WrittenAsHtml: The file is not what its ending says, or is still the earlier PDF.
    """
    content, reason = _content(output, page, workbook, markdown)
    if reason is not None and _is_pdf(output.path):
        problem = "was not written and still contains the previous PDF"
    else:
        problem = "was written as HTML"
        with output.written() as file:
            file.write_bytes(content)
    if reason is not None:
        warn(f"{output.path} {problem}, because {reason}", WrittenAsHtml)


def ending_of(path: Path) -> str:
    """Return the ending that selects the format of a file."""
    return ".md" if is_step_summary(path) else path.suffix.lower()


def _is_pdf(path: Path) -> bool:
    if not path.is_file():
        return False
    with path.open("rb") as file:
        return file.read(4) == b"%PDF"


def _content(
    output: Output,
    page: Callable[[], str],
    workbook: Callable[[], bytes] | None,
    markdown: Callable[[], str] | None,
) -> tuple[bytes, str | None]:
    """Return the bytes of the file and, if they are HTML against its ending, the reason."""
    ending = ending_of(output.path)
    if ending == ".xlsx" and workbook is not None:
        return workbook(), None
    if ending in OF_MARKDOWN and markdown is not None:
        return with_checksum(_encoded(f"{markdown().rstrip()}\n\n")), None
    writers = {".html": page, ".pdf": page, ".xlsx": workbook, ".md": markdown}
    *endings, last = (name for name, writer in writers.items() if writer is not None)
    remedy = f"Use a file name that ends in {', '.join(endings)} or {last}."
    if ending in {".xlsx", *OF_MARKDOWN}:
        problem = f"Cannot write {output.path}, because this page is not available as {ending}."
        raise UnsupportedFormat(f"{problem} {remedy}")
    text = page()
    html = with_checksum(_encoded(f"{text.rstrip()}\n"))
    if ending in _OF_PAGES:
        return html, None
    if ending != ".pdf":
        return html, f"{ending} output is not supported. {remedy}"
    from foundation_lab.output import browser  # noqa: PLC0415  (rarely needed)

    try:
        unfolded = text.replace(FOLDED, FOLDED.replace(">", " open>"))
        return browser.printed(_encoded(unfolded).decode(), output.new.parent), None
    except browser.NotPrinted as error:
        return html, (
            f"{error}. Install Chrome, Edge or Chromium, or set {browser.BROWSER} to its path. "
            "Alternatively, save as .html and print the page to PDF."
        )


def _encoded(page: str) -> bytes:
    return page.encode(errors="backslashreplace")  # file names may have lone surrogates

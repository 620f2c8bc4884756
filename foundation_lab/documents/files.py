"""Writes a document in the format that its path names."""

# ruff: noqa: PLC0415  (each format loads only what it needs)
from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from foundation_lab.documents.blocks import for_readers
from foundation_lab.output.ownership import REPORT, REPORT_AUTHOR
from foundation_lab.output.pages import write_page
from foundation_lab.output.reservation import expanded, reserved

if TYPE_CHECKING:
    from collections.abc import Sequence
    from contextlib import AbstractContextManager
    from pathlib import Path

    from foundation_lab.documents.blocks import Block
    from foundation_lab.output.reservation import Output


class Document(NamedTuple):
    """The content of a file."""

    title: str
    blocks: Sequence[Block]


def reserved_report(path: str | Path) -> AbstractContextManager[Output]:
    """Reserve the path of a report, so that a wrong one is refused before any work is done."""
    return reserved(report_path(path), REPORT)


def report_path(path: str | Path) -> Path:
    """Return the path of a report, or raise an error if it cannot be that of a file."""
    try:
        target = expanded(path)
    except TypeError:
        raise TypeError(
            f"path must be a file name, got {type(path).__name__}. Pass the run first and the "
            "file name second, as in lab.report(run, 'report.html')."
        ) from None
    if target.is_dir():
        raise IsADirectoryError(
            f"{target} is a folder. Specify a file, such as {target}/report.html."
        )
    return target


def write(
    document: Document, output: Output, *, numbers: bool = True, generator: str = REPORT_AUTHOR
) -> None:
    """Write a document as HTML, PDF, Excel or Markdown.

    Args:
        document: What to write.
        output: The reserved file, whose extension selects the format.
        numbers: Whether a workbook holds numbers, or else the text that other formats show.
        generator: The mark by which a later write recognises the page as ours.
    """
    title, blocks = document.title, for_readers(document.blocks)

    def page() -> str:
        from foundation_lab.documents import page

        return page.render(title, blocks, generator)

    def workbook() -> bytes:
        from foundation_lab.documents import excel

        return excel.render(title, blocks, numbers=numbers)

    def markdown() -> str:
        from foundation_lab.documents import markdown

        return markdown.render(title, blocks)

    write_page(output, page, workbook, markdown)

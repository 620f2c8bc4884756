"""GitHub Flavored Markdown, in which users' names stay text.

Backslashes disable formatting, but GitHub still turns the resulting text into mentions, issue
references, links, emoji and formulas. Only a code span prevents that, so such words become code.
"""

from __future__ import annotations

import re
from itertools import groupby
from operator import itemgetter
from typing import TYPE_CHECKING, Final

from foundation_lab.documents.author_markdown import embeddable
from foundation_lab.documents.blocks import (
    METHOD_TITLE,
    Context,
    KeyFigures,
    Listing,
    Paragraph,
    Prose,
    Role,
    Section,
    without_figures,
)
from foundation_lab.documents.cells import Changed, Code, is_strong
from foundation_lab.documents.order import in_reading_order
from foundation_lab.documents.table import Table
from foundation_lab.documents.text import labelled
from foundation_lab.prose import CODE, sentences
from foundation_lab.units.formatting import printable

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence

    from foundation_lab.documents.blocks import Block
    from foundation_lab.documents.layout import TextTable

_NEEDS_CODE: Final = re.compile(r"[`@$]|(?:#|\bgh-)\d|://|www\.|(?<!\d):[\w+-]+:", re.IGNORECASE)

_FORMATTING: Final = re.compile(r"[\\*~#\[\]]|(?<![^\W_])_|_(?![^\W_])")
"""An underscore between letters or digits, as in ``error_rate``, has no effect."""

_BLOCK_START: Final = re.compile(r"^(\d+(?=[.)](?: |$))|(?=[-+>]))")
"""Matches up to the character that would turn a line into a list, a rule or a quotation."""


def render(title: str, content: Sequence[Block]) -> str:
    """Return a document. It has the fallback of each figure, and its folded sections are open."""
    return blocks(heading(title, 1), _blocks(in_reading_order(content), level=2))


def without_title(content: Sequence[Block]) -> str:
    """Return blocks for a larger document, such as the summary of a CI job."""
    return _blocks(in_reading_order(content), level=4)


def _blocks(content: Sequence[Block], level: int) -> str:
    return blocks(*(_block(block, level) for block in without_figures(content)))


def _block(block: Block, level: int) -> str:  # noqa: C901, PLR0911  (one for each block)
    match block:
        case Section() if content := _blocks(block.blocks, level + bool(block.title)):
            return blocks(heading(block.title, level), content)
        case Section() if any(isinstance(each, Prose) for each in block.blocks):
            return heading(block.title, level)
        case Paragraph(role=Role.HEADLINE):
            return _bold(inline(block.text))
        case Paragraph(role=Role.CAUTION):
            return block.text and f"⚠ {inline(block.text)}"
        case Paragraph(role=Role.METHOD) if block.text:
            return blocks(heading(METHOD_TITLE, level), paragraphs(block.text))
        case Context() | KeyFigures():
            return paragraphs(block.text)
        case Paragraph():
            return paragraphs(labelled(block))
        case Table() if block.displayed_rows:
            title = heading(block.heading, level) if block.title else paragraphs(block.heading)
            return blocks(title, table(block.layout()), paragraphs(sentences(block.footnotes)))
        case Listing(text):
            return code_block(text)
        case Prose(source):
            return embeddable(source)
        case _:
            return ""


def escaped(text: str) -> str:
    r"""Escape arbitrary text for use within a line.

    >>> print(escaped("*db_pool* of @ops"))
    \*db_pool\* of `@ops`
    """
    return _joined(_words(text))


def inline(text: str) -> str:
    """Escape a sentence, keeping its names in backticks as code."""
    pieces: list[tuple[bool, str]] = []
    for place, part in enumerate(CODE.split(text)):
        pieces += [(True, part)] if place % 2 else _words(part)
    return _joined(pieces)


def code(text: str) -> str:
    """Return text as a code span on one line."""
    line = _one_line(text)
    backticks = _more_backticks_than_in(line)
    space = " " if "`" in line else ""
    return f"{backticks}{space}{line}{space}{backticks}"


def code_block(text: str) -> str:
    """Return text as a fenced code block, or an empty string for empty input."""
    lines = "\n".join(map(printable, text.split("\n")))
    fence = "``" + _more_backticks_than_in(lines)
    return text and f"{fence}text\n{lines}\n{fence}"


def heading(text: str, level: int = 2) -> str:
    """Return a heading, or an empty string for empty input."""
    return text and f"{'#' * level} {escaped(text)}"


def paragraphs(text: str) -> str:
    """Return a paragraph for each line of some sentences."""
    return blocks(*(_BLOCK_START.sub(r"\1\\", inline(line.strip())) for line in text.split("\n")))


def table(cells: TextTable) -> str:
    """Return a table, or an empty string if it has no rows."""
    if not cells.rows:
        return ""
    rule = ["--:" if name in cells.numeric else "---" for name in cells.headings]
    rows = [map(table_cell, cells.headings), rule, *(map(table_cell, row) for row in cells.rows)]
    return "\n".join(f"| {' | '.join(row)} |" for row in rows)


def table_cell(text: str) -> str:
    """Escape arbitrary text for a table."""
    content = code(text) if isinstance(text, Code) else escaped(text)
    if isinstance(text, Changed) and text.endswith(text.mark[:1]):
        content += text.mark[1:]  # unlike a terminal, it has room for the size of a change
    content = content.replace("|", r"\|")  # also within code
    return _bold(content) if is_strong(text) else content


def blocks(*parts: str) -> str:
    """Join blocks of Markdown, skipping empty ones."""
    return "\n\n".join(filter(None, parts))


def _words(text: str) -> Iterator[tuple[bool, str]]:
    """Yield each word and each gap, preceded by whether it must be code."""
    for word in re.findall(r" +|[^ ]+", _one_line(text)):
        yield bool(_NEEDS_CODE.search(word)), word


def _joined(pieces: Iterable[tuple[bool, str]]) -> str:
    parts = []
    # Adjacent code spans are merged, because their backticks would form a single delimiter.
    for is_code, group in groupby(pieces, itemgetter(0)):
        text = "".join(piece for _, piece in group)
        parts.append(code(text) if is_code else _without_formatting(text))
    return "".join(parts)


def _without_formatting(text: str) -> str:
    return _FORMATTING.sub(r"\\\g<0>", text).replace("&", "&amp;").replace("<", "&lt;")


def _bold(content: str) -> str:
    return content.strip() and f"**{content.strip()}**"


def _one_line(text: str) -> str:
    return printable(text.replace("\n", " ").replace("\N{NO-BREAK SPACE}", " "))


def _more_backticks_than_in(text: str) -> str:
    return "`" + max(re.findall("`+", text), default="")

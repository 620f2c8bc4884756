"""GitHub Flavored Markdown, in which users' names stay text.

Backslashes disable formatting, but GitHub still turns the resulting text into mentions, issue
references, links, emoji and formulas. Only a code span prevents that, so such words become code.
"""

from __future__ import annotations

import re
from itertools import groupby
from operator import itemgetter
from typing import TYPE_CHECKING, Final

from foundation_lab.formatting import printable
from foundation_lab.presentation.card import advisory_lines
from foundation_lab.presentation.prose import CODE, sentence, sentences
from foundation_lab.presentation.table import Strong

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from foundation_lab.presentation.card import Card
    from foundation_lab.presentation.table import TextTable

_NEEDS_CODE: Final = re.compile(r"[`@$]|(?:#|\bgh-)\d|://|www\.|(?<!\d):[\w+-]+:", re.IGNORECASE)

_FORMATTING: Final = re.compile(r"[\\*~#\[\]]|(?<![^\W_])_|_(?![^\W_])")
"""An underscore between letters or digits, as in ``error_rate``, has no effect."""

_BLOCK_START: Final = re.compile(r"^(\d+(?=[.)](?: |$))|(?=[-+>]))")
"""Matches up to the character that would turn a line into a list, a rule or a quotation."""


class Code(str):
    """A table cell that is shown as code."""

    __slots__ = ()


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


def definitions(entries: Iterable[tuple[str, str]]) -> str:
    """Return a list of labels and their sentences."""
    return "\n".join(f"- **{escaped(label)}:** {inline(text)}" for label, text in entries)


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
    content = content.replace("|", r"\|")  # also within code
    return _bold(content) if isinstance(text, Strong) else content


def card(result: Card) -> str:
    """Return a card, with its parts in the same order as in a notebook."""
    return blocks(
        _bold(inline(result.headline)),
        paragraphs(sentences(result.details)),
        table(result.table),
        *(paragraphs(sentence(text)) for text in result.findings),
        *(f"⚠ {inline(sentence(text))}" for text in result.cautions),
        *map(paragraphs, advisory_lines(result.advisories)),
        paragraphs(result.footer_line),
    )


def cards(titled: Iterable[tuple[str, Card]]) -> str:
    """Return cards, each below a subheading."""
    return blocks(*(blocks(heading(title, 3), card(result)) for title, result in titled))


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

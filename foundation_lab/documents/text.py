"""Documents as plain text, for `print` and the terminal."""

from __future__ import annotations

import math
import re
import sys
from itertools import groupby
from typing import TYPE_CHECKING, Final

from foundation_lab.documents.blocks import (
    Context,
    KeyFigures,
    Listing,
    Paragraph,
    Prose,
    Role,
    Section,
    without_figures,
)
from foundation_lab.documents.order import in_reading_order
from foundation_lab.documents.table import Table
from foundation_lab.prose import sentences, wrapped
from foundation_lab.units.formatting import printable

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.documents.blocks import Block

_LABELS: Final = {Role.CAUTION: "Caution: ", Role.ADVISORY: "Note: "}


def render(blocks: Sequence[Block], width: float = math.inf) -> str:
    """Return blocks wrapped to `width`. Folded sections are left out, as on a page."""
    return _joined(in_reading_order(blocks), width)


def for_stdout(text: str) -> str:
    """Replace the symbols of limits if `print` cannot encode them, as in a Windows log file."""
    try:
        "✗≤≥▲".encode(getattr(sys.stdout, "encoding", None) or "utf-8")
    except UnicodeEncodeError:  # the replacements are equally long, so columns stay aligned
        text = re.sub("≤ ?", "<=", text.translate(str.maketrans("✗✓▲▼", "x+^v")))
        return re.sub("≥ ?", ">=", text)
    return text


def labelled(paragraph: Paragraph) -> str:
    """Return a paragraph with a word in place of the style that other formats give its role."""
    return paragraph.text and _LABELS.get(paragraph.role, "") + paragraph.text


def _joined(blocks: Sequence[Block], width: float) -> str:
    return "\n\n".join(filter(None, _passages(blocks, width)))


def _passages(blocks: Sequence[Block], width: float) -> Iterator[str]:
    """Yield the texts that blank lines separate. Consecutive paragraphs have none between them."""
    rendered = [(block, _block(block, width)) for block in without_figures(blocks)]
    shown = [(block, text) for block, text in rendered if text or _is_blank_line(block)]
    for are_paragraphs, group in groupby(shown, lambda pair: _is_line(pair[0])):
        texts = [text for _, text in group]
        if are_paragraphs:
            yield "\n".join(filter(None, texts))
        else:
            yield from texts


def _is_line(block: Block) -> bool:
    return isinstance(block, Context | Paragraph | KeyFigures)


def _is_blank_line(block: Block) -> bool:
    """Return whether a block is a table without rows, which still separates the texts around it."""
    return isinstance(block, Table) and block.is_displayed


def _block(block: Block, width: float) -> str:
    match block:
        case Paragraph():
            return wrapped(labelled(block), width)
        case Context() | KeyFigures():
            return wrapped(block.text, width)
        case Table() if block.displayed_rows:
            notes = wrapped(sentences(block.footnotes), width)
            lines = [wrapped(block.heading, width), block.layout().text(width), notes]
            return "\n".join(filter(None, lines))
        case Section(is_folded=False) if content := _joined(block.blocks, width):
            return "\n".join(filter(None, [wrapped(block.title, width), content]))
        case Listing(text) | Prose(text):
            return "\n".join(map(printable, text.split("\n")))
        case _:
            return ""

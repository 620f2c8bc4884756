"""Documents as HTML, for a notebook cell or for the body of a page.

A cell cannot rely on a style sheet, so its styles are inline. It sets no colours apart from the bar
beside a verdict, and thus follows the notebook's theme. A page uses the classes in ``page.css``,
which keeps long tables small.
"""

# ruff: noqa: PLC0415  (only figures and an author's text need these, and they are slow to load)
from __future__ import annotations

import html
import re
from typing import TYPE_CHECKING, Final

from foundation_lab.documents.blocks import (
    Figure,
    Listing,
    Markup,
    Paragraph,
    Prose,
    Role,
    Section,
)
from foundation_lab.documents.cells import Phrase, Strong
from foundation_lab.documents.table import Table
from foundation_lab.output.pages import FOLDED
from foundation_lab.prose import CODE, sentences
from foundation_lab.units.formatting import printable

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.documents.blocks import Block
    from foundation_lab.documents.layout import TextTable

_LABELS: Final = {Role.CAUTION: "⚠ ", Role.ADVISORY: "Note: "}
_CLASSES: Final = {Role.HEADLINE: "headline", Role.CAUTION: "caution", Role.FOOTER: "soft"}

_SOFT: Final = "opacity:0.75;font-size:90%"
_CELL: Final = "padding:.5em;text-align:"  # Jupyter's padding; front ends such as marimo add none
_BAR: Final = "padding:2px 10px;margin:8px 0;border-left:4px solid "
_STYLES: Final = {
    "text": "max-width:60em",
    "caution": "max-width:60em",
    "headline": "max-width:60em;font-weight:600",
    "soft": _SOFT,
    "title": "font-weight:600",
    "fold": f"{_SOFT};cursor:pointer;margin-top:6px",
    "section": "margin:1em 0",
    "good": f"{_BAR}#009e73",
    "bad": f"{_BAR}#d55e00",
    "neutral": f"{_BAR}#7b8794",
    "scroll": "overflow-x:auto",
    "grid": "margin:8px 0 4px;table-layout:auto",
    "words": f"{_CELL}left",
    "group": f"{_CELL}left;min-width:7em",
    "above-number": f"{_CELL}right",
    "number": f"{_CELL}right;white-space:nowrap",
}
"""The inline style for each class."""

_BEFORE_UNIT: Final = re.compile(r"(?<=\d) (?=%|(m?s|min|h|d)\b)")
_BEFORE_LIMIT: Final = re.compile(r"(?<= )(?=[✓✗] [≤≥])")


def for_notebook(blocks: Sequence[Block]) -> str:
    """Return the output of a cell, with MathJax disabled so that dollar signs stay literal."""
    content = _Writer(is_page=False).blocks(blocks, depth=0)
    return f'<div class="tex2jax_ignore mathjax_ignore">{content}</div>'


def for_page(blocks: Sequence[Block]) -> Markup:
    """Return the body of a page, and the scripts that its figures need."""
    writer = _Writer(is_page=True)
    return Markup(writer.blocks(blocks, depth=0), tuple(writer.scripts))


def escaped(text: str) -> str:
    """Escape arbitrary text."""
    return html.escape(printable(text))


def inline(sentence: str) -> str:
    """Escape a sentence, and show its names in backticks as code."""
    return CODE.sub(r"<code>\1</code>", escaped(sentence))


class _Writer:
    """Renders blocks, and notes which scripts they need."""

    def __init__(self, *, is_page: bool) -> None:
        self._is_page = is_page
        self._title = ""  # of the latest section, which a chart need not repeat
        self.scripts: dict[str, None] = {}

    def blocks(self, blocks: Sequence[Block], depth: int) -> str:
        return "".join(self._block(block, depth) for block in blocks)

    def _block(self, block: Block, depth: int) -> str:  # noqa: PLR0911  (one for each block)
        match block:
            case Section():
                return self._section(block, depth)
            case Paragraph():
                return self._paragraph(block.text, block.role)
            case Table() if block.displayed_rows:
                notes = self._paragraph(sentences(block.footnotes), Role.FOOTER)
                return self._grid(block.layout()) + notes
            case Table():
                return ""
            case Listing(text):
                lines = "\n".join(map(escaped, text.split("\n")))
                return lines and f"<pre>{lines}</pre>"
            case Prose():
                from foundation_lab.documents.author_markdown import html_of

                return f'<div class="part">{html_of(block)}</div>'
            case Figure():
                return self._figure(block)

    def _look(self, name: str) -> str:
        """Return the attribute that gives an element the look of a class."""
        if not self._is_page:
            return f' style="{_STYLES[name]}"'
        return "" if name in {"text", "words"} else f' class="{name}"'

    def _paragraph(self, text: str, role: Role) -> str:
        tag = "p" if self._is_page else "div"
        look = self._look(_CLASSES.get(role, "text"))
        return text and f"<{tag}{look}>{_LABELS.get(role, '')}{inline(text)}</{tag}>"

    def _section(self, section: Section, depth: int) -> str:
        """Return a section, or nothing if it has no content. A page frames the outermost ones."""
        is_framed = self._is_page and not depth
        self._title = section.title
        # What an outermost folded section hides is framed in its place.
        content = self.blocks(section.blocks, 0 if is_framed and section.is_folded else depth + 1)
        if not content:
            return ""
        anchor = f' id="{escaped(section.anchor)}"' if section.anchor and self._is_page else ""
        if section.is_folded and is_framed:
            summary = f"<summary{anchor}>{escaped(section.title)}</summary>"
            return f"{FOLDED}{summary}{_links_to(section.blocks, content)}{content}</details>\n"
        if section.is_folded:
            summary = f"<summary{self._look('fold')}>{inline(section.title)}</summary>"
            return f"<details{anchor}>{summary}{content}</details>"
        tag, heading = "div", "div"
        if self._is_page:
            tag, heading = ("section", "h2") if is_framed else ("div", "h3")
        title = f"<{heading}{self._look('title')}>{escaped(section.title)}</{heading}>"
        look = self._look(section.tone or "section")
        return f"<{tag}{anchor}{look}>{title if section.title else ''}{content}</{tag}>\n"

    def _figure(self, figure: Figure) -> str:
        from foundation_lab.charts.page.graphic import graphic_of

        drawn = figure.draw()
        if drawn is None:
            return ""
        if isinstance(drawn, Markup):
            self.scripts |= dict.fromkeys(drawn.scripts)
            return f'<div class="part">{drawn.html}</div>'
        graphic = graphic_of(drawn, has_title=drawn.title != self._title)
        self.scripts |= dict.fromkeys(graphic.scripts)
        return graphic.fragment() if self._is_page else graphic.output()

    def _grid(self, grid: TextTable) -> str:
        looks = ["number" if heading in grid.numeric else "words" for heading in grid.headings]
        if grid.is_grouped:
            looks[0] = "group"
        # Unlike a number, its heading may wrap on a narrow screen.
        of_headings = ["above-number" if look == "number" else look for look in looks]
        head = self._row("th", grid.headings, of_headings)
        body = "".join(self._row("td", row, looks) for row in grid.rows)
        region = ' tabindex="0"' if self._is_page else ""  # so that the keyboard can scroll it
        return (
            f"<div{self._look('scroll')}{region}><table{self._look('grid')}>"
            f"<thead>{head}</thead><tbody>{body}</tbody></table></div>"
        )

    def _row(self, tag: str, texts: Sequence[str], looks: Sequence[str]) -> str:
        cells = []
        for text, look in zip(texts, looks, strict=True):
            content = escaped(text)
            if look == "number":
                content = _BEFORE_LIMIT.sub("<br>", content)
            if isinstance(text, Phrase):
                content = _BEFORE_UNIT.sub("&nbsp;", content)
            if isinstance(text, Strong):
                content = f"<b>{content}</b>"
            cells.append(f"<{tag}{self._look(look)}>{content}</{tag}>")
        return f"<tr>{''.join(cells)}</tr>"


def _links_to(blocks: Sequence[Block], content: str) -> str:
    """Return links to the sections among some blocks that their HTML, `content`, contains."""
    links = [
        f'<a href="#{escaped(block.anchor)}">{escaped(block.title)}</a>'
        for block in blocks
        if isinstance(block, Section) and f' id="{escaped(block.anchor)}"' in content
    ]
    return f"<nav>{' '.join(links)}</nav>" if links else ""

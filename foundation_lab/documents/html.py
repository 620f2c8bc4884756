"""Documents as HTML, for a notebook cell or for the body of a page.

`html_text` has the look of each element in both, and `html_tables` the tables.
"""

# ruff: noqa: PLC0415  (only figures and an author's text need these, and they are slow to load)
from __future__ import annotations

import re
from dataclasses import replace
from typing import TYPE_CHECKING, Final

from foundation_lab.documents.blocks import (
    METHOD_TITLE,
    Context,
    Figure,
    KeyFigures,
    Listing,
    Markup,
    Paragraph,
    Prose,
    Role,
    Section,
)
from foundation_lab.documents.html_tables import table_of
from foundation_lab.documents.html_text import Style, escaped
from foundation_lab.documents.order import in_reading_order
from foundation_lab.documents.table import Table
from foundation_lab.output.pages import FOLDED
from foundation_lab.prose import sentences
from foundation_lab.telemetry.masking import shown_text

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.documents.blocks import Block, KeyFigure

_LABELS: Final = {Role.CAUTION: "⚠ ", Role.ADVISORY: "Note: "}
_CLASSES: Final = {
    Role.HEADLINE: "headline",
    Role.CAUTION: "caution",
    Role.FOOTER: "soft",
    Role.METHOD: "soft",
}

_NUMBER: Final = re.compile(r"(\d(?:[\d.,–]*\d)?)")


def for_notebook(blocks: Sequence[Block]) -> str:
    """Return the output of a cell, with MathJax disabled so that dollar signs stay literal."""
    content = _Writer(is_page=False).blocks(in_reading_order(blocks), depth=0)
    return f'<div class="tex2jax_ignore mathjax_ignore">{content}</div>'


def for_page(blocks: Sequence[Block], title: str | None = None) -> Markup:
    """Return the body of a page, or without a title a part of one, and the scripts it needs."""
    writer = _Writer(is_page=True)
    if title is None:
        return Markup(writer.blocks(blocks, depth=0), tuple(writer.scripts))
    blocks, context = in_reading_order(blocks), Context("")
    if blocks and isinstance(blocks[0], Context):
        context, blocks = blocks[0], blocks[1:]
    content = writer.header(title, context) + writer.blocks(blocks, depth=0)
    return Markup(content, tuple(writer.scripts))


class _Writer:
    """Renders blocks, and notes which scripts they need."""

    def __init__(self, *, is_page: bool) -> None:
        self._style = Style(is_page)
        self._is_page, self._look = is_page, self._style.look
        self._line = "p" if is_page else "div"
        self._title = ""  # of the latest section, which a chart need not repeat
        self._page_title = ""  # nor this
        self._has_verdict = False
        self.scripts: dict[str, None] = {}

    def header(self, title: str, context: Context) -> str:
        """Return the title and the context. They share a line if the title is the model's name."""
        self._page_title = title
        look = ' class="brief"' if title == context.subject else ""
        if context.subject in title:
            context = replace(context, subject="")
        return f"<header{look}><h1>{escaped(title)}</h1>{self._context(context)}</header>\n"

    def blocks(self, blocks: Sequence[Block], depth: int) -> str:
        return "".join(self._block(block, depth) for block in blocks)

    def _block(self, block: Block, depth: int) -> str:  # noqa: PLR0911  (one for each block)
        match block:
            case Section():
                return self._section(block, depth)
            case Context():
                return self._context(block)
            case Paragraph(role=Role.METHOD) if not depth:
                return self._method(block)
            case Paragraph():
                return self._paragraph(block.text, block.role)
            case KeyFigures():
                figures = "".join(map(self._key_figure, block.shown))
                return figures and f"<div{self._look('figures')}>{figures}</div>"
            case Table():
                return self._table(block, depth) if block.displayed_rows else ""
            case Listing(text):
                lines = "\n".join(map(escaped, text.split("\n")))
                return lines and f"<pre>{lines}</pre>"
            case Prose():
                from foundation_lab.documents.author_markdown import html_of

                return f'<div class="part">{html_of(block)}</div>'
            case Figure():
                return self._figure(block)

    def _element(self, look: str, content: str) -> str:
        return content and f"<{self._line}{self._look(look)}>{content}</{self._line}>"

    def _context(self, context: Context) -> str:
        self._style.names = context.names
        return self._element("context", self._style.sentence(context.text))

    def _paragraph(self, text: str, role: Role) -> str:
        if not text:
            return ""
        look = _CLASSES.get(role, "text")
        if role is Role.HEADLINE and not self._has_verdict:
            look, self._has_verdict = "headline verdict" if self._is_page else "verdict", True
        return self._element(look, _LABELS.get(role, "") + self._style.sentence(text))

    def _method(self, method: Paragraph) -> str:
        note = [Paragraph(method.clauses, Role.FOOTER)]
        is_folded = not self._is_page
        return self._section(Section(METHOD_TITLE, note, anchor="reading", is_folded=is_folded), 0)

    def _key_figure(self, figure: KeyFigure) -> str:
        style = self._style
        parts = [escaped(part) for part in _NUMBER.split(shown_text(figure.value))]
        if parts[1:]:  # the words around a number are smaller
            parts[::2] = (
                each and f"<span{style.look('unit')}>{each}</span>" for each in parts[::2]
            )
        tone = style.look(figure.tone) if figure.tone else ""
        mark = figure.mark and f"<b{tone}>{escaped(figure.mark)}</b> "
        reference = style.label(shown_text(figure.reference))
        lines = (
            f"<{self._line}>{style.label(shown_text(figure.label))}</{self._line}>",
            self._element("value", "".join(parts)),
            f"<{self._line}>{mark}<span{style.look('reference')}>{reference}</span></{self._line}>",
        )
        look = style.look(f"figure {figure.tone}" if figure.tone else "figure")
        return f"<div{look}>{''.join(lines)}</div>"

    def _table(self, table: Table, depth: int) -> str:
        heading = self._paragraph(table.heading, Role.FOOTER)
        if table.title:
            heading = self._heading(
                table.title, table.subtitle, is_main=depth <= 1 and not self._title
            )
        notes = self._paragraph(sentences(table.footnotes), Role.FOOTER)
        return heading + table_of(table.layout(), self._style) + notes

    def _heading(self, title: str, subtitle: str = "", *, is_main: bool) -> str:
        tag = "div"
        if self._is_page:
            tag = "h2" if is_main else "h3"
        small = subtitle and f" <small{self._look('subtitle')}>{escaped(subtitle)}</small>"
        return title and f"<{tag}{self._look('title')}>{escaped(title)}{small}</{tag}>"

    def _section(self, section: Section, depth: int) -> str:
        """Return a section, or nothing if it has no content."""
        is_outermost = self._is_page and not depth
        self._title, names = section.title, self._style.names
        # The sections within an outermost folded one are outermost in its place.
        inner = 0 if is_outermost and section.is_folded else depth + 1
        content = self.blocks(section.blocks, inner)
        self._style.names = names  # an author's section may be about another run
        if not content:
            return ""
        anchor = f' id="{escaped(section.anchor)}"' if section.anchor and self._is_page else ""
        if section.is_folded and is_outermost:
            summary = f"<summary{anchor}>{escaped(section.title)}</summary>"
            return f"{FOLDED}{summary}{_links_to(section.blocks, content)}{content}</details>\n"
        if section.is_folded:
            title = self._style.sentence(section.title)
            summary = f"<summary{self._look('fold')}>{title}</summary>"
            return f"<details{anchor}>{summary}{content}</details>"
        tag = "section" if is_outermost else "div"
        look = self._look((self._is_page and section.tone) or "section")
        heading = self._heading(section.title, is_main=is_outermost)
        return f"<{tag}{anchor}{look}>{heading}{content}</{tag}>\n"

    def _figure(self, figure: Figure) -> str:
        from foundation_lab.charts.page.graphic import graphic_of

        drawn = figure.draw()
        if drawn is None:
            return ""
        if isinstance(drawn, Markup):
            self.scripts |= dict.fromkeys(drawn.scripts)
            return f'<div class="part">{drawn.html}</div>'
        graphic = graphic_of(drawn, has_title=drawn.title not in {self._title, self._page_title})
        self.scripts |= dict.fromkeys(graphic.scripts)
        return graphic.fragment() if self._is_page else graphic.output()


def _links_to(blocks: Sequence[Block], content: str) -> str:
    """Return links to the sections among some blocks that their HTML, `content`, contains."""
    links = [
        f'<a href="#{escaped(block.anchor)}">{escaped(block.title)}</a>'
        for block in blocks
        if isinstance(block, Section) and f' id="{escaped(block.anchor)}"' in content
    ]
    return f"<nav>{' '.join(links)}</nav>" if links else ""

"""The layout that all results share."""

from __future__ import annotations

import math
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from foundation_lab.documents import html, text
from foundation_lab.documents.blocks import Block, Paragraph, Role
from foundation_lab.documents.layout import TextTable
from foundation_lab.documents.table import Table
from foundation_lab.prose import sentence, sentences, statements_of
from foundation_lab.units.values import NUMBER, TEXT


@dataclass(frozen=True)
class Card:
    """A result formatted for display.

    Attributes:
        headline: One sentence that summarises the most important row.
        table: The result itself.
        footer: Clauses that describe the scope, such as the seed and the period. Shown on one line.
        cautions: Caveats, as clauses that explain why this particular result may be misleading.
        details: Clauses shown between the headline and the table, for findings not in the table.
        findings: Clauses shown below the table, for facts that have no column.
        advisories: Advice that is displayed, also in reports, but is not among a result's
            `cautions`; see `recording.advisories`.
    """

    headline: str
    table: Any = field(default_factory=TextTable)  # a `Table`, or still a `TextTable`
    footer: Sequence[str] = ()
    cautions: Sequence[str] = ()
    details: Sequence[str] = ()
    findings: Sequence[str] = ()
    advisories: Sequence[str] = ()

    def blocks(self) -> list[Block]:
        """Return the parts in the order in which every format shows them."""
        table = self.table
        if isinstance(table, TextTable):
            units = {name: NUMBER if name in table.numeric else TEXT for name in table.headings}
            table = Table.of(units, table.rows, is_grouped=table.is_grouped)
        return [
            Paragraph([self.headline], Role.HEADLINE),
            Paragraph(self.details),
            table,
            *(Paragraph([each]) for each in self.findings),
            *(Paragraph([each], Role.CAUTION) for each in self.cautions),
            *(Paragraph([each], Role.ADVISORY) for each in dict.fromkeys(self.advisories)),
            Paragraph(self.footer, Role.FOOTER),
        ]

    @property
    def footer_line(self) -> str:
        """The footer as one line."""
        return sentences(self.footer)

    def without_advice(self) -> Card:
        """Return a copy without the advice of its `Note`s, for readers who cannot run code."""
        return replace(
            self,
            footer=statements_of(self.footer),
            cautions=statements_of(self.cautions),
            details=statements_of(self.details),
        )

    def without_cautions_of(self, other: Card) -> Card:
        """Return a copy without the caveats and advisories that `other` has already shown."""
        return replace(
            self,
            cautions=[each for each in self.cautions if each not in other.cautions],
            advisories=[each for each in self.advisories if each not in other.advisories],
        )

    def text(self, width: float = math.inf) -> str:
        """Render the card for a terminal, wrapped to `width`."""
        return text.render(self.blocks(), width)

    def html(self) -> str:
        """Render the card for a notebook or a report."""
        return html.for_notebook(self.blocks())


def html_of(cards: Sequence[Card]) -> str:
    """Render cards one below the other."""
    return '<div style="height:1em"></div>'.join(card.html() for card in cards)


def advisory_lines(advisories: Iterable[str]) -> list[str]:
    """Return advisories as labelled sentences, each once."""
    return [f"Note: {sentence(each)}" for each in dict.fromkeys(advisories)]

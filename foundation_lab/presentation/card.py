"""The layout that all results share."""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from functools import partial

from foundation_lab.presentation import markup
from foundation_lab.presentation.prose import sentence, sentences, statements_of, wrapped
from foundation_lab.presentation.table import TextTable


@dataclass(frozen=True)
class Card:
    """A result in words.

    Attributes:
        headline: One sentence that restates the most important row.
        table: The answer.
        footer: The clauses of one line on the scope, such as the seed and the period.
        cautions: Clauses that say why this particular result may mislead.
        details: Further findings that the table does not hold, as clauses.
        findings: Clauses on further facts that the table has no column for.
    """

    headline: str
    table: TextTable = field(default_factory=TextTable)
    footer: Sequence[str] = ()
    cautions: Sequence[str] = ()
    details: Sequence[str] = ()
    findings: Sequence[str] = ()

    @property
    def footer_line(self) -> str:
        """The footer as one line."""
        return sentences(self.footer)

    def without_advice(self) -> Card:
        """Return the card for the reader of a report, who cannot call functions."""
        return replace(
            self,
            footer=statements_of(self.footer),
            cautions=statements_of(self.cautions),
            details=statements_of(self.details),
        )

    def without_cautions_of(self, other: Card) -> Card:
        """Return the card for a page that has already shown the cautions of another one."""
        return replace(
            self, cautions=[each for each in self.cautions if each not in other.cautions]
        )

    def text(self, width: float = math.inf) -> str:
        """Return the card for a terminal, wrapped to fit into `width`."""
        fit = partial(wrapped, width=width)
        notes = [
            *map(sentence, self.findings),
            *(f"Caution: {sentence(text)}" for text in self.cautions),
            self.footer_line,
        ]
        ending = "\n".join(map(fit, filter(None, notes)))
        opening = "\n".join(map(fit, filter(None, [self.headline, sentences(self.details)])))
        return "\n\n".join(filter(None, [opening, self.table.text(width), ending]))

    def html(self) -> str:
        """Return the card for a notebook or a report."""
        return markup.cell(
            f'<div style="font-weight:600">{markup.paragraph(self.headline)}</div>',
            markup.paragraph(sentences(self.details)),
            self.table.html(),
            *(markup.paragraph(sentence(text)) for text in self.findings),
            *(markup.paragraph(f"⚠ {sentence(text)}") for text in self.cautions),
            markup.small_print(self.footer_line),
        )

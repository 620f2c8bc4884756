"""The layout that all results share."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field, replace

from foundation_lab.formatting import printable
from foundation_lab.presentation import markup
from foundation_lab.presentation.prose import sentence, statement_of
from foundation_lab.presentation.table import TextTable


@dataclass(frozen=True)
class Card:
    """A result in words.

    Attributes:
        headline: One sentence that restates the most important row.
        table: The answer.
        footer: The clauses of one line on the scope, such as the seed and the period.
        cautions: Clauses that say why this particular result may mislead.
        findings: Clauses on further facts that the table has no column for.
    """

    headline: str
    table: TextTable = field(default_factory=TextTable)
    footer: Sequence[str] = ()
    cautions: Sequence[str] = ()
    findings: Sequence[str] = ()

    @property
    def footer_line(self) -> str:
        """The footer as one line."""
        return " ".join(map(sentence, filter(None, self.footer)))

    def without_advice(self) -> Card:
        """Return the card for the reader of a report, who cannot call functions."""
        footer, cautions = (
            tuple(filter(None, map(statement_of, notes))) for notes in (self.footer, self.cautions)
        )
        return replace(self, footer=footer, cautions=cautions)

    def text(self) -> str:
        """Return the card for a terminal."""
        notes = [
            *map(sentence, self.findings),
            *(f"Caution: {sentence(text)}" for text in self.cautions),
            self.footer_line,
        ]
        ending = "\n".join(map(printable, filter(None, notes)))
        return "\n\n".join(filter(None, [printable(self.headline), self.table.text(), ending]))

    def html(self) -> str:
        """Return the card for a notebook or a report."""
        return markup.cell(
            f'<div style="font-weight:600">{markup.paragraph(self.headline)}</div>',
            self.table.html(),
            *(markup.paragraph(sentence(text)) for text in self.findings),
            *(markup.paragraph(f"⚠ {sentence(text)}") for text in self.cautions),
            markup.small_print(self.footer_line),
        )

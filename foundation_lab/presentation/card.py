"""The layout that all results share."""

from __future__ import annotations

import math
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field, replace
from functools import partial

from foundation_lab.presentation import markup
from foundation_lab.presentation.prose import sentence, sentences, statements_of, wrapped
from foundation_lab.presentation.table import TextTable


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
    table: TextTable = field(default_factory=TextTable)
    footer: Sequence[str] = ()
    cautions: Sequence[str] = ()
    details: Sequence[str] = ()
    findings: Sequence[str] = ()
    advisories: Sequence[str] = ()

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
        fit = partial(wrapped, width=width)
        notes = [
            *map(sentence, self.findings),
            *map(_labelled, self.cautions),
            *advisory_lines(self.advisories),
            self.footer_line,
        ]
        ending = "\n".join(map(fit, filter(None, notes)))
        opening = "\n".join(map(fit, filter(None, [self.headline, sentences(self.details)])))
        return "\n\n".join(filter(None, [opening, self.table.text(width), ending]))

    def html(self) -> str:
        """Render the card for a notebook or a report."""
        return markup.cell(
            f'<div style="font-weight:600">{markup.paragraph(self.headline)}</div>',
            markup.paragraph(sentences(self.details)),
            self.table.html(),
            *(markup.paragraph(sentence(text)) for text in self.findings),
            *(markup.paragraph(f"⚠ {sentence(text)}") for text in self.cautions),
            *map(markup.paragraph, advisory_lines(self.advisories)),
            markup.small_print(self.footer_line),
        )


def html_of(cards: Sequence[Card]) -> str:
    """Render cards one below the other."""
    return '<div style="height:1em"></div>'.join(card.html() for card in cards)


def advisory_lines(advisories: Iterable[str]) -> list[str]:
    """Return advisories as labelled sentences, each once."""
    return [f"Note: {sentence(text)}" for text in dict.fromkeys(advisories)]


def _labelled(caution: str) -> str:
    """Label a caution as such. Those of forecasts already include the label."""
    text = sentence(caution)
    return text if text.startswith("Caution") else f"Caution: {text}"

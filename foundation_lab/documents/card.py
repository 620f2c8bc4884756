"""The layout that all results share."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field

from foundation_lab.documents.blocks import Block, Paragraph, Role
from foundation_lab.documents.table import Table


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
    table: Table = field(default_factory=Table)
    footer: Sequence[str] = ()
    cautions: Sequence[str] = ()
    details: Sequence[str] = ()
    findings: Sequence[str] = ()
    advisories: Sequence[str] = ()

    def blocks(self) -> list[Block]:
        """Return the parts in the order in which every format shows them."""
        return [
            Paragraph([self.headline], Role.HEADLINE),
            Paragraph(self.details),
            self.table,
            *(Paragraph([each]) for each in self.findings),
            *(Paragraph([each], Role.CAUTION) for each in self.cautions),
            *(Paragraph([each], Role.ADVISORY) for each in dict.fromkeys(self.advisories)),
            Paragraph(self.footer, Role.FOOTER),
        ]

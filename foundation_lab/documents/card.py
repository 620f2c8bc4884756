"""The layout that all results share."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field

from foundation_lab.documents.blocks import Block, Context, KeyFigure, KeyFigures, Paragraph, Role
from foundation_lab.documents.table import Table


@dataclass(frozen=True)
class Card:
    """A result formatted for display.

    Attributes:
        headline: The verdict, which states a counted fact with its number.
        table: The result itself.
        footer: Clauses on the method, such as that latency excludes failures.
        cautions: Caveats, as clauses that explain why this particular result may be misleading.
        details: Clauses that continue the headline.
        findings: Clauses shown before the table, for facts that have no column.
        advisories: Advice that is displayed, also in reports, but is not among a result's
            `cautions`; see `recording.missing_data.advisories`.
        context: What was run.
        figures: The numbers behind the headline, of which the first four are shown.
    """

    headline: str
    table: Table = field(default_factory=Table)
    footer: Sequence[str] = ()
    cautions: Sequence[str] = ()
    details: Sequence[str] = ()
    findings: Sequence[str] = ()
    advisories: Sequence[str] = ()
    context: Context | None = None
    figures: Sequence[KeyFigure] = ()

    def blocks(self, *charts: Block) -> list[Block]:
        """Return the parts, and any charts, in the order in which every format shows them."""
        return [
            *self.opening(),
            *charts,
            *(Paragraph([each]) for each in self.findings),
            self.table,
            *(Paragraph([each], Role.ADVISORY) for each in dict.fromkeys(self.advisories)),
            Paragraph(self.footer, Role.METHOD),
        ]

    def opening(self) -> list[Block]:
        """Return the parts that precede the chart."""
        return [
            *filter(None, [self.context]),
            Paragraph([self.headline], Role.HEADLINE),
            Paragraph(self.details),
            *(Paragraph([each], Role.CAUTION) for each in self.cautions),
            KeyFigures(self.figures),
        ]

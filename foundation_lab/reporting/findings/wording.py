"""The form of an answer, and phrases that its parts share."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple, TypeAlias

from foundation_lab.reporting.phrases import capitalised
from foundation_lab.units.formatting import duration_text, first_few

if TYPE_CHECKING:
    from foundation_lab.analytics.analyses.trends.latency_drift import Drift
    from foundation_lab.documents.card import Card

LISTED: Final = 3
"""The names or findings that one sentence lists. It only counts the others, and so stays short."""

Line: TypeAlias = tuple[str, str]
"""A heading and its text."""


class Answer(NamedTuple):
    """The opening of a report, and whether it reports trouble."""

    card: Card
    is_trouble: bool

    @property
    def sentence(self) -> str:
        """The headline, which is the whole answer for an import."""
        return self.card.headline

    @property
    def text(self) -> str:
        """The whole answer for a terminal."""
        return self.card.text()


def as_sentence(clause: str) -> str:
    """Return a clause with a capital letter and a full stop."""
    return f"{capitalised(clause)}."


def drift_text(drift: Drift) -> str:
    """Return what the latency did, such as "rose steadily from about 40 ms to 60 ms"."""
    verb = ("rose" if drift.rises else "fell") + " steadily" * drift.is_steady
    return f"{verb} from about {duration_text(drift.first)} to {duration_text(drift.last)}"


def listed(texts: list[str], separator: str = "; ") -> str:
    """Return the first texts, and the number of the others."""
    return first_few(texts, LISTED, separator)

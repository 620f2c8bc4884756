"""The form of an answer, and phrases that its parts share."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple, TypeAlias

from foundation_lab.formatting import duration_text

if TYPE_CHECKING:
    from foundation_lab.analytics.series.drift import Drift

LISTED: Final = 3
"""The names or findings that one sentence lists. It only counts the others, and so stays short."""

Line: TypeAlias = tuple[str, str]
"""A heading and its text."""


class Answer(NamedTuple):
    """A few sentences, on one line or several, and whether they report trouble."""

    sentence: str
    is_trouble: bool

    @property
    def lines(self) -> list[str]:
        """Its lines; each fault has one of its own."""
        return self.sentence.split("\n")


def as_sentence(clause: str) -> str:
    """Return a clause with a capital letter and a full stop."""
    return f"{clause[0].upper()}{clause[1:]}."


def drift_text(drift: Drift) -> str:
    """Return what the latency did, such as "rose steadily from about 40 ms to 60 ms"."""
    verb = ("rose" if drift.rises else "fell") + " steadily" * drift.is_steady
    return f"{verb} from about {duration_text(drift.first)} to {duration_text(drift.last)}"


def listed(texts: list[str], separator: str = "; ") -> str:
    """Return the first texts, and the number of the others."""
    more = f" and {len(texts) - LISTED:,} more" if texts[LISTED:] else ""
    return separator.join(texts[:LISTED]) + more

"""The forms that findings take."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple, TypeAlias

from foundation_lab.units.formatting import first_few

if TYPE_CHECKING:
    from foundation_lab.documents.card import Card

LISTED: Final = 3
"""The names or findings that one sentence lists. It only counts the others, and so stays short."""

Line: TypeAlias = tuple[str, str]
"""A heading and its text."""


class Answer(NamedTuple):
    """The opening of a report, and whether it reports trouble.

    The `details` of its card are further trouble, and its `findings` are only worth knowing.
    One of these is on the `bottleneck`, if a SimPy model has one that does not open the report.
    """

    card: Card
    is_trouble: bool
    bottleneck: str = ""


def listed(texts: list[str], separator: str = "; ") -> str:
    """Return the first texts, and the number of the others."""
    return first_few(texts, LISTED, separator)

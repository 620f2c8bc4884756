"""The three outcomes of a search for an effect, the rule between them, and the next step.

One run estimates its noise from the values that contain the effect. A large or lasting effect thus
hides itself: it looks like a wide variation. So a test that is not significant only shows that
nothing is there if the effect is small, too.
"""

from __future__ import annotations

from collections.abc import Iterable
from enum import StrEnum
from typing import Final

from foundation_lab.prose import Note

_LARGE_FACTOR: Final = 2.0
"""A level that doubles or halves matters to the users of any system."""

_LARGE_SHARE: Final = 0.05
"""A share of failures that doubles is only large if it also moves by this much."""

_LARGE_CORRELATION: Final = 0.7
"""From here on, one series accounts for about half of the variance of the other."""

_SWEEP: Final = "use `lab.sweep(model, seeds=10)`"
_MORE_DATA: Final = "analyse a longer period"


class Conclusion(StrEnum):
    """What an analysis concludes about the effect that it looks for. It equals its text."""

    FOUND = "found"
    UNDECIDED = "undecided"
    NOT_FOUND = "not found"

    @classmethod
    def of(cls, *, is_significant: bool, is_large: bool) -> Conclusion:
        """Return the outcome of one test.

        >>> print(Conclusion.of(is_significant=False, is_large=is_large_change(0.019, 3.6)))
        undecided
        """
        if is_significant:
            return cls.FOUND
        return cls.UNDECIDED if is_large else cls.NOT_FOUND

    @classmethod
    def of_all(cls, outcomes: Iterable[Conclusion | None]) -> Conclusion | None:
        """Return the outcome of a result with several tests; ``None`` if there was none.

        Something is found if any test found it, and nothing is there only if all say so.
        """
        given = set(outcomes)
        return next((outcome for outcome in cls if outcome in given), None)


def is_large_change(first: float, second: float) -> bool:
    """Return whether one level, such as a latency or a rate, is at least twice the other."""
    return first != second and abs(second - first) >= (_LARGE_FACTOR - 1) * min(
        abs(first), abs(second)
    )


def is_large_change_of_share(first: float, second: float) -> bool:
    """Return whether one share, such as that of the failures, lies far from the other."""
    return is_large_change(first, second) and abs(second - first) >= _LARGE_SHARE


def is_large_correlation(coefficient: float) -> bool:
    """Return whether two series move together, or against each other, closely."""
    return abs(coefficient) >= _LARGE_CORRELATION


def rests_on_one_run(source: object) -> str:
    """Return the caution for intervals that come from one run of correlated values.

    Every such interval gets it. A run cannot show whether it is typical: the one that happened to
    have no long queue looks best, and its interval misses.
    """
    return Note("single run, so the intervals may be too narrow", next_step(source))


def next_step(source: object) -> str:
    """Return what gives an analysis more evidence than a recording or a frame has, as a command."""
    files = getattr(getattr(source, "facts", None), "files", None)
    if not isinstance(files, tuple):  # a frame does not say whether it was simulated
        return f"{_MORE_DATA}, or {_SWEEP}"
    # Real telemetry has no other seeds.
    return _MORE_DATA if files else _SWEEP

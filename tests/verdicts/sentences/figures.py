"""The figures in a text, each with the values that would be rounded to it."""

from __future__ import annotations

import math
from collections.abc import Callable

NUMBER = r"\d+(?:,\d{3})*(?:\.\d+)?(?:e-\d+)?"

SECONDS = {"µs": 1e-6, "ms": 1e-3, "s": 1, "min": 60, "h": 3600}

PATTERNS = {
    "count": r"\d+(?:,\d{3})*",
    "number": NUMBER,
    "share": rf"<?{NUMBER} %",
    "duration": rf"{NUMBER} (?:{'|'.join(SECONDS)})\b",
    "time": rf"(?:{NUMBER} s\b|\d+:\d\d(?:\.\d)?)",
}

_ROUNDING = 1e-8


class UntrueError(Exception):
    """The events contradict a text."""


def require(holds: object, reason: str) -> None:
    """Reject a text unless a condition holds."""
    if not holds:
        raise UntrueError(reason)


class Figure:
    """A count, a number, a share, a duration or a time, as it was written."""

    def __init__(self, kind: str, text: str) -> None:
        self.text = text
        self.value, half_step = _value_and_half_step(kind, text)
        self.low = self.value - half_step - _ROUNDING
        self.high = self.value + half_step + _ROUNDING
        self.is_checked = False

    def __repr__(self) -> str:
        return self.text

    def fits(self, value: float | None) -> bool:
        """Return whether a value would be written as this figure."""
        return value is not None and self.low <= value <= self.high

    def equals(self, value: float | None) -> None:
        """Require that this figure is the rounded value."""
        self.is_checked = True
        require(self.fits(value), f"{self} should be {value}")

    def equals_that_of(self, candidates: list, value_of: Callable) -> list:
        """Require that some of the candidates have this value, and return those."""
        self.is_checked = True
        fitting = [candidate for candidate in candidates if self.fits(value_of(candidate))]
        require(fitting, f"{self} should be one of {[*map(value_of, candidates[-5:])]}")
        return fitting

    def lies_between(self, least: float, most: float) -> None:
        """Require a range, where the events do not fix the value."""
        self.is_checked = True
        holds = least <= self.high and self.low <= most
        require(holds, f"{self} should be from {least:.6g} to {most:.6g}")


def _value_and_half_step(kind: str, text: str) -> tuple[float, float]:
    if ":" in text:
        minutes, seconds = text.split(":")
        return 60 * int(minutes) + float(seconds), 0.05
    if text.startswith("<"):
        return 0.00005, 0.00005 - 2 * _ROUNDING
    digits, _, unit = text.replace(",", "").partition(" ")
    number = float(digits)
    if kind == "count" or number == 0 or text == "100 %":
        return (1 if text == "100 %" else number), 0
    if kind == "share":
        is_near_an_end = number < 10 or number >= 99
        return number / 100, 0.0001 if number == 99.99 else 0.00005 if is_near_an_end else 0.0005
    third_digit = min(10 ** (math.floor(math.log10(number)) - 2), 1)
    scale = SECONDS.get(unit, 1)
    return number * scale, third_digit / 2 * scale

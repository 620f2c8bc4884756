"""Table cells that are more than a single value.

A cell holds numbers, which take their unit from its column. Formats for reading show its `text`,
and a workbook gives each of its `parts` a column.
"""

from __future__ import annotations

import math
from abc import ABC, abstractmethod
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Literal, Self, TypeAlias

from foundation_lab.telemetry.masking import shown_text
from foundation_lab.units.formatting import number_text
from foundation_lab.units.values import SHARE, OpenFigure, is_number

if TYPE_CHECKING:
    from foundation_lab.units.values import Formatter

Tone: TypeAlias = Literal["good", "bad"]


class Strong(str):
    """Text that is shown in bold, such as a metric that changed significantly."""

    __slots__ = ()


class Phrase(str):
    """Text that HTML may wrap anywhere but between a number and its unit."""

    __slots__ = ()


class Code(str):
    """Text that Markdown shows as code."""

    __slots__ = ()


class Changed(str):
    """The text of a `Change`, with the parts that HTML sets apart.

    Attributes:
        before: The earlier value, unless it reads like the later one.
        after: The later value.
        mark: The `movement`, if the change has a tone. Plain text has only its arrow.
        tone: Whether it is an improvement or harm, if that is established.
        is_strong: Whether it is shown in bold.
        remark: What follows the values.
    """

    __slots__ = ("after", "before", "is_strong", "mark", "remark", "tone")

    before: str
    after: str
    mark: str
    tone: Tone | None
    is_strong: bool
    remark: str

    def __new__(
        cls,
        before: str,
        after: str = "",
        mark: str = "",
        tone: Tone | None = None,
        *,
        is_strong: bool = False,
        remark: str = "",
    ) -> Self:
        """Join the parts."""
        values = " → ".join(filter(None, [before, after]))
        text = super().__new__(cls, f"{values}{remark} {mark[:1]}".rstrip())
        text.before, text.after, text.mark, text.tone = before, after, mark, tone
        text.is_strong, text.remark = is_strong, remark
        return text


class Cell(ABC):
    """Several values that are displayed together."""

    @abstractmethod
    def text(self, write: Formatter, unit: str) -> str:
        """Return the cell as it is displayed."""

    @abstractmethod
    def parts(self) -> dict[str, Any]:
        """Return the values by the suffix of their column. That of the main value is empty."""


@dataclass(frozen=True)
class Change(Cell):
    """A value before and after, such as ``60 ms → 5.07 s``.

    Only a significant change shows its `tone`, as a colour and an arrow.
    """

    before: float | None
    after: float | None
    is_significant: bool = False
    tone: Tone | None = None

    def text(self, write: Formatter, unit: str) -> str:
        """Return both values, or one if they look the same."""
        *before, after = write.before_and_after(self.before, self.after, unit)
        tone = self.tone if self.is_significant else None
        mark = movement(self.before, self.after, unit) if tone else ""
        return Changed("".join(before), after, mark, tone, is_strong=self.is_significant)

    def parts(self) -> dict[str, Any]:
        """Return both values."""
        return {"before": self.before, "": self.after, "significant": self.is_significant}


@dataclass(frozen=True)
class Remarked(Cell):
    """A value or another cell, followed by a mark or a few words.

    Attributes:
        value: What the remark is about.
        remark: Appended as it is, so it needs its own space.
        is_strong: Whether the cell is shown in bold.
    """

    value: Any
    remark: str
    is_strong: bool = False

    def text(self, write: Formatter, unit: str) -> str:
        """Return the value and the remark."""
        text = text_of(self.value, write, unit)
        if isinstance(text, Changed):
            parts = text.before, text.after, text.mark, text.tone
            return Changed(*parts, is_strong=self.is_strong, remark=text.remark + self.remark)
        return Strong(text + self.remark) if self.is_strong else text + self.remark

    def parts(self) -> dict[str, Any]:
        """Return the parts of the value, and the remark."""
        parts = self.value.parts() if isinstance(self.value, Cell) else {"": self.value}
        return parts | {"remark": self.remark.strip() or None}


@dataclass(frozen=True)
class OutOf(Cell):
    """A count and its total, such as ``2 of 3``. A workbook has only the count."""

    count: int
    total: int

    def text(self, write: Formatter, unit: str) -> str:
        """Return both numbers."""
        return f"{write.value(self.count, unit)} of {write.value(self.total, unit)}"

    def parts(self) -> dict[str, Any]:
        """Return the count."""
        return {"": self.count}


@dataclass(frozen=True)
class Worded(Cell):
    """A value that is displayed as words, such as a duration of 0 as ``at once``."""

    value: Any
    words: str

    def text(self, write: Formatter, unit: str) -> str:  # noqa: ARG002
        """Return the words."""
        return self.words

    def parts(self) -> dict[str, Any]:
        """Return the value."""
        return {"": self.value}


def movement(before: float | None, after: float | None, unit: str) -> str:
    """Return an arrow with the size of a change, or alone if a value is zero or only a bound.

    >>> movement(0.06, 5.1, "s"), movement(0.02, 0.015, "s"), movement(0, 0.118, SHARE)
    ('▲ 85×', '▼ 25 %', '▲ 11.8 points')
    """
    if not (is_number(before) and is_number(after)) or before == after:
        return ""
    arrow = "▲" if after > before else "▼"
    if isinstance(before, OpenFigure) or isinstance(after, OpenFigure):
        return arrow
    if unit == SHARE:
        return f"{arrow} {number_text(100 * abs(after - before))} points"
    low, high = sorted((before, after))
    if low <= 0 or math.isinf(high):
        return arrow
    if round(factor := high / low, 1) < 2:
        return f"{arrow} {float(f'{100 * abs(after / before - 1):.2g}'):g} %"
    return f"{arrow} {factor:,.1f}×" if factor < 10 else f"{arrow} {factor:,.0f}×"


def is_strong(text: str) -> bool:
    """Return whether the text of a cell is shown in bold."""
    return isinstance(text, Strong) or (isinstance(text, Changed) and text.is_strong)


def text_of(value: Any, write: Formatter, unit: str) -> str:
    """Return any value of a table as it is displayed. Text stays text, whatever the unit."""
    if isinstance(value, str):
        return shown_text(value)
    if isinstance(value, Cell):
        return value.text(write, unit)
    return write.value(value, unit)

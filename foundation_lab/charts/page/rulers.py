"""The values of an axis in words, for the labels and tooltips of a page."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

import numpy as np

from foundation_lab.charts.svg.time_axis import Windows
from foundation_lab.units.formatting import number_text
from foundation_lab.units.values import PER_SECOND, SECONDS, SHARE, Formatter, range_text

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.charts.drawing.scales import Scale, Tick

_UNIT_IN_TITLE: Final = re.compile(r"\(([^(),]+)[^()]*\)$")
"""Finds ``ms`` in ``latency (ms)`` and in ``latency (ms, log scale)``."""

_ALL: Final = 1_000
"""A number of ticks that leaves none of the given ones out."""


class Ruler:
    """Writes the positions on a scale, which are shares of its length.

    Attributes:
        names: The labelled places, if the axis has rows or columns.
        has_names: Whether there are any.
    """

    def __init__(self, scale: Scale) -> None:
        self.scale = scale
        self._time = scale.axis.time
        self._write = Formatter() if self._time is None else Formatter(self._time.clock)
        self.names = scale.ticks(_ALL) if scale.axis.has_names else []
        self.has_names = bool(self.names)
        self._places = np.array([name.share for name in self.names])

    def ticks(self, most: int) -> Sequence[Tick]:
        """Return the labels of the axis; those of a run's time are on its clock."""
        if self._time is None or not self.scale.axis.is_visible:
            return self.scale.ticks(most)
        return Windows((self._time.start, self._time.end), self._time.clock).ticks(most)

    def place(self, start: float, end: float) -> str:
        """Return the name, time or value of a position, or of the stretch between two."""
        if not self.scale.axis.is_visible:
            return ""
        if self.names:
            return self.name_near((start + end) / 2).text
        if self._time is not None:
            first, last = self._time.start, self._time.end
            since, until = (round(first + at * (last - first), 9) for at in (start, end))
            return self._write.time(since) if since == until else self._write.span(since, until)
        return range_text(start, end, self._at)

    def amount(self, number: float, unit: str) -> str:
        """Return a value in the `unit` of its mark, or else in the one that the title names."""
        title = self.scale.axis.title
        if not unit and (found := _UNIT_IN_TITLE.search(title)):
            unit = found[1]
        if unit in {SECONDS, PER_SECOND, SHARE}:
            return self._write.value(number, unit)
        return f"{number_text(number)} {unit or title}".rstrip()

    def name_near(self, share: float) -> Tick:
        """Return the nearest of the `names`."""
        return self.names[int(np.abs(self._places - share).argmin())]

    def _at(self, share: float) -> str:
        if self.scale.axis.scale == "date":
            return self.scale.text_at(share)
        return self.amount(self.scale.number_at(share), "")

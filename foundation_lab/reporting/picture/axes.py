"""An axis of a picture: from plotly's values to numbers, from numbers to pixels, and its ticks."""

from __future__ import annotations

from datetime import UTC, date, datetime
from typing import TYPE_CHECKING, Any

import numpy as np

from foundation_lab.reporting.units import nice_width
from foundation_lab.reporting.views.drawing import round_step, tick_format

if TYPE_CHECKING:
    from foundation_lab.reporting.views.drawing import Numbers, Row


class Axis:
    """An axis, given as its part of the layout and the values of its traces.

    Attributes:
        covered: The numbers that an automatic range includes; axes that match share the list.
        ends: The pixels of the start and the end of the axis.
    """

    def __init__(self, options: Row, values: list[Any]) -> None:
        self.options = options
        self.covered: list[Numbers] = []
        self.ends = 0.0, 1.0
        first = next((each for own in values for each in own if each is not None), 0)
        kind = "date" if isinstance(first, np.datetime64 | date) else "linear"
        self._kind = options.get("type", "category" if isinstance(first, str) else kind)
        self._names: dict[Any, int] = {}
        if self._kind == "category":
            names = [*options.get("categoryarray", ()), *(each for own in values for each in own)]
            self._names = {name: place for place, name in enumerate(dict.fromkeys(names))}

    def numbers(self, values: Any) -> Numbers:
        """Return places of categories, milliseconds of dates, or logarithms; NaN for a gap."""
        if self._names:
            return np.array([self._names.get(each, each) for each in values], dtype=float)
        if self._kind == "date":
            since = np.array(values, dtype="datetime64[us]") - np.datetime64(0, "us")
            return np.asarray(since / np.timedelta64(1, "ms"))
        plain = np.array(values, dtype=float)
        return np.log10(np.where(plain > 0, plain, np.nan)) if self._kind == "log" else plain

    @property
    def range(self) -> tuple[float, float]:
        """The numbers at the start and the end."""
        if given := self.options.get("range"):
            first, last = given if self._kind == "log" else self.numbers(given)
            return first, last
        known = np.concatenate([[], *self.covered])
        known = known[np.isfinite(known)]
        if self.options.get("rangemode") == "tozero" or not len(known):
            known = np.append(known, 0)
        low, high = known.min(), known.max()
        room = 0.6 if self._names else 0.03 * (high - low) or 1
        starts_at_zero = low == 0 and not self._names
        low, high = low if starts_at_zero else low - room, high + room
        return (high, low) if self.options.get("autorange") == "reversed" else (low, high)

    def pixels(self, numbers: Any) -> Numbers:
        """Return the positions of numbers."""
        (first, last), (start, end) = self.range, self.ends
        return np.asarray(start + (end - start) * (np.asarray(numbers) - first) / (last - first))

    def ticks(self, most: int) -> dict[float, str]:
        """Return the numbers that get a grid line, with their labels."""
        low, high = sorted(self.range)
        if not self.options.get("visible", True):
            found = {}
        elif (given := self.options.get("tickvals")) is not None:
            texts = self.options.get("ticktext", map(str, given))
            found = dict(zip(self.numbers(given).tolist(), texts, strict=False))
        elif self._names:
            found = {place: str(name) for name, place in self._names.items()}
        elif self._kind == "date":
            step = round_step((high - low) / 1e3, most)
            form = tick_format(step, (high - low) / 1e3)
            found = {
                at: datetime.fromtimestamp(at / 1e3, UTC).strftime(form)
                for at in _multiples(low, high, 1e3 * step)
            }
        elif self._kind == "log" and high - low > 1:
            factors = (1, 2, 5) if high - low < most / 3 else (1,)
            values = [
                each * 10**power for power in _multiples(low - 1, high, 1) for each in factors
            ]
            found = {float(np.log10(each)): f"{each:,.10g}" for each in values}
        else:
            first, last = (10**low, 10**high) if self._kind == "log" else (low, high)
            step = self.options.get("dtick") or nice_width(last - first, most)
            values = _multiples(first, last, step)
            found = {self.numbers([each])[0]: f"{each:,.10g}" for each in values}
        return {at: text for at, text in found.items() if low <= at <= high}


def _multiples(low: float, high: float, step: float) -> list[float]:
    return [step * n for n in range(int(np.ceil(low / step)), int(np.floor(high / step)) + 1)]

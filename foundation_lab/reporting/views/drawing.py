"""Parts of all views: the time axis, areas, bands and legends.

Shapes are SVG that stretches to any width. Text is HTML at positions in percent, so that it keeps
its size.
"""

from __future__ import annotations

import html
import math
import re
from typing import TYPE_CHECKING, Any, Final, TypeAlias

import numpy as np

from foundation_lab.reporting.summary.spans import fault_spans, merge_spans
from foundation_lab.reporting.units import nice_width

if TYPE_CHECKING:
    from collections.abc import Iterable

    from foundation_lab.clock import Clock
    from foundation_lab.recording.recording import Recording

Numbers: TypeAlias = np.ndarray[Any, Any]
Row: TypeAlias = dict[str, Any]

MOST_FAULTS: Final = 60
"""The most bands on a time axis. More would cover it, and make the page large."""


_NAMED_FAULTS: Final = 3
"""The faults that fit into one line of a legend."""

_LONGEST_KEY: Final = 120
"""The characters that fit into one line of a legend."""

_MINUTE: Final = 60
_HOUR: Final = 3600
_DAY: Final = 86_400

_PARTS_OF_60: Final = (1, 2, 3, 5, 10, 15, 20, 30)
_PARTS_OF_24: Final = (1, 2, 3, 6, 12, 24)
_ROUND_STEPS: Final = (
    *_PARTS_OF_60,
    *(_MINUTE * each for each in _PARTS_OF_60),
    *(_HOUR * each for each in _PARTS_OF_24),
)
"""The seconds whose multiples are round times of the clock."""

_NANOSECOND_DIGITS: Final = 9

_DIGITS: Final = 6
"""Values are rounded to this many decimals before a comparison, which float errors must not tip."""

_CONTROL: Final = re.compile("[\x00-\x1f\x7f\ud800-\udfff\ufffe\uffff]")
"""Characters that XML does not allow, or that break a line."""


class Windows:
    """A time axis, divided into at most `most` windows of a round width.

    Attributes:
        begin, span: The start and the length of the axis in seconds.
        width: The seconds of a window.
        count: The number of windows.
        edges: The bounds of the windows in seconds. A short remainder belongs to the last window.
        bounds: The `edges` without rounding errors. They decide to which window a time belongs.
    """

    def __init__(self, horizon: tuple[float, float], clock: Clock, most: int = 120) -> None:
        begin, end = horizon
        self.begin = begin
        self.span = end - begin if end > begin else 1.0
        self.clock = clock
        self.width = round_step(self.span, most)
        self.count = max(round(self.span / self.width), 1)
        starts = self.width * np.arange(self.count)
        self.edges = begin + np.append(starts, self.span)
        inner = self.edges[1:-1].round(_NANOSECOND_DIGITS)
        self.bounds = np.array([begin, *inner, max(end, self.edges[-1])])

    def of(self, times: Any) -> Numbers:
        """Return the window of each time; the nearest one for a time outside the axis."""
        return np.asarray(np.searchsorted(self.bounds[1:-1], times, side="right"), dtype=np.int64)

    def percent(self, seconds: Any) -> Any:
        """Return the position of times on the axis."""
        return 100 * (seconds - self.begin) / self.span

    def text(self, seconds: float) -> str:
        """Return a time as the sentences of an investigation write it."""
        return self.clock.text(float(seconds))

    def axis(self, most: int = 5) -> str:
        """Return the labels of round times."""
        if self.clock.start is None and self.span >= _HOUR:
            step = nice_width(self.span, most + 1)  # such labels are plain numbers of seconds
        else:
            step = round_step(self.span, most)

        offset = self._since_midnight()
        first = math.ceil((self.begin + offset) / step) * step - offset
        beyond_end = self.edges[-1] + step / 10**_DIGITS
        times = np.arange(first, beyond_end, step)
        return ticks((self.percent(time), self._tick(time, step)) for time in times)

    def band(self, start: float, end: float, title: str, style: str = "band") -> str:
        """Return a period as a band with a tooltip."""
        left = np.clip(self.percent(start), 0, 100)
        right = np.clip(self.percent(end), 0, 100)
        place = f"left:{left:.4g}%;width:{right - left:.3g}%"
        return f'<i class="{style}" title="{safe(title)}" style="{place}"></i>'

    def faults(self, recording: Recording) -> list[Row]:
        """Return the longest faults by start, adjacent ones merged, each with a `text`."""
        if "foundation.fault.injected" not in recording.counts:
            return []
        invisible_gap = self.width / 2
        spans = merge_spans(fault_spans(recording), ["service", "kind"], invisible_gap)
        by_duration = spans.sort("duration", descending=True, maintain_order=True)
        by_start = by_duration.head(MOST_FAULTS).sort("start", maintain_order=True)

        faults = []
        for row in by_start.to_dicts():
            text = f"{words(row['kind'])} of {row['service']}"
            faults.append(row | {"text": text})
        return faults

    def bands(self, faults: Iterable[Row]) -> str:
        """Return the bands of `faults`."""
        bands = [self.band(each["start"], each["end"], each["text"]) for each in faults]
        return "".join(bands)

    def _since_midnight(self) -> float:
        """Return the seconds from midnight to time 0; they are 0 without a wall clock."""
        start = self.clock.start
        if start is None:
            return 0.0
        midnight = start.replace(hour=0, minute=0, second=0, microsecond=0)
        return (start - midnight).total_seconds()

    def _tick(self, time: float, step: float) -> str:
        if self.clock.start is None or step < 1:
            return self.text(time)
        # The format cuts off fractions, and a round time may be a rounding error too early.
        instant = self.clock.instant(time + 0.5)
        return instant.strftime(tick_format(step, self.span))


def safe(text: object, longest: int = 400) -> str:
    """Return a text for HTML and XML, cut to `longest` characters."""
    shown = _CONTROL.sub("\ufffd", str(text))
    if len(shown) > longest:
        shown = shown[: longest - 1] + "…"
    return html.escape(shown)


def words(name: str) -> str:
    """Return a kind or state with spaces."""
    return name.replace("_", " ")


def settled(values: Numbers) -> Numbers:
    """Return values without float errors, so that equal ones are equal on every machine."""
    return values.round(_DIGITS)


def stretched(shapes: str, width: float, height: float = 100) -> str:
    """Return SVG shapes that fill their container."""
    return f'<svg viewBox="0 0 {width:g} {height:g}" preserveAspectRatio="none">{shapes}</svg>'


def area(shares: Numbers, style: str, steps: int = 25) -> str:
    """Return a stepped area with one unit of width for each share; any share above 0 is visible.

    The area stands on y = 100, and a share of 1 reaches y = 0. Heights are rounded up to one of
    `steps` levels, so that neighbours often share a line and the path is short.
    """
    known = np.nan_to_num(shares).clip(0, 1)
    levels = np.ceil(steps * settled(known))
    tops = 100 - levels * (100 / steps)
    changes = np.flatnonzero(np.diff(tops, prepend=100))
    if not len(changes):
        return ""
    outline = "".join(f"H{x}V{tops[x]:g}" for x in changes)
    return f'<path class="{style}" d="M0 100{outline}H{len(tops)}V100z"/>'


def cells(chosen: Numbers, top: int, height: int) -> str:
    """Return the path of a row of cells, in which neighbours share a rectangle."""
    changes = np.flatnonzero(np.diff(chosen, prepend=False, append=False))
    runs = changes.reshape(-1, 2).tolist()
    return "".join(f"M{left} {top}H{right}v{height}H{left}z" for left, right in runs)


def ticks(labels: Iterable[tuple[float, str]]) -> str:
    """Return a horizontal axis with labels at positions in percent."""
    return f'<div class="axis">{_labels(labels, "left")}</div>'


def scale(labels: Iterable[tuple[float, str]]) -> str:
    """Return a vertical axis with labels at positions in percent, from the bottom."""
    return f'<div class="scale">{_labels(labels, "bottom")}</div>'


def legend(entries: Iterable[tuple[str, str]]) -> str:
    """Return a legend of CSS backgrounds and their meanings."""
    keys = ""
    for colour, text in entries:
        sample = f'<i style="background:{colour}"></i>'
        keys += f"<span>{sample}{safe(text, _LONGEST_KEY)}</span>"
    return f'<div class="legend">{keys}</div>'


def fault_legend(faults: list[Row]) -> list[tuple[str, str]]:
    """Return the entry of a legend that names the first faults, if there are any."""
    names = list(dict.fromkeys(each["text"] for each in faults))
    if not names:
        return []
    text = "fault on: " + ", ".join(names[:_NAMED_FAULTS])
    if others := names[_NAMED_FAULTS:]:
        text += f" and {len(others)} more"
    return [("var(--band)", text)]


def tick_format(step: float, span: float) -> str:
    """Return the format of dates that are `step` seconds apart, on an axis of `span` seconds."""
    if step >= _DAY:
        return "%b %d"
    if step >= _MINUTE:
        time = "%H:%M"
    elif step >= 1:
        time = "%H:%M:%S"
    else:
        time = "%M:%S.%f"
    return f"%a {time}" if span > _DAY else time


def round_step(span: float, most: int) -> float:
    """Return round seconds, minutes, hours or days that divide a span into at most `most` parts."""
    if span / most <= 1:
        return nice_width(span, most)
    for step in _ROUND_STEPS:
        if step * most >= span:
            return step
    return _DAY * nice_width(span / _DAY, most)


def _labels(labels: Iterable[tuple[float, str]], side: str) -> str:
    return "".join(f'<span style="{side}:{at:.1f}%">{text}</span>' for at, text in labels)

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
DASHES: Final = {"dash": "7 5", "dot": "1 4", "dashdot": "7 3 2 3"}
_DAY: Final = 86_400
_STEPS: Final = (
    *(unit * step for unit in (1, 60) for step in (1, 2, 3, 5, 10, 15, 20, 30)),
    *(3600 * step for step in (1, 2, 3, 6, 12, 24)),
)
_CONTROL: Final = re.compile("[\x00-\x1f\x7f\ud800-\udfff\ufffe\uffff]")


class Windows:
    """A time axis, divided into at most `most` windows of a round width.

    Attributes:
        edges: The bounds of the windows in seconds. A short remainder belongs to the last window.
    """

    def __init__(self, horizon: tuple[float, float], clock: Clock, most: int = 120) -> None:
        self.begin, end = horizon
        self.span = end - self.begin if end > self.begin else 1.0
        self.clock = clock
        self.width = round_step(self.span, most)
        self.count = max(round(self.span / self.width), 1)
        self.edges = self.begin + np.append(self.width * np.arange(self.count), self.span)

    def of(self, times: Any) -> Numbers:
        """Return the window of each time."""
        places = (np.asarray(times, dtype=float) - self.begin) / self.width
        return np.asarray(np.clip(places, 0, self.count - 1), dtype=np.int64)

    def percent(self, seconds: Any) -> Any:
        """Return the position of times on the axis."""
        return 100 * (seconds - self.begin) / self.span

    def text(self, seconds: float) -> str:
        """Return a time as the sentences of an investigation write it."""
        return self.clock.text(float(seconds))

    def axis(self, most: int = 5) -> str:
        """Return the labels of round times."""
        start, offset, step = self.clock.start, 0.0, nice_width(self.span, most + 1)
        if start is not None or self.span < 3600:
            step = round_step(self.span, most)
        if start is not None:
            offset = (
                start - start.replace(hour=0, minute=0, second=0, microsecond=0)
            ).total_seconds()
        first = math.ceil((self.begin + offset) / step) * step - offset
        times = np.arange(first, self.edges[-1] + step / 1e6, step)
        return ticks((self.percent(time), self._tick(time, step)) for time in times)

    def band(self, start: float, end: float, title: str, style: str = "band") -> str:
        """Return a period as a band with a tooltip."""
        left, right = np.clip([self.percent(start), self.percent(end)], 0, 100)
        place = f"left:{left:.4g}%;width:{right - left:.3g}%"
        return f'<i class="{style}" title="{safe(title)}" style="{place}"></i>'

    def faults(self, recording: Recording) -> list[Row]:
        """Return the longest faults by start, adjacent ones merged, each with a `text`."""
        if "foundation.fault.injected" not in recording.counts:
            return []
        spans = merge_spans(fault_spans(recording), ["service", "kind"], self.width / 2)
        longest = spans.sort("duration", descending=True, maintain_order=True).head(MOST_FAULTS)
        return [
            row | {"text": f"{words(row['kind'])} of {row['service']}"}
            for row in longest.sort("start", maintain_order=True).to_dicts()
        ]

    def bands(self, faults: Iterable[Row]) -> str:
        """Return the bands of `faults`."""
        return "".join(self.band(each["start"], each["end"], each["text"]) for each in faults)

    def _tick(self, time: float, step: float) -> str:
        if self.clock.start is None or step < 1:
            return self.text(time)
        return self.clock.instant(time + 0.5).strftime(tick_format(step, self.span))


def safe(text: object, longest: int = 400) -> str:
    """Return a text for HTML and XML, cut to `longest` characters."""
    whole = _CONTROL.sub("\ufffd", str(text))
    return html.escape(whole if len(whole) <= longest else f"{whole[: longest - 1]}…")


def words(name: str) -> str:
    """Return a kind or state with spaces."""
    return name.replace("_", " ")


def stretched(shapes: str, width: float, height: float = 100) -> str:
    """Return SVG shapes that fill their container."""
    return f'<svg viewBox="0 0 {width:g} {height:g}" preserveAspectRatio="none">{shapes}</svg>'


def area(shares: Numbers, style: str, steps: int = 25) -> str:
    """Return a stepped area with one unit of width for each share; any share above 0 is visible."""
    tops = 100 - np.ceil(steps * np.nan_to_num(shares).clip(0, 1).round(6)) * (100 / steps)
    outline = "".join(f"H{x}V{tops[x]:g}" for x in np.flatnonzero(np.diff(tops, prepend=100)))
    return f'<path class="{style}" d="M0 100{outline}H{len(tops)}V100z"/>' if outline else ""


def cells(chosen: Numbers, top: int, height: int) -> str:
    """Return the path of a row of cells, in which neighbours share a rectangle."""
    runs = np.flatnonzero(np.diff(chosen, prepend=False, append=False)).reshape(-1, 2)
    return "".join(f"M{left} {top}H{right}v{height}H{left}z" for left, right in runs.tolist())


def ticks(labels: Iterable[tuple[float, str]]) -> str:
    """Return a horizontal axis with labels at positions in percent."""
    marks = (f'<span style="left:{at:.1f}%">{text}</span>' for at, text in labels)
    return f'<div class="axis">{"".join(marks)}</div>'


def scale(labels: Iterable[tuple[float, str]]) -> str:
    """Return a vertical axis with labels at positions in percent, from the bottom."""
    marks = (f'<span style="bottom:{at:.1f}%">{text}</span>' for at, text in labels)
    return f'<div class="scale">{"".join(marks)}</div>'


def legend(entries: Iterable[tuple[str, str]]) -> str:
    """Return a legend of CSS backgrounds and their meanings."""
    keys = (
        f'<span><i style="background:{colour}"></i>{safe(text, 120)}</span>'
        for colour, text in entries
    )
    return f'<div class="legend">{"".join(keys)}</div>'


def fault_legend(faults: list[Row]) -> list[tuple[str, str]]:
    """Return the entry of a legend that names the first faults, if there are any."""
    names = list(dict.fromkeys(each["text"] for each in faults))
    more = f" and {len(names) - 3} more" if names[3:] else ""
    return [("var(--band)", f"fault on: {', '.join(names[:3])}{more}")] if names else []


def tick_format(step: float, span: float) -> str:
    """Return the format of dates that are `step` seconds apart, on an axis of `span` seconds."""
    form = "%H:%M" if step >= 60 else "%H:%M:%S" if step >= 1 else "%M:%S.%f"
    return "%b %d" if step >= _DAY else f"%a {form}" if span > _DAY else form


def round_step(span: float, most: int) -> float:
    """Return round seconds, minutes, hours or days that divide a span into at most `most` parts."""
    if span / most <= 1:
        return nice_width(span, most)
    days = _DAY * nice_width(span / _DAY, most)
    return next((step for step in _STEPS if step * most >= span), days)

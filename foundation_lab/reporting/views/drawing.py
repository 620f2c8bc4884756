"""Parts of all views and of the charts in a report: axes, areas, bands and legends.

Shapes are SVG that stretches to any width. Text is HTML at positions in percent, so that it keeps
its size. The positions come from `drawing.scales`.
"""

from __future__ import annotations

import html
import re
from typing import TYPE_CHECKING, Any, Final, TypeAlias

import numpy as np

from foundation_lab.formatting import nice_width
from foundation_lab.presentation.prose import plain
from foundation_lab.reporting.drawing.chart import Axis
from foundation_lab.reporting.drawing.scales import Scale, Tick, round_step
from foundation_lab.reporting.drawing.texts import some_names, text_width
from foundation_lab.summary.fault_names import name_faults
from foundation_lab.summary.spans import fault_spans, merge_spans

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable

    from foundation_lab.clock import Clock
    from foundation_lab.recording.recording import Recording

Numbers: TypeAlias = np.ndarray[Any, Any]
Row: TypeAlias = dict[str, Any]

MOST_FAULTS: Final = 60
"""The most bands on a time axis. More would cover it, and make the page large."""

_LONGEST_KEY: Final = 120
"""The characters that fit into one line of a legend."""

_HOUR: Final = 3600
_NANOSECOND_DIGITS: Final = 9

_DIGITS: Final = 6
"""Values are rounded to this many decimals before a comparison, which float errors must not tip."""

_CONTROL: Final = re.compile("[\x00-\x1f\x7f\ud800-\udfff\ufffe\uffff]")
"""Characters that XML does not allow, or that break a line."""


class Windows:
    """A time axis, divided into at most `most` windows of a round width.

    Attributes:
        begin, span: The start and the length of the axis in seconds.
        scale: The positions of times.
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
        self.scale = Scale.between(begin, begin + self.span)
        self.width = round_step(self.span, most)
        self.count = max(round(self.span / self.width), 1)
        starts = self.width * np.arange(self.count)
        self.edges = begin + np.append(starts, self.span)
        inner = self.edges[1:-1].round(_NANOSECOND_DIGITS)
        self.bounds = np.array([begin, *inner, max(end, self.edges[-1])])

    def of(self, times: Any) -> Numbers:
        """Return the window of each time; the nearest one for a time outside the axis."""
        return np.asarray(np.searchsorted(self.bounds[1:-1], times, side="right"), dtype=np.int64)

    def text(self, seconds: float) -> str:
        """Return a time as the sentences of an investigation write it."""
        return self.clock.text(float(seconds))

    def axis(self, most: int = 5) -> str:
        """Return the labels of round times."""
        ends = (self.begin, self.begin + self.span)
        start, step = self.clock.start, round_step(self.span, most)
        if start is not None and step >= 1:
            first, last = (self.clock.instant(end).replace(tzinfo=None) for end in ends)
            dates = Scale.between(np.datetime64(first), np.datetime64(last), "date")
            return x_axis(dates.ticks(most))
        if self.span >= _HOUR:
            step = nice_width(self.span, most + 1)  # such labels are plain numbers of seconds
        late = 0 if start is None else start.microsecond / 1e6  # the start after a full second
        seconds = Scale(Axis(range=(ends[0] + late, ends[1] + late), step=step))
        if start is None:  # a sentence rounds, which would give ticks within a second one label
            return x_axis(seconds.ticks(most, lambda time: f"{time:,.10g} s"))
        return x_axis(seconds.ticks(most, lambda time: self.text(time - late)))

    def band(self, start: float, end: float, title: str, style: str = "band") -> str:
        """Return a period as a band with a tooltip."""
        return stripe(self.scale.share(start), self.scale.share(end), title, style)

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
            same = by_start.filter(kind=row["kind"], start=row["start"], end=row["end"])
            text = plain(name_faults(same["kind", "service"].iter_rows()))
            faults.append(row | {"text": text})
        return faults

    def bands(self, faults: Iterable[Row]) -> str:
        """Return the bands of `faults`."""
        bands = [self.band(each["start"], each["end"], each["text"]) for each in faults]
        return "".join(bands)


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


def stripe(start: float, end: float, tip: str, style: str = "band") -> str:
    """Return a band between two shares of a panel's width; it keeps a width of 2 pixels."""
    left, right = (100 * min(max(share, 0), 1) for share in (start, end))
    place = f"left:{left:.4g}%;width:{right - left:.4g}%"
    return f'<i class="{style}" title="{safe(tip, _LONGEST_KEY)}" style="{place}"></i>'


def x_axis(ticks: Iterable[Tick]) -> str:
    """Return the labels of a horizontal axis."""
    return f'<div class="axis">{_labels(ticks, "left")}</div>'


def y_axis(ticks: Collection[Tick]) -> str:
    """Return the labels of a vertical axis, in a column that is wide enough for them."""
    widest = max((text_width(tick.text) for tick in ticks), default=0)
    return f'<div class="scale" style="width:{widest:.0f}px">{_labels(ticks, "bottom")}</div>'


def legend(entries: Iterable[tuple[str, str]]) -> str:
    """Return a legend of CSS backgrounds and their meanings."""
    keys = ""
    for colour, text in entries:
        sample = f'<i style="background:{colour}"></i>'
        keys += f"<span>{sample}{safe(text, _LONGEST_KEY)}</span>"
    return f'<div class="legend">{keys}</div>'


def fault_legend(faults: list[Row]) -> list[tuple[str, str]]:
    """Return the entry of a legend that names the first faults, if there are any."""
    names = some_names(each["text"] for each in faults)
    return [("var(--band)", f"fault on: {names}")] if faults else []


def _labels(ticks: Iterable[Tick], side: str) -> str:
    return "".join(
        f'<span style="{side}:{100 * share:z.1f}%">{safe(text)}</span>' for share, text in ticks
    )

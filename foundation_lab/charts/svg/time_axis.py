"""The time axis of an HTML chart or view: its windows, tick labels and fault bands."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, TypeAlias

import numpy as np

from foundation_lab.charts.drawing.chart import Axis
from foundation_lab.charts.drawing.scales import Numbers, Scale, round_step
from foundation_lab.charts.drawing.texts import some_names
from foundation_lab.charts.svg.panels import stripe, x_axis
from foundation_lab.measures.measure import measure
from foundation_lab.measures.periods import windows_between
from foundation_lab.measures.study import Study
from foundation_lab.prose import plain
from foundation_lab.recording.fault_names import name_faults
from foundation_lab.recording.fault_spans import fault_spans
from foundation_lab.recording.spans import merge_spans
from foundation_lab.units.formatting import nice_width

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence

    from foundation_lab.charts.drawing.scales import Tick
    from foundation_lab.measures.items import Items
    from foundation_lab.recording.events import Events
    from foundation_lab.units.clock import Clock

Row: TypeAlias = dict[str, Any]

MOST_FAULTS: Final = 60
"""The most bands on a time axis. More would cover it, and make the page large."""

_HOUR: Final = 3600
_NANOSECOND_DIGITS: Final = 9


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

    def measure(self, streams: Mapping[Any, Items], *metrics: str) -> dict[str, Numbers]:
        """Return some metrics as `Figures.drawn`, with a row for each stream."""
        study = Study.of(streams, (self.bounds[0], self.bounds[-1]))
        figures = measure(study, "stream", periods=windows_between(self.bounds), metrics=metrics)
        return {name: figures.drawn(name).reshape(-1, self.count) for name in metrics}

    def text(self, seconds: float) -> str:
        """Return a time as the sentences of an investigation write it."""
        return self.clock.text(float(seconds))

    def axis(self, most: int = 5) -> str:
        """Return the labels of round times."""
        return x_axis(self.ticks(most))

    def ticks(self, most: int) -> Sequence[Tick]:
        """Return round times with their places."""
        ends = (self.begin, self.begin + self.span)
        start, step = self.clock.start, round_step(self.span, most)
        if start is not None and step >= 1:
            first, last = (self.clock.instant(end).replace(tzinfo=None) for end in ends)
            dates = Scale.between(np.datetime64(first), np.datetime64(last), "date")
            return dates.ticks(most)
        if unit := self.clock._unit:
            in_unit = Scale.between(ends[0] / unit.seconds, ends[1] / unit.seconds)
            return in_unit.ticks(most + 1, lambda time: f"{time:,.10g} {unit.symbol}")
        if self.span >= _HOUR:
            step = nice_width(self.span, most + 1)  # such labels are plain numbers of seconds
        late = 0 if start is None else start.microsecond / 1e6  # the start after a full second
        seconds = Scale(Axis(range=(ends[0] + late, ends[1] + late), step=step))
        if start is None:  # a sentence rounds, which would give ticks within a second one label
            return seconds.ticks(most, lambda time: f"{time:,.10g} s")
        return seconds.ticks(most, lambda time: self.text(time - late))

    def band(self, start: float, end: float, title: str, style: str = "band") -> str:
        """Return a period as a band with a tooltip."""
        return stripe(self.scale.share(start), self.scale.share(end), title, style)

    def faults(self, recording: Events) -> list[Row]:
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


def fault_legend(faults: list[Row]) -> list[tuple[str, str]]:
    """Return the entry of a legend that names the first faults, if there are any."""
    names = some_names(each["text"] for each in faults)
    return [("var(--band)", f"fault on: {names}")] if faults else []

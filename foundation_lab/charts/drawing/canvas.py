"""The builder of all charts."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

import numpy as np

from foundation_lab.charts.drawing.chart import (
    USUAL_MARGINS,
    Arrangement,
    Axis,
    Caption,
    Chart,
    ChartPanel,
    Margins,
)
from foundation_lab.charts.drawing.incidents import alerts_of, lanes_of, placed
from foundation_lab.charts.drawing.labels import row_labels
from foundation_lab.charts.drawing.marks import (
    Guide,
    Heat,
    Label,
    Line,
    Mark,
    Marker,
    Position,
    Series,
    Share,
)
from foundation_lab.charts.drawing.texts import shortened
from foundation_lab.charts.drawing.timeline import Timeline
from foundation_lab.charts.palette import SOFT
from foundation_lab.recording.reprs import sample_text
from foundation_lab.units.formatting import count_text

_SURROUNDINGS: Final = 170
"""The height in pixels of the title, the horizontal axis and the legend."""

_WIDEST_GAP: Final = 0.2
"""The largest share of the height that may lie between two panels."""

_LONGEST_HEADING: Final = 125
"""The characters that fit above a panel."""

_PLAIN_AXIS: Final = Axis()


class Canvas:
    """A chart under construction: one or more panels above each other.

    Args:
        title: The title of the chart.
        x: The horizontal axis, which the panels share. A `Timeline` brings its faults and alerts.
        y: The vertical axis of each panel.
        headings: The heading of each panel; by default there is one panel without a heading.
        panel_height: The height of a panel in pixels.
        gap: The room between two panels in pixels.

    Attributes:
        finding: What the data say, as the title of a picture.
        notes: The parts of the subtitle; add what the chart rests on and what it leaves out.

    Examples:
        >>> canvas = Canvas("Squares", Axis("n"), Axis("n²", scale="log"))
        >>> canvas.add(Line("square", [1, 2, 3], [1, 4, 9]))
        >>> [mark.name for mark in canvas.finish().marks]
        ['square']
    """

    def __init__(
        self,
        title: str,
        x: Axis | Timeline = _PLAIN_AXIS,
        y: Axis = _PLAIN_AXIS,
        *,
        headings: Sequence[str] = ("",),
        panel_height: int = 260,
        gap: int = 45,
    ) -> None:
        self.finding = ""
        self.notes: list[str] = []
        self._title = title
        self._time = None if isinstance(x, Axis) else x
        run = None if self._time is None else self._time.recording
        if run is not None and (sample := sample_text(run.facts)):
            self.notes.append(sample)
        self._height = panel_height * len(headings) + _SURROUNDINGS
        self._marks: list[Mark] = []
        self._guides: list[Guide] = []
        horizontal = x if isinstance(x, Axis) else x.axis
        extents = _extents(len(headings), gap=min(_WIDEST_GAP, gap / self._height))
        self._panels = [
            ChartPanel(horizontal, y, heading, upward=extent)
            for heading, extent in zip(row_labels(headings, _LONGEST_HEADING), extents, strict=True)
        ]

    def set_axes(self, panel: int, *, x: Axis | None = None, y: Axis | None = None) -> None:
        """Give a panel an axis of its own."""
        old = self._panels[panel]
        self._panels[panel] = replace(old, x=x or old.x, y=y or old.y)

    def label(self, panel: int, captions: Sequence[Caption]) -> None:
        """Name the lines of a panel at their ends."""
        self._panels[panel] = replace(self._panels[panel], captions=captions)

    def add(self, mark: Mark) -> None:
        """Add a mark. Marks with the same name share one entry in the legend."""
        if isinstance(mark, Line) and len(mark.x) == 1 and mark.marker is None:
            mark = replace(mark, marker=Marker())  # a line with one point is invisible
        is_listed = any(each.in_legend and each.name == mark.name for each in self._marks)
        has_key = bool(mark.name) or isinstance(mark, Heat)  # its key is the scale of colours
        if is_listed or not has_key:
            mark = replace(mark, in_legend=False)
        self._marks.append(mark)

    def annotate(self, guide: Guide) -> None:
        """Add a box, a rule, a label or an arrow."""
        self._guides.append(guide)

    def finish(
        self,
        *,
        incidents: bool = True,
        bars: Arrangement = "stack",
        has_joint_tooltip: bool = False,
        margins: Margins = USUAL_MARGINS,
    ) -> Chart:
        """Return the chart, with faults and alerts if `incidents`; `Chart` explains the rest."""
        chart = Chart(
            title=self._title,
            finding=self.finding,
            notes=(*self.notes, *self._notes_on_log_axes()),
            panels=_linked(self._panels),
            marks=tuple(self._marks),
            guides=tuple(self._guides),
            bars=bars,
            has_joint_tooltip=has_joint_tooltip,
            height=self._height,
            margins=margins,
        )
        if self._time is None or not incidents:
            return chart
        alerts, notes = alerts_of(self._time)
        lanes = placed(lanes_of(self._time), self._time)
        return replace(chart, lanes=lanes, alerts=alerts, notes=(*chart.notes, *notes))

    def _notes_on_log_axes(self) -> list[str]:
        """Return a note if points have no place on a logarithmic axis."""
        count = 0
        for mark in self._marks:
            if isinstance(mark, Series):
                panel = self._panels[mark.panel]
                is_lost = np.zeros(len(mark.x), dtype=bool)
                for values, axis in ((mark.x, panel.x), (mark.y, panel.y)):
                    if axis.scale == "log":
                        is_lost |= np.array(values, dtype=float) <= 0
                count += int(is_lost.sum())
        return [f"not drawn: {count_text(count, 'point')} at or below 0"] if count else []


def empty_chart(title: str, message: str) -> Chart:
    """Return a chart without data that shows a message."""
    hidden = Axis(is_visible=False)
    middle = Position(Share(0.5), Share(0.5))
    return Chart(
        title=title,
        panels=[ChartPanel(hidden, hidden)],
        guides=[Label(shortened(message, 200), middle, SOFT, size=14, panel=None)],
        height=180,
        margins=Margins(left=20, right=20, top=70, bottom=20),
    )


def stacked(upper: Chart, lower: Chart, gap: int = 110) -> Chart:
    """Return a chart with all that another one shows `gap` pixels below its own panels."""
    high, low = (one.height - one.margins.top - one.margins.bottom for one in (upper, lower))

    def moved(chart: Chart, pixels: int, above: int) -> list[ChartPanel]:
        edges = (pixels * np.array([one.upward for one in chart.panels]) + above) / (
            high + gap + low
        )
        return [
            replace(one, upward=tuple(at))
            for one, at in zip(chart.panels, edges.tolist(), strict=True)
        ]

    marks = [replace(mark, panel=mark.panel + len(upper.panels)) for mark in lower.marks]
    guides = [replace(one, panel=(one.panel or 0) + len(upper.panels)) for one in lower.guides]
    return replace(
        upper,
        panels=[*moved(upper, high, gap + low), *moved(lower, low, 0)],
        marks=[*upper.marks, *marks],
        guides=[*upper.guides, *guides],
        bars=lower.bars,
        has_joint_tooltip=False,
        height=upper.height + gap + low,
    )


def _extents(count: int, gap: float) -> list[tuple[float, float]]:
    """Return the lower and upper edges of equal panels, from the top one to the lowest."""
    height = (1 - gap * (count - 1)) / count
    bottoms = [below * (height + gap) for below in reversed(range(count))]
    return [(bottom, min(1.0, bottom + height)) for bottom in bottoms]


def _linked(panels: Sequence[ChartPanel]) -> list[ChartPanel]:
    """Make panels with the same horizontal axis follow the lowest one, which alone is labelled."""
    lowest = {id(panel.x): number for number, panel in enumerate(panels)}
    linked = []
    for number, panel in enumerate(panels):
        leader = lowest[id(panel.x)]
        unlabelled = replace(panel.x, title="", is_labelled=False)
        linked.append(panel if leader == number else replace(panel, x=unlabelled, follows=leader))
    return linked

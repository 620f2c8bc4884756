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
    Chart,
    Margins,
    Panel,
)
from foundation_lab.charts.drawing.incidents import alerts_of, faults_of
from foundation_lab.charts.drawing.labels import row_labels
from foundation_lab.charts.drawing.marks import (
    Bars,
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
from foundation_lab.charts.drawing.thinning import thinned
from foundation_lab.charts.drawing.time_units import in_own_units
from foundation_lab.charts.drawing.timeline import TimeColumn, Timeline
from foundation_lab.charts.palette import SOFT
from foundation_lab.recording.overview import sample_text
from foundation_lab.units.formatting import count_text

MAX_POINTS: Final = 2_000
"""The largest number of points in a mark: about two for each pixel of a chart's width."""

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
        x: The horizontal axis, which the panels share. With the `Timeline` of a recording, the
            chart shows the recording's faults and alerts; with a `TimeColumn` of a run, its faults.
        y: The vertical axis of each panel.
        headings: The heading of each panel; by default there is one panel without a heading.
        panel_height: The height of a panel in pixels.
        gap: The room between two panels in pixels.
        most_points: The largest number of points in a mark; None for all points.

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
        x: Axis | Timeline | TimeColumn = _PLAIN_AXIS,
        y: Axis = _PLAIN_AXIS,
        *,
        headings: Sequence[str] = ("",),
        panel_height: int = 260,
        gap: int = 45,
        most_points: int | None = MAX_POINTS,
    ) -> None:
        self.finding = ""
        self.notes: list[str] = []
        self._title = title
        self._time = None if isinstance(x, Axis) else x
        self._timeline = x if isinstance(x, Timeline) else None
        if self._timeline and (sample := sample_text(self._timeline.recording.facts)):
            self.notes.append(sample)
        self._most_points = most_points
        self._height = panel_height * len(headings) + _SURROUNDINGS
        self._marks: list[Mark] = []
        self._guides: list[Guide] = []
        horizontal = x if isinstance(x, Axis) else x.axis
        extents = _extents(len(headings), gap=min(_WIDEST_GAP, gap / self._height))
        self._panels = [
            Panel(horizontal, y, heading, upward=extent)
            for heading, extent in zip(row_labels(headings, _LONGEST_HEADING), extents, strict=True)
        ]

    def set_axes(self, panel: int, *, x: Axis | None = None, y: Axis | None = None) -> None:
        """Give a panel an axis of its own."""
        old = self._panels[panel]
        self._panels[panel] = replace(old, x=x or old.x, y=y or old.y)

    def add(self, mark: Mark) -> None:
        """Add a mark. Of too many points, those that keep its shape remain, and a note says so.

        Marks with the same name share one entry in the legend.
        """
        if self._most_points is not None:
            mark, note = thinned(mark, self._most_points, by_time=self._timeline is not None)
            if note and note not in self.notes:
                self.notes.append(note)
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
        """Return the chart, with faults and alerts if `incidents`; `Chart` explains the rest.

        Raises:
            ValueError: A mark has names on an axis of numbers.
        """
        for mark in self._marks:
            _require_fitting_axes(mark, self._panels[mark.panel])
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
        chart = in_own_units(chart)
        if self._time is None or not incidents:
            return chart
        faults, fault_notes = faults_of(self._time)
        alerts, alert_notes = ([], []) if self._timeline is None else alerts_of(self._timeline)
        notes = (*chart.notes, *fault_notes, *alert_notes)
        return replace(chart, faults=faults, alerts=alerts, notes=notes)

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
        panels=[Panel(hidden, hidden)],
        guides=[Label(shortened(message, 200), middle, SOFT, size=14, panel=None)],
        height=180,
        margins=Margins(left=20, right=20, top=70, bottom=20),
    )


def _require_fitting_axes(mark: Mark, panel: Panel) -> None:
    """Refuse names on an axis of numbers, where plotly would draw nothing without an error."""
    if isinstance(mark, Bars):
        placed = [(mark.places, panel.y if mark.is_horizontal else panel.x)]
    elif isinstance(mark, Series | Heat):
        placed = [(mark.x, panel.x), (mark.y, panel.y)]
    else:
        placed = [(mark.x, panel.x)]
    for values, axis in placed:
        first = next((each for each in values if each is not None), None)
        if isinstance(first, str) and axis.scale in {"linear", "log"}:
            raise ValueError(
                f"The mark {mark.name!r} has the categorical value {str(first)!r} on a numeric "
                f"axis. Use Axis({axis.title!r}, scale='category')."
            )


def _extents(count: int, gap: float) -> list[tuple[float, float]]:
    """Return the lower and upper edges of equal panels, from the top one to the lowest."""
    height = (1 - gap * (count - 1)) / count
    bottoms = [below * (height + gap) for below in reversed(range(count))]
    return [(bottom, min(1.0, bottom + height)) for bottom in bottoms]


def _linked(panels: Sequence[Panel]) -> list[Panel]:
    """Make panels with the same horizontal axis follow the lowest one, which alone is labelled."""
    lowest = {id(panel.x): number for number, panel in enumerate(panels)}
    linked = []
    for number, panel in enumerate(panels):
        leader = lowest[id(panel.x)]
        unlabelled = replace(panel.x, title="", is_labelled=False)
        linked.append(panel if leader == number else replace(panel, x=unlabelled, follows=leader))
    return linked

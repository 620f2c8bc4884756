"""What the plots of results share: groups of rows, canvases over time, and canvases of rows."""

from __future__ import annotations

from dataclasses import replace
from itertools import compress
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np
import polars as pl

from foundation_lab.charts.drawing.canvas import Canvas
from foundation_lab.charts.drawing.chart import Axis
from foundation_lab.charts.drawing.labels import labels_of, row_labels
from foundation_lab.charts.drawing.marks import Line, Marker, Points, Steps
from foundation_lab.charts.drawing.texts import shortened
from foundation_lab.charts.drawing.timeline import TimeColumn
from foundation_lab.charts.palette import SERIES_COLOURS
from foundation_lab.units.formatting import unit_of

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.display import About
    from foundation_lab.analytics.stats.floats import Numbers
    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.charts.drawing.marks import Dash

MOST_LINES: Final = len(SERIES_COLOURS)
"""The largest number of lines in a panel: one for each colour."""

MOST_ROWS: Final = 30
"""The largest number of rows in a plot that still fits on a screen."""

PANEL_HEIGHT: Final = 300
"""The height in pixels of a single panel."""

LABEL: Final = "__label"
"""An optional column with the display name of each row's group."""

SETTING: Final = "__setting"
"""The column in which plots of a sweep keep the name of each row's setting."""

_PLAIN_AXIS: Final = Axis()

_LENGTHS: Final = ("duration", "wait", "hold")
"""The columns of a SimPy model's work that are lengths of time."""

_DASHES: Final[tuple[Dash, ...]] = ("dash", "dashdot", "dot")
_NEAR: Final = 0.005
"""The share of a panel's height that is about the width of a line."""

_MOSTLY: Final = 0.75
"""A line is hidden by another if this share of its points is that near to it."""

_EQUAL_STEPS: Final = 0.75
"""The share of equal steps in time from which a series counts as sampled at a fixed interval."""

_STEP_TOLERANCE: Final = 0.1
"""The share by which such steps may differ, because a scraper's timer is not exact."""

_MISSED_SAMPLE: Final = 1.5
"""In such a series, a step of this many intervals is nearer to two, so a sample is missing."""

_PAUSE: Final = 5
"""A pause is this many times the 90th percentile of the steps; 1 random arrival in 10⁵ has one."""


class ValueAxis:
    """The axis for the analysed column; seconds get the unit that suits the drawn values.

    Attributes:
        unit: The symbol of the unit; empty if it is unknown.
        title: The name of the column, with the unit.
    """

    def __init__(self, about: About, *drawn: pl.Series, name: str = "") -> None:
        self.unit, self._seconds = "", 1.0
        if about.is_seconds:
            sizes = np.abs(np.concatenate([[0.0], *map(floats, drawn)]))
            self.unit, self._seconds = unit_of(float(sizes[np.isfinite(sizes)].max()))
        name = shortened(name or about.column or "value")
        self.title = f"{name} ({self.unit})" if self.unit else name
        if about.in_model_time and {name, about.column} & {*_LENGTHS}:
            self.title = f"{name} (model units)"

    def at(self, values: pl.Series) -> Numbers:
        """Return the positions of values on the axis."""
        return floats(values) / self._seconds


class Group(NamedTuple):
    """The rows with the same values in the group columns. Without such columns, it has no name."""

    name: str
    rows: pl.DataFrame
    colour: str


def groups_of(canvas: Canvas, rows: pl.DataFrame, columns: Sequence[str]) -> list[Group]:
    """Return the groups that have a colour, and note on the canvas if there are more."""
    parts = parts_of(rows, columns)
    if len(parts) > MOST_LINES:
        canvas.notes.append(f"the first {MOST_LINES} of {len(parts)} groups")
    coloured = zip(parts, SERIES_COLOURS, strict=False)
    return [Group(name, part, colour) for (name, part), colour in coloured]


def parts_of(rows: pl.DataFrame, columns: Sequence[str]) -> list[tuple[str, pl.DataFrame]]:
    """Return the label and the rows of each group."""
    if not columns:
        return [("", rows)]
    parts = rows.partition_by(columns, maintain_order=True, as_dict=True)
    labels = labels_of(map(_full_name, parts))
    return [(labels[_full_name(key)], part) for key, part in parts.items()]


def group_labels(rows: pl.DataFrame, columns: Sequence[str]) -> list[str]:
    """Return the label of each row's group."""
    if not columns:
        return ["all"] * len(rows)
    return row_labels([_full_name(key) for key in rows.select(columns).iter_rows()])


def _full_name(key: Sequence[object]) -> str:
    return " ".join(map(str, key))


def over_time(
    title: str,
    times: pl.Series,
    y: Axis = _PLAIN_AXIS,
    *,
    about: About,
    headings: Sequence[str] = ("",),
    panel_height: int = PANEL_HEIGHT,
) -> tuple[Canvas, TimeColumn]:
    """Return a canvas whose panels share the axis of a time column, and that axis.

    If the times are those of a run, the canvas shows its faults.
    """
    time = TimeColumn(
        times,
        in_model_time=about.in_model_time,
        backdrop=about.backdrop,
        start=about.start,
        unit=about.shown_unit,
    )
    return Canvas(title, time, y, headings=headings, panel_height=panel_height), time


def in_rows(title: str, x: Axis, names: Sequence[str], row_height: int = 26) -> Canvas:
    """Return a canvas with a row for each name, from top to bottom."""
    rows = Axis(scale="category", categories=list(dict.fromkeys(names)), is_reversed=True)
    return Canvas(title, x, rows, panel_height=60 + row_height * len(names))


def line_of_windows(about: About) -> type[Line]:
    """Return the mark for values that stand at the starts of their windows.

    A straight line would rise a window early, before the band of the fault that makes it rise.
    """
    return Steps if about.backdrop is not None and about.backdrop.injected else Line


def add_line(canvas: Canvas, line: Line) -> None:
    """Add a line over time that is broken at pauses; a value without neighbours gets a marker."""
    order = np.argsort(line.x, kind="stable")
    x, y = np.asarray(line.x)[order], np.asarray(line.y, dtype=np.float64)[order]
    if not has_fixed_interval(x):  # the rows without a value may be those of other columns
        x, y, order = x[~np.isnan(y)], y[~np.isnan(y)], order[~np.isnan(y)]
    steps = np.diff(x).astype(np.float64)
    if isinstance(line, Steps) and (steps > 0).any():
        canvas.add(_held_to_their_ends(replace(line, x=x, y=y)))
        return
    if (steps > 0).any():
        usual, long = np.quantile(steps[steps > 0], [0.5, 0.9], method="lower")
        longest = _MISSED_SAMPLE * usual if has_fixed_interval(x) else _PAUSE * long
        pauses = 1 + np.flatnonzero(steps > longest)
        x, y = np.insert(x, pauses, x[pauses]), np.insert(y, pauses, np.nan)
        order = np.insert(order, pauses, order[pauses])
    line = replace(line, texts=[line.texts[place] for place in order] if line.texts else ())
    canvas.add(replace(line, x=x, y=y))
    is_known = np.pad(~np.isnan(y), 1)
    is_alone = is_known[1:-1] & ~is_known[:-2] & ~is_known[2:]
    if len(x) > 1 and is_alone.any():
        dots = Points(line.name, x[is_alone], y[is_alone], line.colour, marker=Marker(4))
        dots = replace(dots, texts=tuple(compress(line.texts, is_alone)))
        canvas.add(replace(dots, panel=line.panel, group=line.group, in_legend=False))


def _held_to_their_ends(windows: Steps) -> Steps:
    """Return the values of windows with a further point where a gap or the end follows one."""
    x, y = np.asarray(windows.x), np.asarray(windows.y)
    steps = np.diff(x)
    length = steps[steps.astype(np.float64) > 0].min()
    is_followed = np.append(~np.isnan(y[1:]) & (steps < _MISSED_SAMPLE * length), [False])
    last = np.flatnonzero(~np.isnan(y) & ~is_followed)
    ends = np.repeat(x[last] + length, 2)
    values = np.column_stack([y[last], np.full(len(last), np.nan)]).ravel()
    places = np.repeat(last + 1, 2)
    return replace(windows, x=np.insert(x, places, ends), y=np.insert(y, places, values))


def uncovered(chart: Chart) -> Chart:
    """Return a chart in which a line is dashed if it would hide another one.

    A service that only passes its calls on has nearly the same line as the one that it calls.
    """
    dashes: dict[str, Dash] = {}
    for panel in range(len(chart.panels)):
        lines = [each for each in chart.marks if isinstance(each, Line) and each.panel == panel]
        for place, line in enumerate(lines):
            if hidden := sum(_covers(line, each) for each in lines[:place]):
                dashes.setdefault(line.name, _DASHES[(hidden - 1) % len(_DASHES)])
    marks = [
        replace(mark, dash=dashes[mark.name])
        if isinstance(mark, Line) and mark.name in dashes
        else mark
        for mark in chart.marks
    ]
    return replace(chart, marks=tuple(marks))


def _covers(line: Line, other: Line) -> bool:
    """Return whether a line lies on another one for most of its length."""
    x, y, other_x, other_y = (
        np.asarray(each).astype(np.float64) for each in (line.x, line.y, other.x, other.y)
    )
    y, other_y = (np.where(np.isinf(each), np.nan, each) for each in (y, other_y))
    if not np.nan_to_num(y).any() or not len(other_x):  # a line at 0 is no reason for dashes
        return False
    distances = np.abs(np.interp(x, other_x, other_y) - y)
    return bool((distances <= _NEAR * np.nanmax(np.abs(y))).mean() >= _MOSTLY)


def has_fixed_interval(times: Numbers) -> bool:
    """Return whether sorted times are those of samples at a fixed interval, and not of events."""
    steps = np.diff(times).astype(np.float64)
    if not len(steps):
        return True
    usual = np.median(steps)
    is_usual = np.isclose(steps, usual, rtol=_STEP_TOLERANCE, atol=0)
    return bool(usual > 0 and is_usual.mean() >= _EQUAL_STEPS)


def floats(column: pl.Series) -> Numbers:
    """Return a column of any numeric type as floats, with NaN for null."""
    return column.cast(pl.Float64).to_numpy()

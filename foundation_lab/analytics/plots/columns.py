"""Plots of columns over time: lines, and the values of single calls as dots."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

import numpy as np
import polars as pl

from foundation_lab.analytics.plots.parts import (
    LABEL,
    MOST_LINES,
    PANEL_HEIGHT,
    Group,
    ValueAxis,
    add_line,
    floats,
    groups_of,
    has_fixed_interval,
    over_time,
    parts_of,
)
from foundation_lab.charts.drawing.canvas import MAX_POINTS
from foundation_lab.charts.drawing.chart import Axis
from foundation_lab.charts.drawing.labels import labels_of
from foundation_lab.charts.drawing.marks import Line, Marker, Points
from foundation_lab.charts.drawing.texts import as_title, shortened
from foundation_lab.charts.drawing.thinning import shape_of
from foundation_lab.charts.palette import BLUE, RED, SERIES_COLOURS, translucent
from foundation_lab.charts.request_ids import tooltips_of
from foundation_lab.recording.work.kinds import kind_of_rows
from foundation_lab.telemetry.call_parts import OUTCOMES
from foundation_lab.units.formatting import count_text, duration_text

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.display import About
    from foundation_lab.analytics.stats.floats import Numbers
    from foundation_lab.charts.drawing.chart import Chart


_MOST_PANELS: Final = 8
_SMALL_PANEL: Final = 130


_MOMENTS: Final = {"start": "start", "time": "end"}
"""What the time columns of work mean."""

_MOST_JOINED: Final = 30
"""Up to this many values are joined by a line, even if their times are irregular."""


def lines(rows: pl.DataFrame, about: About, columns: Sequence[str]) -> Chart:
    """Return one line for each column; with groups, a panel for each column and a line for each."""
    title, times = ", ".join(columns), rows[about.time]

    def axis_of(names: Sequence[str]) -> ValueAxis:
        known = replace(about, is_seconds=set(names) <= set(about.seconds))
        name = names[0] if len(names) == 1 else "value"
        return ValueAxis(known, *rows.select(names), name=name)

    if about.groups:
        height = PANEL_HEIGHT if len(columns) == 1 else _SMALL_PANEL
        canvas, time = over_time(
            title,
            times,
            headings=[""] * len(columns),
            panel_height=height,
            about=about,
        )
        groups = groups_of(canvas, rows, about.groups)
        for panel, column in enumerate(columns):
            y = axis_of([column])
            canvas.set_axes(panel, y=Axis(y.title))
            for name, part, colour in groups:
                points = time.at(part[about.time]), y.at(part[column])
                add_line(canvas, Line(name, *points, colour, panel=panel, unit=y.unit))
        return canvas.finish(has_joint_tooltip=True)
    y = axis_of(columns)
    canvas, time = over_time(title, times, Axis(y.title), about=about)
    for (name, label), colour in zip(labels_of(columns).items(), SERIES_COLOURS, strict=False):
        line = Line(label, time.at(times), y.at(rows[name]), colour, unit=y.unit)
        add_line(canvas, replace(line, in_legend=len(columns) > 1))
    if len(columns) > MOST_LINES:
        canvas.notes.append(f"the first {MOST_LINES} of {len(columns)} columns")
    return canvas.finish(has_joint_tooltip=True)


def values(rows: pl.DataFrame, about: About) -> Chart:
    """Return the values of a column over time, with a panel for each group."""
    plot, groups = _in_panels(f"{about.column.capitalize()} over time", rows, about)
    failures: list[Points] = []
    for panel, group in enumerate(groups):
        if about.groups == ("stream",):
            plot.set_unit(about, group.rows, panel)
        failures += plot.add_values(group, panel)
    for dots in failures:  # last, so that they lie on top
        plot.canvas.add(dots)
    if about.column == "duration" and about.is_seconds:
        plot.canvas.finding = _failed_and_slowest(rows, about)
    chart = plot.canvas.finish()
    moment = _MOMENTS.get(about.time) if {"duration", "outcome"} <= set(rows.columns) else None
    return chart if moment is None else chart.dated_by(moment)


# -- private ---------------------------------------------------------------------------------------


class _Plot:
    """A canvas over time whose panels show the analysed column."""

    def __init__(
        self, title: str, rows: pl.DataFrame, about: About, headings: Sequence[str]
    ) -> None:
        self._about = about
        self.y = ValueAxis(about, rows[about.column])
        self._axis = Axis(self.y.title, from_zero=about.is_seconds)
        self.canvas, self.time = over_time(
            title,
            rows[about.time],
            self._axis,
            headings=headings,
            panel_height=max(PANEL_HEIGHT // len(headings), _SMALL_PANEL),
            about=about,
        )

    def set_unit(self, about: About, rows: pl.DataFrame, panel: int) -> None:
        """Give a panel an axis for its own values, which all further marks use."""
        self._about, self.y = about, ValueAxis(about, rows[about.column])
        title = self.y.unit if about.column == "value" else self.y.title  # a heading names a series
        self._axis = Axis(title, from_zero=about.is_seconds)
        self.canvas.set_axes(panel, y=self._axis)

    def add_values(self, group: Group, panel: int) -> list[Points]:
        """Add samples as a line, and single events, such as requests, as a cloud of dots.

        Tooltips name the requests. Returns marks for the failures that have none.
        """
        column = self._about.column
        rows = group.rows.sort(self._about.time, maintain_order=True)
        x, y = np.asarray(self.time.at(rows[self._about.time])), self.y.at(rows[column])
        line = Line(group.name or shortened(column), x, y, group.colour, unit=self.y.unit)
        line = replace(line, panel=panel, in_legend=not group.name)  # a heading names the group

        def dots(name: str, places: Numbers, colour: str, size: int) -> Points:
            shown = Points(
                name, x[places], y[places], translucent(colour, 0.6), marker=Marker(size)
            )
            return replace(
                shown,
                panel=panel,
                unit=line.unit,
                texts=tooltips_of(rows[places]),
                in_legend=name != group.name,
            )

        kept, is_unmarked = np.arange(len(rows)), _have_failed(rows)
        if len(rows) <= _MOST_JOINED or has_fixed_interval(x):
            add_line(self.canvas, replace(line, texts=tooltips_of(rows)))
        else:
            if len(rows) > MAX_POINTS:  # an even choice keeps the density, and `shape_of` the peaks
                peaks = shape_of(y, MAX_POINTS // 10)
                even = np.linspace(0, len(rows) - 1, MAX_POINTS - len(peaks)).astype(int)
                kept = np.union1d(peaks, even)
                if (note := "the dots are a sample") not in self.canvas.notes:
                    self.canvas.notes.append(note)
            size = 3 if len(kept) > MAX_POINTS // 10 else 5
            is_red = is_unmarked[kept] & ~is_unmarked.all()  # the first trace is never of failures
            for own, colour, name in ((~is_red, group.colour, line.name), (is_red, RED, "failed")):
                if own.any():
                    self.canvas.add(dots(name, kept[own], colour, size))
            is_unmarked[kept[is_red & np.isfinite(y[kept])]] = False
        y = np.nan_to_num(y)  # a log may give no duration for a failure
        return [dots("failed", np.flatnonzero(is_unmarked), RED, 5)] if is_unmarked.any() else []


def _label(name: str, rows: pl.DataFrame) -> str:
    """Return what headings and titles call a group. Its traces keep the group's name."""
    return str(rows[LABEL][0]) if LABEL in rows.columns else name


def _failed_and_slowest(rows: pl.DataFrame, about: About) -> str:
    """Return how much of the group with the most failures failed, and the longest duration."""
    kind = kind_of_rows(rows)
    plural = "calls" if kind is None else kind.plural
    is_by_stream = about.groups == ("stream",)
    groups = {
        _label(name, own) if is_by_stream else f"{name} {plural}".lstrip(): own
        for name, own in parts_of(rows.drop_nulls("duration"), about.groups)
        if len(own)
    }
    if not groups:
        return ""
    failed = {name: int(_have_failed(own).sum()) for name, own in groups.items()}
    longest = {name: float(floats(own["duration"]).max()) for name, own in groups.items()}
    worst, slowest = max(failed, key=failed.__getitem__), max(longest, key=longest.__getitem__)
    clauses = (
        [f"{failed[worst]:,} of {len(groups[worst]):,} {worst} failed"] if failed[worst] else []
    )
    subject = "the slowest" if clauses and worst == slowest else f"the slowest of the {slowest}"
    return as_title("; ".join([*clauses, f"{subject} took {duration_text(longest[slowest])}"]))


def _have_failed(rows: pl.DataFrame) -> Numbers:
    """Return which rows are calls that failed; none if the rows have no such outcomes."""
    outcomes = rows["outcome"] if rows.schema.get("outcome") == pl.String else pl.Series([""])
    if "ok" not in outcomes and not outcomes.is_in(OUTCOMES).all(ignore_nulls=False):
        return np.zeros(len(rows), dtype=bool)
    return outcomes.ne_missing("ok").to_numpy().copy()


def _in_panels(title: str, rows: pl.DataFrame, about: About) -> tuple[_Plot, list[Group]]:
    """Return a plot with a panel for each group, and the groups."""
    parts = parts_of(rows, about.groups)
    groups = [Group(name, part, BLUE) for name, part in parts[:_MOST_PANELS]]
    headings = [_label(group.name, group.rows) for group in groups]
    plot = _Plot(title, rows, about, headings)
    if len(groups) < len(parts):
        failed = sum(int(_have_failed(part).sum()) for _, part in parts[len(groups) :])
        others = f"; the others have {count_text(failed, 'failure')}" * bool(failed)
        plot.canvas.notes.append(f"the first {len(groups)} of {len(parts)} groups{others}")
    return plot, groups

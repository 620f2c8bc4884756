"""Plots of a frame's columns over time: lines, and the values of single calls as dots."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

import numpy as np
import polars as pl

from foundation_lab.charts.drawing.texts import as_title, shortened
from foundation_lab.charts.drawing.timeline import Timeline
from foundation_lab.charts.names import NameStyles
from foundation_lab.charts.palette import BLUE, RED
from foundation_lab.charts.shapes.curves import Curve, Panel
from foundation_lab.charts.shapes.lines import MOST_PANELS, lines
from foundation_lab.charts.shapes.scale import floats
from foundation_lab.recording.missing_data.unknown_outcomes import have_failed
from foundation_lab.recording.work.kinds import kind_of_rows
from foundation_lab.telemetry.call_parts import OUTCOMES
from foundation_lab.units.clock import clock_in
from foundation_lab.units.formatting import count_text, duration_text
from foundation_lab.units.values import NUMBER, SECONDS

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.results.captions import About
    from foundation_lab.analytics.stats.floats import Numbers
    from foundation_lab.charts.drawing.chart import Chart

_LENGTHS: Final = ("duration", "wait", "hold")
"""The columns of a SimPy model's work that are lengths of time."""

_MOMENTS: Final = {"start": "start", "time": "end"}
"""What the time columns of work mean."""

_MOST_JOINED: Final = 30
"""Up to this many values are joined by a line, even if their times are irregular."""

_EQUAL_STEPS: Final = 0.75
"""The share of equal steps in time from which a series counts as sampled at a fixed interval."""

_STEP_TOLERANCE: Final = 0.1
"""The share by which such steps may differ, because a scraper's timer is not exact."""

_MISSED_SAMPLE: Final = 1.5
"""In such a series, a step of this many intervals is nearer to two, so a sample is missing."""

_PAUSE: Final = 5
"""A pause is this many times the 90th percentile of the steps; 1 random arrival in 10⁵ has one."""


def column_lines(rows: pl.DataFrame, about: About, columns: Sequence[str]) -> Chart:
    """Return one line for each column; with groups, a panel for each column and a line for each."""
    if about.groups:
        groups = groups_of(rows, about.groups)
        panels = [
            Panel(
                "",
                unit_of_column(about, column),
                [sampled(name, own, about.time, column) for name, own in groups],
                quantity=column,
                from_zero=False,
            )
            for column in columns
        ]
    else:
        unit, *others = {unit_of_column(about, column) for column in columns}
        is_alone = len(columns) == 1
        curves = [sampled("" if is_alone else name, rows, about.time, name) for name in columns]
        quantity = columns[0] if is_alone else "value"
        panels = [Panel("", NUMBER if others else unit, curves, quantity=quantity, from_zero=False)]
    return lines(
        ", ".join(columns),
        time_of_frame(rows[about.time], about),
        panels,
        plural="groups" if about.groups else "columns",
    )


def values(rows: pl.DataFrame, about: About) -> Chart:
    """Return the values of a column over time, with a panel for each group."""
    groups, unit = groups_of(rows, about.groups), unit_of_column(about, about.column)
    # Streams differ too much to share a unit.
    largest = 0 if about.groups == ("stream",) else rows[about.column].cast(pl.Float64).abs().max()
    panels = [
        Panel(
            name,
            unit,
            _observations(own, about, _colour_of(name, about)),
            quantity=shortened(about.column),
            like=largest or 0,  # type: ignore[arg-type]
            from_zero=unit == SECONDS,
        )
        for name, own in groups[:MOST_PANELS]
    ]
    notes = []
    if others := groups[MOST_PANELS:]:
        failed = sum(int(_have_failed(own).sum()) for _, own in others)
        hidden = f"; the others have {count_text(failed, 'failure')}" if failed else ""
        notes.append(f"the first {MOST_PANELS} of {len(groups)} groups{hidden}")
    is_work = {"duration", "outcome"} <= set(rows.columns)
    has_durations = about.column == "duration" and about.is_seconds
    return lines(
        f"{about.column.capitalize()} over time",
        time_of_frame(rows[about.time], about),
        panels,
        finding=_failed_and_slowest(rows, about) if has_durations else "",
        notes=notes,
        dated_by=_MOMENTS.get(about.time, "") if is_work else "",
    )


def time_of_frame(times: pl.Series, about: About) -> Timeline:
    """Return the axis for a column of times. If they are those of a run, it shows its faults."""
    clock = clock_in(about.shown_unit, about.start, 0)
    axis = Timeline.around(times, clock, about.backdrop, in_model_time=about.in_model_time)
    axis.names = about.parts.get("names", axis.names)
    return axis


def unit_of_column(about: About, column: str) -> str:
    """Return the unit of a column, if its result knows it."""
    is_analysed = about.is_seconds and column == about.column
    is_length = about.in_model_time and column in _LENGTHS
    return SECONDS if is_analysed or is_length or column in about.seconds else NUMBER


def groups_of(rows: pl.DataFrame, columns: Sequence[str]) -> list[tuple[str, pl.DataFrame]]:
    """Return the name and the rows of each group. Without group columns, it has no name."""
    if not columns:
        return [("", rows)]
    parts = rows.partition_by(columns, maintain_order=True, as_dict=True)
    return [(" ".join(map(str, key)), part) for key, part in parts.items()]


def sampled(name: str, rows: pl.DataFrame, time: str, column: str) -> Curve:
    """Return a column as a line that is broken wherever samples are missing."""
    rows = rows.drop_nulls(time).sort(time, maintain_order=True)
    if not has_fixed_interval(floats(rows[time])):  # rows without a value belong to other columns
        rows = rows.filter(~np.isnan(floats(rows[column])))
    times, y = floats(rows[time]), floats(rows[column])
    steps = np.diff(times)
    if (steps > 0).any():
        usual, long = np.quantile(steps[steps > 0], [0.5, 0.9], method="lower")
        longest = _MISSED_SAMPLE * usual if has_fixed_interval(times) else _PAUSE * long
        pauses = 1 + np.flatnonzero(steps > longest)
        rows, y = rows[np.insert(np.arange(len(y)), pauses, pauses)], np.insert(y, pauses, np.nan)
    return Curve(name, rows[time], y, work=rows)


def has_fixed_interval(times: Numbers) -> bool:
    """Return whether sorted times are those of samples at a fixed interval, and not of events."""
    steps = np.diff(times)
    if not len(steps):
        return True
    usual = np.median(steps)
    is_usual = np.isclose(steps, usual, rtol=_STEP_TOLERANCE, atol=0)
    return bool(usual > 0 and is_usual.mean() >= _EQUAL_STEPS)


def _colour_of(group: str, about: About) -> str:
    """Return the colour of a panel's stream in its run. Its heading may add a noun to the name."""
    names: NameStyles = about.parts.get("names", NameStyles())
    stream = about.parts.get("streams", {}).get(group, group)
    return names.colour(stream) if names.has_key(stream) else BLUE


def _observations(rows: pl.DataFrame, about: About, colour: str) -> list[Curve]:
    """Return samples as a line, and single events, such as requests, as a cloud of dots."""
    rows = rows.sort(about.time, maintain_order=True)
    has_failed, run = _have_failed(rows), about.parts.get("run")

    def cloud(name: str, own: pl.DataFrame, y: Numbers, colour: str) -> Curve:
        return Curve(name, own[about.time], y, kind="points", colour=colour, work=own, run=run)

    if len(rows) <= _MOST_JOINED or has_fixed_interval(floats(rows[about.time])):
        usual = replace(sampled("", rows, about.time, about.column), colour=colour, run=run)
    else:
        others = rows.filter(~has_failed)
        usual = cloud("", others, floats(others[about.column]), colour)
    failures = rows.filter(has_failed)
    # A log may give no duration for a failure.
    return [usual, cloud("failed", failures, np.nan_to_num(floats(failures[about.column])), RED)]


def _failed_and_slowest(rows: pl.DataFrame, about: About) -> str:
    """Return how much of the group with the most failures failed, and the longest duration."""
    kind = kind_of_rows(rows)
    plural = "calls" if kind is None else kind.plural
    groups = {
        name if about.groups == ("stream",) else f"{shortened(name)} {plural}".lstrip(): own
        for name, own in groups_of(rows.drop_nulls("duration"), about.groups)
        if len(own)
    }
    if not groups:
        return ""
    failed = {name: int(_have_failed(own).sum()) for name, own in groups.items()}
    longest = {name: float(floats(own["duration"]).max()) for name, own in groups.items()}
    worst, slowest = max(failed, key=failed.__getitem__), max(longest, key=longest.__getitem__)
    clauses = []
    if failed[worst]:
        clauses.append(f"{failed[worst]:,} of {len(groups[worst]):,} {worst} failed")
    subject = "the slowest" if clauses and worst == slowest else f"the slowest of the {slowest}"
    return as_title("; ".join([*clauses, f"{subject} took {duration_text(longest[slowest])}"]))


def _have_failed(rows: pl.DataFrame) -> Numbers:
    """Return which rows are calls that failed; none if the rows have no such outcomes."""
    outcomes = rows["outcome"] if rows.schema.get("outcome") == pl.String else pl.Series([""])
    if "ok" not in outcomes and not outcomes.is_in(OUTCOMES).all():
        return np.zeros(len(rows), dtype=bool)
    return have_failed(rows).to_numpy()

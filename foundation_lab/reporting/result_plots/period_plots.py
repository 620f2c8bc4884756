"""The plot of unusual periods: durations and failures over time, with each period shaded."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from itertools import product
from typing import Any, Final

import numpy as np
import polars as pl

from foundation_lab.analytics.analyses.anomalies.unusual_periods import IS_OK
from foundation_lab.analytics.display import About
from foundation_lab.analytics.frames import per_group
from foundation_lab.analytics.frames_api.detection.sources import IS_MAIN, MOVED, STREAM
from foundation_lab.analytics.runs import RUN
from foundation_lab.formatting import count_text, number_text, share_text
from foundation_lab.reporting.drawing.canvas import MAX_POINTS, Canvas
from foundation_lab.reporting.drawing.chart import Axis, Chart
from foundation_lab.reporting.drawing.marks import (
    Box,
    Label,
    Line,
    Marker,
    Points,
    Position,
    Share,
    period,
)
from foundation_lab.reporting.drawing.texts import shortened, some_names
from foundation_lab.reporting.drawing.timeline import TimeColumn
from foundation_lab.reporting.palette import BLACK, BLUE, GREY, RED, UNUSUAL_COLOUR, translucent
from foundation_lab.reporting.result_plots.parts import (
    MOST_LINES,
    Group,
    ValueAxis,
    add_line,
    floats,
    group_name,
    groups_of,
    over_time,
    parts_of,
)

_MOST_WINDOWS: Final = 100
"""The windows of a line, which are then still several pixels wide."""

_IN_WINDOW: Final = 20
"""The mean number of calls in a window. The median of fewer would be too noisy to draw."""

_LABEL_WIDTH: Final = 0.2
"""The share of the chart's width that a label may need."""

_SHADE: Final = translucent(UNUSUAL_COLOUR, 0.2)
_HEIGHT: Final = 360
_LEAST_HEIGHT: Final = 130

_MOST_PANELS: Final = 8
"""More panels do not fit on a screen."""

_STRIP: Final = 0.05
"""The share of a panel's height that marks a period in front of the bands of faults."""

_BAR: Final = 0.5
"""The share of its row that the bar of a period fills."""

_MOST_PERIODS: Final = 200
"""The clearest periods that are shaded. More would merge, and make the figure slow to draw."""

_PART: Final = "__part"


def unusual_periods(found: pl.DataFrame, about: About) -> Chart:
    """Return the median duration and the failures of each group, with the unusual periods."""
    calls = about.series if about.series is not None and "outcome" in about.series else None
    if calls is not None and IS_MAIN in calls.columns:
        if about.groups:  # the lines are those of several runs
            calls = calls.filter(pl.col(IS_MAIN).fill_null(value=True))
        else:
            about, found = replace(about, groups=(STREAM,)), _as_their_streams(found)
    windows = found if calls is None else _summarise(calls, found, about)
    if about.groups == (STREAM,) and _are_of_several_streams(found, windows):
        return _of_streams(found, windows, about)
    return _together(found, calls, windows, about)


def _together(
    found: pl.DataFrame, calls: pl.DataFrame | None, windows: pl.DataFrame, about: About
) -> Chart:
    """Return a panel of durations and one of failures, with a line for each group."""
    most_failed = 100 * float(floats(windows["error_ratio"]).max())
    are_runs = RUN in about.groups
    panels = range(1 + bool(most_failed) + are_runs)
    times = pl.concat([windows["time"], found["end"].cast(windows["time"].dtype)])
    canvas, time = over_time(
        "Unusual periods",
        times,
        headings=[""] * len(panels),
        panel_height=_HEIGHT // min(len(panels), 2),
        about=about,
    )
    y = ValueAxis(about, windows["duration"], name="duration")
    canvas.set_axes(0, y=Axis(y.title, "log"))
    if most_failed:
        canvas.set_axes(1, y=Axis("failed (%)", from_zero=True))
    if calls is not None and not about.groups:
        canvas.add(_dots(calls, time, y))
    groups = groups_of(canvas, windows, about.groups)
    for name, rows, colour in groups:
        x, failed = time.at(rows["time"]), 100 * floats(rows["error_ratio"])
        medians = Line(name or "median", x, y.at(rows["duration"]), unit=y.unit, width=2)
        add_line(canvas, replace(medians, colour=colour if name else BLUE))
        if most_failed:
            failures = Line(name or "failed", x, failed, panel=1, unit="%", width=2)
            add_line(canvas, replace(failures, colour=colour if name else RED))
    for name, rows, colour in groups:
        for line in _moved(rows, time, y):
            add_line(
                canvas, replace(line, name=f"{name} {line.name}", colour=colour) if name else line
            )
    clearest = found.sort("score", descending=True, maintain_order=True).head(_MOST_PERIODS)
    if are_runs:
        of_runs = dict(parts_of(clearest, about.groups, named_as_in=windows))
        _periods_in_rows(canvas, time, of_runs, groups, panels[-1])
    else:
        _shade_periods(canvas, time, clearest, panels)
        _label_periods(canvas, time, clearest, about, room=_LABEL_WIDTH * np.ptp(time.at(times)))
    if len(found) > 1 or are_runs:
        canvas.notes.append(count_text(len(found), "unusual period"))
    return canvas.finish()


def _are_of_several_streams(found: pl.DataFrame, windows: pl.DataFrame) -> bool:
    """Return whether there are periods, each of which belongs to one of several streams."""
    has_streams = STREAM in found.columns and len(found) > 0 and not found[STREAM].null_count()
    return has_streams and windows[STREAM].n_unique() > 1


def _of_streams(found: pl.DataFrame, windows: pl.DataFrame, about: About) -> Chart:
    """Return panels of durations and failures for each stream, first those with a period.

    A period names only the stream in which it is clearest, so the others are shown, too.
    """
    by_stream = dict(parts_of(windows, [STREAM]))
    clearest = found.sort("score", descending=True, maintain_order=True).head(_MOST_PERIODS)
    of_streams = dict(parts_of(clearest.sort("time"), [STREAM], named_as_in=windows))
    marked, unmarked = [], []
    for name in dict.fromkeys([*filter(by_stream.__contains__, of_streams), *by_stream]):
        for finding in ("failing", "slow"):
            own = of_streams.get(name, found.clear()).filter(
                pl.col("finding").str.contains(finding)
            )
            if len(own):
                marked.append((name, finding, own))
            elif name not in of_streams and (
                finding == "slow" or by_stream[name]["error_ratio"].sum()
            ):
                unmarked.append((name, finding, own))
    every = [*marked, *unmarked]
    panels = every[:_MOST_PANELS]
    times = pl.concat([windows["time"], found["end"].cast(windows["time"].dtype)])
    height = max(_HEIGHT // max(len(panels), 2), _LEAST_HEIGHT)
    canvas, time = over_time(
        "Unusual periods",
        times,
        Axis(from_zero=True),
        about=about,
        headings=[""] * len(panels),
        panel_height=height,
    )
    further = []
    for panel, (name, finding, periods) in enumerate(panels):
        rows = by_stream[name]
        if finding == "failing":
            canvas.set_heading(panel, f"{name}: failed (%)")
            line = Line(
                "failed", time.at(rows["time"]), 100 * floats(rows["error_ratio"]), RED, unit="%"
            )
        else:
            y = ValueAxis(about, rows["duration"], name="median duration")
            moved = [replace(each, panel=panel) for each in _moved(rows, time, y)]
            further += moved
            canvas.set_heading(
                panel, f"{name}: {' and '.join([*(each.name for each in moved), y.title])}"
            )
            line = Line("median", time.at(rows["time"]), y.at(rows["duration"]), unit=y.unit)
        add_line(canvas, replace(line, panel=panel, width=2))
        _shade_periods(canvas, time, periods, [panel])
    for line in further:
        add_line(canvas, line)
    canvas.notes.append(f"{count_text(len(found), 'unusual period')}, marked where clearest")
    if len(panels) < len(every):
        canvas.notes.append(f"not drawn: {some_names(name for name, _, _ in every[len(panels) :])}")
    return canvas.finish(has_joint_tooltip=True)


def _moved(windows: pl.DataFrame, time: TimeColumn, y: ValueAxis) -> list[Line]:
    """Return a line for each latency metric that moved more than the median."""
    times = time.at(windows["time"])
    return [
        Line(metric, times, y.at(windows[f"__{metric}"]), BLACK, unit=y.unit, dash="dash")
        for metric in ("p99", "mean")
        if MOVED in windows.columns and metric in windows[MOVED]
    ]


def _as_their_streams(found: pl.DataFrame) -> pl.DataFrame:
    """Return the periods with the figures of the stream in which each is clearest."""
    if "stream_error_ratio" not in found.columns:
        return found
    return found.with_columns(error_ratio=pl.coalesce("stream_error_ratio", "error_ratio"))


def _summarise(calls: pl.DataFrame, found: pl.DataFrame, about: About) -> pl.DataFrame:
    """Return the median and the failures in windows, first those of groups with unusual periods.

    No window crosses the edge of a period, so that even a short period has its true height.
    """
    times = calls["time"]
    begun, ended = (found[name].cast(times.dtype).sort() for name in ("time", "end"))
    edges_passed = begun.search_sorted(times, "right") + ended.search_sorted(times, "left")
    count = (pl.len() // _IN_WINDOW).clip(_IN_WINDOW, _MOST_WINDOWS)
    count = per_group(count, about.groups)
    instant = pl.col("time").to_physical().cast(pl.Float64)
    passed = instant - instant.min().over(_PART)
    length = passed.max().over(_PART)
    count_of_part = (count * length / (instant.max() - instant.min())).round().clip(lower_bound=1)
    window = (count_of_part * passed / length).floor().clip(upper_bound=count_of_part - 1)
    windows = (
        calls.with_columns(edges_passed.alias(_PART))
        .group_by(*about.groups, _PART, window.alias("__window"), maintain_order=True)
        .agg(
            pl.col("time").mean(),
            pl.col("duration").filter(IS_OK).median(),
            pl.first(MOVED),
            __p99=pl.col("duration").filter(IS_OK).quantile(0.99, "linear"),
            __mean=pl.col("duration").filter(IS_OK).mean(),
            error_ratio=(~IS_OK).mean(),
        )
    )
    if not about.groups:
        return windows
    if about.groups == (RUN,) and calls[RUN].n_unique() <= MOST_LINES:
        return windows  # each run keeps the colour that it has in other plots
    scores = found.group_by(about.groups).agg(__score=pl.max("score"))
    ranked = windows.join(scores, about.groups, "left", nulls_equal=True, maintain_order="left")
    return ranked.sort("__score", descending=True, nulls_last=True, maintain_order=True)


def _dots(calls: pl.DataFrame, time: TimeColumn, y: ValueAxis) -> Points:
    """Return a dot for each successful call, or for an even choice of them."""
    successes = calls.filter(IS_OK, pl.col("duration") > 0)
    shown = successes.gather_every(len(successes) // MAX_POINTS + 1)
    name = "successes" if len(shown) == len(successes) else "a sample of the successes"
    places = time.at(shown["time"]), y.at(shown["duration"])
    return Points(name, *places, translucent(GREY, 0.5), marker=Marker(3), unit=y.unit)


def _periods_in_rows(
    canvas: Canvas, time: TimeColumn, found: dict[str, pl.DataFrame], runs: list[Group], panel: int
) -> None:
    """Draw the periods of each run in a row of its own. A shade would seem to concern all runs."""
    names = [run.name for run in runs]
    rows = Axis("unusual periods", ticks=range(len(runs)), tick_labels=names)
    canvas.set_axes(panel, y=replace(rows, range=(len(runs) - 0.5, -0.5), is_fixed=True))
    for place, (name, windows, colour) in enumerate(runs):
        whole = time.at(windows["time"].sort()[[0, -1]])
        canvas.add(Line(name, whole, [place] * 2, colour, panel=panel, width=1, shows_values=False))
        if name not in found:
            continue
        starts, ends = time.at(found[name]["time"]), time.at(found[name]["end"])
        for start, end in zip(starts, ends, strict=True):
            corners = Position(start, place - _BAR / 2), Position(end, place + _BAR / 2)
            canvas.annotate(Box(*corners, colour, outline=colour, panel=panel))


def _shade_periods(
    canvas: Canvas, time: TimeColumn, found: pl.DataFrame, panels: Sequence[int]
) -> None:
    """Add a box to each panel for each period; periods of several groups may share one."""
    spans: list[list[Any]] = []
    for start, end in sorted(zip(time.at(found["time"]), time.at(found["end"]), strict=True)):
        if spans and start <= spans[-1][1]:
            spans[-1][1] = max(spans[-1][1], end)
        else:
            spans.append([start, end])
    for (start, end), panel in product(spans, panels):
        box = period(start, end, _SHADE, outline=_SHADE, panel=panel)
        if time.backdrop is not None and time.backdrop.injected:  # two shades would mix to brown
            strip = Position(start, Share(1 - _STRIP))
            box = replace(box, start=strip, colour=UNUSUAL_COLOUR, outline=UNUSUAL_COLOUR)
        canvas.annotate(replace(box, name="unusual period"))


def _label_periods(
    canvas: Canvas, time: TimeColumn, found: pl.DataFrame, about: About, room: Any
) -> None:
    """Add a label to each period that has room: what happened, or else in which groups."""
    starts, ends = time.at(found["time"]), time.at(found["end"])
    labelled: list[Any] = []
    for middle, row in zip(starts + (ends - starts) / 2, found.to_dicts(), strict=True):
        if any(abs(middle - other) < room for other in labelled):
            continue
        labelled.append(middle)
        if about.groups == (STREAM,) and "stream_error_ratio" in row:
            # The baseline of a row is that of all streams, so it gives no factor for one of them.
            what = _describe(row | {"baseline": None}).replace("\n", ", ")
            text = "\n".join(filter(None, [shortened(row[STREAM] or ""), what]))
        elif about.groups:
            at_once = found.filter((starts <= middle) & (middle <= ends)).select(about.groups)
            text = shortened(", ".join(map(group_name, at_once.rows())))
        else:
            text = _describe(row)
        canvas.annotate(Label(text, Position(middle, Share(0), up=4), BLACK, edge="bottom"))


def _describe(row: dict[str, Any]) -> str:
    facts = []
    if "slow" in row["finding"]:
        ratio = (
            round(row["duration"] / row["baseline"], 1)
            if row["baseline"] and row["duration"]
            else 1
        )
        facts.append(f"median × {number_text(ratio)}" if ratio > 1 else "slow")
    if "failing" in row["finding"]:
        facts.append(f"{share_text(round(row['error_ratio'], 3))} failed")
    return "\n".join(facts)

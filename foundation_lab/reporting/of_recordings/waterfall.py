"""The waterfall of a request: its calls as bars, each below the call that made it.

The order, the choice and the names of the calls are those of the waterfalls in `views.explore`.
"""

from __future__ import annotations

from typing import Any

import polars as pl

from foundation_lab.analytics.calls.call_trees import by_parent, follow_request, request_calls
from foundation_lab.analytics.calls.recordings import Calls, as_recording
from foundation_lab.formatting import Unit, duration_text, moment_text, unit_of
from foundation_lab.recording.schema import Facts
from foundation_lab.recording.traces.attributes import shown_calls
from foundation_lab.recording.traces.placed import served_calls
from foundation_lab.reporting.drawing.canvas import Canvas, empty_chart
from foundation_lab.reporting.drawing.chart import Axis, Chart
from foundation_lab.reporting.drawing.marks import Bars, Marker, Points
from foundation_lab.reporting.drawing.texts import call_name, shortened
from foundation_lab.reporting.palette import OUTCOME_COLOURS, outcome_style
from foundation_lab.reporting.views.examples import Example, in_tree_order
from foundation_lab.reporting.views.waterfalls import by_importance

MAX_CALLS = 200
"""The largest number of bars."""

_CALL_WIDTH = 0.3
_PATH_WIDTH = 0.8

_THINNEST_BAR = 0.003
"""A bar with this share of the request's time is about two pixels wide."""


def waterfall(recording: Calls, correlation_id: str | None = None) -> Chart:
    """Return the calls of one request over time, coloured by outcome.

    Thick parts are the critical path: what the request waited for. A call that is too short for a
    bar, such as one that was rejected at once, is a diamond. Of more than 200 calls, those
    that failed or were waited for longest are shown, with their callers.

    Args:
        recording: The recording.
        correlation_id: The request; by default the slowest one.

    Raises:
        ValueError: There is no call with this correlation id.

    Examples:
        >>> from foundation_lab import lab
        >>> from foundation_lab.reporting import charts
        >>> figure = charts.waterfall(lab.run("first_run", until=1))
        >>> [trace.name for trace in figure.data]
        ['ok', 'ok']
    """
    recording = as_recording(recording)
    title = "Calls of a request"
    if recording.calls.is_empty():
        return empty_chart(title, "No call ended in this recording.")
    calls = shown_calls(recording, request_calls(served_calls(recording), correlation_id))
    path = follow_request(calls)
    if path.is_empty() and (calls["outcome"] == "ok").all():
        return empty_chart(title, "The request took no time, or its duration is unknown.")
    calls = calls.with_columns(pl.col("duration").fill_null(0))
    children = by_parent(calls.sort("start", "sequence", descending=[False, True]))
    rows = [call for root in children.get(None, []) for call in in_tree_order(root, children)]
    ranking = by_importance(Example(calls.row(0, named=True), rows, path.to_dicts(), []))
    shown = [rows[row] for row in sorted(ranking[:MAX_CALLS])]
    place = {call["sequence"]: row for row, call in enumerate(shown)}
    begin = min(call["start"] for call in rows)
    length = max(call["time"] for call in rows) - begin
    unit = unit_of(length)
    canvas = Canvas(
        title,
        Axis(f"time since the start ({unit.symbol})", ticks=() if length else [0]),
        Axis(ticks=range(len(shown)), tick_labels=list(map(call_name, shown)), is_reversed=True),
        panel_height=_panel_height(len(shown)),
    )
    steps = [step for step in path.iter_rows(named=True) if step["sequence"] in place]
    brief = [call for call in shown if call["duration"] <= _THINNEST_BAR * length]
    for outcome in OUTCOME_COLOURS:
        for spans, width in ((shown, _CALL_WIDTH), (steps, _PATH_WIDTH)):
            if own := [span for span in spans if span["outcome"] == outcome]:
                canvas.add(_bars(own, place, begin, unit, width, facts=recording.facts))
        if own := [call for call in brief if call["outcome"] == outcome]:
            canvas.add(_diamonds(own, place, begin, unit, facts=recording.facts))
    clock = recording.clock
    moment = f"{clock.text(begin)} {clock.zone}".rstrip() if clock.start else moment_text(begin)
    canvas.notes.append(f"began at {moment}")
    if steps:
        canvas.notes.append("thick: what the request waited for")
    if brief:
        canvas.notes.append("diamond: too short for a bar")
    if len(shown) < len(rows):
        canvas.notes.append(f"the main {len(shown)} of {len(rows):,} calls")
    return canvas.finish(bars="overlay")


def _panel_height(rows: int) -> int:
    """Return the pixels for rows, which are closer together if there are many."""
    return min(26 * rows, 200 + 16 * rows) - 20


def _bars(
    spans: list[dict[str, Any]],
    rows: dict[int, int],
    begin: float,
    unit: Unit,
    width: float,
    *,
    facts: Facts,
) -> Bars:
    """Return calls or steps of one outcome as bars; `rows` has the row of each call."""
    name, colour = outcome_style(spans[0]["outcome"], facts)
    return Bars(
        name,
        [rows[span["sequence"]] for span in spans],
        [span["duration"] / unit.seconds for span in spans],
        colour,
        is_horizontal=True,
        starts=[(span["start"] - begin) / unit.seconds for span in spans],
        width=width,
        texts=[_text(span, begin) for span in spans],
        shows_values=False,
    )


def _diamonds(
    calls: list[dict[str, Any]], rows: dict[int, int], begin: float, unit: Unit, *, facts: Facts
) -> Points:
    """Return calls of one outcome as markers at their starts."""
    name, colour = outcome_style(calls[0]["outcome"], facts)
    return Points(
        name,
        [(call["start"] - begin) / unit.seconds for call in calls],
        [rows[call["sequence"]] for call in calls],
        colour,
        marker=Marker(10, "diamond"),
        texts=[_text(call, begin) for call in calls],
        shows_values=False,
    )


def _text(bar: dict[str, Any], begin: float) -> str:
    name = call_name(bar, 200)
    after = duration_text(bar["start"] - begin)
    error = f" ({shortened(bar['error'])})" if bar.get("error") else ""
    return f"{name}: {bar['outcome']}{error}, {duration_text(bar['duration'])} from {after} on"

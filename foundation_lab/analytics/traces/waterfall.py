"""The waterfall of a request or a journey: finds its legs, and words them for the chart."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Final

from foundation_lab.analytics.calls.call_trees import request_calls
from foundation_lab.analytics.calls.recordings import Calls, as_recording
from foundation_lab.analytics.traces import simulated, traced
from foundation_lab.analytics.traces.legs import (
    IN_FLIGHT,
    RETRY_DELAY,
    WAITING,
    Leg,
    Row,
    Trace,
    rows_of,
)
from foundation_lab.analytics.traces.requests import REQUEST, Example, examples
from foundation_lab.charts.drawing.canvas import empty_chart
from foundation_lab.charts.drawing.chart import Chart
from foundation_lab.charts.drawing.texts import shortened
from foundation_lab.charts.palette import BLUE, OUTCOME_COLOURS, PURPLE, RED, SKY, outcome_style
from foundation_lab.charts.shapes import waterfall as shape
from foundation_lab.recording.excerpt import whole_run
from foundation_lab.recording.ids import full_id
from foundation_lab.recording.time_units import has_unknown_unit
from foundation_lab.recording.traces.call_table import served_calls
from foundation_lab.units.formatting import duration_text, moment_text, number_text, unit_of

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from foundation_lab.recording.events import Events

_MOST_ROWS: Final = 200

_COLOURS: Final = {WAITING: SKY, RETRY_DELAY: PURPLE, IN_FLIGHT: BLUE}
_WAITS: Final = {WAITING, RETRY_DELAY}

_LONGEST_NAME: Final = 86
"""The characters of a service with its operation, or of a message with both agents."""


def waterfall(
    recording: Calls,
    request: str | int | None = None,
    *,
    journey: bool = False,
) -> Chart:
    """Plot the calls of one request as a trace waterfall, each indented below its caller.

    Thick segments mark the critical path. A call too short for a bar, such as an immediate
    rejection, is drawn as a diamond. The axis ends when the request does, and a triangle marks a
    call that continued beyond it, such as a consumer's. An agent session started by a call also
    gets a row. If there are more than 200 calls, the chart shows those that failed or were waited
    for longest, along with their callers.

    Args:
        recording: A recording, or a dataframe of calls.
        request: The request's correlation id, or an unambiguous prefix of it. Defaults to the
            slowest request.
        journey: Whether to draw all the work that the request caused, up to its last consumer, with
            thin bars for waits and retry delays. Unfinished work lasts until the end of the run.
            `request` then defaults to the slowest journey, and may also be a `span_id` or a row
            number of ``recording.work("journeys")``. In a SimPy model, it is a row of
            ``recording.work("processes")``, which shows its critical path. In applications and
            imported traces, waits are inferred from the gaps between spans.

    Raises:
        ValueError: If no call has this correlation id, or several ids have this prefix.

    Examples:
        >>> from foundation_lab import lab
        >>> from foundation_lab.reporting import charts
        >>> figure = charts.waterfall(lab.run("first_run", until=1))
        >>> [trace.name for trace in figure.data]
        ['ok', 'ok']
    """
    recording = as_recording(recording)
    request = full_id(recording, request)
    if journey:
        return _of_journey(recording, request)
    if isinstance(request, int):
        raise TypeError(
            f"request={request} is a row number. Pass journey=True, or a correlation id."
        )
    return _of_request(recording, request)


def chart_of(
    recording: Events, trace: Trace, title: str, *notes: str, most: int = _MOST_ROWS
) -> Chart:
    """Return the waterfall of a trace with at most so many rows."""
    axis, rows = TimeAxis(recording, trace), rows_of(trace, most)
    remarks = [*filter(None, notes), f"began at {axis.beginning}"]
    if any(row.leg.critical for row in rows):
        remarks.append("thick: what the request waited for")
    if any(row.leg.state in _WAITS for row in rows) and not recording.facts.is_simulated:
        remarks.append("waits and retry delays are inferred from gaps between spans")
    if len(rows) < len(trace.legs):
        kinds = "calls" if trace.noun == REQUEST else "calls and waits"
        remarks.append(f"the main {len(rows)} of {len(trace.legs):,} {kinds}")
    spans = [_span(row, trace, axis, recording) for row in rows]
    return shape.waterfall(title, spans, axis.length / axis.unit, axis.symbol, remarks)


class TimeAxis:
    """The time axis of a trace. Unfinished legs last until the end of the run.

    Attributes:
        begin: Its start, in the seconds of the recording.
        length: Its seconds.
        unit: The seconds of its unit, which is called `symbol`.
        text: Words a duration.
    """

    def __init__(self, recording: Events, trace: Trace, *, to_last_leg: bool = False) -> None:
        legs: Sequence[Leg] = [trace.whole]
        if trace.noun != REQUEST:
            legs = [trace.whole, *trace.legs]
        self._horizon = whole_run(recording).horizon[1]
        self.begin = min(leg.start for leg in legs)
        if to_last_leg:  # such as the handler of a message that a request published
            legs = [trace.whole, *trace.legs]
        self.length = max(map(self.end_of, legs)) - self.begin
        self.text: Callable[[float | None], str]
        self._recording = recording
        if has_unknown_unit(recording):
            self.symbol, self.unit, self.text = "model time", 1.0, number_text
        else:
            (self.symbol, self.unit), self.text = unit_of(self.length), duration_text

    @property
    def beginning(self) -> str:
        """Its start in words."""
        if has_unknown_unit(self._recording):
            return number_text(self.begin)
        clock = self._recording.clock
        if clock.start or clock.unit:
            return f"{clock.text(self.begin)} {clock.zone}".rstrip()
        return moment_text(self.begin)

    def end_of(self, leg: Leg) -> float:
        """Return when the bar of a leg ends."""
        return self._horizon if math.isinf(leg.end) else leg.end

    def position(self, time: float) -> float:
        """Return a time of the recording in the unit of the axis."""
        return (time - self.begin) / self.unit

    def duration_text(self, leg: Leg) -> str:
        """Return how long a leg took."""
        return self.text(self.end_of(leg) - leg.start if leg.is_timed else None)

    def result(self, leg: Leg) -> str:
        """Return how long a leg took, and how it failed."""
        duration = self.duration_text(leg)
        if math.isinf(leg.end):
            return f"{duration} so far"
        return f"{duration}, {shortened(leg.state)}" if leg.has_failed else duration


def _of_request(recording: Events, request: str | None) -> Chart:
    if recording.calls.is_empty():
        return empty_chart("Calls of a request", "No call ended in this recording.")
    calls = request_calls(served_calls(recording), request)
    example, *others = trees = examples(recording, calls.filter(calls["parent"].is_null()))
    if others:  # a request that has not ended may have several outermost calls
        start = min(tree.request["start"] for tree in trees)
        end = max(tree.request["time"] for tree in trees)
        whole = example.request | {"start": start, "time": end}
        example = Example(whole, [call for tree in trees for call in tree.calls], example.path, [])
    if not example.path and all(call["outcome"] in {"ok", None} for call in example.calls):
        message = "The request took no time, or its duration is unknown."
        return empty_chart("Calls of a request", message)
    trace = example.trace
    title = _title(recording, trace, is_slowest=request is None)
    if others:
        title = f"{len(example.calls):,} calls of a request"
    return chart_of(recording, trace, title, example.spent)


def _of_journey(recording: Events, request: str | int | None) -> Chart:
    if recording.facts.files:
        trace = traced.journey_of_calls(recording, request)
    elif recording.facts.is_of_application:
        trace = traced.journey_of_spans(recording, request)
    else:
        trace = simulated.journey_of(recording, request)
    if trace is None or not trace.legs:
        return empty_chart("Journey of a request", "This recording has no journeys.")
    return chart_of(recording, trace, _title(recording, trace, is_slowest=request is None))


def _title(recording: Events, trace: Trace, *, is_slowest: bool) -> str:
    whole = trace.whole
    name = shortened(whole.name, _LONGEST_NAME)
    duration = TimeAxis(recording, trace).duration_text(whole)
    if whole.state == IN_FLIGHT:
        return f"A {trace.noun} of {name} was still in flight after {duration}"
    subject = f"{'The slowest' if is_slowest else 'A'} {trace.noun} of {name}"
    if whole.has_failed:
        return f"{subject} failed after {duration} ({shortened(whole.error or whole.state)})"
    return f"{subject} took {duration}"


def _span(row: Row, trace: Trace, axis: TimeAxis, recording: Events) -> shape.Span:
    leg = row.leg
    state, colour = leg.state, _COLOURS.get(leg.state, RED)
    if state in OUTCOME_COLOURS:
        state, colour = outcome_style(state, recording.facts)
    error = f" ({shortened(leg.error)})" if leg.error else ""
    after = axis.text(leg.start - axis.begin)
    tooltip = f"{shortened(leg.name, 200)}: {axis.result(leg)}{error}, from {after} on"
    waited_for = [
        (axis.position(start), axis.position(end), f"{tooltip}; {axis.text(end - start)} here")
        for start, end in leg.critical
    ]
    return shape.Span(
        shortened(leg.name, _LONGEST_NAME),
        row.depth,
        axis.position(leg.start),
        axis.position(axis.end_of(leg)),
        axis.result(leg),
        leg.has_failed,
        state,
        colour,
        tooltip,
        is_thin=trace.noun == REQUEST or leg.state in _WAITS,
        thick_parts=waited_for,
    )

"""The waterfall of a request or a journey: finds its trace, in whatever kind of recording."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

import polars as pl

from foundation_lab.analytics.calls.call_trees import request_calls
from foundation_lab.analytics.calls.recordings import Calls, as_recording
from foundation_lab.analytics.waterfalls import simulated, traced
from foundation_lab.analytics.waterfalls.legs import IN_FLIGHT, NOT_RECORDED, LegTree
from foundation_lab.analytics.waterfalls.requests import Example, examples
from foundation_lab.analytics.waterfalls.wording import Narrator
from foundation_lab.charts.drawing.canvas import empty_chart
from foundation_lab.charts.drawing.chart import Chart
from foundation_lab.charts.shapes.waterfall import chart_of
from foundation_lab.recording.inputs.ids import full_id
from foundation_lab.recording.traces.call_table import served_calls
from foundation_lab.recording.work.kinds import PROCESSES, obstacle_to_derived_work

if TYPE_CHECKING:
    from collections.abc import Collection, Sequence

    from foundation_lab.recording.events import Events

_MOST_ROWS: Final = 200

_NOT_FOLLOWED: Final = "own time may include waits that are not traced here"


def waterfall(
    recording: Calls,
    request: str | int | None = None,
    *,
    journey: bool = False,
) -> Chart:
    """Plot the calls of one request as a trace waterfall, each indented below its caller.

    Hatched bars are waiting, solid ones are working, and a line is time in a call below. Where the
    recording does not tell waiting from working, as in imported traces, the time is "own time".
    A wrapper that adds no time is named beside the call that it wraps, and the messages of a
    session are only counted. The axis ends when the request does. Of more than 200 rows, the chart
    shows those that failed or were waited for longest, along with their callers.

    Args:
        recording: A recording, or a dataframe of calls.
        request: The request's correlation id, or an unambiguous prefix of it. Defaults to the
            slowest request.
        journey: Whether to draw all the work that the request caused, up to its last consumer.
            Unfinished work lasts until the end of the run.
            `request` then defaults to the slowest journey, and may also be a `span_id` or a row
            number of ``recording.work("journeys")``. A simulation's `message_id` or `session_id`
            shows only that work. In a SimPy model, it is a row of
            ``recording.work("processes")``, which shows its critical path. In applications and
            imported traces, waits are inferred from the gaps between spans.

    Raises:
        ValueError: If no call has this correlation id, or several ids have this prefix.

    Examples:
        >>> from foundation_lab import lab
        >>> from foundation_lab.reporting import charts
        >>> figure = charts.waterfall(lab.run("first_run", until=1))
        >>> figure.layout.yaxis.ticktext
        ('shop', 'db: attempt 1 · via payments')
    """
    recording = as_recording(recording)
    request = full_id(recording, request)
    if journey:
        trace = _journey(recording, request)
        if trace is None or not trace.legs:
            return empty_chart("Journey of a request", "This recording has no journeys.")
    elif isinstance(request, int):
        raise TypeError(
            f"request={request} is a row number. Pass journey=True, or a correlation id."
        )
    elif (trace := _request(recording, request)) is None:
        return empty_chart("Calls of a request", "No call ended in this recording.")
    elif not any(leg.end > leg.start or leg.has_failed for leg in trace.legs):
        message = "The request took no time, or its duration is unknown."
        return empty_chart("Calls of a request", message)
    # Of requests that only hand their work over, none is the slowest.
    is_slowest = request is None and (journey or not trace.is_journey)
    return chart_of(Narrator(recording).waterfall(trace, _MOST_ROWS, is_slowest=is_slowest))


def traces_of(
    recording: Events,
    requests: Sequence[Example],
    journeys: Collection[str] = (),
    *,
    is_large: bool = False,
) -> tuple[list[LegTree], dict[str, LegTree]]:
    """Return the traces of many requests, and of the journeys with some ids, where they are quick.

    Only a whole simulation tells all waits. That is not read if it `is_large`.
    """
    if is_large or not _can_follow(recording):
        doubt = _NOT_FOLLOWED if recording.facts.is_simulated else NOT_RECORDED
        traces = [_with_cause(each.trace(doubt), each.request) for each in requests]
        if is_large or not recording.facts.files:
            return traces, {}
        return traces, traced.journeys_of_calls(recording, journeys)
    ids = {each.request["correlation_id"] for each in requests} - {None}
    known = simulated.Journeys(recording, {*ids, *journeys})
    traces = [
        _with_cause(known.request(each.request) or each.trace(_NOT_FOLLOWED), each.request)
        for each in requests
    ]
    found = {request: trace for request in journeys if (trace := known.journey(request))}
    return traces, _with_causes(recording, found)


def _can_follow(recording: Events) -> bool:
    """Return whether a run has the cause of each event, which old ones and saved periods lack."""
    return recording.facts.is_simulated and not obstacle_to_derived_work(recording, PROCESSES)


def _request(recording: Events, request: str | None) -> LegTree | None:
    is_ended = request is None or request in recording.requests["correlation_id"]
    if request is not None and not is_ended and _can_follow(recording):
        trace = simulated.Journeys(recording, [request]).journey(request)
        if trace is not None and trace.whole.state == IN_FLIGHT:
            return trace
    if recording.calls.is_empty():
        return None
    calls = request_calls(served_calls(recording), request)
    trees = examples(recording, calls.filter(calls["parent"].is_null()))
    if not trees[1:]:
        return traces_of(recording, trees)[0][0]
    # A trace that lacks its outermost span has several calls at the top.
    traces = [tree.trace() for tree in trees]
    legs = [leg for trace in traces for leg in trace.legs]
    start = min(trace.whole.start for trace in traces)
    whole = traces[0].whole._replace(start=start, end=max(trace.whole.end for trace in traces))
    return traces[0]._replace(whole=whole, legs=legs, noun="trace")


def _journey(recording: Events, request: str | int | None) -> LegTree | None:
    if recording.facts.files:
        return traced.journey_of_calls(recording, request)
    if recording.facts.is_of_application:
        return traced.journey_of_spans(recording, request)
    trace = simulated.journey_of(recording, request)
    if trace is None or trace.id is None:
        return trace
    return _with_causes(recording, {trace.id: trace})[trace.id]


def _with_causes(recording: Events, journeys: dict[str, LegTree]) -> dict[str, LegTree]:
    """Add the root error to the journeys that failed because their request did."""
    failed = [request for request, trace in journeys.items() if trace.whole.has_failed]
    if not failed:
        return journeys
    rows = recording.requests.filter(pl.col("correlation_id").is_in(failed)).to_dicts()
    return journeys | {
        row["correlation_id"]: _with_cause(journeys[row["correlation_id"]], row) for row in rows
    }


def _with_cause(trace: LegTree, request: dict[str, Any]) -> LegTree:
    return trace._replace(cause=(request.get("root_error"), request.get("root_service")))

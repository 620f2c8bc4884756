"""The chart of an investigation: what changed, when, and in which service."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.charts.drawing.canvas import stacked
from foundation_lab.charts.drawing.chart import Chart
from foundation_lab.charts.drawing.marks import Symbol
from foundation_lab.charts.drawing.texts import LONGEST_ROW_NAME, shortened
from foundation_lab.charts.drawing.timeline import Timeline
from foundation_lab.charts.palette import (
    ALERT_COLOUR,
    BLACK,
    BLUE,
    FAULT_COLOUR,
    GREY,
    PINK,
    RED,
    translucent,
)
from foundation_lab.charts.shapes import bars
from foundation_lab.charts.shapes.curves import Curve, Panel, Shading
from foundation_lab.charts.shapes.lines import lines
from foundation_lab.charts.shapes.scale import finite
from foundation_lab.units.formatting import duration_text, share_text
from foundation_lab.units.values import NUMBER, SECONDS, SHARE

if TYPE_CHECKING:
    from foundation_lab.investigation.result import Investigation

_MOST_SERVICES: Final = 6
_MOST_EVENTS: Final = 100
_LONGEST_TEXT: Final = 110

_MOST_CLUES: Final = 8
_LONGEST_CLUE: Final = 70
_SOURCE_COLOURS: Final = {"traces": BLUE, "logs": PINK, "metrics": GREY}

_ROOM_FOR_CLUES: Final = 3
"""The length of the axis of strengths, as a multiple of the longest bar."""

_EVENT_STYLES: Final[dict[str, tuple[str, Symbol]]] = {
    "fault": (FAULT_COLOUR, "diamond"),
    "alert": (ALERT_COLOUR, "triangle-down"),
    "deployment or restart": (GREY, "square"),
}

_ABOVE_ERRORS: Final = 1.08
"""The height of the marks of events, as a multiple of the highest error ratio."""

_ROOM_FOR_LABELS: Final = 1.45
"""The length of the axis of services, as a multiple of the longest bar."""


def investigation(found: Investigation) -> Chart:
    """Return the figure of `lab.investigate`.

    The upper panels show errors and latency of the requests, with the changed period in red, and
    faults, deployments and alerts as marks. The lowest one shows the time that requests spent in
    each service and in transit to it, before and during the change; the likeliest cause is first.

    If the answer rests on logs or metrics alone, the chart shows the strength of their clues.
    """
    requests = found.requests
    is_in_traces = found.clues.filter(source="traces", service=found.service or "").height > 0
    if found.start is not None and not is_in_traces and found.clues["source"].ne("traces").any():
        return _of_clues(found)
    headings = "failed requests", "duration of successful requests"
    if not found.has_outcomes:
        headings = "known failures; statuses are missing", "duration of requests"
    errors = [Curve("", requests["time"], requests["error_ratio"], colour=RED)]
    durations = [
        Curve(name, requests["time"], requests[name], colour=colour)
        for name, colour in (("p50", BLUE), ("p99", BLACK))
    ]
    spans = []
    if found.start is not None and found.end is not None:
        spans.append(Shading(found.start, found.end, colour=FAULT_COLOUR))
        highest = max(requests["error_ratio"].drop_nulls(), default=0.0)
        errors += _flags(found.events, _ABOVE_ERRORS * highest)
    notes = [*found.affected[:1]]
    if found.service is not None:
        notes.insert(0, found.reason_for(found.service))
    panels = [
        Panel(headings[0], SHARE, errors, spans=spans),
        Panel(headings[1], SECONDS, durations, spans=spans),
    ]
    notes = [shortened(note, _LONGEST_TEXT) for note in notes]
    chart = lines(_title(found), Timeline(found.clock), panels, notes=notes)
    if found.start is None or found.services.is_empty():
        return chart
    return stacked(chart, _of_services(found.services.head(_MOST_SERVICES)))


def _of_clues(found: Investigation) -> Chart:
    """Return the strongest clues as bars, coloured by their source."""
    clues = found.clues.filter(pl.col("strength") > 0).head(_MOST_CLUES).with_row_index(offset=1)
    rows = [
        f"{number}. {shortened(service or source, LONGEST_ROW_NAME)}"
        for number, service, source in clues["index", "service", "source"].iter_rows()
    ]
    by_source = []
    for source, colour in _SOURCE_COLOURS.items():
        if len(own := clues.filter(source=source)):
            labels = [shortened(text, _LONGEST_CLUE) for text in own["text"]]
            places = (own["index"] - 1).to_list()
            by_source.append(bars.BarGroup(source, own["strength"], colour, places, labels=labels))
    quantity = "strength of the clue (2 is notable, 4 strong)"
    panel = bars.BarPanel(
        quantity, NUMBER, by_source, floor=_ROOM_FOR_CLUES * max(clues["strength"])
    )
    chart = bars.bars(_title(found), rows, [panel])
    return replace(chart, bars="overlay")  # in a stack, plotly squeezes labels into the bars


def _title(found: Investigation) -> str:
    if found.start is None:
        if found.status == "too few":
            return "Too few requests to judge"
        return found.sentences[0].removesuffix(".").removesuffix(" in this period")
    if found.is_overload:
        return f"Changed at {found.clock.text(found.start)}, probably explained by the traffic"
    if found.affected and len(found.services) == 1:  # a log's only service has its file's name
        return f"Changed at {found.clock.text(found.start)}, for some of the requests"
    is_strong = found.evidence == "strong"
    cause = f"probably explained by {found.service}" if is_strong else "cause unclear"
    return f"Changed at {found.clock.text(found.start)}, {cause}"


def _flags(events: pl.DataFrame, height: float) -> list[Curve]:
    family = events["event"].str.split(".").list.first()
    kinds = family.replace_strict(
        {"fault": "fault", "alert": "alert"}, default="deployment or restart"
    )
    curves = []
    for name, (colour, symbol) in _EVENT_STYLES.items():
        own = events.filter(kinds == name).head(_MOST_EVENTS)
        texts = [f"{event} {subject} ({detail})" for _, event, subject, detail in own.iter_rows()]
        flags = Curve(name, own["time"], [height] * len(own), kind="flags", colour=colour)
        curves.append(
            replace(flags, symbol=symbol, texts=[shortened(one, _LONGEST_TEXT) for one in texts])
        )
    return curves


def _of_services(services: pl.DataFrame) -> Chart:
    names, sides = services["service"].to_list(), []
    for suffix, name, colour in (
        ("_before", "before", translucent(GREY, 0.6)),
        ("", "during the change", BLUE),
    ):
        times = services[f"time_per_request{suffix}"]
        labels = list(map(_service_text, times, services[f"errors{suffix}"].fill_null(0)))
        sides.append(bars.BarGroup(name, times, colour, labels=labels))
    heading = "own time per request and own errors"
    if slowest := services["time_per_request"].arg_max():
        heading += f" ({names[slowest]} takes longest, but {names[0]} is the likelier cause)"
    room = _ROOM_FOR_LABELS * finite(*(side.lengths for side in sides)).max(initial=0)
    return bars.bars("", names, [bars.BarPanel("", SECONDS, sides, heading, floor=room)])


def _service_text(time: float | None, errors: float) -> str:
    if time is None:
        return ""
    return f"{duration_text(time)}, own errors in {share_text(errors)} of calls"

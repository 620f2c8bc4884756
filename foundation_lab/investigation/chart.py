"""The chart of an investigation: what changed, when, and in which service."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.charts.drawing.canvas import Canvas
from foundation_lab.charts.drawing.chart import Axis, Chart, Margins
from foundation_lab.charts.drawing.labels import row_labels
from foundation_lab.charts.drawing.marks import Bars, Line, Marker, Points, Symbol, period
from foundation_lab.charts.drawing.texts import LONGEST_ROW_NAME, shortened
from foundation_lab.charts.drawing.timeline import TimeColumn
from foundation_lab.charts.palette import (
    ALERT_COLOUR,
    BLACK,
    BLUE,
    FAULT_COLOUR,
    GREY,
    RED,
    translucent,
)
from foundation_lab.charts.shapes.scale import Scale

if TYPE_CHECKING:
    from foundation_lab.investigation.result import Investigation
from foundation_lab.recording.dates import dates
from foundation_lab.units.formatting import duration_text, share_text
from foundation_lab.units.values import SECONDS

_MOST_SERVICES: Final = 6
_MOST_EVENTS: Final = 100
_LONGEST_TEXT: Final = 110

_MOST_CLUES: Final = 8
_LONGEST_CLUE: Final = 70
_SOURCE_COLOURS: Final = {"traces": BLUE, "logs": RED, "metrics": GREY}

_ROOM_FOR_CLUES: Final = 3
"""The length of the axis of strengths, as a multiple of the longest bar."""

_ERRORS, _DURATIONS, _SERVICES = range(3)
"""The panels."""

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
    """Return the chart that `reporting.charts.investigation` describes."""
    if not hasattr(found, "clues"):  # the class imports this module
        raise TypeError(f"found must be the result of lab.investigate, got {type(found).__name__}.")
    requests = found.requests
    is_in_traces = found.clues.filter(source="traces", service=found.service or "").height > 0
    if found.start is not None and not is_in_traces and found.clues["source"].ne("traces").any():
        return _of_clues(found)
    headings = ["failed requests (%)", "duration of successful requests"]
    if not found.has_outcomes:
        headings = ["known failures (%); statuses are missing", "duration of requests"]
    if found.start is not None:
        headings.append("own time per request and own errors")
    moments = dates(requests["time"], found.clock)
    time = TimeColumn(moments, unit=found.clock._unit)
    title = _title(found)
    canvas = Canvas(
        title, time.axis, Axis(from_zero=True), headings=headings, panel_height=210, gap=125
    )
    scale = Scale.of(SECONDS, requests["p99"])
    canvas.set_axes(_DURATIONS, y=Axis(scale.symbol, from_zero=True))
    errors = 100 * requests["error_ratio"]
    canvas.add(Line("errors", time.at(moments), errors.to_numpy(), RED, unit="%", in_legend=False))
    for name, colour in (("p50", BLUE), ("p99", BLACK)):
        line = Line(name, time.at(moments), scale.at(requests[name]), colour, unit=scale.symbol)
        canvas.add(replace(line, panel=_DURATIONS))
    if found.start is not None:
        begin, end = time.at(dates(pl.Series([found.start, found.end]), found.clock))
        for panel in (_ERRORS, _DURATIONS):
            canvas.annotate(period(begin, end, translucent(FAULT_COLOUR, 0.2), panel=panel))
        events = found.events.with_columns(dates(found.events["time"], found.clock))
        _mark_events(canvas, events, time, _ABOVE_ERRORS * max(errors.drop_nulls(), default=0.0))
        _add_services(canvas, found.services.head(_MOST_SERVICES))
    if found.service is not None:
        canvas.notes.append(shortened(found.reason_for(found.service), _LONGEST_TEXT))
    canvas.notes += [shortened(text, _LONGEST_TEXT) for text in found.affected[:1]]
    return canvas.finish(bars="group", margins=Margins(top=125))


def _of_clues(found: Investigation) -> Chart:
    """Return the strongest clues as bars, coloured by their source."""
    clues = found.clues.filter(pl.col("strength") > 0).head(_MOST_CLUES).with_row_index(offset=1)
    rows = [
        f"{number}. {shortened(service or source, LONGEST_ROW_NAME)}"
        for number, service, source in clues["index", "service", "source"].iter_rows()
    ]
    longest = max(clues["strength"])
    canvas = Canvas(
        _title(found),
        Axis("strength of the clue (2 is notable, 4 strong)", range=(0, _ROOM_FOR_CLUES * longest)),
        Axis(scale="category", is_reversed=True),
    )
    for source, colour in _SOURCE_COLOURS.items():
        if source in clues["source"]:
            # Every source has all rows, so that the rows keep their order.
            is_own = pl.col("source") == source
            own = clues.select(pl.when(is_own).then("strength"), text=pl.when(is_own).then("text"))
            labels = [shortened(text or "", _LONGEST_CLUE) for text in own["text"]]
            values = own["strength"].to_numpy()
            canvas.add(Bars(source, rows, values, colour, is_horizontal=True, labels=labels))
    return canvas.finish(bars="overlay")  # in a stack, plotly squeezes labels into the bars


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


def _mark_events(canvas: Canvas, events: pl.DataFrame, time: TimeColumn, height: float) -> None:
    """Mark events on the upper edge of the first panel."""
    family = events["event"].str.split(".").list.first()
    kinds = family.replace_strict(
        {"fault": "fault", "alert": "alert"}, default="deployment or restart"
    )
    for name, (colour, symbol) in _EVENT_STYLES.items():
        own = events.filter(kinds == name).head(_MOST_EVENTS)
        if own.is_empty():
            continue
        texts = [f"{event} {subject} ({detail})" for _, event, subject, detail in own.iter_rows()]
        points = Points(
            name,
            time.at(own["time"]),
            [height] * len(own),
            colour,
            marker=Marker(10, symbol),
            texts=[shortened(text, _LONGEST_TEXT) for text in texts],
            shows_values=False,
        )
        canvas.add(points)


def _add_services(canvas: Canvas, services: pl.DataFrame) -> None:
    """Add the services in the last panel, with axes of their own."""
    names = row_labels(services["service"].to_list(), LONGEST_ROW_NAME)
    for suffix, name, colour in (
        ("_before", "before", translucent(GREY, 0.6)),
        ("", "during the change", BLUE),
    ):
        times = services[f"time_per_request{suffix}"]
        errors = services[f"errors{suffix}"].fill_null(0)
        labels = list(map(_service_text, times, errors))
        canvas.add(
            Bars(
                name,
                names,
                times.to_numpy(),
                colour,
                is_horizontal=True,
                labels=labels,
                panel=_SERVICES,
                unit="s",
            )
        )
    both_times = services.select("time_per_request_before", "time_per_request")
    longest = float(both_times.max().max_horizontal()[0] or 1.0)
    title = "s"
    if slowest := services["time_per_request"].arg_max():
        title += f" ({names[slowest]} takes longest, but {names[0]} is the likelier cause)"
    canvas.set_axes(
        _SERVICES,
        x=Axis(title, range=(0, _ROOM_FOR_LABELS * longest)),
        y=Axis(scale="category", is_reversed=True),
    )


def _service_text(time: float | None, errors: float) -> str:
    if time is None:
        return ""
    return f"{duration_text(time)}, own errors in {share_text(errors)} of calls"

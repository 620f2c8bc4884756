"""Draws the legs of one journey."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Final

from foundation_lab.charts.drawing.canvas import empty_chart
from foundation_lab.charts.drawing.marks import Bars, Marker, Points
from foundation_lab.charts.drawing.texts import shortened
from foundation_lab.charts.palette import BLUE, OUTCOME_COLOURS, PURPLE, RED, SKY, outcome_style
from foundation_lab.recording.excerpt import whole_run
from foundation_lab.recording.time_units import has_unknown_unit
from foundation_lab.reporting.recording_charts import waterfall_rows as layout
from foundation_lab.reporting.recording_charts.journeys import simulated, traced
from foundation_lab.reporting.recording_charts.journeys.legs import (
    IN_FLIGHT,
    RETRY_DELAY,
    WAITING,
    Journey,
    Leg,
    arranged,
)
from foundation_lab.units.formatting import duration_text, number_text, unit_of

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.recording.recording import Recording
    from foundation_lab.recording.schema import Facts

_COLOURS: Final = {WAITING: SKY, RETRY_DELAY: PURPLE, IN_FLIGHT: BLUE}

_WORK_WIDTH: Final = 0.7
_WAIT_WIDTH: Final = 0.3
"""Waits are thinner, so that they differ from work in more than colour."""

_LONGEST_NAME: Final = 60
"""The characters of a service with its operation, or of a message with both agents."""


def journey_waterfall(recording: Recording, request: str | int | None) -> Chart:
    """Return the chart of ``waterfall(recording, request, journey=True)``."""
    journey = _journey(recording, request)
    if journey is None or not journey.legs:
        return empty_chart("Journey of a request", "This recording has no journeys.")
    times = _Times(recording, journey)
    rows = arranged(journey.legs, layout.MOST_ROWS)
    texts = [
        layout.RowText(shortened(leg.name, _LONGEST_NAME), depth, times.result(leg), leg.has_failed)
        for leg, depth in rows
    ]
    title = _title(journey, times, is_slowest=request is None)
    canvas = layout.canvas_for(title, texts, times.length / times.unit, times.symbol)
    canvas.notes.append(f"began at {times.beginning}")
    has_waits = any(leg.state in {WAITING, RETRY_DELAY} for leg, _ in rows)
    if has_waits and not recording.facts.is_simulated:
        canvas.notes.append("waits and retry delays are inferred from gaps between spans")
    for state in dict.fromkeys(leg.state for leg, _ in rows):
        own = {row: leg for row, (leg, _) in enumerate(rows) if leg.state == state}
        for mark in _marks(own, state, times, recording.facts):
            canvas.add(mark)
    if any(times.is_brief(leg) for leg, _ in rows):
        canvas.notes.append(layout.ON_DIAMONDS)
    if len(rows) < len(journey.legs):
        canvas.notes.append(f"the main {len(rows)} of {len(journey.legs):,} calls and waits")
    return canvas.finish(bars="overlay", margins=layout.add_texts(canvas, texts))


def _journey(recording: Recording, request: str | int | None) -> Journey | None:
    if recording.facts.files:
        return traced.journey_of_calls(recording, request)
    if recording.facts.is_of_application:
        return traced.journey_of_spans(recording, request)
    return simulated.journey_of(recording, request)


class _Times:
    """The time axis of a journey. Unfinished legs last until the end of the run."""

    def __init__(self, recording: Recording, journey: Journey) -> None:
        legs = [journey.whole, *journey.legs]
        self._horizon = whole_run(recording).horizon[1]
        self.begin = min(leg.start for leg in legs)
        self.length = max(leg.start + self.duration(leg) for leg in legs) - self.begin
        self.text: Callable[[float], str]
        if has_unknown_unit(recording):
            self.symbol, self.unit, self.text = "model time", 1.0, number_text
            self.beginning = number_text(self.begin)
        else:
            (self.symbol, self.unit), self.text = unit_of(self.length), duration_text
            self.beginning = layout.moment_of(self.begin, recording.clock)

    def duration(self, leg: Leg) -> float:
        return (self._horizon if math.isinf(leg.end) else leg.end) - leg.start

    def is_brief(self, leg: Leg) -> bool:
        return self.duration(leg) <= layout.THINNEST_BAR * self.length

    def position(self, leg: Leg) -> float:
        return (leg.start - self.begin) / self.unit

    def result(self, leg: Leg) -> str:
        duration = self.text(self.duration(leg))
        if math.isinf(leg.end):
            return f"{duration} so far"
        return f"{duration}, {shortened(leg.state)}" if leg.has_failed else duration

    def tooltip(self, leg: Leg) -> str:
        error = f" ({shortened(leg.error)})" if leg.error else ""
        start = self.text(leg.start - self.begin)
        return f"{shortened(leg.name, 200)}: {self.result(leg)}{error}, from {start} on"


def _title(journey: Journey, times: _Times, *, is_slowest: bool) -> str:
    whole = journey.whole
    name, duration = shortened(whole.name), times.text(times.duration(whole))
    if whole.state == IN_FLIGHT:
        return f"A {journey.noun} of {name} was still in flight after {duration}"
    subject = f"{'The slowest' if is_slowest else 'A'} {journey.noun} of {name}"
    if whole.has_failed:
        return f"{subject} failed after {duration} ({shortened(whole.error or whole.state)})"
    return f"{subject} took {duration}"


def _marks(
    legs: dict[int, Leg], state: str, times: _Times, facts: Facts
) -> Iterator[Bars | Points]:
    """Yield the bars of the legs in one state, given by row, and diamonds for the shortest."""
    is_usual = state in OUTCOME_COLOURS
    name, colour = outcome_style(state, facts) if is_usual else (state, _COLOURS.get(state, RED))
    yield Bars(
        name,
        list(legs),
        [times.duration(leg) / times.unit for leg in legs.values()],
        colour,
        is_horizontal=True,
        starts=[times.position(leg) for leg in legs.values()],
        width=_WAIT_WIDTH if state in {WAITING, RETRY_DELAY} else _WORK_WIDTH,
        texts=[times.tooltip(leg) for leg in legs.values()],
        shows_values=False,
    )
    if brief := {row: leg for row, leg in legs.items() if times.is_brief(leg)}:
        yield Points(
            name,
            [times.position(leg) for leg in brief.values()],
            list(brief),
            colour,
            marker=Marker(10, "diamond"),
            texts=[times.tooltip(leg) for leg in brief.values()],
            shows_values=False,
        )

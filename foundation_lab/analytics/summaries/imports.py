"""How the tables of an import differ from those of a simulation.

Files have no clients, and their readers do not know the events in which a recording stores calls.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

from foundation_lab.analytics.results.description import empty_columns
from foundation_lab.analytics.streams.account import requests_in
from foundation_lab.recording.manifest.schema import SAMPLE
from foundation_lab.telemetry.event import event_text
from foundation_lab.telemetry.events import model

if TYPE_CHECKING:
    from foundation_lab.analytics.summaries.timings import Timing
    from foundation_lab.documents.table import Table
    from foundation_lab.recording.events import Events

_REQUEST: Final = "foundation.request.finished"
_CALL: Final = "call.finished"

IMPORTED_EVENTS: Final = frozenset({_REQUEST, _CALL, SAMPLE})
"""The events for calls and samples, which a report describes without these names."""

_OF_OUTCOMES: Final = {"ok", "success", "error rate"}
_OF_FAILURES: Final = {"error", "errors", "failed", "timeout", "rejected", "cancelled"}
"""The columns that count a call with an unknown outcome as a success."""


def lists_receivers(recording: Events) -> bool:
    """Return whether each request counts for the service that received it, not for a client."""
    return bool(recording.facts.files) and requests_in(recording)[0].in_flight is None


def without_outcomes(table: Table) -> Table:
    """Return a table without the columns that are wrong if some outcomes are unknown."""
    return table.without(_OF_OUTCOMES | (_OF_FAILURES & empty_columns(table)))


def with_models_once(timings: tuple[Timing, ...]) -> list[Timing]:
    """Return the durations without the spans of models, several of which may describe one call."""
    models = {each.service for each in timings if each.event == model.Call.event_name}
    return [each for each in timings if each.service not in models or each.event != _CALL]


def with_events_in_words(table: Table, recording: Events) -> Table:
    """Return a table whose column `event` says what kind of span each row is about."""
    words = {_REQUEST: "requests", _CALL: "calls in requests"}
    if recording.counts.get(_REQUEST, 0) > requests_in(recording)[0].finished:
        words = {_REQUEST: "outermost spans", _CALL: "inner spans"}  # consumers have the others
    columns = list(table.columns)
    place = [column.name for column in columns].index("event")
    values = [words.get(event, event_text(event)) for event in columns[place].values]
    columns[place] = replace(columns[place], name="type", values=values)
    return replace(table, columns=columns)

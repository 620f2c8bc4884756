"""The tables of a report on imported files, without what only a simulation has.

Files have no clients, and their readers do not know the events in which a recording stores calls.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from foundation_lab.analytics.description import Column
from foundation_lab.recording.schema import NO_STATUSES, SAMPLE
from foundation_lab.telemetry.event import event_text
from foundation_lab.telemetry.events import model

if TYPE_CHECKING:
    from collections.abc import Iterable

    from foundation_lab.analytics.run_tables.summary import Summary
    from foundation_lab.reporting.tables import Table

_REQUEST: Final = "foundation.request.finished"
_WORDS: Final = {_REQUEST: "requests", "call.finished": "calls in requests"}

_OF_OUTCOMES: Final = {"ok", "success", "error rate"}
_OF_FAILURES: Final = {"error", "errors", "failed", "timeout", "rejected", "cancelled"}
"""The columns that count a call with an unknown outcome as a success."""

IMPORTED_EVENTS: Final = frozenset({*_WORDS, SAMPLE})
"""The events for calls and samples, which a report describes without these names."""


def for_imports(tables: Iterable[Table], summary: Summary) -> list[Table]:
    """Return the tables of a summary as the report of an import shows them."""
    shown = []
    for table in tables:
        if table.name == "events" and summary.events.keys() <= IMPORTED_EVENTS:
            continue
        if table.name == "clients" and summary.requests.in_flight is None:
            shown.append(_of_receivers(table))
        elif table.name == "durations":
            shown.append(_in_words(_with_models_once(table), summary))
        else:
            shown.append(_in_words(table, summary) if table.name == "errors" else table)
    return with_known_outcomes(shown, summary)


def has_outcomes(summary: Summary) -> bool:
    """Return whether all files say which calls failed."""
    return not any(NO_STATUSES in note for note in summary.imported)


def with_known_outcomes(tables: Iterable[Table], summary: Summary) -> list[Table]:
    """Return tables without the columns on success, if some outcomes are unknown."""
    return list(tables if has_outcomes(summary) else map(_without_outcomes, tables))


def _without_outcomes(table: Table) -> Table:
    return table.without(_OF_OUTCOMES | (_OF_FAILURES & table.empty_columns))


def _of_receivers(clients: Table) -> Table:
    """Return the table of clients; an imported request counts for the service that received it."""
    table = _renamed(clients, {"client": "received by", "finished": "requests"})
    return table._replace(title="Requests by service")


def _with_models_once(durations: Table) -> Table:
    """Return the durations without the spans of models, several of which may describe one call."""
    models = {service for service, event, *_ in durations.rows if event == model.Call.event_name}
    rows = (row for row in durations.rows if row[0] not in models or row[1] != "call.finished")
    return durations._replace(rows=tuple(rows))


def _in_words(table: Table, summary: Summary) -> Table:
    known = _WORDS
    if summary.events.get(_REQUEST, 0) > summary.requests.finished:  # consumers have the others
        known = {_REQUEST: "outermost spans", "call.finished": "inner spans"}
    place = [column.name for column in table.columns].index("event")
    rows = []
    for row in table.rows:
        event = row[place]
        words = event and known.get(event, event_text(event))
        rows.append((*row[:place], words, *row[place + 1 :]))
    return _renamed(table._replace(rows=tuple(rows)), {"event": "of", "emitter": "service"})


def _renamed(table: Table, names: dict[str, str]) -> Table:
    columns = (Column(names.get(name, name), kind) for name, kind in table.columns)
    return table._replace(columns=tuple(columns))

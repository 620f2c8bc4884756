"""The tables of a run by name, as reports, notebooks and the terminal show them.

Each is computed on its own, and only once. `frames` has most of them as dataframes.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from foundation_lab.analytics.results.description import Description, tabulate
from foundation_lab.analytics.streams.account import SUCCESSES_ONLY, Client, requests_in
from foundation_lab.analytics.streams.latency import metric_columns
from foundation_lab.analytics.summaries import agents, imports, incidents, periods, simpy_models
from foundation_lab.analytics.summaries.failures import Failure, failures, on_unfinished_failures
from foundation_lab.analytics.summaries.fields import summaries
from foundation_lab.analytics.summaries.origins import failures_by_origin
from foundation_lab.analytics.summaries.routes import Route, routes
from foundation_lab.analytics.summaries.services.kinds import SERVICE_KINDS
from foundation_lab.analytics.summaries.timings import Timing, timings
from foundation_lab.analytics.summaries.tokens import tokens_table
from foundation_lab.analytics.summaries.usage import ServiceUsage, service_usage
from foundation_lab.analytics.verdicts.run_verdicts import budget_table, table_of_verdicts
from foundation_lab.analytics.verdicts.single_run import verdicts_of
from foundation_lab.documents.table import Table
from foundation_lab.recording.cache.remembered import once_per_run
from foundation_lab.recording.frames.time_units import formatter_of, has_unknown_unit
from foundation_lab.recording.work.kinds import MESSAGES, REQUESTS
from foundation_lab.stream_metrics.metrics import COLUMNS
from foundation_lab.units.formatting import count_text
from foundation_lab.units.values import COUNT, SECONDS, TEXT

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from foundation_lab.recording.events import Events

MAIN_TABLES: Final = (
    *("objectives", "clients", "routes", "model_resources", "model_stores", "model_processes"),
    *("periods", "usage", "timings", "failures", "faults", "alerts", "protocols", "agents"),
    "tokens",
)
COMPONENT_TABLES: Final = ("services", *SERVICE_KINDS, "notifiers", "events")
"""The tables of a report, in order. Others are `streams`, `errors` and `error_budget`."""

_SHEETS: Final = {
    "timings": "durations",
    "failures": "errors",
    "protocols": "sessions",
}
"""The tables whose sheet in a workbook has another name."""

_OF_FINISHED_WORK: Final = {
    **dict.fromkeys(("clients", "routes", "failures"), REQUESTS),
    "queues": MESSAGES,
}
"""The tables that count only the failures within the run, and the work that they are of."""

_WITH_WARM_UP: Final = {*_OF_FINISHED_WORK, "errors", "protocols"}

_STREAMS: Final = Description(
    "Streams", f"stream, {metric_columns(('count', *COLUMNS, 'in_flight'))}", note=SUCCESSES_ONLY
)


class TableSource(NamedTuple):
    """The title of a table, and the function that computes it."""

    title: str
    compute: Callable[[Events], Table]


@once_per_run
def table_named(recording: Events, name: str) -> Table:
    """Return a table on the run's clock. It has no rows if the run has nothing of the kind.

    Examples:
        >>> from foundation_lab import lab
        >>> table_named(lab.run("shop", until=1), "clients").columns[0].values
        ['buyers', 'visitors', 'all']
    """
    table = _SOURCES[name].compute(recording)
    if recording.facts.files and recording.facts.unknown_outcomes:
        table = imports.without_outcomes(table)
    if (kind := _OF_FINISHED_WORK.get(name)) and len(table):
        table = replace(table, notes=[*table.notes, *on_unfinished_failures(recording, kind)])
    if name in _WITH_WARM_UP and recording.facts.warm_up and len(table):
        table = replace(
            table, notes=[*table.notes, "unlike the verdict, this includes the warm-up"]
        )
    if has_unknown_unit(recording) and any(each.unit == SECONDS for each in table.columns):
        table = replace(table, notes=[simpy_models.OWN_UNIT, *table.notes])
    return replace(table, name=table.name or _SHEETS.get(name, name))


def title_of(recording: Events, name: str) -> str:
    """Return the title of a table."""
    if name == "clients" and imports.lists_receivers(recording):
        return "Requests by service"
    return _SOURCES[name].title


def expression_of(recording: Events, name: str) -> str:
    """Return how a user gets a table as a frame, such as ``run.retries``."""
    return f"run.{name}" if hasattr(type(recording), name) else f"run.frame({name!r})"


def source_of(
    entry_type: Any, entries: Callable[[Events], Sequence[Any]], about: Description | None = None
) -> TableSource:
    """Return the source of a table with a row for each entry, by default as its type describes."""
    title = (about or entry_type.about).title
    return TableSource(
        title, lambda run: tabulate(entry_type, entries(run), formatter_of(run), about)
    )


def _of_services(kind: Any) -> TableSource:
    return source_of(kind, lambda run: summaries(run, kind))


PLAIN_SOURCES: Final = {
    "errors": TableSource("Failures by origin", failures_by_origin),
    "error_budget": TableSource("Error budget", budget_table),
    "faults": source_of(
        incidents.FaultPlan, lambda run: incidents.fault_plans(incidents.faults(run))
    ),
    "services": source_of(incidents.Service, incidents.services),
    **{name: _of_services(kind) for name, kind in SERVICE_KINDS.items()},
    "alerts": source_of(incidents.Alert, incidents.alerts),
    "notifiers": source_of(incidents.Notifier, incidents.notifiers),
    "routes": source_of(Route, routes),
    "model_resources": source_of(simpy_models.ModelResource, simpy_models.model_resources),
    "model_processes": source_of(simpy_models.ModelProcess, simpy_models.model_processes),
    "usage": source_of(ServiceUsage, service_usage),
}
"""The tables whose dataframes have the same rows and columns."""


def _objectives(recording: Events) -> Table:
    return table_of_verdicts(verdicts_of(recording), recording.clock)


def _clients(recording: Events) -> Table:
    total, clients = requests_in(recording)
    rows = (*clients, total) if len(clients) > 1 else clients
    table = tabulate(Client, rows, formatter_of(recording))
    if total.in_flight is None:
        table = table.without({"started", "in flight"})
    if not imports.lists_receivers(recording):
        return table
    names = {"client": "received by", "finished": "requests"}
    columns = [replace(each, name=names.get(each.name, each.name)) for each in table.columns]
    return replace(table, columns=columns)


def _timings(recording: Events) -> Table:
    found, write = timings(recording), formatter_of(recording)
    if not recording.facts.files:
        return tabulate(Timing, found, write)
    table = tabulate(Timing, imports.with_models_once(found), write)
    return imports.with_events_in_words(table, recording)


def _failures(recording: Events) -> Table:
    found = failures(recording)
    table = tabulate(Failure, found.groups, formatter_of(recording))
    if recording.facts.files:
        table = imports.with_events_in_words(table, recording)
    if not found.other_groups:
        return table
    rest = {"error": count_text(found.other_groups, "other group"), "count": found.other_count}
    columns = [replace(each, values=[*each.values, rest.get(each.name)]) for each in table.columns]
    return replace(table, columns=columns)


def _events(recording: Events) -> Table:
    counts = recording.counts
    if recording.facts.files and counts.keys() <= imports.IMPORTED_EVENTS:
        counts = {}
    return Table.of({"event": TEXT, "count": COUNT}, counts.items())


_SOURCES: Final = PLAIN_SOURCES | {
    "objectives": TableSource("Objectives", _objectives),
    "clients": TableSource(Client.about.title, _clients),
    "streams": source_of(periods.Period, periods.totals, _STREAMS),
    "periods": source_of(periods.Period, periods.periods),
    "model_stores": source_of(simpy_models.ModelStore, simpy_models.model_stores),
    "timings": TableSource(Timing.about.title, _timings),
    "failures": TableSource(Failure.about.title, _failures),
    "protocols": TableSource(agents.SESSIONS.title, agents.sessions_table),
    "agents": TableSource("Messages by agent", agents.agents_table),
    "tokens": TableSource("Tokens by agent and model", tokens_table),
    "events": TableSource("Events", _events),
}

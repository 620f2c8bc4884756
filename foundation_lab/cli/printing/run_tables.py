"""The tables that ``foundation-lab run`` prints. The report has all the others."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

from msgspec import structs

from foundation_lab.analytics.description import (
    Description,
    empty_columns,
    figures,
    tabulate,
    times,
)
from foundation_lab.analytics.run_tables import aggregates as counted, incidents
from foundation_lab.analytics.run_tables.catalogue import table_named, title_of
from foundation_lab.analytics.run_tables.failures import failures
from foundation_lab.analytics.run_tables.measures import summaries
from foundation_lab.analytics.run_tables.protocols import Protocol, protocols
from foundation_lab.analytics.run_tables.services.kinds import SERVICE_KINDS
from foundation_lab.analytics.run_tables.services.limits import Shedder
from foundation_lab.analytics.streams.account import SUCCESSES_ONLY, Client
from foundation_lab.analytics.streams.latency import metric_columns, percentile_columns
from foundation_lab.documents.blocks import Section
from foundation_lab.documents.cells import Remarked
from foundation_lab.documents.table import Table
from foundation_lab.measures.metrics import METRICS
from foundation_lab.recording.time_units import formatter_of
from foundation_lab.telemetry.event import event_text
from foundation_lab.telemetry.events.simpy import is_simpy_model
from foundation_lab.units.formatting import count_text, duration_text
from foundation_lab.units.values import COUNT, SECONDS, TEXT, TIME, Formatter

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.analytics.run_tables.aggregates import CountedError
    from foundation_lab.analytics.run_tables.failures import Failure
    from foundation_lab.recording.aggregates.aggregates import Aggregates
    from foundation_lab.recording.recording import Recording

_MOST_ROWS: Final = 30
_MOST_ERRORS: Final = 10

_MINOR_METRICS: Final = {metric.label for metric in METRICS.values() if not metric.is_key}

_OF_MODELS: Final = ("model_resources", "model_stores", "model_processes")
_ONLY_IN_REPORT: Final = {"kind", "max queue", "mean hold", "capacity"}
_ONLY_IF_ANY: Final = {
    "utilisation",
    "withdrawn",
    "preempted",
    "exceptions",
    "timer wins",
    "role",
    "pool size",
}
"""The tables of a SimPy model, and the columns that they omit to fit a terminal."""

_MESSAGES: Final = Description("Agent messages", "protocol, sent, lost, late")
_REQUESTS: Final = Description(
    "Requests",
    f"client = name, {metric_columns(('count', 'error_rate', 'throughput'))}, "
    f"{percentile_columns('latency')}, in_flight",
    note=SUCCESSES_ONLY,
)
_DURATIONS: Final = Description(
    "Durations",
    f"service, event, measured = field, count = latency.count, {percentile_columns('latency')}",
)


def tables_of_recording(run: Recording) -> Iterator[Section]:
    """Yield the tables that follow the findings. Some may be empty."""
    for name in _OF_MODELS:
        table = table_named(run, name)
        hidden = _ONLY_IN_REPORT | (_ONLY_IF_ANY & empty_columns(table))
        yield Section(
            title_of(run, name), [replace(table, notes=()).without(hidden).head(_MOST_ROWS)]
        )
    if not is_simpy_model(run.counts):
        periods = table_named(run, "periods").without({"to", *_MINOR_METRICS})
        yield Section(title_of(run, "periods"), [periods.head(_MOST_ROWS)])
    yield _alerts(run)
    yield _services(run)
    yield Section(_MESSAGES.title, [tabulate(Protocol, protocols(run), Formatter(), _MESSAGES)])
    yield _errors(failures(run).groups, failures(run).other_groups)


def tables_of_aggregates(aggregates: Aggregates) -> Iterator[Section]:
    """Yield the tables of a run that kept only aggregates. Some may be empty."""
    total, clients = counted.requests_of(aggregates)
    requests = tabulate(Client, clients, Formatter(), _REQUESTS).head(_MOST_ROWS)
    if total.stuck:
        note = f"the error rate includes {count_text(total.stuck, 'stuck request')}"
        requests = replace(requests, notes=[*requests.notes, note])
    yield Section(_REQUESTS.title, [requests])
    yield _counted_services(aggregates)
    durations = [
        structs.replace(each, event=event_text(each.event))
        for each in counted.counted_durations(aggregates)
    ]
    table = tabulate(counted.CountedDuration, durations, Formatter(), _DURATIONS)
    yield Section(_DURATIONS.title, [table])
    yield _errors(counted.counted_errors(aggregates))


def _alerts(run: Recording) -> Section:
    rows = []
    for alert in incidents.alerts(run):
        lasted = Remarked(alert.duration, " (to the end)" if alert.open else "")
        rows.append((alert.rule, alert.key, alert.severity, alert.start, lasted))
    units = {"rule": TEXT, "key": TEXT, "severity": TEXT, "fired at": TIME, "for": SECONDS}
    return Section("Alerts", [Table.of(units, rows, write=formatter_of(run))])


def _services(run: Recording) -> Section:
    """Return the state of each service, with its main figures in words."""
    known = {
        (kind.about.kind, each.name): each
        for kind in SERVICE_KINDS.values()
        for each in summaries(run, kind)
    }
    shed = {each.name: each.rejected + each.expired for each in summaries(run, Shedder)}
    rows = []
    for service in incidents.services(run):
        state, story = "", []
        if own := known.get((service.kind, service.name)):
            state, story = (
                ", ".join(figures(own, own.about.state)),
                figures(own, own.about.sentence),
            )
        if not state or service.status != "up":
            state = service.status
        if service.kind == "backend" and service.name in shed:
            story.append(f"{shed[service.name]:,} shed")
        if service.restarts:
            story.append(f"restarted {times(service.restarts)}")
        if service.down_seconds:
            story.append(f"down for {duration_text(service.down_seconds)}")
        rows.append((service.name, service.kind, state, ", ".join(story)))
    units = dict.fromkeys(("service", "kind", "state", "activity"), TEXT)
    return Section("Services", [Table.of(units, rows)])


def _counted_services(aggregates: Aggregates) -> Section:
    rows = []
    for service in counted.counted_services(aggregates):
        story = [
            f"{count:,} {event.rpartition('.')[2].replace('_', ' ')}"
            for event, count in service.events.items()
        ]
        if service.restarts:
            story.append(f"restarted {times(service.restarts)}")
        rows.append((service.name, service.kind, service.status, ", ".join(story)))
    units = dict.fromkeys(("service", "kind", "state", "events"), TEXT)
    return Section("Services", [Table.of(units, rows)])


def _errors(groups: Sequence[Failure | CountedError], others: int = 0) -> Section:
    shown = groups[:_MOST_ERRORS]
    rows = [(event_text(each.event), each.service or "", each.error, each.count) for each in shown]
    omitted = len(groups) - len(shown) + others
    notes = [f"{count_text(omitted, 'more row')} not shown"] if omitted else []
    units = {"event": TEXT, "service": TEXT, "error": TEXT, "count": COUNT}
    return Section("Errors", [Table.of(units, rows, notes=notes)])

"""The tables that ``foundation-lab run`` prints. The report has all the others."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, NamedTuple

from foundation_lab.analytics.description import Description, table_of_entries, times
from foundation_lab.analytics.run_tables.streams import periods_table
from foundation_lab.analytics.streams.account import SUCCESSES_ONLY, Client
from foundation_lab.analytics.streams.latency import metric_columns, percentile_columns
from foundation_lab.documents.layout import TextTable
from foundation_lab.measures.metrics import LATENCY_COLUMNS, METRICS
from foundation_lab.reporting.tables import cell_text, chosen_tables, descriptions
from foundation_lab.telemetry.event import event_text
from foundation_lab.units.clock import Clock
from foundation_lab.units.formatting import count_text, duration_text, number_text

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.analytics.description import Kind, Table
    from foundation_lab.analytics.run_tables.aggregate_summary import AggregateSummary, CountedError
    from foundation_lab.analytics.run_tables.failures import Failure
    from foundation_lab.analytics.run_tables.summary import Summary
    from foundation_lab.analytics.streams.latency import Latency
    from foundation_lab.recording.recording import Recording

_MOST_ROWS: Final = 30
_MOST_ERRORS: Final = 10

_PERCENTILES: Final = tuple(METRICS[name].label for name in LATENCY_COLUMNS)
_MINOR_METRICS: Final = {metric.label for metric in METRICS.values() if not metric.is_key}

_OF_MODELS: Final = {"model_resources", "model_stores", "model_processes"}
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


class Section(NamedTuple):
    """A table with its title, and a note below it."""

    title: str
    table: TextTable
    note: str = ""


def tables_of_recording(recording: Recording, summary: Summary) -> Iterator[Section]:
    """Yield the tables that follow the findings. Some may be empty."""
    clock = recording.clock
    for table in chosen_tables(summary, lambda name: name in _OF_MODELS):
        hidden = _ONLY_IN_REPORT | (_ONLY_IF_ANY & table.empty_columns)
        yield _section(table.without(hidden)._replace(note=""), clock)
    if not summary.run.is_simpy_model:
        yield _section(periods_table(summary).without({"to", *_MINOR_METRICS}), clock)
    yield _alerts(summary, clock)
    yield _services(summary)
    yield _agent_messages(summary)
    yield _errors(summary.failures.groups, summary.failures.other_groups)


def tables_of_aggregates(summary: AggregateSummary) -> list[Section]:
    """Return the tables of a run that kept only aggregates; some may be empty."""
    return [
        _requests(summary),
        _counted_services(summary),
        _durations(summary),
        _errors(summary.failures),
    ]


def _section(table: Table, clock: Clock) -> Section:
    def text(value: Any, kind: Kind) -> str:
        return clock.text(value) if kind == "time" else cell_text(value, kind)

    headings, kinds = zip(*table.columns, strict=True)
    rows = [list(map(text, row, kinds)) for row in table.rows[:_MOST_ROWS]]
    numeric = {name for name, kind in table.columns if kind != "text"}
    note = f"{_omitted(len(table.rows) - len(rows))} {table.note}".strip()
    return Section(table.title, TextTable(headings, rows, numeric), note)


def _omitted(rows: int) -> str:
    return f"{count_text(rows, 'more row')} not shown." if rows else ""


def _alerts(summary: Summary, clock: Clock) -> Section:
    rows = []
    for alert in summary.alerts:
        lasted = duration_text(alert.duration) + (" (to the end)" if alert.open else "")
        rows.append((alert.rule, alert.key, alert.severity, clock.text(alert.start), lasted))
    numeric = ("fired at", "for")
    return Section("Alerts", TextTable(("rule", "key", "severity", *numeric), rows, numeric))


def _services(summary: Summary) -> Section:
    described, rows = descriptions(summary), []
    for service in summary.services:
        state, story = described.get((service.kind, service.name), (None, []))
        if state is None or service.status != "up":
            state = service.status
        restarts = [f"restarted {times(service.restarts)}"] if service.restarts else []
        down = [f"down for {duration_text(service.down_seconds)}"] if service.down_seconds else []
        rows.append((service.name, service.kind, state, ", ".join([*story, *restarts, *down])))
    return Section("Services", TextTable(("service", "kind", "state", "activity"), rows))


def _agent_messages(summary: Summary) -> Section:
    rows = [
        (protocol.protocol, *map(number_text, (protocol.sent, protocol.lost, protocol.late)))
        for protocol in summary.protocols
    ]
    numeric = ("sent", "lost", "late")
    return Section("Agent messages", TextTable(("protocol", *numeric), rows, numeric))


def _errors(groups: Sequence[Failure | CountedError], others: int = 0) -> Section:
    rows = [
        (event_text(group.event), group.service or "", group.error, f"{group.count:,}")
        for group in groups[:_MOST_ERRORS]
    ]
    table = TextTable(("event", "service", "error", "count"), rows, {"count"})
    return Section("Errors", table, _omitted(len(groups) - len(rows) + others))


def _requests(summary: AggregateSummary) -> Section:
    note = SUCCESSES_ONLY
    if stuck := summary.requests.stuck:
        note += f" The error rate includes {count_text(stuck, 'stuck request')}."
    rates = metric_columns(("count", "error_rate", "throughput"))
    columns = f"client = name, {rates}, {percentile_columns('latency')}, in_flight"
    about = Description("Requests", columns, note=note)
    return _section(table_of_entries("clients", Client, summary.clients, about), Clock())


def _counted_services(summary: AggregateSummary) -> Section:
    rows = []
    for service in summary.services:
        counts = [
            f"{count:,} {event.rpartition('.')[2].replace('_', ' ')}"
            for event, count in service.events.items()
        ]
        restarts = [f"restarted {times(service.restarts)}"] if service.restarts else []
        rows.append((service.name, service.kind, service.status, ", ".join([*counts, *restarts])))
    return Section("Services", TextTable(("service", "kind", "state", "events"), rows))


def _durations(summary: AggregateSummary) -> Section:
    rows = []
    for timing in summary.durations:
        names = (timing.service, event_text(timing.event), timing.field)
        rows.append((*names, f"{timing.latency.count:,}", *_percentiles(timing.latency)))
    numeric = ("count", *_PERCENTILES)
    return Section(
        "Durations", TextTable(("service", "event", "measured", *numeric), rows, numeric)
    )


def _percentiles(latency: Latency) -> list[str]:
    return [duration_text(getattr(latency, name)) for name in LATENCY_COLUMNS]

"""Summaries of runs as tables for a terminal."""

from __future__ import annotations

from typing import TYPE_CHECKING

from rich import box
from rich.console import Group
from rich.table import Table
from rich.text import Text

from foundation_lab.clock import Clock
from foundation_lab.formatting import (
    duration_text,
    event_text,
    number_text,
    share_text,
)
from foundation_lab.reporting.imported_tables import has_outcomes
from foundation_lab.reporting.tables import cell_text, descriptions, tables as summary_tables
from foundation_lab.summary.description import times
from foundation_lab.summary.incidents import fault_plans
from foundation_lab.summary.judge import TOO_LONG, stood_still
from foundation_lab.summary.objectives import LATENCIES
from foundation_lab.summary.summary import Summary

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from rich.console import RenderableType

    from foundation_lab.summary.aggregate_summary import AggregateSummary, CountedError
    from foundation_lab.summary.measures import Latency
    from foundation_lab.summary.requests import Client, Failure


def render(summary: Summary) -> RenderableType:
    """Return the summary of a recording as tables."""
    tables = [
        *_of_model(summary),
        _requests(summary),
        _latencies(summary),
        _routes(summary),
        _periods(summary),
        _services(summary),
        _protocols(summary),
        _faults(summary),
        _alerts(summary),
        _objectives(summary),
        _failures(summary),
    ]
    return Group(_headline(summary), *(table for table in tables if table.row_count))


def render_aggregates(summary: AggregateSummary) -> RenderableType:
    """Return the summary of a run's aggregates as tables."""
    tables = [
        _requests(summary),
        _latencies(summary),
        _counted_services(summary),
        _durations(summary),
        _objectives(summary),
        _counted_errors(summary),
    ]
    return Group(_headline(summary), *(table for table in tables if table.row_count), _NOT_KEPT)


def _headline(summary: Summary | AggregateSummary) -> Text:
    run = summary.run
    if run.is_imported:
        period = Clock.of(run.start, run.end).period(run.begin, run.end, date=True)
        length = duration_text(run.end - run.begin)
        return Text.assemble((run.name, "bold"), f" · {period}" * bool(run.start), f" · {length}")
    text = Text.assemble(
        (run.name, "bold"),
        f" · seed {run.seed} · {run.length} · {run.events:,} events · ",
        (run.status, "green" if run.status == "complete" else "yellow"),
    )
    if run.call is not None:
        text.append(f"\nmade by {run.call}")
    if run.error is not None:
        text.append(f"\n{run.error}", "red")
    if run.estimate is not None:
        text.append(f"\n{run.estimate}", "yellow")
    if not isinstance(summary, Summary):  # a run with events says this in its answer
        for defect in run.defects:
            text.append(f"\n{defect}", "red")
        for each in summary.clients:
            if each.standstill is not None:
                text.append(f"\nThe requests of {each.name} {stood_still(each.standstill)}.", "red")
            if each.too_long:
                text.append(
                    f"\nOf the requests of {each.name}, {each.too_long:,} {TOO_LONG}.", "red"
                )
    return text


def _of_model(summary: Summary) -> Iterator[Table]:
    """Yield the resources and processes of a SimPy model, with the columns that fit a terminal."""
    if not (summary.model_resources or summary.model_processes):
        return
    for each in summary_tables(summary):
        if each.name not in {"model_resources", "model_stores", "model_processes"}:
            continue
        places = [
            place
            for place, (name, _) in enumerate(each.columns)
            if name not in _ONLY_IN_REPORT
            and (name not in _ONLY_IF_ANY or any(row[place] for row in each.rows))
        ]
        first, *others = (each.columns[place].name.replace(" ", "\n") for place in places)
        table = plain_table(each.title, [first], others)
        for row in each.rows[:_MAX_RESOURCES]:
            table.add_row(*(Text(cell_text(row[at], each.columns[at].kind)) for at in places))
        if hidden := len(each.rows) - table.row_count:
            table.caption = f"{hidden:,} further rows are in the report"
        yield table


def _requests(summary: Summary | AggregateSummary) -> Table:
    if isinstance(summary, Summary) and not has_outcomes(summary):
        table = plain_table("Requests", ("client",), ("requests", "success"))
        for client in _clients(summary):
            table.add_row(Text(client.name), f"{client.finished:,}", "unknown")
        return table
    outcomes = ["ok", "error", "timeout", "rejected"]
    if summary.requests.cancelled:  # they are rare, and the table must fit into 80 columns
        outcomes.append("cancelled")
    has_starts = not summary.run.is_imported or summary.requests.started > 0
    columns = ("sent", *outcomes, "in flight") if has_starts else ("requests", *outcomes)
    table = plain_table("Requests", ("client",), (*columns, "success"))
    for client in _clients(summary):
        ended = [getattr(client, outcome) for outcome in outcomes]
        counts = (client.started, *ended, client.in_flight)
        numbers = (f"{count:,}" for count in (counts if has_starts else (client.finished, *ended)))
        table.add_row(Text(client.name), *numbers, share_text(client.success))
    if overdue := summary.requests.overdue:
        table.caption = f"Of those in flight, {overdue:,} were overdue, which counts as failed."
    return table


def _latencies(summary: Summary | AggregateSummary) -> Table:
    columns = ("finished per second", "mean", "p50", "p95", "p99", "max")
    table = plain_table(
        "Throughput and latency (latency of successful requests)", ("client",), columns
    )
    for client in _clients(summary):
        table.add_row(Text(client.name), number_text(client.throughput), *_texts(client.latency))
    return table


def _texts(latency: Latency) -> Iterator[str]:
    return map(duration_text, (latency.mean, latency.p50, latency.p95, latency.p99, latency.max))


def _routes(summary: Summary) -> Table:
    title = "Routes (latency of successful requests)"
    columns = ("requests", "errors", "p50", "p95", "p99", "share of time")
    table = plain_table(title, ("service", "route"), columns)
    if len({each.route for each in summary.routes}) == 1:  # the services have the same figures
        return table
    for each in summary.routes[:_MAX_ROUTES]:
        table.add_row(
            *map(Text, (each.service, each.route)),
            f"{each.requests:,}",
            f"{each.failed:,}" if each.failed or has_outcomes(summary) else "unknown",
            *map(duration_text, (each.latency.p50, each.latency.p95, each.latency.p99)),
            share_text(each.time_share),
        )
    if others := len(summary.routes) - table.row_count:
        table.caption = f"{others} further rows are in the report"
    return table


def _periods(summary: Summary) -> Table:
    title = "Requests by period (latency of successful requests)"
    table = plain_table(title, ("client", "period"), ("from", "finished", "success", "p50", "p99"))
    for each in summary.periods:
        table.add_row(
            *map(Text, (each.client, each.name)),
            _moment(summary, each.start),
            f"{each.finished:,}",
            share_text(each.success) if has_outcomes(summary) else "unknown",
            *map(duration_text, (each.latency.p50, each.latency.p99)),
        )
    return table


def _moment(summary: Summary, seconds: float) -> str:
    """Return a time as the answer and the report write it."""
    return Clock.of(summary.run.start, summary.run.end).text(seconds)


def _clients(summary: Summary | AggregateSummary) -> list[Client]:
    """Return all clients and, if there are several, their total."""
    together = [summary.requests] if len(summary.clients) > 1 else []
    return [*summary.clients, *together]


def _services(summary: Summary) -> Table:
    table = plain_table("Services", ("service", "kind", "state", "what happened"), ())
    described = descriptions(summary)
    for service in summary.services:
        state, story = described.get((service.kind, service.name), (None, []))
        if state is None or service.status != "up":
            state = service.status
        restarts = [f"restarted {times(service.restarts)}"] if service.restarts else []
        down = [f"down for {duration_text(service.down_seconds)}"] if service.down_seconds else []
        cells = (service.name, service.kind, state, ", ".join([*story, *restarts, *down]))
        table.add_row(*map(Text, cells))
    return table


def _counted_services(summary: AggregateSummary) -> Table:
    table = plain_table("Services", ("service", "kind", "state", "events"), ())
    for service in summary.services:
        counts = [
            f"{count:,} {_short_event_name(event)}" for event, count in service.events.items()
        ]
        restarts = [f"restarted {times(service.restarts)}"] if service.restarts else []
        cells = (service.name, service.kind, service.status, ", ".join([*counts, *restarts]))
        table.add_row(*map(Text, cells))
    return table


def _durations(summary: AggregateSummary) -> Table:
    table = plain_table(
        "Durations",
        ("service", "event", "measured"),
        ("count", "mean", "p50", "p95", "p99", "max"),
    )
    for each in summary.durations:
        names = map(Text, (each.service, event_text(each.event), each.field))
        table.add_row(*names, f"{each.latency.count:,}", *_texts(each.latency))
    return table


def _counted_errors(summary: AggregateSummary) -> Table:
    table = _errors(summary.failures)
    if others := len(summary.failures) - table.row_count:
        table.caption = f"there are {others} further rows"
    return table


def _short_event_name(event: str) -> str:
    return event.rpartition(".")[2].replace("_", " ")


def _protocols(summary: Summary) -> Table:
    table = plain_table(
        "Coordination",
        ("protocol",),
        ("sessions", "completed", "failed", "messages", "lost", "late", "p50", "p99"),
    )
    for each in summary.protocols:
        counts = (each.started, each.completed, each.failed, each.sent, each.lost)
        numbers = (f"{count:,}" for count in (*counts, each.late))
        seconds = map(duration_text, (each.duration.p50, each.duration.p99))
        table.add_row(Text(each.protocol), *numbers, *seconds)
    return table


def _faults(summary: Summary) -> Table:
    table = plain_table("Faults", ("service", "fault"), ("from", "times", "on for"))
    for fault in fault_plans(summary.faults):
        lasted = duration_text(fault.duration or None) + (" (to the end)" if fault.open else "")
        times = f"{fault.times:,}"
        names = map(Text, (fault.service, fault.kind))
        table.add_row(*names, _moment(summary, fault.start), times, lasted)
    return table


def _alerts(summary: Summary) -> Table:
    table = plain_table("Alerts", ("rule", "key", "severity"), ("fired at", "for"))
    for alert in summary.alerts:
        lasted = duration_text(alert.duration) + (" (to the end)" if alert.open else "")
        names = map(Text, (alert.rule, alert.key, alert.severity))
        table.add_row(*names, _moment(summary, alert.start), lasted)
    return table


def _objectives(summary: Summary | AggregateSummary) -> Table:
    table = plain_table("Objectives", ("objective", "verdict"), ("observed",))
    for verdict in summary.objectives:
        word = Text(verdict.verdict, "green" if verdict.met else "bold red")
        table.add_row(Text(verdict.objective), word, verdict.observed_text)
        if verdict.metric in LATENCIES:
            table.title = "Objectives (latency of successful requests)"
    return table


def _failures(summary: Summary) -> Table:
    table = _errors(summary.failures.groups)
    others = len(summary.failures.groups) - table.row_count + summary.failures.other_groups
    if others:
        table.caption = f"{others} further rows are in the report"
    return table


def _errors(groups: Sequence[Failure | CountedError]) -> Table:
    table = plain_table("Errors", ("event", "service", "error"), ("count",))
    for each in groups[:_MAX_ERRORS]:
        names = (event_text(each.event), each.service or "", each.error)
        table.add_row(*map(Text, names), f"{each.count:,}")
    return table


def plain_table(title: str, left: Sequence[str], right: Sequence[str]) -> Table:
    """Return an empty table with columns that are aligned to the left and to the right."""
    table = Table(
        title=Text(title, "bold cyan"),
        title_justify="left",
        title_style="bold cyan",
        box=box.SIMPLE_HEAD,
        header_style="bold",
        padding=(0, 1, 0, 0),
    )
    for column in left:
        table.add_column(column, overflow="fold")
    for column in right:
        table.add_column(column, justify="right", no_wrap=True)
    return table


_MAX_ERRORS = 10
_MAX_ROUTES = 10
_MAX_RESOURCES = 20
_ONLY_IN_REPORT = {"kind", "max queue", "mean hold", "capacity"}
_ONLY_IF_ANY = {"utilisation", "withdrawn", "preempted", "failed"}

_NOT_KEPT = Text(
    "Only aggregates were kept. Recording, report, alert history, states, faults, levels and "
    "coordination need events. Run it with --keep events for these.",
    "yellow",
)

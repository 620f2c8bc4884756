"""The sections that show the tables of `analytics.summaries.catalogue`."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

from foundation_lab.analytics.results.description import empty_columns
from foundation_lab.analytics.summaries import catalogue
from foundation_lab.analytics.summaries.services.kinds import SERVICE_KINDS
from foundation_lab.analytics.verdicts.run_verdicts import budget_table
from foundation_lab.documents.blocks import Paragraph, Role, Section
from foundation_lab.experiments.impact.table import fault_sheet
from foundation_lab.prose import code
from foundation_lab.reporting.run_report.request import Medium
from foundation_lab.stream_metrics.metrics import KEY_PERCENTILES, LATENCY_COLUMNS, METRICS
from foundation_lab.telemetry.event import event_text
from foundation_lab.units.values import TEXT

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterator, Sequence

    from foundation_lab.analytics.overview.result import Overview
    from foundation_lab.documents.blocks import Block
    from foundation_lab.documents.table import Table
    from foundation_lab.reporting.run_report.request import ReportRequest

MOST_ROWS: Final = 200
"""The rows of a table that a file displays. A workbook has all."""

MOST_DETAILED_EVENTS: Final = 150_000
"""The folded tables of a cell cost about as much as the simulation. This keeps them under 1 s."""

_FOLDED_ROWS: Final = 24
_ROUTES: Final = 6
"""The rows of a folded table in a cell, and of its table of routes."""

_PERCENTILES: Final = {METRICS[name].label for name in KEY_PERCENTILES}

_OF_RESOURCES: Final = {"utilisation", "mean queue", "mean wait"}
_IN_OVERVIEW: Final = {
    "clients": {"success", "throughput", *(METRICS[name].label for name in LATENCY_COLUMNS)},
    "usage": _OF_RESOURCES,
    "model_resources": _OF_RESOURCES,
    "backends": {"utilisation", "wait mean"},
    "breakers": {"time open"},
    "caches": {"hit ratio"},
    "protocols": _PERCENTILES,
}
"""The columns whose figures the overview has too."""

_TOTAL: Final = "all"
"""The last row of a table of several clients."""

_OF_ROUTES: Final = {"route", "service", "requests", "error rate", *_PERCENTILES}

TERMINAL_WIDTH: Final = 100
_TERMINAL_ROWS: Final = 30
_WRAPPED_TEXT: Final = 12
"""The characters of a terminal's line that a column of text needs, with the gap before it."""

_OF_MODELS: Final = {"kind", "max queue", "mean hold", "capacity"}
_IN_TERMINAL: Final[dict[str, Collection[str]]] = {
    **dict.fromkeys(("model_resources", "model_stores", "model_processes"), _OF_MODELS),
    "periods": {"to", *(metric.label for metric in METRICS.values() if not metric.is_key)},
    "alerts": {"value", "pending", "until", "notified", "undelivered", "cause"},
    "services": {"pid", "events"},
    **dict.fromkeys(SERVICE_KINDS, ()),
    "servers": {"workers", "wait mean", "self time"},
    "protocols": {"results", *_PERCENTILES},
    "failures": (),
}
"""The tables that a terminal shows, each with the columns that it leaves to the report."""


def named(names: Sequence[str]) -> Callable[[ReportRequest], Iterator[Section]]:
    """Return the content that shows some tables. Those without rows are left out."""

    def content(request: ReportRequest) -> Iterator[Section]:
        for name in names:
            table = catalogue.table_named(request.run, name).head(MOST_ROWS)
            if name in _IN_OVERVIEW and _is_in_overview(table, request.overview):
                table = _hiding(table, _IN_OVERVIEW[name])
            if request.medium is not Medium.WORKBOOK:
                table = _with_short_event_names(table)
            yield Section(catalogue.title_of(request.run, name), [table], anchor=table.name)

    return content


def of_faults(request: ReportRequest) -> Iterator[Table]:
    """Yield the numbers behind the fault table, and each fault's share of the error budgets."""
    faults = request.evidence.faults
    yield fault_sheet(request.run, faults.rows if faults.impact is None else faults.impact._rows)
    yield budget_table(request.run, faults.splits)


def in_cell(request: ReportRequest) -> Iterator[Block]:
    """Yield the routes, and the folded tables of components with the names of their frames."""
    run, evidence = request.run, request.evidence
    if len(run) > MOST_DETAILED_EVENTS and not (evidence.is_searched or evidence.is_simpy_model):
        frames = "`run.periods`, `run.errors`, `run.retries`, `run.breakers` and `run.queues`"
        yield Paragraph([f"further tables are in {frames}"], Role.FOOTER)
        return
    routes = catalogue.table_named(run, "routes")
    if len(routes) > 1:
        others = {column.name for column in routes.columns} - _OF_ROUTES
        yield replace(routes.without(others).head(_ROUTES), notes=())
    # The table for servers is computed from all calls, which costs as much as everything else.
    components = (name for name in SERVICE_KINDS if name != "servers")
    for name in ("periods", "errors", "protocols", *components):
        title = f"{catalogue.title_of(run, name)} · {code(catalogue.expression_of(run, name))}"
        yield Section(title, [catalogue.table_named(run, name).head(_FOLDED_ROWS)], is_folded=True)


def in_terminal(request: ReportRequest) -> Iterator[Section]:
    """Yield the main tables. Their counts of things that never happened are left out."""
    for name, hidden in _IN_TERMINAL.items():
        table = catalogue.table_named(request.run, name)
        if not len(table) or (name == "periods" and request.evidence.is_simpy_model):
            continue
        table = table.without(hidden)
        if name != "periods":
            table = replace(table, notes=()).without(empty_columns(table))
        table = for_terminal(table)
        if name in SERVICE_KINDS:
            table = _narrowed(table)
        yield Section(catalogue.title_of(request.run, name), [table])


def for_terminal(table: Table) -> Table:
    """Return the first rows of a table, with short names for events."""
    return _with_short_event_names(table).head(_TERMINAL_ROWS)


def _narrowed(table: Table) -> Table:
    """Drop the last figures of a table until it fits a terminal, which can wrap only text."""
    texts = {column.name for column in table.columns[1:] if column.unit == TEXT}
    figures = table.without(texts)
    headings = figures.layout().text().partition("\n")[0]
    if len(figures.columns) <= 2 or len(headings) + _WRAPPED_TEXT * len(texts) <= TERMINAL_WIDTH:
        return table
    return _narrowed(table.without({figures.columns[-1].name}))


def _is_in_overview(table: Table, overview: Overview | None) -> bool:
    """Return whether the overview has each row of a table, apart from the total of the clients."""
    if overview is None or not len(table):
        return False
    names = {*overview.series["name"].unique(), _TOTAL}
    return names.issuperset(table.columns[0].values)


def _with_short_event_names(table: Table) -> Table:
    columns = list(table.columns)
    for number, column in enumerate(columns):
        if column.name == "event":
            names = [name and event_text(name) for name in column.values]
            columns[number] = replace(column, values=names)
    return replace(table, columns=columns)


def _hiding(table: Table, names: Collection[str]) -> Table:
    """Return a table with some columns that only a workbook has. A note keeps their totals."""
    hidden = [column for column in table.columns if column.name in names]
    if len(table) > 1 and table.columns[0].values[-1] == _TOTAL:
        totals = ", ".join(f"{column.heading} {table.text_at(column, -1)}" for column in hidden)
        table = replace(table, notes=[f"all together: {totals}", *table.notes])
    columns = [
        replace(column, is_displayed=False) if column.name in names else column
        for column in table.columns
    ]
    return replace(table, columns=columns)

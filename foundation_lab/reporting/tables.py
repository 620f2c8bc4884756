"""Tables of a summary with typed columns, for reports, workbooks and terminals."""

from __future__ import annotations

from collections.abc import Callable
from operator import attrgetter
from typing import Any

from foundation_lab.analytics.description import Column, Table, cell_text, figures
from foundation_lab.analytics.run_tables.incidents import fault_plans
from foundation_lab.analytics.run_tables.simpy_models import model_stores, table_on_clock
from foundation_lab.analytics.run_tables.streams import periods_table
from foundation_lab.analytics.run_tables.summary import Summary, service_kinds
from foundation_lab.analytics.streams.account import Client
from foundation_lab.recording.dataframes import is_pandas

__all__ = ["Column", "Table", "cell_text", "descriptions", "table_of", "tables"]

MAX_ROWS = 200
"""The largest number of rows that a page shows of a table."""


def tables(summary: Summary) -> tuple[Table, ...]:
    """Return the tables of a summary in the order of a report, without empty ones.

    Examples:
        >>> from foundation_lab import lab
        >>> from foundation_lab.reporting import summarise, tables
        >>> first, *_ = tables(summarise(lab.run("shop", until=1)))
        >>> first.title, [row[0] for row in first.rows[:2]]
        ('Requests by client', ['buyers', 'visitors'])
    """
    return chosen_tables(summary, lambda _: True)


def _clients_and_total(summary: Summary) -> tuple[Client, ...]:
    return (*summary.clients, summary.requests) if len(summary.clients) > 1 else summary.clients


def chosen_tables(summary: Summary, is_wanted: Callable[[str], bool]) -> tuple[Table, ...]:
    """Return the `tables` whose names are wanted, without the cost of the others."""
    # Only the wanted fields are read, because the summary may be a lazy one.
    fields = {name: attrgetter(name) for name in Summary.__struct_fields__}
    entries: dict[str, Callable[[Summary], tuple[Any, ...]]] = {
        "objectives": fields["objectives"],
        "clients": _clients_and_total,
        "routes": fields["routes"],
        "model_resources": fields["model_resources"],
        "model_stores": lambda of: model_stores(of.model_resources),
        **{name: fields[name] for name in ("model_processes", "periods", "usage")},
        "durations": fields["timings"],
        **{name: fields[name] for name in ("services", *service_kinds())},
        "errors": attrgetter("failures.groups"),
        "faults": lambda of: fault_plans(of.faults),
        **{name: fields[name] for name in ("alerts", "notifiers")},
        "sessions": fields["protocols"],
    }
    found = [
        table_on_clock(name, type(rows[0]), rows, summary.run)
        for name, entries_of in entries.items()
        if is_wanted(name) and (rows := entries_of(summary))
    ]
    if is_wanted("errors") and summary.failures.other_groups:
        others = (f"{summary.failures.other_groups:,} other groups", None, None)
        last = (*others, summary.failures.other_count, None, None)
        found = [t._replace(rows=(*t.rows, last)) if t.name == "errors" else t for t in found]
    found = [periods_table(summary) if t.name == "periods" else t for t in found]
    if summary.requests.in_flight is None:
        found = [t.without({"started", "in flight"}) if t.name == "clients" else t for t in found]
    if summary.events and is_wanted("events"):
        columns = (Column("event", "text"), Column("count", "count"))
        found.append(Table("events", "Events", columns, tuple(summary.events.items())))
    return tuple(found)


def table_of(frame: Any) -> Table:
    """Return a frame of polars or pandas as a table, with the index unless it counts the rows."""
    if is_pandas(frame):
        counts_rows = frame.index.names == [None] and frame.index.dtype.kind == "i"
        frame = frame.reset_index(drop=counts_rows, allow_duplicates=True)
        values = frame.astype(object).where(frame.notna(), None)
        rows = tuple(values.itertuples(index=False, name=None))
    else:
        rows = tuple(frame.rows())
    labels = [
        " ".join(map(str, each)) if isinstance(each, tuple) else each for each in frame.columns
    ]
    return Table("", "", tuple(Column(str(each).strip(), "text") for each in labels), rows)


def descriptions(summary: Summary) -> dict[tuple[str, str], tuple[str | None, list[str]]]:
    """Return by kind and name of a service its state and its figures.

    The state is ``None`` if it is just up or down. Services without a summary are missing.
    """
    found = {
        (each.about.kind, each.name): (
            ", ".join(figures(each, each.about.state)) or None,
            figures(each, each.about.sentence),
        )
        for name in service_kinds()
        for each in getattr(summary, name)
    }
    for shedder in summary.shedders:  # backends that shed load have an entry there, too
        if ("backend", shedder.name) in found:
            shed = shedder.rejected + shedder.expired
            found["backend", shedder.name][1].append(f"{shed:,} shed")
    return found

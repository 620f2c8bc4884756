"""Tables of a summary with typed columns, for reports, workbooks and terminals."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from operator import attrgetter
from typing import Any, NamedTuple

from foundation_lab.recording.dataframes import is_pandas
from foundation_lab.summary.description import Column, cell_text, columns_of, figures
from foundation_lab.summary.incidents import fault_plans
from foundation_lab.summary.simpy_models import model_stores
from foundation_lab.summary.summary import Summary, service_kinds

__all__ = ["Column", "Table", "cell_text", "descriptions", "table_of", "tables"]

MAX_ROWS = 200
"""The largest number of rows that a page shows of a table."""


class Table(NamedTuple):
    """A table.

    Attributes:
        name: The name of the sheet in a workbook, and of the anchor in a report.
        title: The heading.
        columns: The columns.
        rows: The rows, with values of type str, int, float or ``None``.
        note: An explanation for the reader.
    """

    name: str
    title: str
    columns: tuple[Column, ...]
    rows: tuple[tuple[Any, ...], ...]
    note: str = ""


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


def chosen_tables(summary: Summary, is_wanted: Callable[[str], bool]) -> tuple[Table, ...]:
    """Return the `tables` whose names are wanted, without the cost of the others."""
    # Only the wanted fields are read, because the summary may be a lazy one.
    fields = {name: attrgetter(name) for name in Summary.__struct_fields__}
    entries: dict[str, Callable[[Summary], tuple[Any, ...]]] = {
        "objectives": fields["objectives"],
        "clients": lambda of: (*of.clients, of.requests) if len(of.clients) > 1 else of.clients,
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
        table_of_entries(name, type(rows[0]), rows)
        for name, entries_of in entries.items()
        if is_wanted(name) and (rows := entries_of(summary))
    ]
    if is_wanted("errors") and summary.failures.other_groups:
        others = (f"{summary.failures.other_groups:,} other groups", None, None)
        last = (*others, summary.failures.other_count, None, None)
        found = [t._replace(rows=(*t.rows, last)) if t.name == "errors" else t for t in found]
    if summary.run.is_imported and not summary.requests.started:
        found = [_without_starts(t) if t.name == "clients" else t for t in found]
    if summary.events and is_wanted("events"):
        columns = (Column("event", "text"), Column("count", "count"))
        found.append(Table("events", "Events", columns, tuple(summary.events.items())))
    return tuple(found)


def table_of(frame: Any, name: str) -> Table:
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
    return Table(name, name, tuple(Column(str(each).strip(), "text") for each in labels), rows)


def table_of_entries(name: str, entry_type: Any, entries: Sequence[Any]) -> Table:
    """Return entries of a summary as the table that the `about` of their type describes."""
    about = entry_type.about
    columns = columns_of(entry_type, about.columns)
    rows = tuple(tuple(get(entry) for _, get in columns) for entry in entries)
    return Table(name, about.title, tuple(column for column, _ in columns), rows, about.note)


def _without_starts(table: Table) -> Table:
    """Return the table of clients without the columns that need the starts of requests."""
    kept = [n for n, each in enumerate(table.columns) if each.name not in {"started", "in flight"}]
    rows = tuple(tuple(row[place] for place in kept) for row in table.rows)
    return table._replace(columns=tuple(table.columns[place] for place in kept), rows=rows)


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

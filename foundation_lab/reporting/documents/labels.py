"""The titles and column headings that a report shows for the tables of a summary."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from foundation_lab.reporting.tables import Table

_TITLES: Final = {
    "model_resources": "Resources",
    "model_stores": "Stores",
    "model_processes": "Processes",
}

_COLUMNS: Final = {
    "all busy for": "time saturated",
    "answered in time": "on-time replies",
    "answers without a count": "calls without token usage",
    "cancelled for": "cancelled time",
    "closed for": "time closed",
    "down for": "downtime",
    "emitter": "service",
    "fewest": "min replicas",
    "ghosts": "orphaned calls",
    "half-open for": "time half-open",
    "invited": "invitations",
    "joined": "coalesced",
    "lost on the way to it": "inbound lost",
    "most": "max replicas",
    "of": "type",
    "of them HTTP 429": "rate limited (429)",
    "of them late": "outbound late",
    "of them lost": "outbound lost",
    "on for": "duration",
    "open for": "time open",
    "overdue": "stuck",
    "own work": "self time",
    "p50 until its answer": "p50 reply time",
    "share of all time": "time share",
    "times": "occurrences",
    "US dollars": "cost (USD)",
}


def labelled(table: Table) -> Table:
    """Return a table with the standard terms in its title and column headings."""
    columns = (each._replace(name=_COLUMNS.get(each.name, each.name)) for each in table.columns)
    note = table.note.replace("Own work", "Self time")
    return table._replace(
        note=note, title=_TITLES.get(table.name, table.title), columns=tuple(columns)
    )

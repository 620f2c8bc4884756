"""The tables of a run as dataframes: `Recording.periods`, `Recording.retries` and the like."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Any, Final

import polars as pl

from foundation_lab.analytics.objectives.verdicts import Verdict
from foundation_lab.analytics.results.captions import About, described
from foundation_lab.analytics.streams.account import Client, requests_in
from foundation_lab.analytics.streams.latency import metric_columns
from foundation_lab.analytics.summaries.catalogue import PLAIN_SOURCES, source_of
from foundation_lab.analytics.summaries.periods import Period, periods_by_fault
from foundation_lab.analytics.summaries.protocols import Protocol, protocols
from foundation_lab.analytics.summaries.timings import Timing, timings
from foundation_lab.analytics.verdicts.single_run import verdicts_of
from foundation_lab.recording.frames.dataframes import with_facts_of
from foundation_lab.recording.frames.time_units import has_unknown_unit
from foundation_lab.stream_metrics.metrics import ADDED, QUANTILES
from foundation_lab.units.values import COUNT, SECONDS, SHARE, TEXT, TIME, OpenFigure

if TYPE_CHECKING:
    from foundation_lab.documents.table import Table
    from foundation_lab.recording.events import Events

TABLE_OF_A_RUN: Final = "table"
"""The `About.analysis` of these frames."""

_PERIODS: Final = Period.about._replace(
    columns="stream, period, fault, start, end, count, failed, stuck, success, "
    + metric_columns(("throughput", "mean", *QUANTILES, *ADDED))
)

_SOURCES: Final = PLAIN_SOURCES | {
    "periods": source_of(Period, periods_by_fault, _PERIODS),
    "clients": source_of(Client, lambda run: requests_in(run)[1]),
    "timings": source_of(Timing, timings),
    "protocols": source_of(Protocol, protocols),
    "objectives": source_of(Verdict, verdicts_of),
}

_GROUPS: Final = {
    "error_budget": ("objective", "cause"),
    "periods": ("stream", "period", "fault", "start"),
    "errors": ("stream", "outcome", "error", "root_error", "root_service"),
}
"""The columns that tell the rows of a table apart, if the first does not."""

_NAMES: Final = {
    "autoscalers": {"min replicas": "fewest", "max replicas": "most"},
    "breakers": {
        "time closed": "closed_for",
        "time open": "open_for",
        "time half-open": "half_open_for",
        "downtime": "down_for",
    },
    "caches": {"coalesced": "joined"},
    "clients": {"stuck": "overdue"},
    "faults": {"from": "start", "to": "end", "occurrences": "times", "duration": "on_for"},
    "hedges": {"cancelled time": "cancelled_for"},
    "periods": {"stuck": "overdue"},
    "routes": {"time share": "share_of_all_time"},
    "servers": {"time saturated": "all_busy_for", "self time": "own_work"},
    "services": {"downtime": "down_for"},
    "timeouts": {"orphaned calls": "ghosts"},
}
"""The columns whose names are not just their headings with underscores."""

_TYPES: Final[dict[Any, Any]] = {TEXT: pl.String, COUNT: pl.Int64}


def table_names() -> tuple[str, ...]:
    """Return the names that `frame_named` takes."""
    return tuple(_SOURCES)


def frame_named(recording: Events, name: str) -> pl.DataFrame:
    """Return a table as a frame that a notebook shows with its units."""
    title, compute = _SOURCES[name]
    return frame_of_table(recording, name, title, compute(recording))


def frame_of_table(recording: Events, name: str, title: str, table: Table) -> pl.DataFrame:
    """Return the same for a table with the columns of the one that has this name."""
    names = _NAMES.get(name, {})
    units, columns = {}, []
    for column in table.columns:
        own = names.get(column.name, re.sub(r"\W+", "_", column.name))
        values = [None if isinstance(each, OpenFigure) else each for each in column.values]
        columns.append(pl.Series(own, values, _TYPES.get(column.unit, pl.Float64), strict=False))
        units[own] = column.unit
    notes = list(table.notes)
    if recording.facts.whole_run is not None:
        period = recording.clock.period(recording.facts.since, recording.facts.until)
        notes.append(f"only work that started in {period} is counted")
    about = About(
        TABLE_OF_A_RUN,
        title,
        seconds=[column for column, unit in units.items() if unit == SECONDS],
        moments=[column for column, unit in units.items() if unit == TIME],
        shares=[column for column, unit in units.items() if unit == SHARE],
        groups=_GROUPS.get(name, (columns[0].name,)),
        in_model_time=has_unknown_unit(recording),
        notes=tuple(note.removesuffix(".") for note in notes),
    )
    return described(with_facts_of(recording, pl.DataFrame(columns)), about)

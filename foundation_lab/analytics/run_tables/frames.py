"""The tables of a run as frames: `Recording.periods`, `Recording.retries` and the like.

Most are tables of the summary, and each is computed without the others where that is possible.
"""

from __future__ import annotations

import re
from functools import cache
from typing import TYPE_CHECKING, Any, Final, get_args

import msgspec
import polars as pl

from foundation_lab.analytics.display import About, described
from foundation_lab.analytics.run_tables.description import Bounded, Column, Table, table_of_entries
from foundation_lab.analytics.run_tables.incidents import FaultPlan, fault_plans
from foundation_lab.analytics.run_tables.simpy_models import table_on_clock
from foundation_lab.analytics.run_tables.streams import periods_for_frame
from foundation_lab.analytics.run_tables.summary import Summary, lazy_summary
from foundation_lab.analytics.streams.streams import streams_of
from foundation_lab.recording.dataframes import with_facts_of
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.texts.redaction import shown_errors
from foundation_lab.recording.time_units import has_unknown_unit
from foundation_lab.recording.traces.failures import with_roots_of_messages
from foundation_lab.recording.work.kinds import MESSAGES, Work, work_named

if TYPE_CHECKING:
    from foundation_lab.analytics.run_tables.description import Kind

TABLE_OF_A_RUN: Final = "table"
"""The `About.analysis` of these frames."""

_ERRORS: Final[dict[str, Kind]] = {
    "stream": "text",
    "outcome": "text",
    "error": "text",
    "root error": "text",
    "root service": "text",
    "count": "count",
    "share": "share",
    "first at": "time",
    "last at": "time",
}

_GROUPS: Final = {
    "error_budget": ("objective", "cause"),
    "periods": ("stream", "period", "fault", "start"),
    "errors": ("stream", "outcome", "error", "root_error", "root_service"),
}
"""The columns that tell the rows of a table apart, if the first does not."""

_HEADINGS: Final = {"from": "start", "to": "end"}
"""The headings of reports that other frames of a recording have another name for."""

_TYPES: Final[dict[Kind, Any]] = {"text": pl.String, "count": pl.Int64}


@cache
def table_names() -> tuple[str, ...]:
    """Return the names that `table_named` takes."""
    return tuple(dict.fromkeys(("periods", "errors", "faults", *_entry_types(), "error_budget")))


def expression_of(name: str) -> str:
    """Return how a user gets a table as a frame, such as ``run.retries``."""
    return f"run.{name}" if hasattr(Recording, name) else f"run.frame({name!r})"


def frame_named(recording: Recording, name: str) -> pl.DataFrame:
    """Return a table as a frame that a notebook shows with its units."""
    return frame_of_table(recording, name, table_named(recording, name))


def frame_of_table(recording: Recording, name: str, table: Table) -> pl.DataFrame:
    """Return the same for a table with the columns of the one that has this name."""
    kinds = {_column_name(heading): kind for heading, kind in table.columns}
    schema = {column: _TYPES.get(kind, pl.Float64) for column, kind in kinds.items()}
    cells = [[None if isinstance(cell, Bounded) else cell for cell in row] for row in table.rows]
    rows = pl.DataFrame(cells, schema, orient="row", strict=False)
    notes = [table.note] if table.note else []
    if recording.facts.whole_run is not None:
        period = recording.clock.period(recording.facts.since, recording.facts.until)
        notes.append(f"only work that started in {period} is counted")
    about = About(
        TABLE_OF_A_RUN,
        table.title,
        seconds=[column for column, kind in kinds.items() if kind == "seconds"],
        moments=[column for column, kind in kinds.items() if kind == "time"],
        shares=[column for column, kind in kinds.items() if kind == "share"],
        groups=_GROUPS.get(name, (rows.columns[0],)),
        in_model_time=has_unknown_unit(recording),
        notes=tuple(note.removesuffix(".") for note in notes),
    )
    return described(with_facts_of(recording, rows), about)


def table_named(recording: Recording, name: str) -> Table:
    """Return one of the `table_names`; it has its columns also if it has no rows."""
    if name == "periods":
        return periods_for_frame(recording)
    if name == "errors":
        return _errors(recording)
    if name == "error_budget":
        from foundation_lab.analytics.objectives.slos.budget_table import budget_table  # noqa: PLC0415  (loads the comparisons)

        return budget_table(recording)
    summary = lazy_summary(recording)
    entries = getattr(summary, name)
    if name == "faults":
        return table_of_entries(name, FaultPlan, fault_plans(entries))
    return table_on_clock(name, _entry_types()[name], entries, summary.run)


def _column_name(heading: str) -> str:
    return _HEADINGS.get(heading, re.sub(r"\W+", "_", heading))


def _entry_types() -> dict[str, Any]:
    """Return the fields of `Summary` that are tables, with the type of their rows."""
    return {
        field.name: entry
        for field in msgspec.structs.fields(Summary)
        for entry in get_args(field.type)[:1]
        if hasattr(entry, "about")
    }


def _works(recording: Recording) -> list[tuple[Work, dict[str, str]]]:
    """Return each kind of work that has streams, with the name of the stream of each group."""
    names: dict[str, dict[str, str]] = {}
    for stream in streams_of(recording):
        names.setdefault(stream.kind.name, {})[stream.group] = stream.name
    return [(work_named(recording, kind), of_groups) for kind, of_groups in names.items()]


def _errors(recording: Recording) -> Table:
    rows: list[tuple[Any, ...]] = []
    notes = ["Shares are relative to all finished work in the stream."]
    for work, names in _works(recording):
        if overdue := work.overdue_text:
            notes.append(f"In addition, {overdue} never finished.")
        if work.timings["outcome"].eq_missing("ok").all():
            continue
        ended = recording.work(work.kind.name)
        if work.kind == MESSAGES and not recording.facts.files:
            ended = with_roots_of_messages(recording, ended)
        elif "root_error" not in ended.columns:  # other work has no calls within it
            ended = ended.with_columns(root_error="error", root_service="service")
        failed = ended.with_columns(
            *(shown_errors(ended[name], recording.facts) for name in ("error", "root_error")),
            stream=work.groups_of(ended).replace_strict(names),
        ).with_columns(total=pl.len().over("stream"))
        rows += (
            failed.filter(pl.col("outcome") != "ok")
            .group_by(
                "stream", "outcome", "error", "root_error", "root_service", maintain_order=True
            )
            .agg(
                count=pl.len(),
                share=pl.len() / pl.first("total"),
                first=pl.min("time"),
                last=pl.max("time"),
            )
            .sort("count", descending=True, maintain_order=True)
            .rows()
        )
    notes.append(
        "Failed calls that did not fail their request (after a retry, for example) appear only in "
        "run.calls."
    )
    columns = tuple(Column(*column) for column in _ERRORS.items())
    return Table("errors", "Failures by origin", columns, tuple(rows), " ".join(notes))

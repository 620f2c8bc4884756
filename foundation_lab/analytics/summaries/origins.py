"""The failed work of each stream, by where the failure began."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

import polars as pl

from foundation_lab.analytics.streams.streams import streams_of
from foundation_lab.analytics.summaries.failures import on_unfinished_failures
from foundation_lab.documents.table import Table
from foundation_lab.recording.frames.time_units import formatter_of
from foundation_lab.recording.missing_data.unknown_outcomes import have_failed
from foundation_lab.recording.texts.redaction import shown_errors
from foundation_lab.recording.traces.failure_origins.failures import with_roots_of_messages
from foundation_lab.recording.work.kinds import MESSAGES, Work, work_named
from foundation_lab.units.values import COUNT, SHARE, TEXT, TIME

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events

_BY_ORIGIN: Final = {
    **dict.fromkeys(("stream", "outcome", "error", "root error", "root service"), TEXT),
    "count": COUNT,
    "share": SHARE,
    "first at": TIME,
    "last at": TIME,
}


def failures_by_origin(recording: Events) -> Table:
    """Return the failed work of each stream, by the error that it traces back to."""
    rows: list[tuple[Any, ...]] = []
    notes = ["Shares are relative to all finished work in the stream."]
    for work, names in _works(recording):
        if unfinished := on_unfinished_failures(recording, work.kind):
            notes += unfinished
        elif overdue := work.overdue_text:
            notes.append(f"In addition, {overdue} never finished.")
        if not have_failed(work.timings).any():
            continue
        ended = recording._ended_work(work)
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
    return Table.of(_BY_ORIGIN, rows, write=formatter_of(recording), notes=notes)


def _works(recording: Events) -> list[tuple[Work, dict[str, str]]]:
    """Return each kind of work that has streams, with the name of the stream of each group."""
    names: dict[str, dict[str, str]] = {}
    for stream in streams_of(recording):
        names.setdefault(stream.kind.name, {})[stream.group] = stream.name
    return [(work_named(recording, kind), of_groups) for kind, of_groups in names.items()]

"""Flags the spans that seem to have lost their parent on the way to another thread.

A plain thread does not inherit context variables. Its spans then look like separate requests, and
the wait for them looks like the caller's self time. No parent is inferred: the user is told how to
pass it on.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import polars as pl

from foundation_lab.analytics.toolkit import Note, code
from foundation_lab.recording.cache.remembered import once_per_recording
from foundation_lab.recording.work.declared.span_table import span_table
from foundation_lab.units.formatting import first_few

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events


def on_lost_parents(run: Events, name: str, slowest: pl.DataFrame) -> dict[str, str]:
    """Return a caveat, keyed by `name`, if spans in other threads seem to be its children.

    Each of them must run during a span of `name`, and each of its `slowest` spans must contain one.
    The first condition alone would also hold for any short background job in a busy server.
    """
    spans, threads = _parentless(run)
    if name not in spans or slowest.is_empty():
        return {}
    lost = [
        other
        for other, rows in spans.items()
        if threads[other].isdisjoint(threads[name])
        and _each_contains_one(slowest, rows)
        and _are_all_within(rows, spans[name])
    ]
    caveat = Note(
        f"{first_few(map(code, lost), 3)} spans have no parent but always run during {code(name)}, "
        "in other threads, so any wait for them counts as the caller's own latency",
        "to link them, use `pool.submit(contextvars.copy_context().run, function)`",
    )
    return {name: caveat} if lost else {}


@once_per_recording
def _parentless(run: Events) -> tuple[dict[str, pl.DataFrame], dict[str, set[str]]]:
    """Return the finished spans without a parent, and their threads, by name."""
    rows = span_table(run).filter(pl.col("parent").is_null()).drop_nulls("time")
    spans = {part["name"][0]: part for part in rows.partition_by("name")}
    return spans, {name: set(part["thread"].unique()) for name, part in spans.items()}


def _each_contains_one(outer: pl.DataFrame, inner: pl.DataFrame) -> bool:
    following = inner["start"].to_numpy().searchsorted(outer["start"].to_numpy())
    earliest_ends = inner["time"].cum_min(reverse=True)
    return bool(following.max() < len(inner) and (earliest_ends[following] <= outer["time"]).all())


def _are_all_within(inner: pl.DataFrame, outer: pl.DataFrame) -> bool:
    preceding = outer["start"].to_numpy().searchsorted(inner["start"].to_numpy(), "right") - 1
    latest_ends = outer["time"].cum_max()
    return bool(preceding.min() >= 0 and (latest_ends[preceding] >= inner["time"]).all())

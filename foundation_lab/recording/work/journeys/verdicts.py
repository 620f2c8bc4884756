"""Propagates the verdicts on unfinished requests, messages and sessions to their journeys."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.recording.storage.columnwise import conformed
from foundation_lab.recording.work.journeys import parts

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.recording.work.kinds import Work

_PARTS: Final = {
    "requests": parts.requests,
    "messages": parts.messages,
    "sessions": parts.sessions,
}

_VERDICTS: Final = {"is_overdue": pl.Boolean, "is_too_long": pl.Boolean, "end": pl.Float64}


def judged(unfinished: pl.DataFrame, of_parts: Sequence[Work]) -> pl.DataFrame:
    """Add the columns `is_overdue`, `is_too_long` and `end` to the in-flight journeys.

    A journey is stuck, or too long, if any of its parts is. Otherwise, `end` is the time in the
    drain phase at which its last late part succeeded, if it has one.
    """
    of_kinds = [
        _verdicts(work)
        for work in of_parts
        if work.kind.name in _PARTS and any(map(len, (work.overdue, work.too_long, work.late)))
    ]
    if not of_kinds:
        return unfinished.hstack(
            conformed(unfinished, _VERDICTS, is_overdue=False, is_too_long=False)
        )
    worst = pl.concat(of_kinds).group_by("origin").agg(pl.col(*_VERDICTS).max())
    is_overdue = pl.col("is_overdue").fill_null(value=False)
    is_too_long = pl.col("is_too_long").fill_null(value=False) & ~is_overdue
    return unfinished.join(worst, on="origin", how="left", maintain_order="left").with_columns(
        is_overdue=is_overdue,
        is_too_long=is_too_long,
        end=pl.when(~is_overdue, ~is_too_long).then("end"),
    )


def _verdicts(work: Work) -> pl.DataFrame:
    """Return the verdicts on the in-flight parts of one kind, matched by group and start time."""
    overdue = pl.DataFrame([work.groups_of(work.overdue), work.overdue["start"]])
    verdicts = pl.concat(
        [
            pl.DataFrame(schema={"group": pl.String, "start": pl.Float64} | _VERDICTS),
            overdue.with_columns(is_overdue=True),
            work.too_long.select("group", "start", is_too_long=True),
            work.late.select("group", "start", end=pl.col("start") + pl.col("duration")),
        ],
        how="diagonal",
    )
    still_open = _PARTS[work.kind.name](work.recording).filter(pl.col("sequence").is_null())
    # Parts that started together are interchangeable, so any of them can take the verdict.
    keys, tie = ["group", "start", "tie"], pl.int_range(pl.len()).over("group", "start")
    return (
        still_open.select("origin", "start", group="name")
        .with_columns(tie=tie)
        .join(verdicts.with_columns(tie=tie), on=keys)
        .select("origin", *_VERDICTS)
    )

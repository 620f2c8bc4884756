"""Finished work of which nobody knows whether it failed, as in a log without statuses.

Its `outcome` is null in every frame. It is not a known failure, so its latency counts, but it
gives the error rate bounds. Without any known outcome, there is no error rate. The import of a log
without statuses stores ``ok``, as every version has, and notes that in `Facts.unknown_outcomes`;
frames replace the placeholder as they read it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

import polars as pl

from foundation_lab.recording.frames import dataframes
from foundation_lab.recording.manifest.schema import EMPTY_OUTCOMES

if TYPE_CHECKING:
    from foundation_lab.recording.manifest.schema import Facts

_OUTCOME: Final = pl.col("outcome").cast(pl.String)

HAS_FAILED: Final = (_OUTCOME != "ok").fill_null(value=False)
"""Whether finished work is known to have failed. The latency of all the rest counts."""

WITHOUT_PLACEHOLDER: Final = pl.when(_OUTCOME != "ok").then(_OUTCOME)

OLD_MARK: Final = "is_outcome_known"
"""The column by which the frames and exports of version 0.11.0 marked their placeholders."""


def have_failed(rows: pl.DataFrame) -> pl.Series:
    """Return `HAS_FAILED` for some rows."""
    return (rows["outcome"].cast(pl.String) != "ok").fill_null(value=False)


def has_placeholders(facts: Facts) -> bool:
    """Return whether an import has stored ``ok`` for unknown outcomes."""
    return any(not note.endswith(EMPTY_OUTCOMES) for note in facts.unknown_outcomes)


def without_old_mark(frame: Any, rows: pl.DataFrame) -> pl.DataFrame:
    """Return the `rows` of a frame from version 0.11.0 as they are today, and others unchanged."""
    source = dataframes.source_of(frame)
    is_marked = OLD_MARK in rows.columns or (source is not None and source.lacks_outcomes)
    if not is_marked or "outcome" not in rows.columns:
        return rows
    return rows.with_columns(WITHOUT_PLACEHOLDER).drop(OLD_MARK, strict=False)


def are_unsure(rows: pl.DataFrame) -> pl.Series:
    """Return which rows are finished work of unknown outcome.

    Unfinished work has no outcome either, but then also no duration.

    >>> rows = pl.DataFrame({"outcome": ["ok", None, None], "duration": [0.1, 0.2, None]})
    >>> are_unsure(rows).to_list()
    [False, True, False]
    """
    if "outcome" not in rows.columns:
        return pl.zeros(len(rows), pl.Boolean, eager=True)
    if "duration" not in rows.columns or not rows["duration"].count():
        return rows["outcome"].is_null() & (not dataframes.has_followed_work(rows))
    return rows["outcome"].is_null() & rows["duration"].is_not_null()


def lacks_outcomes(rows: pl.DataFrame) -> bool:
    """Return whether rows have finished work, but not one known outcome."""
    return are_unsure(rows).any() and not rows["outcome"].count()

"""Looks up a few events of a recording. Decoding all of them takes 110 bytes per event."""

from __future__ import annotations

from typing import TYPE_CHECKING

import polars as pl

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.recording.events import Events


def events_with_ids(recording: Events, correlation_ids: pl.Series) -> pl.DataFrame:
    """Return the rows of `Recording.events` with these ids, without loading the others."""
    if (rows := recording._in_memory) is not None:
        return rows.events_of(correlation_ids)
    is_wanted = pl.col("correlation_id").is_in(correlation_ids.implode())
    return recording.lazy().filter(is_wanted).collect()


def columns_at(recording: Events, sequences: pl.Series, columns: Sequence[str]) -> pl.DataFrame:
    """Return `sequence` and other columns of some events, once each and in ascending order."""
    columns = ["sequence", *columns]
    if (rows := recording._in_memory) is not None:
        known = sequences.filter((sequences >= 0) & (sequences < len(recording)))
        return rows.spine(columns, known.sort().unique().to_numpy())
    is_wanted = pl.col("sequence").is_in(sequences.implode())
    return recording.lazy().filter(is_wanted).select(columns).collect()

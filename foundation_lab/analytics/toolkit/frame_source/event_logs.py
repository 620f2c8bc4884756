"""Refuses to split an event log into one-value series, and names doubtful groupings."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

import polars as pl

from foundation_lab._interface.literals import literal
from foundation_lab.analytics.series.frame_series import FEWEST_VALUES
from foundation_lab.prose import Note, code
from foundation_lab.tables.headings import words
from foundation_lab.units.formatting import joined

_MOST_SHORT_SERIES: Final = 50
"""Up to this many groups still make a readable table, however few values each has."""


TO_DURATIONS: Final = (
    "If this is an event log, pivot it to one row for each entity, with the columns `start` and "
    '`end`, and pass kind="requests".'
)


def require_long_series(rows: pl.DataFrame, keys: Sequence[str]) -> None:
    """Raise `ValueError` if the text columns split a dataframe into many tiny series."""
    groups = rows.select(keys).n_unique() if keys else 1
    are_snapshots = rows["time"].n_unique() < FEWEST_VALUES  # no series could be any longer
    if not are_snapshots and groups > max(_MOST_SHORT_SERIES, len(rows) / FEWEST_VALUES):
        coarsest = min(keys, key=lambda name: rows[name].n_unique())
        raise ValueError(
            f"Grouping by {joined([*map(repr, keys)])} splits these {len(rows):,} rows into "
            f"{groups:,} series, which are too short to analyse. Specify the grouping explicitly, "
            f"such as by={literal(coarsest)}"
        )


def cautions_on_keys(rows: pl.DataFrame, keys: Sequence[str]) -> list[str]:
    """Name the inferred keys if they may be identifiers rather than the subjects of series."""
    groups = rows.select(keys).n_unique() if keys else 1
    # Each `sensor_id` has a row at most times, whereas a `user_id` appears only now and then.
    has_ids = any(words(key)[-1:] in (["id"], ["uuid"]) for key in keys)
    is_sparse = has_ids and "time" in rows and 2 * len(rows) < groups * rows["time"].n_unique()
    if groups <= _MOST_SHORT_SERIES and not is_sparse:
        return []
    statement = f"the rows were split into {groups:,} series by {joined([*map(code, keys)])}"
    return [Note(statement, "choose the grouping with `by=`, or drop the columns that are ids")]

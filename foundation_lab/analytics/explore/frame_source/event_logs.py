"""Refuses to split an event log into one-value series, and shows how to get durations from it."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

import polars as pl

from foundation_lab._interface.literals import literal
from foundation_lab.analytics.explore.user_call import UserCall
from foundation_lab.analytics.named_series.frame_series import FEWEST_VALUES
from foundation_lab.prose import Note, code
from foundation_lab.tables.headings import words
from foundation_lab.tables.roles.columns import find
from foundation_lab.units.formatting import joined

_MOST_SHORT_SERIES: Final = 50
"""Up to this many groups still make a readable table, however few values each has."""

_EVENTS: Final = (
    "event", "event_name", "activity", "concept:name", "action", "step", "stage", "state", "phase",
    "event_type",
)  # fmt: skip
_RUNS: Final = ("run", "run_number", "run_id", "replication", "rep", "seed")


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


def duration_recipe(rows: pl.DataFrame, time: str, call: UserCall) -> str | None:
    """Return pandas code for each entity's duration, if the rows are the events of entities."""
    run = find(rows.columns, _RUNS)
    counts = {
        column.name: column.n_unique()
        for column in rows.drop(time)
        if column.dtype in (pl.String, pl.Categorical) or "id" in words(column.name)
        if column.name != run and not column.null_count() and 1 < column.n_unique() < len(rows)
    }
    named = find(list(counts), _EVENTS)
    entity = max((name for name in counts if name != named), key=counts.__getitem__, default=None)
    others = [name for name in counts if name != entity]
    if entity is None or not others:
        return None
    # An entity has each event about once, so the pair nearly identifies a row.
    event = named or max(others, key=lambda name: rows.select(entity, name).n_unique())
    keys = [*filter(None, [run]), entity]
    ends = (
        rows.sort(time, maintain_order=True)
        .group_by(keys)
        .agg(__first=pl.first(event), __last=pl.last(event))
    )
    first, last = (ends[name].mode().sort()[0] for name in ("__first", "__last"))
    if first == last:
        return None
    frame = call.frame_variable + ".to_pandas()" * (not call.is_pandas)
    by = literal([*keys, event])
    return (
        f"    times = {frame}.groupby({by})[{literal(time)}].first().unstack()\n"
        f'    spans = times[{literal([first, last])}].set_axis(["start", "end"], axis=1)\n'
        f'    lab.{call.analysis}(spans, kind="requests")'
    )

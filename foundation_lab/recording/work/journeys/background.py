"""Finds background calls, which a journey makes without waiting for them.

A call that outlives its caller runs in the background. However, if the caller timed out or was
cancelled, as in a hedge, the call was abandoned and does not extend the journey.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import numpy as np
import polars as pl

from foundation_lab.recording.calls.roles import call_parts, has_role
from foundation_lab.recording.calls.table import calls_of, compact_calls
from foundation_lab.recording.event_causes.origins import origins_of, sequences
from foundation_lab.recording.event_causes.parents import causes_of, nearest_causes
from foundation_lab.recording.excerpt import of_events, sequences_in_whole
from foundation_lab.recording.storage.columnwise import empty
from foundation_lab.recording.traces.trees import NO_ROW, Trees, find_parents
from foundation_lab.recording.work.journeys import parts
from foundation_lab.telemetry.events import cache

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events
    from foundation_lab.recording.storage.row_numbers import Numbers


def background_calls(recording: Events, awaited: pl.DataFrame) -> pl.DataFrame:
    """Return the outermost background calls, as parts, for the journeys that they extend.

    Args:
        recording: A simulated run.
        awaited: The other parts of the run's journeys.
    """
    origins = _with_later_calls(recording, awaited)
    if not len(origins):  # the usual case, which needs no call trees
        return empty(parts.SCHEMA)
    calls = calls_in(recording, origins)
    found = calls.filter(_is_detached(recording, calls, find_parents(calls)))
    return found.with_columns(name="service", opened="sequence").select(*parts.SCHEMA)


def may_have_background_calls(recording: Events) -> bool:
    """Return False if no call outlives its caller, without building the calls.

    That takes a second process, so the chain of causes must branch after some event of a call.
    """
    causes = causes_of(recording)
    branches = np.flatnonzero(np.bincount(causes[causes != NO_ROW]) > 1)
    nearest = nearest_causes(recording, pl.Series(sequences(recording, *call_parts(recording))))
    return bool((nearest[branches] != NO_ROW).any())


def served_calls(recording: Events) -> pl.DataFrame:
    """Return the successful calls of journeys that did work, rather than pass it on.

    The columns are `origin`, `name`, `is_background` (also for calls within a background call) and
    `is_hit`, for a cache that answered by itself.
    """
    calls = compact_calls(recording, keep=False)
    parents = find_parents(calls)
    is_leaf = pl.lit(pl.Series(~np.isin(np.arange(len(calls)), parents)))
    rows = calls.with_columns(
        is_background=_with_descendants(_is_detached(recording, calls, parents), parents),
        is_hit=is_leaf & (pl.col("kind").cast(pl.String) == cache.CALLS.name),
    )
    does_work = has_role("server", recording) | (is_leaf & has_role("task", recording))
    served = (
        rows.lazy()
        .filter(does_work | pl.col("is_hit"), outcome="ok")
        .select(
            "sequence", pl.col("service").cast(pl.String).alias("name"), "is_background", "is_hit"
        )
    )
    return parts.with_origins(recording, served.collect(), "sequence")


def calls_in(recording: Events, origins: Numbers) -> pl.DataFrame:
    """Return the rows of `Recording.calls` in the given journeys, with an `origin` column."""
    is_wanted = np.zeros(len(recording) + 1, bool)
    is_wanted[origins] = True
    events = np.flatnonzero(is_wanted[origins_of(recording).of_events])
    if (calls := recording._calls) is not None:
        calls = calls.filter(pl.col("sequence").is_in(pl.Series(events).implode()))
    else:
        part = of_events(recording, events)
        calls, numbers = calls_of(part), sequences_in_whole(part)
        calls = calls.with_columns(
            numbers.gather(calls[name]).alias(name) for name in ("sequence", "parent")
        )
    return parts.with_origins(recording, calls, "sequence")


def _is_detached(recording: Events, calls: pl.DataFrame, parents: Numbers) -> Numbers:
    """Return which calls outlive their caller, although it did not give up on them."""
    sequence = calls["sequence"].to_numpy()
    gave_up = calls["outcome"].is_in(["timeout", "cancelled"]).to_numpy()
    outlives_caller = (parents != NO_ROW) & (sequence > sequence[parents])
    is_abandoned = _with_descendants(outlives_caller & gave_up[parents], parents)
    of_message = has_role("queue", recording) | has_role("consumer", recording)
    is_of_message = calls.select(of_message).to_series().to_numpy()
    return np.asarray(outlives_caller & ~is_abandoned & ~is_of_message)


def _with_descendants(is_marked: Numbers, parents: Numbers) -> Numbers:
    is_marked = is_marked.copy()
    for level in Trees(parents).levels[1:] if is_marked.any() else ():
        is_marked[level] |= is_marked[parents[level]]
    return is_marked


def _with_later_calls(recording: Events, awaited: pl.DataFrame) -> Numbers:
    """Return the origins of the journeys in which a call ended after all other parts."""
    never = len(recording)
    last_events = np.full(never + 1, never)
    origins = awaited["origin"].to_numpy()
    last_events[origins] = 0
    np.maximum.at(last_events, origins, awaited["sequence"].fill_null(never).to_numpy())
    ends = (name for name, part in call_parts(recording).items() if part.completes)
    calls = sequences(recording, *ends)
    of_calls = origins_of(recording).of_events[calls]
    return np.unique(of_calls[calls > last_events[of_calls]])

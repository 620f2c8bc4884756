"""Finds background calls, which a journey makes without waiting for them.

A call that outlives its caller runs in the background. However, if the caller timed out or was
cancelled, as in a hedge, the call was abandoned and does not extend the journey.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import numpy as np
import polars as pl

from foundation_lab.recording.call_roles import call_parts, has_role
from foundation_lab.recording.calls import calls_of
from foundation_lab.recording.excerpt import of_events, sequences_in_whole
from foundation_lab.recording.storage.columnwise import empty
from foundation_lab.recording.traces.trees import NO_ROW, Trees, find_parents
from foundation_lab.recording.work.journeys import parts
from foundation_lab.recording.work.journeys.origins import origins_of, sequences

if TYPE_CHECKING:
    from foundation_lab.recording.recording import Recording
    from foundation_lab.recording.storage.row_numbers import Numbers


def background_calls(recording: Recording, awaited: pl.DataFrame) -> pl.DataFrame:
    """Return the outermost background calls, as parts, for the journeys that they extend.

    Args:
        recording: A simulated run.
        awaited: The other parts of the run's journeys.
    """
    origins = _with_later_calls(recording, awaited)
    if not len(origins):  # the usual case, which needs no call trees
        return empty(parts.SCHEMA)
    calls = calls_in(recording, origins)
    parents = find_parents(calls)
    sequence = calls["sequence"].to_numpy()
    gave_up = calls["outcome"].is_in(["timeout", "cancelled"]).to_numpy()
    outlives_caller = (parents != NO_ROW) & (sequence > sequence[parents])
    is_abandoned = outlives_caller & gave_up[parents]
    for level in Trees(parents).levels[1:]:
        is_abandoned[level] |= is_abandoned[parents[level]]
    is_of_message = has_role("queue", recording) | has_role("consumer", recording)
    found = calls.filter(outlives_caller & ~is_abandoned, ~is_of_message)
    return found.with_columns(name="service", opened="sequence").select(*parts.SCHEMA)


def calls_in(recording: Recording, origins: Numbers) -> pl.DataFrame:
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


def _with_later_calls(recording: Recording, awaited: pl.DataFrame) -> Numbers:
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

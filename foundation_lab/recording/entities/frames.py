"""The outcomes of processes, items and journeys, and the columns that their rows share."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import numpy as np
import polars as pl

from foundation_lab.recording.entities.tables import once_per_recording
from foundation_lab.telemetry.events import simpy

if TYPE_CHECKING:
    from foundation_lab.recording.entities.arrays import Array
    from foundation_lab.recording.recording import Recording

OK, BALKED, WITHDRAWN, REMOVED, PREEMPTED, ERROR = range(6)
"""The ways in which work can end. If several parts of a journey fail, the highest code wins."""

_OUTCOMES: Final = ["ok", "rejected", "cancelled", "cancelled", "cancelled", "error", None]
_ERRORS: Final = [None, "balked", "withdrawn", "removed", "preempted", "exception", None]


def record_again(what: str) -> ValueError:
    """Return the error for information that a recording from an older version lacks."""
    return ValueError(
        f"Cannot compute {what}, because this recording lacks the links between processes and "
        "items. Record the model again with lab.record()."
    )


def texts(name: str, known: list[str] | list[str | None], positions: Array) -> pl.Series:
    """Return a string column of the `known` values at `positions`."""
    return pl.Series(name, known, pl.String).gather(positions)


def after_warm_up(recording: Recording, starts: Array) -> Array:
    """Return whether each start time is finite and at or after the end of the warm-up."""
    return (starts >= (recording.facts.warm_up or -np.inf)) & (starts < np.inf)


def finite(name: str, values: Array) -> pl.Series:
    """Return a column in which infinite times, which mean "not yet", are null."""
    return pl.Series(name, np.where(np.isfinite(values), values, np.nan), nan_to_null=True)


def core_columns(
    recording: Recording, start: Array, end: Array, ending: Array, sequence: Array | None = None
) -> list[pl.Series]:
    """Return the columns common to all work. An infinite end marks work that is in flight.

    Args:
        recording: The recording.
        start: The start time of each row.
        end: The end time of each row.
        ending: The outcome code, such as `OK`.
        sequence: The event that ended each row. Defaults to the last event at or before its end.
    """
    is_open = np.isinf(end)
    if sequence is None:
        times, sequences = _events_of(recording)
        sequence = sequences[times.searchsorted(end, "right") - 1]
    ending = np.where(is_open, len(_OUTCOMES) - 1, ending)
    return [
        finite("sequence", np.where(is_open, np.inf, sequence)).cast(pl.Int64),
        pl.Series("start", start),
        finite("time", end),
        finite("duration", end - start),
        texts("outcome", _OUTCOMES, ending),
        texts("error", _ERRORS, ending),
    ]


@once_per_recording
def _events_of(recording: Recording) -> tuple[Array, Array]:
    """Return the times and sequence numbers of the model's events, in sequence order."""
    kinds = (simpy.ResourceChanged, simpy.ProcessChanged)
    events = pl.concat([recording.frame(kind, ["sequence", "time"]) for kind in kinds])
    order = np.argsort(events["sequence"].to_numpy(), kind="stable")
    return events["time"].to_numpy()[order], events["sequence"].to_numpy()[order]

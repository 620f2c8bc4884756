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
"""How work ends. If several parts of a journey fail, the largest number counts."""

_OUTCOMES: Final = ["ok", "rejected", "cancelled", "cancelled", "cancelled", "error", None]
_ERRORS: Final = [None, "balked", "withdrawn", "removed", "preempted", "exception", None]


def record_again(what: str) -> ValueError:
    """Return the error for something that a recording of an earlier version cannot tell."""
    return ValueError(
        f"this recording does not state how its processes and items are related, so {what} are "
        "unknown; record the model again with lab.record()"
    )


def texts(name: str, known: list[str] | list[str | None], positions: Array) -> pl.Series:
    """Return a column with the texts at some positions."""
    return pl.Series(name, known, pl.String).gather(positions)


def after_warm_up(recording: Recording, starts: Array) -> Array:
    """Return whether work that began at these times counts."""
    return (starts >= (recording.facts.warm_up or -np.inf)) & (starts < np.inf)


def finite(name: str, values: Array) -> pl.Series:
    """Return a column that is null where a time has not come."""
    return pl.Series(name, np.where(np.isfinite(values), values, np.nan), nan_to_null=True)


def core_columns(
    recording: Recording, start: Array, end: Array, ending: Array, sequence: Array | None = None
) -> list[pl.Series]:
    """Return the columns that all work has; it is open if its end is infinite.

    Args:
        recording: The recording.
        start: The start of each row.
        end: Its end.
        ending: How it ended, such as `OK`.
        sequence: The event that ended it; by default the last one until its end.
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
    """Return the times and the sequence numbers of the events of the model, in their order."""
    kinds = (simpy.ResourceChanged, simpy.ProcessChanged)
    events = pl.concat([recording.frame(kind, ["sequence", "time"]) for kind in kinds])
    order = np.argsort(events["sequence"].to_numpy(), kind="stable")
    return events["time"].to_numpy()[order], events["sequence"].to_numpy()[order]

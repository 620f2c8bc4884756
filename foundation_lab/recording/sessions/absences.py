"""When agents were unable to answer."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.telemetry import events

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events

ABSENT: Final = ("failed", "stopped", "paused", "suspended", "unregistered")
"""The states in which an agent does not answer."""


def absences(recording: Events) -> pl.DataFrame:
    """Return the periods in which agents were in a state of `ABSENT`.

    Returns:
        `agent`, `state`, `reason`, the `sequence` of the change, `start`, and `end`, which is null
        if the state lasts to the end of the recording.
    """
    changes = recording.frame(events.agent.StateChange)
    periods = changes.select(
        "reason",
        "sequence",
        agent="agent_id",
        state="to",
        start="time",
        end=pl.col("time").shift(-1).over("agent_id"),
    )
    return periods.filter(pl.col("state").is_in(ABSENT))

"""Gives journeys to the sessions that agents start on their own, outside any request.

Their events have no correlation id, so they are no part of `Recording.work("journeys")`. A
breakdown instead uses a view of the run, in which each such session is the origin of its messages
and of whatever it causes until it ends.
"""

from __future__ import annotations

from copy import copy
from typing import TYPE_CHECKING, Final

import numpy as np
import polars as pl

from foundation_lab.recording.event_causes.origins import (
    NO_EVENT,
    Origins,
    give_origins,
    origins_of,
    sequences,
)
from foundation_lab.recording.sessions.table import timeline_of
from foundation_lab.recording.storage.row_numbers import ends_of_chains
from foundation_lab.telemetry.events import coordination

if TYPE_CHECKING:
    from foundation_lab.recording.events import AnyRun

_OF_SESSIONS: Final = (
    coordination.MessageSent,
    coordination.MessageReceived,
    coordination.MessageHandled,
    coordination.MessageDropped,
    coordination.PeerCompleted,
    coordination.PeerFailed,
)


def with_peer_journeys(run: AnyRun) -> AnyRun | None:
    """Return that view, unless the run has no such session."""
    openings = sequences(run, coordination.PeerStarted)
    if not len(openings := openings[origins_of(run).of_events[openings] == NO_EVENT]):
        return None
    view = copy(run)
    origins = Origins(view)
    sessions = timeline_of(run).filter(pl.col("opened").is_in(openings.tolist()))
    named = pl.concat(run.frame(event, ["sequence", "session_id"]) for event in _OF_SESSIONS)
    own = named.join(sessions["session_id", "opened"], on="session_id")

    # Follow each event's causes back to one that names its session, and from there to the opening.
    links = origins.causes.copy()
    links[own["sequence"].to_numpy()] = own["opened"].to_numpy()
    links[openings] = openings
    roots = ends_of_chains(links)

    # A leader's heartbeats all stem from its election, but are no part of it.
    ends = np.full(len(links), NO_EVENT)
    ends[sessions["opened"].to_numpy()] = sessions["sequence"].fill_null(len(links)).to_numpy()
    is_within = np.arange(len(links)) <= ends[roots]
    is_within[own["sequence"].to_numpy()] = True
    is_taken = is_within & (origins.of_events == NO_EVENT)
    origins.of_events = np.where(is_taken, roots, origins.of_events)
    give_origins(view, origins)
    return view

"""Decides which calls of services belong to a stream.

A backend serves `small` in 1 s and `big` in 6 s. When `big` floods their queue, the mean self time
of all its calls rises, just as `small` begins to wait. Yet it serves `small` as fast as ever, so
only the calls of `small` may explain that stream.

Calls are matched through the *origin* of their journey. A request has those that began before it
ended, a message those that follow from its deliveries, and a journey has all.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final

import numpy as np
import polars as pl

from foundation_lab.analytics.streams.streams import streams_of
from foundation_lab.recording.event_causes.origins import origins_of
from foundation_lab.recording.work.kinds import JOURNEYS, MESSAGES, REQUESTS, has_clients
from foundation_lab.stream_metrics.items import ROUNDING
from foundation_lab.telemetry.events import queue, request

if TYPE_CHECKING:
    from collections.abc import Mapping

    from foundation_lab.analytics.series.service_series import CallFilter
    from foundation_lab.analytics.stats.floats import Numbers
    from foundation_lab.analytics.toolkit import Subject
    from foundation_lab.recording.events import Events

_ID: Final = "correlation_id"


def filters_for(run: Events, subjects: Mapping[str, Subject]) -> dict[str, CallFilter]:
    """Return a filter for each subject whose calls can be told apart from other calls."""
    every = streams_of(run)
    if len(every) == 1 and [one.label.key for one in subjects.values()] == [(every[0].name,)]:
        return {}  # all calls are its own
    by_noun = {REQUESTS.noun: _of_requests}
    if not run.facts.files:
        by_noun[MESSAGES.noun] = _of_messages
    if has_clients(run):
        by_noun[JOURNEYS.noun] = _of_journeys
    return {
        name: partial(by_noun[one.label.noun], run, one)
        for name, one in subjects.items()
        if one.label.noun in by_noun
    }


def _of_requests(run: Events, subject: Subject, calls: pl.DataFrame) -> Numbers:
    origins, ended = origins_of(run).of_events, subject.load_rows()
    last_events, ends = np.full(len(origins), -1), np.full(len(origins), -np.inf)
    finished = origins[ended["sequence"].to_numpy()]
    np.maximum.at(last_events, finished, ended["sequence"].to_numpy())
    np.maximum.at(ends, finished, ended["time"].to_numpy())
    if has_clients(run) and len(unfinished := _unfinished(subject, _ID)):
        ends[_origins(run, unfinished)] = np.inf
    last_events[-1], ends[-1] = -1, -np.inf  # events without an origin have nothing in common

    sequences, starts = calls["sequence"].to_numpy(), calls["time"].to_numpy()
    own = origins[sequences]
    # A call that is refused at once ends its request in the same instant, so the order decides.
    return np.asarray((sequences <= last_events[own]) | (starts < ends[own] - ROUNDING))


def _of_messages(run: Events, subject: Subject, calls: pl.DataFrame) -> Numbers:
    ids = pl.concat([subject.load_rows()["message_id"], _unfinished(subject, "message_id")])
    deliveries = run.frame(queue.Delivered, ["sequence", "message_id"])
    own = deliveries.filter(pl.col("message_id").cast(pl.String).is_in(ids.implode()))
    return np.isin(origins_of(run).anchors_before(calls["sequence"].to_numpy()), own["sequence"])


def _of_journeys(run: Events, subject: Subject, calls: pl.DataFrame) -> Numbers:
    ids = pl.concat([subject.load_rows()[_ID], _unfinished(subject, _ID)])
    return np.isin(origins_of(run).of_events[calls["sequence"].to_numpy()], _origins(run, ids))


def _unfinished(subject: Subject, column: str) -> pl.Series:
    """Return a column of the unfinished work, whose earlier calls may show why it is stuck."""
    if (stream := subject.stream) is None:
        return pl.Series(column, dtype=pl.String)
    rows = stream.work.unfinished
    if stream.is_pooled:
        return rows[column]
    return rows[column].filter(stream.work.groups_of(rows) == stream.group)


def _origins(run: Events, ids: pl.Series) -> Numbers:
    """Return the origins of the requests with some correlation ids."""
    started = run.frame(request.Started, ["sequence", _ID])
    own = started.filter(pl.col(_ID).cast(pl.String).is_in(ids.implode()))
    return np.asarray(origins_of(run).of_events[own["sequence"].to_numpy()])

"""Passes the waits of a custom service's workers on to the jobs that they hold.

A worker belongs to no request, and neither do its waits. In the loop below, however, the time in
the queue of `db` is also a wait of every job in the batch::

    yield from self.work(1, jobs=batch)
    yield from db.request()
    for job in batch:
        job.finish()
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import numpy as np
import polars as pl

from foundation_lab.analytics.utilisation.actors import Actors
from foundation_lab.recording.event_causes.origins import NO_EVENT, origins_of
from foundation_lab.telemetry.resource_facts import CUSTOM_SERVICE, HOLDING

if TYPE_CHECKING:
    from foundation_lab.analytics.utilisation.history import UsageHistory
    from foundation_lab.recording.events import Events


def passed_to_jobs(recording: Events, history: UsageHistory, waits: pl.DataFrame) -> pl.DataFrame:
    """Return a copy of each worker's wait for every job that it held.

    The copy has an `event` of that job, and the name of the custom service in `held_by`.
    """
    if not any(each.kind == CUSTOM_SERVICE for each in history.resources):
        return waits.clear()
    has_no_origin = origins_of(recording).of_events[waits["event"].to_numpy()] == NO_EVENT
    loose = waits.filter(has_no_origin, pl.col("only_in").is_null()).sort("start")
    if loose.is_empty():
        return loose
    actors = Actors(recording)
    loose = (
        loose.with_columns(worker=actors.request_of_event[loose["event"].to_numpy()])
        .filter(pl.col("worker") >= 0)
        .sort("worker", maintain_order=True)
    )
    # The waits during a hold are consecutive rows, from `first` to `last`.
    places = loose.select("worker", "start", place=pl.int_range(pl.len()))
    matched = (
        _holds(history, actors)
        .sort("start")
        .join_asof(
            places.rename({"place": "first"}),
            on="start",
            by="worker",
            strategy="forward",
            check_sortedness=False,
        )
        .sort("end")
        .join_asof(
            places.select("worker", end="start", last="place"),
            on="end",
            by="worker",
            allow_exact_matches=False,
            check_sortedness=False,
        )
        .filter(pl.col("first") <= pl.col("last"))
        .select("event", "held_by", place=pl.int_ranges("first", pl.col("last") + 1))
        .explode("place")
    )
    return loose[matched["place"]].with_columns(matched.drop("place")).drop("worker")


def _holds(history: UsageHistory, actors: Actors) -> pl.DataFrame:
    """Return the times, the worker and the service of each hold, and an `event` of its job."""
    spans = history.spans
    is_of_job = np.array([each.kind == CUSTOM_SERVICE for each in history.resources])
    holds = np.flatnonzero((spans.phase == HOLDING) & is_of_job[spans.resource])
    # A hold has an event of its worker. That of the caller is on the job's first span, a wait.
    first_span = np.maximum.accumulate((spans.phase < HOLDING) * np.arange(len(spans.phase)))
    services = pl.Series([resource.service for resource in history.resources], dtype=pl.String)
    events = spans.event.clip(NO_EVENT, len(actors.recording))
    return pl.DataFrame(
        {
            "start": spans.start[holds],
            "end": spans.end[holds],
            "worker": actors.request_of_event[events[holds]],
            "event": events[first_span[holds]],
            "held_by": services[spans.resource[holds]],
        }
    )

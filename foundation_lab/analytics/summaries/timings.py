"""The durations in the events of each service."""

from __future__ import annotations

from typing import TYPE_CHECKING, ClassVar

import msgspec
import polars as pl

from foundation_lab.analytics.results.description import Description
from foundation_lab.analytics.streams.latency import Latency, latencies, percentile_columns
from foundation_lab.recording.cache.remembered import once_per_run
from foundation_lab.recording.calls.table import finished_requests, imported_calls
from foundation_lab.recording.counts_over_time import with_service
from foundation_lab.recording.work.custom_events import outcomes_by_word
from foundation_lab.telemetry import events

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events

WITH_OWN_TABLES = (
    "foundation.request.",
    "foundation.fault.",
    "foundation.alert.",
    events.simpy.PREFIX,
)
"""Prefixes of the events whose durations are in other tables."""


class Timing(msgspec.Struct, frozen=True):
    """The durations of the successes in one event of one service, such as a backend's `served`.

    Faults, alerts and the requests of simulated clients have tables of their own. Imported
    requests count for the service that received them, as its `request.finished`.
    """

    about: ClassVar = Description(
        "Durations by service",
        "service, event, count = duration.count, mean = duration.mean, "
        f"{percentile_columns('duration')}, max = duration.max",
        note="Failures are excluded.",
    )

    service: str
    event: str
    duration: Latency


@once_per_run
def timings(recording: Events) -> tuple[Timing, ...]:
    """Return the durations by service and event, read one event at a time to save memory."""
    # An imported request is the span of the service that received it, not that of a client.
    received = events.request.Finished.event_name if recording.facts.files else None
    found = [
        Timing(service, event, duration)
        for event in recording.counts
        if (event == received or not event.startswith(WITH_OWN_TABLES))
        and recording.schema(event).get("duration") == pl.Float64
        for service, duration in latencies(_durations(recording, event), "service").items()
    ]
    return tuple(sorted(found, key=lambda timing: (timing.service, timing.event)))


def _durations(recording: Events, event: str) -> pl.DataFrame:
    """Return the service and the duration of the events that state no failure."""
    schema = recording.schema(event)
    signs = [name for name in ("outcome", "error") if schema.get(name) == pl.String][:1]
    if event == events.request.Finished.event_name and imported_calls(recording):
        rows = finished_requests(recording, ["service", "duration", *signs], by="service")
    else:
        rows = with_service(recording, event, ["duration", *signs])
    if "outcome" in signs:
        meanings = outcomes_by_word(rows["outcome"].drop_nulls().unique().to_list())
        failures = [word for word, meaning in meanings.items() if meaning != "ok"]
        rows = rows.filter(~pl.col("outcome").is_in(failures).fill_null(value=False))
    elif signs:
        rows = rows.filter(pl.col("error").fill_null("") == "")
    return rows.select("service", "duration").drop_nulls()

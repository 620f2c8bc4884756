"""Finds the waits in a queue that more consumers would not shorten, since they were scheduled."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.analytics.metrics.ledger import ROUNDING
from foundation_lab.recording.work.journeys.parts import with_origins
from foundation_lab.telemetry.events import queue

if TYPE_CHECKING:
    from foundation_lab.recording.recording import Recording
    from foundation_lab.telemetry.event import Event

DELAYS: Final[dict[str, type[Event]]] = {
    "redelivery": queue.Redelivered,
    "scheduled": queue.Published,
}
"""The kinds of delay, each with the event that holds a message back for `delay` seconds."""


def with_delays(run: Recording, steps: pl.DataFrame, journeys: pl.DataFrame) -> pl.DataFrame:
    """Add a column for each of the `DELAYS`, with the seconds of each step that it accounts for."""
    for name, event in DELAYS.items():
        steps = steps.with_columns(pl.lit(0.0).alias(name))
        if event.event_name not in run.counts or "origin" not in journeys.columns:
            continue
        delays = run.frame(event, ["sequence", "service_id", "time", "delay"])
        delays = delays.filter(pl.col("delay") > 0)
        if delays.is_empty():
            continue
        delays = with_origins(run, delays, "sequence").select(
            "origin", "delay", stage="service_id", due=pl.col("time") + pl.col("delay")
        )
        # The wait for a consumer is a step of its own, which begins when the message is due. So
        # the end of a step tells its delay from those of the journey's other messages.
        found = (
            steps.with_columns(origin=journeys["origin"][steps["journey"]])
            .with_row_index("step")
            .filter("is_waiting")
            .join(delays, on=["origin", "stage"])
            .filter((pl.col("time") - pl.col("due")).abs() <= 2 * ROUNDING)
            .group_by("step")
            .agg(pl.min_horizontal("delay", pl.col("time") - pl.col("start")).max())
        )
        steps = steps.with_columns(steps[name].scatter(found["step"], found["delay"]))
    return steps

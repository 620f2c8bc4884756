"""The pauses between the attempts of a retry.

Each attempt is a call, but the backoff after it is not. So the caller would seem to be working in
that time, unless whatever measures or draws its own time adds these rows to its calls.

No event marks the end of a backoff. If a deadline cuts it short and the caller then works on, that
work is taken for the rest of the backoff.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import polars as pl

from foundation_lab.recording.calls.table import callers_of
from foundation_lab.telemetry.events import model, retry

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events


def of_retries(recording: Events) -> pl.DataFrame:
    """Return the `event`, `stage`, `start` and end `time` of each backoff of a `Retry`.

    The column `call` has the `sequence` of an attempt beside it.
    """
    attempt = ["service_id", "attempt"]
    failures = recording.frame(retry.AttemptFailure, ["sequence", *attempt]).with_columns(
        call="sequence"
    )
    end = pl.col("time") + pl.col("delay")
    return (
        recording.frame(retry.Backoff, ["sequence", "time", "delay", *attempt])
        .join_asof(failures, on="sequence", by=attempt, check_sortedness=False)
        .select(event="sequence", stage="service_id", start="time", time=end, call="call")
    )


def of_model_calls(recording: Events) -> pl.DataFrame:
    """Return the backoffs of a language model's client, unless they are those of a `Retry`."""
    caller = ["correlation_id", "service_id", "agent_id"]
    columns = ["sequence", "time", "duration", "attempt", *caller]
    calls = recording.frame(model.Call)
    # An import has no column for a field that none of its spans states.
    types = {"attempt": pl.Int64, **dict.fromkeys(caller, pl.String)}
    missing = (pl.lit(None, kind).alias(name) for name, kind in types.items() if name not in calls)
    calls = calls.with_columns(missing).select(columns)
    failures = calls.select("sequence", *caller, attempt=pl.col("attempt") + 1, start="time")
    backoffs = recording.frame(retry.Backoff, ["correlation_id", "time"])
    end = pl.col("time") - pl.col("duration")
    return (
        calls.filter(pl.col("attempt") > 1)
        .join_asof(failures, on="sequence", by=[*caller, "attempt"], check_sortedness=False)
        .join(backoffs.rename({"time": "start"}), ["correlation_id", "start"], "anti")
        .select("correlation_id", "start", event="sequence", stage="service_id", time=end)
    )


def backoffs_within(recording: Events, calls: pl.DataFrame) -> pl.DataFrame:
    """Return the backoffs within some calls as further calls, with negative `sequence` numbers.

    A backoff ends with its `parent` at the latest, since a timeout may cut it short.
    """
    found = []
    if retry.Backoff.event_name in recording.counts:
        attempts = calls.select("parent", call="sequence")
        found.append(of_retries(recording).join(attempts, "call", maintain_order="left"))
    if model.Call.event_name in recording.counts:  # a model's attempts are not among the calls
        rows = of_model_calls(recording).with_columns(sequence="event", opened="event")
        callers = callers_of(recording, rows, recording.calls)
        found.append(rows.join(callers, "sequence", maintain_order="left"))
    if not found:
        return calls.clear()
    end = pl.min_horizontal("time", "parent_end")
    return (
        pl.concat(found, how="diagonal_relaxed")
        .join(calls.select(parent="sequence", parent_end="time"), "parent", maintain_order="left")
        .filter(pl.col("start") < end)
        .select(
            "start",
            "parent",
            kind=pl.lit("retry"),
            sequence=-pl.col("event"),
            time=end,
            duration=end - pl.col("start"),
            service="stage",
        )
    )

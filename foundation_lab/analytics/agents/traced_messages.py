"""The calls between the agents, tools and models of imported traces, as messages."""

from __future__ import annotations

from collections import defaultdict
from typing import Final

import polars as pl

from foundation_lab.recording.missing_data.unknown_outcomes import HAS_FAILED
from foundation_lab.recording.traces.agents import KINDS

_OUTSIDE: Final = "user"
"""The sender of a request that no span encloses."""


def traced_messages(calls: pl.DataFrame) -> pl.DataFrame:
    """Return a request and a response for each call of an agent, a tool or a model.

    `calls` is as in `Recording.calls`. The result has some of the columns of `messages`.
    """
    is_part, outcome = pl.col("kind").is_in(KINDS), pl.col("outcome")
    traces = calls.filter(is_part)["correlation_id"].unique().implode()
    calls = calls.filter(pl.col("correlation_id").is_in(traces, nulls_equal=True))
    callers = calls.select(parent="sequence", caller="service")
    crossing = (
        calls.join(_walk(calls), on="sequence", maintain_order="left")
        .join(callers, on="parent", how="left", maintain_order="left")
        .filter(is_part, pl.col("caller").ne_missing(pl.col("service")))
        .with_columns(pl.col("caller").fill_null(_OUTSIDE))
    )
    requests = crossing.select(
        "correlation_id",
        pl.col("caller").alias("from"),
        to="service",
        message_id=pl.format("request-{}", "sequence"),
        kind=pl.lit("request"),
        body="operation",
        sent="start",
        work="duration",
        step="entered",
    )
    responses = crossing.select(
        "correlation_id",
        pl.col("service").alias("from"),
        to="caller",
        message_id=pl.format("response-{}", "sequence"),
        kind=pl.when(~HAS_FAILED).then(pl.lit("response")).otherwise(outcome),
        body="error",
        sent="time",
        step="left",
    )
    position = pl.int_range(pl.len())
    return (
        pl.concat([requests, responses], how="diagonal")
        .sort("sent", "step")
        .with_columns(
            outcome=pl.lit("handled"),
            arrived="sent",
            handled=pl.col("sent") + pl.col("work").fill_null(0),
            after=pl.col("message_id").shift().over("correlation_id"),
            round=position.over("correlation_id") + 1,
            sequence=position,
            began=position,
        )
    )


def _walk(calls: pl.DataFrame) -> pl.DataFrame:
    """Return the steps at which a depth-first walk `entered` and `left` each call.

    They order the messages of one instant; many tracers have only milliseconds.
    """
    inside: dict[int | None, list[int]] = defaultdict(list)
    last_first = calls.sort("start", "sequence", descending=True)
    for call, parent in last_first.select("sequence", "parent").iter_rows():
        inside[parent].append(call)
    steps: dict[int, list[int]] = defaultdict(list)
    waiting, step = inside[None], 0
    while waiting:
        call, step = waiting.pop(), step + 1
        steps[call].append(step)
        if len(steps[call]) == 1:
            waiting += [call, *inside.get(call, ())]
    rows = [(call, *own) for call, own in steps.items()]
    return pl.DataFrame(
        rows, dict.fromkeys(("sequence", "entered", "left"), pl.Int64), orient="row"
    )

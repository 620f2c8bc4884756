"""Propagates the final states of unfinished requests, messages and sessions to their journeys."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.recording.work.final_states import FinalStates, overlaid
from foundation_lab.recording.work.journeys import parts
from foundation_lab.stream_metrics.items import ROUNDING, State

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.recording.manifest.followed_work import FollowedWork
    from foundation_lab.recording.work.kinds import Work

_PARTS: Final = {
    "requests": parts.requests,
    "messages": parts.messages,
    "sessions": parts.sessions,
    "agent_messages": parts.agent_messages,
}

_MAY_BE_HANDLED: Final = ("sessions", "agent_messages")
"""If such a part fails, its journey fails only if no other part ends with it or later."""

_GRAVITY: Final = (State.LATE_OK, State.DRAINING, State.OVERDUE, State.LATE_FAILED, State.STUCK)
"""A journey has the last of these states that any of its parts has."""


def judged(unfinished: pl.DataFrame, of_parts: Sequence[Work], until: float) -> pl.DataFrame:
    """Add the columns `state` and `final` of `Work.final_states` to the in-flight journeys."""
    cut_off, age = pl.lit(State.IN_FLIGHT.value, pl.UInt8), until - pl.col("start")
    of_kinds = [
        _known_parts(work, rows)
        for work in of_parts
        if work.kind.name in _PARTS
        if ((rows := _with_stored_journeys(work))["state"] != State.IN_FLIGHT).any()
    ]
    followed = of_parts[0].recording.facts.followed
    of_kinds += [_later_parts(each, unfinished) for each in followed if each.sequels]
    if not of_kinds:
        return unfinished.with_columns(state=cut_off, final=age)
    gravity = pl.col("state").replace_strict([*map(int, _GRAVITY)], range(len(_GRAVITY)))
    last_end = pl.col("end").filter(~pl.col("may_be_handled")).max().over("origin")
    is_handled = pl.col("may_be_handled") & (pl.col("end") <= last_end + ROUNDING)
    late_ok = pl.lit(State.LATE_OK.value, pl.UInt8)
    worst = (
        pl.concat(of_kinds)
        .with_columns(state=pl.when(is_handled).then(late_ok).otherwise("state"))
        .group_by("origin")
        .agg(pl.col("state").get(gravity.arg_max()), pl.max("end"))
    )
    # A part that failed during the run has decided the outcome, whatever becomes of the others.
    has_failed = pl.col("failed_in").is_not_null() & (pl.col("state") != State.STUCK.value)
    state = pl.when(has_failed).then(pl.lit(State.LATE_FAILED.value, pl.UInt8)).otherwise("state")
    return unfinished.join(worst, on="origin", how="left", maintain_order="left").with_columns(
        state=state.fill_null(cut_off), final=pl.coalesce(pl.col("end") - pl.col("start"), age)
    )


def _known_parts(work: Work, states: pl.DataFrame) -> pl.DataFrame:
    """Return the `origin`, `state` and `end` of the parts of a kind that are not merely cut off."""
    still_open = _PARTS[work.kind.name](work.recording).filter(pl.col("sequence").is_null())
    # Parts that started together are interchangeable, so any of them can take a state.
    keys, tie = ["group", "start", "tie"], pl.int_range(pl.len()).over("group", "start")
    return (
        still_open.select("origin", "start", group="name")
        .with_columns(tie=tie)
        .join(states.with_columns(tie=tie), on=keys)
        .filter(pl.col("state") != State.IN_FLIGHT.value)
        .select(
            "origin",
            "state",
            end=pl.col("start") + pl.col("final"),
            may_be_handled=(pl.col("state") == State.LATE_FAILED.value)
            & (work.kind.name in _MAY_BE_HANDLED),
        )
    )


def _later_parts(followed: FollowedWork, journeys: pl.DataFrame) -> pl.DataFrame:
    """Return the same for the parts that the journeys gained after the run."""
    rows = [(key, State[state].value, end) for key, (state, end) in followed.sequels.items()]
    schema = {"correlation_id": pl.String, "state": pl.UInt8, "end": pl.Float64}
    sequels = pl.DataFrame(rows, schema, orient="row")
    found = journeys["origin", "correlation_id"].join(sequels, on="correlation_id")
    return found.select("origin", "state", "end", may_be_handled=pl.lit(value=False))


def _with_stored_journeys(work: Work) -> pl.DataFrame:
    """Return `Work.final_states`, with the `FollowedWork.journeys` that version 0.11.0 stored."""
    rows = work.final_states
    starts, state, final = (rows[name].to_numpy().copy() for name in ("start", "state", "final"))
    for followed in work.recording.facts.followed:
        if followed.kind == work.kind.name and followed.journeys:
            own = (rows["group"] == followed.group).to_numpy() | (not followed.group)
            states = FinalStates(state[own], final[own])
            state[own], final[own] = overlaid(states, followed.journeys, starts[own])
    return rows.with_columns(state=state, final=final)

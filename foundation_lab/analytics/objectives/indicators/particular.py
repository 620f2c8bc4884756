"""The metrics that only protocols or queues have; see `names.PARTICULAR`."""

from __future__ import annotations

from typing import TYPE_CHECKING

import polars as pl

from foundation_lab.analytics.objectives.indicators.items import period_of
from foundation_lab.analytics.objectives.indicators.subjects import Unmeasurable, stream_of
from foundation_lab.analytics.objectives.judge import RunFigure, is_within
from foundation_lab.recording.excerpt import whole_run
from foundation_lab.recording.objectives import names
from foundation_lab.recording.work import leaderless
from foundation_lab.recording.work.kinds import LEADERLESS, MESSAGES, SESSIONS, has_elections
from foundation_lab.stream_metrics.periods import is_inside
from foundation_lab.telemetry.events import coordination, queue

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events
    from foundation_lab.recording.objectives.declaring import Objective


def value_of(run: Events, objective: Objective) -> float | None:
    """Return such a metric in an objective's period.

    Raises:
        UnknownName: The run has no such stream.
        Unmeasurable: The stream is of another kind.
    """
    work, group = stream_of(run, objective)
    wanted = MESSAGES if objective.key == names.REDELIVERED else SESSIONS
    if work.kind.name != wanted.name or run.facts.files:
        raise Unmeasurable(f"only a simulated {wanted.group_noun} has this metric")
    if wanted == MESSAGES:
        events = run.frame(queue.Redelivered, ["time", "service_id", "reason"])
        # No handler has seen the messages that a shrinking consumer returns.
        events = events.filter(pl.col("reason") != "resized").with_columns(start="time")
        return len(_selected(run, objective, events, "service_id", group))
    sessions = _selected(run, objective, work.ended, "protocol", group)
    values = _reach(run, sessions) if objective.key == names.REACH else sessions["messages"]
    return float(values.to_numpy().mean()) if len(values) else None


def time_to_first_leader(run: Events, objective: Objective) -> RunFigure:
    """Return how long an election's members waited for their first leader, or have waited so far.

    Raises:
        Unmeasurable: It names no election, or the objective has a period.
    """
    whole = whole_run(run)
    is_election = objective.client in {"", "election", LEADERLESS.name}
    if not (is_election and has_elections(whole)):
        raise Unmeasurable("only an election has this metric")
    if objective.has_period:
        raise Unmeasurable("the first leader does not depend on a period; remove start and until")
    wait = leaderless.first_wait(whole)
    is_open = leaderless.ELECTED not in whole.counts and is_within(wait, None, objective.at_most)
    obstacle = leaderless.NEVER_ELECTED if is_open else None
    return RunFigure(wait, defects=run.facts.defects, obstacle=obstacle)


def _selected(
    run: Events, objective: Objective, rows: pl.DataFrame, column: str, group: str | None
) -> pl.DataFrame:
    rows = rows if group is None else rows.filter(pl.col(column) == group)
    return rows.filter(is_inside(rows["start"].to_numpy(), run.horizon, *period_of(run, objective)))


def _reach(run: Events, sessions: pl.DataFrame) -> pl.Series:
    """Return the share of its goal that each session last reported."""
    progress = run.frame(coordination.PeerProgressed, ["session_id", "reached", "goal"])
    last = progress.unique("session_id", keep="last")
    rows = sessions.select("session_id").join(last, "session_id", "left", maintain_order="left")
    if rows["goal"].has_nulls():
        raise Unmeasurable("only sessions that report their progress, as gossip does, have a reach")
    return (rows["reached"] / rows["goal"]).fill_nan(1)

"""The periods in which the members of an `Election` had no working leader.

Take five members, whose messages need 10 ms. Their leader `a` sends a *round* of heartbeats, one to
each follower, every 50 ms:

     9.98 s  `a` sends a round, which a majority accepts
    10.00 s  a partition cuts `a` off
    10.03 s  `a` sends the first round that nobody hears
    10.19 s  `b` times out and requests votes
    10.21 s  `b` is elected

A leader works as long as it has *contacts* with a majority: its election, and each round that a
majority accepts. Its own view is no guide, since `a` still believes that it leads. A period is a
gap between two contacts, whoever has the second, or between the last contact and the end of the
run. It starts when the next round was due, and so lasts from 10.03 s to 10.21 s here. Had `a`
crashed or paused at 10.00 s, it would start exactly then.

An election's session begins with a request for votes, so it shows only 20 of those 180 ms. The
start-up is no period; see `first_wait`.
"""

from __future__ import annotations

import math
from collections import defaultdict
from typing import TYPE_CHECKING, Final

import numpy as np
import polars as pl

from foundation_lab.recording.sessions.absences import absences
from foundation_lab.recording.work.rows import CORE
from foundation_lab.stream_metrics.items import ROUNDING
from foundation_lab.telemetry.events import agent, coordination
from foundation_lab.telemetry.pattern import StoredName

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.recording.events import Events

NAME: Final = "leaderless"
ELECTED: Final = "foundation.election.elected"
NEVER_ELECTED: Final = "no leader was ever elected"

_TOLERATED_INTERVALS: Final = 3
"""The heartbeat intervals that may lie between two rounds of one leader. Losing a round or two is
normal on a lossy network, and followers commonly wait at least this long before they react."""

_SCHEMA: Final = CORE | {"lost_leader": pl.String}


def periods(recording: Events) -> pl.DataFrame:
    """Return the `CORE` columns and the `lost_leader`; a cluster's last period may have no end."""
    rounds, away = _rounds(recording), absences(recording)
    found = [pl.DataFrame(schema=_SCHEMA)]
    for members, elections in _clusters(recording, rounds):
        own = rounds.filter(pl.col("leader").is_in(members))
        found.append(_gaps(elections, own, away, recording.horizon[1]))
    return pl.concat(found, how="diagonal")


def first_wait(recording: Events) -> float:
    """Return the time from the start of a cluster's first member until its first election.

    Of several clusters, the slowest counts. Without any election, it is the time so far.
    """
    registered = recording.frame(agent.Registered, ["agent_id", "time"])
    waits = [
        elections["time"][0] - registered.filter(pl.col("agent_id").is_in(members))["time"][0]
        for members, elections in _clusters(recording, _rounds(recording))
    ]
    return float(max(waits, default=recording.horizon[1] - registered["time"][0]))


def is_long(ages: np.ndarray, ended: np.ndarray) -> np.ndarray:
    """Return which open periods count, because they have reached the mean of those that ended.

    One endless period matters more than all others. Only a young one says nothing yet.
    """
    return np.asarray(ages * len(ended) >= ended.sum())


def _rounds(run: Events) -> pl.DataFrame:
    """Return the `leader`, `sent` and `to` of each round, and when a majority had `accepted` it."""
    columns = ["message_id", "time", "from", "to", "type"]
    sent = run.frame(coordination.MessageSent, columns)
    handled = run.frame(coordination.MessageHandled, [*columns, "sequence"]).filter(
        type="heartbeat"
    )
    # A follower that knows of a newer term answers a heartbeat at once, and does not accept it.
    refusals = sent.filter(type="newer_term").select("time", **{"from": "to", "to": "from"})
    acceptances = (
        handled.join(refusals, refusals.columns, "anti")
        .group_by("message_id")
        .agg(pl.min("sequence"), accepted=pl.min("time"))
    )
    # The leader counts itself, so a majority of five needs two of the four followers. Sorted, with
    # the lost heartbeats last, the second acceptance has the index (4 - 1) // 2 = 1. If that is
    # null, the round missed its majority.
    decisive = pl.col("accepted", "sequence").sort(nulls_last=True).get((pl.len() - 1) // 2)
    return (
        sent.filter(type="heartbeat")
        .join(acceptances, "message_id", "left", maintain_order="left")
        .group_by(leader="from", sent="time", maintain_order=True)
        .agg("to", decisive)
    )


def _clusters(run: Events, rounds: pl.DataFrame) -> Iterator[tuple[list[str], pl.DataFrame]]:
    """Yield each group of members, with the `sequence`, `time` and `leader` of its elections."""
    if ELECTED not in run.counts:
        return
    elected = run.frame(StoredName(ELECTED)).select("sequence", "time", leader="agent_id")
    # The event does not name its cluster, but a round goes to all other members. Every leader of
    # one cluster therefore yields the same set.
    followers = dict(rounds.unique("leader", keep="first").select("leader", "to").iter_rows())
    leaders = defaultdict(list)
    for leader in elected["leader"].unique(maintain_order=True):
        leaders[frozenset([leader, *followers.get(leader, ())])].append(leader)
    for members, own in leaders.items():
        yield sorted(members), elected.filter(pl.col("leader").is_in(own))


def _gaps(
    elections: pl.DataFrame, rounds: pl.DataFrame, away: pl.DataFrame, until: float
) -> pl.DataFrame:
    """Return the periods of one cluster."""
    spacings = rounds.select(pl.col("sent").diff().over("leader")).to_series()
    interval = _median(spacings, default=math.inf)  # a single member sends no heartbeats
    latency = _median(rounds["accepted"] - rounds["sent"], default=0)
    time, end = pl.col("time"), pl.col("end")
    gaps = _contacts(elections, rounds, latency).select(
        "time",
        "sent",
        "leader",
        end=time.shift(-1),
        sequence=pl.col("sequence").shift(-1),
        ends_with_election=pl.col("is_election").shift(-1, fill_value=False),
    )
    # The leader's last crash or pause before the next round was due, if it had one in the gap.
    gaps = gaps.with_columns(due=pl.min_horizontal(time + interval, end, until)).join_asof(
        away.select(leader="agent", absent="start", back="end"),
        left_on="due",
        right_on="absent",
        by="leader",
        check_sortedness=False,
    )
    is_absent = (pl.col("absent") >= pl.col("sent")).fill_null(value=False)
    start = pl.when(is_absent).then("absent").otherwise("due")
    # The last rounds of a run may still be on their way.
    is_long = end.fill_null(until - latency) - time > _TOLERATED_INTERVALS * interval + ROUNDING
    is_gone = is_absent & end.is_null() & pl.col("back").is_null()
    return gaps.filter(
        is_long | pl.col("ends_with_election") | is_gone, start < end.fill_null(until)
    ).select(
        "sequence",
        start=start,
        time=end,
        duration=end - start,
        outcome=pl.when(end.is_not_null()).then(pl.lit("ok")),
        service=pl.lit(NAME),
        lost_leader="leader",
    )


def _contacts(elections: pl.DataFrame, rounds: pl.DataFrame, latency: float) -> pl.DataFrame:
    """Return each contact's `sequence`, `time`, `leader` and `sent`, and if it `is_election`."""
    # A round counts only if its sender was still the latest leader when it was accepted.
    accepted = (
        rounds.drop_nulls("accepted")
        .sort("sequence")
        .join_asof(elections.select("sequence", latest="leader"), on="sequence")
        .filter(pl.col("leader") == pl.col("latest"))
    )
    # A round is dated by its sending, plus any unusual delay. So distant members are not
    # leaderless after each election, but those that handle their heartbeats after a pause are.
    time = pl.max_horizontal("sent", pl.col("accepted") - latency - ROUNDING)
    return pl.concat(
        [
            elections.with_columns(sent="time", is_election=True),
            accepted.select("sequence", time=time, leader="leader", sent="sent", is_election=False),
        ]
    ).sort("time", maintain_order=True)


def _median(values: pl.Series, default: float) -> float:
    known = values.drop_nulls().to_numpy()
    return float(np.median(known)) if len(known) else default

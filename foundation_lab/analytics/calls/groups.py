"""What maps draw as one: the replicas behind a load balancer, and the agents of a protocol.

Neither a balancer nor a session is a call, so `Recording.calls` shows neither. Here the replicas
get the name of their balancer, and each session of agents becomes a call of its protocol.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

import polars as pl

from foundation_lab.analytics.streams.grouped import measure_groups
from foundation_lab.recording.calls.roles import has_role
from foundation_lab.recording.calls.table import SCHEMA, callers_of
from foundation_lab.recording.sessions.table import NO_PROTOCOL, sessions_of, with_ids_of_requests
from foundation_lab.recording.traces.balancers import balanced_hosts
from foundation_lab.telemetry.events import coordination, load_balancer
from foundation_lab.telemetry.pattern import StoredName
from foundation_lab.units.formatting import count_text

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events

BALANCER: Final = load_balancer.CALLS.name
AGENTS: Final = "protocol"
"""The kinds of groups."""

_OUTSIDE_SESSIONS: Final = "messaging"
"""The name of the group whose messages belong to no session."""

_OF_WORK: Final = ("sequence", "opened", "start", "time", "outcome", "correlation_id")
"""The columns that sessions and single messages have in common."""

_TIMES_THE_USUAL: Final = 2
"""A replica stands out if it is this many times as slow, or fails this many times as often, as its
best sibling. Replicas with the same settings differ by far less, given enough calls."""

_FEWEST_CALLS: Final = 30
_MORE_FAILURES: Final = 0.05
"""With fewer calls of a replica, or a smaller excess in its share of failures, chance may do it."""


class ServiceGroup(NamedTuple):
    """A balancer with its replicas, or a protocol with its agents.

    Attributes:
        name: The name of the balancer or protocol.
        kind: `BALANCER` or `AGENTS`.
        members: The names of the replicas or agents.
        unlike: For each replica that is much worse than another, ``is slower`` or ``fails more``.
    """

    name: str
    kind: str
    members: list[str]
    unlike: dict[str, str]

    @property
    def size(self) -> str:
        """Words such as ``3 replicas``."""
        return count_text(len(self.members), "replica" if self.kind == BALANCER else "agent")


def balancers(recording: Events, calls: pl.DataFrame) -> list[ServiceGroup]:
    """Return the balancers with those of their hosts that served some of the calls."""
    if load_balancer.Picked.event_name not in recording.counts:
        return []
    at_servers = calls.filter(has_role("server", recording)).rename({"service": "host"})
    served = measure_groups(at_servers, ["host"], "count", "error_rate", "p50")
    replicas = balanced_hosts(recording).join(served, on="host").sort("service_id", "host")
    return [
        ServiceGroup(str(name), BALANCER, own["host"].to_list(), _unlike(own))
        for (name,), own in replicas.group_by("service_id", maintain_order=True)
    ]


def with_replicas_folded(
    recording: Events, calls: pl.DataFrame, groups: list[ServiceGroup]
) -> pl.DataFrame:
    """Return the calls, with those of replicas as calls of their balancer."""
    balancer_of = {member: group.name for group in groups for member in group.members}
    is_replica = has_role("server", recording) & pl.col("service").is_in(list(balancer_of))
    return calls.with_columns(
        service=pl.when(is_replica)
        .then(pl.col("service").replace(balancer_of))
        .otherwise("service"),
        kind=pl.when(is_replica).then(pl.lit(BALANCER)).otherwise("kind"),
    )


def work_of_agents(
    recording: Events, calls: pl.DataFrame
) -> tuple[pl.DataFrame, list[ServiceGroup]]:
    """Return the ended sessions as calls within some calls, and the agents of each protocol.

    Each message outside of sessions that was handled or dropped is such a call, too.
    """
    if recording.facts.files or coordination.MessageSent.event_name not in recording.counts:
        return pl.DataFrame(schema=SCHEMA), []
    sessions = sessions_of(recording)
    protocols = sessions.all.select("number", "protocol")
    sent = sessions.messages.join(protocols, on="number", how="left")
    if len(protocols):  # a part of a run lacks the protocol of the sessions that began before it
        is_single = pl.col("session_id").fill_null("") == ""
        sent = sent.filter(is_single | (pl.col("protocol") != NO_PROTOCOL))
    parties = sent.select(
        pl.col("protocol").fill_null(_OUTSIDE_SESSIONS), agent=pl.concat_list("from", "to")
    ).explode("agent")
    members = parties.group_by("protocol").agg(pl.col("agent").unique().sort()).sort("protocol")
    groups = [ServiceGroup(name, AGENTS, agents, {}) for name, agents in members.iter_rows()]

    single = _single_messages(recording, sent).select(*_OF_WORK, service=pl.lit(_OUTSIDE_SESSIONS))
    work = pl.concat([_sessions(recording).drop("error"), single], how="vertical_relaxed")
    return _as_calls(recording, work, calls), groups


def sessions_within(recording: Events, calls: pl.DataFrame) -> pl.DataFrame:
    """Return the ended sessions that began within some calls, as calls that these made."""
    if recording.facts.files or coordination.MessageSent.event_name not in recording.counts:
        return pl.DataFrame(schema=SCHEMA)
    sessions = _sessions(recording).with_columns(operation=pl.lit("session"))
    return _as_calls(recording, sessions, calls).drop_nulls(["parent", "duration"])


def _sessions(recording: Events) -> pl.DataFrame:
    known = sessions_of(recording).ended.filter(pl.col("protocol") != NO_PROTOCOL)
    return with_ids_of_requests(recording, known).select(*_OF_WORK, "error", service="protocol")


def _as_calls(recording: Events, work: pl.DataFrame, calls: pl.DataFrame) -> pl.DataFrame:
    work = work.join(callers_of(recording, work, calls), on="sequence", how="left").with_columns(
        kind=pl.lit(AGENTS), duration=pl.col("time") - pl.col("start")
    )
    unknown = dict.fromkeys(SCHEMA.keys() - work.columns)
    rows = work.with_columns(**unknown).select(*SCHEMA).cast(pl.Schema(SCHEMA))
    return rows.sort("sequence")


def _unlike(replicas: pl.DataFrame) -> dict[str, str]:
    failed, p50 = pl.col("error_rate"), pl.col("p50")
    fails_more = (failed > _TIMES_THE_USUAL * failed.min()) & (
        failed > failed.min() + _MORE_FAILURES
    )
    is_slower = p50 > _TIMES_THE_USUAL * p50.min()
    how = pl.when(fails_more).then(pl.lit("fails more")).when(is_slower).then(pl.lit("is slower"))
    judged = replicas.filter(pl.col("count") >= _FEWEST_CALLS)
    return dict(judged.select("host", how=how).drop_nulls().iter_rows())


def _single_messages(recording: Events, sent: pl.DataFrame) -> pl.DataFrame:
    """Return the messages outside of sessions, each from its sending to its handling or loss."""
    fates = {
        "ok": coordination.MessageHandled.event_name,
        "error": coordination.MessageDropped.event_name,
    }
    ends = pl.concat(
        recording.frame(StoredName(event), ["sequence", "time", "message_id"]).with_columns(
            outcome=pl.lit(outcome)
        )
        for outcome, event in fates.items()
    )
    single = sent.filter(pl.col("number").is_null())
    starts = single.select("message_id", "correlation_id", opened="sequence", start="time")
    return starts.join(ends.unique("message_id", keep="first"), on="message_id")

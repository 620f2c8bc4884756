"""Finds the series that directly affect a stream, whose correlation with it is no coincidence.

One incident moves many series at the same time, and a statistical test cannot distinguish that from
coincidence. A recording can, because it shows which services each stream's work waited for.
"""

from __future__ import annotations

from functools import cache
from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.analytics.analyses.correlations.pairs import IS_SIGNIFICANT
from foundation_lab.analytics.stats.decision import is_large_correlation
from foundation_lab.recording.calls.roles import kinds_with_role
from foundation_lab.recording.calls.table import (
    clients_of,
    compact_calls,
    finished_requests,
    first_with_same_id,
    imported_calls,
)
from foundation_lab.recording.events import Events
from foundation_lab.recording.excerpt import whole_run
from foundation_lab.recording.sessions.table import ended_sessions
from foundation_lab.recording.storage.batches import ROWS
from foundation_lab.recording.storage.columnwise import filtered
from foundation_lab.recording.work.journeys.members import unrelated_streams
from foundation_lab.recording.work.kinds import (
    AGENT_MESSAGES,
    JOURNEYS,
    MESSAGES,
    REQUESTS,
    SESSIONS,
    Work,
    end_to_end_name,
    has_clients,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Collection

    from foundation_lab.analytics.analyses.correlations.evidence import RunCorrelations
    from foundation_lab.analytics.toolkit import Label

_FELT_BY_CALLERS: Final = (
    "self_time",
    "queue_length",
    "timeouts",
    "loss_rate",
    "error_rate",
    "own_error_rate",
)
"""The metrics of a service that delay or fail its callers."""


def direct_pairs(
    data: object, evidence: RunCorrelations, stream_of: Callable[[str], str]
) -> set[tuple[str, str]]:
    """Return the strong but insignificant pairs of a stream and a service that it waited for."""
    if not isinstance(data, Events):
        return set()
    awaited = cache(lambda: _awaited(data))  # slow, and rarely needed
    doubtful = evidence.pairs.filter(~IS_SIGNIFICANT, pl.col("correlation") > 0)
    direct = set()
    for first, second, r in doubtful.select("first", "second", "correlation").iter_rows():
        related, stream = evidence.series[first], stream_of(evidence.series[second].subject)
        is_candidate = is_large_correlation(r) and related.metric in _FELT_BY_CALLERS
        is_own = related.is_of_own_calls or stream == related.subject
        if is_candidate and (is_own or (stream, related.subject) in awaited()):
            direct.add((first, second))
    return direct


def parts_of_journeys(data: object, labels: Collection[Label]) -> dict[str, set[str]]:
    """Return for each client's journeys its requests, and the queues and protocols they reach."""
    journeys = [label for label in labels if label.noun == JOURNEYS.noun]
    if not (journeys and isinstance(data, Events) and has_clients(data)):
        return {}
    steps = {MESSAGES.noun: MESSAGES.name, SESSIONS.noun: SESSIONS.name}
    return {
        whole.name: {
            label.name
            for label in labels
            if (label.noun, label.key[0]) == (REQUESTS.noun, client)
            or (label.noun in steps and (steps[label.noun], label.key[0]) not in unrelated)
        }
        for client, unrelated in unrelated_streams(whole_run(data)).items()
        for whole in journeys
        if whole.key[0] == end_to_end_name(client)
    }


def _awaited(recording: Events) -> set[tuple[str, ...]]:
    """Return every pair of a stream and a service that it waited for.

    A client waits for the calls that start before its request ends, and a queue for the later ones.
    A journey waits for both, and a protocol waits for the messages of its agents.
    """
    request = "correlation_id"
    if has_clients(recording) and not imported_calls(recording):
        calls = compact_calls(recording)
        calls = calls.hstack([clients_of(recording, calls, calls["service"].dtype)])
        requests = finished_requests(recording, ["sequence", request, "time"])
    else:
        calls, requests = recording.calls, Work(REQUESTS, recording).ended
    last_first = requests["sequence", request, "time"].sort("time", descending=True)
    ends = last_first["time"][first_with_same_id(recording, calls, last_first)]
    is_within = (ends - calls["start"]).round(9) > 0
    is_queue = calls["kind"].is_in(kinds_with_role(recording, "queue"))
    queues = filtered(calls[request, "service"], is_queue).rename({"service": "queue"}).unique()
    later = filtered(calls[request, "service"], ~is_within).join(queues, request)
    uses = calls["client", "service"].with_columns(is_within=is_within)
    uses = pl.concat(batch.unique() for batch in (uses.clear(), *uses.iter_slices(ROWS)))
    of_clients = uses["client", "service"].drop_nulls()
    return {
        *((end_to_end_name(client), service) for client, service in of_clients.iter_rows()),
        *uses.filter("is_within")["client", "service"].iter_rows(),
        *later["queue", "service"].unique().iter_rows(),
        *((name, AGENT_MESSAGES.plural) for name in ended_sessions(recording)["protocol"].unique()),
    }

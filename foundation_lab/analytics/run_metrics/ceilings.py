"""The latency that no successful request can exceed, because a timeout ends it first.

A confidence interval extrapolates. Three runs near saturation may put p99 at 980 ms, with an upper
end of 1.9 s. But behind a timeout of 1 s, a slower request is a failure and not a longer latency,
so the interval ends at 1 s.

A run does not state which timeout covers a whole request, so that is read from two signs:

- Requests timed out, and the longest of them took longer than every success.
- The longest call that a timeout policy let finish took exactly as long as the longest request, so
  the policy covered all of it. Then its limit counts, even if no request reached it.
"""

from __future__ import annotations

import math
from typing import TYPE_CHECKING

import polars as pl

from foundation_lab.recording.aggregates.aggregates import Aggregates
from foundation_lab.telemetry.events import request, timeout
from foundation_lab.units.instants import equal, reached

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.run_metrics.outcome import Outcome
    from foundation_lab.analytics.streams.account import Client
    from foundation_lab.recording.recording import Recording
    from foundation_lab.telemetry.event import Event


def ceilings_in(run: Recording | Aggregates, clients: Sequence[Client]) -> dict[str, float]:
    """Return the ceiling of each client that has one in a run."""
    limits = _highest(run, timeout.Started, "service_id", "timeout")
    if not (limits or any(client.timeout for client in clients)):
        return {}
    finished = _highest(run, timeout.Finished, "service_id", "duration")
    requests = _highest(run, request.Finished, "client", "duration")
    ceilings = {}
    for client in (each for each in clients if each.name in requests):
        longest = requests[client.name]
        covering = [limits[name] for name in limits if equal(finished.get(name, -1), longest)]
        if client.timeout and longest > _slowest_success(run, client.name):
            ceilings[client.name] = longest
        elif covering:
            ceilings[client.name] = min(covering)
    return ceilings


def ceiling_of(outcomes: Sequence[Outcome], stream: str) -> float:
    """Return the ceiling of a stream in the runs of one setting; infinity if none is known.

    A success above it refutes it, as when only some runs needed a retry after a timeout.
    """
    by_client: dict[str, float] = {}
    slowest: dict[str, float] = {}
    for run in outcomes:
        is_total = stream in run.streams and run.streams[stream][0] is run.total
        for client in (each for each in run.clients if is_total or each.name == stream):
            name = client.name
            by_client[name] = max(by_client.get(name, 0), run.ceilings.get(name, 0))
            slowest[name] = max(slowest.get(name, 0), client.latency.max or 0)
    holds = all(
        ceiling and reached(slowest[name], now=ceiling) for name, ceiling in by_client.items()
    )
    return max(by_client.values()) if by_client and holds else math.inf


def _slowest_success(run: Recording | Aggregates, client: str) -> float:
    """Return the longest success of the whole run. A `Client` lacks those of the warm-up."""
    if isinstance(run, Aggregates):
        return run.successful(client)[1].high
    ended = run.frame(request.Finished, ["client", "outcome", "duration"])
    durations = ended.filter(client=client, outcome="ok")["duration"].to_numpy()
    return float(durations.max(initial=0))


def _highest(
    run: Recording | Aggregates, event: type[Event], key: str, field: str
) -> dict[str, float]:
    """Return the highest value of a field for each service or client."""
    if event.event_name not in run.counts:
        return {}
    if isinstance(run, Aggregates):
        groups = run.groups(event.event_name)
        return {str(group.service): group.measurements[field].moments.high for group in groups}
    return dict(run.frame(event, [key, field]).group_by(key).agg(pl.max(field)).drop_nulls().rows())

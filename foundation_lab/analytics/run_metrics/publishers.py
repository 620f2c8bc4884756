"""Which clients of a sweep only publish, as far as the outcomes of its runs show that."""

from __future__ import annotations

from typing import TYPE_CHECKING

from foundation_lab.analytics.streams.end_to_end import TELLING, have_same_figures, is_instant
from foundation_lab.recording.work.kinds import JOURNEYS
from foundation_lab.telemetry.events.queue import Acknowledged, Published

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.run_metrics.outcome import Outcome


def waiting_clients(outcomes: Sequence[Outcome]) -> tuple[str, ...]:
    """Return the clients whose requests took time or failed in any run, or led to nothing."""
    has_queues = any(Published.event_name in run.events for run in outcomes)
    names = {
        client.name
        for run in outcomes
        for client in run.clients
        if not is_instant(client) or (has_queues and Acknowledged.event_name not in run.events)
    }
    return tuple(sorted(names))


def journeys_of_publishers(outcomes: Sequence[Outcome]) -> dict[str, str]:
    """Return the prefix of the metrics of each publisher's journeys, if all its runs have them."""
    prefixes = {work.name for run in outcomes for work in run.publishers}
    found: dict[str, str] = {}
    lacking: set[str] = set()
    for run in outcomes:
        own = {client.name: f"{JOURNEYS.name}.{client.name}" for client in run.clients}
        found |= own
        lacking |= {*own.values()} - run.streams.keys()
    complete = prefixes - lacking
    return {client: prefix for client, prefix in found.items() if prefix in complete}


def repeats(queue: str, journeys: str, run: Outcome) -> bool:
    """Return whether two prefixes of metrics stand for the same work, if a run has both."""
    streams = run.streams
    if queue not in streams or journeys not in streams:
        return queue not in streams and journeys not in streams
    sides = ({key: streams[name][0].figure(key) for key in TELLING} for name in (queue, journeys))
    return have_same_figures(*sides)

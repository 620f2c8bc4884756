"""Finds limits on the latency of clients that only publish, which are met at 0 s."""

from __future__ import annotations

from typing import TYPE_CHECKING

from foundation_lab.prose import Note, code
from foundation_lab.recording.objectives import names
from foundation_lab.recording.objectives.declaring import OF_JOURNEYS
from foundation_lab.recording.objectives.selections import selected_name, split_selection
from foundation_lab.recording.work.kinds import JOURNEYS, REQUESTS, only_publish
from foundation_lab.telemetry.events.queue import Published

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

    from foundation_lab.analytics.streams.account import Client


def on_instant_requests(
    metrics: Sequence[str],
    clients: Sequence[Client],
    counts: Mapping[str, int],
    *,
    has_events: bool,
) -> Iterator[Note]:
    """Yield a caution on each limited latency that ends when a message is published.

    A limit on the same work end to end shows that the author knows the difference.
    """
    published = counts.get(Published.event_name, 0)
    served = [client for client in clients if client.ok]
    instant = {
        client.name
        for client in served
        if only_publish([client.latency.max or 0], client.ok, published)
    }
    if instant and len(instant) == len(served):
        instant |= {"", REQUESTS.name}
    split = map(names.split, metrics)
    timed = [(split_selection(whose), key) for whose, key in split if _is_of_time(key)]
    limited = {whole for (whole, _), _ in timed}
    for (whole, where), key in timed:
        journeys = JOURNEYS.name if whole in {"", REQUESTS.name} else OF_JOURNEYS + whole
        if whole in instant and limited.isdisjoint({journeys, JOURNEYS.name}):
            limited.add(journeys)  # one caution is enough for a client
            metric, meant = (
                names.join(selected_name(one, where), key) for one in (whole, journeys)
            )
            advice = f"limit {code(meant)} to include the queue"
            if not has_events:  # journeys are derived from events
                advice = f"limit the queue's latency, as in {code(names.join('QUEUE', key))}"
            yield Note(
                f"the limit on {code(metric)} says nothing about processing, because these "
                "requests only publish and take 0 s",
                advice,
            )


def _is_of_time(key: str) -> bool:
    return names.quantile_of(key) is not None or key.startswith(names.SUCCESS_WITHIN)

"""Caveats for cases where journeys or declared work may differ from what the user meant."""

from __future__ import annotations

from typing import TYPE_CHECKING

from foundation_lab.prose import Note, code
from foundation_lab.recording.declared_outcomes.cautions import cautions_on_failures
from foundation_lab.recording.work import kinds
from foundation_lab.recording.work.journeys.rows import untraced_workers
from foundation_lab.stream_metrics.items import ROUNDING
from foundation_lab.telemetry.events import queue, simpy
from foundation_lab.telemetry.store_facts import QUEUE
from foundation_lab.units.formatting import count_text, first_few

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.analytics.streams.streams import Stream
    from foundation_lab.recording.events import Events


def cautions_on_journeys(run: Events, streams: Sequence[Stream]) -> Iterator[str]:
    """Yield the caveats for a run, given the streams that an analysis shows."""
    for stream in streams:
        if stream.kind.is_own:
            yield from _on_declared_values(stream)
    if kinds.has_entities(run):
        if obstacle := kinds.obstacle_to_derived_work(run, kinds.PROCESSES):
            yield Note("the lifetimes of processes are not shown", obstacle)
        elif run.facts.entities is None:
            remedy = "the recording is from an earlier version; record the model again"
            yield Note("the lifetimes of processes are not shown", remedy)
        return
    if obstacle := kinds.obstacle_to_derived_work(run):
        if run.counts.keys() & {queue.Published.event_name, simpy.ProcessChanged.event_name}:
            yield Note("end-to-end latency is not shown", obstacle)
        return
    for worker in untraced_workers(run):
        yield Note(
            f"{code(worker)} publishes without a correlation id, so journeys end there",
            "publish within `with delivery.context():`",
        )
    if names := _unfollowed_stores(run):
        yield (
            f"the time that items spend in {first_few(map(code, names), 3)} is not counted in any "
            "journey"
        )


def doubts_about(run: Events, streams: Sequence[Stream]) -> dict[str, str]:
    """Return the caveats on the streams whose failures may be misread."""
    on_failures = cautions_on_failures(run, (stream.kind.name for stream in streams))
    return {"uncounted failures": on_failures[0]} if on_failures else {}


def _on_declared_values(stream: Stream) -> Iterator[str]:
    """Yield a caveat for negative durations."""
    rows, noun = stream.work.ended, f"{code(stream.kind.name)} event"
    if negative := int((rows["duration"].to_numpy() < -ROUNDING).sum()):
        yield Note(
            f"the duration is negative in {count_text(negative, noun)}",
            "pass `duration=end - start`, with both times from the same monotonic clock",
        )


def _unfollowed_stores(run: Events) -> list[str]:
    """Return the resources of custom classes, and the SimPy stores that may hold work."""
    if simpy.ResourceChanged.event_name not in run.counts:
        return []
    changes = run.frame(simpy.ResourceChanged, ["resource", "change", "action"])
    names = changes.filter(change="created", action="other")["resource"].to_list()
    return [*names, *(store.name for store in run.facts.stores if store.role in {None, QUEUE})]

"""Caveats for cases where journeys or declared work may differ from what the user meant."""

from __future__ import annotations

from typing import TYPE_CHECKING

from foundation_lab.analytics.metrics.end_to_end import leading_streams
from foundation_lab.analytics.metrics.ledger import ROUNDING
from foundation_lab.formatting import count_text, first_few
from foundation_lab.presentation.prose import Note, code
from foundation_lab.recording.excerpt import whole_run
from foundation_lab.recording.failures.cautions import cautions_on_failures
from foundation_lab.recording.work import kinds
from foundation_lab.recording.work.declared.doubts import doubts_of, on_common_start
from foundation_lab.recording.work.declared.span_outcomes import doubtful_successes
from foundation_lab.recording.work.journeys.rows import untraced_workers
from foundation_lab.telemetry.events import queue, simpy
from foundation_lab.telemetry.store_facts import QUEUE

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.analytics.metrics.streams import Stream
    from foundation_lab.recording.recording import Recording


def cautions_on_journeys(run: Recording, streams: Sequence[Stream]) -> Iterator[str]:
    """Yield the caveats for a run, given the streams that an analysis shows."""
    for stream in streams:
        if stream.kind.is_own:
            yield from _on_declared_values(stream)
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
    for stream in streams:
        if stream.kind == kinds.PROCESSES and len(stream.pieces) > 1:
            yield from _on_processes(stream)


def doubts_about(run: Recording, streams: Sequence[Stream]) -> dict[str, str]:
    """Return the caveats on the streams whose failures or SimPy entities may be misread."""
    on_failures = cautions_on_failures(run, (stream.kind.name for stream in streams))
    on_entities = _on_entities(run, streams)
    return {"uncounted failures": on_failures[0], **on_entities} if on_failures else on_entities


def _on_entities(run: Recording, streams: Sequence[Stream]) -> dict[str, str]:
    if not kinds.has_entities(run) or kinds.obstacle_to_derived_work(run):
        return {}
    whole, custom = whole_run(run), {one.kind.name for one in streams if one.kind.is_own}
    on_spans = {
        f"span {name}": doubt for name, doubt in doubtful_successes(whole).items() if name in custom
    }
    # Below a declared entity, a process or a store is just a stage, and its row is right as such.
    if leading_streams(run):
        streams = [stream for stream in streams if stream.kind == kinds.JOURNEYS]
    shown = {stream.group for stream in streams if not stream.kind.is_own}
    return {**on_spans, **{name: text for name, text in doubts_of(whole).items() if name in shown}}


def _on_declared_values(stream: Stream) -> Iterator[str]:
    """Yield a caveat for negative durations."""
    rows, noun = stream.work.ended, f"{code(stream.kind.name)} event"
    if negative := int((rows["duration"].to_numpy() < -ROUNDING).sum()):
        yield Note(
            f"the duration is negative in {count_text(negative, noun)}",
            "pass `duration=end - start`, with both times from the same monotonic clock",
        )


def _unfollowed_stores(run: Recording) -> list[str]:
    """Return the resources of custom classes, plus SimPy queues if the run also has clients."""
    if simpy.ResourceChanged.event_name not in run.counts:
        return []
    changes = run.frame(simpy.ResourceChanged, ["resource", "change", "action"])
    names = changes.filter(change="created", action="other")["resource"].to_list()
    if kinds.has_clients(run):
        names += [store.name for store in run.facts.stores if store.role == QUEUE]
    return names


def _on_processes(stream: Stream) -> Iterator[str]:
    starts = stream.pieces.start
    # Without requests, nothing shows whether they sleep first, so `doubts_of` leaves them out.
    if starts[0] == starts[-1] and not stream.ended["served"].any():
        yield on_common_start(stream.group)
    name, successes = code(stream.group), stream.ended.filter(outcome="ok")
    unserved = len(successes.filter(served=False))
    if 0 < unserved < len(successes):
        total = count_text(len(successes), f"successful {name} process")
        yield Note(
            f"{unserved:,} of {total} used no resource, and may have left without service",
            f"see the column `served` of `run.work({stream.name!r})`",
        )

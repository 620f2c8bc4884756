"""Builds the usage history of service slots from their events and the run's facts."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace

import numpy as np
import polars as pl

from foundation_lab.analytics.utilisation import legacy
from foundation_lab.analytics.utilisation.custom_services import with_pauses
from foundation_lab.analytics.utilisation.history import (
    Array,
    Capacities,
    Spans,
    Steps,
    UsageHistory,
    latest,
    ratio,
)
from foundation_lab.analytics.utilisation.prefetching import until_handlers_start
from foundation_lab.analytics.utilisation.sources import SOURCES, UsageEvent, named, numbers_of
from foundation_lab.recording.events import Events
from foundation_lab.recording.excerpt import whole_run
from foundation_lab.recording.storage.row_numbers import codes_of
from foundation_lab.telemetry.resource_facts import (
    HOLDING,
    SPAN_FIELDS,
    WITHDRAWN,
    ResourceFacts,
    measured,
)


def history_of_services(recording: Events, taken: Collection[str] = ()) -> UsageHistory:
    """Return the history of all services with slots, under other names than those `taken`."""
    stated = measured(recording.facts.resources) or legacy.resources_in_events(recording)
    stated = legacy.with_replicas(stated, recording)
    parts, recorded = [_stated_spans(stated, recording.facts.until)], recording.counts
    for source in SOURCES:
        if source.event.event_name in recorded:
            parts += _spans_of_events(recording, source, stated)
    spans = Spans.joined(parts)
    del parts  # they are as large as the spans
    resources = legacy.with_losses(named(stated, taken), recording)
    steps = Steps.of(_with_workers(spans, stated), _capacities(stated))
    if any(each.is_shared for each in resources):
        steps = _with_sharing(steps, stated, *recording.horizon)
    steps = replace(steps, slots=_slots(steps, stated))
    return UsageHistory(resources, until_handlers_start(spans, stated, recording), steps)


def most_open_requests(recording: Events) -> int | None:
    """Return an upper bound on any service's queue length at the end, or ``None`` if unknown.

    This reads no events, since a run states the waits and holds that had not ended.
    """
    stated = measured(recording.facts.resources)
    if not stated or whole_run(recording) is not recording:
        return None
    spans = _stated_spans(stated, recording.facts.until)
    is_open = spans.end >= min(recording.facts.until, recording.horizon[1])
    return int(np.bincount(spans.resource[is_open]).max(initial=0))


def _unpacked(packed: Sequence[bytes], width: int) -> tuple[Array, Array]:
    """Return the resource of each row of doubles, and the columns."""
    rows = np.frombuffer(b"".join(packed)).reshape(-1, width)
    sizes = np.array([len(each) for each in packed], np.int64) // (width * rows.itemsize)
    return np.arange(len(packed)).repeat(sizes), rows.T


def _stated_spans(stated: Sequence[ResourceFacts], until: float) -> Spans:
    resource, columns = _unpacked([each.spans for each in stated], len(SPAN_FIELDS))
    phase, start, end, event = columns
    spans = Spans.of(resource, phase, start, end, event=event.astype(np.int64))
    return with_pauses(spans, _has_workers(stated)[resource], until)


def _has_workers(stated: Sequence[ResourceFacts]) -> Array:
    return np.array([each.busy_seconds is not None for each in stated], bool)


def _with_workers(spans: Spans, stated: Sequence[ResourceFacts]) -> Spans:
    """Replace the holds of jobs by the busy periods of workers: a batch of 8 takes one slot."""
    has_workers = _has_workers(stated)
    if not has_workers.any():
        return spans
    resource, (start, end) = _unpacked([each.busy for each in stated], 2)
    others = spans.take(~has_workers[spans.resource] | (spans.phase != HOLDING))
    return Spans.joined([others, Spans.of(resource, HOLDING, start, end)])


def _capacities(stated: Sequence[ResourceFacts]) -> Capacities:
    resource, (time, value) = _unpacked([each.capacities for each in stated], 2)
    removals = _removals(stated)
    removed = np.flatnonzero(np.isfinite(removals))
    return Capacities(
        np.concatenate([np.arange(len(stated)), resource, removed]),
        np.concatenate([[each.since for each in stated], time, removals[removed]]),
        np.concatenate(
            [[0 if each.capacities else np.nan for each in stated], value, np.zeros(len(removed))]
        ),
    )


def _removals(stated: Sequence[ResourceFacts]) -> Array:
    """Return the time at which each resource ceased to exist; infinity if it did not."""
    return np.array([np.inf if each.removed_at is None else each.removed_at for each in stated])


def _spans_of_events(
    recording: Events, source: UsageEvent, stated: Sequence[ResourceFacts]
) -> Iterator[Spans]:
    """Yield the waits and holds in one kind of event, counting back from the time of each event."""
    numbers = numbers_of(source, stated)
    if not numbers:
        return
    rows = recording.frame(source.event, ["sequence", "time", *source.emitter, *source.fields])
    resource = _looked_up(source.names(rows), numbers)
    event, end = rows["sequence"].to_numpy(), rows["time"].to_numpy()
    wait, hold = (rows[name].to_numpy() if name else 0.0 for name in (source.wait, source.hold))
    began = end - hold
    is_known = resource >= 0
    got_no_slot = np.zeros(len(rows), bool)
    if source.unless is not None and not np.all(hold):
        needed = list(dict.fromkeys(source.unless.meta.root_names()))
        got_no_slot = (
            recording.frame(source.event, needed).select(source.unless).to_series().to_numpy()
        )
    if source.phase is not None:
        phase = np.where(got_no_slot, WITHDRAWN, source.phase)
        waits = Spans.of(resource, phase, began - wait, began, length=wait, event=event)
        yield waits if is_known.all() else waits.take(is_known)
    if source.hold is not None:
        holds = Spans.of(resource, HOLDING, began, end, length=hold, event=event)
        is_held = is_known & ~got_no_slot
        yield holds if is_held.all() else holds.take(is_held)


def _looked_up(names: pl.Series, numbers: dict[str, int]) -> Array:
    """Return the index for each name, or -1."""
    codes, distinct = codes_of(names.cast(pl.String))
    return np.array([-1 if name is None else numbers.get(name, -1) for name in distinct])[codes]


def _with_sharing(
    steps: Steps, stated: Sequence[ResourceFacts], first: float, last: float
) -> Steps:
    """Count the requests that shared cores cannot run at full speed as waiting.

    Serial work and pauses leave cores idle although requests are present. When they did is not
    recorded, so the levels are scaled to the work that was done.
    """
    is_shared = np.array([each.work is not None for each in stated])[steps.resource]
    running = np.where(is_shared, np.minimum(steps.level, steps.capacity), steps.level)
    work = np.array([each.work if each.is_complete else None for each in stated], np.float64)
    at_most = np.bincount(steps.resource, running * steps.lengths(first, last))
    running *= np.nan_to_num(ratio(work, at_most), nan=1).round(9)[steps.resource]
    return replace(steps, level=running, waiting=steps.waiting + steps.level - running)


def _slots(steps: Steps, stated: Sequence[ResourceFacts]) -> Array:
    """Return for each step the number of slots that is the denominator of the utilisation.

    A service keeps its slots through a crash or a pause, even if it never returns. A slot that is
    still in use after the capacity was lowered counts, too. A service that is scaled to zero has
    no slots, and nor has a replica after its removal.
    """
    # Few steps change the capacity, so each stretch with one capacity is treated as a whole.
    is_first, is_down = np.roll(steps.is_last, 1), steps.is_down
    has_changed = (steps.capacity != np.roll(steps.capacity, 1)) | (is_down != np.roll(is_down, 1))
    starts = np.flatnonzero(is_first | has_changed)
    capacity, resource, is_first = steps.capacity[starts], steps.resource[starts], is_first[starts]
    kept = capacity[latest(~is_down[starts] | is_first)]
    largest = np.zeros(len(stated))
    np.fmax.at(largest, resource, capacity)
    sizes = np.diff(starts, append=len(steps.time))
    in_use = np.minimum(steps.level, largest[resource].repeat(sizes))
    slots = kept.repeat(sizes)
    slots[steps.time >= _removals(stated)[steps.resource]] = 0
    return np.asarray(np.maximum(slots, in_use, out=in_use))

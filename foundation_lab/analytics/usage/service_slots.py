"""Builds the usage history of service slots from their events and the run's facts."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace
from itertools import repeat
from typing import Final

import numpy as np
import polars as pl

from foundation_lab.analytics.usage import legacy
from foundation_lab.analytics.usage.custom_services import with_pauses
from foundation_lab.analytics.usage.history import (
    Array,
    Capacities,
    History,
    Spans,
    Steps,
    latest,
    ratio,
)
from foundation_lab.analytics.usage.sources import SOURCES, Source, named, numbers_of
from foundation_lab.recording.recording import Recording
from foundation_lab.telemetry.resource_facts import (
    HOLDING,
    SPAN_FIELDS,
    WITHDRAWN,
    ResourceFacts,
    measured,
)

_FEW_EVENTS: Final = 10_000
"""Up to this many names, a dict of Python looks them up faster than a query of polars starts."""


def history_of_services(recording: Recording, taken: Collection[str] = ()) -> History:
    """Return the history of all services with slots, under other names than those `taken`."""
    stated = measured(recording.facts.resources) or legacy.resources_in_events(recording)
    parts, recorded = [_stated_spans(stated, recording.facts.until)], recording.counts
    for source in SOURCES:
        if source.event.event_name in recorded:
            parts += _spans_of_events(recording, source, stated)
    spans = Spans.joined(parts)
    resources = legacy.with_losses(named(stated, taken), recording)
    steps = Steps.of(_with_workers(spans, stated), _capacities(stated))
    if any(each.is_shared for each in resources):
        steps = _with_sharing(steps, stated, *recording.horizon)
    return History(resources, spans, replace(steps, slots=_slots(steps, len(stated))))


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
    return Capacities(
        np.append(np.arange(len(stated)), resource),
        np.append([each.since for each in stated], time),
        np.append([0 if each.capacities else np.nan for each in stated], value),
    )


def _spans_of_events(
    recording: Recording, source: Source, stated: Sequence[ResourceFacts]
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
        yield waits.take(is_known)
    if source.hold is not None:
        holds = Spans.of(resource, HOLDING, began, end, length=hold, event=event)
        yield holds.take(is_known & ~got_no_slot)


def _looked_up(names: pl.Series, numbers: dict[str, int]) -> Array:
    """Return the index for each name, or -1. A polars query would dominate a small run's cost."""
    if len(names) > _FEW_EVENTS:
        found = names.cast(pl.String).replace_strict(numbers, default=-1, return_dtype=pl.Int64)
        return found.fill_null(-1).to_numpy()
    return np.fromiter(map(numbers.get, names.to_list(), repeat(-1)), np.int64, len(names))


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


def _slots(steps: Steps, resources: int) -> Array:
    """Return for each step the number of slots that is the denominator of the utilisation.

    A service keeps its slots through a crash or a pause, unless it never returns. A slot that is
    still in use after the capacity was lowered counts, too.
    """
    is_first = np.roll(steps.is_last, 1)
    kept = steps.capacity[latest((steps.capacity != 0) | is_first)]
    stops = np.flatnonzero((steps.capacity != 0) | steps.is_last)
    returns = steps.capacity[stops.repeat(np.diff(stops, prepend=-1))] != 0
    largest = np.zeros(resources)
    np.fmax.at(largest, steps.resource, steps.capacity)
    in_use = np.minimum(steps.level, largest[steps.resource])
    return np.asarray(np.maximum(np.where(returns, kept, 0), in_use))

"""Computes the mean utilisation, queue length and wait of a whole run from sums alone.

By Little's law, a mean level is the total length of all spans divided by the length of the run, so
the times of the events are not needed. This is used for recordings that are too large to sort, and
for runs that keep only aggregates. For the latter, it uses no dataframes.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from itertools import compress
from typing import Any, Final

import numpy as np
import polars as pl

from foundation_lab.analytics.utilisation.history import Array, ratio
from foundation_lab.analytics.utilisation.sources import SOURCES, UsageEvent, named, numbers_of
from foundation_lab.analytics.utilisation.statistics import as_rows
from foundation_lab.recording.aggregates.aggregates import Aggregates
from foundation_lab.recording.events import Events
from foundation_lab.telemetry.events.service import Stopped
from foundation_lab.telemetry.resource_facts import (
    BUFFERED,
    GRANTED,
    HOLDING,
    PHASES,
    WAITING,
    WITHDRAWN,
    measured,
)

_MOST_MISSING: Final = 0.01
"""The share of granted waits by which a sketch may be off; its p95 then lies from p94 to p96."""


def rows_of_totals(run: Events | Aggregates) -> list[dict[str, Any]]:
    """Return `as_rows` for the figures of services that follow from sums."""
    stated = measured(run.facts.resources)
    counts, seconds = _by_phase(run)
    since, capacity, slot_seconds, work, of_workers = (
        np.array([getattr(each, name) for each in stated], np.float64)
        for name in ("since", "capacity", "slot_seconds", "work", "busy_seconds")
    )
    age = run.facts.until - since
    if Stopped.event_name in run.counts and _leaves_out_downtime(run):
        slot_seconds[~np.isclose(slot_seconds, capacity * age)] = np.nan
    busy = np.where(np.isnan(work), seconds[HOLDING] - seconds[BUFFERED], work)
    after_grant = (seconds[HOLDING] - busy).round(9).clip(0)
    busy = np.where(np.isnan(of_workers), busy, of_workers)
    requests = counts[GRANTED] + counts[WITHDRAWN] + counts[WAITING]
    waited = seconds[GRANTED] + seconds[WITHDRAWN] + seconds[WAITING] + after_grant
    waits_after_grant = ~np.isnan(work) | (counts[BUFFERED] > 0)
    figures = {
        "capacity": capacity,
        "requests": requests,
        "utilisation": ratio(busy, slot_seconds).clip(max=1),
        "slot_seconds": slot_seconds,
        "mean_level": ratio(busy, age),
        "mean_queue": ratio(waited, age),
        "mean_wait": ratio((seconds[GRANTED] + after_grant).clip(0), counts[GRANTED]),
        "p95_wait": np.where(waits_after_grant, np.nan, _p95_waits(run)),
        "still_waiting": np.where(waits_after_grant, np.nan, counts[WAITING]),
        "granted_share": ratio(counts[GRANTED], requests),
        "busy_seconds": busy,
    }
    rows = compress(as_rows(named(stated), figures), (each.is_complete for each in stated))
    # Aggregates do not tell the resources of one manager apart.
    return [row for row in rows if row["kind"] != "tokens" or isinstance(run, Events)]


def _leaves_out_downtime(run: Events | Aggregates) -> bool:
    """Return whether a version up to 0.10 made the run. It did not count crashed slots."""
    return re.match(r"0\.(\d|10)\.", run.versions.get("foundation-lab", "")) is not None


def _by_phase(run: Events | Aggregates) -> tuple[Array, Array]:
    """Return the number and the total length of the spans, by phase and resource."""
    stated, recorded = measured(run.facts.resources), run.counts
    counts = np.array([each.counts for each in stated]).reshape(-1, PHASES).T
    seconds = np.array([each.seconds for each in stated]).reshape(-1, PHASES).T
    for source in (each for each in SOURCES if each.event.event_name in recorded):
        numbers = numbers_of(source, stated)
        for name, count, sums in _sums(run, source):
            if name in numbers and source.phase is not None:
                counts[source.phase, numbers[name]] += count
                seconds[source.phase, numbers[name]] += sums[source.wait] if source.wait else 0
            if name in numbers and source.hold is not None:
                seconds[HOLDING, numbers[name]] += sums[source.hold]
    return counts, seconds


def _sums(
    run: Events | Aggregates, source: UsageEvent
) -> Iterator[tuple[str, int, dict[str, float]]]:
    """Yield emitters, each with a number of its events and the sums of their fields."""
    if isinstance(run, Aggregates):
        for each in run.groups(source.event.event_name):
            sums = {field: each.measurements[field].moments.sum for field in source.fields}
            yield str(each.service), each.count, sums
        return
    for batch in run.batches(source.event, [*source.emitter, *source.fields]):
        groups = batch.with_columns(name=source.names(batch)).group_by("name", maintain_order=True)
        for row in groups.agg(pl.len(), *map(pl.sum, source.fields)).iter_rows(named=True):
            yield row["name"], row["len"], row


def _p95_waits(run: Events | Aggregates) -> Array:
    """Return the p95 of each resource whose sketch has nearly all granted waits, and no others."""
    stated = measured(run.facts.resources)
    found = np.full(len(stated), np.nan)
    for source in SOURCES:
        if not isinstance(run, Aggregates) or source.phase != GRANTED or source.wait is None:
            continue
        groups = run.groups(source.event.event_name)
        numbers = numbers_of(source, stated) if groups else {}
        for each in (each for each in groups if each.service in numbers):
            number = numbers[str(each.service)]
            facts = stated[number]
            in_service = min(facts.counts[HOLDING], facts.capacity or np.inf)
            if abs(facts.counts[GRANTED]) <= in_service + _MOST_MISSING * each.count:
                found[number] = each.measurements[source.wait].sketch.quantile(0.95)
    return found

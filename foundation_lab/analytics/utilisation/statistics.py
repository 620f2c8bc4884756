"""Computes utilisation, queue lengths and waits from a history, for a period or per window."""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Mapping, Sequence
from typing import Any, Final

import numpy as np

from foundation_lab.analytics.utilisation.history import (
    OF_SIMPY,
    WITHOUT_SLOTS,
    Array,
    Integral,
    UsageHistory,
    UsedResource,
    latest,
    ratio,
    rounding_error,
)
from foundation_lab.telemetry.resource_facts import GRANTED, HOLDING, WITHDRAWN

Figures = dict[str, Array]
"""Columns with a value for each resource; NaN if it is unknown or does not apply."""

COUNTS: Final = (
    "requests", "max_queue", "withdrawn", "preempted", "still_waiting", "rejected", "pool_size",
    "items", "items_left", "items_removed",
)  # fmt: skip
"""The figures that are whole numbers."""

TIMES: Final = (
    "mean_wait", "p95_wait", "max_wait", "mean_put_wait", "mean_hold", "mean_item_wait",
    "p95_item_wait",
)  # fmt: skip

OF_POOLS: Final = {
    "utilisation": "utilisation",
    "mean_hold": "mean_hold",
    "pool_size": "capacity",
    "slot_seconds": "slot_seconds",
}
"""The figures that a pool adds to a store, and their names for a resource with slots."""

OF_REPLICA_SETS: Final = ("slot_seconds", "utilisation")
"""The figures that a replica set has as a whole."""

OF_ITEMS: Final = {
    "items": "requests",
    "mean_item_wait": "mean_wait",
    "p95_item_wait": "p95_wait",
    "items_left": "waiting_without_puts",
    "taken_share": "granted_share",
    "items_removed": "withdrawn",
}
"""The figures of a store's items, and their names in a history in which these wait."""


def figures_of(history: UsageHistory, first: float, last: float) -> Figures:
    """Return the figures of `resource_usage`, and `busy_seconds`, `mean_slots` and `all_busy`."""
    figures = _level_figures(history, first, last) | _request_figures(history, first, last)
    # Individual waits for shared cores are unknown; only their mean is known.
    is_shared = np.array([each.is_shared for each in history.resources], bool)
    by_littles_law = ratio(
        _time_waited_after_grant(history, figures, first, last), figures.pop("granted")
    )
    figures["mean_wait"] = figures["mean_wait"] + np.where(is_shared, by_littles_law, 0)
    for name in ("p95_wait", "max_wait"):
        figures[name] = np.where(is_shared, np.nan, figures[name])
    return _mask_unknown(figures, history, np.arange(len(history.resources)))


def in_windows(history: UsageHistory, edges: Array, chosen: Array) -> Figures:
    """Return the main figures of some resources in each window, one resource after the other.

    A wait counts in the window in which it ended, as the duration of a request does.
    """
    steps, spans, windows = history.steps, history.spans, len(edges) - 1
    resource = chosen.repeat(windows)
    start, end = np.tile(edges[:-1], len(chosen)), np.tile(edges[1:], len(chosen))

    def integral(values: Array) -> Array:
        return Integral(steps, values, edges[0], edges[-1]).between(resource, start, end).clip(0)

    def per_window(is_wanted: Array, times: Array, values: Array | None = None) -> Array:
        rows = np.flatnonzero(
            is_wanted & ~spans.is_put & (times >= edges[0]) & (times <= edges[-1])
        )
        cell = spans.resource[rows] * windows + edges[1:-1].searchsorted(times[rows], "right")
        sums = np.bincount(
            cell, None if values is None else values[rows], len(history.resources) * windows
        )
        return np.asarray(sums.reshape(-1, windows)[chosen].ravel())

    age = end - np.maximum(start, steps.time[steps.resource.searchsorted(resource)])
    is_limited = np.isfinite(steps.slots) & ~history.having(*WITHOUT_SLOTS)[steps.resource]
    slots = integral(np.where(is_limited, steps.slots, 0))
    queue, is_granted = integral(steps.waiting), spans.phase == GRANTED
    waited = per_window(is_granted, spans.end, spans.length)
    is_shared = np.array([each.is_shared for each in history.resources], bool)[resource]
    error = rounding_error(edges[0], edges[-1])
    asked = np.where(spans.asked <= edges[-1], np.minimum(spans.asked + error, edges[-1]), np.inf)
    figures = {
        "requests": per_window(spans.phase < HOLDING, asked),
        "utilisation": ratio(integral(steps.level * is_limited), slots).clip(max=1),
        "mean_level": ratio(integral(steps.level), age),
        "mean_queue": ratio(queue, age),
        "mean_wait": ratio(np.where(is_shared, queue, waited), per_window(is_granted, spans.end)),
    }
    return _mask_unknown(figures, history, resource)


def with_further(
    figures: Figures, names: Mapping[str, str], further: Figures, applies: Array
) -> Figures:
    """Return the figures, with some further ones in the rows to which these apply.

    Args:
        figures: The figures of the plain history.
        names: `OF_POOLS` or `OF_ITEMS`.
        further: For the same rows, the figures of the history that those names refer to.
        applies: Whether each row gets them.
    """
    return figures | {
        name: np.where(applies, further.get(source, np.nan), figures.get(name, np.nan))
        for name, source in names.items()
    }


def as_rows(
    resources: Sequence[UsedResource], figures: Mapping[str, Array]
) -> list[dict[str, Any]]:
    """Return the name, kind, service and figures of each resource; ``None`` unless finite."""
    rows: list[dict[str, Any]] = [
        {
            "resource": each.name,
            "kind": each.kind,
            "service": each.service,
            "role": each.role,
            "replica_set": each.replica_set,
        }
        for each in resources
    ]
    for name, values in figures.items():
        number = int if name in COUNTS else float
        for row, value in zip(rows, values.tolist(), strict=True):
            row[name] = number(value) if math.isfinite(value) else None
    return rows


def rows_of_replica_sets(rows: Sequence[dict[str, Any]]) -> list[dict[str, Any]]:
    """Return the `OF_REPLICA_SETS` figures of each set, given `as_rows` for all resources.

    The rows ``web-1`` and ``web-2`` add up to ``web``, and their ``.cores`` to ``web.cores``. A
    resource that has such a name keeps it.
    """
    replicas = defaultdict(list)
    for row in rows:
        if row["replica_set"] is not None:
            replicas[row["replica_set"] + row["resource"].removeprefix(row["service"])].append(row)
    taken, totals = {row["resource"] for row in rows}, []
    for name, own in replicas.items():
        if name in taken:
            continue
        total = dict.fromkeys(OF_REPLICA_SETS) | {"resource": name, "kind": "replica_set"}
        if all(row["slot_seconds"] is not None for row in own):
            slot_seconds = math.fsum(row["slot_seconds"] for row in own)
            busy = math.fsum(row["busy_seconds"] for row in own)
            total["slot_seconds"] = slot_seconds
            total["utilisation"] = min(busy / slot_seconds, 1.0) if slot_seconds else None
        totals.append(total)
    return totals


def _level_figures(history: UsageHistory, first: float, last: float) -> Figures:
    """Return the figures that follow from the slots in use and the queue lengths over time."""
    steps, lengths = history.steps, history.steps.lengths(first, last)

    def integral(values: Array) -> Array:
        return history.sums(steps.resource, np.where(lengths > 0, values, 0) * lengths)

    age = history.sums(steps.resource, lengths)
    busy, slots = integral(steps.level), integral(steps.slots)
    error = rounding_error(first, last)
    final = steps.at(np.arange(len(history.resources)), last + error)
    longest, is_lasting = steps.waiting[final], lengths > error
    np.maximum.at(longest, steps.resource[is_lasting], steps.waiting[is_lasting])
    # A service that is down at the end is shown with the capacity that it had.
    is_shown = ~steps.is_down | history.having(*OF_SIMPY)[steps.resource]
    has_slots = ~history.having(*WITHOUT_SLOTS)
    is_first = np.roll(steps.is_last, 1)
    provided = integral(np.where(is_shown, np.abs(steps.capacity), steps.slots))
    last_shown = latest(is_shown | is_first)[final]
    return {
        "capacity": np.abs(steps.capacity[last_shown]),
        "utilisation": np.where(has_slots, ratio(busy, slots).clip(max=1), np.nan),
        "slot_seconds": np.where(has_slots & np.isfinite(provided), provided, np.nan),
        "mean_level": ratio(busy, age),
        "mean_queue": ratio(integral(steps.waiting * is_lasting), age),
        "max_queue": longest.round(),
        "still_waiting": steps.waiting[final].round(),
        "busy_seconds": busy,
        "mean_slots": ratio(slots, age),
        "all_busy": integral(steps.is_full & is_lasting),
    }


def _request_figures(history: UsageHistory, first: float, last: float) -> Figures:
    """Return the figures that follow from the waits and holds of individual requests."""
    spans, error = history.spans, rounding_error(first, last)
    is_counted = (spans.asked >= first - error) & (spans.asked <= last + error)
    has_ended = is_counted & (spans.end <= last + error)

    def count(rows: Array) -> Array:
        return history.sums(spans.resource[rows])

    def mean(rows: Array) -> Array:
        return ratio(history.sums(spans.resource[rows], spans.length[rows]), count(rows))

    is_granted = has_ended & (spans.phase == GRANTED) & ~spans.is_put
    is_lost = has_ended & (spans.phase == WITHDRAWN)
    is_rejected = is_lost & (spans.length == 0) & ~history.having(*OF_SIMPY)[spans.resource]
    is_waiting = (
        (spans.phase < HOLDING) & (spans.start <= last + error) & (spans.end > last + error)
    )
    requests = count(is_counted & (spans.phase < HOLDING) & ~spans.is_put)
    is_stored = has_ended & (spans.phase == GRANTED) & spans.is_put
    puts = count(is_counted & (spans.phase < HOLDING) & spans.is_put)
    granted, waits = count(is_granted), spans.length[is_granted]
    waits = waits[np.lexsort((waits, spans.resource[is_granted]))]
    return {
        "requests": requests,
        "mean_wait": mean(is_granted),
        "p95_wait": _quantiles(waits, granted, 0.95),
        "max_wait": _quantiles(waits, granted, 1),
        "mean_put_wait": mean(is_stored),
        "mean_hold": mean(has_ended & (spans.phase == HOLDING)),
        "withdrawn": count(is_lost & ~is_rejected),
        "rejected": count(is_rejected),
        "preempted": count(has_ended & spans.is_preempted),
        "waiting_without_puts": count(is_waiting & ~spans.is_put),
        "granted": granted,
        # In one share of both, granted puts would hide the gets that failed, and the reverse.
        "granted_share": np.fmin(ratio(granted, requests), ratio(count(is_stored), puts)),
    }


def _quantiles(values: Array, sizes: Array, q: float) -> Array:
    """Return an interpolated quantile of consecutive groups, each of which is sorted."""
    values, starts = np.append(values, np.nan), sizes.cumsum() - sizes
    place = q * (sizes - 1).clip(0)
    low, high = (values[starts + each(place).astype(np.int64)] for each in (np.floor, np.ceil))
    return np.where(sizes > 0, low + (high - low) * (place % 1), np.nan)


def _time_waited_after_grant(
    history: UsageHistory, figures: Figures, first: float, last: float
) -> Array:
    """Return the time for which requests had a grant, but used no slot."""
    spans = history.spans
    held = history.sums(spans.resource, spans.lengths(first, last) * (spans.phase == HOLDING))
    return np.asarray((held - figures["busy_seconds"]).round(9).clip(0))


def _mask_unknown(figures: Figures, history: UsageHistory, resource: Array) -> Figures:
    """Return the figures with NaN in place of those that rest on missed changes."""
    if not any(each.lost for each in history.resources):
        return figures
    lost = np.array([each.lost for each in history.resources])[resource]
    known = {name: np.where(lost == "all", np.nan, values) for name, values in figures.items()}
    known["mean_level"][lost == "level"] = np.nan
    return known | {name: figures[name] for name in figures.keys() & {"capacity"}}

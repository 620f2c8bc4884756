"""Finds the SimPy resources that cannot be the bottleneck, however long their queues are.

For example, an order arrives every 4 minutes, and a packer takes one order and one box and works
for 3 minutes. A press is fed a sheet every minute, and needs 2 minutes to turn it into a box. After
400 minutes, 100 boxes are in stock and 200 sheets are waiting for the press. These are the longest
queues in the model, yet a second press or packer would not ship any order sooner.

1. `_excess` finds that the box store keeps growing. In the last quarter of the run it never holds
   fewer than 75 boxes, and 100 were taken in all, so its excess is 0.75.
2. `_of_parts` sees that the packer takes from both stores at once, but waits only for orders. The
   orders are therefore its jobs, and the boxes are *parts*. Parts that pile up are a *surplus*.
3. `_only_supply` follows the surplus upstream. The press only makes boxes, so it is excluded too.

`_of_signals` also excludes stores of *signals*, which wake a process but take none of its time.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import Final

import numpy as np
import polars as pl

from foundation_lab.analytics.usage.history import Array, History, ratio
from foundation_lab.recording.work.stores import stays_of
from foundation_lab.telemetry.resource_facts import GRANTED, HOLDING
from foundation_lab.telemetry.store_facts import QUEUE, StoreFacts

_LARGEST_BATCH: Final = 100
"""A batching worker spends time only on its last item, so one timed item in this many suffices.

The value is a heuristic upper bound on batch sizes.
"""

_LEAST_SURPLUS: Final = 0.05
"""The minimum excess for a surplus. Less may be a remainder that is too small to ship.

Likewise, puts may be blocked for a smaller fraction of the time by chance. The value is a
heuristic.
"""


def without_surplus(
    history: History, who: Array, is_of_job: Array, stores: Sequence[StoreFacts]
) -> History:
    """Return a history in which the resources without work have no slots.

    Args:
        history: The history of `simpy_models.stores.ByRole`.
        who: The requester of each span; negative if it is unknown.
        is_of_job: Whether the requester of each span is a job.
        stores: The stays of the items.
    """
    excess = _excess(history)
    has_parts = _named(history, _of_parts(history, who, excess))
    is_surplus = (has_parts & (excess > 0)) | (history.holds_goods() & (excess > _LEAST_SURPLUS))
    # Each pass moves one stage upstream, because whatever only feeds a surplus is a surplus too.
    while (suppliers := _only_supply(history, who, is_of_job, is_surplus) & ~is_surplus).any():
        is_surplus |= suppliers
    has_no_work = has_parts | is_surplus | _named(history, _of_signals(stores))
    resources = [
        resource._replace(kind="other") if is_idle and resource.kind == "resource" else resource
        for resource, is_idle in zip(history.resources, has_no_work, strict=True)
    ]
    return history._replace(resources=resources)


def _named(history: History, names: Collection[str]) -> Array:
    """Return a mask of the resources with some names; a pool or a queue is two resources."""
    return np.isin([resource.name for resource in history.resources], list(names))


def _excess(history: History) -> Array:
    """Return each store's or container's permanent gain, as a fraction of what was taken.

    The result is infinite if it keeps puts waiting, and NaN if nothing was taken.
    """
    steps, spans, numbers = history.steps, history.spans, np.arange(len(history.resources))
    first, last = _settled(history)
    created = steps.time[steps.resource.searchsorted(numbers)]
    level = np.nan_to_num(steps.level, posinf=0)
    # Every fall in level is a withdrawal: levels 0, 3, 1, 4, 3 mean that 2 + 1 were taken. All
    # resources share one array, so `is_last` masks the step from one resource to the next.
    taken = history.sums(steps.resource, (level - np.roll(level, -1)).clip(0) * ~steps.is_last)
    # Use the lowest late level, not the final one. A stock that is refilled in batches may end
    # high, but only the part that is never drawn down is a permanent gain.
    lowest = np.full(len(numbers), np.inf)
    is_late = steps.lengths(first, last) > 0
    np.minimum.at(lowest, steps.resource[is_late], level[is_late])
    gain = ratio(lowest - level[steps.at(numbers, created)], taken)
    # A bounded store cannot grow, so its surplus shows up as blocked puts instead.
    blocked = history.sums(spans.resource, spans.lengths(-np.inf, last) * spans.is_put)
    is_blocking = blocked > _LEAST_SURPLUS * (last - created)
    # The level of a queue is that of its first resource, and its puts wait at the second.
    names = [each.name for each in history.resources]
    _, originals, store = np.unique(names, return_index=True, return_inverse=True)
    return np.where(np.bincount(store, is_blocking)[store] > 0, np.inf, gain[originals][store])


def _settled(history: History) -> tuple[float, float]:
    """Return the last quarter of the run, a rule of thumb for skipping the warm-up."""
    times = history.steps.time[np.isfinite(history.steps.time)]
    return times.max() - np.ptp(times) / 4, times.max()


def _only_supply(history: History, who: Array, is_of_job: Array, is_surplus: Array) -> Array:
    """Return whether each resource is held mostly by processes that produce only a surplus.

    A job that leaves goods behind, such as waste, is still a job. One that ends up as a part is
    not.
    """
    spans = history.spans
    is_wasted = is_surplus[spans.resource] & (history.in_role(QUEUE)[spans.resource] | ~is_of_job)
    # A process that also puts something useful anywhere is not a mere supplier.
    suppliers = np.setdiff1d(who[spans.is_put & is_wasted], who[spans.is_put & ~is_wasted])
    is_hold = (spans.phase == HOLDING) & (who >= 0)
    holds = history.sums(spans.resource[is_hold])
    of_others = history.sums(spans.resource[is_hold & ~np.isin(who, suppliers)])
    return np.asarray(2 * of_others < holds)


def _of_parts(history: History, who: Array, excess: Array) -> list[str]:
    """Return the queues whose items workers mostly combine with an item from another queue.

    If a worker takes from several queues without working in between, its job queue is the one that
    it waits for longest. If it is too busy to wait, the job queue is the one that grows most
    slowly, or failing that the one that it takes from first.
    """
    spans = history.spans
    is_of_gets = history.in_role(QUEUE) & history.having("store")
    rows = np.flatnonzero(is_of_gets[spans.resource] & (spans.phase == GRANTED) & (who >= 0))
    rows = rows[np.lexsort((spans.request[rows], spans.start[rows], who[rows]))]
    gets, size = spans.take(rows), len(history.resources)
    # The gets are sorted by worker and time. Two belong to one set if they were issued together
    # (`a.get() & b.get()`), or if the second was issued as soon as the first was granted.
    follows_at_once = (gets.start == np.roll(gets.start, 1)) | (gets.start == np.roll(gets.end, 1))
    begins_a_set = (np.diff(who[rows], prepend=-1) != 0) | ~follows_at_once

    first_get = np.full(size, np.inf)
    np.minimum.at(first_get, gets.resource, gets.request)
    starved = history.sums(spans.resource, spans.lengths(*_settled(history)))
    growth = np.where(excess > 0, excess, np.inf)
    # `lexsort` sorts by its last key first. Rank 0 is the most likely job queue.
    ranks = np.lexsort((first_get, growth, -starved)).argsort()
    rank = ranks[gets.resource]
    # The best-ranked get in each set is the job, and the others are parts. Each queue is then
    # classified by a majority vote of its gets.
    rank_of_job = np.minimum.reduceat(rank, np.flatnonzero(begins_a_set))
    is_part = rank > rank_of_job[begins_a_set.cumsum() - 1]
    has_parts = history.sums(gets.resource, np.where(is_part, 1, -1)) > 0
    return [history.resources[index].name for index in np.flatnonzero(has_parts)]


def _of_signals(stores: Sequence[StoreFacts]) -> list[str]:
    """Return the queues whose items, if they had to wait, then took none of their taker's time."""
    has_waited = (pl.col("left") > pl.col("entered")) & pl.col("left").is_finite()
    took_time = has_waited & (pl.col("done") > pl.col("left"))
    queues = (
        stays_of([store for store in stores if store.role == QUEUE])
        .group_by("resource")
        .agg(is_work=took_time.sum() * _LARGEST_BATCH >= has_waited.sum().clip(1))
    )
    return queues.filter(~pl.col("is_work"))["resource"].to_list()

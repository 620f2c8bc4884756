"""Finds the SimPy resources that cannot be the bottleneck, however long their queues are.

For example, an order arrives every 4 minutes, and a packer takes one order and one box and works
for 3 minutes. A press is fed a sheet every minute, and needs 2 minutes to turn it into a box. After
400 minutes, 100 boxes are in stock and 200 sheets are waiting for the press. These are the longest
queues in the model, yet a second press or packer would not ship any order sooner.

1. `_excess` finds that the box store keeps growing. In the last quarter of the run it never holds
   fewer than 75 boxes, and 100 were taken in all, so its excess is 0.75.
2. The model has declared that store as a stock, and goods that pile up are a *surplus*.
3. `_only_supply` follows the surplus upstream. The press only makes boxes, so it is excluded.
"""

from __future__ import annotations

from typing import Final

import numpy as np

from foundation_lab.analytics.utilisation.history import Array, UsageHistory, ratio
from foundation_lab.telemetry.resource_facts import HOLDING
from foundation_lab.telemetry.store_facts import QUEUE

_LEAST_SURPLUS: Final = 0.05
"""The minimum excess for a surplus. Less may be a remainder that is too small to ship.

Likewise, puts may be blocked for a smaller fraction of the time by chance. The value is a
heuristic.
"""


def without_surplus(history: UsageHistory, who: Array, is_of_job: Array) -> UsageHistory:
    """Return a history in which the resources without work have no slots.

    Args:
        history: The history of `simpy_models.stores.ByRole`.
        who: The requester of each span; negative if it is unknown.
        is_of_job: Whether the requester of each span is a job.
    """
    spans = history.spans
    starved = history.sums(spans.resource, spans.lengths(*_settled(history)) * ~spans.is_put)
    # Even a small gain is a surplus if nobody has had to wait for the goods lately.
    is_surplus = history.holds_goods() & (_excess(history) > np.where(starved, _LEAST_SURPLUS, 0))
    # Each pass moves one stage upstream, because whatever only feeds a surplus is a surplus too.
    while (suppliers := _only_supply(history, who, is_of_job, is_surplus) & ~is_surplus).any():
        is_surplus |= suppliers
    resources = [
        resource._replace(kind="other") if is_idle and resource.kind == "resource" else resource
        for resource, is_idle in zip(history.resources, is_surplus, strict=True)
    ]
    return history._replace(resources=resources)


def _excess(history: UsageHistory) -> Array:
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


def _settled(history: UsageHistory) -> tuple[float, float]:
    """Return the last quarter of the run, a rule of thumb for skipping the warm-up."""
    times = history.steps.time[np.isfinite(history.steps.time)]
    return times.max() - np.ptp(times) / 4, times.max()


def _only_supply(history: UsageHistory, who: Array, is_of_job: Array, is_surplus: Array) -> Array:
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

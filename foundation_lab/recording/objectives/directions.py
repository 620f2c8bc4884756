"""Finds limits that only a better system could miss, such as a lower limit on latency."""

from __future__ import annotations

from typing import TYPE_CHECKING

from foundation_lab.prose import code
from foundation_lab.recording.objectives import names

if TYPE_CHECKING:
    from collections.abc import Collection


def on_reversed_limits(at_most: Collection[str], at_least: Collection[str]) -> dict[str, str]:
    """Return a caution for each such metric. Limits on both sides are a deliberate range.

    Only shares and durations are checked. A count or a rate is often limited the other way round on
    purpose, to show that a limiter or a fault has acted.

    >>> list(on_reversed_limits(at_most=["web.p99"], at_least=["web.p50", "app.p50"]))
    ['app.p50']
    """
    upper, lower = set(map(_quantity, at_most)), set(map(_quantity, at_least))
    found = {}
    for metric in (*at_most, *at_least):
        key, limit = names.split(metric)[1], f"limit on {code(metric)}"
        if names.unit_of(key) not in {"share", "time"}:
            continue
        if names.higher_is_better(key) is True and _quantity(metric) not in lower:
            found[metric] = f"the upper {limit} cannot catch a drop; use at_least for that"
        elif names.higher_is_better(key) is False and _quantity(metric) not in upper:
            found[metric] = f"the lower {limit} cannot catch a rise; use at_most for that"
    return found


def _quantity(metric: str) -> tuple[str, str]:
    """Return whose metric it is and what it measures, since a limit on p99 also bounds p50."""
    whose, key = names.split(metric)
    if names.quantile_of(key) is not None:
        return whose, "latency"
    if names.deadline_of(key):
        return whose, key.rpartition("_")[0]
    return whose, "wait" if key.endswith("_wait") else key

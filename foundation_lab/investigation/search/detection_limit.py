"""What a search that found nothing could have found.

The answer is measured, not derived: an incident is planted in the middle of a series, and made
longer until the search finds it.
"""

from __future__ import annotations

import math
from collections.abc import Callable
from typing import Final

from foundation_lab.analytics.stats.floats import Numbers
from foundation_lab.investigation.search import signals
from foundation_lab.investigation.search.episodes import FEWEST_BLOCKS, find_episodes
from foundation_lab.investigation.search.incidents import Detector
from foundation_lab.investigation.search.signals import SignalSeries
from foundation_lab.investigation.search.windows import SignalTable
from foundation_lab.units.formatting import window_text

_Fault = Callable[[Numbers, Numbers], Numbers]
"""Returns the totals of windows during a fault, given their counts and their totals."""


def _multiply(factor: float) -> _Fault:
    return lambda counts, totals: totals + counts * math.log(factor)


_PLANTED: Final[dict[signals.Signal, tuple[str, _Fault]]] = {
    signals.FAILURES: ("an outage", lambda counts, _: counts),
    signals.LATENCY: ("twice the latency", _multiply(2)),
    signals.LATENCY_METRIC: ("twenty times the latency", _multiply(20)),
    signals.RESOURCE_METRIC: ("twenty times the use of a resource", _multiply(20)),
    signals.LOGGED_ERROR: ("a burst of errors", lambda _, totals: 10 * totals + 1),
}
"""The faults that are tried, in this order, each with its name in the sentence."""

_MOST_STATED: Final = 2
"""The examples that fit into one sentence."""


def describe_reach(
    table: SignalTable, *, has_queue: bool = False, has_outcomes: bool = True
) -> str | None:
    """Return a sentence on the shortest incidents that would have been found, if any would.

    If the requests always queue, it promises nothing about latency: a slowdown may pass for chance.
    """
    examples: list[str] = []
    is_blind = {signals.LATENCY: has_queue, signals.FAILURES: not has_outcomes}
    for signal, (fault_name, fault) in _PLANTED.items():
        own = [each for each in table.series if each.signal is signal]
        if is_blind.get(signal):
            continue
        if own and len(examples) < _MOST_STATED:
            busiest = max(own, key=lambda each: (each.counts.sum(), not each.name))
            if (length := _find_shortest(table, busiest, fault)) is not None:
                examples.append(f"{fault_name} for {window_text(_round_up(length))}")
    if not examples:
        return None
    return f"The search would have found {', or '.join(examples)}; it can miss shorter incidents."


def _round_up(seconds: float) -> float:
    """Return whole hours or minutes if there are several, and else two digits."""
    digits = 10.0 ** (math.floor(math.log10(seconds)) - 1)
    unit = next((each for each in (3_600, 60) if seconds >= 2 * each), digits)
    return round(math.ceil(seconds / unit) * unit, 9)


def _find_shortest(table: SignalTable, series: SignalSeries, fault: _Fault) -> float | None:
    """Return the seconds for which a fault must last to be an incident."""
    if len(series.counts) < FEWEST_BLOCKS:
        return None
    first, windows = len(series.counts) // 2, 2
    while first + windows < len(series.counts):
        inside = slice(first, first + windows)
        totals = series.totals.copy()
        totals[inside] = fault(series.counts[inside], totals[inside])
        episodes = find_episodes(series._replace(totals=totals))
        changes = Detector(table, episodes).find_changes()
        start, end = series.first[first], series.first[first + windows]
        incidents = [each for each in changes if each.kind == "incident"]
        if any(each.start < end and start <= each.end for each in incidents):
            return float(end - start)
        windows *= 2
    return None

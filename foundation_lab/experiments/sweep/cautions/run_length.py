"""Caveats for metrics that depend on the length of the runs.

There are three: a saturated resource, a backlog that is still growing, and latency that has not
reached a steady state. Each implies the next, so a setting gets only the first that applies.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Iterator, Sequence
from typing import Final

from foundation_lab.analytics.run_metrics.outcome import Outcome
from foundation_lab.analytics.streams.backlog import Backlog
from foundation_lab.experiments.sweep.cautions.listing import Settings, in_runs, listed, work_in
from foundation_lab.prose import Note
from foundation_lab.telemetry.events.simpy import is_simpy_model
from foundation_lab.units.formatting import share_text

_NEAR_SATURATION: Final = 0.9
"""From this utilisation on, a single server needs thousands of requests to settle."""


def cautions(settings: Settings, *, only_overload: bool = False) -> Iterator[str]:
    """Yield the cautions on the length of some runs, or only those on saturation and backlogs."""
    saturated: dict[tuple[str, str], dict[str, str]] = defaultdict(dict)
    growing, short = {}, {}
    for label, every in settings.items():
        runs = [run for run in every if run.load is not None]
        if all(run.is_batch for run in runs):  # a longer run would only be idle for longer
            continue
        resource, utilisation = _busiest(runs)
        if utilisation >= _NEAR_SATURATION:
            saturated[resource, overloaded_work(every)][label] = share_text(utilisation)
        elif count := _count_if_common(runs, _has_any_backlog):
            growing[label] = count
        elif count := _count_if_common(runs, lambda run: run.is_too_short):
            short[label] = count

    # A SimPy model has no latency unless it declares an entity, but it always has waits.
    is_of_simpy = any(is_simpy_model(run.events) for every in settings.values() for run in every)
    settles = "the waits settle" if is_of_simpy else "latency settles"
    run_longer = f"use longer runs to see whether {settles}."
    for (resource, work), shares in saturated.items():
        meaning = f"and the backlog of {work} kept growing" if work else "which is near saturation"
        yield Note(
            f"The utilisation of {resource} was {listed(shares, settings)}, {meaning}", run_longer
        )
    if growing:
        where = in_runs(growing, settings)
        yield Note(f"A backlog was still growing or had not cleared at the end {where}", run_longer)
    if only_overload or not short:
        return
    where = in_runs(short, settings)
    if any(run.clients and not run.windows for label in short for run in settings[label]):
        # Aggregates have no latencies over time, so this was estimated from the load.
        yield Note(f"The time may have been too short for latency to settle {where}", run_longer)
    else:
        # A leak, a rush hour and a slowly settling queue all look like this within one run.
        yield Note(
            f"Latency was not steady {where}",
            "see `lab.trends(results)`; if it finds no trend, the runs are too short.",
        )


def overloaded_work(every: Sequence[Outcome]) -> str:
    """Return the words for work that piles up while a resource is saturated; empty if none does.

    Either sign alone may be harmless: a late burst leaves a backlog, and closed-loop users can keep
    a server busy for ever.
    """
    if not is_saturated(every):
        return ""
    runs = [run for run in every if run.load is not None]
    counts = Counter(
        words
        for run in runs
        for words, work in work_in(run).items()
        if run.backlog_of(work) is Backlog.GROWING
    )
    return next((words for words, count in counts.items() if 2 * count >= len(runs)), "")


def is_saturated(every: Sequence[Outcome]) -> bool:
    """Return whether a resource with a queue was nearly always busy, other than with one batch."""
    runs = [run for run in every if run.load is not None]
    return not all(run.is_batch for run in runs) and _busiest(runs)[1] >= _NEAR_SATURATION


def _busiest(runs: Sequence[Outcome]) -> tuple[str, float]:
    """Return the resource with a queue that has the highest mean utilisation, and that mean."""
    means: dict[str, float] = defaultdict(float)
    with_queue = set()
    for load in (run.load for run in runs if run.load is not None):
        with_queue |= load.utilisation.keys() - load.without_queue
        for resource, utilisation in load.utilisation.items():
            means[resource] += utilisation / len(runs)
    queued = ((resource, mean) for resource, mean in means.items() if resource in with_queue)
    return max(queued, key=lambda item: item[1], default=("", 0.0))


def _count_if_common(runs: Sequence[Outcome], applies: Callable[[Outcome], bool]) -> int:
    """Return the number of runs to which something applies; 0 if that is less than half."""
    count = sum(map(applies, runs))
    return count if 2 * count >= len(runs) else 0


def _has_any_backlog(run: Outcome) -> bool:
    """Return whether work piled up, if only in a service whose callers have given up on it."""
    work = work_in(run).values()
    # Work that hangs has a caution of its own.
    if any(run.backlog_of(each).has_built_up and not each.stuck for each in work):
        return True
    return bool(run.crowded_services) and not any(each.stuck for each in work)

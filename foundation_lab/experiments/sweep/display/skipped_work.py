"""Finds the settings in which the same requests lead to less background work.

No metric gets worse if most invoices are never sent: queues drain, and journeys get shorter. A
sweep keeps only totals, so each setting's jobs are compared with those of the setting that sends
the most per request. A drop counts only if less load, failures, a backlog or another route cannot
account for it.
"""

from __future__ import annotations

import math
from collections import Counter
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np

from foundation_lab.analytics.comparisons.skip_rule import LEAST_SHARE, is_skipped, skip_clause
from foundation_lab.prose import code
from foundation_lab.units.formatting import first_few, joined

if TYPE_CHECKING:
    from collections.abc import Collection, Sequence

    from foundation_lab.analytics.run_metrics.outcome import Outcome
    from foundation_lab.experiments.sweep.results import Results

_MOST_NAMED: Final = 4


class Shortfall(NamedTuple):
    """The share of a consumer's jobs that the setting at `place` lacks, compared with another.

    It is a range if the clients' loads differ by unequal factors.
    """

    place: int
    reference: int
    consumer: str
    least: float
    most: float


class _Totals(NamedTuple):
    """The jobs by consumer, the successful requests by client, and what became of the rest."""

    jobs: Counter[str]
    requests: Counter[str]
    failed: int
    waiting: int

    @classmethod
    def of(cls, runs: Sequence[Outcome]) -> _Totals:
        jobs, requests, failed, waiting = Counter[str](), Counter[str](), 0, 0
        for run in (run for run in runs if not run.error):
            jobs.update({each.name: each.started for each in run.consumers})
            requests.update({each.name: each.ok for each in run.clients})
            failed += sum(each.finished - each.ok for each in (*run.consumers, *run.clients))
            waiting += sum(each.unfinished for each in run.consumers)
        return cls(+jobs, +requests, failed, waiting)


def shortfalls(results: Results) -> list[Shortfall]:
    """Return each setting that skips the jobs of a consumer, in the order of the settings."""
    every = (_Totals.of(runs.finished) for runs in results.runs)
    places = {place: each for place, each in enumerate(every) if each.requests}
    totals, clients = list(places.values()), results.clients
    names = list(dict.fromkeys(name for each in totals for name in each.jobs))
    requests = np.array([[each.requests[client] for client in clients] for each in totals], float)
    jobs = np.array([[each.jobs[name] for name in names] for each in totals])
    found, tries = [], len(totals) * (len(totals) - 1) * len(names)
    for row, (place, own) in enumerate(places.items() if tries else ()):
        # Totals do not say who publishes. Assume that it is the client whose load is lowest,
        # relative to the other setting, or a timer if all loads are higher.
        ratios = np.full(requests.shape, np.nan)
        np.divide(requests[row], requests, out=ratios, where=requests > 0)
        loads = np.nanmin(ratios, axis=1).clip(max=1)
        unlikeness = np.nanmax(ratios, axis=1) - loads
        for name, expected in zip(names, jobs.T * loads, strict=True):
            # Of the settings that show the most jobs to be due, take the most similar in load.
            is_telling = expected >= (1 - LEAST_SHARE) * expected.max()
            best = int(np.where(is_telling, unlikeness, np.inf).argmin())
            if _is_short(name, totals[best], own, float(loads[best]), tries):
                shares = _missing_shares(name, totals[best], own)
                found.append(Shortfall(place, list(places)[best], name, *shares))
    return sorted(found)


def on_skipped_work(results: Results, among: Collection[int] | None = None) -> str:
    """Return a clause on the settings, of all or `among` some, that skip jobs; or an empty text."""
    found = [each for each in shortfalls(results) if among is None or each.place in among]
    if not found:
        return ""
    worst = max(found, key=lambda each: each.least)
    found = [each for each in found if each.consumer == worst.consumer]
    names = [code(results.labels[each.place]) for each in found]
    settings = joined(names) if len(names) <= _MOST_NAMED else first_few(names, _MOST_NAMED)
    shares = min(each.least for each in found), max(each.most for each in found)
    reference = code(results.labels[worst.reference])
    return f"with {settings}, {skip_clause(worst.consumer, *shares)}, compared with {reference}"


def _is_short(name: str, reference: _Totals, own: _Totals, load: float, tries: int) -> bool:
    """Return whether jobs are missing without a good reason, at `load` times the requests."""
    expected = load * reference.jobs[name]
    # Jobs may have gone to another consumer, or be held up at an earlier one. Failures go both
    # ways: they stop work from reaching the next stage, and feed a dead-letter queue.
    moved = sum(max(count - load * reference.jobs[each], 0) for each, count in own.jobs.items())
    held_up = max(own.waiting - load * reference.waiting, 0)
    seen = own.jobs[name] + moved + held_up + abs(own.failed - load * reference.failed)
    # The variance of a Poisson count is its mean, and scaling the count squares the factor.
    return is_skipped(expected - seen, expected, math.sqrt(load * expected + seen), tries)


def _missing_shares(name: str, reference: _Totals, own: _Totals) -> tuple[float, float]:
    """Return the least and the most that is missing, depending on which client publishes."""

    def at(load: float) -> float:
        return 1 - own.jobs[name] / (load * reference.jobs[name])

    counts = np.array([(own.requests[each], n) for each, n in reference.requests.items()])
    shares = [at(float(new / old)) for new, old in counts]
    if max(shares) - min(shares) < LEAST_SHARE:  # random arrivals never match exactly
        shares = [at(float(counts[:, 0].sum() / counts[:, 1].sum()))]
    return min(shares), max(shares)

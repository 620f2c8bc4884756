"""Finds the settings in which the same requests lead to far less background work.

No metric gets worse if most invoices are never sent: queues drain, and journeys get shorter. A
sweep keeps only totals, so each setting's jobs are compared with those of the setting that sends
the most per request. A drop counts only if less load, failures, a backlog or another route cannot
account for it.
"""

from __future__ import annotations

import math
from collections import Counter
from typing import TYPE_CHECKING, Final, NamedTuple

from foundation_lab.formatting import first_few, joined, share_text
from foundation_lab.presentation.prose import code

if TYPE_CHECKING:
    from collections.abc import Collection, Sequence

    from foundation_lab.experiments.outcome import Outcome
    from foundation_lab.experiments.results import Results

_MOST_KEPT: Final = 0.8
"""A drop is worth a headline from a fifth of the jobs per request."""

_DEVIATIONS: Final = 4
"""The standard deviations of a count by which it must fall; a sweep tries many pairs."""

_MOST_NAMED: Final = 4


class Shortfall(NamedTuple):
    """The share of a consumer's jobs that the setting at `place` lacks, compared with another."""

    place: int
    reference: int
    consumer: str
    share: float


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
            waiting += sum(each.in_flight for each in run.consumers)
        return cls(+jobs, +requests, failed, waiting)


def shortfalls(results: Results) -> list[Shortfall]:
    """Return each setting that skips the jobs of a consumer, in the order of the settings."""
    totals = {at: _Totals.of(runs.finished) for at, runs in enumerate(results.runs)}
    totals = {at: each for at, each in totals.items() if each.requests}
    found = []
    for name in dict.fromkeys(name for each in totals.values() for name in each.jobs):
        per_request = {at: each.jobs[name] / each.requests.total() for at, each in totals.items()}
        reference = max(per_request, key=per_request.__getitem__)
        for place, own in totals.items():
            if share := _missing_share(name, totals[reference], own):
                found.append(Shortfall(place, reference, name, share))
    return sorted(found)


def on_skipped_work(results: Results, among: Collection[int] | None = None) -> str:
    """Return a clause on the settings, of all or `among` some, that skip jobs; or an empty text."""
    found = [each for each in shortfalls(results) if among is None or each.place in among]
    if not found:
        return ""
    worst = max(found, key=lambda each: each.share)
    names = [code(results.labels[each.place]) for each in found if each.consumer == worst.consumer]
    settings = joined(names) if len(names) <= _MOST_NAMED else first_few(names, _MOST_NAMED)
    return (
        f"with {settings}, {code(worst.consumer)} received {'up to ' * (len(names) > 1)}"
        f"{share_text(worst.share)} fewer jobs per request than with "
        f"{code(results.labels[worst.reference])}"
    )


def _missing_share(name: str, reference: _Totals, own: _Totals) -> float:
    """Return the share of the expected jobs that is missing; 0 if that may have a good reason."""
    # Any client may be the publisher, so assume that it is the one whose load fell most.
    load = min(own.requests[client] / count for client, count in reference.requests.items())
    expected = load * reference.jobs[name]
    # Jobs may have gone to another consumer, or be held up at an earlier one. Failures go both
    # ways: they stop work from reaching the next stage, and feed a dead-letter queue.
    moved = sum(max(count - load * reference.jobs[each], 0) for each, count in own.jobs.items())
    held_up = max(own.waiting - load * reference.waiting, 0)
    seen = own.jobs[name] + moved + held_up + abs(own.failed - load * reference.failed)
    least = min(_MOST_KEPT * expected, expected - _DEVIATIONS * math.sqrt(expected + seen))
    return 1 - own.jobs[name] / expected if seen < least else 0.0

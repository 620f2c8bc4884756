"""Finds the settings in which the same requests lead to far less background work.

No default metric gets worse if most invoices are never sent, and journeys even get shorter. A sweep
keeps only totals, so a consumer's jobs are compared with the successful requests of every client:
if no client lost nearly as much, then less load does not explain the drop.
"""

from __future__ import annotations

import math
from collections import Counter
from typing import TYPE_CHECKING, Final, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.experiments.outcome import Outcome
    from foundation_lab.experiments.results import Results

_MOST_KEPT: Final = 0.8
"""A drop is worth a headline from a fifth of the jobs per request."""

_DEVIATIONS: Final = 4
"""The standard deviations of a count by which it must fall; a sweep tries many pairs."""


class Shortfall(NamedTuple):
    """The jobs that a consumer received in the paired runs of the baseline and of a setting."""

    place: int
    consumer: str
    before: int
    after: int


def largest_shortfall(results: Results) -> Shortfall | None:
    """Return the consumer and the setting that lost the most jobs, if any did."""
    baseline, *others = results.runs
    found = (
        each
        for place, runs in enumerate(others, start=1)
        for each in _shortfalls(place, baseline.paired_with(runs))
    )
    return max(found, key=lambda each: each.before - each.after, default=None)


def _shortfalls(place: int, pairs: Sequence[tuple[Outcome, Outcome]]) -> Iterator[Shortfall]:
    jobs: list[Counter[str]] = [Counter(), Counter()]
    requests: list[Counter[str]] = [Counter(), Counter()]
    for pair in pairs:
        for side, run in enumerate(() if any(run.error for run in pair) else pair):
            jobs[side].update({each.name: each.started for each in run.consumers})
            requests[side].update({each.name: each.ok for each in run.clients})
    # Jobs that went to another consumer, such as an express lane, are not lost.
    moved = (jobs[1] - jobs[0]).total()
    loads = [requests[1][name] / count for name, count in (+requests[0]).items()]
    for name, before in jobs[0].items() if loads else ():
        expected, after = before * min(1, *loads), jobs[1][name] + moved
        if after < min(_MOST_KEPT * expected, expected - _DEVIATIONS * math.sqrt(expected + after)):
            yield Shortfall(place, name, before, jobs[1][name])

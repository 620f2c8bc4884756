"""Finds the single-run findings that occur at the same time in most seeds.

A fault or a load change happens at the same time in every run, whereas random fluctuations do not.
If most seeds have a finding at the same time, it is therefore a property of the system.
"""

from __future__ import annotations

from collections.abc import Sequence
from statistics import median
from typing import Any, Final, NamedTuple

import numpy as np

from foundation_lab.recording.aggregates.intervals import LEAST_RUNS

PLACES: Final = 40
"""A finding with no duration, such as a change point, covers one of this many parts of the run.

A queue lags behind its cause, so the same cause does not appear at exactly the same time.
"""

NEARLY_ALL: Final = 0.75
"""If this fraction of seeds has findings at different times, the system is producing them.

Faults at random times have this effect. With heavy tails, a third of healthy runs has a finding.
"""

SOME: Final = 1 / 3
"""If this fraction of seeds has large findings at different times, the result is undecided."""

_CHANCE: Final = 0.05
"""The accepted probability that findings at random times coincide somewhere in a run."""


class FindingSpan(NamedTuple):
    """The seed and time span of one finding, and its row in that run's result."""

    seed: int
    start: float
    end: float
    row: Any


def coinciding(
    spans: Sequence[FindingSpan], seeds: int, length: float
) -> tuple[list[list[FindingSpan]], list[FindingSpan]]:
    """Split spans into groups that at least half of the seeds share, and the remainder.

    Args:
        spans: The findings of all runs.
        seeds: The number of runs, including those without a finding.
        length: The length of a run.

    Returns:
        The groups in time order, each with one span per seed that shows it, and the other spans.
    """
    needed = max(seeds / 2, min(LEAST_RUNS, seeds))
    candidates, rest = [], list(spans)
    while len(group := _most_shared(rest)) >= needed:
        start, end = median(span.start for span in group), median(span.end for span in group)
        # In some seeds, one period is split into several. They all belong to this finding.
        parts = [span for span in rest if span.start <= end and start <= span.end]
        rest = [span for span in rest if span.start > end or start > span.end]
        candidates.append((group, parts))

    # With many findings, some coincide by chance. Those shared by all seeds are not noise.
    doubtful = [span for group, parts in candidates if len(group) < seeds for span in parts]
    noise = _covered([*rest, *doubtful])
    shared = []
    for group, parts in candidates:
        others = noise - (_covered(parts) if len(group) < seeds else 0)
        if _chance(len(group), seeds, others / seeds / length) * PLACES <= _CHANCE:
            shared.append(group)
        else:
            rest += parts
    return sorted(shared, key=lambda group: median(span.start for span in group)), rest


def _most_shared(spans: Sequence[FindingSpan]) -> list[FindingSpan]:
    """Find the instant that the most seeds cover, and return one span from each of those seeds."""
    if not spans:
        return []
    seeds, starts, ends = (np.array([span[field] for span in spans]) for field in range(3))
    instants = np.unique(starts)
    counts = np.zeros(len(instants), dtype=np.int64)
    for seed in np.unique(seeds):
        begun = np.sort(starts[seeds == seed]).searchsorted(instants, "right")
        counts += begun > np.sort(ends[seeds == seed]).searchsorted(instants, "left")
    instant = instants[counts.argmax()]
    return list({span.seed: span for span in spans if span.start <= instant <= span.end}.values())


def _covered(spans: Sequence[FindingSpan]) -> float:
    """Return the total time that the spans cover, summed across seeds."""
    total, reached = 0.0, dict[int, float]()
    for span in sorted(spans, key=lambda span: span.start):
        begin = max(span.start, reached.get(span.seed, span.start))
        total += max(span.end - begin, 0)
        reached[span.seed] = max(begin, span.end)
    return total


def _chance(count: int, seeds: int, share: float) -> float:
    """Return the probability of a finding in `count` or more seeds, given `share` per seed."""
    from scipy.special import bdtrc  # noqa: PLC0415  (heavy)

    return float(bdtrc(count - 1, seeds, min(max(share, 0), 1)))

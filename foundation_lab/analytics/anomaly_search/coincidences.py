"""Which findings of single runs occur at the same time in most seeds.

A fault or a change of the load comes at the same time in every run, and chance does not. So a time
at which most seeds have a finding belongs to the system.
"""

from __future__ import annotations

from collections.abc import Sequence
from statistics import median
from typing import Any, Final, NamedTuple

import numpy as np

from foundation_lab.recording.aggregates.intervals import LEAST_RUNS

PLACES: Final = 40
"""A finding without a length, such as a change, counts for one of this many parts of the run. A
queue follows its cause with a delay, so the same cause does not show at the same instant."""

NEARLY_ALL: Final = 0.75
"""If this share of the seeds has findings at times of their own, the system produces them, as it
does with faults at random times. With heavy tails, a third of the healthy runs has one."""

SOME: Final = 1 / 3
"""From this share of the seeds on, large findings at different times are undecided."""

_CHANCE: Final = 0.05
"""How often findings at random times may coincide anywhere in a run."""


class Span(NamedTuple):
    """The time of one finding in the run with a seed, and its row of that run's result."""

    seed: int
    start: float
    end: float
    row: Any


def coinciding(
    spans: Sequence[Span], seeds: int, length: float
) -> tuple[list[list[Span]], list[Span]]:
    """Return the groups of spans that at least half of the seeds share, and the other spans.

    Args:
        spans: The findings of all runs.
        seeds: The number of runs, also of those without a finding.
        length: The length of a run.

    Returns:
        The groups in the order of time; each has one span of each of its seeds.
    """
    needed = max(seeds / 2, min(LEAST_RUNS, seeds))
    candidates, rest = [], list(spans)
    while len(group := _most_shared(rest)) >= needed:
        start, end = median(span.start for span in group), median(span.end for span in group)
        # In some seeds, one period falls into several. They are all part of this finding.
        parts = [span for span in rest if span.start <= end and start <= span.end]
        rest = [span for span in rest if span.start > end or start > span.end]
        candidates.append((group, parts))

    # If the runs are full of findings, some coincide by chance. What all seeds share is no noise.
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


def _most_shared(spans: Sequence[Span]) -> list[Span]:
    """Return a span of each seed that has one at the instant at which most seeds have one."""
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


def _covered(spans: Sequence[Span]) -> float:
    """Return the time that some spans cover, added up over their seeds."""
    total, reached = 0.0, dict[int, float]()
    for span in sorted(spans, key=lambda span: span.start):
        begin = max(span.start, reached.get(span.seed, span.start))
        total += max(span.end - begin, 0)
        reached[span.seed] = max(begin, span.end)
    return total


def _chance(count: int, seeds: int, share: float) -> float:
    """Return the chance that at least `count` seeds have a finding that each has with a `share`."""
    from scipy.special import bdtrc  # noqa: PLC0415  (heavy)

    return float(bdtrc(count - 1, seeds, min(max(share, 0), 1)))

"""Compares the CPU times of several ways to do the same job, run in turn in this process.

Each round runs every candidate once, every other round in reverse order, so that a machine that
slows down or a heap that grows does not favour one of them. What counts is the median, and
the ratios of the single rounds show how far it can be trusted.
"""

from __future__ import annotations

import gc
import math
import statistics
import time
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, TypeVar

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

T = TypeVar("T")


@dataclass(frozen=True)
class Candidate:
    """One way to do the job.

    Attributes:
        run: Does the job at a given size, and returns what came out; this is what is timed.
        facts: Makes of what came out what the candidates are to agree on; not timed.
    """

    run: Callable[[int], Any]
    facts: Callable[[Any], Any] = lambda result: result


class Times(dict[str, float]):
    """The median CPU seconds of each candidate, from those of its rounds."""

    def __init__(self, rounds: Mapping[str, Sequence[float]]) -> None:
        super().__init__({name: statistics.median(times) for name, times in rounds.items()})
        self.rounds = rounds

    def spread(self, ours: str, theirs: str) -> tuple[float, float] | None:
        """Return the factors by which theirs / ours may be lower and higher; None for one round.

        Their range holds the median ratio of a round with a confidence of about 95 % (sign test).
        For up to seven rounds, it reaches from the lowest ratio to the highest; with three, its
        confidence is 75 %.
        """
        pairs = list(zip(self.rounds[ours], self.rounds[theirs], strict=True))
        if len(pairs) < 2 or min(map(min, pairs)) <= 0:
            return None
        ratio = self[theirs] / self[ours]
        factors = sorted(other / own / ratio for own, other in pairs)
        left_out = max(0, math.floor(len(pairs) / 2 - 0.98 * math.sqrt(len(pairs))))
        return min(factors[left_out], 1.0), max(factors[-1 - left_out], 1.0)


def compare_times(
    candidates: Mapping[str, Candidate],
    *,
    rounds: int,
    size: int,
    agree: Callable[[dict[str, Any]], None],
) -> Times:
    """Return the median CPU seconds of each candidate.

    Args:
        candidates: The candidates by name.
        rounds: How often each runs, after a warm-up at a twentieth of the size.
        size: How large the job is.
        agree: Given the facts of each candidate after every round; leaves the program when they
            are not the same.
    """
    for candidate in candidates.values():
        candidate.facts(candidate.run(max(1, size // 20)))
    seconds: dict[str, list[float]] = {name: [] for name in candidates}
    for number in range(rounds):
        facts = {}
        for name in list(candidates)[:: -1 if number % 2 else 1]:
            candidate = candidates[name]
            took, result = timed(lambda run=candidate.run: run(size))
            seconds[name].append(took)
            facts[name] = candidate.facts(result)
            del result  # what one candidate leaves behind must not burden the next
        agree(facts)
    return Times(seconds)


def timed(call: Callable[[], T]) -> tuple[float, T]:
    """Call, and return the CPU seconds that it took, and what it returned."""
    gc.collect()
    began = time.process_time()
    result = call()
    return time.process_time() - began, result


def same(what: str, ours: Sequence[Any], theirs: Sequence[Any]) -> None:
    """Leave the program unless two sequences are equal, item by item.

    Raises:
        SystemExit: They are not; the message names the first difference.
    """
    for number, (mine, other) in enumerate(zip(ours, theirs, strict=False)):
        if mine != other:
            message = f"the models part: {what} {number} is {mine!r} here and {other!r} there"
            raise SystemExit(message)
    if len(ours) != len(theirs):
        message = f"the models part: {len(ours)} times {what} here and {len(theirs)} there"
        raise SystemExit(message)

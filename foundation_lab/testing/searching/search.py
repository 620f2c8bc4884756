"""The search: disturbed runs of a test, whose failures are shrunk, confirmed and grouped."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from foundation_lab.testing.searching.controls import Controls

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.testing.searching.failures import Failure
    from foundation_lab.testing.searching.guidance import Guidance
    from foundation_lab.testing.searching.points import Point
    from foundation_lab.testing.searching.run import Outcome, Run


@dataclass
class Finding:
    """A group of runs with the same failure.

    Attributes:
        failure: The failure.
        points: The fewest disturbances known to cause it.
        notes: What the failure needs, if that makes it less serious.
        first_run: The number of the run that showed it.
        runs: The number of runs in the group.
    """

    failure: Failure
    points: tuple[Point, ...]
    notes: list[str]
    first_run: int
    runs: int = 1


@dataclass
class Result:
    """What a search has found.

    Attributes:
        findings: The findings, those without notes first.
        runs: The number of disturbed runs, without those for shrinking.
        is_exhausted: Whether all combinations of disturbances were tried.
        unrepeated: Failures that did not occur again with the same disturbances.
        spoiled_by: The disturbances of a run after which the test failed without any.
    """

    findings: list[Finding] = field(default_factory=list)
    runs: int = 0
    is_exhausted: bool = False
    unrepeated: list[Failure] = field(default_factory=list)
    spoiled_by: tuple[Point, ...] | None = None


class Search:
    """A search for disturbances that make a test fail.

    Args:
        execute: Runs the test with disturbances at some points.
        plain: A run without disturbances, which has passed.
        guidance: Chooses the points.
    """

    def __init__(
        self, execute: Callable[[tuple[Point, ...]], Run], plain: Run, guidance: Guidance
    ) -> None:
        self._execute = execute
        self._controls = Controls(plain, self._outcome)
        self._guidance = guidance
        self._result = Result()
        self._findings: dict[Failure, Finding] = {}
        self._outcomes: dict[tuple[Point, ...], Outcome] = {(): plain.outcome()}
        self._first_failed: tuple[Point, ...] | None = None
        guidance.learn(plain)

    def run(self, runs: int, *, keeps_going: bool = False) -> Result:
        """Try up to `runs` runs; stop at the first finding without a note, unless `keeps_going`."""
        result = self._result
        while result.runs < runs and result.spoiled_by is None:
            points = self._guidance.next_points()
            if points is None:
                result.is_exhausted = self._guidance.is_complete
                break
            result.runs += 1
            outcome = self._try(points)
            if outcome.finding is not None:
                self._examine(outcome.finding, outcome)
            if not keeps_going and any(not one.notes for one in self._findings.values()):
                break
        result.findings = sorted(self._findings.values(), key=lambda one: bool(one.notes))
        return result

    def _try(self, points: tuple[Point, ...]) -> Outcome:
        run = self._execute(points)
        self._guidance.learn(run)
        outcome = self._outcomes[points] = run.outcome()
        if outcome.failure is None:
            self._first_failed = None
        elif self._first_failed is None:
            self._first_failed = points
        return outcome

    def _outcome(self, points: tuple[Point, ...]) -> Outcome:
        if points not in self._outcomes:
            self._outcomes[points] = self._execute(points).outcome()
        return self._outcomes[points]

    def _examine(self, failure: Failure, outcome: Outcome) -> None:
        """Add a failed run to its group; it stands for the group if its case is stronger."""
        known = self._findings.get(failure)
        if known is None or known.notes:
            outcome = self._shrink(failure, outcome)
            failure = outcome.finding or failure
            known = self._findings.get(failure)
        if self._controls.is_only_the_fault(failure, outcome):
            return
        if known is not None:
            known.runs += 1
            if not known.notes:
                return
        notes = self._controls.notes(failure, outcome)
        if (known is None or not notes) and self._is_confirmed(failure, outcome):
            runs = 1 if known is None else known.runs
            self._findings[failure] = Finding(
                failure, outcome.points, notes, self._result.runs, runs
            )

    def _shrink(self, failure: Failure, outcome: Outcome) -> Outcome:
        """Remove one disturbance at a time, as long as the test fails in the same way.

        Then try a hold in place of each nap, which shows that the failure does not need time.
        """
        for point in outcome.points:
            smaller = self._outcome(tuple(other for other in outcome.points if other != point))
            if failure.is_like(smaller.finding):
                outcome = smaller
        for nap in [point for point in outcome.points if point.kind == "nap"]:
            held = tuple(nap.of_kind("hold") if one == nap else one for one in outcome.points)
            if failure.is_like(self._outcome(held).finding):
                outcome = self._outcome(held)
        return outcome

    def _is_confirmed(self, failure: Failure, outcome: Outcome) -> bool:
        """Return whether the test still passes without the disturbances, and fails with them."""
        if self._execute(()).error is not None:
            self._result.spoiled_by = self._first_failed or outcome.points
            return False
        if outcome.points and failure.is_like(self._execute(outcome.points).outcome().finding):
            return True
        if failure not in self._result.unrepeated:
            self._result.unrepeated.append(failure)
        return False

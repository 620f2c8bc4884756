"""The search: disturbed runs of a test, whose failures are shrunk, confirmed and grouped."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final

from foundation_lab.testing.races.controls import Controls

if TYPE_CHECKING:
    from collections.abc import Callable, Collection

    from foundation_lab.testing.races.failures import RunFailure
    from foundation_lab.testing.races.guidance import Guidance
    from foundation_lab.testing.races.run import Outcome, RunSurvey
    from foundation_lab.testing.trials.points import Point


HORIZON: Final = 500
"""The most runs by which a search's share is measured; within a budget, its runs have no limit."""


@dataclass
class RaceFinding:
    """A group of runs with the same failure.

    An exception of a task or a callback is no failure if the code retrieves it, if it reports a
    broken connection, or if it occurs while ``asyncio.run`` shuts down. If a failure may need a
    slow machine or free-threaded Python, a note says so, and the search continues.

    Attributes:
        failure: The failure.
        points: The fewest disturbances known to cause it.
        notes: What the failure needs, if that makes it less serious.
        first_run: The number of the run that showed it.
        runs: The number of runs in the group.
        needs_only_slowness: Whether the test merely assumes a fast machine.
    """

    failure: RunFailure
    points: tuple[Point, ...]
    notes: list[str]
    first_run: int
    runs: int = 1
    needs_only_slowness: bool = False

    @property
    def doubt(self) -> int:
        """0 for a finding without notes, 2 for one that needs only slowness, else 1."""
        return bool(self.notes) + self.needs_only_slowness


@dataclass
class Result:
    """What a search has found.

    Attributes:
        findings: The findings, by their failure.
        runs: The number of disturbed runs, without those for shrinking.
        is_exhausted: Whether all combinations of disturbances were tried.
        unrepeated: Failures that did not occur again with the same disturbances.
        spoiled_by: The disturbances of a run after which the test failed without any.
        lost_run: Why a run has given no result, if one has not.
    """

    findings: dict[RunFailure, RaceFinding] = field(default_factory=dict)
    runs: int = 0
    is_exhausted: bool = False
    unrepeated: list[RunFailure] = field(default_factory=list)
    spoiled_by: tuple[Point, ...] | None = None
    lost_run: str = ""


class LostRun(Exception):
    """A run has given no result, which ends its search; the message says why."""


def run_in_turns(
    searches: Collection[RaceSearch], may_continue: Callable[[], bool], *, keeps_going: bool = False
) -> bool:
    """Run the searches of one test, so that each has always used the same share of its runs.

    They stop at the first finding without a note, unless `keeps_going`. They pause if
    `may_continue` denies the next run; another call then continues with that run.

    Returns:
        Whether they are over.
    """
    while unfinished := [search for search in searches if not search.is_over]:
        if not may_continue():
            return False
        search = min(unfinished, key=lambda one: one.result.runs / min(one.most_runs, HORIZON))
        search.try_next()
        if not keeps_going and any(not one.notes for one in search.result.findings.values()):
            break
    return True


class RaceSearch:
    """A search for disturbances that make a test fail.

    Args:
        execute: Runs the test with disturbances at some points.
        plain: A run without disturbances, which has passed.
        guidance: Chooses the points.
        most_runs: The number of disturbed runs after which it is over.

    Attributes:
        result: What it has found so far.
    """

    def __init__(
        self,
        execute: Callable[[tuple[Point, ...]], RunSurvey],
        plain: RunSurvey,
        guidance: Guidance,
        most_runs: int,
    ) -> None:
        self.result = Result()
        self.most_runs = most_runs
        self._execute = execute
        self._controls = Controls(plain, self._outcome)
        self._guidance = guidance
        self._findings = self.result.findings
        self._outcomes: dict[tuple[Point, ...], Outcome] = {(): plain.outcome}
        self._first_failed: tuple[Point, ...] | None = None
        self._has_points = True
        guidance.learn(plain)

    @property
    def is_over(self) -> bool:
        """Whether no run or no point is left, or the test fails without disturbances by now."""
        has_runs = self.result.runs < self.most_runs
        return not (has_runs and self._has_points and self.result.spoiled_by is None)

    def try_next(self) -> None:
        """Try the next combination of disturbances, and examine it if the test fails."""
        points = self._guidance.next_points()
        if points is None:
            self._has_points = False
            self.result.is_exhausted = self._guidance.is_complete
            return
        self.result.runs += 1
        try:
            outcome = self._try(points)
            if outcome.finding is not None:
                self._examine(outcome.finding, outcome)
        except LostRun as lost:
            self._has_points, self.result.lost_run = False, str(lost)

    def _try(self, points: tuple[Point, ...]) -> Outcome:
        run = self._execute(points)
        self._guidance.learn(run)
        outcome = self._outcomes[points] = run.outcome
        if outcome.failure is None:
            self._first_failed = None
        elif self._first_failed is None:
            self._first_failed = points
        return outcome

    def _outcome(self, points: tuple[Point, ...]) -> Outcome:
        if points not in self._outcomes:
            self._outcomes[points] = self._execute(points).outcome
        return self._outcomes[points]

    def _examine(self, failure: RunFailure, outcome: Outcome) -> None:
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
        doubt = self._controls.doubt(failure, outcome)
        notes, is_slowness = (
            ([], False) if doubt is None else ([doubt.note], doubt.is_only_slowness)
        )
        runs = 1 if known is None else known.runs
        found = RaceFinding(failure, outcome.points, notes, self.result.runs, runs, is_slowness)
        is_stronger = known is None or found.doubt < known.doubt
        if is_stronger and self._is_confirmed(failure, outcome):
            self._findings[failure] = found

    def _shrink(self, failure: RunFailure, outcome: Outcome) -> Outcome:
        """Remove all disturbances but the last, or one at a time, while the failure stays the same.

        Then try a hold in place of each nap, which shows that the failure does not need time.
        """
        if failure.is_like((last := self._outcome(outcome.points[-1:])).finding):
            outcome = last
        for point in outcome.points:
            smaller = self._outcome(tuple(other for other in outcome.points if other != point))
            if failure.is_like(smaller.finding):
                outcome = smaller
        for nap in [point for point in outcome.points if point.kind == "nap"]:
            held = tuple(nap.of_kind("hold") if one == nap else one for one in outcome.points)
            if failure.is_like(self._outcome(held).finding):
                outcome = self._outcome(held)
        return outcome

    def _is_confirmed(self, failure: RunFailure, outcome: Outcome) -> bool:
        """Return whether the test still passes without the disturbances, and fails with them."""
        if self._execute(()).outcome.failure is not None:
            self.result.spoiled_by = self._first_failed or outcome.points
            return False
        if outcome.points and failure.is_like(self._execute(outcome.points).outcome.finding):
            return True
        if failure not in self.result.unrepeated:
            self.result.unrepeated.append(failure)
        return False

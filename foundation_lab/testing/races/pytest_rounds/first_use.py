"""The search of first use: each run is the first one of its test, in a fork of its initial state.

A fork costs more than a round, and repeats the test's lazy imports. So this search only takes place
if a first run offers points that the repeated test no longer does, and it prefers these.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from math import ceil
from typing import Any, Final

from foundation_lab.simulation.randomness.streams import Streams
from foundation_lab.testing.pytest_runs.plan import Plan, runs_unchanged
from foundation_lab.testing.pytest_runs.real_time_limit import timeout_paused
from foundation_lab.testing.pytest_runs.repetitions import Round, command_of, run_round
from foundation_lab.testing.races.first_run import FirstRun, used_up
from foundation_lab.testing.races.guidance import Guidance
from foundation_lab.testing.races.pacing.pace import SHORTEST_GRACE, pace_of
from foundation_lab.testing.races.pytest_rounds.initial_states import (
    InitialStates,
    initial_states_of,
    set_up_wider_fixtures,
    wider_fixtures,
)
from foundation_lab.testing.races.pytest_rounds.rounds import (
    MOST_STEPS,
    READ_RUNS,
    Rounds,
    Told,
    register_hooks,
    repeated,
)
from foundation_lab.testing.races.pytest_rounds.snapshots import SnapshotError
from foundation_lab.testing.races.pytest_rounds.stalls import BLOCKED
from foundation_lab.testing.races.run import Conditions, RunSurvey
from foundation_lab.testing.races.search import LostRun, RaceSearch
from foundation_lab.testing.trials.points import FirstUseMark, Point

SHARE_OF_RUNS: Final = 0.5
"""The most runs of this search, as a share of those of the repeated test."""

RUNS_PER_SITUATION: Final = 10
"""The most runs for each situation of first use; they suffice for a second disturbance, too."""

SHORTEST_PATIENCE: Final = 30.0
"""The seconds that a fork may always take before it is given up. It repeats the test's lazy
imports, which can take many seconds on a busy machine."""

PATIENCE_FACTOR: Final = 10
"""It may also take this multiple of the first round's duration, because a traced and disturbed run
is slower than a plain one."""

SHORTEST_STALL: Final = 0.5
"""A fork whose threads all wait for each other is given up after these seconds, plus the first
round's duration: no wait in that round can have been longer."""

SHARE_OF_BUDGET: Final = 0.1
"""Within a budget, a fork may exceed that duration only by this share of the time that is left."""

MOST_NAMED: Final = 5
"""The files named in the summary, and the lines named of each."""

ONLY_IN_THE_FIRST_RUN: Final = (
    "the first run may have changed state outside the process, such as a file. Reset that state "
    "in the test or a fixture."
)


class FirstUse:
    """Runs the first round of a test, and then searches what only a first round does.

    Attributes:
        first: The first round, which has run in the process of pytest.
    """

    def __init__(self, item: Any, plan: Plan) -> None:
        self.item = item
        self.plan = plan
        register_hooks(item.config)
        states = initial_states_of(item.session)
        setup = set_up_wider_fixtures(item, plan)
        self._is_late = states.has_run_tests
        initial = states.earliest_for(item)
        self._snapshot, self._follows_tests = initial.snapshot, initial.follows_tests
        self._watch = FirstRun(MOST_STEPS)
        self.first = run_round(item, plan.trials[0], plan, item.parent, watch=self._watch)
        states.has_run_tests = True
        output_of_setup = [] if setup is None else setup.reports[0].sections
        for report in self.first.reports:
            report.sections[:0] = output_of_setup
        self._mark = FirstUseMark()
        self._obstacle = ""
        self._count = 0
        self._cold_lines: set[str] = set()
        self._has_searched = False

    def new_search(
        self,
        plain: RunSurvey,
        conditions: Conditions,
        execute: Callable[[tuple[Point, ...]], RunSurvey],
    ) -> RaceSearch | None:
        """Return the search, unless a first run offers no more than the repeated one, or fails.

        Args:
            plain: The repeated test without disturbances.
            conditions: What is known of the repeated test.
            execute: Calls `survey` for the search.
        """
        is_concurrent = self._watch.has_threads or self._watch.has_limits
        if not (is_concurrent or any(site.kind != "overtake" for site in plain.sites.values())):
            return None
        self._mark = FirstUseMark(conditions.serves_in_memory, conditions.usual_exceptions)
        try:
            cold = self._run((), self._mark._replace(usual_exceptions=None))
        except LostRun as lost:
            self._obstacle = str(lost)
            return None
        if cold.outcome.failure is not None:
            refusal = cold.outcome.message.partition(f"{SnapshotError.__name__}: ")[2].strip()
            self._obstacle = refusal or (
                f"it fails with {cold.outcome.failure} in a forked pytest process, which has no "
                "access to open files, connections, real threads or state from earlier tests"
            )
            return None
        self._cold_lines, self._has_searched = cold.lines, True
        usual = cold.unhandled_classes | (conditions.usual_exceptions or set())
        self._mark = self._mark._replace(usual_exceptions=usual)
        new, ordinary = used_up(cold, plain, self.plan.without)
        if not new:
            return None
        stream = Streams(self.plan.trials[0].seed).new("search of first use")
        runs = min(ceil(SHARE_OF_RUNS * self.plan.search), RUNS_PER_SITUATION * len(new))
        return RaceSearch(execute, cold, Guidance(stream, self.plan.without, ordinary), runs)

    def gap(self, repeated_lines: set[str]) -> str:
        """Return which lines of first use were not searched, and why, if there are any.

        Args:
            repeated_lines: The lines that any run of the repeated test has reached.
        """
        lines = self._watch.lines - repeated_lines - self._cold_lines
        if lines:
            reason = self._obstacle or ONLY_IN_THE_FIRST_RUN
            return f"only its first run reached {_listed(lines)}, which were not searched: {reason}"
        # After other tests, the lines of first use are unknown. Obstacles that all tests share are
        # then not repeated for each of them, but a stall is this test's own.
        is_blocked = self._is_late and self._obstacle.startswith(BLOCKED)
        if is_blocked or (self._obstacle and not self._watch.is_complete):
            return f"code that runs only at first use was not searched: {self._obstacle}"
        return ""

    @property
    def may_be_used_up(self) -> bool:
        """Whether earlier tests may have made first uses that this one would else make."""
        if self._has_searched:
            return self._follows_tests
        return bool(self._obstacle) and self._is_late

    def release(self) -> None:
        """Let the snapshot end, unless other tests need it."""
        self._snapshot = SnapshotError("the search has already finished")

    # -- the same methods as `Rounds` --------------------------------------------------------------

    def survey(self, points: tuple[Point, ...]) -> RunSurvey:
        """Return what a search learns from a first run.

        Raises:
            LostRun: The run has not returned.
        """
        return self._run(points, self._mark)

    def tell(self, points: tuple[Point, ...]) -> Told:
        """Return a first run with pytest's usual reports and its story; failing that, `first`."""
        try:
            stored, story, taken = self._call(_tell_in_a_fork, points, self._mark)
        except LostRun:
            return Told(self.first, [], ())
        config = self.item.config
        reports = [
            config.hook.pytest_report_from_serializable(config=config, data=one) for one in stored
        ]
        return Told(Round(self.first.bench, reports), story, taken)

    def command(self, points: tuple[Point, ...]) -> str:
        """Return the command that repeats a first run."""
        return command_of(self.item, self.plan.trials[0], (self._mark, *points))

    def _run(self, points: tuple[Point, ...], mark: FirstUseMark) -> RunSurvey:
        self._count += 1
        job = partial(_survey_in_a_fork, reads_lines=self._count <= READ_RUNS)
        return self._call(job, points, mark)  # type: ignore[no-any-return]

    def _call(self, job: Callable[..., Any], points: tuple[Point, ...], mark: FirstUseMark) -> Any:
        if isinstance(self._snapshot, SnapshotError):
            raise LostRun(str(self._snapshot))
        duration = sum(report.duration for report in self.first.reports)
        pace = pace_of(self.item.config)
        within_budget = max(SHARE_OF_BUDGET * (pace.end - pace.now()), SHORTEST_GRACE)
        patience = min(SHORTEST_PATIENCE + PATIENCE_FACTOR * duration, within_budget + duration)
        deadline = pace.now() + patience

        def check() -> None:
            pace.check_run()
            if pace.now() > deadline:
                raise SnapshotError(f"a forked run did not finish within {patience:.0f} s")

        try:
            with timeout_paused(self.item):
                arguments = (id(self.item), self.plan, mark, points)
                longest_stall = SHORTEST_STALL + duration
                return self._snapshot.call(
                    job, *arguments, check=check, longest_stall=longest_stall
                )
        except SnapshotError as error:
            raise LostRun(f"{error} ({self.command(points)})" if points else str(error)) from None


def tell_first_use(item: Any, plan: Plan, mark: FirstUseMark) -> Told:
    """Replay a first run in this process, which has not run the test yet."""
    set_up_wider_fixtures(item, plan)
    with _first_rounds(item, plan, mark) as rounds:
        return rounds.tell(plan.points)


@contextmanager
def _first_rounds(item: Any, plan: Plan, mark: FirstUseMark) -> Iterator[Rounds]:
    """Yield the rounds of a test of which nothing is known but its mark.

    Wider fixtures may have loops and threads on the clock that all tests share.
    """
    conditions = Conditions(
        has_threads=True,
        usual_exceptions=mark.usual_exceptions,
        serves_in_memory=mark.serves_in_memory,
        most_steps=2 * MOST_STEPS,
        mark=mark,
    )
    has_own_clock = runs_unchanged(item) and not wider_fixtures(item)
    rounds = Rounds(item, plan, conditions, has_own_clock=has_own_clock)
    with repeated(rounds):
        yield rounds


def _listed(lines: set[str]) -> str:
    """Return lines as ``a.py:3, 4; b.py:7``."""
    numbers: dict[str, list[int]] = {}
    for line in lines:
        file, _, number = line.rpartition(":")
        numbers.setdefault(file, []).append(int(number))
    shown = {file: sorted(numbers[file])[:MOST_NAMED] for file in sorted(numbers)[:MOST_NAMED]}
    text = ", ".join(f"{file}:{','.join(map(str, some))}" for file, some in shown.items())
    more = len(lines) - sum(map(len, shown.values()))
    return f"{text} and {more:,} more lines" if more else text


# -- In a fork -------------------------------------------------------------------------------------


def _survey_in_a_fork(
    states: InitialStates,
    test: int,
    plan: Plan,
    mark: FirstUseMark,
    points: tuple[Point, ...],
    *,
    reads_lines: bool,
) -> RunSurvey:
    with _first_rounds(states.enter(test), plan, mark) as rounds:
        return rounds.execute(points).survey(reads_lines=reads_lines)


def _tell_in_a_fork(
    states: InitialStates, test: int, plan: Plan, mark: FirstUseMark, points: tuple[Point, ...]
) -> tuple[list[dict[str, Any]], list[str], tuple[Point, ...]]:
    with _first_rounds(states.enter(test), plan, mark) as rounds:
        done, story, taken = rounds.tell(points)
    config = rounds.item.config
    store = partial(config.hook.pytest_report_to_serializable, config=config)
    return [store(report=report) for report in done.reports], story, taken

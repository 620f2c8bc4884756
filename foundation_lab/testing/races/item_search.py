"""``--lab-search`` and the replay of a find: many rounds of a test, reported as one test."""

from __future__ import annotations

import warnings
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from itertools import starmap
from math import inf
from typing import Any, Final, TypeAlias, TypeVar

import pytest

from foundation_lab.simulation.randomness.streams import Streams
from foundation_lab.testing.pytest_runs.plan import Plan, uses_simulation
from foundation_lab.testing.pytest_runs.repetitions import (
    Round,
    failure_of,
    log_reports,
    run_round,
    set_up_again,
)
from foundation_lab.testing.pytest_runs.sweeps import finish, swept, tear_down
from foundation_lab.testing.races.failures import RunFailure
from foundation_lab.testing.races.guidance import Guidance
from foundation_lab.testing.races.pacing.budget import BUDGET
from foundation_lab.testing.races.pacing.pace import OutOfTime, pace_of
from foundation_lab.testing.races.pytest_rounds.first_use import FirstUse, tell_first_use
from foundation_lab.testing.races.pytest_rounds.rounds import (
    MOST_STEPS,
    Rounds,
    StuckInC,
    Told,
    repeated,
    unheard,
)
from foundation_lab.testing.races.run import RunSurvey
from foundation_lab.testing.races.search import RaceFinding, RaceSearch, Result, run_in_turns
from foundation_lab.testing.races.summary import SearchVerdict
from foundation_lab.testing.trials.points import Point

T = TypeVar("T")

Source: TypeAlias = Rounds | FirstUse
"""What runs a test for a search."""

SLOW_RUN: Final = 20
"""A run may last beyond its test's turn until it has taken this many times the average run."""

ONLY_A_WARNING: Final = "This is only a warning, because of --no-lab-search-strict."

FOR_TIMED_SUITES: Final = (
    "If many tests of the suite assert on timing, pass --no-lab-search-strict, which turns such "
    "failures into warnings."
)

NOT_TOLD: Final = "The search found a failure, but ended before it could record a trace: {}"

NOT_REACHED: Final = (
    "Could not replay the failure, because the run never reached {points}. Replay codes refer to "
    "source lines, so run --lab-search again if the code has changed."
)

NOT_REPEATED: Final = "The test failed twice with these disturbances, but not a third time: {}"


def search(item: Any, plan: Plan, nextitem: Any) -> None:
    """Search a test, and report its most serious finding, or else its plain run."""
    first_use = FirstUse(item, plan)
    first = first_use.first
    if first.broken or first.skipped:
        finish(item, first, nextitem)
        return
    plain = first if len(plan.trials) == 1 else swept(item, plan, item.parent)
    if plain.broken or plain.skipped:
        finish(item, plain, nextitem)
        return
    searched = ItemSearch(item, plan, first_use, plain)
    budget = item.config.pluginmanager.get_plugin(BUDGET)
    if budget is None:
        searched.take_turn(inf, nextitem)
        return
    tear_down(item, plain, nextitem)
    if searched.may_have_runs:
        budget.postpone(searched)
    else:
        searched.report()


def replay(item: Any, plan: Plan, nextitem: Any) -> None:
    """Run a test with the disturbances of its plan."""
    told = (
        _tell_repeated(item, plan) if plan.mark is None else tell_first_use(item, plan, plan.mark)
    )
    missed = [str(point) for point in plan.points if point not in told.taken]
    if missed and not (told.done.broken or (told.done.skipped and not told.taken)):
        _fail(item, told.done, NOT_REACHED.format(points=" and ".join(missed)))
    _add_section(told.done, "what happened", told.story)
    finish(item, told.done, nextitem)


def _tell_repeated(item: Any, plan: Plan) -> Told:
    """Replay a run after the plain runs that a search begins with, unless the first one fails.

    These fill caches and import modules, so that the same lines run as in the search.
    """
    first = run_round(item, plan.trials[0], plan, item.parent)
    if first.broken or first.skipped:
        return Told(first, [], ())
    rounds = Rounds.after(first, item, plan)
    with repeated(rounds):
        with suppress(StuckInC):  # the replay shows it again
            rounds.run_plainly()
        return rounds.tell(plan.points)


class ItemSearch:
    """The search of one test, which can pause between two runs while other tests run.

    Args:
        item: The test.
        plan: Its plan.
        first_use: Has run its first round, which has passed.
        plain: The round to report if nothing is found.

    Attributes:
        may_have_runs: False if the first round has shown that there is nothing to search.
        seconds_per_run: The average real time of a run.
        is_reported: Whether the search is over, and pytest has its result.
    """

    def __init__(self, item: Any, plan: Plan, first_use: FirstUse, plain: Round) -> None:
        first = first_use.first
        self.item = item
        self.seconds_per_run = sum(one.duration for one in first.reports if one.when == "call")
        self.is_reported = False
        self._problem = _obstacle(item, first)
        may_have_points = uses_simulation(item) or first.bench.watch.may_have_points
        self.may_have_runs = may_have_points and not self._problem
        self._plan = plan
        self._pace = pace_of(item.config)
        self._rounds = Rounds.after(first, item, plan)
        self._first_use = first_use
        self._searches: dict[Source, RaceSearch] = {}
        self._plain = plain
        self._told: dict[tuple[Source, tuple[Point, ...]], Told] = {}
        self._is_over = False
        self._until = inf
        self._timed_runs = self._steps_of_turn = 0
        self._step: list[tuple[Source, tuple[Point, ...]]] = []  # a new run, and its examination
        # An expected failure stays one, even if it needs only a slow machine.
        is_expected = plain.failed or any(hasattr(one, "wasxfail") for one in plain.reports)
        self._is_strict = is_expected or item.config.getoption("lab_search_strict")

    def take_turn(self, until: float, nextitem: Any) -> None:
        """Search until a real time, and report the test if its search is over then."""
        self._until, self._steps_of_turn = until, 0
        try:
            if self._has_time(self._pace.end):
                with self._pace.interruptible(), repeated(self._rounds):
                    self._is_over = self._search_in_time()
                    self._tell()
        except KeyboardInterrupt:
            self.report()
            raise
        tear_down(self.item, self._plain, nextitem)
        if self._is_over:
            self.report()

    def report(self) -> None:
        """Report the most serious finding so far, or else the plain run. No test runs for this."""
        self.is_reported = True
        failures, slow = self._found()
        reported = self._round_of(failures) if failures else self._plain
        for rounds, finding in slow:
            _warn(self.item, [*_description(rounds, finding, [], self._runs), ONLY_A_WARNING])
        results, first_use = self._results(), self._first_use
        gaps = [self._problem, *starmap(_gap, results.items())]
        if results and self._is_over and not failures:
            gaps.append(first_use.gap(self._rounds.lines))
        is_exhausted = bool(results) and all(one.is_exhausted for one in results.values())
        verdict = SearchVerdict(
            runs=self._runs,
            findings=len(failures),
            is_exhausted=is_exhausted and not (any(gaps) or first_use.may_be_used_up),
            problem="; ".join(filter(None, gaps)),
            may_be_used_up=first_use.may_be_used_up and not failures,
            is_cut=self.may_have_runs and not self._is_over,
            warning=slow[0][0].command(slow[0][1].points) if slow else "",
        )
        reported.reports[-1].user_properties.extend(verdict.properties())
        self._pace.progress.failed += bool(failures)
        self._pace.progress.clear(self._pace.now())
        log_reports(self.item, reported.reports)
        self._searches.clear()
        self._told.clear()
        first_use.release()

    def _search_in_time(self) -> bool:
        """Search for the time of the turn; return whether the search is over."""
        try:
            return bool(self._problem) or self._search()
        except StuckInC as stuck:
            self._problem = (
                "a run blocked in C code, which prevents other virtual threads from running: "
                f"{stuck}"
            )
        except OutOfTime:
            commands = [rounds.command(points) for rounds, points in self._step]
            if len(commands) > 1:
                self._problem = f"time ran out before a failed run was confirmed: {commands[0]}"
            elif commands:
                self._problem = f"a run took too long for the budget: {commands[0]}"
            else:
                self._problem = "a run without disturbances took too long for the budget"
        return True

    def _search(self) -> bool:
        if self._until < inf:  # other tests have run since
            with self._pace.one_run(self.item.nodeid, inf), unheard():
                again = set_up_again(self.item, self._plan)
            if again is not None and again.broken:
                self._problem = "it fails when rerun after the other tests"
                return True
        if not self._searches:
            self._begin()
        keeps_going = self.item.config.getoption("--lab-keep-going")
        return run_in_turns(self._searches.values(), self._may_continue, keeps_going=keeps_going)

    def _begin(self) -> None:
        """Make the searches, unless a plain run shows a problem."""
        rounds, plan = self._rounds, self._plan
        plain = self._timed(rounds.run_plainly)
        if plain.is_endless:
            self._problem = f"it exceeds the limit of {MOST_STEPS:,} steps"
        elif plain.error is not None:
            self._problem = f"it fails when rerun: {plain.outcome().failure}"
        else:
            guidance = Guidance(Streams(plan.trials[0].seed).new("search"), plan.without)
            survey, first_use = plain.survey(), self._first_use
            rounds.lines |= survey.lines
            execute = partial(self._survey, rounds)
            self._searches[rounds] = RaceSearch(execute, survey, guidance, plan.search)
            execute = partial(self._survey, first_use)
            with self._pace.one_run(self.item.nodeid, inf):
                of_first_use = first_use.new_search(survey, rounds.conditions, execute)
            if of_first_use is not None:
                self._searches[first_use] = of_first_use

    def _may_continue(self) -> bool:
        """Return whether another run fits in the turn; the first need only fit in the budget."""
        self._step.clear()
        self._steps_of_turn += 1
        return self._has_time(self._pace.end if self._steps_of_turn == 1 else self._until)

    def _has_time(self, until: float) -> bool:
        return self._pace.now() + self.seconds_per_run < until

    def _survey(self, rounds: Source, points: tuple[Point, ...]) -> RunSurvey:
        self._pace.progress.runs += not self._step
        self._step.append((rounds, points))
        return self._timed(partial(rounds.survey, points))

    def _timed(self, run: Callable[[], T]) -> T:
        """Run the test once at the pace, and update the average."""
        began = self._pace.now()
        until = max(self._until, began + SLOW_RUN * self.seconds_per_run)
        with self._pace.one_run(self.item.nodeid, until):
            result = run()
        self._timed_runs += 1
        excess = self._pace.now() - began - self.seconds_per_run
        self.seconds_per_run += excess / self._timed_runs
        return result

    def _tell(self) -> None:
        """Repeat the new failures for their stories, since this turn may be the last."""
        failures, _ = self._found()
        with suppress(OutOfTime):
            for rounds, finding in failures:
                if (rounds, finding.points) not in self._told:
                    told = self._timed(partial(rounds.tell, finding.points))
                    self._told[rounds, finding.points] = told

    def _round_of(self, failures: list[tuple[Source, RaceFinding]]) -> Round:
        """Return the round of the first failure, with the descriptions of all."""
        untold = Told(self._plain, [], ())
        told = [self._told.get((rounds, one.points), untold) for rounds, one in failures]
        done, failure = told[0].done, failures[0][1].failure
        if told[0] is untold:
            _fail(self.item, done, NOT_TOLD.format(failure))
        elif not (done.broken or done.failed_as_expected):
            _fail(self.item, done, NOT_REPEATED.format(failure))
        if self._plain.reports[-1].failed:  # the teardown of a wider fixture, after a turn
            done.reports[-1] = self._plain.reports[-1]
        for number, ((rounds, finding), one) in enumerate(zip(failures, told, strict=True), 1):
            title = "what happened" if number == 1 else f"failure {number} of {len(told)}"
            lines = _description(rounds, finding, one.story, self._runs)
            if finding.needs_only_slowness:
                lines.append(FOR_TIMED_SUITES)
            _add_section(done, title, lines)
        return done

    def _found(self) -> tuple[list[tuple[Source, RaceFinding]], list[tuple[Source, RaceFinding]]]:
        """Return the findings that fail the test, and those that are only a warning."""
        found = _findings(self._results())
        slow = [pair for pair in found if pair[1].needs_only_slowness and not self._is_strict]
        return [pair for pair in found if pair not in slow], slow

    def _results(self) -> dict[Source, Result]:
        return {rounds: search.result for rounds, search in self._searches.items()}

    @property
    def _runs(self) -> int:
        return sum(search.result.runs for search in self._searches.values())


def _obstacle(item: Any, first: Round) -> str:
    """Return why a test cannot be repeated, if its first round shows that."""
    if getattr(getattr(item, "function", None), "is_hypothesis_test", False):
        return "Hypothesis generates different examples on each run"
    if first.bench.report_count > len(first.reports):
        return "its subtests would be reported in each run"
    return ""


def _findings(results: dict[Source, Result]) -> list[tuple[Source, RaceFinding]]:
    """Return one finding for each failure with its rounds, the most serious first."""
    found = [
        (rounds, one) for rounds, result in results.items() for one in result.findings.values()
    ]
    best: dict[RunFailure, tuple[Source, RaceFinding]] = {}
    for rounds, finding in sorted(found, key=lambda pair: pair[1].doubt):
        best.setdefault(finding.failure, (rounds, finding))
    return list(best.values())


def _warn(item: Any, lines: list[str]) -> None:
    """Add a warning to pytest's summary. It passes no filter, so none can make it an error."""
    path, line, _ = item.location
    warning = pytest.PytestWarning("\n".join(lines))
    message = warnings.WarningMessage(warning, type(warning), path, (line or 0) + 1, line="")
    item.ihook.pytest_warning_recorded.call_historic(
        kwargs={
            "warning_message": message,
            "when": "runtest",
            "nodeid": item.nodeid,
            "location": None,
        }
    )


def _gap(rounds: Source, result: Result) -> str:
    """Return why a search is not conclusive, if it is not."""
    if result.spoiled_by is not None:
        again = rounds.command(result.spoiled_by)
        return (
            f"after {result.runs} runs it fails without any disturbance, so state is leaking "
            f"between runs. Create that state in the test or a fixture. First failing run: {again}"
        )
    if result.unrepeated:
        failures = ", ".join(map(str, result.unrepeated))
        return (
            "it is nondeterministic even with a fixed seed; these failures could not be "
            f"reproduced: {failures}"
        )
    return result.lost_run


def _description(rounds: Source, finding: RaceFinding, story: list[str], runs: int) -> list[str]:
    count = f"; {finding.runs} of {runs} runs failed in this way" if finding.runs > 1 else ""
    search = "the first-use search" if isinstance(rounds, FirstUse) else "the search"
    return [
        f"Run {finding.first_run} of {search} ended with {finding.failure}{count}.",
        *story,
        *finding.notes,
        f"rerun: {rounds.command(finding.points)}",
    ]


def _add_section(done: Round, title: str, lines: list[str]) -> None:
    for report in done.reports:
        if report.failed and lines:
            report.sections.append((title, "\n".join(lines)))


def _fail(item: Any, done: Round, message: str) -> None:
    done.replace_call(failure_of(item, AssertionError(message)))

"""``--lab-search`` and the replay of a find: many rounds of a test, reported as one test."""

from __future__ import annotations

import gc
import logging
import sys
import warnings
from contextlib import ExitStack, contextmanager, suppress
from itertools import starmap
from math import inf
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import pytest

from foundation_lab.simulation.streams import Streams
from foundation_lab.testing.plugin.hanging import restart_timeout
from foundation_lab.testing.plugin.repetitions import BENCH, command_of, failure_of, run_round
from foundation_lab.testing.plugin.search_summary import Verdict
from foundation_lab.testing.plugin.sweeps import finish, sweep
from foundation_lab.testing.searching.guidance import Guidance
from foundation_lab.testing.searching.run import Conditions, Run
from foundation_lab.testing.searching.search import Search, run_in_turns
from foundation_lab.testing.searching.story import short_story, wait_lines
from foundation_lab.testing.searching.tracing import new_tracer
from foundation_lab.testing.watchdog import STANDS_STILL

if TYPE_CHECKING:
    from collections.abc import Generator, Iterator

    from foundation_lab.testing.plugin.plan import Plan
    from foundation_lab.testing.plugin.repetitions import Round
    from foundation_lab.testing.searching.failures import Failure
    from foundation_lab.testing.searching.points import Point
    from foundation_lab.testing.searching.run import Survey
    from foundation_lab.testing.searching.search import Finding, Result

ENDLESS_FACTOR: Final = 20
ENDLESS_STEPS: Final = 50_000
"""A run is endless after `ENDLESS_FACTOR` times the steps of the plain run, plus this many."""

MOST_STEPS: Final = 300_000
"""Steps of a plain run above which a test is not searched: each run would take seconds."""

FULL_COLLECTION: Final = 200
"""Rounds between two full garbage collections."""

NOT_REACHED: Final = (
    "The run has not reached {points}, so it is not the one that failed. Points are named after "
    "source lines: if the code has changed, search again with --lab-search"
)

NOT_REPEATED: Final = "The test failed twice with these disturbances, but not a third time: {}"


def search(item: Any, plan: Plan, nextitem: Any) -> None:
    """Search a test, and report its most serious finding, or else its plain run."""
    first = run_round(item, plan.trials[0], plan, item.parent)
    if first.broken or first.skipped:
        finish(item, first, nextitem)
        return
    with _repeated(item, plan, first) as rounds:
        try:
            found, verdict = _searched(rounds, first)
        except StuckInC as stuck:
            problem = f"a run waited in C code, where no other virtual thread can run: {stuck}"
            found, verdict = None, Verdict(problem=problem)
    if found is None and len(plan.trials) > 1:
        sweep(item, plan, nextitem, properties=verdict.properties())
    else:
        finish(item, found or first, nextitem, properties=verdict.properties())


def replay(item: Any, plan: Plan, nextitem: Any) -> None:
    """Run a test with the disturbances of its plan, after the plain runs that a search begins with.

    These fill caches and import modules, so that the same lines run as in the search.
    """
    done = run_round(item, plan.trials[0], plan, item.parent)
    if not (done.broken or done.skipped):
        with _repeated(item, plan, done) as rounds:
            with suppress(StuckInC):  # the replay shows it again
                rounds.run_plainly()
            done, story, taken = rounds.tell(plan.points)
        missed = [str(point) for point in plan.points if point not in taken]
        if missed and not done.broken:
            _fail(item, done, NOT_REACHED.format(points=" and ".join(missed)))
        _add_section(done, "what happened", story)
    finish(item, done, nextitem)


def _searched(rounds: Rounds, first: Round) -> tuple[Round | None, Verdict]:
    """Return the round to report if there is a finding, and the line for the summary."""
    item, plan = rounds.item, rounds.plan
    if getattr(getattr(item, "function", None), "is_hypothesis_test", False):
        return None, Verdict(problem="Hypothesis runs other examples each time")
    if first.bench.report_count > len(first.reports):
        return None, Verdict(problem="its subtests would be reported in each run")
    plain = rounds.run_plainly()
    if plain.is_endless:
        return None, Verdict(problem=f"it is too long: more than {MOST_STEPS:,} steps")
    if plain.error is not None:
        return None, Verdict(problem=f"it fails when it is repeated: {plain.outcome().failure}")
    guidance = Guidance(Streams(plan.trials[0].seed).new("search"), plan.without)
    searches = {rounds: Search(rounds.survey, plain.survey(), guidance, plan.search)}
    run_in_turns(searches.values(), keeps_going=item.config.getoption("--lab-keep-going"))
    results = {source: search.result for source, search in searches.items()}
    found = _findings(results)
    verdict = Verdict(
        runs=sum(result.runs for result in results.values()),
        findings=len(found),
        is_exhausted=all(result.is_exhausted for result in results.values()),
        problem="; ".join(filter(None, starmap(_gap, results.items()))),
    )
    return _report(item, found, verdict.runs) if found else None, verdict


def _findings(results: dict[Rounds, Result]) -> list[tuple[Rounds, Finding]]:
    """Return one finding for each failure with its rounds, those without notes first."""
    found = [
        (rounds, one) for rounds, result in results.items() for one in result.findings.values()
    ]
    best: dict[Failure, tuple[Rounds, Finding]] = {}
    for rounds, finding in sorted(found, key=lambda pair: bool(pair[1].notes)):
        best.setdefault(finding.failure, (rounds, finding))
    return list(best.values())


def _report(item: Any, found: list[tuple[Rounds, Finding]], runs: int) -> Round:
    """Return the round of the first finding, with the stories of all."""
    told = [rounds.tell(finding.points) for rounds, finding in found]
    reported = told[0].done
    if not (reported.broken or reported.failed_as_expected):
        _fail(item, reported, NOT_REPEATED.format(found[0][1].failure))
    for number, ((rounds, finding), one) in enumerate(zip(found, told, strict=True), 1):
        title = "what happened" if number == 1 else f"failure {number} of {len(told)}"
        _add_section(reported, title, _description(rounds, finding, one.story, runs))
    return reported


def _gap(rounds: Rounds, result: Result) -> str:
    """Return why a search is not conclusive, if it is not."""
    if result.spoiled_by is not None:
        again = rounds.command(result.spoiled_by)
        return (
            f"after {result.runs} runs it fails without any disturbance, so some state outlives a "
            f"run; create that state in the test or a fixture. The first run that failed: {again}"
        )
    if result.unrepeated:
        failures = ", ".join(map(str, result.unrepeated))
        return f"it depends on more than its seed; these failures did not repeat: {failures}"
    return ""


def _description(rounds: Rounds, finding: Finding, story: list[str], runs: int) -> list[str]:
    count = f"; {finding.runs} of {runs} runs failed in this way" if finding.runs > 1 else ""
    return [
        f"Run {finding.first_run} of the search ended with {finding.failure}{count}.",
        *story,
        *finding.notes,
        f"again: {rounds.command(finding.points)}",
    ]


def _story(run: Run) -> list[str]:
    lines = short_story(run.story or [])
    return [*lines, "These still waited:", *wait_lines(run.waits)] if run.waits else lines


def _add_section(done: Round, title: str, lines: list[str]) -> None:
    for report in done.reports:
        if report.failed and lines:
            report.sections.append((title, "\n".join(lines)))


def _fail(item: Any, done: Round, message: str) -> None:
    failed = failure_of(item, AssertionError(message))
    done.reports[:] = [failed if report.when == "call" else report for report in done.reports]


# -- Rounds ----------------------------------------------------------------------------------------


class StuckInC(Exception):
    """A run waited in C code, perhaps for a held thread; real threads would have continued."""


class Told(NamedTuple):
    """A round with pytest's usual reports, its story, and the disturbances that have happened."""

    done: Round
    story: list[str]
    taken: tuple[Point, ...]


class Rounds:
    """Runs a test with disturbances, after its first round has passed."""

    def __init__(self, item: Any, plan: Plan, first: Round) -> None:
        self.item = item
        self.plan = plan
        self.tracer = new_tracer()
        self.count = 0
        most_steps = MOST_STEPS if plan.search else inf
        self._conditions = Conditions(first.bench.watch.has_threads, most_steps=most_steps)

    def run_plainly(self) -> Run:
        """Run the test without disturbances, which shows what is normal for it."""
        plain = self.execute(())
        if plain.error is not None and not plain.is_endless:  # it may need real sockets
            self._conditions = self._conditions._replace(serves_in_memory=False)
            plain = self.execute(())
        self._conditions = self._conditions._replace(
            takes_time=plain.takes_time,
            threads_may_fail=plain.thread_error is not None,
            most_steps=ENDLESS_STEPS + ENDLESS_FACTOR * plain.steps,
        )
        return plain

    def execute(self, points: tuple[Point, ...]) -> Run:
        """Run the test without formatting a failure, which would cost more than the run.

        Raises:
            StuckInC: The watchdog has ended the run.
        """
        _, run = self._round(points, tells=False)
        if isinstance(run.error, pytest.fail.Exception) and STANDS_STILL in str(run.error):
            raise StuckInC(self.command(points))
        if run.takes_time:
            self._conditions = self._conditions._replace(takes_time=True)
        return run

    def survey(self, points: tuple[Point, ...]) -> Survey:
        """Return what a search learns from a run; see `execute`."""
        return self.execute(points).survey()

    def tell(self, points: tuple[Point, ...]) -> Told:
        """Run the test with pytest's usual reports, and keep the story."""
        done, run = self._round(points, tells=True)
        return Told(done, _story(run), run.outcome().points)

    def command(self, points: tuple[Point, ...]) -> str:
        """Return the command that repeats a run."""
        return command_of(self.item, self.plan.trials[0], points)

    def _round(self, points: tuple[Point, ...], *, tells: bool) -> tuple[Round, Run]:
        self.count += 1
        _collect_garbage(is_full=self.count % FULL_COLLECTION == 0)
        restart_timeout(self.item)
        run = Run(points, self.tracer, self._conditions, tells=tells)
        with warnings.catch_warnings(record=True):  # the first round has shown the usual ones
            return run_round(self.item, self.plan.trials[0], self.plan, self.item.parent, run), run


@contextmanager
def _repeated(item: Any, plan: Plan, first: Round) -> Iterator[Rounds]:
    """Yield the rounds of a test, with the garbage collector off.

    Finalizers would run at other lines in each round. What an interrupted round leaves behind, such
    as an open socket, is collected between rounds, where it fails no other round or test.
    """
    manager = item.config.pluginmanager
    if not manager.has_plugin(RoundHooks.NAME):
        manager.register(RoundHooks(), RoundHooks.NAME)
    rounds = Rounds(item, plan, first)
    with ExitStack() as block:
        block.callback(rounds.tracer.close)
        block.callback(setattr, sys, "unraisablehook", sys.unraisablehook)
        if gc.isenabled():
            block.callback(gc.enable)
        block.callback(lambda: _collect_garbage(is_full=rounds.count > 1))
        sys.unraisablehook = lambda _: None
        gc.disable()
        yield rounds


def _collect_garbage(*, is_full: bool) -> None:
    """Collect garbage without the warnings and logs of abandoned tasks and sockets."""
    for name in ("last_exc", "last_type", "last_value", "last_traceback"):  # pytest sets them
        vars(sys).pop(name, None)
    level = logging.root.manager.disable
    logging.disable()
    try:
        with warnings.catch_warnings(action="ignore"):
            gc.collect(2 if is_full else 0)
    finally:
        logging.disable(level)


class RoundHooks:
    """Connects the `Run` of a round to the phases of its test."""

    NAME = "foundation_lab_search"

    @pytest.hookimpl(wrapper=True, trylast=True)
    def pytest_runtest_call(self, item: pytest.Item) -> Generator[None, None, None]:
        """Disturb the test function. An exception that ends one of its threads fails it."""
        __tracebackhide__ = True
        bench = item.stash.get(BENCH, None)
        if bench is None or bench.clock is None or bench.run is None:
            yield
            return
        with bench.run.disturbing(bench.clock):
            yield

    @pytest.hookimpl
    def pytest_runtest_makereport(
        self, item: pytest.Item, call: pytest.CallInfo[None]
    ) -> pytest.TestReport | None:
        """Pass an exception to the run; unless that keeps its story, return an empty report."""
        bench = item.stash.get(BENCH, None)
        if bench is None or bench.run is None:
            return None
        error = None if call.excinfo is None else call.excinfo.value
        is_failure = not isinstance(error, pytest.skip.Exception | pytest.xfail.Exception)
        if error is not None and is_failure:
            bench.run.fail(error)
        if not bench.is_silent:
            return None
        call.excinfo = None  # or a debugger would stop in each round
        outcome: Any = "passed" if error is None else "failed"
        when: Any = call.when
        return pytest.TestReport(item.nodeid, item.location, {}, outcome, None, when)

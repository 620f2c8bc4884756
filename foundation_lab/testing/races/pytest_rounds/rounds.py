"""The rounds of a search that run in the process of pytest, one after the other."""

from __future__ import annotations

import atexit
import gc
import logging
import sys
import warnings
from collections.abc import Generator, Iterator
from contextlib import ExitStack, contextmanager, redirect_stderr, redirect_stdout
from functools import partial
from io import StringIO
from math import inf
from typing import Any, Final, NamedTuple

import pytest

from foundation_lab._interface.interrupts import collect
from foundation_lab.telemetry.muting import notifying
from foundation_lab.testing.pytest_runs.plan import Plan
from foundation_lab.testing.pytest_runs.real_time_limit import restart_timeout
from foundation_lab.testing.pytest_runs.repetitions import (
    BENCH,
    Bench,
    Round,
    can_have_own_clock,
    command_of,
    report_of,
    run_on,
)
from foundation_lab.testing.races.failure_trace import short_story, wait_lines
from foundation_lab.testing.races.first_run import FirstRun
from foundation_lab.testing.races.run import Conditions, DisturbedRun, RunSurvey
from foundation_lab.testing.races.tracing import new_tracer
from foundation_lab.testing.trials.points import Point
from foundation_lab.testing.watchdog import STANDS_STILL

ENDLESS_FACTOR: Final = 20
"""A run counts as endless after this many times the steps of the plain run. Disturbances cause
retries and polling, so the factor is generous."""

ENDLESS_STEPS: Final = 50_000
"""The steps that are allowed on top of that, so that a very short test has room for a retry,
too."""

MOST_STEPS: Final = 300_000
"""Steps of a plain run above which a test is not searched: each run would take seconds."""

READ_RUNS: Final = 8
"""The first runs, whose lines are read for conflicts. That costs about as much as a run, and the
plain run is not enough: a pool often gives all its work to one thread there."""

FULL_COLLECTION: Final = 200
"""Rounds between two full garbage collections."""


class StuckInC(Exception):
    """A run waited in C code, perhaps for a held thread; real threads would have continued."""


class Told(NamedTuple):
    """A round with pytest's usual reports, its story, and the disturbances that have happened."""

    done: Round
    story: list[str]
    taken: tuple[Point, ...]


class Rounds:
    """Runs a test with disturbances.

    Args:
        item: The test.
        plan: Its plan.
        conditions: What is known of it so far.
        has_own_clock: Whether each round of an unchanged test gets a new simulation; by default
            its first round decides that.

    Attributes:
        lines: The lines that its surveyed runs have reached; see `RunSurvey`.
    """

    def __init__(
        self, item: Any, plan: Plan, conditions: Conditions, *, has_own_clock: bool | None = None
    ) -> None:
        self.item = item
        self.plan = plan
        self.conditions = conditions
        self.tracer: Any = None  # see `repeated`
        self.count = 0
        self.lines: set[str] = set()
        self._has_own_clock = has_own_clock

    @classmethod
    def after(cls, first: Round, item: Any, plan: Plan) -> Rounds:
        """Return the rounds of a test whose first round has passed."""
        most_steps = MOST_STEPS if plan.search else inf
        return cls(item, plan, Conditions(first.bench.watch.has_threads, most_steps=most_steps))

    def run_plainly(self) -> DisturbedRun:
        """Run the test without disturbances, which shows what is normal for it."""
        plain = self.execute(())
        if plain.error is not None and not plain.is_endless:  # it may need real sockets
            self.conditions = self.conditions._replace(serves_in_memory=False)
            plain = self.execute(())
        self.conditions = self.conditions._replace(
            takes_time=plain.takes_time,
            usual_exceptions=plain.unhandled_classes(),
            most_steps=ENDLESS_STEPS + ENDLESS_FACTOR * plain.steps,
        )
        return plain

    def execute(self, points: tuple[Point, ...]) -> DisturbedRun:
        """Run the test without formatting a failure, which would cost more than the run.

        Raises:
            StuckInC: The watchdog has ended the run.
        """
        _, run = self._round(points, tells=False)
        if isinstance(run.error, pytest.fail.Exception) and STANDS_STILL in str(run.error):
            raise StuckInC(self.command(points))
        if run.takes_time:
            self.conditions = self.conditions._replace(takes_time=True)
        return run

    def survey(self, points: tuple[Point, ...]) -> RunSurvey:
        """Return what a search learns from a run; see `execute`."""
        survey = self.execute(points).survey(reads_lines=self.count <= READ_RUNS)
        self.lines |= survey.lines
        return survey

    def tell(self, points: tuple[Point, ...]) -> Told:
        """Run the test with pytest's usual reports, and keep the story."""
        done, run = self._round(points, tells=True)
        return Told(done, _story(run), run.outcome().points)

    def command(self, points: tuple[Point, ...]) -> str:
        """Return the command that repeats a run."""
        return command_of(self.item, self.plan.trials[0], points)

    def _round(self, points: tuple[Point, ...], *, tells: bool) -> tuple[Round, DisturbedRun]:
        self.count += 1
        _collect_garbage(is_full=self.count % FULL_COLLECTION == 0)
        restart_timeout(self.item)
        run = DisturbedRun(points, self.tracer, self.conditions, tells=tells)
        bench = Bench(self.plan.trials[0], self.plan, is_a_round=True, run=run)
        with unheard(), run.task_errors.noticing_reads():  # a fixture may read a future, too
            if self._has_own_clock is None:
                bench.has_own_clock = can_have_own_clock(self.item, bench.trial, self.plan)
            else:
                bench.has_own_clock = self._has_own_clock
            done = run_on(bench, self.item, self.item.parent)
        raised = run.fail_with_unhandled_exception()
        if raised is not None and tells:
            done.replace_call(report_of(self.item, partial(_raise, raised)))
        return done, run


@contextmanager
def unheard() -> Iterator[None]:
    """Keep a rerun from repeating the warnings and the notifications of the first round."""
    with warnings.catch_warnings(record=True), notifying(is_allowed=False):
        yield


@contextmanager
def repeated(rounds: Rounds) -> Iterator[None]:
    """Let the block run the rounds of a test, with a tracer, and with the garbage collector off.

    Finalizers would run at other lines in each round. What an interrupted round leaves behind, such
    as an open socket, is collected between rounds, where it fails no other round or test.
    """
    register_hooks(rounds.item.config)
    rounds.tracer = new_tracer()
    with ExitStack() as block:
        block.callback(rounds.tracer.close)
        block.enter_context(_quiet_at_exit())
        block.callback(setattr, sys, "unraisablehook", sys.unraisablehook)
        if gc.isenabled():
            block.callback(gc.enable)
        block.callback(lambda: _collect_garbage(is_full=rounds.count > 1))
        sys.unraisablehook = lambda _: None
        gc.disable()
        yield


@contextmanager
def _quiet_at_exit() -> Iterator[None]:
    """Silence the functions that the block registers with `atexit`, which runs the latest first.

    Each round may register one, and thousands of their messages would bury pytest's summary.
    """
    silence = ExitStack()

    def begin_silence() -> None:
        silence.callback(logging.disable, logging.root.manager.disable)
        logging.disable()
        silence.enter_context(redirect_stdout(StringIO()))
        silence.enter_context(redirect_stderr(StringIO()))

    atexit.register(silence.close)
    try:
        yield
    finally:
        atexit.register(begin_silence)


def _raise(error: BaseException) -> None:
    raise error


def _story(run: DisturbedRun) -> list[str]:
    lines = short_story(run.story or [])
    return [*lines, "Still waiting:", *wait_lines(run.waits)] if run.waits else lines


def _collect_garbage(*, is_full: bool) -> None:
    """Collect garbage without the warnings and logs of abandoned tasks and sockets."""
    for name in ("last_exc", "last_type", "last_value", "last_traceback"):  # pytest sets them
        vars(sys).pop(name, None)
    level = logging.root.manager.disable
    logging.disable()
    try:
        with warnings.catch_warnings(action="ignore"):
            collect(2 if is_full else 0)
    finally:
        logging.disable(level)


def register_hooks(config: pytest.Config) -> None:
    """Register `RoundHooks`, unless that is done."""
    if not config.pluginmanager.has_plugin(RoundHooks.NAME):
        config.pluginmanager.register(RoundHooks(), RoundHooks.NAME)


class RoundHooks:
    """Connects the `DisturbedRun` of a round to the phases of its test."""

    NAME = "foundation_lab_search"

    @pytest.hookimpl(wrapper=True, trylast=True)
    def pytest_runtest_call(self, item: pytest.Item) -> Generator[None, None, None]:
        """Disturb the test function. An exception that ends one of its threads fails it."""
        bench = item.stash.get(BENCH, None)
        with ExitStack() as block:
            if bench is not None and bench.clock is not None:
                if bench.run is not None:
                    block.enter_context(bench.run.disturbing(bench.clock))
                elif isinstance(bench.watch, FirstRun):
                    block.enter_context(bench.watch.watching())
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

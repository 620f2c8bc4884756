"""The rounds of a search that run in the process of pytest, one after the other."""

from __future__ import annotations

import gc
import logging
import sys
import warnings
from contextlib import ExitStack, contextmanager
from functools import partial
from math import inf
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import pytest

from foundation_lab.testing.plugin.hanging import restart_timeout
from foundation_lab.testing.plugin.repetitions import BENCH, command_of, report_of, run_round
from foundation_lab.testing.searching.run import Conditions, Run
from foundation_lab.testing.searching.story import short_story, wait_lines
from foundation_lab.testing.searching.tracing import new_tracer
from foundation_lab.testing.watchdog import STANDS_STILL

if TYPE_CHECKING:
    from collections.abc import Generator, Iterator

    from foundation_lab.testing.plugin.plan import Plan
    from foundation_lab.testing.plugin.repetitions import Round
    from foundation_lab.testing.searching.points import Point
    from foundation_lab.testing.searching.run import Survey

ENDLESS_FACTOR: Final = 20
ENDLESS_STEPS: Final = 50_000
"""A run is endless after `ENDLESS_FACTOR` times the steps of the plain run, plus this many."""

MOST_STEPS: Final = 300_000
"""Steps of a plain run above which a test is not searched: each run would take seconds."""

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
    """Runs a test with disturbances, after its first round has passed."""

    def __init__(self, item: Any, plan: Plan, first: Round) -> None:
        self.item = item
        self.plan = plan
        self.tracer: Any = None  # see `repeated`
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
            usual_deaths=plain.classes_of_deaths(),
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
            done = run_round(self.item, self.plan.trials[0], self.plan, self.item.parent, run)
        death = run.fail_with_a_death()
        if death is not None and tells:
            done.replace_call(report_of(self.item, partial(_raise, death)))
        return done, run


@contextmanager
def repeated(rounds: Rounds) -> Iterator[None]:
    """Let the block run the rounds of a test, with a tracer, and with the garbage collector off.

    Finalizers would run at other lines in each round. What an interrupted round leaves behind, such
    as an open socket, is collected between rounds, where it fails no other round or test.
    """
    manager = rounds.item.config.pluginmanager
    if not manager.has_plugin(RoundHooks.NAME):
        manager.register(RoundHooks(), RoundHooks.NAME)
    rounds.tracer = new_tracer()
    with ExitStack() as block:
        block.callback(rounds.tracer.close)
        block.callback(setattr, sys, "unraisablehook", sys.unraisablehook)
        if gc.isenabled():
            block.callback(gc.enable)
        block.callback(lambda: _collect_garbage(is_full=rounds.count > 1))
        sys.unraisablehook = lambda _: None
        gc.disable()
        yield


def _raise(error: Exception) -> None:
    __tracebackhide__ = True
    raise error


def _story(run: Run) -> list[str]:
    lines = short_story(run.story or [])
    return [*lines, "These still waited:", *wait_lines(run.waits)] if run.waits else lines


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

"""Rounds: repeated runs of a test that are reported as one test."""

from __future__ import annotations

from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from functools import cached_property
from typing import TYPE_CHECKING, Any

import pytest

from foundation_lab._interface.interrupts import heeding_interrupts
from foundation_lab.testing.pytest_runs.name_conflicts import options_of_a_rerun
from foundation_lab.testing.pytest_runs.plan import plan_of, runs_unchanged

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterator

    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.testing.pytest_runs.hangs import HangWatch
    from foundation_lab.testing.pytest_runs.plan import Plan
    from foundation_lab.testing.races.run import DisturbedRun
    from foundation_lab.testing.trials.trial import Trial


SESSION = "foundation_lab_everything"
"""The name of the plugin that runs unchanged tests; see `plugin.virtual_session`."""

_BEGAN = pytest.StashKey[int]()
"""The time of day at virtual time 0, which is the same in all rounds of a test."""

_FIRST = pytest.StashKey["HangWatch"]()
"""The watch of a test's first round."""

_FIXTURES = pytest.StashKey[tuple[Any, Any]]()
"""The request and the fixtures of a test's latest round, until the test is reported."""

_OWN_CLOCK = pytest.StashKey[bool]()
"""Whether the later rounds of an unchanged test have simulations of their own."""


@dataclass
class Round:
    """The result of one trial: its state, and the reports of setup, call and teardown."""

    bench: Bench
    reports: list[pytest.TestReport]

    @property
    def failed(self) -> bool:
        """Whether setup, call or teardown failed."""
        return any(report.failed for report in self.reports)

    @property
    def broken(self) -> bool:
        """Whether a part failed, other than by passing against a strict `xfail`."""
        return any(
            report.failed and not report.longreprtext.startswith("[XPASS(strict)]")
            for report in self.reports
        )

    @property
    def failed_as_expected(self) -> bool:
        """Whether the test is marked `xfail` and failed."""
        return any(report.skipped and hasattr(report, "wasxfail") for report in self.reports)

    @property
    def skipped(self) -> bool:
        """Whether the test was skipped or failed as expected."""
        return any(report.skipped for report in self.reports)

    def replace_call(self, report: pytest.TestReport) -> None:
        """Put a report in the place of that of the test function, whose output it takes over."""
        for index, call in enumerate(self.reports):
            if call.when == "call":
                report.sections = call.sections
                self.reports[index] = report


def run_round(
    item: Any,
    trial: Trial,
    plan: Plan,
    nextitem: Any,
    watch: HangWatch | None = None,
    *,
    is_compared: bool = True,
) -> Round:
    """Run a test once, with its own fixtures, without reporting it.

    If the same test follows, `nextitem` is its parent, which keeps the fixtures of modules and
    classes. A search passes the `watch` of its first round. Rounds that are compared with each
    other start at the same date; the clocks of other rounds continue.
    """
    bench = Bench(trial, plan, is_a_round=True)
    if watch is not None:
        bench.watch = watch
    bench.has_own_clock = can_have_own_clock(item, trial, plan)
    done = run_on(bench, item, nextitem, is_compared=is_compared)
    item.stash.setdefault(_FIRST, bench.watch)
    return done


def set_up_again(item: Any, plan: Plan) -> Round | None:
    """Repeat the first round if other tests have since ended a fixture of a wider scope.

    Such a fixture must begin on the shared clock, and without disturbances.
    """
    parameters = getattr(getattr(item, "callspec", None), "params", ())
    if not any(
        definition.scope != "function" and (definition.cached_result is None or name in parameters)
        for name, (*_, definition) in item._fixtureinfo.name2fixturedefs.items()
    ):
        return None
    done = run_on(Bench(plan.trials[0], plan, is_a_round=True), item, item.parent)
    item.stash[_FIRST] = done.bench.watch
    return done


def run_on(bench: Bench, item: Any, nextitem: Any, *, is_compared: bool = True) -> Round:
    """Run a test once on a bench, without reporting it; `why_no_rounds` must not object."""
    from _pytest.runner import runtestprotocol  # noqa: PLC0415  (private; see `internals`)

    from foundation_lab.testing.expecting.pending import gathering  # noqa: PLC0415  (as the others)
    from foundation_lab.virtual_runtime.clocks.start_times import same_start  # noqa: PLC0415  (heavy)

    item.stash[BENCH] = bench
    item._report_sections.clear()  # the output of earlier rounds
    if hasattr(item, "_request"):
        if not item._request:
            item._initrequest()
        item.stash[_FIXTURES] = item._request, item.funcargs
    with ExitStack() as block:
        block.enter_context(heeding_interrupts())
        block.enter_context(gathering(bench.verdicts))
        if _FIRST in item.stash or bench.run is not None:
            block.enter_context(_without_requests(item, bench, nextitem))
        if is_compared and not runs_unchanged(item):  # whose modules may have stored a time
            item.stash[_BEGAN] = block.enter_context(same_start(item.stash.get(_BEGAN, None)))
        return Round(bench, runtestprotocol(item, log=False, nextitem=nextitem))


@contextmanager
def _without_requests(item: Any, bench: Bench, nextitem: Any) -> Iterator[None]:
    """Keep the HTTP notifiers of a rerun from sending, and say so if the test fails."""
    from foundation_lab.telemetry.muting import WITHHELD, withholding_requests  # noqa: PLC0415  (heavy)

    def explain() -> None:
        note = "notifications", f"{WITHHELD}. Assert on an InMemoryNotifier instead."
        if note not in bench.notes:
            bench.notes.append(note)

    with ExitStack() as block:
        block.enter_context(withholding_requests(explain))
        # The last round also tears down wider fixtures, which repeats nothing. The parent's latest
        # finalizer runs before theirs, and after those of the test's own fixtures.
        if nextitem is not item.parent and item.parent in item.session._setupstate.stack:
            item.parent.addfinalizer(block.close)
        yield


def can_have_own_clock(item: Any, trial: Trial, plan: Plan) -> bool:
    """Return whether a round of an unchanged test can have a new simulation, as makes rounds alike.

    The first round runs on the clock that all tests share, and sets up the fixtures of wider scopes
    there. Later rounds stay on it if they need a loop or a thread that lives on it.
    """
    if not runs_unchanged(item):
        return False
    if _FIRST not in item.stash:
        if not trial.explores:
            return False
        first = run_on(Bench(trial, plan, is_a_round=True), item, item.parent)
        item.stash[_FIRST] = first.bench.watch
    if _OWN_CLOCK not in item.stash:
        session = item.config.pluginmanager.get_plugin(SESSION)
        has_lasting_loop = any(not loop.is_closed() for loop in item.stash[_FIRST].loops)
        is_free = not (has_lasting_loop or session.has_lasting_threads)
        if is_free and session.has_idle_threads:  # only a round shows whether the test needs them
            bench = Bench(plan.trials[0], plan, is_a_round=True, has_own_clock=True)
            is_free = not run_on(bench, item, item.parent).broken
        item.stash[_OWN_CLOCK] = is_free
    return item.stash[_OWN_CLOCK]  # type: ignore[no-any-return]


def command_of(item: Any, trial: Trial, points: Collection[object] = ()) -> str:
    """Return the command that repeats a round, with the options that it depends on."""
    from foundation_lab.testing.trials.trial import command  # noqa: PLC0415  (as the others)

    words = [command(item.nodeid, trial, points)]
    if runs_unchanged(item) and not points:  # disturbances imply it
        words.append("--lab-virtual")
    return " ".join([*words, *options_of_a_rerun(item.config)])


def failure_of(item: Any, error: AssertionError) -> pytest.TestReport:
    """Return the report of a call that failed with an error, without a traceback."""

    def fail() -> None:
        raise error

    report = report_of(item, fail)
    report.longrepr = str(error)
    return report


def report_of(item: Any, check: Callable[[], object]) -> pytest.TestReport:
    """Return the report of a check that runs after all rounds of a test."""
    return _report_of_call(item, pytest.CallInfo.from_call(check, when="call"))


def failure_of_teardown(item: Any, nextitem: Any) -> pytest.TestReport | None:
    """Tear down the fixtures that the next test does not need; return a report if that fails.

    Other plugins have seen the teardown of the last round, and expect no second one.
    """
    state = item.session._setupstate
    call = pytest.CallInfo.from_call(lambda: state.teardown_exact(nextitem), when="teardown")
    report = None if call.excinfo is None else _report_of_call(item, call)
    return report if report is not None and report.failed else None


def _report_of_call(item: Any, call: pytest.CallInfo[Any]) -> pytest.TestReport:
    with _fixtures_restored(item):
        report: pytest.TestReport = item.ihook.pytest_runtest_makereport(item=item, call=call)
    return report


@contextmanager
def _fixtures_restored(item: Any) -> Iterator[None]:
    """Give a test the fixtures of its last round: pytest removes them, but plugins expect them."""
    if getattr(item, "_request", True):
        yield
        return
    if _FIXTURES in item.stash:
        item._request, item.funcargs = item.stash[_FIXTURES]
    else:
        item._initrequest()
    try:
        yield
    finally:
        item._request, item.funcargs = False, None


def log_reports(item: Any, reports: list[pytest.TestReport]) -> None:
    """Report a test once, whatever the number of its rounds."""
    hook = item.ihook
    hook.pytest_runtest_logstart(nodeid=item.nodeid, location=item.location)
    with _fixtures_restored(item):
        for report in reports:
            hook.pytest_runtest_logreport(report=report)
    if _FIXTURES in item.stash:
        del item.stash[_FIXTURES]
    hook.pytest_runtest_logfinish(nodeid=item.nodeid, location=item.location)


# -- State of one trial ----------------------------------------------------------------------------


@dataclass
class Bench:
    """The state of one trial of a test.

    Attributes:
        trial: The trial.
        plan: The plan of the test.
        sims: The simulations created so far.
        passed: Whether the test function passed.
        verdicts: The verdicts of monitors and of `judge`.
        notes: Titles and texts of more report sections.
        is_a_round: Whether the plugin runs the test itself, as one of several rounds.
        has_own_clock: Whether an unchanged test gets a new simulation, and not the shared one.
        run: What disturbs the test, in a search.
        clock: The simulation in whose time the test runs.
        report_count: The number of reports so far; subtests have their own.
    """

    trial: Trial
    plan: Plan
    sims: list[Simulation] = field(default_factory=list)
    passed: bool = False
    verdicts: list[Any] = field(default_factory=list)
    notes: list[tuple[str, str]] = field(default_factory=list)
    is_a_round: bool = False
    has_own_clock: bool = False
    run: DisturbedRun | None = None
    clock: Simulation | None = None
    report_count: int = 0

    @cached_property
    def watch(self) -> HangWatch:
        """The disturber of the simulation; outside of a search it only watches for hangs."""
        from foundation_lab.testing.pytest_runs.hangs import HangWatch  # noqa: PLC0415  (heavy)

        return self.run or HangWatch()

    @property
    def is_silent(self) -> bool:
        """Whether this is a round of a search whose reports are discarded."""
        return self.run is not None and self.run.story is None

    def use(self, sim: Simulation) -> None:
        """Run the test in the time of a simulation."""
        self.clock, sim.disturber = sim, self.watch
        if self.run is not None and self.has_own_clock:
            self.run.prepare(sim)


BENCH = pytest.StashKey[Bench]()
"""The key of a test's `Bench` in its stash."""


def bench_of(item: Any) -> Bench:
    """Return the state of a test's trial; create one for the first trial of its plan if needed.

    Raises:
        ValueError: A marker or an option is invalid.
    """
    bench = item.stash.get(BENCH, None)
    if bench is None:
        plan = plan_of(item)
        bench = item.stash[BENCH] = Bench(plan.trials[0], plan)
    return bench  # type: ignore[no-any-return]

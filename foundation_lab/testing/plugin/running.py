"""How the plugin runs tests, and what it adds to the report of a failure."""

from __future__ import annotations

import warnings
from functools import partial
from itertools import chain
from typing import TYPE_CHECKING, Any

import pytest

from foundation_lab._user_code.tracebacks import chain_of, hide_our_frames
from foundation_lab.errors import TEST_FILTERS
from foundation_lab.testing.clocks import thread_origins
from foundation_lab.testing.expecting.pending import Attempt, begin_attempt
from foundation_lab.testing.plugin.comparisons import IS_NEAR_MISS
from foundation_lab.testing.plugin.doubts import Doubted
from foundation_lab.testing.plugin.long_tracebacks import put_reason_first
from foundation_lab.testing.pytest_runs.internals import why_no_rounds
from foundation_lab.testing.pytest_runs.name_conflicts import (
    options_of_a_rerun,
    requested_fixtures,
    uses_our_fixture,
)
from foundation_lab.testing.pytest_runs.plan import (
    asks_for_real_time,
    budget_of,
    is_marked_for_search,
    is_virtual,
    locate_the_application,
    plan_of,
    refuse_seeds,
    runs_unchanged,
    uses_simulation,
)
from foundation_lab.testing.pytest_runs.repetitions import BENCH, bench_of

if TYPE_CHECKING:
    from collections.abc import Callable, Generator, Iterator

    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.testing.pytest_runs.plan import Plan
    from foundation_lab.testing.pytest_runs.repetitions import Bench

_ATTEMPT = pytest.StashKey[Attempt]()
_HAS_BEGUN = pytest.StashKey[bool]()
_REFUSAL = pytest.StashKey[str]()

_RAN_ONCE = "lab_ran_once"
"""The property of a test that was not repeated, although an option asks for that."""

RAN_ONCE = (
    "Tests without the 'sim' fixture ran only once. Add --lab-virtual to repeat them as well."
)

LAST_EVENTS = 20
"""Number of events in the report section of a failed test."""


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_protocol(item: pytest.Item, nextitem: pytest.Item | None) -> bool | None:
    """Run a test in virtual time as its plan says; leave others to pytest."""
    _before_the_first_test(item.session)
    locate_the_application(item)
    if not is_virtual(item):
        asks_for_many = item.config.getoption("--lab-flaky") or item.config.option.lab_seeds > 1
        if asks_for_many and not item.config.getoption("--lab-virtual"):
            item.user_properties.append((_RAN_ONCE, True))
        return None
    if runs_unchanged(item):
        from foundation_lab.testing.plugin.virtual_session import session_of  # noqa: PLC0415

        session_of(item.config)
    try:
        plan = plan_of(item)
    except ValueError:
        return None  # pytest runs it once, and `pytest_runtest_setup` reports the error
    run = _runner_of(item, plan)
    if run is None:
        return None
    if refusal := why_no_rounds(item):
        item.stash[_REFUSAL] = refusal
        return None  # as for an invalid marker
    run(item, plan, nextitem)
    return True


def _runner_of(item: pytest.Item, plan: Plan) -> Callable[[Any, Plan, Any], None] | None:
    """Return the function that runs a test in rounds, or ``None`` if pytest can run it."""
    config = item.config
    kept = config.getoption("--lab-keep")
    if kept is not None:
        from foundation_lab.testing.pytest_runs.sweeps import run_and_keep  # noqa: PLC0415

        return partial(run_and_keep, folder=kept)
    if config.getoption("--lab-check-determinism"):
        from foundation_lab.testing.pytest_runs.determinism.checks import check  # noqa: PLC0415

        return check
    if config.getoption("--lab-flaky"):
        from foundation_lab.testing.pytest_runs.determinism.checks import examine  # noqa: PLC0415

        return examine
    if (plan.search or plan.points) and isinstance(item, pytest.Function):
        from foundation_lab.testing.races.item_search import replay, search  # noqa: PLC0415

        return replay if plan.points else search
    if len(plan.trials) > 1 or _needs_a_round(item, plan):
        from foundation_lab.testing.pytest_runs.sweeps import sweep  # noqa: PLC0415

        return sweep
    return None


def _before_the_first_test(session: pytest.Session) -> None:
    """Keep the state that no test has used yet, if a search will need it."""
    if _HAS_BEGUN in session.stash:
        return
    session.stash[_HAS_BEGUN] = True
    config = session.config
    searches_all = config.getoption("--lab-search") or budget_of(config, config.option)
    if searches_all or any(map(is_marked_for_search, session.items)):
        from foundation_lab.testing.races.pytest_rounds.initial_states import initial_states_of  # noqa: PLC0415

        initial_states_of(session)


def _needs_a_round(item: pytest.Item, plan: Plan) -> bool:
    """Return whether an unchanged test has another seed or schedule than the shared clock."""
    is_other = plan.trials[0] != (item.config.getoption("--lab-seed"), "fifo", 0, 0.0)
    return runs_unchanged(item) and (is_other or item.config.getoption("--lab-replay") is not None)


def pytest_runtest_setup(item: pytest.Item) -> None:
    """Fail a test with invalid markers, or one that cannot be repeated as it asks."""
    if _REFUSAL in item.stash:
        pytest.fail(item.stash[_REFUSAL], pytrace=False)
    TEST_FILTERS[:] = [warnings.filters]
    item.config.stash[IS_NEAR_MISS] = False
    item.stash[_ATTEMPT] = begin_attempt()
    thread_origins.begin_test(requested_fixtures(item))
    try:
        if is_virtual(item):
            bench_of(item)
        else:
            refuse_seeds(item)
    except ValueError as error:
        raise pytest.fail.Exception(str(error), pytrace=False) from None


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(
    item: pytest.Item, call: pytest.CallInfo[Any]
) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Store whether the test passed, and add sections to the report of a failure."""
    thread_origins.end_phase(item.nodeid, call.when)
    if call.when == "teardown":
        TEST_FILTERS.clear()
    report = yield
    if not report.passed and _ATTEMPT in item.stash:
        item.stash[_ATTEMPT].cut_short = True
    bench = item.stash.get(BENCH, None)
    failure = None if call.excinfo is None else call.excinfo.value
    is_unexplained = report.failed and not isinstance(failure, Doubted)
    if is_unexplained and (bench is None or bench.run is None):  # else the plain run has passed
        report.sections.extend(_refusals(failure, report.longreprtext))
        report.sections.extend(_limits(item))
    if bench is None:
        return report
    bench.report_count += 1
    if report.when == "call":
        bench.passed = report.passed
    if report.failed and not bench.is_silent:
        _explain(item, bench, report, failure if is_unexplained else None)
    if report.when == "teardown":
        del item.stash[BENCH]  # a rerun starts afresh, and the simulation can be freed
    return report


@pytest.hookimpl(specname="pytest_runtest_makereport")
def pytest_hide_our_frames(item: pytest.Item, call: pytest.CallInfo[Any]) -> None:
    """Hide our frames before pytest formats a failure.

    A wrapper would run too early to see the failure of a `unittest.TestCase`.
    """
    if call.excinfo is None or item.config.getoption("fulltrace", default=False):
        return
    failure = call.excinfo
    if hide_our_frames(failure.value):  # the traceback may have grown since pytest read it
        call.excinfo = pytest.ExceptionInfo.from_exc_info((failure.type, failure.value, failure.tb))


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    """Print the results of ``--lab-search`` and ``--lab-flaky``."""
    config = terminalreporter.config
    reports = list(chain.from_iterable(terminalreporter.stats.values()))
    lines: list[str] = []
    if any(getattr(report, "user_properties", ()) for report in reports):  # a search leaves some
        from foundation_lab.testing.races.summary import summary_lines  # noqa: PLC0415

        has_budget = bool(budget_of(config, config.option))
        names_all = config.get_verbosity() > 0
        lines += summary_lines(reports, names_all=names_all, has_budget=has_budget)
    if lines:
        terminalreporter.section("search for races")
    for line in lines:
        terminalreporter.write_line(line)
    if any(_RAN_ONCE in dict(getattr(report, "user_properties", ())) for report in reports):
        terminalreporter.write_line(RAN_ONCE)
    if not config.getoption("--lab-flaky"):
        return
    from foundation_lab.testing.pytest_runs.determinism.checks import verdicts  # noqa: PLC0415  (as the others)

    found = verdicts(reports)
    if found:
        terminalreporter.section("flakiness summary")
    for nodeid, verdict, why in found:
        terminalreporter.write_line(f"{verdict:18} {nodeid}")
        for line in why.splitlines() if verdict != "stable" else ():
            terminalreporter.write_line(f"{'':18} {line}")


def _explain(
    item: pytest.Item, bench: Bench, report: pytest.TestReport, error: BaseException | None
) -> None:
    """Add the state of the simulations to the report of a failure, and keep their recordings."""
    if error is not None and bench.run is None:  # a search shows the waits in its story
        report.sections.extend(_hang(bench, error))
    for sim in bench.sims:
        has_command = "rerun: pytest " in report.longreprtext or len(plan_of(item).trials) > 1
        test = "" if has_command or bench.run is not None else item.nodeid
        options = "".join(f" {option}" for option in options_of_a_rerun(item.config))
        section = _virtual_time(sim, test, report.longreprtext, options)
        report.sections.append(("virtual time", section))
    report.sections.extend(bench.notes)
    folder = item.config.getoption("--lab-artifacts")
    if folder is not None and uses_simulation(item):
        from foundation_lab.testing.plugin.artifacts import keep_failure  # noqa: PLC0415

        keep_failure(folder, item.nodeid, report, bench.sims)
    if error is not None and uses_simulation(item):
        put_reason_first(report, error)


def _hang(bench: Bench, error: BaseException) -> Iterator[tuple[str, str]]:
    """Yield where tasks and threads waited, if a time limit has ended the test."""
    from foundation_lab.testing.pytest_runs.hangs import waits_at  # noqa: PLC0415  (heavy)
    from foundation_lab.testing.races.failure_trace import wait_lines  # noqa: PLC0415  (as the others)

    waits = waits_at(error, bench.watch.hang)
    if waits:
        yield "waiting at the time of failure", "\n".join(wait_lines(waits))


def _refusals(failure: BaseException | None, report: str) -> Iterator[tuple[str, str]]:
    """Yield why a connection was refused, if a library replaced that error by its own."""
    for error in () if failure is None else chain_of(failure):
        if isinstance(error, ConnectionRefusedError) and "in memory" in str(error):
            if str(error) not in report:
                yield "connections", str(error)
            return


def _limits(item: pytest.Item) -> Iterator[tuple[str, str]]:
    """Yield the sections on virtual time, and on the threads that earlier tests left behind."""
    is_unchanged = item.config.getoption("--lab-virtual") and not (
        uses_simulation(item) or asks_for_real_time(item)
    )
    is_virtual_time = is_unchanged or uses_our_fixture(item, "virtual_time")
    if not (is_virtual_time or item.config.getoption("--lab-virtual")):
        return
    from foundation_lab.testing.plugin.limits import describe_leftovers, describe_limits  # noqa: PLC0415  (heavy)

    if not is_virtual_time:
        yield from (("threads of earlier tests", line) for line in describe_leftovers())
        return
    is_near_miss = item.config.stash.get(IS_NEAR_MISS, False)
    yield (
        "virtual time limitations",
        describe_limits(is_unchanged=is_unchanged, is_near_miss=is_near_miss),
    )


def _virtual_time(sim: Simulation, test: str, failure: str, options: str = "") -> str:
    """Return the report section on the simulation, with the command to repeat `test` if given.

    The waiting processes and the last events are left out if the text of the `failure` has them.
    """
    from foundation_lab.testing.expecting.failure_message import excerpt, waiting_processes  # noqa: PLC0415
    from foundation_lab.testing.formatting import seconds  # noqa: PLC0415
    from foundation_lab.testing.past_events import now_in_test  # noqa: PLC0415
    from foundation_lab.testing.trials.trial import command, trial_of  # noqa: PLC0415

    trial = trial_of(sim)
    lines = [f"seed {sim.seed}, t={seconds(now_in_test(sim))}"]
    lines += [f"rerun: {command(test, trial)}{options}"] if test else []
    try:
        lines += _schedule(sim, trial) if trial.explores else []
        if not all(line.strip() in failure for line in excerpt(sim)):
            lines += [*waiting_processes(sim), *excerpt(sim, LAST_EVENTS)]
    except Exception as error:  # noqa: BLE001  (a broken recording must not break the report)
        lines.append(f"could not collect details: {type(error).__name__}: {error}")
    return "\n".join(lines)


def _schedule(sim: Any, trial: Any) -> list[str]:
    """Return the choices that differ from first in, first out."""
    shown = [f"  {deviation}" for deviation in sim.deviations[:LAST_EVENTS]]
    more = len(sim.deviations) - len(shown)
    return [
        f"schedule {trial}, digest {sim.schedule_digest}",
        f"{len(sim.deviations)} of {sim.choices} scheduling choices deviated from FIFO order",
        *shown,
        *([f"  ... and {more} more"] if more else []),
    ]

"""The pytest fixtures, which provide a simulation, its clock and events, and bound assertions."""

from __future__ import annotations

import sys
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext
from functools import wraps
from inspect import isasyncgenfunction, iscoroutinefunction
from typing import TYPE_CHECKING, Any

import pytest

from foundation_lab.errors import DoubtfulRuntimeWarning, warn
from foundation_lab.testing.pytest_runs.internals import why_no_fixtures
from foundation_lab.testing.pytest_runs.name_conflicts import is_needed_only_by, uses_our_fixture
from foundation_lab.testing.pytest_runs.plan import BOUND, runs_unchanged, start_of
from foundation_lab.testing.pytest_runs.real_time_limit import watch
from foundation_lab.testing.pytest_runs.repetitions import bench_of

if TYPE_CHECKING:
    from collections.abc import Generator, Iterator

    from foundation_lab.simulation.component import Component
    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.testing.clock_and_events import Clock, Events
    from foundation_lab.testing.histories.history import History
    from foundation_lab.testing.monitoring.monitors import Monitor
    from foundation_lab.testing.pytest_runs.repetitions import Bench


@pytest.fixture
def sim(request: pytest.FixtureRequest) -> Generator[Simulation, None, None]:
    """A fresh `Simulation`, checked at the end for leaks, invariants, monitors and objectives."""
    if refusal := why_no_fixtures(request.node):
        pytest.fail(refusal, pytrace=False)
    # With --lab-virtual, a test that has this fixture only for its assertions stays on the clock of
    # the suite, where its application is.
    bench = bench_of(request.node)
    if runs_unchanged(request.node) and bench.clock is not None:
        yield from _shared_simulation(request, bench, bench.clock)
    else:
        yield from _own_simulation(request, bench)


def _shared_simulation(
    request: pytest.FixtureRequest, bench: Bench, simulation: Simulation
) -> Iterator[Simulation]:
    from foundation_lab.testing.clocks.real_time import real_time_of  # noqa: PLC0415  (as the others)
    from foundation_lab.testing.expecting.pending import collecting_monitors  # noqa: PLC0415  (as the others)
    from foundation_lab.testing.past_events import forget_the_past  # noqa: PLC0415  (heavy)

    forget_the_past(simulation)
    real_time_of(simulation).is_repeated = bench.is_a_round
    older = {handler.id for handler in simulation.telemetry.handlers()}
    with collecting_monitors(simulation) as monitors:
        yield simulation
    try:
        if bench.passed:
            _conclude(monitors, request, bench)
    finally:
        for handler in simulation.telemetry.handlers():
            if handler.id not in older:  # it would go on listening in later tests
                simulation.telemetry.detach(handler.id)


def _own_simulation(request: pytest.FixtureRequest, bench: Bench) -> Iterator[Simulation]:
    from foundation_lab.telemetry.application import receiving  # noqa: PLC0415  (as the others)
    from foundation_lab.testing.clocks.real_time import real_time_of  # noqa: PLC0415  (as the others)
    from foundation_lab.testing.expecting.pending import collecting_monitors  # noqa: PLC0415  (as the others)
    from foundation_lab.virtual_runtime.tasks.blocking import refuse_blocking_clients  # noqa: PLC0415  (as the others)

    order = None if bench.run is None else bench.run.order
    name, failures = request.node.nodeid, bench.plan.failures
    start = start_of(request.config)
    simulation = bench.trial.simulation(order=order, name=name, failures=failures, start=start)
    bench.use(simulation)
    simulation.remembers = True
    simulation.end_of_run_checks.purpose = "experiment" if bench.is_a_round else "run"
    if bench.run is None:
        simulation.end_of_run_checks.watch_calls()
    real_time = real_time_of(simulation)
    real_time.may_get_a_model = not is_needed_only_by(request.node, "sim", (*BOUND, "events"))
    real_time.is_repeated = bench.is_a_round
    bench.sims.append(simulation)
    watch(request.config, simulation)
    with (
        collecting_monitors(simulation) as monitors,
        receiving(simulation.telemetry),
        refuse_blocking_clients(simulation),
        _clocks_of(request.node),
        _watching_calls(simulation, request.node),
    ):
        yield simulation
    try:
        if bench.passed:
            _conclude(monitors, request, bench)
            simulation.check_invariants()
            poller = simulation.coroutine_runner.poller
            if poller is not None and poller.network is not None:
                poller.network.fault_check.raise_unapplied()
            if bench.plan.leaks != "allow":
                from foundation_lab.testing.leaks import check_leaks  # noqa: PLC0415  (heavy)

                check_leaks(simulation, bench.plan.leaks)
            _warn_of_pending_expectations(simulation)
            if bench.run is None:  # a search judges dead tasks itself
                _warn_of_defects(simulation, request.node)
                if simulation.declared_objectives:
                    from foundation_lab.testing.objectives import warn_of_objectives  # noqa: PLC0415

                    warn_of_objectives(simulation)
    finally:
        simulation.telemetry.seal()


def _conclude(
    monitors: list[Monitor | History], request: pytest.FixtureRequest, bench: Bench
) -> None:
    is_only_run = not bench.is_a_round and request.config.getoption("--lab-replay") is None
    for monitor in monitors:
        monitor.conclude(is_only_run=is_only_run)


@contextmanager
def _watching_calls(simulation: Simulation, item: Any) -> Iterator[None]:
    """Watch for unstarted calls between runs, too, once there is a component to call."""

    def add_the_first(component: Component) -> None:
        type(simulation).add(simulation, component)
        calls = simulation.end_of_run_checks._calls
        if calls is None or simulation.running:  # a run has its own watch, which ends with it
            return
        from foundation_lab.services.catalogue import built_in_services  # noqa: PLC0415  (heavy)

        del vars(simulation)["add"]
        calls.is_of_a_test = True
        built_in_services()  # the search knows only imported classes, and the test may use more
        fixtures = getattr(getattr(item, "_fixtureinfo", None), "name2fixturedefs", {}).values()
        calls.look_at([getattr(item, "obj", None), [found[-1].func for found in fixtures]])
        watching.enter_context(calls.watching())

    with ExitStack() as watching:
        vars(simulation)["add"] = add_the_first
        watching.callback(vars(simulation).pop, "add", None)
        yield


def _warn_of_defects(simulation: Simulation, item: Any) -> None:
    from foundation_lab.simulation.checks.end_of_run import warn_of_defects  # noqa: PLC0415  (heavy)
    from foundation_lab.testing.vacuity.vacuous import UnstartedCall  # noqa: PLC0415  (as the others)

    defects = simulation.end_of_run_checks.conclude()
    unstarted = [defect.text for defect in defects if defect.kind == "unstarted"]
    idle = None
    if not simulation.times_advanced and (
        simulation.living() or simulation.coroutine_runner.loop is not None
    ):
        from foundation_lab.testing.vacuity.activity import why_nothing_ran  # noqa: PLC0415  (heavy)

        idle = why_nothing_ran(simulation, getattr(item, "originalname", ""))
    for sentence in filter(None, [idle, *unstarted]):
        warn(sentence, UnstartedCall, is_certain=True)
    warn_of_defects([defect for defect in defects if defect.kind != "unstarted"])


def _clocks_of(item: pytest.Item) -> AbstractContextManager[None]:
    """Return the block in which a test's own code is as far ahead as its simulation will be."""
    has_shown_a_time = "foundation_lab.virtual_runtime.clocks.clock" in sys.modules
    if not has_shown_a_time or uses_our_fixture(item, "virtual_time"):
        return nullcontext()
    from foundation_lab.virtual_runtime.clocks.preparation import clocks_of_a_test  # noqa: PLC0415  (heavy)

    return clocks_of_a_test()


def _warn_of_pending_expectations(simulation: Simulation) -> None:
    from foundation_lab.testing.expecting.pending import pending_expectations  # noqa: PLC0415  (heavy)

    for expectation in pending_expectations(simulation):
        warn(
            f"The test ended at t={simulation.now:.9g} while {expectation} was still pending, so "
            "it checked nothing. Run the simulation until the waiting process ends, or make that "
            "process a daemon.",
            DoubtfulRuntimeWarning,
            is_certain=True,
        )


@pytest.fixture
def events(request: pytest.FixtureRequest, sim: Simulation) -> Iterator[Events]:
    """The events that the `sim` fixture has recorded so far, as dataframes."""
    from foundation_lab.testing.clock_and_events import Events  # noqa: PLC0415  (heavy)

    bench, recorded = bench_of(request.node), Events(sim)
    yield recorded
    if bench.passed:
        recorded._warn_of_misspelt_names()


@pytest.fixture
def clock(sim: Simulation) -> Clock:
    """The clock of the `sim` fixture, for advancing virtual time."""
    from foundation_lab.testing.clock_and_events import Clock  # noqa: PLC0415  (heavy)

    return Clock(sim)


@pytest.fixture
def virtual_time(request: pytest.FixtureRequest, sim: Simulation) -> Iterator[Any]:
    """Run the test in the virtual time of `sim`, including sleeps, clocks, asyncio and threads."""
    from foundation_lab.testing.plugin.virtual_session import own_virtual_time  # noqa: PLC0415  (heavy)

    with own_virtual_time(request.config, sim):
        yield sim


# -- Functions bound to `sim` ----------------------------------------------------------------------


def bound_fixtures() -> dict[str, Any]:
    """Return a fixture for each name: the function with its first argument bound to `sim`."""
    return {name: _bound(name) for name in BOUND}


def _bound(name: str) -> Any:
    def bound(sim: Simulation) -> Any:
        from foundation_lab import testing  # noqa: PLC0415  (heavy)
        from foundation_lab.simulation.engine import Simulation  # noqa: PLC0415  (heavy)

        function = getattr(testing, name)

        @wraps(function)
        def call(*args: Any, **kwargs: Any) -> Any:
            if args and isinstance(args[0], Simulation):
                raise TypeError(
                    f"The {name} fixture is already bound to the test's simulation. Call "
                    f"{name}(...) without the simulation, or import foundation_lab.testing.{name} "
                    "to use a different one."
                )
            return function(sim, *args, **kwargs)

        return call

    bound.__doc__ = f"`foundation_lab.testing.{name}`, bound to the `sim` fixture."
    return pytest.fixture(name=name)(bound)


_FIRST = "virtual_time"


def pytest_itemcollected(item: pytest.Item) -> None:
    """Set up `virtual_time` before the test's first fixture that is a coroutine.

    Asyncio plugins create the event loop for that fixture. A loop that is older than virtual time
    does not belong to the simulation, so `sim.do` and waits refuse it. Fixtures of modules and
    sessions keep their place.

    Likewise, set up the simulation of a named wait before the fixtures that start the application,
    whose first events the wait needs.
    """
    has_a_named_wait = any(
        name.startswith("wait_for_") for name in getattr(item, "fixturenames", ())
    )
    if has_a_named_wait and uses_our_fixture(item, "sim") and is_needed_only_by(item, "sim", BOUND):
        _set_up_early(item, "sim")
    if not uses_our_fixture(item, _FIRST):
        return
    names = getattr(item, "fixturenames", ())
    definitions: Any = getattr(getattr(item, "_fixtureinfo", None), "name2fixturedefs", {})
    place = names.index(_FIRST)
    for number, name in enumerate(names[:place]):
        if _needs_a_loop(name, definitions, set()):
            rest = [other for other in names[number:] if other != _FIRST]
            item.fixturenames = [*names[:number], _FIRST, *rest]  # type: ignore[attr-defined]
            return


def _set_up_early(item: Any, fixture: str) -> None:
    """Move a fixture before the other fixtures of the test's own scope."""
    definitions = item._fixtureinfo.name2fixturedefs
    others = [name for name in item.fixturenames if name != fixture]
    wider = [
        name for name in others if name in definitions and definitions[name][-1].scope != "function"
    ]
    item.fixturenames = [*wider, fixture, *(name for name in others if name not in wider)]


def _needs_a_loop(name: str, definitions: Any, seen: set[str]) -> bool:
    """Return whether a function-scoped fixture, or one that it requests, is a coroutine."""
    found = definitions.get(name)
    if not found or name in seen or found[-1].scope != "function":
        return False
    seen.add(name)
    definition = found[-1]
    return (
        iscoroutinefunction(definition.func)
        or isasyncgenfunction(definition.func)
        or any(_needs_a_loop(other, definitions, seen) for other in definition.argnames)
    )

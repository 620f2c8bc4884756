"""The earliest state from which a test can run: before all tests, or after its wider fixtures.

A *wider* fixture is one of a class, a module, a package or the session. A fork must neither set it
up again nor tear it down: that might drop the database, or stop the container, of all other tests.
So a snapshot is taken when the fixture exists, and it then has what earlier tests have initialised.
The wider fixtures of pytest and of its plugins for asyncio are harmless, and do not count.
"""

from __future__ import annotations

from collections.abc import Generator
from contextlib import suppress
from importlib import import_module
from typing import Any, Final, NamedTuple
from weakref import WeakSet

import pytest

from foundation_lab.testing.pytest_runs.internals import why_no_fixtures, why_no_forks
from foundation_lab.testing.pytest_runs.plan import Plan
from foundation_lab.testing.pytest_runs.repetitions import Bench, Round, run_on
from foundation_lab.testing.races.pytest_rounds.snapshots import ProcessSnapshot, SnapshotError
from foundation_lab.virtual_runtime.patching.patches import replaced

MOST_SNAPSHOTS: Final = 16
"""Snapshots that exist at a time; each may come to need as much memory as pytest."""

_HARMLESS: Final = frozenset({"_pytest", "pytest_asyncio", "anyio", "xdist"})
"""Packages whose wider fixtures a fork sets up itself."""

_OF_THE_USER: Final = ("_xunit_", "_unittest_")
"""Prefixes of pytest's fixtures that call ``setup_module``, ``setUpClass`` and their like."""


class InitialState(NamedTuple):
    """A state from which a test can run.

    Attributes:
        snapshot: The state, or why there is no snapshot of it.
        fixtures: The wider fixtures that exist in it, each with the number of its setup.
        follows_tests: Whether tests have run before.
    """

    snapshot: ProcessSnapshot | SnapshotError
    fixtures: dict[object, int]
    follows_tests: bool


def initial_states_of(session: pytest.Session) -> InitialStates:
    """Return the plugin that keeps the initial states; the first call takes the earliest one."""
    manager = session.config.pluginmanager
    if not manager.has_plugin(InitialStates.NAME):
        InitialStates(session)
    return manager.get_plugin(InitialStates.NAME)  # type: ignore[return-value]


class InitialStates:
    """A self-registering plugin that keeps the initial states whose wider fixtures still exist.

    Attributes:
        has_run_tests: Whether a test has run in this process.
    """

    NAME = "foundation_lab_initial_states"

    def __init__(self, session: pytest.Session) -> None:
        self._session = session
        self._setups: dict[Any, int] = {}
        self.has_run_tests = False
        self._is_in_a_fork = False
        self._is_usable = not any(map(why_no_fixtures, session.items))
        self._never_run: list[object] = []
        self._snapshots: WeakSet[ProcessSnapshot] = WeakSet()
        session.config.add_cleanup(self._close)
        session.config.pluginmanager.register(self, self.NAME)  # the snapshot needs its hooks
        self._states = [self._take()]

    def earliest_for(self, item: Any) -> InitialState:
        """Return the earliest state that has the wider fixtures of a test, which must exist."""
        present = self._present().items()
        self._states = [one for one in self._states if one.fixtures.items() <= present]
        needed = set(wider_fixtures(item).values())
        for initial in self._states:
            if needed <= initial.fixtures.keys():
                return initial
        self._states.append(self._take())
        return self._states[-1]

    def enter(self, test: int) -> pytest.Item:
        """Prepare a fork for the test with an `id`, and return that test."""
        from _pytest import runner  # noqa: PLC0415  (private; see `pytest_runs.internals`)

        self._is_in_a_fork = True
        for definition in self._setups:
            self._never_run.append(definition._finalizers)  # a dropped generator would clean up
            definition._finalizers = []
        [item] = (one for one in self._session.items if id(one) == test)
        stack = self._session._setupstate.stack
        for node in stack.keys() - set(item.listchain()):  # the module and class of an earlier test
            self._never_run.append(stack.pop(node))
        # A debugger has no terminal here, and pytest's faulthandler would wait for its lost thread.
        vars(runner)["check_interactive_exception"] = lambda *_: False
        return item

    @pytest.hookimpl(wrapper=True)
    def pytest_fixture_setup(self, fixturedef: Any) -> Generator[None, object, object]:
        """Count the setups of wider fixtures, and refuse them in a fork."""
        if self._is_usable and _is_wider(fixturedef):
            if self._is_in_a_fork:  # the test has asked for it by `getfixturevalue`
                raise SnapshotError(
                    f"it requests the {fixturedef.scope}-scoped fixture {fixturedef.argname!r} "
                    "with getfixturevalue(). Add that fixture to the test's arguments or to "
                    "usefixtures."
                )
            self._setups[fixturedef] = self._setups.get(fixturedef, 0) + 1
        return (yield)

    def pytest_runtest_logfinish(self) -> None:
        """Note that a test has run."""
        self.has_run_tests = True

    def _present(self) -> dict[object, int]:
        return {one: count for one, count in self._setups.items() if one.cached_result is not None}

    def _take(self) -> InitialState:
        snapshot: ProcessSnapshot | SnapshotError
        with suppress(AttributeError, OSError):  # or each fork would create, or empty, that folder
            self._session.config._tmp_path_factory.getbasetemp()  # type: ignore[attr-defined]
        if refusal := why_no_forks(self._session, self._setups):
            snapshot = SnapshotError(refusal)
        elif len(self._snapshots) >= MOST_SNAPSHOTS:
            snapshot = SnapshotError(
                f"all {MOST_SNAPSHOTS} forked processes are in use by other tests. Run the search "
                "on this test alone."
            )
        else:
            try:
                self._snapshots.add(snapshot := ProcessSnapshot(self, _load_the_runtime))
            except SnapshotError as error:
                snapshot = error.with_traceback(None)
        return InitialState(snapshot, self._present(), self.has_run_tests)

    def _close(self) -> None:
        for snapshot in list(self._snapshots):
            snapshot.close()


def wider_fixtures(item: Any) -> dict[str, Any]:
    """Return the definitions of a test's wider fixtures by name, in the order of their setup."""
    definitions = item._fixtureinfo.name2fixturedefs
    used = {name: definitions[name][-1] for name in item.fixturenames if definitions.get(name)}
    return {name: one for name, one in used.items() if _is_wider(one)}


def set_up_wider_fixtures(item: Any, plan: Plan) -> Round | None:
    """Run a round that only sets up the wider fixtures of a test, unless they all exist."""
    fixtures = wider_fixtures(item)
    may_need_others = hasattr(item, "callspec")  # a parameter may replace an existing fixture
    if all(one.cached_result and not may_need_others for one in fixtures.values()):
        return None

    def set_up() -> None:
        for name in fixtures:
            item._request.getfixturevalue(name)

    phases = {"setup": set_up, "runtest": lambda: None, "teardown": lambda: None}
    with replaced([(item, name, phase) for name, phase in phases.items()]):
        return run_on(Bench(plan.trials[0], plan, is_a_round=True), item, item.parent)


def _is_wider(definition: Any) -> bool:
    package = str(getattr(definition.func, "__module__", "")).partition(".")[0]
    is_harmless = package in _HARMLESS and not definition.argname.startswith(_OF_THE_USER)
    return definition.scope != "function" and not is_harmless


def _load_the_runtime() -> None:
    """Do once in a snapshot what the first round would else do in each of its forks."""
    from foundation_lab.testing.trials.trial import Trial  # noqa: PLC0415  (heavy)
    from foundation_lab.virtual_runtime.virtual_time import VirtualRuntime  # noqa: PLC0415  (heavy)

    import_module("foundation_lab.testing.plugin.virtual_session")
    with VirtualRuntime(Trial(0).simulation(), start=0, read_cost=0).installed():
        pass
    import_module("foundation_lab.virtual_runtime.threads.locals").existing_locals()

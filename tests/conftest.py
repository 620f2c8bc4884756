import gc
import os
import random
import re
import signal
import sys
import threading
import warnings
from collections import defaultdict
from collections.abc import Generator, Iterator
from contextlib import suppress
from functools import cache
from itertools import count
from pathlib import Path
from typing import Any

import pytest
from _pytest import pytester
from hypothesis import HealthCheck, settings

from foundation_lab._user_code.own_code import is_own_module
from foundation_lab.testing.clocks import real_work
from tests import bytecode, downloads, selection
from tests.plugins import RARE_COLLECTIONS, WITHOUT_SLOW_PLUGINS

# nbformat imports jsonschema, which spends seconds on this package's parsers if it is installed.
# They check the format "iri", which notebooks do not have.
sys.modules["rfc3987_syntax"] = None

# Use the same examples on every machine and no database of earlier failures, so that failures are
# reproducible. Deadlines and the check for slow examples are off, because machines may be busy.
settings.register_profile(
    "repeatable",
    derandomize=True,
    database=None,
    deadline=None,
    suppress_health_check=[HealthCheck.too_slow],
)
settings.load_profile("repeatable")

# Environment variables that change the output of programs started by tests: pytest prints a longer
# summary in CI; rich and argparse read the colour settings and the terminal width.
OUTPUT_SWITCHES = (
    "BUILD_NUMBER",
    "CI",
    "CLICOLOR",
    "CLICOLOR_FORCE",
    "COLUMNS",
    "FORCE_COLOR",
    "GITHUB_ACTIONS",
    "LINES",
    "NO_COLOR",
    "PYTEST_THEME",
    "PYTEST_THEME_MODE",
    "PY_COLORS",
    "TTY_COMPATIBLE",
    "TTY_INTERACTIVE",
)


@pytest.fixture(scope="session", autouse=True)
def same_output_everywhere() -> Iterator[None]:
    with pytest.MonkeyPatch.context() as surroundings:
        for name in OUTPUT_SWITCHES:
            surroundings.delenv(name, raising=False)
        surroundings.setenv("PYTEST_ADDOPTS", " ".join(WITHOUT_SLOW_PLUGINS))
        yield


@pytest.fixture(scope="session", autouse=True)
def ctrl_c_is_heard() -> Iterator[None]:
    """Restore the default SIGINT handler, because shells start background jobs with it ignored."""
    before = signal.getsignal(signal.SIGINT)
    if before is signal.SIG_IGN:
        signal.signal(signal.SIGINT, signal.default_int_handler)
    yield
    signal.signal(signal.SIGINT, before)


RUNS = Path(__file__).parents[1].absolute() / "runs"


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call() -> Generator[None, object, object]:
    """Fail a test that writes to the CLI's default folder, which parallel tests would share."""
    before = runs_modified_at()
    result = yield
    if runs_modified_at() != before:
        pytest.fail(f"this test or another process wrote to {RUNS}; pass --out, or use tmp_path")
    return result


def runs_modified_at(stat: Any = os.stat) -> int | None:  # bound early: tests patch `os.stat`
    with suppress(FileNotFoundError):
        return stat(RUNS).st_mtime_ns
    return None


@pytest.hookimpl(wrapper=True)
def pytest_collect_file() -> Generator[None, list[pytest.Collector], list[pytest.Collector]]:
    """Skip doctest collection under `tests/`; only the package has doctests."""
    collectors = yield
    return [each for each in collectors if type(each).__name__ != "DoctestModule"]


@pytest.fixture(autouse=True)
def clocks_start_at_the_present() -> None:
    """Forget the times that earlier tests have shown, so that no test depends on their order."""
    if start_times := sys.modules.get("foundation_lab.virtual_runtime.clocks.start_times"):
        start_times.HISTORY.forget()


@pytest.fixture(autouse=True)
def stopped_threads_are_forgotten() -> None:
    """Keep the threads that earlier tests have leaked out of warnings and reports."""
    if scheduler := sys.modules.get("foundation_lab.virtual_runtime.threads.scheduler"):
        scheduler.ENDED.clear()
        scheduler.leftovers.LEFTOVERS.clear()
        scheduler.leftovers.RESTARTED.clear()


@pytest.fixture(autouse=True)
def random_is_unseeded() -> None:
    """Forget that an earlier test called `random.seed`, which simulations would respect."""
    if streams := sys.modules.get("foundation_lab.simulation.randomness.streams"):
        streams._SEQUENCES[-1].restart(random.getstate())


@pytest.fixture(autouse=True)
def earlier_threads_are_hidden() -> Iterator[pytest.MonkeyPatch]:
    """Keep checks from waiting for the threads and processes that other tests have left behind."""
    threads, children = real_work.real_threads, real_work.child_processes
    older = {*threading.enumerate(), *children()}
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(
            real_work, "real_threads", lambda *sim: [t for t in threads(*sim) if t not in older]
        )
        patch.setattr(real_work, "child_processes", lambda: children() - older)
        yield patch


FOLDER_NUMBERS: defaultdict[str, Iterator[int]] = defaultdict(count)


@pytest.fixture
def tmp_path(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The same folder as pytest's, which lists thousands of earlier ones to choose its number."""
    name = re.sub(r"\W", "_", request.node.name)[:30]
    while True:
        with suppress(FileExistsError):
            return tmp_path_factory.mktemp(f"{name}{next(FOLDER_NUMBERS[name])}", numbered=False)


@pytest.fixture(scope="session")
def build_backends(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A folder with the packages that `downloads.sources` needs."""
    folder = tmp_path_factory.mktemp("backends")
    downloads.pip("install", *downloads.BACKENDS, "--no-compile", "--target", folder)
    return folder


@pytest.fixture
def no_garbage_collection() -> Iterator[None]:
    """Keep the `finally` blocks of earlier tests' abandoned processes from running in this test."""
    gc.disable()
    yield
    gc.enable()


@pytest.fixture
def one_worker_process(monkeypatch: pytest.MonkeyPatch) -> None:
    """Keep sweeps and large imports from starting a process for each core; a start is slow."""
    monkeypatch.setenv("LOKY_MAX_CPU_COUNT", "1")


@pytest.fixture
def without_forks(monkeypatch: pytest.MonkeyPatch) -> None:
    """Search for races as on Windows. Only the search of first use needs forks, which are slow."""
    descriptors = "foundation_lab.testing.races.pytest_rounds.snapshots._DESCRIPTORS"
    monkeypatch.setattr(descriptors, Path(__file__).with_name("missing"))


FIRST = (
    "tests/virtual_runtime/threads/test_preexisting_locks.py",  # waits for leftover threads
    "tests/testing/plugin/",  # these two fork the process, with all its memory
    "tests/testing/races/",
)
"""The tests that run first, in this order, because what other tests leave behind slows them."""


class SnapshotOfOwnModules(pytester.SysModulesSnapshot):
    """Makes pytester keep the libraries that an inner run has imported first.

    A second import of numpy or polars fails, and one of pydantic's lazy modules duplicates classes.
    """

    def __init__(self, **_: object) -> None:
        super().__init__(preserve=lambda name: not is_own_module(name))


def pytest_addoption(pluginmanager: pytest.PytestPluginManager) -> None:
    # As a plugin, unlike in this file, its hooks also apply to the package's doctests.
    pluginmanager.register(selection)


def pytest_configure(config: pytest.Config) -> None:
    # Hypothesis looks for the owner of its generator, which `pytest_collection` may have hidden.
    config.addinivalue_line("filterwarnings", "ignore:It looks like `register_random` was passed")
    config.pluginmanager.import_plugin(RARE_COLLECTIONS)
    pytester.SysModulesSnapshot = SnapshotOfOwnModules
    bytecode.share_among_processes(config)
    bytecode.leave_package_unchanged()
    bytecode.pause_collector_while_parsing()
    # The tests of a file share recordings, so neighbours should run in the same worker.
    if getattr(config.option, "dist", None) == "load":
        config.option.dist = "worksteal"
        # The workers fill all cores. Further threads would cost a fifth more CPU time.
        os.environ.setdefault("POLARS_MAX_THREADS", "1")
        os.environ.setdefault("OPENBLAS_NUM_THREADS", "1")


@pytest.hookimpl(wrapper=True)
def pytest_collection(session: pytest.Session) -> Generator[None, object, object]:
    """Hide the imported modules and the collected tests from the garbage collector.

    They live until the end, and traversing them would take seconds in each full collection.
    """
    gc.disable()
    try:
        bytecode.compile_share_of_worker(session.config)
        return (yield)
    finally:
        gc.freeze()
        gc.enable()


def pytest_collection_finish() -> None:
    """Keep Typer's `CliRunner`, if a test uses it, from building all commands in each call."""
    runners = sys.modules.get("typer.testing")
    if hasattr(runners, "_get_command"):
        runners._get_command = cache(runners._get_command)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol() -> Generator[None, object, object]:
    """After a test with a full garbage collection, hide what is left from later collections.

    Shared recordings and late imports pile up, and a search for races collects many times.
    """
    full_collections = gc.get_stats()[-1]["collections"]
    try:
        return (yield)
    finally:
        if gc.get_stats()[-1]["collections"] > full_collections:
            # Inner runs of pytest abandon tasks, whose complaints would fail the next test.
            with warnings.catch_warnings(action="ignore"):
                gc.collect()
            gc.freeze()


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    items.sort(key=lambda item: [not item.nodeid.startswith(path) for path in FIRST])


@pytest.fixture
def built_seeds(monkeypatch):
    """The seed of each call of a model function, counted where no rerun puts it back."""
    from foundation_lab.experiments.harness.models.function import FunctionSource

    seeds, build = [], FunctionSource.build
    monkeypatch.setattr(
        FunctionSource, "build", lambda self: seeds.append(self.seed) or build(self)
    )
    return seeds

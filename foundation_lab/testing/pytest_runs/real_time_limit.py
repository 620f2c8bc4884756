"""The watchdog for tests that hang: its limit of real time, and errors that name the line."""

from __future__ import annotations

import math
from contextlib import contextmanager, nullcontext
from functools import cached_property, partial
from typing import TYPE_CHECKING, Any

import pytest

from foundation_lab.testing.pytest_runs.name_conflicts import setting
from foundation_lab.testing.pytest_runs.plan import uses_simulation

if TYPE_CHECKING:
    from collections.abc import Generator, Iterator
    from contextlib import AbstractContextManager

    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.testing.watchdog import Watchdog


def wall_limit(config: pytest.Config) -> float | None:
    """Return the limit of real time in seconds, 0 for none, ``None`` if it is not set."""
    option = config.getoption("--lab-wall-limit")
    where, limit = "--lab-wall-limit", option
    if option is None:
        where, limit = "lab_wall_limit", setting(config, "lab_wall_limit")
    if limit == "":
        return None
    from foundation_lab.units.quantities import as_seconds  # noqa: PLC0415  (for a fast start)

    seconds = as_seconds(limit)
    if seconds is None or not 0 <= seconds < math.inf:
        raise pytest.UsageError(
            f"{where}={limit} is invalid. Use a positive number of seconds, or 0 for no limit."
        )
    return seconds


def watch(config: pytest.Config, sim: Simulation) -> Watchdog:
    """Set the simulation of the running test; return the watchdog."""
    watchdog = watchdog_of(config)
    watchdog.sim = sim
    return watchdog


def watchdog_of(config: pytest.Config) -> Watchdog:
    """Return the watchdog of a run of pytest."""
    guard: Any = config.pluginmanager.get_plugin(Guard.NAME)
    return guard.watchdog  # type: ignore[no-any-return]


def restart_timeout(item: pytest.Item) -> None:
    """Give a test the whole limit of pytest-timeout again, if it has one."""
    settings = item.stash.get(_TIMEOUT, None)
    if settings is not None and not settings.func_only:
        item.config.hook.pytest_timeout_cancel_timer(item=item)
        item.config.hook.pytest_timeout_set_timer(item=item, settings=settings)


@contextmanager
def timeout_paused(item: pytest.Item) -> Iterator[None]:
    """Keep pytest-timeout from interrupting the block; then the test has its whole limit again."""
    if _TIMEOUT in item.stash:
        item.config.hook.pytest_timeout_cancel_timer(item=item)
    try:
        yield
    finally:
        restart_timeout(item)


_TIMEOUT = pytest.StashKey[Any]()


class Guard:
    """Watches all parts of tests that use `sim` or `virtual_time`."""

    NAME = "foundation_lab_guard"

    def __init__(self, config: pytest.Config) -> None:
        self._config = config

    @cached_property
    def watchdog(self) -> Watchdog:
        """The watchdog, started at the first test with the limits of the options."""
        from foundation_lab.testing.watchdog import LIMIT, Watchdog  # noqa: PLC0415  (heavy)

        wall = wall_limit(self._config)
        error = partial(pytest.fail.Exception, pytrace=False)
        watchdog = Watchdog(LIMIT if wall is None else wall, error, strict=wall is not None)
        watchdog.start()
        self._config.add_cleanup(watchdog.stop)
        return watchdog

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_runtest_setup(self, item: pytest.Item) -> Generator[None, None, None]:
        """Watch the setup of fixtures."""
        with self._watching(item):
            yield

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_runtest_call(self, item: pytest.Item) -> Generator[None, None, None]:
        """Watch the test function."""
        with self._watching(item):
            yield

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_runtest_teardown(self, item: pytest.Item) -> Generator[None, None, None]:
        """Watch the teardown of fixtures, and release the simulation."""
        try:
            with self._watching(item):
                yield
        finally:
            if uses_simulation(item):
                self.watchdog.sim = None

    @pytest.hookimpl(optionalhook=True, tryfirst=True)
    def pytest_timeout_set_timer(self, item: pytest.Item, settings: Any) -> None:
        """Keep the settings of pytest-timeout for `restart_timeout`."""
        item.stash[_TIMEOUT] = settings

    def _watching(self, item: pytest.Item) -> AbstractContextManager[None]:
        return self.watchdog.guarding(item.nodeid) if uses_simulation(item) else nullcontext()

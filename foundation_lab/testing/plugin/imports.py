"""Imports what tests in virtual time need before the first one, where no time limit interrupts."""

from __future__ import annotations

from importlib import import_module

import pytest

from foundation_lab.testing.pytest_runs.internals import skip_rewriting
from foundation_lab.testing.pytest_runs.plan import is_virtual

_OF_EVERY_TEST = ("testing.watchdog", "testing.trials.schedules", "testing.pytest_runs.hangs")


def pytest_addhooks(pluginmanager: pytest.PytestPluginManager) -> None:
    """Keep pytest from rewriting the assertions of this package, as it does for every plugin.

    There are none, and compiling the modules again doubles the time of a first run, as in CI.
    """
    skip_rewriting(pluginmanager, "foundation_lab")


def pytest_collection_finish(session: pytest.Session) -> None:
    """Import what the plugin's hooks need; an interruption there would end the whole run."""
    if not session.config.getoption("--collect-only") and any(map(is_virtual, session.items)):
        for name in _OF_EVERY_TEST:
            import_module(f"foundation_lab.{name}")

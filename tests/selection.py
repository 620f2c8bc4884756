"""A plugin that decides which tests run: by suite, by what they need, and by ``--thorough``."""

from __future__ import annotations

import os
import shutil
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path
from zlib import crc32

import pytest

from tests import sizes
from tests.suites import SUITES, suites_in

NEEDS = ("browser", "server", "download", "trials")
"""The marks that keep a test out of the default run. Each of them also gives it `special`."""


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption(
        "--suite",
        action="append",
        choices=list(SUITES),
        help="run only this suite of tests/suites.py; may be repeated",
    )
    parser.addoption(
        "--thorough",
        action="store_true",
        help="also run the trials, all cases of grids, and all examples of property tests",
    )
    parser.addoption(
        "--all-are-grids",
        action="store_true",
        help="treat every parametrized test as if it were marked grid",
    )


def pytest_configure(config: pytest.Config) -> None:
    sizes.thorough = config.getoption("thorough", default=False)  # `--help` ends the parsing early


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    return None if is_in_chosen_suites(collection_path, config) else True


def is_in_chosen_suites(path: Path, config: pytest.Config) -> bool:
    chosen = config.getoption("suite")
    return not chosen or not suites_in(path).isdisjoint(chosen)


@pytest.hookimpl(tryfirst=True)  # before -m selects by the marks that are added here
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    for item in further_cases_of_grids(items):
        item.add_marker(pytest.mark.trials)
    reasons_to_skip = {
        "browser": not shutil.which("chromium") and "no chromium here: apt-get install -y chromium",
        "download": not os.environ.get("CI") and "downloads packages: set CI=true to run it",
    }
    granted = granted_needs(config)
    selected, deselected = [], []
    for item in items:
        needs = [mark.name for mark in item.iter_markers() if mark.name in NEEDS]
        (selected if granted.issuperset(needs) else deselected).append(item)
        if needs:
            item.add_marker(pytest.mark.special)
        for reason in filter(None, map(reasons_to_skip.get, needs)):
            item.add_marker(pytest.mark.skip(reason=reason))
    config.hook.pytest_deselected(items=deselected)
    items[:] = selected


def granted_needs(config: pytest.Config) -> set[str]:
    """Return the marks of `NEEDS` that do not keep a test out of this run."""
    option = config.option
    granted = {"trials"} if option.thorough else set()
    if option.file_or_dir or option.keyword or option.markexpr:
        granted |= {"browser", "server", "download"}
    return granted


def further_cases_of_grids(items: list[pytest.Item]) -> Iterator[pytest.Item]:
    """Yield four fifths of the cases of each function that is marked `grid`, and never all.

    A checksum of their names chooses them, so that the rest is spread over all parameters.
    """
    grids = defaultdict(list)
    for item in items:
        if item.get_closest_marker("grid") or item.config.getoption("all_are_grids"):
            function = item.nodeid.partition("[")[0]
            grids[function].append(item)
    for cases in grids.values():
        cases.sort(key=lambda case: crc32(case.name.encode()))
        yield from cases[sizes.fifth(len(cases)) :]


def pytest_terminal_summary(
    terminalreporter: pytest.TerminalReporter, exitstatus: int, config: pytest.Config
) -> None:
    if exitstatus == pytest.ExitCode.NO_TESTS_COLLECTED and not config.option.thorough:
        terminalreporter.line("No test was selected. To run trials, pass --thorough.")

import gc
import os
import shutil
import signal
from collections.abc import Generator, Iterator
from pathlib import Path

import pytest
from hypothesis import HealthCheck, settings

from tests import downloads, sizes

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
    "PYTEST_ADDOPTS",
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
        yield


@pytest.fixture(scope="session", autouse=True)
def ctrl_c_is_heard() -> Iterator[None]:
    """Restore the default SIGINT handler, because shells start background jobs with it ignored."""
    before = signal.getsignal(signal.SIGINT)
    if before is signal.SIG_IGN:
        signal.signal(signal.SIGINT, signal.default_int_handler)
    yield
    signal.signal(signal.SIGINT, before)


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


RARE_COLLECTIONS = (20_000, 20, 50)
"""Thresholds of the garbage collector; with all tests loaded, a full collection takes seconds."""


def runs_default_tests(config: pytest.Config) -> bool:
    return not (config.option.file_or_dir or config.option.keyword or config.option.markexpr)


def pytest_configure(config: pytest.Config) -> None:
    by_default = runs_default_tests(config) and not os.environ.get("CI")
    sizes.quick = by_default or config.option.markexpr.startswith("not slow")
    if runs_default_tests(config) or sizes.quick:
        gc.set_threshold(*RARE_COLLECTIONS)


@pytest.hookimpl(wrapper=True)
def pytest_collection() -> Generator[None, object, object]:
    """Pause the garbage collector, which would traverse the imported modules again and again."""
    gc.disable()
    try:
        return (yield)
    finally:
        gc.enable()


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    reasons = {
        "browser": not shutil.which("chromium") and "no chromium here: apt-get install -y chromium",
        "download": not os.environ.get("CI") and "downloads packages: set CI=true to run it",
    }
    for item in items:
        for marker, reason in reasons.items():
            if reason and item.get_closest_marker(marker):
                item.add_marker(pytest.mark.skip(reason=reason))
    if runs_default_tests(config):
        config.hook.pytest_deselected(items=[i for i in items if i.get_closest_marker("slow")])
        items[:] = [item for item in items if not item.get_closest_marker("slow")]

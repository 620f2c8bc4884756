import shutil
import signal
from collections.abc import Iterator

import pytest
from hypothesis import HealthCheck, settings

from tests import sizes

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


def pytest_configure(config: pytest.Config) -> None:
    sizes.quick = "not slow" in config.getoption("markexpr")


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    if shutil.which("chromium"):
        return
    no_browser = pytest.mark.skip(reason="no chromium here: apt-get install -y chromium")
    for item in items:
        if item.get_closest_marker("browser"):
            item.add_marker(no_browser)

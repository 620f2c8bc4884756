"""The test suites, which ``pytest --suite NAME`` selects.

A file belongs to the suite that names the file itself or its closest folder. For example,
`tests/agents/recipes` is in "addons", although the rest of `tests/agents` is in "quick".
"""

from pathlib import Path

ROOT = Path(__file__).absolute().parents[1]

SUITES = {
    # Can a user simulate, explore, replay, test and report? README.md runs this suite.
    "quick": (
        "foundation_lab",  # its doctests
        "tests/agents",
        "tests/stream_metrics",
        "tests/analytics/analyses",
        "tests/approved",
        "tests/distributions",
        "tests/faults",
        "tests/services",
        "tests/simulation",
        "tests/telemetry",
        "tests/test_first_use.py",
        "tests/test_readme.py",
        "tests/test_seed_examples.py",
        "tests/testing/expecting",
        "tests/testing/waiting",
        "tests/theory",
        "tests/workloads",
    ),
    # Are the recordings, analyses and reports right?
    "analysis": (
        "tests/alerting",
        "tests/analytics",
        "tests/charts",
        "tests/documents",
        "tests/recording",
        "tests/reporting",
        "tests/tables",
        "tests/units",
    ),
    # Do scenarios, sweeps, gates and commands work?
    "workflows": (
        "tests/cli",
        "tests/experiments",
        "tests/lab",
        "tests/output",
        "tests/scenario",
    ),
    # Does real code run in virtual time, and does the pytest plugin work?
    "runtime": (
        "tests/core",
        "tests/races",
        "tests/simulation/parallel_runs",
        "tests/testing",
        "tests/virtual_runtime",
    ),
    # Do imports, root cause analysis and forecasts work?
    "addons": (
        "tests/agents/model_server",
        "tests/agents/recipes",
        "tests/collecting",
        "tests/formats",
        "tests/investigation",
        "tests/learning",
        "tests/sleep_audit",
    ),
    # Do the answers about random systems agree with their oracles?
    "accuracy": (
        "tests/giving_up",
        "tests/open_work",
        "tests/reporting/random_systems",
        "tests/time_units",
        "tests/twins",
        "tests/verdicts",
    ),
    # Do stored data, the manual and the packaging work?
    "project": (
        "tests",  # its other files
        "tests/benchmarks",
        "tests/light",
        "tests/manual",
        "tests/notebooks",
        "tests/released",
        "tests/user_code",
    ),
}

_OWNERS = {ROOT / path: suite for suite, paths in SUITES.items() for path in paths}


def suite_of(path: Path) -> str | None:
    """Return the suite of a file or folder, or None if it is outside the tests and the package."""
    return next((_OWNERS[each] for each in (path, *path.parents) if each in _OWNERS), None)


def suites_in(path: Path) -> set[str | None]:
    """Return the suite of a file, or the suites of a folder and of everything in it."""
    inside = {suite for each, suite in _OWNERS.items() if path in each.parents}
    return {suite_of(path), *inside}

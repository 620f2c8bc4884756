"""Measurement of a test suite: how long it sleeps, and how much virtual time saves."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Sequence
from importlib.metadata import entry_points
from pathlib import Path
from typing import Any

import msgspec

from foundation_lab.sleep_audit.recorder import REPORT

VIRTUAL = "--lab-virtual"
"""The option of the pytest plugin that runs a whole suite in virtual time."""


class Changed(msgspec.Struct, frozen=True):
    """A test with another outcome in virtual time."""

    test: str
    before: str
    after: str


class SuiteTiming(msgspec.Struct, frozen=True):
    """The result of one run in real time and one in virtual time.

    Attributes:
        tests: Number of tests.
        seconds: Duration of the suite.
        slept: Total seconds that its tests slept; concurrent sleeps add up.
        by_test: The seconds slept by each test that sleeps, the longest first.
        virtual_seconds: Duration in virtual time, in real seconds; ``None`` without a second run.
        saved: Real seconds saved by virtual time.
        changed: The tests with another outcome in virtual time.
        note: Why there was no second run, or ``None``.
    """

    tests: int
    seconds: float
    slept: float
    by_test: tuple[tuple[str, float], ...]
    virtual_seconds: float | None
    saved: float | None
    changed: tuple[Changed, ...]
    note: str | None


class SuiteFailed(RuntimeError):
    """pytest could not run the suite; the message ends with the last lines of its output."""


def measure(paths: Sequence[str | Path], folder: Path | None = None) -> SuiteTiming:
    """Run a test suite in real time, and again in virtual time.

    Each run is a separate pytest process.

    Args:
        paths: The arguments of pytest.
        folder: The working directory; by default the current one.

    Raises:
        SuiteFailed: pytest failed before it ran any test.
    """
    first = _run(paths, [], folder)
    slept = {test: seconds for test, seconds in first["slept"].items() if test}
    longest = tuple(
        sorted(((t, round(s, 6)) for t, s in slept.items()), key=lambda p: (-p[1], p[0]))
    )
    again: dict[str, Any] | None = None
    note = None
    try:
        again = _run(paths, [VIRTUAL], folder)
    except SuiteFailed as error:
        note = f"the run with {VIRTUAL} failed: {error}"
    return SuiteTiming(
        tests=len(first["outcomes"]),
        seconds=round(first["seconds"], 3),
        slept=round(sum(slept.values()), 3),
        by_test=longest,
        virtual_seconds=None if again is None else round(again["seconds"], 3),
        saved=None if again is None else round(first["seconds"] - again["seconds"], 3),
        changed=() if again is None else differences(first["outcomes"], again["outcomes"]),
        note=note,
    )


def differences(before: dict[str, str], after: dict[str, str]) -> tuple[Changed, ...]:
    """Return the tests with different outcomes in two runs, sorted by name."""
    return tuple(
        Changed(test, before.get(test, "not run"), after.get(test, "not run"))
        for test in sorted({*before, *after})
        if before.get(test) != after.get(test)
    )


def _run(paths: Sequence[str | Path], options: list[str], folder: Path | None) -> dict[str, Any]:
    with tempfile.TemporaryDirectory() as place:
        report = Path(place, "report.json")
        begun = time.perf_counter()  # noqa: TID251  (measures real time)
        done = subprocess.run(  # noqa: S603  (pytest, on the paths that the user gave)
            [
                sys.executable, "-m", "pytest", "-q", "-p", "no:cacheprovider",
                "-p", "foundation_lab.sleep_audit.recorder",
                *_plugin(), *options, *map(str, paths),
            ],
            cwd=folder,
            env={**os.environ, REPORT: str(report)},
            capture_output=True,
            errors="replace",
            check=False,
        )  # fmt: skip
        taken = time.perf_counter() - begun  # noqa: TID251
        if not report.exists() or done.returncode not in _RAN:
            said = (done.stderr.strip() or done.stdout.strip()).splitlines()[-5:]
            raise SuiteFailed(f"pytest ended with {done.returncode}: {' / '.join(said)}")
        result: dict[str, Any] = json.loads(report.read_text(encoding="utf-8"))
        return {**result, "seconds": taken}


def _plugin() -> list[str]:
    """Return the option that loads the pytest plugin, if it is not installed as one."""
    installed = any(e.value == _PLUGIN for e in entry_points(group="pytest11"))
    return [] if installed else ["-p", _PLUGIN]


_PLUGIN = "foundation_lab.testing.plugin"
_RAN = (0, 1)
"""pytest's exit codes when all tests passed, and when some failed."""

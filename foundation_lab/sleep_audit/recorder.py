"""A pytest plugin that measures how long each test sleeps, for ``audit-sleeps --measure``.

``-p foundation_lab.sleep_audit.recorder`` loads it before the tests, so that ``from time import
sleep`` gets the patched function. It writes to the file in the environment variable `REPORT`.
"""

from __future__ import annotations

import asyncio
import json
import os
import time
from collections import defaultdict
from collections.abc import Generator
from pathlib import Path
from typing import Any

import pytest

REPORT = "FOUNDATION_LAB_SLEEPS"
"""The environment variable with the path of the report."""

_clock = time.perf_counter  # noqa: TID251  (measures real time)
_sleep, _asyncio_sleep = time.sleep, asyncio.sleep  # noqa: TID251  (the originals to wrap)
_slept: dict[str, float] = defaultdict(float)
_outcomes: dict[str, str] = {}
_running = ""


def pytest_configure(config: pytest.Config) -> None:
    """Patch the sleep functions, unless time is virtual."""
    if config.getoption("--lab-virtual", default=False):
        return
    time.sleep = _recorded_sleep  # noqa: TID251
    asyncio.sleep = _recorded_asyncio_sleep


def pytest_unconfigure() -> None:
    """Restore the sleep functions, and write the report."""
    if time.sleep is _recorded_sleep:  # noqa: TID251
        time.sleep, asyncio.sleep = _sleep, _asyncio_sleep  # noqa: TID251
    path = os.environ.get(REPORT)
    if path:
        report = {"slept": dict(_slept), "outcomes": _outcomes}
        Path(path).write_text(json.dumps(report), encoding="utf-8")


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_runtest_protocol(item: pytest.Item) -> Generator[None, Any, Any]:
    """Record which test is running."""
    global _running  # noqa: PLW0603  (a plugin module is its own state)
    _running = item.nodeid
    try:
        return (yield)
    finally:
        _running = ""


def pytest_runtest_logreport(report: pytest.TestReport) -> None:
    """Record the outcome of a test, including failures and skips outside of its call."""
    if report.when == "call" or report.outcome != "passed":
        worse = _outcomes.get(report.nodeid) in ("failed", "error")
        if not worse:
            failed_outside = report.when != "call" and report.outcome == "failed"
            _outcomes[report.nodeid] = "error" if failed_outside else report.outcome


def _recorded_sleep(seconds: Any) -> None:
    begun = _clock()
    try:
        _sleep(seconds)
    finally:
        _slept[_running] += _clock() - begun


async def _recorded_asyncio_sleep(delay: float, result: Any = None) -> Any:
    begun = _clock()
    try:
        return await _asyncio_sleep(delay, result)
    finally:
        _slept[_running] += _clock() - begun

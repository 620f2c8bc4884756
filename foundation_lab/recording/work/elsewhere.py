"""Warns a program that reads `requests` or `calls` of a run whose work is of another kind."""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING

from foundation_lab.errors import _Notice, warn_without_failing
from foundation_lab.recording.work.kinds import REQUESTS, main_work

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events


def warn_if_work_is_elsewhere(run: Events, name: str) -> None:
    """Warn if the reader of a property that has found no rows needs `Recording.work` instead."""
    # The package's own code reads these frames to find out what kind of work a run has.
    reader = sys._getframe(2).f_globals.get("__name__", "")
    work = None if reader.startswith("foundation_lab.") else main_work(run)
    if work is not None and work.kind != REQUESTS and not work.ended.is_empty():
        message = (
            f"run.{name} is empty, because this run's work is recorded as {work.kind.plural}. "
            "Use run.work() instead."
        )
        warn_without_failing(_Notice(message))

"""Puts the reason of a failure before a traceback that leads through a framework."""

from __future__ import annotations

import traceback
from itertools import pairwise
from pathlib import PurePath
from typing import TYPE_CHECKING, Final

from foundation_lab.testing.pytest_runs.internals import prepend_to_traceback

if TYPE_CHECKING:
    from collections.abc import Iterator

    import pytest

FEWEST_FRAMES: Final = 3
"""The number of frames in installed packages from which a traceback counts as long."""

_RUNNERS: Final = {"_pytest", "pluggy", "pytest_asyncio", "hypothesis", "simpy", "foundation_lab"}


def put_reason_first(report: pytest.TestReport, failure: BaseException) -> None:
    """Begin a long report with its exceptions, and move the sections on virtual time there."""
    errors = list(_with_causes(failure, set()))
    paths = [
        PurePath(frame.f_code.co_filename)
        for error in errors
        for frame, _ in traceback.walk_tb(error.__traceback__)
    ]
    frames = sum(map(_is_of_a_framework, paths))
    if frames < FEWEST_FRAMES:
        return
    reasons = ("".join(traceback.format_exception_only(error)) for error in errors)
    parts = ["caused by ".join(dict.fromkeys(reasons))]
    parts += [f"\n{text}\n" for title, text in report.sections if title == "virtual time"]
    if prepend_to_traceback(report, [*parts, "\nThe traceback:\n"]):
        report.sections[:] = [each for each in report.sections if each[0] != "virtual time"]


def _is_of_a_framework(file: PurePath) -> bool:
    """Return whether a file belongs to an installed package that does not merely run the test."""
    pairs = pairwise(file.parts)
    return any(folder == "site-packages" and name not in _RUNNERS for folder, name in pairs)


def _with_causes(error: BaseException | None, seen: set[int]) -> Iterator[BaseException]:
    """Yield an exception, the members of its group, and its causes."""
    if error is not None and id(error) not in seen:
        seen.add(id(error))
        yield error
        members = error.exceptions if isinstance(error, BaseExceptionGroup) else ()
        for inner in (*members, error.__cause__):
            yield from _with_causes(inner, seen)

"""Which source files hold the code under test."""

from __future__ import annotations

import sysconfig
from functools import cache
from itertools import pairwise
from pathlib import Path, PurePath
from typing import Final

from foundation_lab.simulation.randomness.streams import REPORTERS

_TOOLS: Final = REPORTERS.union(
    {"_pytest", "pluggy", "pytest_asyncio", "pytest_timeout.py", "coverage", "simpy", "greenlet"}
)
"""Packages that run tests, and are not under test."""

_OURS: Final = Path(__file__).parents[2]


@cache
def is_under_test(file: str) -> bool:
    """Return whether a source file is the user's or a library's, and not Python's or a tool's."""
    path = PurePath(file)
    if file.startswith("<") or path.is_relative_to(_OURS):
        return False
    for folder, package in pairwise(path.parts):
        if folder in {"site-packages", "dist-packages"}:
            return package not in _TOOLS
    return not path.is_relative_to(sysconfig.get_paths()["stdlib"])

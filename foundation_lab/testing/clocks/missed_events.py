"""Reasons why a passing check may have missed events, and how strong the evidence is."""

from __future__ import annotations

from enum import Enum, auto
from typing import TYPE_CHECKING, Final, NamedTuple

if TYPE_CHECKING:
    from contextlib import ExitStack

TEST_CALLS: Final[list[ExitStack]] = []
"""While pytest runs a test function, what is to be done when it returns; the innermost is last."""


class Certainty(Enum):
    """How certain it is that a check missed work, and hence which warning filters fail the test."""

    CERTAIN = auto()
    """The test fails, unless it expects the warning."""

    OWN_WORK = auto()
    """The test's threads may be idle, so only a filter that names `VacuousWait` fails it."""

    OTHER_WORK = auto()
    """The threads may be unrelated to the test, so the warning is only displayed."""


class Doubt(NamedTuple):
    """A reason why a passing check may have missed events."""

    reason: str
    evidence: Certainty = Certainty.OWN_WORK

"""The warning of the guard. pytest imports it at its start if a filter names it."""

from __future__ import annotations

import sys
import warnings

from foundation_lab.errors import DoubtfulResult, ModelDefect, warn_without_failing
from foundation_lab.testing.following.missed_events import Doubt, Evidence

_OURS = "foundation_lab.testing"


class VacuousWait(DoubtfulResult, UserWarning):
    """Warns that a check passed but could not have failed.

    `refute_event`, upper bounds in `assert_count`, empty captures, monitors and `judge` warn if
    their event cannot occur, or if they watched a simulation that never ran. Typical causes are a
    misspelt name or value, and a `where` predicate without ``return``. A wait warns if its
    condition was true before the action. The `sim` fixture warns about service calls that were
    never started.

    To have the values of your own event class checked, declare them, as in
    ``state: Annotated[str, Metadata(("open", "shut"))]``.

    ``pytest --lab-strict`` fails the test for this warning. An ``error`` filter raises it only if
    the mistake is certain or, if the filter names this class, the test's own threads still run.

    Examples:
        >>> import pytest
        >>> from foundation_lab import Backend, Simulation
        >>> from foundation_lab.testing import VacuousWait, wait_for_service_ready
        >>> sim = Simulation()
        >>> db = Backend(sim, "db", service_time=2.0)
        >>> with pytest.warns(VacuousWait):
        ...     ready = wait_for_service_ready(sim, "db", block=lambda: None)  # it was ready before
    """


class UnstartedCall(VacuousWait, ModelDefect):
    """A call in a test never started, so the model is defective and the test may check nothing."""


def warn_of(doubt: Doubt, headline: str) -> None:
    """Issue a `VacuousWait` that is never silent, but fails no test that may be sound."""
    message = f"{headline}: {doubt.reason}"
    if doubt.evidence is Evidence.OTHER_WORK:
        warn_without_failing(message, VacuousWait)
        return
    try:
        warn(message)
    except VacuousWait:
        is_named = any(each[0] == "error" and each[2] is VacuousWait for each in warnings.filters)
        if doubt.evidence is Evidence.CERTAIN or is_named:
            raise
        with warnings.catch_warnings(action="always"):
            warn(message)


def warn(message: str) -> None:
    """Issue a `VacuousWait` for the line of the test that made the check."""
    frame, level = sys._getframe(), 1
    while frame.f_back is not None and str(frame.f_globals.get("__package__")).startswith(_OURS):
        frame, level = frame.f_back, level + 1
    warnings.warn(message, VacuousWait, stacklevel=level)

"""The warning of the guard. pytest imports it at its start if a filter names it."""

from __future__ import annotations

import warnings

from foundation_lab.errors import DoubtfulResult, ModelDefect, warn, warn_without_failing
from foundation_lab.testing.clocks.missed_events import Certainty, Doubt


class VacuousWait(DoubtfulResult, UserWarning):
    """Warns that a check passed but could not have failed.

    `refute_event`, upper bounds in `assert_count`, empty captures, monitors and `judge` warn if
    their event cannot occur, or if they watched a simulation that never ran. Typical causes are a
    misspelt name or value, and a `where` predicate without ``return``. A wait warns if its
    condition was true before the action. The `sim` fixture warns about service calls that were
    never started.

    To have the values of your own event class checked, declare them, as in
    ``state: Annotated[str, Metadata(("open", "shut"))]``.

    A certain mistake fails the test, unless it expects this warning. A mere doubt, such as a thread
    that still runs, fails it only with ``pytest --lab-strict``, or with an ``error`` filter that
    names this class.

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
    is_named = any(each[0] == "error" and each[2] is VacuousWait for each in warnings.filters)
    if doubt.evidence is Certainty.CERTAIN:
        warn_of_vacuous_check(message)
    elif doubt.evidence is Certainty.OWN_WORK and is_named:
        warn(message, VacuousWait)
    else:
        warn_without_failing(message, VacuousWait)


def warn_of_vacuous_check(message: str) -> None:
    """Issue a `VacuousWait` for a check that certainly could not have failed."""
    warn(message, VacuousWait, is_certain=True)

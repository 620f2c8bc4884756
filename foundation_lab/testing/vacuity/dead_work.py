"""Doubts a negative check that passed beside a crash: dead code emits no forbidden event."""

from __future__ import annotations

from typing import TYPE_CHECKING

from foundation_lab.errors import users_frame
from foundation_lab.testing.clocks.crashes import Unretrieved
from foundation_lab.testing.clocks.missed_events import TEST_CALLS, Doubt
from foundation_lab.testing.vacuity.vacuous import warn_of

if TYPE_CHECKING:
    from foundation_lab.simulation.engine import Simulation


def question_absence(check: str, sim: Simulation) -> None:
    """Warn if background work died before a negative check passed, and no code has noticed.

    A test may retrieve the exception after the check, so the warning waits until the test returns.
    """
    crashes = Unretrieved(sim)
    if not crashes.lines():
        return
    caller, _ = users_frame()
    place = f"{caller.f_code.co_filename}:{caller.f_lineno}"

    def warn(failure_of_the_test: object = None, *_: object) -> None:
        if failure_of_the_test is None and (lines := crashes.lines()):
            remedy = "If that is expected, catch or retrieve the exception"
            doubt = Doubt(f"{lines[0]}. {remedy}. The check is at {place}.")
            warn_of(doubt, f"{check} may have passed only because of a crash")

    if TEST_CALLS:
        TEST_CALLS[-1].push(warn)
    else:
        warn()

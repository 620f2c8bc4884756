"""Asks whether a check that passed, because an event was absent, could have failed."""

from __future__ import annotations

from typing import TYPE_CHECKING

from foundation_lab.errors import warn_without_failing
from foundation_lab.telemetry.application import EMITTING
from foundation_lab.testing.audit_notes import note_absence
from foundation_lab.testing.vacuity.event_names import why_no_event
from foundation_lab.testing.vacuity.field_values import why_no_match
from foundation_lab.testing.vacuity.repairs.search import repair_of, why_mistaken
from foundation_lab.testing.vacuity.repairs.spans import why_exceptions_escape
from foundation_lab.testing.vacuity.vacuous import VacuousWait, warn

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.testing.expecting.expected_event import Wanted
    from foundation_lab.testing.vacuity.repairs.repair import Call
    from foundation_lab.testing.vacuity.subject import Subject


def warn_if_vacuous(
    check: object,
    subject: Subject,
    absent: Sequence[Wanted],
    idle: str | None = None,
    short: str | None = None,
    *,
    call: Call | None = None,
) -> bool:
    """Warn if a check could not have failed, and return whether that is certain.

    Args:
        check: The check, for the message.
        subject: The run that it was about.
        absent: The events whose absence let it pass.
        idle: Why it observed nothing, if that is so.
        short: Why it ended too early, if that is so; a wrong event is the better reason.
        call: The call that was given these events, for a corrected line.
    """
    for wanted in absent:
        with EMITTING:
            reason = idle or why_no_event(wanted, subject) or _why_no_match(wanted, subject, call)
        reason = reason or short
        if reason is not None:
            warn(f"{check} could not have failed: {reason}")
            return True
    for wanted in absent:
        with EMITTING:
            note_absence(check, subject, wanted)
            reason = call and why_mistaken(wanted, subject, call)
        if reason:  # a guess, so only --lab-strict lets it fail a test
            warn_without_failing(f"{check} may have passed by mistake: {reason}", VacuousWait)
    return False


def _why_no_match(wanted: Wanted, subject: Subject, call: Call | None) -> str | None:
    """Like `why_no_match`, but end with the corrected line if the reason suggests nothing."""
    reason = why_no_match(wanted, subject)
    if reason and call and not reason.endswith("?") and (repair := repair_of(wanted, subject)):
        return repair._replace(reason=reason.removesuffix(".")).advice(call)
    return reason


def warn_if_exceptions_escape(check: object, subject: Subject, rule: Wanted) -> None:
    """Warn if a rule for every event of a name holds only because failed spans have another."""
    with EMITTING:
        reason = subject.keeps_events and why_exceptions_escape(rule, subject)
    if reason:
        warn_without_failing(f"{check} may have passed by mistake: {reason}", VacuousWait)

"""Asks whether a check that passed, because an event was absent, could have failed."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from foundation_lab.errors import warn_without_failing
from foundation_lab.telemetry.application import EMITTING
from foundation_lab.testing.audit_notes import note_absence
from foundation_lab.testing.vacuity.event_names import why_no_event
from foundation_lab.testing.vacuity.field_values import why_no_match
from foundation_lab.testing.vacuity.repairs.search import mistake_in, repair_of
from foundation_lab.testing.vacuity.repairs.spans import why_exceptions_escape
from foundation_lab.testing.vacuity.vacuous import VacuousWait, warn_of_vacuous_check

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.testing.expecting.expected_event import Wanted
    from foundation_lab.testing.vacuity.repairs.repair import FilterCall
    from foundation_lab.testing.vacuity.subject import CheckedRun

_VACUOUS: Final = "could not have failed"
_MISTAKEN: Final = "may have passed by mistake"


def warn_if_vacuous(
    check: object,
    subject: CheckedRun,
    absent: Sequence[Wanted],
    idle: str | None = None,
    short: str | None = None,
    *,
    call: FilterCall | None = None,
) -> bool:
    """Warn if a check could not have failed, and return whether the run itself rules that out.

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
            warn_of_vacuous_check(f"{check} {_VACUOUS}: {reason}")
            return True
    for wanted in absent:
        with EMITTING:
            note_absence(check, subject, wanted)
            mistake = mistake_in(wanted, subject, call) if call else None
        if mistake is not None:
            verdict = _VACUOUS if mistake.is_certain else _MISTAKEN
            message = f"{check} {verdict}: {mistake.advice}"
            warn_without_failing(message, VacuousWait, is_certain=mistake.is_certain)
    return False


def _why_no_match(wanted: Wanted, subject: CheckedRun, call: FilterCall | None) -> str | None:
    """Like `why_no_match`, but end with the corrected line if the reason suggests nothing."""
    reason = why_no_match(wanted, subject)
    if reason and call and not reason.endswith("?") and (repair := repair_of(wanted, subject)):
        return repair._replace(reason=reason.removesuffix(".")).advice(call)
    return reason


def warn_if_exceptions_escape(check: object, subject: CheckedRun, rule: Wanted) -> None:
    """Warn if a rule for every event of a name holds only because failed spans have another."""
    with EMITTING:
        reason = subject.keeps_events and why_exceptions_escape(rule, subject)
    if reason:
        warn_without_failing(f"{check} {_MISTAKEN}: {reason}", VacuousWait)

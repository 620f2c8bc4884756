"""Events of `foundation_lab.services.Retry`."""

from __future__ import annotations

from typing import ClassVar, Final

from foundation_lab.telemetry.call_parts import CallKind
from foundation_lab.telemetry.event import Count, Event, Label, Seconds

CALLS: Final = CallKind("retry", "wrapper")


class AttemptStart(Event, frozen=True):
    """An attempt started; `total_attempts` is the maximum, including the first attempt.

    `attempt` counts from 1.
    """

    event_name: ClassVar[str] = "foundation.retry.attempt_start"
    call_part: ClassVar = CALLS.start()

    service_id: Label
    attempt: Count
    total_attempts: Count


class AttemptSuccess(Event, frozen=True):
    """An attempt succeeded."""

    event_name: ClassVar[str] = "foundation.retry.attempt_success"
    call_part: ClassVar = CALLS.end()

    service_id: Label
    attempt: Count
    duration: Seconds


class AttemptFailure(Event, frozen=True):
    """An attempt failed with a retryable error."""

    event_name: ClassVar[str] = "foundation.retry.attempt_failure"
    call_part: ClassVar = CALLS.end(own_errors=("TimedOut", "UnwantedResult"))

    service_id: Label
    attempt: Count
    error: Label
    duration: Seconds


class Backoff(Event, frozen=True):
    """A backoff of `delay` seconds began before the next attempt. `attempt` is the failed one."""

    event_name: ClassVar[str] = "foundation.retry.backoff"

    service_id: Label
    attempt: Count
    delay: Seconds
    strategy: Label


class Exhausted(Event, frozen=True):
    """All attempts failed. `total_attempts` is the number of attempts made."""

    event_name: ClassVar[str] = "foundation.retry.exhausted"

    service_id: Label
    total_attempts: Count
    final_error: Label


class IgnoredError(Event, frozen=True):
    """An attempt failed with an error that is not retried."""

    event_name: ClassVar[str] = "foundation.retry.ignored_error"
    call_part: ClassVar = CALLS.end(own_errors=("TimedOut",), since=1)

    service_id: Label
    attempt: Count
    error: Label


class BudgetExhausted(Event, frozen=True):
    """The budget denied another attempt. `attempt` is the last one made, or 0 if none was."""

    event_name: ClassVar[str] = "foundation.retry.budget_exhausted"

    service_id: Label
    attempt: Count
    budget: Label
    final_error: Label


class DeadlineExceeded(Event, frozen=True):
    """There is no time for another attempt: `delay` is at least the time `remaining`."""

    event_name: ClassVar[str] = "foundation.retry.deadline_exceeded"

    service_id: Label
    attempt: Count
    delay: Seconds
    remaining: Seconds
    final_error: Label


class Refused(Event, frozen=True):
    """A call was rejected because the retry service is down."""

    event_name: ClassVar[str] = "foundation.retry.refused"
    call_part: ClassVar = CALLS.whole(error="ServiceDown")
    added_in_revision: ClassVar[int] = 2

    service_id: Label

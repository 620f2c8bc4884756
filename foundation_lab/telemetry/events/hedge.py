"""Events of `foundation_lab.services.Hedge`."""

from __future__ import annotations

from typing import ClassVar

from foundation_lab.telemetry.event import Count, Event, Label, Seconds


class Started(Event, frozen=True):
    """An attempt was sent in parallel to earlier ones; `total_attempts` is the maximum.

    Its class is `Hedge.AttemptStarted`.
    """

    event_name: ClassVar[str] = "foundation.hedge.started"

    service_id: Label
    attempt: Count
    total_attempts: Count


class Won(Event, frozen=True):
    """An attempt succeeded first; `duration` is that of the whole call."""

    event_name: ClassVar[str] = "foundation.hedge.won"

    service_id: Label
    attempt: Count
    duration: Seconds


class Failed(Event, frozen=True):
    """An attempt failed after `duration` seconds."""

    event_name: ClassVar[str] = "foundation.hedge.failed"

    service_id: Label
    attempt: Count
    error: Label
    duration: Seconds


class Cancelled(Event, frozen=True):
    """An attempt was cancelled, or ended at the same instant as the winner, after `duration`."""

    event_name: ClassVar[str] = "foundation.hedge.cancelled"

    service_id: Label
    attempt: Count
    duration: Seconds


class BudgetExhausted(Event, frozen=True):
    """The hedging budget allows no further attempt; `attempt` is the last one sent.

    `attempt` is 0 if none was sent.
    """

    event_name: ClassVar[str] = "foundation.hedge.budget_exhausted"

    service_id: Label
    attempt: Count
    budget: Label

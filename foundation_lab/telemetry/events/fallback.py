"""Events of `foundation_lab.services.Fallback`."""

from __future__ import annotations

from typing import ClassVar

from foundation_lab.telemetry.event import Event, Label


class Used(Event, frozen=True):
    """A call failed and was replaced by a ``value``, a ``function`` of the error or a ``call``.

    It is emitted before the substitute is computed.
    """

    event_name: ClassVar[str] = "foundation.fallback.used"

    service_id: Label
    error: Label
    source: Label


class Passed(Event, frozen=True):
    """A call ended without a fallback: it succeeded, or failed with an error not covered."""

    event_name: ClassVar[str] = "foundation.fallback.passed"

    service_id: Label
    outcome: Label

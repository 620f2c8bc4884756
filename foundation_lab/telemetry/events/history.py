"""Events of the operations that clients record in a `testing.History`.

Arguments and results are recorded as Python text, which is shortened and has its secrets masked.
"""

from __future__ import annotations

from typing import Annotated, ClassVar, Final

import msgspec

from foundation_lab.telemetry.event import (
    Event,
    Label,
    Labels,
    Metadata,
    OptionalLabel,
    Outcome,
    Seconds,
)

DEFAULT_NAME: Final = "linearizable"

FURTHER_RESULTS: Final = "…"
"""Ends the possible results if there may be more."""


class OperationFields(msgspec.Struct, frozen=True, gc=False):
    """The leading fields shared by all events of a history."""

    history: Label
    operation_id: Label
    client: Label
    key: Label
    operation: Label
    argument: OptionalLabel


class Invoked(OperationFields, Event, frozen=True):
    """A client began an operation."""

    event_name: ClassVar[str] = "foundation.history.invoked"


class Returned(OperationFields, Event, frozen=True):
    """An operation ended as ok, as failed without effect, or with an unknown outcome.

    `status` is how it ended as a call, such as ``timeout``. `error` is the client's reason, or the
    class of its exception.
    """

    event_name: ClassVar[str] = "foundation.history.returned"

    result: OptionalLabel
    outcome: Annotated[str, Metadata(("ok", "failed", "unknown"))]
    duration: Seconds
    status: Outcome
    error: OptionalLabel


class Violated(OperationFields, Event, frozen=True):
    """An operation's result was not `possible` in any order of the `operations` with these ids.

    If there may be further possible results, the last one is ``…``.
    """

    event_name: ClassVar[str] = "foundation.history.violated"

    result: Label
    possible: Labels
    operations: Labels

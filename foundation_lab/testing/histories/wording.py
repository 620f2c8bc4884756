"""The sentences on a history that is violated or undecided."""

from __future__ import annotations

from typing import TYPE_CHECKING

from foundation_lab.recording.texts.possible_results import possible_text
from foundation_lab.units.formatting import count_text

if TYPE_CHECKING:
    from foundation_lab.telemetry.events.history import OperationFields, Violated


def call_text(event: OperationFields) -> str:
    """Return an operation as a call, such as ``put(1)``."""
    return f"{event.operation}({event.argument or ''})"


def violation_text(event: Violated, omitted: int, *, changes_state: bool) -> str:
    """Return what a client saw, and what it could have seen."""
    text = f"{event.client}'s {call_text(event)} on key {event.key!r} returned {event.result}, "
    text += f"but {possible_text(event.possible)}"
    if omitted:
        text += f". The conflict also involves {count_text(omitted, 'earlier operation')}"
    if changes_state and event.possible == ("None",):
        text += ". If that result is only an acknowledgement, leave op.result unset"
    return text


def undecided_text(key: str, operations: int, budget: int) -> str:
    """Return why there is no verdict, and how to get one."""
    return (
        f"the check of key {key!r} used up its budget after {count_text(operations, 'operation')}. "
        f"Pass History a larger budget than {budget:,}, spread the clients over more keys, or call "
        "op.fail() for operations that certainly had no effect"
    )

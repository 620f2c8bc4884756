"""The sentences on a history that is violated or undecided."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from foundation_lab.units.formatting import count_text, joined

if TYPE_CHECKING:
    from foundation_lab.telemetry.events.history import OperationFields, Violated

FURTHER_RESULTS: Final = "…"
_MOST_NAMED: Final = 5


def call_text(event: OperationFields) -> str:
    """Return an operation as a call, such as ``put(1)``."""
    return f"{event.operation}({event.argument or ''})"


def violation_text(event: Violated, omitted: int, *, changes_state: bool) -> str:
    """Return what a client saw, and what it could have seen."""
    possible = [each for each in event.possible if each != FURTHER_RESULTS]
    text = f"{event.client}'s {call_text(event)} on key {event.key!r} returned {event.result}, "
    if not possible:
        text += "which no order of the operations allows"
    elif len(possible) < len(event.possible) or len(possible) > _MOST_NAMED:
        text += f"but only results such as {joined(possible[-_MOST_NAMED:], ' or ')} were possible"
    else:
        text += f"but only {joined(possible, ' or ')} was possible"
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

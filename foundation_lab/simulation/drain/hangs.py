"""Tells work that hangs from work that the end of the model has cut off, by what it waits for.

Once a simulation is idle, both wait for ever. But a passenger who missed the last ferry waits for
something that a longer timetable would provide. Nothing would end these waits:

- ``yield sim.event()``, since no other code has that event;
- a sleep that outlasts the simulation, such as ``yield 1e9``;
- a wait for a slot that other work has leaked, or holds while it hangs too, as in a deadlock.
"""

from __future__ import annotations

from contextlib import suppress
from functools import reduce
from typing import TYPE_CHECKING, Any, Final

import simpy

from foundation_lab._user_code import bytecode
from foundation_lab.simulation.drain.engines import awaited_worker, frames_of_worker

if TYPE_CHECKING:
    from collections.abc import Iterable
    from types import CodeType, FrameType

    from foundation_lab.simulation.drain.engines import Engine

_CALL: Final = "()"
_NAMING: Final = bytecode.VARIABLE_LOADS + bytecode.ATTRIBUTE_LOADS

_NEW_IN_ASYNCIO: Final = (
    ["Future", _CALL],
    ["create_future", _CALL],
    ["Event", _CALL, "wait", _CALL],
)


class Hangs:
    """Examines the workers of a simulation that has become idle."""

    def __init__(self, engine: Engine) -> None:
        self._engine, self._waits = engine, engine.waits()
        self._operands: dict[tuple[CodeType, int], list[str]] = {}

    def is_any_among(self, workers: Iterable[Any]) -> bool:
        """Return whether one of some workers hangs."""
        # A long queue has one cause, so one worker in it speaks for all.
        by_cause = {id(self._queue_of(worker) or worker): worker for worker in workers}
        return any(map(self._hangs, by_cause.values()))

    def _queue_of(self, worker: Any) -> object:
        wait = self._waits.get(worker)
        return getattr(wait, "slots", None) or getattr(wait, "resource", None)

    def _hangs(self, worker: Any) -> bool:
        """Return whether all that a worker waits for in the end has ended, or can never go on."""
        engine, seen, pending = self._engine, set(), [worker]
        while pending:
            each = pending.pop()
            if each in seen or each not in self._waits:
                continue
            seen.add(each)
            wait = self._waits[each]
            if (awaited := awaited_worker(each)) is not None:
                pending.append(awaited)
            elif holders := list(engine.holders_of([wait])):
                if not all(self._is_work(holder, each) for holder in holders):
                    return False
                pending += holders
            elif not (engine.will_wake(each, wait) or self._has_made_its_wait(each)):
                return False
        return True

    def _is_work(self, holder: Any, waiter: Any) -> bool:
        """Return whether a holder is other work, and not a porter who has locked up for the day."""
        context = self._engine.context_of(holder)
        is_alike = getattr(holder, "name", None) == getattr(waiter, "name", "")
        return is_alike or bool(context.correlation_id or context.span_id)

    def _has_made_its_wait(self, worker: Any) -> bool:
        """Return whether a worker waits for an event that it has created in the same expression."""
        for frame in frames_of_worker(worker)[-2:]:  # `Event.wait` has a frame of its own
            place = frame.f_code, frame.f_lasti
            if place not in self._operands:
                self._operands[place] = _operand_at(*place)
            words = self._operands[place]
            if words[-2:] == ["event", _CALL] and _is_environment(frame, words[:-2]):
                return True
            if any(words[-len(ending) :] == ending for ending in _NEW_IN_ASYNCIO):
                return True
        return False


def _operand_at(code: CodeType, offset: int) -> list[str]:
    """Return the names and calls of what is awaited, or nothing if it consists of more than these.

    For ``yield self.env.event()``, they are ``["self", "env", "event", "()"]``.
    """
    steps = bytecode.steps_of(code)
    wait = [step for step in steps if step.offset <= offset][-1]
    words = []
    for step in bytecode.parts_of(wait, steps):
        if step.opname in bytecode.CALLS:
            words.append(_CALL)
        elif step.opname.startswith(_NAMING):
            words.append(str(step.argval))
        else:
            return []
    return words


def _is_environment(frame: FrameType, names: list[str]) -> bool:
    with suppress(LookupError, AttributeError):
        first = {**frame.f_globals, **frame.f_locals}[names[0]]
        return isinstance(reduce(getattr, names[1:], first), simpy.Environment)
    return False

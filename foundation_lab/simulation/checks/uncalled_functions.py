"""Detects work that is returned as a function and never called, as in ``lambda: db.request``.

A function can also be an answer, as in service discovery. So it is a defect only if nothing takes
that answer, which the bytecode of the waiting generators shows::

    yield from retry.call(lambda: db.request)  # the function is dropped
    call = yield from cache.call(lambda: db.request, key="db")  # it may be called later

Even then it may be a by-product, as in ``lock.call(lambda: handlers.pop(name))``. The function that
returned it must therefore do nothing else, or be all that a request or a consumer does.
"""

from __future__ import annotations

import sys
from functools import lru_cache
from inspect import CO_GENERATOR
from itertools import dropwhile, takewhile
from traceback import walk_stack
from typing import TYPE_CHECKING, Any, Final

from foundation_lab._user_code.bytecode import steps_of
from foundation_lab._user_code.own_code import PRODUCT, place_text
from foundation_lab.simulation.checks.unstarted_calls import returns_unstarted_work
from foundation_lab.simulation.kernel.frames import frames_of
from foundation_lab.simulation.open_work import callers_of
from foundation_lab.telemetry.application.listeners import receiver
from foundation_lab.telemetry.real_threads import module_of

if TYPE_CHECKING:
    from collections.abc import Iterator
    from types import CodeType, FrameType

    from foundation_lab.simulation.checks.end_of_run import Ending

_SENDERS: Final = {f"{PRODUCT}.workloads.request", f"{PRODUCT}.services.queue.consumer"}
_DROP_ANSWERS: Final = {*_SENDERS, f"{PRODUCT}.agents.agent"}
"""The modules that ignore what a user's function returns. Other ones pass it on."""

_LOOKUPS: Final = tuple(f"{PRODUCT}.services.{name}" for name in ("cache", "custom", "server"))
"""The services whose lookups may be worth measuring, although nothing uses the answer."""

_EFFECTS: Final = ("CALL", "STORE_", "DELETE_", "BINARY_")
_WAITING: Final = {"SEND", "YIELD_VALUE", "RESUME", "JUMP_BACKWARD_NO_INTERRUPT", "END_SEND"}


def check_returned_function(source: object, result: object) -> None:
    """Note a defect if `result`, which `source` has just returned, is work that cannot start."""
    sim: Any = getattr(receiver(), "_clock", None)
    name, owner = getattr(result, "__name__", "function"), getattr(result, "__self__", None)
    is_service_call = name in {"request", "call"} and hasattr(owner, "sim")
    if not (
        hasattr(sim, "end_of_run_checks") and (is_service_call or returns_unstarted_work(result))
    ):
        return
    code, frames = getattr(source, "__code__", None), list(_waiting_frames(sim.active_process))
    if _is_whole_work(frames) or (
        code is not None and _has_no_effect(code) and _is_dropped(frames)
    ):
        sim.end_of_run_checks.note_skipped_work(_on_uncalled(result, code))


def check_request(ending: Ending, source: object, result: object, *, is_instant: bool) -> None:
    """Check the function that a user's generator returned at the end of a request.

    A generator that ever takes time may be a lookup, which is instant only when it is cached.
    """
    code, module = getattr(source, "__code__", None), getattr(source, "__module__", None) or ""
    if code is None or not code.co_flags & CO_GENERATOR or module.partition(".")[0] == PRODUCT:
        return
    if not is_instant:
        ending.lookups.add(code)
        ending.skipped.pop(_on_uncalled(result, code), None)
    elif code not in ending.lookups:
        check_returned_function(source, result)


def _on_uncalled(function: object, code: CodeType | None) -> str:
    name = getattr(function, "__name__", "function")
    place = "a function" if code is None else place_text(code, code.co_firstlineno)
    return (
        f"The function {name!r} was returned by {place} and never called, so it did nothing. "
        f"Add the parentheses, as in 'lambda: db.request()'."
    )


def _waiting_frames(process: object) -> Iterator[FrameType]:
    """Yield the generators that an answer passes through, from the running one outwards."""

    def is_generator(frame: FrameType) -> bool:
        return bool(frame.f_code.co_flags & CO_GENERATOR)

    stack = (frame for frame, _ in walk_stack(sys._getframe(1)))
    yield from takewhile(is_generator, dropwhile(lambda frame: not is_generator(frame), stack))
    for caller in callers_of(process):
        yield from reversed(frames_of(caller))


def _is_whole_work(frames: list[FrameType]) -> bool:
    """Return whether only policies, such as a retry, stand between a function and its sender."""
    for module in map(module_of, frames):
        if module in _SENDERS:
            return True
        if module.startswith(_LOOKUPS) or module.partition(".")[0] != PRODUCT:
            break
    return False


def _is_dropped(frames: list[FrameType]) -> bool:
    for frame in frames:
        module = module_of(frame)
        if module in _DROP_ANSWERS:
            return True
        if module.partition(".")[0] != PRODUCT:
            taker = _step_after_wait(frame.f_code, frame.f_lasti)
            if taker != "RETURN_VALUE":
                return taker == "POP_TOP"
    return False


@lru_cache(maxsize=256)
def _has_no_effect(code: CodeType) -> bool:
    return not any(step.opname.startswith(_EFFECTS) for step in steps_of(code))


@lru_cache(maxsize=256)
def _step_after_wait(code: CodeType, offset: int) -> str:
    later = (step.opname for step in steps_of(code) if step.offset > offset)
    return next((name for name in later if name not in _WAITING), "")

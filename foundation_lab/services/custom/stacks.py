"""Shows whose code the frames of a suspended process run, and which services they work for."""

from __future__ import annotations

from collections.abc import Iterable
from types import FrameType

from foundation_lab._user_code.own_code import PRODUCT
from foundation_lab.telemetry.real_threads import module_of


def is_user_code(frame: FrameType) -> bool:
    """Return whether a frame runs code from outside this package."""
    return module_of(frame).partition(".")[0] != PRODUCT


def services_in(frames: Iterable[FrameType]) -> list[object]:
    """Return the custom services among the variables of some frames."""
    values = (value for frame in frames for value in frame.f_locals.values())
    return [value for value in values if hasattr(type(value), "wait_for_jobs")]

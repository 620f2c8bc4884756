"""Replacements of the functions of `time` that read a virtual clock; `dispatch` calls them."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.virtual_runtime.patching.dispatch import real, travelled_time

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.virtual_runtime.clocks.readings import Reading

_SECOND: Final = 10**9
"""A second in nanoseconds."""


def length_of_sleep(seconds: float) -> float:
    """Return the argument of `time.sleep` as a float, or raise the error of that function."""
    if not seconds >= 0:
        raise ValueError("sleep length must be non-negative")
    return float(seconds)


def clock_and_date_functions(
    read: Callable[[], float], wall: Reading, uptime: Reading
) -> dict[str, Callable[..., Any]]:
    """Return the `clock_functions`, and those that tell the date in `time` and `datetime`."""
    functions = clock_functions(read, wall, uptime)
    functions |= _calendar_functions(functions["time_ns"])
    functions["now"] = lambda: wall.microseconds(read()) * 1000
    return functions


def clock_functions(
    read: Callable[[], float], wall: Reading, uptime: Reading
) -> dict[str, Callable[..., Any]]:
    """Return replacements of the functions of `time` that return seconds or nanoseconds.

    Args:
        read: Returns the virtual time.
        wall: The time of day.
        uptime: The monotonic time.
    """

    def seconds() -> float:
        travelled = travelled_time()
        return wall.seconds(read()) if travelled is None else travelled / _SECOND

    def nanoseconds() -> int:
        travelled = travelled_time()
        return wall.nanoseconds(read()) if travelled is None else travelled

    def by_number(unit: str) -> Callable[[int], Any]:
        return lambda number: (
            functions[_CLOCK_NAMES[number] + unit]()
            if number in _CLOCK_NAMES
            else real(f"clock_gettime{unit}", number)
        )

    functions: dict[str, Callable[..., Any]] = {
        "time": seconds,
        "time_ns": nanoseconds,
        "clock_gettime": by_number(""),
        "clock_gettime_ns": by_number("_ns"),
    }
    for name in ("monotonic", "perf_counter"):
        functions[name] = lambda: uptime.seconds(read())
        functions[f"{name}_ns"] = lambda: uptime.nanoseconds(read())
    return functions


_CLOCK_NAMES: Final = {
    getattr(time, f"CLOCK_{name}"): "time" if name == "REALTIME" else "monotonic"
    for name in ("REALTIME", "MONOTONIC", "MONOTONIC_RAW", "BOOTTIME", "UPTIME_RAW")
    if hasattr(time, f"CLOCK_{name}")
}


def _calendar_functions(time_ns: Callable[[], int]) -> dict[str, Callable[..., Any]]:
    """Return replacements of the functions of `time` whose argument defaults to the present."""

    def defaulting_to_now(name: str) -> Callable[..., Any]:
        return lambda seconds=None: real(name, time_ns() // _SECOND if seconds is None else seconds)

    localtime = defaulting_to_now("localtime")
    return {
        **{name: defaulting_to_now(name) for name in ("localtime", "gmtime", "ctime")},
        "asctime": lambda *when: real("asctime", *(when or [localtime()])),
        "strftime": lambda layout, *when: real("strftime", layout, *(when or [localtime()])),
    }

"""The unit of a model's clock, and how the times that a user writes are read on it.

SimPy counts in plain numbers. If a model declares what they mean, its recording is converted to
seconds once, by `recording.frames.time_units`. From then on there are two rules:

- Frames hold seconds, as for any other run.
- A plain number in an argument is in the model's unit, like the model's own ``env.timeout(5)``.
  Declaring the unit therefore never changes the meaning of ``until=480`` or of a limit.

Here, a unit of ``None`` means that it is unknown: the run is a SimPy model that declares none.
"""

from __future__ import annotations

import math
from typing import Any, Final, Literal, TypeAlias, TypeVar

from foundation_lab.errors import warn_without_failing
from foundation_lab.units.quantities import as_seconds, seconds

TimeUnit: TypeAlias = Literal["milliseconds", "seconds", "minutes", "hours", "days"]

_LENGTHS: Final[dict[TimeUnit, float]] = {
    "milliseconds": 0.001,
    "seconds": 1,
    "minutes": 60,
    "hours": 3_600,
    "days": 86_400,
}

SECONDS_IN: Final = {"ns": 1e-9, "us": 1e-6, "µs": 1e-6, "ms": 1e-3, "min": 60.0, "h": 3600.0}
"""Seconds per unit, for the units that an event class may declare. Others use the run's unit."""

HOW_TO_DECLARE_A_UNIT: Final = (
    'pass time_unit="minutes" (or milliseconds, seconds, hours, days) where you record or run the '
    "model, or --time-unit on the command line"
)

_Times = TypeVar("_Times", bound=Any)
"""A number, an array or a polars expression."""


def checked_unit(given: object) -> TimeUnit | None:
    """Return the unit that a `time_unit` argument names, in any spelling that durations accept.

    >>> checked_unit("min"), checked_unit("hour"), checked_unit(None)
    ('minutes', 'hours', None)
    """
    if given is None:
        return None
    is_a_word = isinstance(given, str) and given.isalpha()
    # Durations take no capitals, because "M" may mean months. A whole word is unambiguous.
    word = str(given).lower() if len(str(given)) > len("ms") else given
    length = as_seconds(f"1{word}") if is_a_word else None
    for unit, own_length in _LENGTHS.items():
        if length == own_length:
            return unit
    raise ValueError(
        f"time_unit={given!r} is invalid. Expected one of {', '.join(map(repr, _LENGTHS))}."
    )


def is_scaled(unit: TimeUnit | None) -> bool:
    """Return whether the numbers in a run's frames differ from those on its model's clock."""
    return unit not in {None, "seconds"}


def to_seconds(times: _Times, unit: TimeUnit | None) -> _Times:
    """Convert times on a model's clock to those in its frames.

    >>> to_seconds(2.5, "minutes"), to_seconds(9, "milliseconds"), to_seconds(2.5, None)
    (150.0, 0.009, 2.5)
    """
    # 0.001 is not exact in binary, so 9 * 0.001 would miss a limit of "9ms".
    scaled: _Times = times / 1000 if unit == "milliseconds" else times * _length_of(unit)
    return scaled


def from_seconds(time: float, unit: TimeUnit | None) -> float:
    """Convert a time in a run's frames to the number on its model's clock."""
    return time * 1000 if unit == "milliseconds" else time / _length_of(unit)


def has_unit(time: object) -> bool:
    """Return whether a valid duration or rate is more than a plain number."""
    if isinstance(time, str):
        return time.strip()[-1:].isalpha()
    return hasattr(time, "total_seconds") or str(getattr(time, "dtype", "")).startswith("timedelta")


def in_seconds(time: object, argument: str, unit: TimeUnit | None) -> float:
    """Return a user's duration on the scale of a run's frames.

    >>> in_seconds(5, "start", "minutes"), in_seconds("2h", "start", "minutes")
    (300, 7200.0)
    """
    length = seconds(time, argument)
    return length if has_unit(time) else to_seconds(length, unit)


def on_model_clock(time: object, argument: str, unit: TimeUnit | None) -> float:
    """Return a user's duration as the model counts it, such as the `until` of ``env.run``.

    >>> on_model_clock(5, "until", "minutes"), on_model_clock("2h", "until", "minutes")
    (5, 120.0)
    """
    length = seconds(time, argument)
    return from_seconds(length, unit) if has_unit(time) else length


def with_unit(time: Any, unit: TimeUnit | None) -> Any:
    """Spell out the unit of a plain number, unless it is in seconds. Return anything else as it is.

    The result means the same to every function, however often it is passed on.

    >>> with_unit(5, "minutes"), with_unit("2h", "minutes"), with_unit(5, "seconds")
    ('5 minutes', '2h', 5)
    """
    number = as_seconds(time) if is_scaled(unit) and not has_unit(time) else None
    return time if number is None or not math.isfinite(number) else f"{number + 0!r} {unit}"


def warn_if_unit_is_unknown(argument: str, time: object, unit: TimeUnit | None) -> None:
    """Warn if a duration or rate has a unit, but the clock that it refers to does not."""
    if unit is None and has_unit(time):
        warn_without_failing(
            f"{argument}={time!r} assumes that the SimPy model counts in seconds, but its time "
            f"unit is unknown. To declare it, {HOW_TO_DECLARE_A_UNIT}."
        )


def warn_if_warm_up_is_idle(end: float, start: float) -> None:
    """Warn if a warm-up ends before the model's clock starts. Both times are on that clock."""
    if 0 < end < start:
        warn_without_failing(
            f"The warm-up excludes nothing, because it ends at t={end:g} and the clock starts at "
            f"t={start:g}. warm_up is a point in time, so pass warm_up={start + end:g}."
        )


def _length_of(unit: TimeUnit | None) -> float:
    return _LENGTHS[unit or "seconds"]

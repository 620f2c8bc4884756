"""Reads the times among the arguments of a function that analyses or draws a run.

This is where ``start=5`` becomes five minutes for a model in minutes, and where ``start="5m"``
warns for a model whose unit is unknown. The functions themselves only know seconds.
"""

from __future__ import annotations

from collections.abc import Mapping
from functools import wraps
from inspect import signature
from operator import is_
from typing import TYPE_CHECKING, Any, Final, cast

from foundation_lab.recording.frames.time_units import unit_of_clock
from foundation_lab.recording.work.rows import TIME_UNIT
from foundation_lab.units.model_time import (
    TimeUnit,
    has_unit,
    is_scaled,
    warn_if_unit_is_unknown,
    with_unit,
)
from foundation_lab.units.quantities import as_seconds

if TYPE_CHECKING:
    from foundation_lab._interface.suggestions import Function

_TIMES: Final = frozenset({
    "start", "end", "at", "horizon",
    "window", "width", "every", "period", "max_lag", "half_life", "refractory",
})  # fmt: skip
"""The names of the arguments that are points in time, and of those that are durations."""


def reads_times(function: Function, count: int = 1) -> Function:
    """Decorate a function whose first `count` arguments are the runs that its times refer to.

    Code that passes seconds of its own to such a function must use `seconds_for`.
    """
    names = list(signature(function).parameters)

    @wraps(function)
    def reading(*arguments: Any, **keywords: Any) -> Any:
        given = dict(zip(names, arguments, strict=False)) | keywords
        if times := {name for name in _TIMES & given.keys() if given[name] is not None}:
            units = {unit for name in names[:count] for unit in units_of(given.get(name))}
            read = {name: _read(name, given[name], units) for name in sorted(times)}
            by_position = [read.get(name, given[name]) for name in names[: len(arguments)]]
            arguments = (*by_position, *arguments[len(names) :])
            keywords = {name: read.get(name, value) for name, value in keywords.items()}
        return function(*arguments, **keywords)

    return cast("Function", reading)


def seconds_for(run: object, time: Any) -> Any:
    """Return a time from a run's frames as an argument for a function that `reads_times`."""
    is_number = isinstance(time, int | float) and as_seconds(f"{time}s") is not None
    return f"{time}s" if is_number and units_of(run) - {None, "seconds"} else time


def require_comparable(*runs: object) -> None:
    """Raise `ValueError` if only some of the runs were converted from their model's time unit."""
    units = units_of(runs)
    if None in units and (declared := sorted(map(str, filter(is_scaled, units)))):
        raise ValueError(
            f"Cannot compare a run in {declared[0]} with one whose time unit is unknown. Pass "
            "time_unit= for both."
        )


def _read(name: str, time: Any, units: set[TimeUnit | None]) -> Any:
    if isinstance(time, tuple | list):
        read = [_read(name, each, units) for each in time]
        return time if all(map(is_, read, time)) else read
    if as_seconds(time) is None:  # a time of day, a column, or a mistake that the function reports
        return time
    if has_unit(time):
        warn_if_unit_is_unknown(name, time, None if None in units else "seconds")
        return time
    meanings = {with_unit(time, unit) for unit in units if is_scaled(unit)}
    if not meanings:
        return time
    if len(units) > 1:
        raise ValueError(
            f"{name}={time!r} is ambiguous, because the runs count in different time units. Add a "
            f"unit, as in {name}={min(meanings)!r}."
        )
    return meanings.pop()


def units_of(source: Any) -> set[TimeUnit | None]:
    """Return the units of the clocks behind a run, a dict or list of runs, a sweep or a frame."""
    if isinstance(source, Mapping | list | tuple):
        parts = source.values() if isinstance(source, Mapping) else source
        runs = (part for part in parts if not isinstance(part, int | float))
        return {unit for run in runs for unit in units_of(run)}
    if hasattr(type(source), "_outcomes"):  # `Results`, a higher layer
        return {outcome.unit_of_clock for outcome in source._outcomes if not outcome.error}
    if hasattr(type(source), "_only_recording"):  # a `lab.record` block
        return units_of(list(source))
    if hasattr(type(source), "counts") and hasattr(source, "facts"):
        return {unit_of_clock(source)}
    is_lazy = hasattr(type(source), "collect_schema")
    columns = source.collect_schema() if is_lazy else getattr(source, "columns", ())
    return {None} if TIME_UNIT in columns and "work" in columns else {"seconds"}

"""Reads a recorded field as numbers, whichever type the application emitted."""

from __future__ import annotations

import re
from datetime import timedelta
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.units.quantities import as_seconds

if TYPE_CHECKING:
    import polars as pl

# A value without a column type of its own is stored as the JSON string of its `str`, with the
# quotes: Decimal("9.50") is '"9.50"', and timedelta(seconds=-1) is '"-1 day, 23:59:59"'.
# pandas writes the same duration as '-1 days +23:59:59'.
_NUMBER: Final = r'^"?([-+]?(?:[0-9]+\.?[0-9]*|\.[0-9]+)(?:[eE][-+]?[0-9]+)?|[-+]?Infinity)"?$'
_DURATION: Final = r'^"(?:(-?[0-9]+) days?,? \+?)?([0-9]+):([0-9]{2}):([0-9]{2}(?:\.[0-9]+)?)"$'
_SECONDS_PER_GROUP: Final = (86_400, 3_600, 60, 1)


def numbers_of(values: pl.Series) -> pl.Series:
    """Return a recorded field as floats, with null for each value that is not a number.

    A `Decimal` or numeric string gives its value, a `timedelta` its seconds, and a flag 0 or 1.

    >>> import polars as pl
    >>> numbers_of(pl.Series(['"9.50"', '"0:01:30"', "free", None])).to_list()
    [9.5, 90.0, None, None]
    """
    import polars as pl  # noqa: PLC0415  (live alert rules do not need polars)

    if values.dtype.is_numeric() or values.dtype == pl.Boolean:
        return values.cast(pl.Float64)
    if values.dtype != pl.String:
        return pl.Series(values.name, dtype=pl.Float64).extend_constant(None, len(values))
    numbers = values.str.extract(_NUMBER).cast(pl.Float64)
    if numbers.null_count() == values.null_count():
        return numbers
    groups = values.str.extract_groups(_DURATION).struct.unnest().cast(pl.Float64)
    days, hours, minutes, seconds = (
        group * unit for group, unit in zip(groups, _SECONDS_PER_GROUP, strict=True)
    )
    return numbers.zip_with(numbers.is_not_null(), days.fill_null(0) + hours + minutes + seconds)


def are_durations(texts: pl.Series) -> bool:
    """Return whether a recorded field holds `timedelta` values, which are read as seconds."""
    return texts.dtype.to_python() is str and texts.str.contains(_DURATION).any()


def number_in(text: str) -> float | None:
    """Return the number in one recorded string, by the rules of `numbers_of`."""
    if number := re.fullmatch(_NUMBER, text):
        return float(number[1])
    if duration := re.fullmatch(_DURATION, text):
        groups = zip(duration.groups("0"), _SECONDS_PER_GROUP, strict=True)
        return sum(float(group) * unit for group, unit in groups)
    return None


def plain_duration(value: Any) -> Any:
    """Return a `numpy.timedelta64` as a `timedelta`, and any other value unchanged.

    NumPy registers its durations as integers, but they fit no integer column.
    """
    if type(value).__name__ != "timedelta64":
        return value
    if value.item() is None:  # NaT
        return None
    try:
        seconds = as_seconds(value)  # None for months and years
        return str(value) if seconds is None else timedelta(seconds=seconds)
    except OverflowError:
        return str(value)

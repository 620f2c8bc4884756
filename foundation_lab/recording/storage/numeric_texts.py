"""Shows the fields that hold `Decimal` or `timedelta` values as numbers.

Such a field is stored as JSON text, which keeps every digit, and the digest that every version
gives to the same events. Frames convert it as they read it: ``"9.50"`` becomes 9.5, and
``"0:01:30"`` 90 seconds. If any value is not a number, the field stays text, so that none is lost.
"""

from __future__ import annotations

from typing import Final, NamedTuple

import polars as pl

from foundation_lab.recording.storage.numbers import are_durations, number_in, numbers_of

_MISSING: Final = ("NaN", '"NaN"', '"-NaN"', '"sNaN"', '"NaT"', '"<NA>"')
"""How a float, a `Decimal` and pandas write a missing value."""

_LARGEST_EXACT: Final = 2**53


class NumericText(NamedTuple):
    """How to read one field.

    Attributes:
        dtype: Floats, unless they would round whole numbers such as ids.
        is_duration: Whether it holds `timedelta` values, and so seconds.
        scale: The factor for its numbers, if they are on a model's own clock.
    """

    dtype: pl.DataType
    is_duration: bool = False
    scale: float = 1.0

    @classmethod
    def of(cls, texts: pl.LazyFrame) -> NumericText | None:
        """Return how to read a frame's only column, or ``None`` if it has more than numbers."""
        known = texts.drop_nulls().filter(~pl.first().cast(pl.String).is_in(_MISSING))
        first = known.head(1).collect().to_series()
        if first.dtype != pl.String or any(number_in(text) is None for text in first):
            return None  # usually a mapping, which need not be read any further
        values = known.unique().collect().to_series()
        numbers = numbers_of(values)
        if numbers.has_nulls():
            return None
        if (numbers.abs() >= _LARGEST_EXACT).any() and values.str.contains(r'^"?-?\d+"?$').all():
            fitting = (e for e in (pl.Int64(), pl.UInt64()) if not _whole(values, e).has_nulls())
            return next(map(cls, fitting), None)
        return cls(pl.Float64(), are_durations(values))

    def expression(self, field: str) -> pl.Expr:
        """Return the field as numbers."""
        return pl.col(field).map_batches(self._numbers, self.dtype, is_elementwise=True)

    def _numbers(self, texts: pl.Series) -> pl.Series:
        if self.dtype.is_integer():
            return _whole(texts, self.dtype)
        return numbers_of(texts) * self.scale


def _whole(texts: pl.Series, dtype: pl.DataType) -> pl.Series:
    return texts.str.strip_chars('"').cast(dtype, strict=False)

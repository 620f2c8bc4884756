"""Shows the fields that hold `Decimal` or `timedelta` values as numbers.

Such a field is stored as JSON text, which keeps every digit, and the digest that every version
gives to the same events. Frames convert it as they read it: ``"9.50"`` becomes 9.5, and
``"0:01:30"`` 90 seconds. If any value is not a number, the field stays text, so that none is lost.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

import polars as pl

from foundation_lab.recording.storage.numbers import are_durations, number_in, numbers_of

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from foundation_lab.recording.storage.parts import Part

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

    def numbers(self, texts: pl.Series) -> pl.Series:
        """Return some of the field's values."""
        if self.dtype.is_integer():
            return _whole(texts, self.dtype)
        return numbers_of(texts) * self.scale


class WithNumbers:
    """A `Part` in which some `fields` of one event are converted as they are read."""

    def __init__(self, part: Part, fields: Mapping[str, NumericText]) -> None:
        self._part, self._fields, self.tables = part, fields, part.tables

    def spine(self) -> pl.LazyFrame:
        """Return the spine."""
        return self._part.spine()

    def schema(self, name: str) -> pl.Schema:
        """Return the columns of `table` with their types."""
        return self.table(name).collect_schema()

    def table(self, name: str) -> pl.LazyFrame:
        """Return the table of the event."""
        return self._converted(self._part.table(name))

    def frame(self, name: str, columns: Sequence[str] | None = None) -> pl.LazyFrame:
        """Return the table of the event with the columns of `Recording.frame`, or some of them."""
        return self._converted(self._part.frame(name, columns))

    def _converted(self, rows: pl.LazyFrame) -> pl.LazyFrame:
        present = rows.collect_schema()
        return rows.with_columns(
            pl.col(name).map_batches(field.numbers, field.dtype, is_elementwise=True)
            for name, field in self._fields.items()
            if name in present
        )


def _whole(texts: pl.Series, dtype: pl.DataType) -> pl.Series:
    return texts.str.strip_chars('"').cast(dtype, strict=False)

"""The quantiles of a column as expressions of polars, and their names, such as `p99`."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, Final, TypeAlias, cast

import numpy as np
import polars as pl

NumberList: TypeAlias = Sequence[float] | np.ndarray[Any, Any]
"""Several numbers, such as quantiles or bin edges."""

VALUE: Final = "__value"
"""The name of the series that `measured` returns."""


def measured(frame: pl.DataFrame, column: str) -> pl.Series:
    """Return a column as Float64, with null in place of NaN."""
    values = frame[column].cast(pl.Float64).alias(VALUE)
    return values.fill_nan(None) if values.is_nan().any() else values


def quantiles(values: pl.Series, q: Sequence[float]) -> list[pl.Expr]:
    """Return one expression per quantile, with a name such as `p99`.

    Args:
        values: What `measured` returned: the expressions are for a frame with this column.
        q: The quantiles.

    Raises:
        ValueError: `q` is empty, has a duplicate or a value outside 0 to 1.
    """
    names = quantile_names(q)
    value = pl.col(VALUE)
    value = value.drop_nulls() if values.null_count() else value  # polars is slow with nulls
    return [
        value.quantile(each, interpolation="linear").alias(name)
        for each, name in zip(q, names, strict=True)
    ]


def as_quantiles(q: float | NumberList) -> Sequence[float]:
    """Return one quantile, or several, as a sequence.

    Raises:
        ValueError: A quantile is given as text.
    """
    several: Any = [q] if np.ndim(q) == 0 else q
    if any(isinstance(each, str) for each in several):
        raise ValueError(f"q={q!r} is not a number. For the 99th percentile, pass 0.99.")
    return cast("Sequence[float]", several)


def quantile_names(q: Sequence[float]) -> list[str]:
    """Return the column name of each quantile, such as `p99_9`.

    Raises:
        ValueError: `q` is empty, has a duplicate or a value outside 0 to 1.
    """
    if len(q) == 0:
        raise ValueError(f"q={q!r} is empty. Pass at least one quantile, such as 0.5.")
    for each in q:
        if not 0 <= each <= 1:
            raise ValueError(
                f"q={each!r} is not between 0 and 1. For the 99th percentile, pass 0.99."
            )
    names = [_name(each) for each in q]
    if len(set(names)) < len(names):
        raise ValueError(f"q={tuple(q)!r} contains duplicates. List each quantile only once.")
    return names


def _name(quantile: float) -> str:
    return f"p{quantile * 100:.10g}".replace(".", "_")

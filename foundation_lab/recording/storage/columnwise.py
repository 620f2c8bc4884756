"""Dataframe operations that work column by column, without starting a polars query.

`select`, `filter`, `with_columns` and most methods of a series each plan a query and hand it to a
thread, which costs as much as simulating five requests, even without rows. Hundreds of those would
dominate the analysis of a small run. Use these functions in code that a sweep runs for every seed,
and ordinary polars elsewhere.
"""

from __future__ import annotations

from functools import lru_cache
from typing import TYPE_CHECKING, Any

import polars as pl

if TYPE_CHECKING:
    from collections.abc import Mapping

    import numpy as np


def conformed(rows: pl.DataFrame, schema: Mapping[str, Any], /, **given: Any) -> pl.DataFrame:
    """Return the columns of a schema, taken from `given` series and constants, or else from `rows`.

    Missing columns are null.

    >>> schema = {"a": pl.Float64, "b": pl.String, "c": pl.Int64}
    >>> conformed(pl.DataFrame({"a": [1], "z": [2]}), schema, b="ok").rows()
    [(1.0, 'ok', None)]
    """
    sources, columns = rows.to_dict() | given, []
    for name, dtype in schema.items():
        source = sources.get(name)
        if not isinstance(source, pl.Series):
            source = constant(source, dtype, len(rows))
        columns.append(_cast(source, dtype).alias(name))
    return pl.DataFrame(columns)


def constant(value: str | float | None, dtype: Any, length: int) -> pl.Series:
    """Return a series that repeats one value."""
    return _single(value, dtype).new_from_index(0, length)


def empty(schema: Mapping[str, Any]) -> pl.DataFrame:
    """Return a dataframe without rows."""
    return _empty(*schema.items()).clone()


def filtered(rows: pl.DataFrame, mask: pl.Series | np.ndarray[Any, Any]) -> pl.DataFrame:
    """Return the rows in which a mask is true, as opposed to false or null."""
    mask = mask if isinstance(mask, pl.Series) else pl.Series(mask)
    if not mask.any():
        return rows.clear()
    return pl.DataFrame([column.filter(mask) for column in rows])


def _cast(column: pl.Series, dtype: Any) -> pl.Series:
    if column.dtype == dtype:
        return column
    are_labels = isinstance(dtype, pl.Categorical) and len(column) and not column.has_nulls()
    if are_labels and (column == column[0]).all():  # as most are, which saves hashing each row
        return constant(column[0], dtype, len(column))
    return column.cast(dtype)


@lru_cache
def _single(value: str | float | None, dtype: Any) -> pl.Series:
    return pl.Series([value], dtype=dtype)


@lru_cache
def _empty(*columns: tuple[str, Any]) -> pl.DataFrame:
    return pl.DataFrame(schema=dict(columns))

"""Combines the rows of tables whose fields have the same names, but maybe not the same types."""

from __future__ import annotations

from typing import TYPE_CHECKING, TypeVar

import polars as pl

if TYPE_CHECKING:
    from collections.abc import Sequence

_Frame = TypeVar("_Frame", pl.DataFrame, pl.LazyFrame)


def merged(frames: Sequence[_Frame]) -> _Frame:
    """Return the rows of all frames in sequence order, with null for the fields that one lacks."""
    # polars finds a common type for any two scalars, but not for a list and a scalar. Such a list
    # becomes JSON text, which is how an event without a class stores it.
    schemas = [frame.collect_schema() for frame in frames]
    scalars = {name for schema in schemas for name, dtype in schema.items() if dtype != pl.List}
    compatible = []
    for frame, schema in zip(frames, schemas, strict=True):
        lists = [name for name in scalars if schema.get(name) == pl.List]
        compatible.append(frame.with_columns(map(_as_json, lists)) if lists else frame)
    return pl.concat(compatible, how="diagonal_relaxed").sort("sequence")


def _as_json(column: str) -> pl.Expr:
    in_an_object = pl.struct(value=column).struct.json_encode()
    return in_an_object.str.json_path_match("$.value").alias(column)

"""The types of the columns in a recording's frames."""

from __future__ import annotations

import polars as pl

SPINE: dict[str, pl.DataType] = {
    "sequence": pl.Int64(),
    "time": pl.Float64(),
    "event": pl.String(),
    "service": pl.String(),
    "node": pl.String(),
    "process": pl.String(),
    "correlation_id": pl.String(),
    "cause": pl.Int64(),
    "duration": pl.Float64(),
}
"""The columns of `Recording.events`."""

KINDS: dict[str, pl.DataType] = {
    "float": pl.Float64(),
    "int": pl.Int64(),
    "uint": pl.UInt64(),
    "bool": pl.Boolean(),
    "str": pl.String(),
    "list": pl.List(pl.String()),
    "json": pl.String(),
}
"""The type of a frame's column for each kind of recorded column."""

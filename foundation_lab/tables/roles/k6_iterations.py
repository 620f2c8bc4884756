"""Counts the iterations that k6 dropped for lack of a free user. They have no row as calls."""

from __future__ import annotations

from typing import TYPE_CHECKING

import polars as pl

if TYPE_CHECKING:
    from foundation_lab.tables.roles.dialects import Dialect


def count_iterations(dialect: Dialect, metrics: pl.Series, values: pl.Series) -> tuple[int, int]:
    """Return the iterations that were dropped and those that ran, given each row's metric."""
    amounts = values.cast(pl.Float64, strict=False)
    dropped = round(amounts.filter(metrics == "dropped_iterations").sum())
    finished = round(amounts.filter(metrics == "iterations").sum())
    # A file that was reduced to its calls lacks the finished iterations.
    calls = dialect.rows.partition("=")[2].split("|")
    return dropped, finished or int(metrics.is_in(calls).sum())

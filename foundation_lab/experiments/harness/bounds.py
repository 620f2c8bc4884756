"""Reads estimates as figures. One that is null but has an interval is an `OpenFigure`."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from foundation_lab.units.values import OpenFigure

if TYPE_CHECKING:
    import polars as pl

    from foundation_lab.recording.aggregates.intervals import IntervalEstimate


def figure_in(interval: IntervalEstimate) -> float | None:
    """Return the result of `Metric.estimate` as one figure."""
    return _figure(*interval[:3])


def rows_in(table: pl.DataFrame) -> list[dict[str, Any]]:
    """Return the rows of a table of estimates, with the bounds of those that are null."""
    rows = table.to_dicts()
    return [row | {"estimate": _figure(row["estimate"], _least(row), row["high"])} for row in rows]


def _least(row: dict[str, Any]) -> float | None:
    """Return a lower bound of the pooled runs. With few seeds, the interval may reach down to 0."""
    low: float | None = row["low"]
    return low if low is None else max(low, row.get("lowest") or low)


def _figure(estimate: float | None, low: float | None, high: float | None) -> float | None:
    if estimate is None and low is not None and high is not None:
        return OpenFigure.between(low, high)
    return estimate

"""The time for which a backend worked on requests that their callers then abandoned.

The event of such a request does not say how long it waited. But a backend leaves no slot idle while
a request waits, so the time follows from the requests that were present and the number of slots.
Only recordings without `Facts.resources` need this.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.telemetry.events import backend

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events

_DIGITS: Final = 9
"""Times are rounded to nanoseconds, so that a request that replaces another does not overlap it."""

_TOLERANCE: Final = 0.02
"""If the number of slots is unknown, the results for the fewest and for the most slots may differ
by this share of the busy time. A larger doubt would show in the reported utilisation."""


def inferred_busy_seconds(recording: Events, name: str, slots: int | None) -> float | None:
    """Return the service time of all requests that have ended; ``None`` if it cannot be told."""
    served = recording.frame(backend.Served, ["service_id", "service_time"]).filter(service_id=name)
    wasted = wasted_seconds(recording, name, slots)
    return None if wasted is None else float(served["service_time"].sum()) + wasted


def wasted_seconds(recording: Events, name: str, slots: int | None) -> float | None:
    """Return the service time of a backend's abandoned requests; ``None`` if it cannot be told.

    If `slots` is not known, it is derived from which requests had to wait.
    """
    served = recording.frame(backend.Served).filter(service_id=name)
    abandoned = recording.frame(backend.Abandoned).filter(service_id=name)
    fewest, most = _bounds_of_slots(served, abandoned)
    if slots is not None:
        fewest = most = max(slots, fewest)

    useful = _steps(served, "service_time").with_columns(is_useful=True)
    wasted = _steps(abandoned.filter(stage="serving"), "duration").with_columns(is_useful=False)
    step = pl.col("step")
    levels = (
        pl.concat([useful, wasted])
        .sort("time", maintain_order=True)
        .select(
            useful=(step * pl.col("is_useful")).cum_sum(),
            wasted=(step * ~pl.col("is_useful")).cum_sum(),
            seconds=pl.col("time").diff().shift(-1),
        )
    )

    def wasted_with(limit: int) -> float:
        in_service = pl.min_horizontal("wasted", (limit - pl.col("useful")).clip(0))
        # Unlike a sum, this adds in the same order on every machine.
        return float(levels.select((in_service * pl.col("seconds")).cum_sum().max()).item() or 0)

    least, greatest = wasted_with(fewest), wasted_with(most)
    is_known = greatest - least <= _TOLERANCE * (greatest + float(served["service_time"].sum()))
    return least if is_known else None


def _bounds_of_slots(served: pl.DataFrame, abandoned: pl.DataFrame) -> tuple[int, int]:
    """Return the fewest and the most slots that agree with which requests had to wait."""
    requests = pl.concat(
        [
            served.select("time", "duration", waited=pl.col("wait") > 0),
            abandoned.select(
                "time", "duration", waited=pl.when(stage="waiting").then(pl.lit(value=True))
            ),
        ]
    )
    # Of requests that arrive together, those that got a slot (0) came before those that waited (1).
    # Those for which this is unknown are put between them.
    order = "time", "step", pl.col("waited").cast(pl.Float64).fill_null(0.5)
    steps = _steps(requests, "duration", "waited").sort(*order)
    arrivals = steps.with_columns(present=pl.col("step").cum_sum()).filter(step=1)
    present, waited = pl.col("present"), pl.col("waited")
    fewest, most = arrivals.select(
        fewest=present.filter(~waited).max().fill_null(1),
        most=(present.filter(waited).min() - 1).fill_null(present.max()).fill_null(1),
    ).row(0)
    return fewest, max(fewest, most)


def _steps(rows: pl.DataFrame, length: str, *kept: str) -> pl.DataFrame:
    """Return a `step` of 1 at the start of each row, and a `step` of -1 at its end.

    A row ends at its `time`, and lasts for the seconds in the column that `length` names.
    """
    rows, end = rows.filter(pl.col(length) > 0), pl.col("time")
    return pl.concat(
        rows.select(*kept, time=time.round(_DIGITS), step=pl.lit(step, pl.Int64))
        for time, step in ((end - pl.col(length), 1), (end, -1))
    )

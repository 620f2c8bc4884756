"""The last window of `tumbling` and `red_metrics`, which the data may cover only in part.

These results do not say where the data end. Drawn like the others, the count of such a window
would look like an outage.
"""

from __future__ import annotations

from typing import Final

import polars as pl

from foundation_lab.analytics.runs import RUN
from foundation_lab.formatting import count_text

_COUNTS: Final = ("count", "rate")

_FALL: Final = 0.9
"""A last window with less than this share of the rate before it shows as a fall."""


def without_doubtful_rate(rows: pl.DataFrame, column: str | None) -> tuple[pl.DataFrame, list[str]]:
    """Return windows without count and rate of the last one if these fall, and a note on that.

    Other frames are returned as they are, and so are windows of which another `column` is drawn.
    """
    names = set(rows.columns)
    is_tumbling = {"window", "start", "end", *_COUNTS} <= names
    is_red = {"time", "error_ratio", *_COUNTS} <= names
    is_analysed = bool(names & {"expected", "is_start"})  # its rows are findings on the windows
    if not (is_tumbling or is_red) or is_analysed or column not in {None, *_COUNTS}:
        return rows, []

    if RUN in names and rows[RUN].n_unique() > 1:  # each run has its own last window
        runs = [without_doubtful_rate(own, column) for own in rows.partition_by(RUN)]
        note = "the last window may be incomplete, so its count is not drawn"
        return pl.concat(own for own, _ in runs), [note] if any(own for _, own in runs) else []

    start = "start" if is_tumbling else "time"
    totals = rows.group_by(start).agg(pl.col(*_COUNTS).sum()).sort(start).tail(2).to_dicts()
    if len(totals) <= 1:
        return rows, []
    before, last = totals
    is_last = pl.col(start) == last[start]
    has_fallen = last["count"] < _FALL * before["count"] and last["rate"] < _FALL * before["rate"]
    # By default, the windows end with the last row. So a whole window without rows was asked for.
    is_outage = not last["count"] and not (is_tumbling and _ends_with_a_short_window(rows))
    if not has_fallen or is_outage:
        return rows, []
    counted = count_text(last["count"], "row")
    note = f"the last window may be incomplete, so its count of {counted} is not drawn"
    return rows.with_columns(pl.when(~is_last).then(name) for name in _COUNTS), [note]


def _ends_with_a_short_window(rows: pl.DataFrame) -> bool:
    """Return whether the last window has less than half the length of the others."""
    lengths = (pl.col("end") - pl.col("start")).sort_by("start").to_physical()
    return bool(rows.select(2 * lengths.last() < lengths.first()).item())

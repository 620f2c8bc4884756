"""The dataframe analysis that the manual showed to contributors."""

from __future__ import annotations

from collections.abc import Sequence

import polars as pl

from foundation_lab import lab
from foundation_lab.analytics.arguments import group_columns
from foundation_lab.analytics.frames import Frame, Rows, describe, values_of
from foundation_lab.analytics.selection import selects
from foundation_lab.analytics.subjects import messages_instead
from foundation_lab.clock import Moment
from foundation_lab.quantities import Seconds, seconds


@selects()  # applies client, outcome, start and end; suggests the right keyword for a wrong one
def in_time(
    frame: Rows[Frame],
    limit: Seconds,
    column: str = "duration",
    by: str | Sequence[str] = (),
    *,
    client: str | None = None,
    outcome: str | None = None,
    start: Moment | None = None,
    end: Moment | None = None,
) -> Frame:
    """Return the share of the values that are at most `limit`."""
    del client, outcome, start, end  # applied by the decorator
    frame = messages_instead(frame, by, column)  # if a recording's requests only publish messages
    rows, column, back = values_of(frame, column)  # accepts polars, pandas or a recording
    groups = group_columns(rows, by, reserved=["count", "share"], given=frame)
    values = pl.col(column).cast(pl.Float64).fill_nan(None)
    figures = {"count": values.count(), "share": (values <= seconds(limit, "limit")).mean()}
    if groups:
        found = rows.group_by(groups, maintain_order=True).agg(**figures)
    else:
        found = rows.select(**figures)
    about = describe("in_time", "Share of {} within the limit", frame, rows, column, groups=groups)
    return back(found, about)  # same dataframe type as the input, with a caption


calls = pl.DataFrame({"service": ["db", "db", "api", "api"], "duration": [0.01, 0.03, 0.2, 0.04]})
assert in_time(calls, 0.1).rows() == [(4, 0.75)]
(bars,) = lab.plot(in_time(calls, "35ms", by="service")).data
assert dict(zip(bars.y, bars.x, strict=True)) == {"db": 1.0, "api": 0.0}

"""The code that leads from a point in a plot to its trace."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.charts.drawing.marks import Request
from foundation_lab.recording.work.kinds import REQUESTS, kind_of_rows

if TYPE_CHECKING:
    from foundation_lab.recording.in_code import Code

KIND: Final = "__kind"
"""A column with the name of each row's kind of work, for rows that `kind_of_rows` cannot tell."""


def requests_of(rows: pl.DataFrame, run: Code | None) -> list[Request | None]:
    """Return the request of each row, if any has an id. Without a `run`, its code is arguments.

    >>> rows = pl.DataFrame({"correlation_id": ["web-7", None], KIND: "messages"})
    >>> requests_of(rows, None)
    [Request(id='web-7', code="request='web-7', journey=True", is_journey=True), None]
    """
    if "correlation_id" not in rows.columns or not rows["correlation_id"].count():
        return []
    kind = rows[KIND][0] if KIND in rows.columns else (kind_of_rows(rows) or REQUESTS).name
    # A message or a session has the id of the request that caused it, and may outlast that.
    is_journey = kind != REQUESTS.name
    return [
        None if each is None else request_of(each, run, is_journey=is_journey)
        for each in rows["correlation_id"]
    ]


def request_of(correlation_id: object, run: Code | None, *, is_journey: bool = False) -> Request:
    """Return a request with the code that draws it."""
    code = f"request={correlation_id!r}" + ", journey=True" * is_journey
    if run is not None:
        code = f"{run.imports}{run.expression}.plot({code})"
    return Request(str(correlation_id), code, is_journey)

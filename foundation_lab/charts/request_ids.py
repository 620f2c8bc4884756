"""The code that leads from a point in a plot to its trace."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.charts.drawing.marks import PointRequest
from foundation_lab.recording.work.kinds import (
    AGENT_MESSAGES,
    MESSAGES,
    REQUESTS,
    SESSIONS,
    kind_of_rows,
)

if TYPE_CHECKING:
    from foundation_lab.recording.in_code import Code
    from foundation_lab.recording.work.kinds import Work

KIND: Final = "__kind"
"""A column with the name of each row's kind of work, for rows that `kind_of_rows` cannot tell."""

_OWN_IDS: Final = {
    SESSIONS.name: "session_id",
    MESSAGES.name: "message_id",
    AGENT_MESSAGES.name: "message_id",
}
"""A request may cause many of these, which then share its correlation id."""


def timings_with_ids(work: Work, *further: str) -> pl.DataFrame:
    """Return `Work.timings_with`, and the columns that `requests_of` reads."""
    facts, name = work.recording.facts, work.kind.name
    own = [_OWN_IDS[name]] if name in _OWN_IDS and facts.is_simulated and not facts.files else []
    rows = work.timings_with(*further, "correlation_id", *own)
    ids = pl.coalesce(*own, "correlation_id").cast(pl.String)
    return rows.with_columns(pl.lit(name).alias(KIND), correlation_id=ids).drop(own)


def requests_of(rows: pl.DataFrame, run: Code | None) -> list[PointRequest | None]:
    """Return the request of each row, if any has an id. Without a `run`, its code is arguments.

    >>> rows = pl.DataFrame({"correlation_id": ["web-7", None], KIND: "messages"})
    >>> requests_of(rows, None)
    [PointRequest(id='web-7', code="request='web-7', journey=True", is_journey=True), None]
    """
    if "correlation_id" not in rows.columns or not rows["correlation_id"].count():
        return []
    kind = rows[KIND][0] if KIND in rows.columns else (kind_of_rows(rows) or REQUESTS).name
    ids = rows["correlation_id"]
    if (own := _OWN_IDS.get(kind)) and own in rows.columns:
        ids = rows[own].fill_null(ids)
    is_journey = kind != REQUESTS.name  # other work may outlast the request that caused it
    return [None if each is None else request_of(each, run, is_journey=is_journey) for each in ids]


def request_of(
    correlation_id: object, run: Code | None, *, is_journey: bool = False
) -> PointRequest:
    """Return a request with the code that draws it."""
    code = f"request={correlation_id!r}" + ", journey=True" * is_journey
    if run is not None:
        code = f"{run.imports}{run.expression}.plot({code})"
    return PointRequest(str(correlation_id), code, is_journey)

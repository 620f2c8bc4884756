"""The code that leads from a point in a plot to its trace."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.charts.drawing.marks import Request
from foundation_lab.recording.work.kinds import REQUESTS, SESSIONS, kind_of_rows

if TYPE_CHECKING:
    from foundation_lab.recording.in_code import Code

KIND: Final = "__kind"
"""A column with the name of each row's kind of work, for rows that `kind_of_rows` cannot tell."""

_WITH_OWN_WATERFALL: Final = {REQUESTS.name, SESSIONS.name}
"""Other work, such as a message, has the id of a request whose own waterfall would not show it."""


def requests_of(rows: pl.DataFrame, run: Code | None) -> list[Request | None]:
    """Return the request of each row, if any has an id. Without a `run`, its code is arguments.

    >>> requests_of(pl.DataFrame({"correlation_id": ["web-7", None], KIND: "messages"}), None)
    [Request(id='web-7', code="request='web-7', journey=True"), None]
    """
    if "correlation_id" not in rows.columns or not rows["correlation_id"].count():
        return []
    kind = rows[KIND][0] if KIND in rows.columns else (kind_of_rows(rows) or REQUESTS).name
    before, after = "", "" if kind in _WITH_OWN_WATERFALL else ", journey=True"
    if run is not None:
        before, after = f"{run.imports}{run.expression}.plot(", f"{after})"
    return [
        None if each is None else Request(str(each), f"{before}request={each!r}{after}")
        for each in rows["correlation_id"]
    ]

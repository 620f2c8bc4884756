"""The text in a tooltip that leads from a point in a plot to its trace."""

from __future__ import annotations

from typing import Final

import polars as pl

from foundation_lab.recording.work.kinds import REQUESTS, SESSIONS, kind_of_rows

KIND: Final = "__kind"
"""A column with the name of each row's kind of work, for rows that `kind_of_rows` cannot tell."""

_WITH_OWN_WATERFALL: Final = {REQUESTS.name, SESSIONS.name}
"""Other work, such as a message, has the id of a request whose own waterfall would not show it."""


def tooltips_of(rows: pl.DataFrame) -> list[str]:
    """Return the arguments with which `lab.plot` draws each row, or nothing if no row has an id.

    >>> tooltips_of(pl.DataFrame({"correlation_id": ["web-7", None], KIND: "messages"}))
    ["request='web-7', journey=True", '']
    """
    if "correlation_id" not in rows.columns or not rows["correlation_id"].count():
        return []
    kind = rows[KIND][0] if KIND in rows.columns else (kind_of_rows(rows) or REQUESTS).name
    journey = "" if kind in _WITH_OWN_WATERFALL else ", journey=True"
    return ["" if each is None else f"request={each!r}{journey}" for each in rows["correlation_id"]]

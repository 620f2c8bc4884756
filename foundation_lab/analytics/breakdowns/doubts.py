"""Names the stages in which a recording cannot separate waiting from service."""

from __future__ import annotations

from typing import Final

import polars as pl

from foundation_lab.analytics.metrics.ledger import ROUNDING

HELD_REQUEST: Final = "held request"
"""An agent kept a request, and replied later from other work, such as its main loop."""

UNKNOWN_TIMEOUT: Final = "unknown timeout"
"""A request to an agent got no reply. A delay that followed the timeout counts as part of it."""

UNFINISHED_HANDLER: Final = "unfinished handler"
"""A handler crashed or never ended, so it is unknown when its message left the mailbox."""

TIMER_OR_WORK: Final = "timer or work"
"""A user's session was ended by another process, which may have idled until a deadline."""

BATCH: Final = "batch"
"""A worker acknowledged several messages at once, and may have waited for its batch to fill."""


def unseparated_stages(steps: pl.DataFrame) -> dict[str, str]:
    """Return the stages whose time may be in the wrong phase, each with its main reason.

    Args:
        steps: The steps of some journeys. Those of SimPy entities have no doubts.

    Returns:
        One of this module's constants for each such stage, the longest doubtful time first.
    """
    if "doubt" not in steps.columns:
        return {}
    length = pl.col("time") - pl.col("start")
    totals = (
        steps.filter(pl.col("doubt").is_not_null(), length > 2 * ROUNDING)
        .group_by("stage", "doubt")
        .agg(length=length.sum())
        .sort("length", "stage", "doubt", descending=[True, False, False])
    )
    return dict(totals.unique("stage", keep="first", maintain_order=True)["stage", "doubt"].rows())

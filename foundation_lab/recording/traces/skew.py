"""Moves the spans of a request to one clock, that of its outermost span.

The clocks of two machines differ. A server's span that lies outside the successful span of its
client, and is not longer, is moved just inside it, together with all that it called.
"""

from __future__ import annotations

from typing import Final

import numpy as np
import polars as pl

from foundation_lab.recording.traces.trees import NO_ROW, find_parents, or_null

_MOST_SKEW: Final = 0.1
"""Clocks that NTP keeps differ by fewer seconds. A span further off ran after the answer."""


def remove_skew(calls: pl.DataFrame) -> pl.DataFrame:
    """Return calls whose `start` and `time`, in seconds, are on the clock of their request."""
    parents = find_parents(calls)
    above = pl.lit(or_null(parents))
    start, end, kind = pl.col("start"), pl.col("time"), pl.col("kind").cast(pl.String)
    early, late = start - start.gather(above), end - end.gather(above)
    skew = early.clip(upper_bound=0) + late.clip(lower_bound=0)
    was_answered = (kind == "client") & (pl.col("outcome").cast(pl.String) == "ok")
    must_fit = was_answered.gather(above) & (kind == "server")
    own_skew = pl.when(must_fit, late <= early, skew.abs() <= _MOST_SKEW).then(skew).otherwise(0)
    skews = calls.select(own_skew).to_series().to_numpy()
    if not skews.any():
        return calls

    # Each round adds the skews of twice as many ancestors.
    for _ in range(len(calls).bit_length()):
        has_parent = parents != NO_ROW
        if not has_parent.any():
            break
        skews = skews + np.where(has_parent, skews[parents], 0)
        parents = np.where(has_parent, parents[parents], NO_ROW)
    return calls.with_columns(pl.col("start", "time") - pl.Series(skews))

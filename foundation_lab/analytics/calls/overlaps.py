"""How far the earlier calls of a request reach, so that overlapping time counts only once."""

from __future__ import annotations

import numpy as np
import polars as pl


def latest_earlier_end(ends: pl.Series, groups: pl.Series) -> pl.Series:
    """Return for each row the latest end of the earlier rows in its group; null for the first.

    This is ``ends.cum_max().shift().over(groups)``. Polars computes that group by group, which is
    slow for a group per request.

    Args:
        ends: Numbers without nulls.
        groups: Integers without nulls.

    >>> latest_earlier_end(pl.Series([5, 9, 3, 4]), pl.Series([1, 2, 1, 1])).to_list()
    [None, None, 5, 5]
    """
    count = len(ends)
    if not count:
        return ends
    by_group, by_end = np.argsort(groups.to_numpy(), kind="stable"), np.argsort(ends.to_numpy())
    ranks = np.empty(count, np.int64)
    ranks[by_end] = np.arange(count)
    ordered = groups.to_numpy()[by_group]
    is_first = np.append(True, ordered[1:] != ordered[:-1])
    # Each group's ranks are lifted above those of all earlier groups, so one maximum serves all.
    lift = is_first.cumsum() * count
    latest = by_end[np.maximum.accumulate(ranks[by_group] + lift) - lift]
    earlier = np.empty(count, np.int64)
    earlier[by_group] = np.where(is_first, -1, np.roll(latest, 1))
    return ends.gather(pl.Series(earlier).replace(-1, None))

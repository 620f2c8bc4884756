"""Which work belongs to a period.

A period includes its start and excludes its end, so adjacent ones neither share nor lose work. Only
the end of the run, the second of its `horizon`, belongs to the last period.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, TypeAlias

import numpy as np

from foundation_lab.stream_metrics.items import ROUNDING

if TYPE_CHECKING:
    from foundation_lab.stream_metrics.items import Items, Numbers

Period: TypeAlias = tuple[float, float]


def started_in(work: Items, horizon: Period, start: float, end: float) -> Items:
    """Return the work that started in a period."""
    return work.begun_in(*cuts_of(np.array([start, end]), horizon))


def places_between(work: Items, horizon: Period, edges: Numbers) -> Numbers:
    """Return the position of the first item that started from each of the `edges` on."""
    return np.asarray(work.start.searchsorted(cuts_of(edges, horizon)))


def is_inside(times: Numbers, horizon: Period, start: float, end: float) -> Numbers:
    """Return whether each time, in any order, belongs to a period."""
    first, last = cuts_of(np.array([start, end]), horizon)
    return np.asarray((times >= first) & (times < last))


def windows_between(edges: Numbers) -> Numbers:
    """Return the periods between each two consecutive `edges`, as `measure` takes them."""
    return np.column_stack([edges[:-1], edges[1:]])


def cuts_of(edges: Numbers, horizon: Period | tuple[Numbers, Numbers]) -> Numbers:
    """Return the times at which to cut for `edges`, allowing for times rounded to just before one.

    >>> cuts_of(np.array([0.0, 10.0, 60.0]), (0.0, 60.0)).tolist()
    [-inf, 9.999999998, inf]
    """
    first, last = horizon
    inner = np.where(edges >= last - ROUNDING, np.inf, edges - ROUNDING)
    return np.where(edges <= first, -np.inf, inner)

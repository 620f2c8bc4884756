"""Counts the work that a stream left unfinished, for the cautions on its metrics.

Work that was followed, or that gives bounds, is part of the metrics. Work that was merely cut off
is not, which is harmless as long as it is ordinary. It is not ordinary if:

- It forms a growing backlog, as it may in a plain SimPy model. Even its newest item will then wait
  longer than earlier ones did.
- It is already older than the p99 latency, so it certainly belongs to the tail.

The rule sees only a whole stream and an interval, so no analysis, grouping or choice of quantiles
can change its answer. `toolkit.wording.unfinished` turns that answer into caveats.
"""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np

from foundation_lab.analytics.streams.backlog import Backlog, backlog_of
from foundation_lab.stream_metrics.durations import percentiles_of
from foundation_lab.stream_metrics.items import State
from foundation_lab.stream_metrics.periods import started_in

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.stream_metrics.items import Items

_TAIL: Final = 0.01
"""The fraction of work beyond p99. If more slow work than this is missing, the true p99 is too."""

_FEW_ITEMS: Final = 20
"""In a smaller stream, one item is more than all the work beyond p95."""


class Unfinished(NamedTuple):
    """The work that started in an interval and was still in flight at the end of the run.

    Attributes:
        total: The number of items that the metrics count, for scale.
        cut_off: The number of slow items that were cut off, and so are not counted.
        stuck: The number of items that never ended, and count as failed.
        late: The number of items that ended in the drain phase.
        is_growing: Whether the work is part of a growing backlog.
        runs: The number of runs over which the counts are summed.
        in_flight: The number of all items that were cut off, slow or not.
        unknown: The number of items whose unknown outcome gives the metrics bounds.
        slow_late: The number of slow items among those that are `late`.
    """

    total: int = 0
    cut_off: int = 0
    stuck: int = 0
    late: int = 0
    is_growing: bool = False
    runs: int = 1
    in_flight: int = 0
    unknown: int = 0
    slow_late: int = 0

    @classmethod
    def pooled(cls, seeds: Sequence[Unfinished]) -> Unfinished:
        """Add up the seeds of one stream. Its backlog is growing if it is in most of them."""
        summed = cls._make(map(sum, zip(*seeds, strict=True)))
        return summed._replace(is_growing=2 * summed.is_growing > len(seeds))

    @property
    def is_mostly_stuck(self) -> bool:
        """Whether the error rate accounts for most of this work."""
        return self.stuck > self.cut_off + self.slow_late + self.unknown

    @property
    def has_late_tail(self) -> bool:
        """Whether the work that ended in the drain phase affects the tail latency."""
        return self.fills_tail(self.slow_late)

    @property
    def has_straggler(self) -> bool:
        """Whether a single slow item is missing, from a stream so small that it affects p99."""
        return self.cut_off > _TAIL * self.total and not self.fills_tail(self.cut_off)

    def fills_tail(self, count: int) -> bool:
        """Return whether `count` slow items are enough to move the tail latency."""
        # A healthy run often ends during its one slowest item.
        return count > _TAIL * self.total and (count > 1 or self.total < _FEW_ITEMS)


def unfinished_in(
    work: Items,
    horizon: tuple[float, float] | None,
    start: float = -math.inf,
    end: float = math.inf,
) -> Unfinished:
    """Assess the part of a stream that started in an interval, by default all of it.

    Args:
        work: The whole stream, since a backlog cannot be recognised from only its oldest items.
        horizon: The start and end of the run, or ``None`` for rows without timestamps.
        start: The start of the interval.
        end: The end of the interval.
    """
    selected = work if horizon is None else started_in(work, horizon, start, end)
    in_flight = selected[selected.is_open]
    found = Unfinished(len(selected) - int(selected.is_in(State.IN_FLIGHT).sum()))
    if not len(in_flight):
        return found
    # An outage before the interval may dwarf the final backlog, so look from both starting points.
    is_growing = (
        horizon is not None
        and found.fills_tail(len(in_flight))
        and any(
            backlog_of(work, since, horizon[1]) is Backlog.GROWING
            for since in {horizon[0], max(start, horizon[0])}
        )
    )
    is_old = np.ones(len(in_flight), bool)
    if not is_growing and len(latencies := selected[~selected.is_open].latencies):
        is_old = in_flight.elapsed > percentiles_of(latencies, [1 - _TAIL])[0]
    is_late = in_flight.is_in(State.LATE_OK, State.LATE_FAILED)
    counts = np.bincount(in_flight.state, minlength=len(State)).tolist()
    return found._replace(
        cut_off=int((is_old & in_flight.is_in(State.IN_FLIGHT)).sum()),
        stuck=counts[State.STUCK],
        late=int(is_late.sum()),
        is_growing=is_growing,
        in_flight=counts[State.IN_FLIGHT],
        unknown=counts[State.OVERDUE] + counts[State.DRAINING],
        slow_late=int((is_old & is_late).sum()),
    )


def is_unmeasured(work: Items) -> np.ndarray:
    """Return whether the end of the run left each item with neither an outcome nor a latency."""
    return np.asarray(work.is_cut_off & ~work.has_latency)

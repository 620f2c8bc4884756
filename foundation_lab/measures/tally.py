"""The counts and latencies from which every metric is computed.

Count, error rate and latency describe the work that *started* in a period, and throughput the
successes that *ended* in it. A request that starts at 59 s and succeeds at 61 s therefore counts
towards the first minute's latency, and towards the second minute's throughput.

Tallies add up, so seeds and streams are pooled before any metric is evaluated. Aggregates and saved
sweeps have no items, and supply their tally directly.
"""

from __future__ import annotations

import math
from dataclasses import dataclass, fields, replace
from itertools import chain
from typing import TYPE_CHECKING, Any

import numpy as np

from foundation_lab.measures.durations import Batch, Durations
from foundation_lab.measures.items import ROUNDING, State
from foundation_lab.measures.periods import cuts_of

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from foundation_lab.measures.items import Items, Numbers
    from foundation_lab.measures.periods import Period


@dataclass(frozen=True)
class Tally:
    """The work of some rows of a result, with one entry per row. An unknown count is NaN.

    Attributes:
        count: The items that started in the period, other than those `cut_off`.
        failed: How many of them are known to have failed or to be stuck.
        stuck: How many of those never ended.
        latencies: The durations of their successes.
        unknown: The least durations of those whose outcome is unknown.
        cut_off: The ages of the further items that the end of the run merely cut off.
        finished: The items that ended in the period, whenever they started.
        completed: How many of those succeeded.
        in_flight: The items that were unfinished at the end of the period, whenever they started.
        seconds: The length of the period, summed over the runs.
    """

    count: Numbers
    failed: Numbers
    stuck: Numbers
    latencies: Durations
    unknown: Durations
    cut_off: Durations
    finished: Numbers
    completed: Numbers
    in_flight: Numbers
    seconds: Numbers

    @classmethod
    def of_totals(
        cls,
        *,
        latencies: Sequence[Batch],
        unknown: Sequence[Batch] = (),
        cut_off: Sequence[Batch] = (),
        **counts: float,
    ) -> Tally:
        """Return a tally of one row, given its counts. `measure` fills in the `seconds`."""
        counts.setdefault("seconds", np.nan)
        return cls(
            latencies=Durations([tuple(latencies)]),
            unknown=Durations([tuple(unknown)]),
            cut_off=Durations([tuple(cut_off)]),
            **{name: np.array([count], dtype=float) for name, count in counts.items()},
        )

    @classmethod
    def of_durations(cls, durations: Numbers, seconds: float = np.nan) -> Tally:
        """Return a tally of one row, for work that all succeeded within the period."""
        successes = dict.fromkeys(("count", "finished", "completed"), len(durations))
        others = dict.fromkeys(("failed", "stuck", "in_flight"), 0)
        counts: dict[str, Any] = {**successes, **others, "seconds": seconds}
        return cls.of_totals(latencies=[Batch(durations)], **counts)

    @classmethod
    def stacked(cls, tallies: Sequence[Tally]) -> Tally:
        """Return the rows of several tallies, one after the other."""
        columns: dict[str, Any] = {}
        for field in fields(cls):
            parts = [getattr(tally, field.name) for tally in tallies]
            if field.type == "Durations":
                columns[field.name] = Durations([row for part in parts for row in part.rows])
            else:
                columns[field.name] = np.concatenate([np.empty(0), *parts])
        return cls(**columns)

    def __len__(self) -> int:
        return len(self.count)

    def __getitem__(self, rows: slice) -> Tally:
        return self._mapped(lambda counts: counts[rows], lambda sets: Durations(sets.rows[rows]))

    def taken(self, rows: Sequence[int]) -> Tally:
        """Return the rows at some positions."""
        return self._mapped(
            lambda counts: counts.take(rows), lambda sets: Durations([sets.rows[at] for at in rows])
        )

    def pooled(self, targets: Numbers, size: int) -> Tally:
        """Return a tally of `size` rows, in which each row is added to its entry in `targets`."""

        def together(sets: Durations) -> Durations:
            members: list[list[tuple[Batch, ...]]] = [[] for _ in range(size)]
            for target, row in zip(targets.tolist(), sets.rows, strict=True):
                members[target].append(row)
            return Durations([tuple(chain(*rows)) for rows in members])

        return self._mapped(lambda counts: np.bincount(targets, counts, size), together)

    def extremes(self) -> list[Tally]:
        """Return the tally for each extreme that the work of unknown outcome could come to.

        Of 100 requests, 5 failed and 10 are still in a backlog, where they have waited for 30 s.
        If those 10 never end, the error rate is 15 % and they have no latency. If they succeed, it
        is 5 %, and their latency is anything from 30 s upwards.
        """
        if not any(self.unknown.rows):
            return [self]
        number = self.unknown.size
        return [
            replace(self, failed=self.failed + number, stuck=self.stuck + number),
            replace(self, latencies=self.latencies + self.unknown),
            replace(self, latencies=self.latencies + self.unknown.endless()),
        ]

    def with_missing(self, number: int) -> Tally:
        """Return the tally with further items in each row, of which nothing at all is known."""
        anything = Durations([(Batch(np.zeros(1), np.array([number]), 0.0),)] * len(self))
        return replace(
            self,
            count=self.count + number,
            unknown=self.unknown + anything,
            finished=self.finished + number,
            completed=self.completed + number,
        )

    def _mapped(
        self, of_counts: Callable[[Numbers], Numbers], of_sets: Callable[[Durations], Durations]
    ) -> Tally:
        columns: dict[str, Any] = {}
        for field in fields(self):
            column = getattr(self, field.name)
            is_set = isinstance(column, Durations)
            columns[field.name] = of_sets(column) if is_set else of_counts(column)
        return Tally(**columns)


def tally_of(work: Items, horizon: Period, periods: Numbers) -> Tally:
    """Return a row for each period, given as its start and end. The periods may overlap."""
    cuts = cuts_of(periods, horizon)
    if horizon[0] == horizon[1]:  # the only instant of such a run is also its end
        cuts[periods[:, 1] >= horizon[1], 1] = np.inf
    # Items are sorted by start, so those of a period are a slice. So are the failed ones among
    # them, in the list of all failures. Two bisections thus give any count of any period.
    places = work.start.searchsorted(cuts)
    offset = places.min(initial=len(work))
    within, slices = work[offset : places.max(initial=0)], places - offset
    unfinished = within.is_open.nonzero()[0]  # these are few, but have most of the states
    states = set(within.state[unfinished].tolist())

    def left_in(*wanted: State) -> Numbers:
        if states.isdisjoint(wanted):
            return unfinished[:0]
        return np.asarray(unfinished[within[unfinished].is_in(*wanted)])

    def counted(chosen: Numbers) -> Numbers:
        if not len(chosen):
            return np.zeros(len(slices))
        return lengths_of(chosen.searchsorted(slices))

    def durations(chosen: Numbers) -> Durations:
        if not len(chosen):
            return Durations([()] * len(slices))
        values, bounds = within.duration[chosen], chosen.searchsorted(slices).tolist()
        return Durations([(Batch(values[a:b]),) if b > a else () for a, b in bounds])

    finished, completed, in_flight = _ends_of(work, horizon, cuts)
    failed = counted(within.is_failed.nonzero()[0])
    failed += counted(left_in(State.LATE_FAILED, State.STUCK))
    cut_off = left_in(State.IN_FLIGHT)
    return Tally(
        count=lengths_of(places) - counted(cut_off),
        failed=failed if work.has_outcomes else np.full_like(failed, np.nan),
        stuck=counted(left_in(State.STUCK)),
        latencies=durations(within.has_latency.nonzero()[0]),
        unknown=durations(left_in(State.OVERDUE, State.DRAINING)),
        cut_off=durations(cut_off),
        finished=finished,
        completed=completed,
        in_flight=in_flight,
        seconds=lengths_of(periods.clip(*horizon)),
    )


def _ends_of(work: Items, horizon: Period, cuts: Numbers) -> Numbers:
    """Return how many items finished and succeeded in each period, and were in flight after it."""
    if work.lacks_earlier:
        return np.full((3, len(cuts)), np.nan)
    # An excerpt of a run also has work that ended after its horizon, in none of its periods.
    slack = max(ROUNDING, 4 * math.ulp(horizon[1]))
    inside = np.fmin(cuts, horizon[1] - slack if work.run_goes_on else horizon[1] + slack)
    ended = work.sorted_ends.searchsorted(inside)
    finished = lengths_of(ended)
    completed = finished - lengths_of(work.sorted_failures.searchsorted(inside))
    in_flight = work.start.searchsorted(cuts[:, 1]) - ended[:, 1]
    counts = np.array([finished, completed, in_flight])
    if not work.shows_unfinished:
        counts[2, cuts[:, 1] == np.inf] = np.nan
    return counts if work.earlier is None else counts + _ends_of(work.earlier, horizon, inside)


def lengths_of(bounds: Numbers) -> Numbers:
    """Return the distance from the start to the end in each row, or 0 if the end comes first."""
    return np.asarray(np.maximum(bounds[:, 1] - bounds[:, 0], 0.0))

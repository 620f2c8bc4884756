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
from functools import cache
from itertools import chain
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np

from foundation_lab.stream_metrics.durations import Batch, Durations
from foundation_lab.stream_metrics.items import ROUNDING, UNKNOWN, State
from foundation_lab.stream_metrics.periods import cuts_of

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from foundation_lab.stream_metrics.items import Items, Numbers
    from foundation_lab.stream_metrics.periods import Period


@dataclass(frozen=True)
class Tally:
    """The work of some rows of a result, with one entry per row. An unknown count is NaN.

    Attributes:
        count: The items that started in the period, other than those `cut_off`.
        failed: How many of them are known to have failed or to be stuck.
        stuck: How many of those never ended.
        latencies: The durations of their successes.
        unknown: The least durations of those whose outcome is unknown.
        unsure: How many of the supposed successes ended without a recorded outcome.
        cut_off: The ages of the further items that the end of the run merely cut off.
        finished: The items that ended in the period, whenever they started.
        completed: How many of those succeeded.
        completed_unsure: How many of these have no recorded outcome.
        in_flight: The items that were unfinished at the end of the period, whenever they started.
        seconds: The length of the period, summed over the runs.
    """

    count: Numbers
    failed: Numbers
    stuck: Numbers
    latencies: Durations
    unknown: Durations
    unsure: Numbers
    cut_off: Durations
    finished: Numbers
    completed: Numbers
    completed_unsure: Numbers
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
        counts = {"seconds": np.nan, "unsure": 0, "completed_unsure": 0} | counts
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

    @property
    def has_bounds(self) -> bool:
        """Whether any outcome is unknown."""
        return any(self.unknown.rows) or bool(self.unsure.any() or self.completed_unsure.any())

    def extremes(self) -> list[Tally]:
        """Return the tally for each extreme that the work of unknown outcome could come to.

        Of 100 requests, 5 failed and 10 are still in a backlog, where they have waited for 30 s.
        If those 10 never end, the error rate is 15 % and they have no latency. If they succeed, it
        is 5 %, and their latency is anything from 30 s upwards. Work that is `unsure` may have
        failed too, but has ended, and keeps its latency.
        """
        if not self.has_bounds:
            return [self]
        number = self.unknown.size
        failed, completed = self.failed + self.unsure, self.completed - self.completed_unsure
        return [
            replace(self, failed=failed + number, stuck=self.stuck + number, completed=completed),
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


class RunWork(NamedTuple):
    """Some work, the start and end of its run, and those of some periods, which may overlap."""

    work: Items
    horizon: Period
    periods: Numbers


def tally_of(*parts: RunWork) -> Tally:
    """Return a row for each period of each part. All parts must have equally many periods."""
    streams, periods = [part.work for part in parts], np.array([part.periods for part in parts])
    # The axes are the part, the period, and its start and end.
    first, last = np.array([part.horizon for part in parts], float).T[:, :, None, None]
    cuts = cuts_of(periods, (first, last))
    if (is_instant := first == last).any():  # the only instant of such a run is also its end
        cuts[..., 1:][is_instant & (periods[..., 1:] >= last)] = np.inf
    # Items are sorted by start, so those of a period are a slice. So are the failed ones among
    # them, in the list of all failures. Two bisections thus give any count of any period.
    state, duration, has_latency, slices = _end_to_end(streams, cuts)
    unfinished = (state >= State.LATE_OK.value).nonzero()[0]  # few, but with most of the states
    left = state[unfinished]

    def left_in(*states: State) -> Numbers:
        return unfinished[_members(states)[left]] if len(left) else unfinished

    def counted(chosen: Numbers) -> Numbers:
        return lengths_of(chosen.searchsorted(slices)) if len(chosen) else np.zeros(len(slices))

    def durations(chosen: Numbers) -> Durations:
        if not len(chosen):
            return Durations([()] * len(slices))
        values, bounds = duration[chosen], chosen.searchsorted(slices).tolist()
        return Durations([(Batch(values[a:b]),) if b > a else () for a, b in bounds])

    finished, completed, in_flight = _ends_of(parts, cuts).reshape(3, -1)
    failed = counted((state == State.FAILED.value).nonzero()[0])
    failed += counted(left_in(State.LATE_FAILED, State.STUCK))
    failed.reshape(len(parts), -1)[[not work.has_outcomes for work in streams]] = np.nan
    cut_off = left_in(State.IN_FLIGHT)
    unsure, completed_unsure = _unsure_in(parts, cuts).reshape(2, -1)
    return Tally(
        count=lengths_of(slices) - counted(cut_off),
        failed=failed,
        stuck=counted(left_in(State.STUCK)),
        latencies=durations(has_latency.nonzero()[0]),
        unknown=durations(left_in(*UNKNOWN)),
        unsure=unsure,
        cut_off=durations(cut_off),
        finished=finished,
        completed=completed,
        completed_unsure=completed_unsure,
        in_flight=in_flight,
        seconds=lengths_of(periods.clip(first, last)).ravel(),
    )


def lengths_of(bounds: Numbers) -> Numbers:
    """Return the distance from each start to its end, or 0 if the end comes first."""
    return np.asarray(np.maximum(bounds[..., 1] - bounds[..., 0], 0.0))


def _end_to_end(streams: Sequence[Items], cuts: Numbers) -> list[Numbers]:
    """Return three columns with the needed items of all streams, and the slice of each period."""
    pieces, size = [], 0
    for work, own in zip(streams, cuts, strict=True):
        places = work.start.searchsorted(own)
        bounds = places.ravel().tolist()
        needed = slice(min(bounds, default=0), max(bounds, default=0))
        columns = work.state[needed], work.duration[needed], work.has_latency[needed]
        pieces.append((*columns, places + (size - needed.start)))
        size += needed.stop - needed.start
    return [np.concatenate(column) for column in zip(*pieces, strict=True)]


@cache
def _members(states: tuple[State, ...]) -> Numbers:
    """Return for each `State` whether it is one of some."""
    return np.array([state in states for state in State])


def _unsure_in(parts: Sequence[RunWork], cuts: Numbers) -> Numbers:
    """Return how many items without a recorded outcome started in each period, and ended in it."""
    counts = np.zeros((2, *cuts.shape[:2]))
    for at, part in enumerate(parts):
        if part.work.is_unsure is not None:
            own = replace(part.work[part.work.is_unsure & part.work.is_ok], lacks_earlier=False)
            counts[0, at] = lengths_of(own.start.searchsorted(cuts[at]))
            counts[1, at] = _ends_of([part._replace(work=own)], cuts[[at]])[0, 0]
    return counts


def _ends_of(parts: Sequence[RunWork], cuts: Numbers) -> Numbers:
    """Return how many items finished and succeeded in each period, and were in flight after it."""
    inside, places = np.empty_like(cuts), np.empty((3, *cuts.shape))
    for at, (work, (_, last), _) in enumerate(parts):
        # An excerpt of a run also has work that ended after its horizon, in none of its periods.
        slack = max(ROUNDING, 4 * math.ulp(last))
        own = np.fmin(cuts[at], last - slack if work.run_goes_on else last + slack, out=inside[at])
        ends, failures = work.sorted_ends.searchsorted(own), work.sorted_failures.searchsorted(own)
        places[:, at] = ends, failures, work.start.searchsorted(cuts[at])
    finished, failed = lengths_of(places[:2])
    counts = np.array([finished, finished - failed, places[2, ..., 1] - places[0, ..., 1]])
    for at, part in enumerate(parts):
        if part.work.lacks_earlier:
            counts[:, at] = np.nan
        if not part.work.shows_unfinished:
            counts[2, at, cuts[at, :, 1] == np.inf] = np.nan
        if part.work.earlier is not None:
            counts[:, at] += _ends_of([part._replace(work=part.work.earlier)], inside[[at]])[:, 0]
    return counts

"""The table of work: when each item started, how long it took, and what became of it."""

from __future__ import annotations

from dataclasses import dataclass, fields, replace
from enum import IntEnum
from functools import cached_property
from itertools import pairwise
from typing import TYPE_CHECKING, Any, Final, TypeAlias

import numpy as np

if TYPE_CHECKING:
    import polars as pl

Numbers: TypeAlias = np.ndarray[Any, Any]

DECIMALS: Final = 9
"""Times are rounded to nanoseconds, because a start computed from an end time is inexact."""

ROUNDING: Final = 2e-9
"""Starts that differ by no more than this are equal."""


class State(IntEnum):
    """What became of an item. From `LATE_OK` on, it was unfinished at the end of the run."""

    OK = 0
    FAILED = 1
    LATE_OK = 2
    """It succeeded when the run was followed beyond its end."""
    LATE_FAILED = 3
    STUCK = 4
    """It was followed and never ended, so it counts as failed."""
    OVERDUE = 5
    """It looks stuck, but could not be followed. Its outcome is unknown, which gives bounds."""
    DRAINING = 6
    """It was still in service, or in a backlog that was being worked off. This too gives bounds."""
    IN_FLIGHT = 7
    """The end of the run merely cut it off, so it is not counted."""


LOST: Final = (State.LATE_FAILED, State.STUCK, State.OVERDUE)
"""The states of unfinished work that then failed, never ended or looks stuck."""

UNKNOWN: Final = (State.OVERDUE, State.DRAINING)
"""The states of the work that gives bounds."""


@dataclass(frozen=True)
class Items:
    """Work items sorted by start time, as parallel arrays with one entry per item.

    Attributes:
        start: The start time.
        elapsed: The duration, or the age at the end of the run if the item was unfinished then.
        state: The `State`.
        group: The index of its client, queue or protocol in `groups`.
        groups: The group names.
        final: The duration including any time after the run, or NaN if a log omits it. Without a
            known outcome, it is the least that the item takes. ``None`` stands for `elapsed`.
        outcomes: The outcome, such as ``timeout``. Indexing drops it, as no comparison needs it.
        has_outcomes: Whether failures are recorded. If not, all finished work is `State.OK`.
        is_unsure: Which items ended without a recorded outcome, if any did. They are `State.OK`,
            so that their latency counts, but may have failed, which gives bounds.
        shows_unfinished: Whether unfinished work has rows. A log lists only what has ended.
        earlier: In a period of a longer run, the work that was under way at its start. That work
            counts only where it ends, as in throughput.
        lacks_earlier: Whether there may be such work, but it is unknown.
        run_goes_on: Whether the run lasts beyond the horizon, whose end is then not part of it.
    """

    start: Numbers
    elapsed: Numbers
    state: Numbers
    group: Numbers
    groups: tuple[str, ...] = ()
    final: Numbers | None = None
    outcomes: pl.Series | None = None
    has_outcomes: bool = True
    is_unsure: Numbers | None = None
    shows_unfinished: bool = True
    earlier: Items | None = None
    lacks_earlier: bool = False
    run_goes_on: bool = False

    @classmethod
    def finished(
        cls, start: Numbers, duration: Numbers, is_failed: Numbers, is_unsure: Numbers | None = None
    ) -> Items:
        """Return finished work, given in any order. Pass NaN for an unknown duration."""
        is_timed = np.isfinite(duration)
        state = np.full(len(start), State.OK, np.uint8)
        state[is_failed] = State.FAILED
        elapsed, group = np.where(is_timed, duration, 0.0), np.zeros_like(state)
        final = None if is_timed.all() else np.where(is_timed, duration, np.nan)
        items = cls(start, elapsed, state, group, final=final, is_unsure=is_unsure)
        return items[start.argsort(kind="stable")]

    @classmethod
    def of_rows(cls, rows: pl.DataFrame, is_unsure: Numbers | None = None) -> Items:
        """Return finished calls or other work, given their end `time`, `duration` and `outcome`."""
        duration = rows["duration"].cast(float).to_numpy()
        start = rows["time"].to_numpy() - np.nan_to_num(duration, posinf=0)
        is_failed = (rows["outcome"].cast(str) != "ok").fill_null(value=False).to_numpy()
        return cls.finished(start.round(DECIMALS), duration, is_failed, is_unsure)

    def __getstate__(self) -> dict[str, Any]:
        """Leave the cached properties out of pickles."""
        return {each.name: getattr(self, each.name) for each in fields(self)}

    def __len__(self) -> int:
        return len(self.start)

    def __getitem__(self, chosen: Numbers | slice) -> Items:
        if isinstance(chosen, np.ndarray) and chosen.dtype == bool:
            chosen = np.flatnonzero(chosen)  # an irregular mask is much slower for each column
        return Items(
            self.start[chosen],
            self.elapsed[chosen],
            self.state[chosen],
            self.group[chosen],
            self.groups,
            None if self.final is None else self.final[chosen],
            has_outcomes=self.has_outcomes,
            is_unsure=None if self.is_unsure is None else self.is_unsure[chosen],
            shows_unfinished=self.shows_unfinished,
            lacks_earlier=self.lacks_earlier or self.earlier is not None,
            run_goes_on=self.run_goes_on,
        )

    def is_in(self, *states: State) -> Numbers:
        """Return whether each item is in one of some states."""
        found: Numbers = self.state == states[0].value
        for state in states[1:]:
            found |= self.state == state.value
        return found

    def with_state(self, chosen: Numbers, state: State) -> Items:
        """Return a copy in which the items of a mask have another state."""
        return replace(self, state=np.where(chosen, np.uint8(state), self.state))

    @property
    def end(self) -> Numbers:
        """The time at which each item finished, or else the end of the run."""
        return np.asarray(self.start + self.elapsed)

    @property
    def duration(self) -> Numbers:
        """The `final` duration of each item."""
        return self.elapsed if self.final is None else self.final

    @cached_property
    def is_ok(self) -> Numbers:
        """Whether each item succeeded during the run."""
        return np.asarray(self.state == State.OK.value)

    @cached_property
    def is_failed(self) -> Numbers:
        """Whether each item failed during the run."""
        return np.asarray(self.state == State.FAILED.value)

    @cached_property
    def is_open(self) -> Numbers:
        """Whether each item was unfinished at the end of the run."""
        return np.asarray(self.state >= State.LATE_OK.value)

    @cached_property
    def is_lost(self) -> Numbers:
        """Whether each item is `LOST`."""
        return self.is_in(*LOST)

    @property
    def is_cut_off(self) -> Numbers:
        """Whether each item was unfinished at the end, without being lost."""
        return np.asarray(self.is_open & ~self.is_lost)

    @cached_property
    def has_latency(self) -> Numbers:
        """Whether each item counts towards latency: it succeeded and has a known duration."""
        succeeded = self.is_in(State.OK, State.LATE_OK)
        return succeeded if self.final is None else succeeded & ~np.isnan(self.final)

    @property
    def latencies(self) -> Numbers:
        """The durations of the items selected by `has_latency`."""
        return np.asarray(self.duration[self.has_latency])

    @cached_property
    def sorted_ends(self) -> Numbers:
        """The end times of finished items, in ascending order."""
        return np.sort(self.end[~self.is_open])

    @cached_property
    def sorted_failures(self) -> Numbers:
        """The end times of those that failed, in ascending order."""
        return np.sort(self.end[self.is_failed])

    @cached_property
    def failures(self) -> int:
        """The number of items that failed during the run."""
        return int(np.count_nonzero(self.is_failed))

    @cached_property
    def successes(self) -> int:
        """The number of items that succeeded during the run."""
        return int(np.count_nonzero(self.is_ok))

    @property
    def judged(self) -> int:
        """The number of items that finished or are lost."""
        return int(np.count_nonzero(~self.is_cut_off))

    @cached_property
    def longest_wait(self) -> float:
        """The largest duration or age, or 0 without any item."""
        return float(self.elapsed.max(initial=0))

    @cached_property
    def longest_success(self) -> float:
        """The largest duration of a success, or 0 without any."""
        return float(self.elapsed[self.is_ok].max(initial=0))

    @cached_property
    def longest_pause(self) -> float:
        """The longest time between two starts."""
        return float(np.diff(self.start).max(initial=0))

    @cached_property
    def by_group(self) -> dict[str, Items]:
        """The items of each client, queue or protocol."""
        if len(self.groups) == 1:
            return {self.groups[0]: self._as_group(self.groups[0], self[:])}
        in_order = self[np.argsort(self.group, kind="stable")]
        bounds = in_order.group.searchsorted(np.arange(len(self.groups) + 1)).tolist()
        parts = (in_order[first:last] for first, last in pairwise(bounds))
        return dict(zip(self.groups, map(self._as_group, self.groups, parts), strict=True))

    def of_group(self, name: str) -> Items:
        """Return the items of one client, queue or protocol."""
        return self.by_group[name] if name in self.by_group else self._as_group(name, self[:0])

    def _as_group(self, name: str, part: Items) -> Items:
        """Give a group its own `earlier` work, which no other selection can be given."""
        if self.earlier is None:
            return part
        return replace(part, earlier=self.earlier.of_group(name), lacks_earlier=False)

    def begun_in(self, start: float, end: float) -> Items:
        """Return the items that started in a period, regardless of when they ended."""
        return self[slice(*self.start.searchsorted([start, end]))]

    def around(self, start: float, end: float) -> Items:
        """Return a slice with all items in flight during a period, and a few that ended earlier."""
        return self[self._latest_ends.searchsorted(start) : self.start.searchsorted(end)]

    def between(self, start: float, end: float) -> Items:
        """Return the items in flight during a period, in their state just before its end.

        Those that outlast the run keep their outcome, but have no latency.
        """
        near = self.around(start - ROUNDING, end)
        seen = near[near.end >= start - ROUNDING]
        seen = seen.with_state(~seen.is_open & (seen.end >= end - ROUNDING), State.IN_FLIGHT)
        elapsed = np.minimum(seen.elapsed, end - seen.start)
        is_late = seen.is_in(State.LATE_OK)
        final = np.where(is_late, np.nan, elapsed) if is_late.any() else None
        return replace(seen, elapsed=elapsed, final=final)

    @cached_property
    def _latest_ends(self) -> Numbers:
        """The latest end up to each item. Unlike the ends, these are sorted for bisection."""
        return np.maximum.accumulate(self.end)

    def common_ending(self, other: Items) -> int:
        """Return the number of trailing items that are identical in `other`."""
        count = min(len(self), len(other))
        own, others = self[len(self) - count :], other[len(other) - count :]
        differs = (
            (np.abs(own.start - others.start) > ROUNDING)
            | (np.abs(own.elapsed - others.elapsed) > ROUNDING)
            | (own.is_failed != others.is_failed)
        )
        return int(np.argmax(differs[::-1])) if differs.any() else count

    def equals(self, other: Items) -> bool:
        """Return whether `other` contains exactly the same items."""
        return len(self) == len(other) == self.common_ending(other)

"""All finished and in-flight work in a run, stored as the arrays that metrics are computed from."""

from __future__ import annotations

from dataclasses import dataclass, fields, replace
from functools import cached_property
from itertools import pairwise
from typing import Any, Final, NamedTuple
from weakref import WeakKeyDictionary

import numpy as np
import polars as pl

from foundation_lab.recording.recording import Recording
from foundation_lab.recording.storage.row_numbers import NO_ROW, codes_of, or_null
from foundation_lab.recording.work.kinds import (
    AGENT_MESSAGES,
    KINDS,
    SESSIONS,
    Kind,
    Work,
    kinds_of_whole_run,
    work_named,
    work_of,
)
from foundation_lab.recording.work.rows import ROUNDING as ROUNDING  # noqa: PLC0414

DECIMALS: Final = 9
"""Times are rounded to nanoseconds, because a start computed from an end time is inexact."""


@dataclass(frozen=True)
class Pieces:
    """Work items sorted by start time, as parallel arrays with one entry per item.

    Attributes:
        start: The start time.
        wait: The duration, or the age if the item is still in flight.
        is_failed: Whether the item finished unsuccessfully.
        is_open: Whether it is still in flight.
        is_overdue: Whether it is stuck; see `Work.overdue`.
        group: The index of its client, queue or protocol in `groups`.
        groups: The group names.
        outcomes: The outcome, such as ``timeout``. Indexing drops it, as no comparison needs it.
        is_timed: Whether the duration is known, since logs may omit it. ``None`` if all are known.
        late: The final duration of items in `Work.late`, NaN for others. ``None`` if there are
            none.
        is_too_long: Whether it succeeded in the drain phase without a duration that counts, as
            `Work.too_long` does. ``None`` if no item did.
    """

    start: np.ndarray
    wait: np.ndarray
    is_failed: np.ndarray
    is_open: np.ndarray
    is_overdue: np.ndarray
    group: np.ndarray
    groups: tuple[str, ...] = ()
    outcomes: pl.Series | None = None
    is_timed: np.ndarray | None = None
    late: np.ndarray | None = None
    is_too_long: np.ndarray | None = None

    def __getstate__(self) -> dict[str, Any]:
        """Leave the cached properties out of pickles."""
        return {each.name: getattr(self, each.name) for each in fields(self)}

    def __len__(self) -> int:
        return len(self.start)

    def __getitem__(self, chosen: np.ndarray | slice) -> Pieces:
        if isinstance(chosen, np.ndarray) and chosen.dtype == bool:
            chosen = np.flatnonzero(chosen)  # an irregular mask is much slower for each column
        return Pieces(
            self.start[chosen],
            self.wait[chosen],
            self.is_failed[chosen],
            self.is_open[chosen],
            self.is_overdue[chosen],
            self.group[chosen],
            self.groups,
            is_timed=None if self.is_timed is None else self.is_timed[chosen],
            late=None if self.late is None else self.late[chosen],
            is_too_long=None if self.is_too_long is None else self.is_too_long[chosen],
        )

    @property
    def end(self) -> np.ndarray:
        """The time at which each item finished, or was last seen in flight."""
        ends: np.ndarray = self.start + self.wait
        return ends

    @property
    def is_ok(self) -> np.ndarray:
        """Whether each item succeeded."""
        succeeded: np.ndarray = ~(self.is_failed | self.is_open)
        return succeeded

    @property
    def succeeds_later(self) -> np.ndarray:
        """Whether each item was unusually old at the end, and succeeded in the drain phase."""
        is_late = np.zeros(len(self), bool) if self.late is None else ~np.isnan(self.late)
        return is_late if self.is_too_long is None else is_late | self.is_too_long

    @property
    def is_cut_off(self) -> np.ndarray:
        """Whether each item was still in flight at the end, without being stuck."""
        return np.asarray(self.is_open & ~self.is_overdue)

    @property
    def has_latency(self) -> np.ndarray:
        """Whether each item counts towards latency: it succeeded and has a known duration."""
        in_the_run = self.is_ok if self.is_timed is None else self.is_ok & self.is_timed
        return in_the_run if self.late is None else in_the_run | ~np.isnan(self.late)

    @property
    def latencies(self) -> np.ndarray:
        """The durations of the items selected by `has_latency`."""
        durations = self.wait if self.late is None else np.fmax(self.wait, self.late)
        return np.asarray(durations[self.has_latency])

    @cached_property
    def sorted_ends(self) -> np.ndarray:
        """The end times of finished items, in ascending order."""
        return np.sort(self.end[~self.is_open])

    @cached_property
    def failures(self) -> int:
        """The number of failed items."""
        return int(np.count_nonzero(self.is_failed))

    @cached_property
    def successes(self) -> int:
        """The number of items that succeeded."""
        return int(np.count_nonzero(self.is_ok))

    @cached_property
    def longest_wait(self) -> float:
        """The largest duration or age, or 0 without any item."""
        return float(self.wait.max(initial=0))

    @cached_property
    def longest_success(self) -> float:
        """The largest duration of a success, or 0 without any."""
        return float(self.wait[self.is_ok].max(initial=0))

    @cached_property
    def longest_pause(self) -> float:
        """The longest time between two starts."""
        return float(np.diff(self.start).max(initial=0))

    @cached_property
    def by_group(self) -> dict[str, Pieces]:
        """The items of each client, queue or protocol."""
        if len(self.groups) == 1:
            return {self.groups[0]: self[:]}
        in_order = self[np.argsort(self.group, kind="stable")]
        bounds = in_order.group.searchsorted(np.arange(len(self.groups) + 1)).tolist()
        parts = (in_order[first:last] for first, last in pairwise(bounds))
        return dict(zip(self.groups, parts, strict=True))

    @property
    def judged(self) -> int:
        """The number of items that finished or are stuck."""
        return int(np.count_nonzero(~self.is_open | self.is_overdue))

    def of_group(self, name: str) -> Pieces:
        """Return the items of one client, queue or protocol."""
        return self.by_group[name] if name in self.by_group else self[:0]

    def begun_in(self, start: float, end: float) -> Pieces:
        """Return the items that started in a period, regardless of when they ended."""
        return self[slice(*self.start.searchsorted([start, end]))]

    def around(self, start: float, end: float) -> Pieces:
        """Return a slice with all items in flight during a period, and a few that ended earlier."""
        return self[self._latest_ends.searchsorted(start) : self.start.searchsorted(end)]

    def between(self, start: float, end: float) -> Pieces:
        """Return the items in flight during a period, in their state just before its end."""
        near = self.around(start - ROUNDING, end)
        seen = near[near.end >= start - ROUNDING]
        is_open = seen.is_open | (seen.end >= end - ROUNDING)
        wait = np.minimum(seen.wait, end - seen.start)
        is_failed = seen.is_failed & ~is_open
        # Like stuck work, the successes of the drain phase keep their outcome but no duration.
        later = None if seen.late is None and seen.is_too_long is None else seen.succeeds_later
        state = seen.start, wait, is_failed, is_open, seen.is_overdue, seen.group, seen.groups
        return Pieces(*state, is_too_long=later)

    @cached_property
    def _latest_ends(self) -> np.ndarray:
        """The latest end up to each item. Unlike the ends, these are sorted for bisection."""
        return np.maximum.accumulate(self.end)

    def common_ending(self, other: Pieces) -> int:
        """Return the number of trailing items that are identical in `other`."""
        count = min(len(self), len(other))
        own, others = self[len(self) - count :], other[len(other) - count :]
        differs = (
            (np.abs(own.start - others.start) > ROUNDING)
            | (np.abs(own.wait - others.wait) > ROUNDING)
            | (own.is_failed != others.is_failed)
        )
        return int(np.argmax(differs[::-1])) if differs.any() else count

    def equals(self, other: Pieces) -> bool:
        """Return whether `other` contains exactly the same items."""
        return len(self) == len(other) == self.common_ending(other)

    def ended_rows(self) -> pl.DataFrame:
        """Return the `time`, `duration` and `outcome` of the finished items, sorted by time."""
        ended = self[~self.is_open]
        rows = pl.DataFrame({"time": ended.end, "duration": ended.wait, "outcome": ended.is_ok})
        outcome = pl.when("outcome").then(pl.lit("ok")).otherwise(pl.lit("error"))
        return rows.with_columns(outcome=outcome).sort("time", maintain_order=True)


class Ledger(NamedTuple):
    """The work in a run: its kinds and their items, keyed by name, and the run's start and end."""

    kinds: dict[str, Kind]
    pieces: dict[str, Pieces]
    horizon: tuple[float, float]

    def cut_to(self, horizon: tuple[float, float]) -> Ledger:
        """Return the ledger as it stood at an earlier end of the run."""
        pieces = {name: work.between(*horizon) for name, work in self.pieces.items()}
        for name, seen in pieces.items():
            if (outcomes := self.pieces[name].outcomes) is not None:
                known = outcomes.head(len(seen)).set(pl.Series(seen.is_open), None)
                pieces[name] = replace(seen, outcomes=known)
        return self._replace(pieces=pieces, horizon=horizon)


_PIECES: Final[WeakKeyDictionary[Recording, dict[str, Pieces]]] = WeakKeyDictionary()


def ledger_of(run: Recording, only: str | None = None) -> Ledger:
    """Return every kind of work in a run, main kind first, or just the kind named by `only`.

    If the run has sessions, agent messages are omitted. They are only a means to an end, and a lost
    message does not matter as long as its session succeeds.
    """
    every = {work.kind.name: work for work in work_of(run)}
    if only is not None:
        every = {only: work_named(run, only)} if only in every or only in KINDS else {}
    elif SESSIONS.name in (kinds_of_whole_run(run) or every):
        every.pop(AGENT_MESSAGES.name, None)
    return Ledger(
        {name: work.kind for name, work in every.items()},
        {name: pieces_of(work) for name, work in every.items()},
        run.horizon,
    )


def pieces_of(work: Work) -> Pieces:
    """Return one kind of work as arrays, cached per recording."""
    known = _PIECES.setdefault(work.recording, {})
    if work.kind.name not in known:
        known[work.kind.name] = _as_arrays(work)
    return known[work.kind.name]


def _as_arrays(work: Work) -> Pieces:
    ended, unfinished = work.timings, _unfinished(work)
    durations, outcomes = ended["duration"].cast(pl.Float64), ended["outcome"].cast(pl.String)
    is_open = np.arange(len(ended) + len(unfinished)) >= len(ended)
    is_timed = np.ones(len(is_open), bool)
    if durations.has_nulls() or outcomes.has_nulls():
        is_timed[: len(ended)] = durations.is_not_null().to_numpy()
        durations, outcomes = durations.fill_null(0), outcomes.fill_null("error")

    def joined(of_ended: Any, of_open: Any) -> np.ndarray:
        parts = np.broadcast_to(of_ended, len(ended)), np.broadcast_to(of_open, len(unfinished))
        return np.concatenate(parts)

    opened = unfinished["start"].to_numpy()
    start = joined((ended["time"] - durations).to_numpy(), opened).round(DECIMALS)
    wait = joined(durations.to_numpy(), work.recording.horizon[1] - opened).round(DECIMALS)
    is_failed = joined((outcomes != "ok").to_numpy(), of_open=False)
    group, groups = _sorted_codes(
        pl.concat([rows["group"].cast(pl.String) for rows in (ended, unfinished)])
    )
    order = start.argsort(kind="stable")
    if (start[order[1:]] == start[order[:-1]]).any():  # only ties need the other keys
        order = np.lexsort((group, is_failed, wait, start))
    return Pieces(
        start[order],
        wait[order],
        is_failed[order],
        is_open[order],
        joined(of_ended=False, of_open=unfinished["is_overdue"].to_numpy())[order],
        group[order],
        groups,
        outcomes[or_null(np.where(is_open[order], NO_ROW, order))],
        is_timed[order],
        joined(np.nan, unfinished["late"].to_numpy())[order] if len(work.late) else None,
        joined(0, unfinished["too_long"].to_numpy())[order] > 0 if len(work.too_long) else None,
    )


def _unfinished(work: Work) -> pl.DataFrame:
    """Return the `group`, `start` and `is_overdue` of open work, and what its drain showed."""
    unfinished, overdue = (
        pl.DataFrame([work.groups_of(each), each["start"]])
        for each in (work.unfinished, work.overdue)
    )
    is_overdue = pl.Series(np.zeros(len(unfinished), bool))
    if len(overdue):
        is_overdue = unfinished.to_struct().is_in(overdue.to_struct().implode())
    unfinished = unfinished.hstack([is_overdue.alias("is_overdue")])
    if not (len(work.late) or len(work.too_long)):
        return unfinished
    tie = pl.int_range(pl.len()).over("group", "start")
    later = pl.concat([work.late, work.too_long]).select(
        "group", "start", tie=tie, late="duration", too_long=pl.col("duration").is_null()
    )
    # Items that started together are interchangeable, so any that is not stuck can be late.
    unfinished = unfinished.sort("is_overdue", maintain_order=True).with_columns(tie=tie)
    joined = unfinished.join(later, ["group", "start", "tie"], "left", maintain_order="left")
    return joined.with_columns(pl.col("too_long").fill_null(value=False))


def _sorted_codes(names: pl.Series) -> tuple[np.ndarray, tuple[str, ...]]:
    """Return each name's index among the sorted distinct names, and those names."""
    codes, (*distinct, _) = codes_of(names)
    groups, ranks = np.unique(np.array(distinct, object), return_inverse=True)
    return ranks.astype(np.min_scalar_type(len(groups)))[codes], tuple(groups)

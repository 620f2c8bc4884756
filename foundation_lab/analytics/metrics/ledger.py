"""All finished and in-flight work in a run, stored as the arrays that metrics are computed from."""

from __future__ import annotations

from dataclasses import dataclass
from functools import cached_property
from typing import Final, NamedTuple
from weakref import WeakKeyDictionary

import numpy as np
import polars as pl

from foundation_lab.recording.recording import Recording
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

_DECIMALS: Final = 9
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

    def __len__(self) -> int:
        return len(self.start)

    def __getitem__(self, chosen: np.ndarray | slice) -> Pieces:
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

    @property
    def judged(self) -> int:
        """The number of finished or stuck items. The rest were cut off by the end of the run."""
        return int(np.sum(~self.is_open | self.is_overdue))

    def of_group(self, name: str) -> Pieces:
        """Return the items of one client, queue or protocol."""
        return self[self.group == self.groups.index(name)] if name in self.groups else self[:0]

    def begun_in(self, start: float, end: float) -> Pieces:
        """Return the items that started in a period, regardless of when they ended."""
        return self[slice(*self.start.searchsorted([start, end]))]

    def between(self, start: float, end: float) -> Pieces:
        """Return the items in flight during a period, in their state just before its end."""
        seen = self[(self.start < end) & (self.end >= start - ROUNDING)]
        is_open = seen.is_open | (seen.end >= end - ROUNDING)
        wait = np.minimum(seen.wait, end - seen.start)
        is_failed = seen.is_failed & ~is_open
        return Pieces(
            seen.start, wait, is_failed, is_open, seen.is_overdue, seen.group, seen.groups
        )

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
    duration = pl.col("duration").fill_null(0)
    ended = work.timings.select(
        "group",
        start=pl.col("time") - duration,
        wait=duration,
        is_failed=pl.col("outcome").ne_missing("ok"),
        is_open=False,
        is_overdue=False,
        outcome=pl.col("outcome").cast(pl.String).fill_null("error"),
        is_timed=pl.col("duration").is_not_null(),
    )
    unfinished, overdue = (
        pl.DataFrame([work.groups_of(each), each["start"]])
        for each in (work.unfinished, work.overdue)
    )
    unfinished = unfinished.with_columns(
        wait=work.recording.horizon[1] - pl.col("start"),
        is_failed=False,
        is_open=True,
        is_overdue=pl.struct(pl.all()).is_in(overdue.to_struct().implode()),
        outcome=None,
        is_timed=True,
    )
    if len(work.late):
        keys = ["group", "start", "tie"]
        tie = pl.int_range(pl.len()).over("group", "start")
        late = work.late.select("group", "start", tie=tie, late="duration")
        # Items that started together are interchangeable, so any that is not stuck can be late.
        unfinished = unfinished.sort("is_overdue", maintain_order=True).with_columns(tie=tie)
        unfinished = unfinished.join(late, keys, "left", maintain_order="left").drop("tie")
    rows = (
        pl.concat([ended, unfinished], how="diagonal_relaxed")
        .with_columns(pl.col("start", "wait").round(_DECIMALS), pl.col("group").cast(pl.String))
        .sort("start", "wait", "is_failed", "group")
    )
    groups = tuple(rows["group"].unique().sort())
    rows = rows.with_columns(pl.col("group").cast(pl.Enum(groups)).to_physical())
    arrays = {column.name: column.to_numpy() for column in rows if column.name != "outcome"}
    return Pieces(**arrays, groups=groups, outcomes=rows["outcome"])

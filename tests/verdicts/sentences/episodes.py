"""The faults that a sentence names, and the periods that its figures may be about."""

from __future__ import annotations

import math
import re
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, NamedTuple

import numpy as np

from tests.verdicts.sentences.figures import UntrueError, require
from tests.verdicts.sentences.reader import NAME, TYPES, items, list_of
from tests.verdicts.sentences.tally import EXACT, Tally

if TYPE_CHECKING:
    from collections.abc import Callable

    from tests.verdicts.oracle import Events, Fault
    from tests.verdicts.sentences.reader import Work

KINDS = {
    "added latency of": "latency",
    "connection resets of": "connection_reset",
    "crash of": "crash",
    "errors of": "error_rate",
    "hang of": "hang",
    "lost requests to": "lost_request",
    "lost responses of": "lost_response",
    "outage of": "outage",
    "partition of": "partition",
    "pause of": "pause",
    "slowdown of": "slow_down",
}

_AND = ", | and "
_NAMED = "the {kind} {targets}"
_TIMED = (
    "{named} <from {start:time} to {end:time}|from {since:time} on|at {moment:time}"
    "|({times:count} times from {first:time} to {last:time})"
    "|(the first at {earliest:time})|(between {opening:time} and {closing:time})>"
)
TYPES["kind"] = "|".join(KINDS)
TYPES["targets"] = rf"{NAME}(?:(?:{_AND})(?!the ){NAME})*"
TYPES["named"] = list_of(_NAMED, _AND)
TYPES["faults"] = list_of(_TIMED, _AND)


class Period(NamedTuple):
    """The work from the first fault to any end from `earliest` to `latest`, and its reference."""

    earliest: float
    latest: float
    now: Tally
    usual: Tally


@dataclass
class Episode:
    """Some faults, and what the text has said of them so far.

    A sentence gives its figures before the time of recovery, with which their period ends. So each
    clause keeps only the periods that fit it, and one period must fit all clauses on a stream.

    Attributes:
        cutoff: When the next episode begins.
        recoveries: The times of recovery that were stated.
        ends_with_faults: Whether the faults were called harmless, so that nothing outlasts them.
        aftermath: For some work, the starts of the pieces that were said to follow right after.
    """

    run: Events
    usual: Events | None
    faults: list[Fault]
    cutoff: float
    recoveries: list = field(default_factory=list)
    ends_with_faults: bool = False
    aftermath: dict[Work, np.ndarray] = field(default_factory=dict)
    _periods: dict[Work, list[Period]] = field(default_factory=dict)

    @property
    def start(self) -> float:
        return min(fault.start for fault in self.faults)

    @property
    def last_change(self) -> float:
        return max(fault.start if fault.end is None else fault.end for fault in self.faults)

    @property
    def is_open(self) -> bool:
        return any(fault.end is None for fault in self.faults)

    @property
    def until(self) -> float:
        return min(self.cutoff, self.run.until)

    def tallies(self, work: Work) -> tuple[Tally, Tally]:
        """Return the work from the first fault to the next episode, and that of the repeat."""
        now, usual = (Tally.of(run, *work) for run in (self.run, self.usual))
        return now.under_way(self.start, self.cutoff), usual.under_way(self.start, self.cutoff)

    def periods(self, work: Work) -> list[Period]:
        """Return the periods that fit all that was said of some work."""
        if work not in self._periods:
            self._periods[work] = self._all_periods(work) if self.usual else [self._observed(work)]
        return self._periods[work]

    def work_right_after(self, work: Work) -> Tally:
        """Return the work after each fault, for as long as it failed more as in it than before."""
        every, (*_, now, usual) = Tally.of(self.run, *work), self._observed(work)
        shares = [tally.count("failed") / max(len(tally), 1) for tally in (now, usual)]
        chosen = np.zeros(len(every), bool)
        for end in {fault.end for fault in self.faults} - {None}:
            if any(fault.start <= end < (fault.end or math.inf) for fault in self.faults):
                continue
            starts = [fault.start for fault in self.run.faults if fault.start > end]
            is_calm = (every["start"] >= end - EXACT) & (every["end"] < min([*starts, self.until]))
            later = np.sort(every.rows[is_calm & ~every["open"]], order=["end", "start"])
            if count := np.argmax(np.append(0, np.cumsum(later["failed"] - sum(shares) / 2))):
                chosen |= is_calm & (every["end"] <= later["end"][count - 1])
        return every.where(chosen)

    def keep(self, work: Work, check: Callable[[Period], None]) -> None:
        """Keep the periods that pass a check, of which there must be one."""
        fitting, errors = [], []
        for period in self.periods(work):
            try:
                check(period)
                fitting.append(period)
            except UntrueError as error:
                errors.append(f"{error} (until {period.latest:.1f} s)")
        require(fitting, f"no period fits; for example, {errors[:1] + errors[1:][-1:]}")
        self._periods[work] = fitting

    def keep_ending(self, work: Work, earliest: float, latest: float) -> None:
        """Keep the periods that end within some bounds."""

        def check(period: Period) -> None:
            overlaps = period.earliest <= latest and earliest <= period.latest
            require(overlaps, f"the figures are not those up to {latest:.1f} s")

        self.keep(work, check)

    def _all_periods(self, work: Work) -> list[Period]:
        now, usual = self.tallies(work)
        starts = np.union1d(now["start"], usual["start"])
        ends = [*starts[starts >= self.last_change - EXACT], math.inf]
        return [
            Period(earliest, end, now.begun(0, end), usual.begun(0, end))
            for earliest, end in zip([self.last_change, *ends], ends, strict=False)
        ]

    def _observed(self, work: Work) -> Period:
        """Return the work that met the faults, and the work before the run's first fault."""
        every = Tally.of(self.run, *work)
        usual = every.where(every["end"] < self.run.faults[0].start)
        spans = [(fault.start, fault.end or self.run.until) for fault in self.faults]
        if all(start == end for start, end in spans):
            spans = [(self.start, self.until)]
        overlaps = [(every["end"] >= start) & (every["start"] < end) for start, end in spans]
        hung_before = every["open"] & (every["start"] < self.start - usual["wait"].max(initial=0))
        return Period(0, math.inf, every.where(np.any(overlaps, axis=0) & ~hung_before), usual)


def names_in(text: str) -> set[tuple[str, str]]:
    """Return the kind and the target of each fault in a phrase without times."""
    return {
        (KINDS[named["kind"]], target)
        for named in items(_NAMED, text)
        for target in re.split(_AND, named["targets"])
    }


def faults_named(text: str, run: Events) -> list[Fault]:
    """Return the faults that a phrase names, after a check of its times."""
    found = []
    for timed in items(_TIMED, text):
        names = names_in(timed.pop("named"))
        alike = [fault for fault in run.faults if (fault.kind, fault.target) in names]
        own = _within_times(alike, run.until, **timed)
        require({(f.kind, f.target) for f in own} == names, f"not all of {names} were on then")
        found += own
    return found


def _within_times(faults, until, *, start, end, since, moment, times, first, last, **of_many):
    earliest = of_many["earliest"] or of_many["opening"]
    begin = start or since or moment or first or earliest
    finish = end or moment or last or of_many["closing"]
    own = [fault for fault in faults if fault.start >= begin.low]
    own = [fault for fault in own if not finish or (fault.end or until) <= finish.high]
    require(own, f"no such fault began at {begin}")
    begin.equals(own[0].start)
    if finish:
        finish.equals(max(fault.end or until for fault in own))
    if not (times or earliest):
        is_open = any(fault.end is None for fault in own)
        require(is_open == bool(since), f"the fault {'never ' * is_open}ended")
    if not earliest:
        pauses = [
            fault
            for fault in own
            if all((other.end or until) < fault.start for other in own if other.start < fault.start)
        ]
        count = len({fault.start for fault in pauses})
        require(count == (times.value if times else 1), f"the fault was on {count} times")
    return own

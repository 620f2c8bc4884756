"""Decides which in-flight work needs draining, and interprets the results of the drain phase.

`simulation.ending.drain` continues the simulation after the run. A `Follower` is notified of each
work item that ends during that time, and produces a `LaterWork` verdict that replaces the heuristic
in `overdue`. It uses only totals, so a run gets the same verdict whether it keeps events or
aggregates.

Take a run of 60 s in which 56 requests finish in 0.5 s each, and four are in flight at the end:

    start   age     in the drain phase       fate
    10 s    50 s    never ends               stuck
    20 s    40 s    succeeds at 220 s        too long
    30 s    30 s    succeeds at 80 s         late
    59.8 s  0.2 s   succeeds at 60.3 s       cut off

From their ages alone, the heuristic's *guess* is that three are stuck. That makes their client a
*suspect*, a group that is worth draining. The drain phase then shows that only one was lost.

The *fate* of an item that was in flight at the end of the run is one of the following:

- *Cut off*: it ends, and was not unusually old. It is not counted.
- *Late*: it was unusually old, but succeeds. Its duration is counted.
- *Too long*: it needs more than the length of the run to succeed, so the run cannot judge it.
- *Stuck* (``overdue`` in the code): it never ends, starves in a queue, waits for a fault to clear,
  or was unusually old and fails.

The drain phase never overrules the run itself. A group that stalled during the run stays stalled,
even if it recovers later. Also, some models simply end with their run, such as one that follows a
timetable, so work that never ends counts as lost only if there is further evidence. A queue whose
consumers were scaled to zero has not stalled if they then start and do its work.

A group has *stalled*, or is at a *standstill*, if none of its work has ended for unusually long. It
is *overtaken* if work that started after the run succeeds while the model is still unchanged. That
shows that the system is serving requests, and has passed over the older ones.
"""

from __future__ import annotations

import math
from collections import Counter
from enum import Enum, auto
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np
from msgspec.structs import replace

from foundation_lab._upward import fault_kinds
from foundation_lab.instants import reached
from foundation_lab.recording.aggregates.aggregates import Aggregates
from foundation_lab.recording.aggregates.tally import OTHER
from foundation_lab.recording.schema import Estimate, LaterWork
from foundation_lab.recording.work import from_aggregates, item_times, kinds, overdue
from foundation_lab.telemetry.events import fault
from foundation_lab.telemetry.pattern import StoredName

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.recording.recording import Recording
    from foundation_lab.recording.work.overdue import Counted, OpenWork

_USUAL_AGE: Final = 3
"""The mean age of healthy in-flight work, in median durations, with a safety margin.

The true value is 1.4 for exponential durations and 2.2 for lognormal ones with a sigma of 1. Of the
339 losses in the trial described in `overdue`, doubling it left 7 more undrained, while halving it
found 9 more at the cost of 22 more drains.
"""

_ONE_SLOW_PIECE: Final = 10
"""The extra age allowed for one slow item, in median durations.

One in a thousand exponential durations is this long. An unnecessary drain is short, because it
stops as soon as the in-flight work has ended. Without this allowance, the number of drains among
534 healthy groups rose from 79 to 107, and 11 more losses were found.
"""

_NEGLIGIBLE_AGE: Final = 0.01
"""A total in-flight age below this fraction of the run does not in itself trigger a drain.

Without it, most runs whose median duration is that of a cache hit would be drained: 24 of 40 were,
compared with 6. It cost no verdicts, but doubling it cost one.
"""


class Suspect(NamedTuple):
    """A group of work whose in-flight items may be stuck.

    Attributes:
        trail: The events that start and end this kind of work.
        group: The client or queue, or an empty string if the kind is tracked as a whole.
        totals: The group's totals at the end of the run.
        guess: The heuristic verdict, without draining.
        at_risk_until: The last time at which an injected fault could block work permanently.
        is_cold: Whether it is a queue that has ended no work since its consumers were at zero.
    """

    trail: from_aggregates.Trail
    group: str
    totals: Counted
    guess: OpenWork
    at_risk_until: float = -math.inf
    is_cold: bool = False

    def estimate(self, reason: str | None = None) -> Estimate:
        """Return the heuristic verdict as an estimate. `reason` is why it was not drained."""
        return Estimate(self.trail.kind, self.group, self.totals.open, self.guess.overdue, reason)


def suspects_in(run: Recording | Aggregates) -> list[Suspect]:
    """Return the groups with unusually old work, according to the heuristic or their totals."""
    had_fault = fault.Injected.event_name in run.counts
    length = run.facts.until - run.facts.since
    groups = _of_aggregates(run) if isinstance(run, Aggregates) else _of_recording(run)
    suspects = [
        group
        for group in groups
        if group.guess.overdue
        or group.guess.doubtful
        or _is_old_in_total(group.totals, length)
        or (had_fault and _is_old_on_average(group.totals, length))
    ]
    at_risk_until = _at_risk_until(run) if suspects and had_fault else -math.inf
    return [
        suspect._replace(at_risk_until=at_risk_until, is_cold=_is_cold(suspect, run))
        for suspect in suspects
    ]


class Cause(Enum):
    """What a work item needed in order to end."""

    TIME = auto()
    """More time, up to the length of the run."""
    LONG_TIME = auto()
    """More time than the length of the run."""
    ITS_TURN = auto()
    """Its turn: after that time, it was still waiting in a FIFO queue."""
    END_OF_ARRIVALS = auto()
    """The end of arrivals: it was still waiting in a queue where newer work can overtake."""
    END_OF_FAULT = auto()
    """The end of a fault that had been active for most of the item's age."""


class Follower:
    """Tracks the in-flight work of a suspect group during the drain phase.

    Args:
        suspect: The group to track.
        horizon: The start and end of the run.
        has_fault: Whether a fault is active at the end of the run.

    Attributes:
        has_moved: Whether any of the group's work has succeeded since then, with the model
            unchanged.
        is_overtaken: Whether that includes work that started after the run.
    """

    def __init__(self, suspect: Suspect, horizon: tuple[float, float], *, has_fault: bool) -> None:
        self.suspect = suspect
        self._has_fault = has_fault
        self.has_moved = self.is_overtaken = False
        self._horizon = horizon
        self._ends: list[_End] = []

    @property
    def still_open(self) -> int:
        """The number of items that were in flight at the end of the run and still are."""
        return max(self.suspect.totals.open - len(self._ends), 0)

    def was_open(self, start: float) -> bool:
        """Return whether an item that ends after the run had started during it."""
        return reached(start, now=self.suspect.totals.last_start)

    def note_end(self, start: float, duration: float, cause: Cause, *, is_ok: bool) -> None:
        """Record the end of an item that was in flight."""
        self._ends.append(_End(start, duration, cause, is_ok))

    def verdict(self, now: float) -> LaterWork | None:
        """Return the verdict of the drain phase, or ``None`` if the run's verdict stands."""
        totals, guess = self.suspect.totals, self.suspect.guess
        was_starting = self.suspect.is_cold and any(end.is_ok for end in self._ends)
        may_have_stalled = totals.finished > 0 and not was_starting
        if may_have_stalled and guess.standstill is not None:
            return None
        silent_since = overdue.silent_since(totals, self._horizon)
        if may_have_stalled and guess.overdue and silent_since is not None:
            # This is also a stall, but with too little traffic for the heuristic to detect it.
            return LaterWork(self.suspect.trail.kind, self.suspect.group, totals.open, silent_since)
        if self._may_have_ended_with_run() or (self.still_open and self._is_slow_queue(now)):
            return None
        # Only the items that ended have known starts; the rest are a count, `still_open`. The
        # example's ages are [40, 30, 0.2] s, oldest first. Against durations of 0.5 s, the first
        # two are unusually old, so `old` is 2.
        ends = sorted(self._ends, key=lambda end: end.start)
        ages = self._horizon[1] - np.array([end.start for end in ends])
        old = overdue.count_unusually_old(ages, totals, self._horizon)
        causes = {end.cause for end in ends}
        fates: dict[_Fate, list[_End]] = {fate: [] for fate in _Fate}
        for rank, end in enumerate(ends):
            fate = self._fate(end, is_old=rank < old, is_any_old=old > 0, causes=causes)
            fates[fate].append(end)
        lost = self.still_open + len(fates[_Fate.OVERDUE])
        standstill = silent_since if guess.standstill is None else guess.standstill
        return LaterWork(
            self.suspect.trail.kind,
            self.suspect.group,
            overdue=lost,
            standstill=standstill if lost and not self.has_moved else None,
            late=tuple((end.start, end.duration) for end in fates[_Fate.LATE]),
            too_long=tuple(end.start for end in fates[_Fate.TOO_LONG]),
            # The stuck items have no starts here, so they are identified by listing all others.
            cut_off=tuple(end.start for end in fates[_Fate.CUT_OFF]) if lost else (),
        )

    def estimate(self, verdict: LaterWork | None) -> Estimate | None:
        """Return an estimate if the run's verdict stands but was not confirmed."""
        if verdict is not None and verdict.standstill is None:
            return None
        # An item that succeeded in the drain phase confirms no failure. Had the example's guess of
        # three stood, only one of them would be confirmed, and the error rate would be marked as an
        # estimate.
        failed = (verdict or self.suspect.guess).overdue
        confirmed = self.suspect.totals.open - sum(end.is_ok for end in self._ends)
        return replace(self.suspect.estimate(), overdue=failed) if failed > confirmed else None

    def _fate(self, end: _End, *, is_old: bool, is_any_old: bool, causes: set[Cause]) -> _Fate:
        if end.cause is Cause.END_OF_FAULT:
            # Recurring stalls are normal, even if the run happens to end during one.
            is_outage = is_any_old or self.suspect.guess.overdue > 0 or self.still_open > 0
            return _Fate.OVERDUE if is_outage else _Fate.CUT_OFF
        # The example's requests of 30 s and 59.8 s both end within another 60 s, and only their
        # ages set them apart. Any run interrupts some healthy work, so a young item is ignored even
        # if it then fails.
        if end.cause is Cause.TIME:
            return _Fate.CUT_OFF if not is_old else _Fate.LATE if end.is_ok else _Fate.OVERDUE
        # The last items in a queue are already in service when arrivals stop, so consider the
        # causes for the whole group.
        is_starved = Cause.END_OF_ARRIVALS in causes and self.is_overtaken
        has_queue = not causes.isdisjoint({Cause.ITS_TURN, Cause.END_OF_ARRIVALS})
        if has_queue and not (
            is_starved or is_old
        ):  # an overloaded queue that is as slow as before
            return _Fate.CUT_OFF
        # The remaining items outlasted a second run's length, like the request of 20 s. A success
        # among them counts as lost only if it starved until the load stopped, or queued during a
        # fault.
        is_stalled = has_queue and self._has_fault
        return _Fate.OVERDUE if is_starved or is_stalled or not end.is_ok else _Fate.TOO_LONG

    def _is_slow_queue(self, now: float) -> bool:
        """Return whether the work was still completing in order when the drain phase ended."""
        halfway = (self._horizon[1] + now) / 2
        is_ending = any(end.start + end.duration > halfway for end in self._ends)
        return is_ending and not self.is_overtaken

    def _may_have_ended_with_run(self) -> bool:
        """Return whether some work was never served, but there is no evidence that it was lost.

        Work counts as lost if a fault could have blocked it, or if it was already among the slowest
        in the run and was then overtaken by newer work.
        """
        totals, until = self.suspect.totals, self._horizon[1]
        served = [end for end in self._ends if end.is_ok or end.cause is not Cause.LONG_TIME]
        unserved = totals.open - len(served)
        if unserved <= 0:
            return False
        # Aggregates keep no single ages, but subtraction recovers their mean. The example's four
        # sum to 120.2 s, and the three that were served to 70.2 s, which leaves 50 s. No fault
        # explains that request, but it is older than any duration in the run and was overtaken, so
        # it counts as lost.
        mean_age = ((totals.total_age or 0) - sum(until - end.start for end in served)) / unserved
        first_start = until - 2 * mean_age  # assuming evenly spaced arrivals
        if reached(first_start, now=self.suspect.at_risk_until):
            return False
        return not (self.is_overtaken and overdue.is_among_slowest(mean_age, unserved, totals))


# -- Private ---------------------------------------------------------------------------------------


class _End(NamedTuple):
    start: float
    duration: float
    cause: Cause
    is_ok: bool


class _Fate(Enum):
    CUT_OFF = auto()
    LATE = auto()
    TOO_LONG = auto()
    OVERDUE = auto()


def _is_cold(suspect: Suspect, run: Recording | Aggregates) -> bool:
    return suspect.trail is from_aggregates.MESSAGES and any(
        reached(suspect.totals.last_end, now=each.at_zero_until)
        for each in run.facts.resources
        if each.name == suspect.group and each.at_zero_until is not None
    )


def _at_risk_until(run: Recording | Aggregates) -> float:
    """Return the last time at which an injected fault could block work permanently."""
    injected, cleared = (_faults(run, each.event_name) for each in (fault.Injected, fault.Cleared))
    active = Counter(kind for kind, _ in injected) - Counter(kind for kind, _ in cleared)
    if any(kind == "crash" or fault_kinds.class_of(kind).stops_calls for kind in active):
        return run.facts.until
    losses = (time for kind, time in cleared if fault_kinds.class_of(kind).loses_calls)
    return max(losses, default=-math.inf)


def _faults(run: Recording | Aggregates, event: str) -> list[tuple[str, float]]:
    """Return the kind and time of fault events; aggregates keep only each service's last time."""
    if isinstance(run, Aggregates):
        return [
            (kind, service.last)
            for service in run.groups(event)
            for kind in Counter(service.labels.get("kind", {})).elements()
        ]
    if (rows := run._in_memory) is None:
        return run.frame(StoredName(event)).select("kind", "time").rows()
    codes, times = (rows.numbers(event, column).tolist() for column in ("kind", "time"))
    return list(zip(map(rows.text, codes), times, strict=True))


def _is_old_in_total(work: Counted, length: float) -> bool:
    """Return whether the in-flight work is older in total than typical durations can explain.

    The median is used as the reference because an earlier outage does not affect it.
    """
    usual = 0.0 if work.quantile is None else work.quantile(0.5)
    # The example's four requests may be 0.5 * (10 + 3 * 4) = 11 s old in total, but are 120.2 s.
    explained = usual * (_ONE_SLOW_PIECE + _USUAL_AGE * work.open)
    return (work.total_age or 0) > max(explained, _NEGLIGIBLE_AGE * length)


def _is_old_on_average(work: Counted, length: float) -> bool:
    """Return whether the mean in-flight age exceeds a negligible fraction of the run.

    Typical durations are ignored here. A fault can make most work wait for a timeout, in which case
    they would explain any age and hide the few items that were lost.
    """
    return (work.total_age or 0) > _NEGLIGIBLE_AGE * length * work.open


def _of_aggregates(run: Aggregates) -> Iterator[Suspect]:
    for trail in from_aggregates.trails_with_open_work(run.counts):
        guesses = from_aggregates.open_work_of(run, trail)
        for group, totals in from_aggregates.totals_of(run, trail).items():
            if totals.open > 0 and group != OTHER:  # no event has that name for its client
                yield Suspect(trail, group, totals, guesses[group])


def _of_recording(run: Recording) -> Iterator[Suspect]:
    for trail in from_aggregates.trails_with_open_work(run.counts):
        if trail.group is not None:
            yield from _of_groups(trail, item_times.pieces_of(run, trail), run)
        elif trail.kind in kinds.KINDS or kinds.has_spans(run, trail.kind):
            work = item_times.pieces_of(run, trail)
            if work.open_in:
                guess = overdue.together(_guess(work, group, run) for group in work.open_in)
                yield Suspect(trail, "", _totals(work.starts, *work.ended, run.facts.until), guess)


def _of_groups(
    trail: from_aggregates.Trail, work: item_times.Pieces, run: Recording
) -> Iterator[Suspect]:
    until = run.facts.until
    for group, still_open in work.open_in.items():
        if work.due[still_open].max() > until:  # messages not due yet would seem to take very long
            continue
        totals = _totals(work.starts[still_open], *work.ended_of(group), until)
        yield Suspect(trail, group, totals, _guess(work, group, run))


def _guess(work: item_times.Pieces, group: str, run: Recording) -> OpenWork:
    """Return the verdict on the in-flight work of one group, without a drain phase."""
    due, ended = np.sort(work.due[work.open_in[group]]), work.ended_of(group)
    return overdue.judge(due, ended, run.horizon, of_kind=work.ended, groups=len(work.open_in))


def _totals(
    open_starts: np.ndarray, ends: np.ndarray, durations: np.ndarray, now: float
) -> Counted:
    """Return the totals that aggregates would have kept."""
    starts = np.concatenate([open_starts, ends - durations])
    ordered = np.sort(durations)

    def quantile(share: float) -> float:
        return float(ordered[round(share * (len(ordered) - 1))])

    return overdue.Counted(
        started=len(starts),
        finished=len(ends),
        first_start=float(starts.min()),
        last_start=float(starts.max()),
        last_end=float(ends.max(initial=0)),
        quantile=quantile if len(ordered) else None,
        total_age=float((now - open_starts).sum()),
    )

"""Watches one stream during the drain phase, and decides what became of its unfinished work.

Take a run of 60 s in which 56 requests finish in 0.5 s each, and four are in flight at the end:

    start    in the drain phase      state
    10 s     never ends              STUCK
    20 s     fails at 70 s           LATE_FAILED
    30 s     succeeds at 80 s        LATE_OK
    59.8 s   succeeds at 60.3 s      LATE_OK

An outcome that was observed is final. Only the work that has not ended after two more run lengths
needs a decision. It is stuck, with three exceptions. A backlog may still be draining. A backend may
still be serving all of it. And some models simply end with their run, such as one that follows a
timetable, which merely cuts their work off.

Only totals are used, so a run gets the same result whether it keeps events or aggregates.
"""

from __future__ import annotations

import math
from collections import defaultdict
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np

from foundation_lab.measures.backlog import SMALLEST_BACKLOG
from foundation_lab.recording.followed_work import Estimate, FollowedWork, packed
from foundation_lab.recording.work import overdue
from foundation_lab.recording.work.from_aggregates import MESSAGES
from foundation_lab.recording.work.sequels import Sequel, Sequels
from foundation_lab.units.instants import reached

if TYPE_CHECKING:
    from foundation_lab.recording.followed_work import StateName
    from foundation_lab.recording.work.suspects import Suspect
    from foundation_lab.telemetry.record import Record

_TAIL: Final = 0.01
"""The share of the work beyond p99, which is the least that the figures show."""

_LATELY: Final = 0.1
_FEWEST_LATELY: Final = 3
"""If newer work is served too, a backlog must end this many items in that share of a run.

Fewer may just be the last of a heavy tail, beside work that was lost.
"""


class _End(NamedTuple):
    start: float
    duration: float
    is_ok: bool
    correlation_id: str | None


class Follower:
    """Tracks the work that a suspect stream had in flight at the end of the run.

    Args:
        suspect: The stream.
        horizon: The start and end of the run.
        sequels: The messages that are published from then on.
    """

    def __init__(self, suspect: Suspect, horizon: tuple[float, float], sequels: Sequels) -> None:
        self.suspect = suspect
        self.in_service = 0  # the items still open in the end whose completion is scheduled
        self._horizon = horizon
        self._sequels = sequels
        self._ends: list[_End] = []
        self._is_overtaken = False  # work that started after the run has succeeded
        self._has_moved = False  # work has succeeded without waiting for a fault to clear
        self._was_held = False  # work has waited for that

    @property
    def still_open(self) -> int:
        """The number of items that were in flight at the end of the run and still are."""
        return max(self.suspect.totals.open - len(self._ends), 0)

    @property
    def is_done(self) -> bool:
        """Whether all those items have ended, and so have the messages that they published."""
        return not self.still_open and not self.has_pending_sequels

    @property
    def has_pending_sequels(self) -> bool:
        """Whether an item that has ended has published a message that has not."""
        sequels = (self._sequels.of(end.correlation_id) for end in self._ends)
        return any(each and each.is_pending for each in sequels)

    def note_end(self, end: Record, held_for: float) -> None:
        """Record the end of any item of the stream.

        `held_for` is the age, at the end of the run, of the oldest fault that held up work and has
        cleared since.
        """
        trail = self.suspect.trail
        duration, is_ok = float(end[trail.duration]), trail.is_success(end)
        start = end.time - duration
        # A fault that started late in an item's life does not explain its age.
        was_held = held_for > max((self._horizon[1] - start) / 2, 0)
        self._has_moved |= is_ok and not was_held
        if reached(start, now=self.suspect.totals.last_start):
            self._ends.append(_End(start, duration, is_ok, end.correlation_id))
            self._was_held |= was_held
        else:
            self._is_overtaken |= is_ok

    def forget_failures_at(self, time: float) -> None:
        """Reopen the items that failed when an exception aborted the drain phase.

        The exception fails the item that raised it. But the model need not be valid after its run,
        as when it reads a table with one row for each hour, so that says nothing about the item.
        """
        self._ends = [
            end
            for end in self._ends
            if end.is_ok or not reached(time, now=end.start + end.duration)
        ]

    def is_draining(self, now: float) -> bool:
        """Return whether some of the work is left, but is still being worked off."""
        since, until = self._horizon
        lately, fewest = until - since, 1
        if self._is_overtaken:
            lately, fewest = _LATELY * lately, _FEWEST_LATELY
        recent = [end for end in self._ends[-fewest:] if end.start + end.duration > now - lately]
        return self.still_open > 0 and len(recent) == fewest

    def result(self, now: float, *, is_any_draining: bool) -> FollowedWork:
        """Return what became of the work, given whether the backlog of any stream is draining."""
        if self.was_false_alarm():
            return FollowedWork(self.suspect.trail.kind, self.suspect.group)
        # A small stream may get no turn at all behind the backlog of a large one.
        may_be_queued = not self._is_overtaken and self.suspect.guess.standstill is None
        if self.is_draining(now) or (is_any_draining and may_be_queued):
            return self._with_rest("DRAINING", now)
        served = self._served()
        if self._is_lost(served):
            is_only_slow = self.in_service == self.still_open > 0
            return self._with_rest("DRAINING" if is_only_slow else "STUCK", now)
        self._ends = served
        return self._with_rest("IN_FLIGHT", now)

    def was_false_alarm(self) -> bool:
        """Return whether the work was as ordinary as that which any run cuts off.

        It is then not counted either, so that the counts of a healthy run do not depend on whether
        it happened to be followed.
        """
        totals, guess = self.suspect.totals, self.suspect.guess
        if totals.quantile is None or self.still_open or guess.overdue:
            return False
        is_little = totals.open < max(SMALLEST_BACKLOG, _TAIL * totals.started)
        durations = np.sort([end.duration for end in self._ends])[::-1]
        return bool(
            is_little
            and all(end.is_ok for end in self._ends)
            and np.count_nonzero(durations > totals.quantile(1 - _TAIL)) <= 1
            and not overdue.count_unusually_old(durations, totals, self._horizon)
        )

    def result_of_bystander(self, now: float) -> FollowedWork:
        """Return only what became of the journeys, so that the work itself stays merely cut off."""
        trail = self.suspect.trail
        ends = self._ends if trail is MESSAGES else self._publishers()
        return FollowedWork(trail.kind, self.suspect.group, journeys=self._journeys(ends, now))

    def partial_result(self, now: float) -> FollowedWork | None:
        """Return the result of a drain phase that was aborted, if it has observed anything."""
        if not self._ends:
            return None
        return self._with_rest("OVERDUE" if self.suspect.guess.overdue else "DRAINING", now)

    def estimate(self, reason: str) -> Estimate:
        """Return the note that the drain phase was aborted, for some `reason`."""
        unknown = self.still_open
        return Estimate(self.suspect.trail.kind, self.suspect.group, unknown, unknown, reason)

    def _with_rest(self, rest: StateName, now: float) -> FollowedWork:
        items: dict[StateName, bytes] = {
            "LATE_OK": packed(end[:2] for end in self._ends if end.is_ok),
            "LATE_FAILED": packed(end[:2] for end in self._ends if not end.is_ok),
        }
        is_lost = self.still_open > 0 and rest in {"STUCK", "OVERDUE"}
        return FollowedWork(
            self.suspect.trail.kind,
            self.suspect.group,
            items,
            journeys=self._journeys(self._publishers(), now),
            rest=rest,
            seconds=0.0 if rest == "IN_FLIGHT" else now - self._horizon[1],
            standstill=self._standstill(is_lost=is_lost),
        )

    def _publishers(self) -> list[_End]:
        return [end for end in self._ends if self._sequels.of(end.correlation_id)]

    def _journeys(self, ends: list[_End], now: float) -> dict[StateName, bytes]:
        found: defaultdict[StateName, list[tuple[float, float]]] = defaultdict(list)
        for start, duration, is_ok, correlation_id in ends:
            sequel = self._sequels.of(correlation_id) or Sequel()
            state: StateName = "LATE_OK"
            if sequel.has_failed or not is_ok:
                state = "LATE_FAILED"
            elif sequel.open:
                state = "DRAINING"
            last_end = now if sequel.is_pending else sequel.last_end
            found[state].append((start, max(duration, last_end - start)))
        return {state: packed(pairs) for state, pairs in found.items()}

    def _served(self) -> list[_End]:
        """Return the ends, without those of work that gave up after nothing had served it for long.

        Behind a long timeout, the passengers who missed the last ferry of a timetable fail too.
        """
        since, until = self._horizon
        early = [end for end in self._ends if end.start + end.duration <= 2 * until - since]
        is_served_later = any(end.is_ok for end in self._ends[len(early) :])
        return self._ends if is_served_later or self.suspect.guess.has_backlog else early

    def _is_lost(self, served: list[_End]) -> bool:
        """Return whether there is evidence that the work which was not served was lost.

        There is if a fault could have blocked it, or if it was already among the slowest in the
        run, and either looked stuck then or was overtaken afterwards.
        """
        totals, guess, until = self.suspect.totals, self.suspect.guess, self._horizon[1]
        unserved = totals.open - len(served)
        if unserved <= 0:
            return False
        # Aggregates keep no single ages, but subtraction recovers their mean. The example's four
        # sum to 120.2 s, and the three that ended to 70.2 s, which leaves 50 s.
        of_served = math.fsum(until - end.start for end in served)
        mean_age = ((totals.total_age or 0) - of_served) / unserved
        first_start = until - 2 * mean_age  # assuming evenly spaced arrivals
        if reached(first_start, now=self.suspect.at_risk_until):
            return True
        if guess.overdue > len(served):
            return True
        is_suspicious = self._is_overtaken or guess.overdue > 0
        return is_suspicious and overdue.is_among_slowest(mean_age, unserved, totals)

    def _standstill(self, *, is_lost: bool) -> float | None:
        """Return since when the stream had stalled at the end of the run, even if it recovered."""
        totals, guess = self.suspect.totals, self.suspect.guess
        since = guess.standstill
        if since is None:  # there may be too little traffic for the heuristic
            since = overdue.silent_since(totals, self._horizon)
        # A stream that has finished nothing yet may just have long jobs. And a queue whose
        # consumers were scaled to zero has not stalled if they then start and do its work.
        was_starting = self.suspect.is_cold and any(end.is_ok for end in self._ends)
        if guess.overdue and totals.finished and not was_starting:
            return since
        is_blocked = is_lost or (self._was_held and guess.overdue + guess.doubtful > 0)
        return since if is_blocked and not self._has_moved else None

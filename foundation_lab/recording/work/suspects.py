"""Decides which unfinished work is worth following beyond the end of its run.

Every run cuts off some healthy work, and following it costs up to three times as much as the run.
So a stream is a *suspect* only if its unfinished work could change a figure noticeably: if it is
unusually old, or forms a backlog. `simulation.ending.drain` then continues the simulation. If it
cannot, all that work has an unknown outcome; see `estimates`.
"""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Final, NamedTuple
from weakref import WeakKeyDictionary

import numpy as np

from foundation_lab.recording.aggregates.aggregates import Aggregates
from foundation_lab.recording.aggregates.tally import OTHER
from foundation_lab.recording.followed_work import Estimate
from foundation_lab.recording.storage.parts import MemoryPart
from foundation_lab.recording.work import from_aggregates, item_times, kinds, overdue
from foundation_lab.recording.work.risky_faults import last_risk
from foundation_lab.telemetry.events import fault
from foundation_lab.units.instants import reached

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.recording.events import Events
    from foundation_lab.recording.work.overdue import Counted, OpenWork

_WITHOUT_SUSPECTS: Final[WeakKeyDictionary[MemoryPart, object]] = WeakKeyDictionary()
"""The rows of healthy runs. Each is judged at its end, and its copies need not be judged again."""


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

    def estimate(self, reason: str | None) -> Estimate:
        """Return the note that it was not followed, which makes all its open work unknown."""
        return Estimate(self.trail.kind, self.group, self.totals.open, self.totals.open, reason)


def suspects_in(run: Events | Aggregates) -> list[Suspect]:
    """Return the groups with unusually old work or a backlog, by the heuristic or their totals."""
    rows = None if isinstance(run, Aggregates) or not run._parts else run._parts[-1]
    extent = len(run), run.facts.since, run.facts.until
    if isinstance(rows, MemoryPart) and _WITHOUT_SUSPECTS.get(rows) == extent:
        return []
    groups = _of_aggregates(run) if isinstance(run, Aggregates) else _of_recording(run)
    suspects = [group for group in groups if overdue.is_suspect(group.guess, group.totals, run)]
    if isinstance(rows, MemoryPart) and not suspects:
        _WITHOUT_SUSPECTS[rows] = extent
    had_fault = fault.Injected.event_name in run.counts
    at_risk_until = last_risk(run) if suspects and had_fault else -math.inf
    return [
        suspect._replace(at_risk_until=at_risk_until, is_cold=_is_cold(suspect, run))
        for suspect in suspects
    ]


def bystanders_in(run: Events | Aggregates, suspects: Sequence[Suspect]) -> list[Suspect]:
    """Return the other groups in flight, if their journeys may pass through a suspect queue."""
    has_queue = any(suspect.trail is from_aggregates.MESSAGES for suspect in suspects)
    if isinstance(run, Aggregates) or not has_queue:  # aggregates have no journeys
        return []
    followed = {(suspect.trail, suspect.group) for suspect in suspects}
    return [group for group in _of_recording(run) if (group.trail, group.group) not in followed]


# -- Private ---------------------------------------------------------------------------------------


def _is_cold(suspect: Suspect, run: Events | Aggregates) -> bool:
    return suspect.trail is from_aggregates.MESSAGES and any(
        reached(suspect.totals.last_end, now=each.at_zero_until)
        for each in run.facts.resources
        if each.name == suspect.group and each.at_zero_until is not None
    )


def _of_aggregates(run: Aggregates) -> Iterator[Suspect]:
    for trail in from_aggregates.trails_with_open_work(run.counts):
        guesses = from_aggregates.open_work_of(run, trail)
        for group, totals in from_aggregates.totals_of(run, trail).items():
            if totals.open > 0 and group != OTHER:  # no event has that name for its client
                yield Suspect(trail, group, totals, guesses[group])


def _of_recording(run: Events) -> Iterator[Suspect]:
    for trail in from_aggregates.trails_with_open_work(run.counts):
        if trail.group is not None:
            yield from _of_groups(trail, item_times.pieces_of(run, trail), run)
        elif trail.kind in kinds.KINDS or kinds.has_spans(run, trail.kind):
            work = item_times.pieces_of(run, trail)
            if work.open_in:
                guess = overdue.together(_guess(work, group, run) for group in work.open_in)
                totals = overdue.totals_of(work.starts, work.ended, run.facts.until)
                yield Suspect(trail, "", totals, guess)


def _of_groups(
    trail: from_aggregates.Trail, work: item_times.Pieces, run: Events
) -> Iterator[Suspect]:
    until = run.facts.until
    for group, still_open in work.open_in.items():
        if work.due[still_open].max() > until:  # messages not due yet would seem to take very long
            continue
        totals = overdue.totals_of(work.starts[still_open], work.ended_of(group), until)
        yield Suspect(trail, group, totals, _guess(work, group, run))


def _guess(work: item_times.Pieces, group: str, run: Events) -> OpenWork:
    """Return the verdict on the in-flight work of one group, without a drain phase."""
    due, ended = np.sort(work.due[work.open_in[group]]), work.ended_of(group)
    groups, waiting = len(work.open_in), overdue.requests_waiting(run.facts)
    return overdue.judge(
        due, ended, run.horizon, of_kind=work.ended, groups=groups, waiting=waiting
    )

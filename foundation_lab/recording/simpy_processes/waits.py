"""What each process waited for, directly or through the sub-processes that it awaited."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

import numpy as np

from foundation_lab.recording.cache.remembered import once_per_recording
from foundation_lab.recording.simpy_processes.arrays import (
    Array,
    OwnerIndex,
    covered,
    marked,
)
from foundation_lab.recording.simpy_processes.tables import (
    PUT,
    Processes,
    Requests,
    processes_of,
    requests_of,
)

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events


class Waits(NamedTuple):
    """The waits in a run.

    Attributes:
        end: For each request, when it stopped blocking its process.
        joined_until: For each process, when its starter stopped waiting for it.
        total: For each process, its total time in queues.
        is_served: For each process, whether any of its requests was granted.
    """

    end: Array
    joined_until: Array
    total: Array
    is_served: Array


@once_per_recording
def waits_of(recording: Events) -> Waits:
    """Return the waits in a recording."""
    processes, requests = processes_of(recording), requests_of(recording)
    end, joined_until = _ends_of_waits(requests, processes), _joined_until(processes, requests)
    # A request counts for its own process, and then for each caller until that stopped waiting.
    made = np.flatnonzero((requests.action >= 0) & (requests.process > 0))
    owner = requests.process[made]
    limit = processes.end[owner].clip(max=recording.facts.until)
    levels = [(made, owner, limit)]
    while (is_step := processes.is_awaited[owner]).any():
        made, limit = made[is_step], np.minimum(limit, joined_until[owner])[is_step]
        owner = processes.starter[owner[is_step]]
        levels.append((made, owner, limit))
    made, owner, limit = map(np.concatenate, zip(*levels, strict=True))

    size = len(processes.kind)
    total = covered(size, owner, requests.asked[made], np.minimum(end[made], limit))
    is_served = marked(size, owner[requests.is_granted[made] & (requests.answered[made] <= limit)])
    return Waits(end, joined_until, total, is_served)


def _ends_of_waits(requests: Requests, processes: Processes) -> Array:
    """Return when each request stopped blocking its process, which may have moved on early."""
    process_end = processes.end[requests.process]
    end = np.minimum(requests.answered, process_end)
    is_left = ~requests.is_attended | (requests.answered > process_end)
    if (left := np.flatnonzero(is_left & (requests.action >= 0))).size:
        # The loser of an any-of waited until the winner was granted.
        can_win = (requests.action >= 0) & (requests.action != PUT)
        won = np.flatnonzero(requests.is_granted & requests.is_attended & can_win)
        winners = OwnerIndex(requests.process[won], requests.asked[won], won)
        winner = winners.at(requests.process[left], requests.asked[left])
        is_put = requests.action[left] == PUT
        is_in_time = requests.is_granted[left] & (requests.answered[left] <= process_end[left])
        unnoticed = np.where(is_put | is_in_time, requests.asked[left], end[left])
        has_lost = (winner >= 0) & ~requests.is_attended[left] & ~is_put
        end[left] = np.where(has_lost, np.minimum(requests.answered[winner], end[left]), unnoticed)
    return end


def _joined_until(processes: Processes, requests: Requests) -> Array:
    """Return when starters stopped waiting. One that gave up did so before its next action."""
    until = np.minimum(processes.end, processes.end[processes.starter])
    if (left := np.flatnonzero(processes.is_awaited & ~processes.is_joined)).size:
        joined = np.flatnonzero(processes.is_joined)
        doers = [requests.process, processes.starter, processes.starter[joined]]
        times = [requests.asked, processes.start, processes.end[joined]]
        deeds = OwnerIndex(np.concatenate(doers), np.concatenate(times))
        went_on = deeds.time_after(processes.starter[left], processes.start[left])
        until[left] = np.minimum(until[left], went_on)
    return until

"""How often the processes of each function raised an exception, or lost a race to a timer.

These are plain counts, and not failures: a process may retry, or be meant to wake up. Only an
``env.timeout`` inside a condition is a timer, and not a process that sleeps.
"""

from __future__ import annotations

import math
from typing import TYPE_CHECKING

import numpy as np

from foundation_lab.recording.excerpt import whole_run
from foundation_lab.recording.simpy_processes.tables import processes_of, relations_of
from foundation_lab.telemetry.events.simpy import ProcessChanged

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events
    from foundation_lab.recording.simpy_processes.arrays import Array


def process_counts(
    recording: Events, start: float | None = None, end: float | None = None
) -> dict[str, dict[str, int | None]]:
    """Return the `exceptions` and `timer_wins` of each process function in a period.

    The period defaults to the time after the warm-up. `timer_wins` is ``None`` if it is unknown;
    see `EntityFacts.won_by_timers`.
    """
    run = whole_run(recording)
    if ProcessChanged.event_name not in run.counts:
        return {}
    if start is None:
        start = -math.inf if recording.facts.warm_up is None else recording.facts.warm_up
    first, last = max(start, recording.horizon[0]), recording.horizon[1]
    last = last if end is None else min(last, end)
    if last >= (recording.facts.whole_run or recording.facts).until:
        last = math.inf  # the last instant of a run belongs to its last period

    def count(times: Array) -> int:
        return int(np.count_nonzero((times >= first) & (times < last)))

    table, wins = processes_of(run), relations_of(run).won_by_timers
    failed = np.flatnonzero(table.has_failed)
    found = {}
    for kind, name in enumerate(table.names[1:], start=1):
        won = None if wins is None else wins.get(name, b"")
        found[name] = {
            "exceptions": count(table.end[failed[table.kind[failed] == kind]]),
            "timer_wins": None if won is None else count(np.frombuffer(won)),
        }
    return found

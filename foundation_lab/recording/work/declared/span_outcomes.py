"""Flags the spans that count as successful although their process left without service.

A span fails only if its block raises or sets an outcome. A customer who reneges does neither::

    with telemetry.span("visit"), desk.request() as turn:
        if turn not in (yield turn | env.timeout(patience)):
            return  # `visit` succeeds

Giving up is not always a failure, so the outcome stays as declared, and results get a caveat.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import numpy as np

from foundation_lab.formatting import share_text
from foundation_lab.presentation.prose import Note, code
from foundation_lab.recording.entities.arrays import Array, Timeline
from foundation_lab.recording.entities.frames import ERROR, OK
from foundation_lab.recording.entities.tables import (
    PUT,
    once_per_recording,
    processes_of,
    requests_of,
)
from foundation_lab.recording.entities.waits import waits_of
from foundation_lab.recording.work.custom_events import own_rows, own_work_of
from foundation_lab.recording.work.declared.entities import declared_work, spans_of
from foundation_lab.recording.work.declared.lost_races import timed_out_work

if TYPE_CHECKING:
    from foundation_lab.recording.recording import Recording


@once_per_recording
def doubtful_successes(run: Recording) -> dict[str, Note]:
    """Return a caveat for each declared span whose successes include entities that gave up."""
    found = {}
    for name in declared_work(run):
        spans = spans_of(run).filter(name=name)
        if spans.is_empty():
            continue
        successes = own_rows(run, own_work_of(run)[name]).filter(outcome="ok")
        spans = spans.join(successes, on="span_id", how="semi")
        process, start, end = (spans[each].to_numpy() for each in ("process", "start", "time"))
        has_given_up = _ends_unserved(run, process, start, end)
        if has_given_up.any():
            found[name] = Note(
                f"{share_text(float(has_given_up.mean()))} of the successful {code(name)} spans "
                "ended after their process had balked, reneged or been preempted",
                f'to count them as failures, write `with telemetry.span("{name}") as span:` and '
                'call `span.set(outcome="cancelled")` there',
            )
    return found | timed_out_work(run)


def _ends_unserved(run: Recording, process: Array, start: Array, end: Array) -> Array:
    """Return whether each span's last request was given up, or its process ended unserved."""
    requests, processes, waits = requests_of(run), processes_of(run), waits_of(run)
    is_claim = (requests.action >= 0) & (requests.action != PUT)
    is_served = is_claim & requests.is_granted & (requests.answered <= waits.end)
    is_lost = is_claim & (requests.is_preempted | ~is_served)
    lost_at = np.where(requests.is_preempted, requests.released, waits.end)

    def last_within_span(is_chosen: Array, times: Array) -> Array:
        # A request of an awaited sub-process also counts for the process that it acts for.
        chosen = np.tile(np.flatnonzero(is_chosen), 2)
        owners = np.append(requests.process[is_chosen], requests.principal[is_chosen])
        last = Timeline(owners, times[chosen], chosen).before(process, np.nextafter(end, np.inf))
        return np.where((last >= 0) & (requests.asked[last] >= start), times[last], -np.inf)

    # The loser of an any-of is given up at the instant at which the winner is served.
    has_lost = last_within_span(is_lost, lost_at) > last_within_span(is_served, requests.answered)
    ending = np.where(processes.end[process] == end, waits.ending[process], OK)
    return np.asarray(has_lost | ((ending != OK) & (ending != ERROR)))

"""The times of requests and messages, read straight from the recorder's columns.

`Work` has the same times, but its frames cost a tenth of a simulation. These arrays let the end of
each run rule out cheaply that any work hangs.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

import numpy as np

from foundation_lab.recording.work import counted
from foundation_lab.recording.work.overdue import Ended
from foundation_lab.telemetry.events import queue, request

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.recording.recording import Recording
    from foundation_lab.recording.storage.frames import Numbers, Rows
    from foundation_lab.telemetry.event import Event


class Pieces(NamedTuple):
    """The work of one client or queue.

    Attributes:
        starts: The starts of its open pieces, in ascending order.
        due: The time from which each of these is waited for; later for a delayed message.
        ended: Its other pieces.
    """

    starts: Numbers
    due: Numbers
    ended: Ended


def groups_with_open_work(run: Recording, trail: counted.Trail) -> list[Pieces] | None:
    """Return the pieces of each group that has open ones; ``None`` if only `Work` can tell."""
    rows = run._in_memory
    if rows is None:
        return None
    if trail == counted.REQUESTS:
        return _of_requests(rows)
    return _of_messages(rows) if trail == counted.MESSAGES else None


def _of_requests(rows: Rows) -> list[Pieces] | None:
    started, finished = request.Started.event_name, request.Finished.event_name
    begun, answered = rows.numbers(started, "emitter"), rows.numbers(finished, "emitter")
    is_open = ~np.isin(begun, answered, kind="table")
    if is_open.sum() != len(begun) - len(answered):  # not each request had an emitter of its own
        return None
    starts, clients = (rows.numbers(started, name)[is_open] for name in ("time", "client"))
    ended = Ended(rows.numbers(finished, "time"), rows.numbers(finished, "duration"))
    return list(_grouped(Pieces(starts, starts, ended), clients, rows.numbers(finished, "client")))


def _of_messages(rows: Rows) -> list[Pieces]:
    def column(name: str, *events: type[Event]) -> Numbers:
        return np.concatenate([rows.numbers(event.event_name, name) for event in events])

    answers = queue.Acknowledged, queue.DeadLettered, queue.Dropped
    gone = column("message_id", *answers, queue.Redriven)
    is_open = ~np.isin(column("message_id", queue.Published), gone, kind="table")
    starts, delays, queues = (
        column(name, queue.Published)[is_open] for name in ("time", "delay", "service_id")
    )
    # Dead letters are no work, unless a consumer reads them.
    is_work = ~np.isin(queues, column("to", queue.DeadLettered))
    is_work |= np.isin(queues, column("service_id", queue.Delivered))

    ends = *answers, queue.Refused
    order = np.argsort(column("sequence", *ends), kind="stable")
    durations = np.concatenate([column("age", *answers), column("duration", queue.Refused)])
    ended = Ended(column("time", *ends)[order], durations[order])
    every = Pieces(starts[is_work], (starts + delays)[is_work], ended)
    return list(_grouped(every, queues[is_work], column("service_id", *ends)[order]))


def _grouped(every: Pieces, of_open: Numbers, of_ended: Numbers) -> Iterator[Pieces]:
    """Split pieces, given the group of each open one and of each ended one."""
    for group in set(of_open.tolist()):
        is_open, has_ended = of_open == group, of_ended == group
        ended = Ended(every.ended.times[has_ended], every.ended.durations[has_ended])
        yield Pieces(every.starts[is_open], every.due[is_open], ended)

"""The start and end times of requests, queue messages and agent sessions, as arrays.

`Work` has the same times, but building its dataframes takes a tenth as long as the simulation, and
the times are needed at the end of every run. This module therefore reads them directly from the
recorder's columns, provided that all rows are still in memory.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

import numpy as np

from foundation_lab.recording.sessions.legacy import shapes_in
from foundation_lab.recording.work import from_aggregates, kinds
from foundation_lab.recording.work.overdue import Ended
from foundation_lab.recording.work.rows import delays
from foundation_lab.telemetry.events import queue, request

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events
    from foundation_lab.recording.storage.frames import Numbers, Rows
    from foundation_lab.telemetry.event import Event


class Pieces(NamedTuple):
    """The work items of one kind.

    Attributes:
        starts: The start times of the in-flight items.
        due: When each of them became due, which is later than its start for a delayed message.
        ended: The finished items.
        open_in: For each group with in-flight items, their indices in `starts`.
        ended_in: The indices in `ended`, for at least those of these groups that have any.
    """

    starts: Numbers
    due: Numbers
    ended: Ended
    open_in: dict[str, Numbers]
    ended_in: dict[str, Numbers]

    def ended_of(self, group: str) -> Ended:
        """Return the ended work of a group that also has work in flight."""
        own = self.ended_in.get(group, self.open_in[group][:0])
        return Ended(self.ended.times[own], self.ended.durations[own])


def pieces_of(run: Events, trail: from_aggregates.Trail) -> Pieces:
    """Return the work of one kind in a run, from the recorder's columns if possible."""
    rows, found = run._in_memory, None
    if rows is not None:
        if trail == from_aggregates.REQUESTS:
            found = _requests(rows)
        elif trail == from_aggregates.MESSAGES:
            found = _messages(rows)
        elif trail == from_aggregates.SESSIONS and not shapes_in(run):
            found = _sessions(rows)
    return pieces_in(kinds.Work(kinds.kind_named(trail.kind), run)) if found is None else found


def pieces_in(work: kinds.Work) -> Pieces:
    """Return the items of any kind of work, using its dataframes."""
    unfinished, ended = work.unfinished, work.timings.drop_nulls("duration")
    due = starts = unfinished["start"].to_numpy()
    if work.kind == kinds.MESSAGES:
        due = starts + delays(work.recording, unfinished).to_numpy()
    timings = Ended(ended["time"].to_numpy(), ended["duration"].to_numpy())
    open_in, ended_in = map(kinds.positions_of, [work.groups_of(unfinished), ended["group"]])
    return Pieces(starts, due, timings, open_in, ended_in)


def _requests(rows: Rows) -> Pieces | None:
    started, finished = request.Started.event_name, request.Finished.event_name
    begun, answered = rows.numbers(started, "emitter"), rows.numbers(finished, "emitter")
    is_open = ~np.isin(begun, answered, kind="table")
    if is_open.sum() != len(begun) - len(answered):  # some requests shared an emitter
        return None
    starts, clients = (rows.numbers(started, name)[is_open] for name in ("time", "client"))
    ended = Ended(rows.numbers(finished, "time"), rows.numbers(finished, "duration"))
    if np.isnan(ended.durations).any():  # the model has emitted such events itself
        return None
    return Pieces(starts, starts, ended, *_groups(rows, clients, rows.numbers(finished, "client")))


def _messages(rows: Rows) -> Pieces:
    def column(name: str, *events: type[Event]) -> Numbers:
        return np.concatenate([rows.numbers(event.event_name, name) for event in events])

    # Dead letters do not count as work unless a consumer reads them.
    read = column("service_id", queue.Delivered)
    unread = [code for code in set(column("to", queue.DeadLettered).tolist()) if code not in read]

    answers = queue.Acknowledged, queue.DeadLettered, queue.Dropped
    gone = column("message_id", *answers, queue.Redriven)
    is_open = ~np.isin(column("message_id", queue.Published), gone, kind="table")
    is_open &= ~np.isin(column("service_id", queue.Published), unread)
    starts, waits, of_open = (
        column(name, queue.Published)[is_open] for name in ("time", "delay", "service_id")
    )

    ends = *answers, queue.Refused
    of_ended = column("service_id", *ends)
    order = np.argsort(column("sequence", *ends), kind="stable")
    order = order[~np.isin(of_ended[order], unread)]
    durations = np.concatenate([column("age", *answers), column("duration", queue.Refused)])
    ended = Ended(column("time", *ends)[order], durations[order])
    return Pieces(starts, starts + waits, ended, *_groups(rows, of_open, of_ended[order]))


def _sessions(rows: Rows) -> Pieces | None:
    """Pair each end with the latest start that has its id; return ``None`` if one has no start."""
    starts, ends = from_aggregates.SESSIONS.starts, from_aggregates.SESSIONS.ends

    def column(name: str, events: tuple[str, ...]) -> Numbers:
        return np.concatenate([rows.numbers(event, name) for event in events])

    # In these arrays, all starts come before all ends.
    ids, sequences, times = (
        column(name, starts + ends) for name in ("session_id", "sequence", "time")
    )
    protocols, durations = column("protocol", starts), column("duration", ends)
    started = len(protocols)

    by_id = np.lexsort((sequences, ids))
    previous = np.full(len(ids), -1)
    previous[by_id[1:]] = np.where(ids[by_id[1:]] == ids[by_id[:-1]], by_id[:-1], -1)
    own_starts = previous[started:]
    is_paired = (own_starts >= 0) & (own_starts < started)
    if not is_paired.all() or np.isnan(durations).any():
        return None

    still_open = np.setdiff1d(np.arange(started), own_starts, assume_unique=True)
    still_open = still_open[np.argsort(sequences[still_open])]
    order = np.argsort(sequences[started:])
    ended = Ended(times[started:][order], durations[order])
    groups = _groups(rows, protocols[still_open], protocols[own_starts[order]])
    return Pieces(times[still_open], times[still_open], ended, *groups)


def _groups(
    rows: Rows, of_open: Numbers, of_ended: Numbers
) -> tuple[dict[str, Numbers], dict[str, Numbers]]:
    """Return `open_in` and `ended_in`, given the group code of each item."""
    names = {rows.text(code): code for code in dict.fromkeys(of_open.tolist())}

    def positions(codes: Numbers) -> dict[str, Numbers]:
        order = np.argsort(codes, kind="stable")
        wanted, ordered = list(names.values()), codes[order]
        firsts, ends = (np.searchsorted(ordered, wanted, side) for side in ("left", "right"))
        return {name: order[a:b] for name, a, b in zip(names, firsts, ends, strict=True)}

    return positions(of_open), positions(of_ended)

"""Chrome's trace event format, which Perfetto and ``chrome://tracing`` open.

A track can only show calls that enclose each other. Each client is therefore a process whose tracks
hold one request at a time; calls that a request made at the same time are on further tracks.
"""

from __future__ import annotations

import heapq
from typing import TYPE_CHECKING, Any, Final

import msgspec
import polars as pl

from foundation_lab.recording.exports.otlp import LACKS_OUTCOMES
from foundation_lab.recording.frames.dataframes import actions_of
from foundation_lab.telemetry.masking import shown_text
from foundation_lab.units.instants import reached

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.recording.events import Events

_MARKED: Final = [
    f"foundation.{name}"
    for name in (
        "alert.firing", "alert.resolved", "circuit_breaker.state_change", "fault.cleared",
        "fault.injected", "service.restarted", "service.stopped",
    )
]  # fmt: skip
"""The events that are marked in a trace, besides the calls."""

START: Final = "foundation_lab.start"
"""The key of the wall-clock time at which the recording begins."""

KEPT: Final = (
    "sequence", "service", "kind", "client", "operation", "outcome", "error", "attempt",
    "correlation_id", "parent",
)  # fmt: skip
"""The columns of calls that a trace keeps as arguments of its events."""


def chrome_lines(recording: Events) -> Iterator[bytes]:
    """Yield the lines of a file with the calls of a recording."""
    marks = {LACKS_OUTCOMES: True} if recording.facts.unknown_outcomes else {}
    head = msgspec.json.encode({START: recording.facts.start, **marks})
    yield b'{"displayTimeUnit":"ms","otherData":%s,"traceEvents":[' % head
    for number, event in enumerate(_events(recording)):
        yield (b"," if number else b"") + msgspec.json.encode(event)
    yield b"]}"


def _events(recording: Events) -> Iterator[dict[str, Any]]:
    """Yield the names of the clients, the calls, and what is marked across all tracks."""
    # A viewer takes the first of several equal events as the outermost one.
    order = pl.col("start"), pl.col("sequence")
    calls = recording.calls.sort(order, descending=[False, True])
    clients = {name: number for number, name in enumerate(calls["client"].unique().sort(), start=1)}
    for name, number in clients.items():
        yield {"ph": "M", "name": "process_name", "pid": number, "args": {"name": name or "-"}}
    tracks = {name: _Tracks() for name in clients}
    for call in calls.iter_rows(named=True):
        start, end = round(call["start"] * 1e9), round(call["time"] * 1e9)
        yield {
            "ph": "X",
            "name": call["operation"] or f"{call['kind']} {call['service']}",
            "cat": f"{call['kind']},{call['outcome'] or 'ended'}",
            "pid": clients[call["client"]],
            "tid": tracks[call["client"]].place(call) + 1,
            "ts": start / 1000,
            "dur": (end - start) / 1000,
            "args": {name: call[name] for name in KEPT if call[name] is not None},
        }
    marks = recording.lazy().filter(pl.col("event").is_in(_MARKED))
    rows = marks.select("time", "event", "service").collect().iter_rows()
    names = [(time, f"{event.removeprefix('foundation.')} {of}") for time, event, of in rows]
    names += [(time, f"action.taken {shown_text(label)}") for time, label in actions_of(recording)]
    for time, name in names:
        yield {
            "ph": "i",
            "s": "g",
            "name": name,
            "pid": 1,
            "tid": 1,
            "ts": round(time * 1e9) / 1000,
        }


class _Tracks:
    """The tracks of a client. Calls on one track enclose each other or do not overlap."""

    def __init__(self) -> None:
        # By track: the calls that have not ended, with their ends, the outermost first.
        self._open: list[list[tuple[int, float]]] = []
        self._busy: list[tuple[float, int]] = []
        self._free: list[int] = []
        self._track_of: dict[int, int] = {}

    def place(self, call: dict[str, Any]) -> int:
        """Return the track of the next call, from 0: that of its parent, or else a free one."""
        sequence, parent, start, end = (call[n] for n in ("sequence", "parent", "start", "time"))
        track = None if parent is None else self._track_of.get(parent)
        if track is not None:
            around = self._open[track]
            while around and around[-1][0] != parent and reached(around[-1][1], start):
                around.pop()
            if around and around[-1][0] == parent and reached(end, around[-1][1]):
                around.append((sequence, end))
                self._track_of[sequence] = track
                return track
        while self._busy and reached(self._busy[0][0], start):
            heapq.heappush(self._free, heapq.heappop(self._busy)[1])
        if self._free:
            track = heapq.heappop(self._free)
        else:
            track = len(self._open)
            self._open.append([])
        self._open[track] = [(sequence, end)]
        heapq.heappush(self._busy, (end, track))
        self._track_of[sequence] = track
        return track

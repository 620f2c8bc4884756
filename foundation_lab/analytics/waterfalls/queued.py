"""What became of the queue messages of a journey.

`Recording.calls` has one call for a wait and the delivery after it, and none for a message that no
consumer answered. So each message's own events are followed instead:

    published      delivered    rejected, redelivered           delivered    dead_lettered
        |  waiting     | consumer  |  retry delay  |  waiting       | consumer  |
"""

from __future__ import annotations

import math
from collections import defaultdict
from typing import TYPE_CHECKING, Any, Final

import polars as pl

from foundation_lab.analytics.waterfalls.legs import IN_FLIGHT, Leg, wait_for
from foundation_lab.recording.excerpt import whole_run
from foundation_lab.recording.work.deliveries import deliveries_of
from foundation_lab.recording.work.journeys.parts import with_origins
from foundation_lab.recording.work.rows import unread_queues
from foundation_lab.stream_metrics.items import ROUNDING
from foundation_lab.telemetry.events import queue

if TYPE_CHECKING:
    from collections.abc import Iterable

    from foundation_lab.recording.events import Events
    from foundation_lab.telemetry.event import Event

_OUTCOMES: Final[dict[type[Event], str]] = {
    queue.Acknowledged: "ok",
    queue.Rejected: "error",
    queue.Late: "timeout",
}
_EXITS: Final[dict[type[Event], tuple[str, str]]] = {
    queue.DeadLettered: ("dead-lettered", "error"),
    queue.Dropped: ("dropped", "error"),
    queue.Redriven: ("redriven", "ok"),
}


def message_legs(
    run: Events, origins: Iterable[int]
) -> tuple[dict[int, list[Leg]], dict[int, Leg]]:
    """Return the legs of each journey's messages, and the delivery that each answer ended."""
    legs: dict[int, list[Leg]] = defaultdict(list)
    if queue.Published.event_name not in run.counts:
        return legs, {}
    published = with_origins(run, run.frame(queue.Published), "sequence")
    published = published.filter(pl.col("origin").is_in(list(origins)))
    events: dict[str, list[dict[str, Any]]] = defaultdict(list)
    followed: list[type[Event]] = [queue.Delivered, queue.Redelivered, *_OUTCOMES, *_EXITS]
    for event in followed:
        rows = run.frame(event)
        if event is queue.Delivered:
            began = deliveries_of(whole_run(run)).select("message_id", "delivery", "time", "began")
            rows = rows.join(began, ["message_id", "delivery", "time"], maintain_order="left")
        for row in rows.join(published, "message_id", "semi").to_dicts():
            events[row["message_id"]].append(row | {"event": event})

    answered: dict[int, Leg] = {}
    unread = unread_queues(run)
    for publication in published.to_dicts():
        message = _Message(publication, run.horizon[1])
        for row in sorted(events[publication["message_id"]], key=lambda row: row["sequence"]):
            message.follow(row)
        if publication["service_id"] not in unread:  # nobody waits for these dead letters
            message.wait_until(math.inf)
        legs[publication["origin"]] += message.legs
        answered |= {answer: message.legs[place] for answer, place in message.answered.items()}
    return legs, answered


class _Message:
    """The legs of one message. Their keys are the events that started them."""

    def __init__(self, publication: dict[str, Any], horizon: float) -> None:
        self.legs: list[Leg] = []
        self.answered: dict[int, int] = {}
        self._key, self._queue = publication["sequence"], publication["service_id"]
        self._horizon = horizon
        self._enqueued: dict[str, Any] | None = publication
        self._unanswered: dict[int, float] = {}  # when each was delivered, by the place of its leg

    def follow(self, row: dict[str, Any]) -> None:
        """Add the effect of the next event."""
        event, time = row["event"], row["time"]
        if event in _OUTCOMES:
            self._answer(row)
            return
        time = row.get("began", time)  # a prefetched message waits beyond its delivery
        self.wait_until(time)
        if event is queue.Delivered:
            detail = f"message to {row['consumer']}"
            detail += f", delivery {row['delivery']}" * (row["delivery"] > 1)
            self._unanswered[len(self.legs)] = row["time"]
            self._add(row, time, math.inf, IN_FLIGHT, detail)
            return
        reason = row.get("reason")
        if self.legs and self.legs[-1].state == IN_FLIGHT:  # the queue took the message back
            state = "timeout" if reason == "visibility_timeout" else "error"
            start = min(self.legs[-1].start, time)
            self.legs[-1] = self.legs[-1]._replace(start=start, end=time, state=state, error=reason)
        if event is queue.Redelivered:
            self._enqueued = row
        else:
            detail, state = _EXITS[event]
            self._add(row, time, time, state, detail)

    def wait_until(self, end: float) -> None:
        """End the message's time in the queue, if it is there: first its delay, then its wait."""
        row, self._enqueued = self._enqueued, None
        if row is None:
            return
        due = row["time"] + row["delay"]
        due = end if due > min(end, self._horizon) else due
        delay = "delivery delay" if row["sequence"] == self._key else "retry delay"
        waits = (
            wait_for(self._queue, self._key, row["time"], due, delay),
            wait_for(self._queue, self._key, due, end),
        )
        self.legs += [leg for leg in waits if leg.end > leg.start + ROUNDING]

    def _add(self, row: dict[str, Any], start: float, end: float, state: str, detail: str) -> None:
        leg = Leg(row["sequence"], self._key, self._queue, start, end, state, row.get("reason"))
        self.legs.append(leg._replace(detail=detail))

    def _answer(self, row: dict[str, Any]) -> None:
        if not self._unanswered:
            return
        # After a visibility timeout, several consumers work on one message at once.
        began = row["time"] - row["duration"]
        place = min(reversed(self._unanswered), key=lambda at: abs(self._unanswered[at] - began))
        del self._unanswered[place]
        self.answered[row["sequence"]] = place
        leg = self.legs[place]
        self.legs[place] = leg._replace(
            end=row["time"], state=_OUTCOMES[row["event"]], error=row.get("reason", leg.error)
        )

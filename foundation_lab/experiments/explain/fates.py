"""Finds where each message took effect: where its receiver began to handle it, or lost it.

That may be long after its arrival, if the receiver was busy or paused. Only the event at the end of
the handling says when it began. If a crash or the end of the run came first, the handling began
with the first event that the arrival caused.
"""

from __future__ import annotations

from collections import defaultdict
from math import isclose
from typing import TYPE_CHECKING, Final, NamedTuple

from foundation_lab.recording.replay import records
from foundation_lab.telemetry.events.coordination import (
    MessageDropped,
    MessageFields,
    MessageHandled,
    MessageReceived,
    MessageSent,
)

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.recording.events import Events
    from foundation_lab.telemetry.record import Record

_BEFORE_CHANGES: Final = 0.75
"""Changes of state lie half a place before the next event, and their message comes before them."""

_MOST_LATER_EVENTS: Final = 20_000
"""The events after a period that are searched for the end of a message's handling."""


class Fate(NamedTuple):
    """The `record` of a message's arrival or loss, with the `place` and `time` of its effect."""

    place: float
    time: float
    record: Record
    sent: Record | None
    is_waiting: bool = False


def is_fate(record: Record) -> bool:
    """Return whether an event says what became of a message."""
    return isinstance(record.event, MessageReceived | MessageHandled | MessageDropped)


def key_of(record: Record) -> tuple[str, str]:
    """Return what all events of a message have in common."""
    return record["from"], record["message_id"]


def fates_in(run: Events, events: Sequence[Record], end: int) -> Iterator[Fate]:
    """Yield the fates of the messages among a run's `events`, which come before number `end`."""
    inboxes = _Inboxes(events)
    for record in events:
        if isinstance(record.event, MessageFields) and (fate := inboxes.take(record)):
            yield fate
    if inboxes.unfinished() and MessageHandled.event_name in run.counts:
        names = [MessageHandled.event_name]
        for record in records(run, names, since=end, before=end + _MOST_LATER_EVENTS):
            arrival = inboxes.finish(record)
            if arrival and record["began"] < end:
                yield inboxes.handled(arrival, record)
            elif arrival:
                yield arrival._replace(is_waiting=True)
    for arrival in inboxes.unfinished():
        yield inboxes.begun(arrival) or arrival


class _Inboxes:
    """The messages that have arrived, and are neither handled nor lost yet."""

    def __init__(self, events: Sequence[Record]) -> None:
        self._times = {each.sequence: each.time for each in events}
        self._first_effects = {each.cause: each for each in reversed(events) if not is_fate(each)}
        self._sent: dict[tuple[str, str], Record] = {}
        self._arrivals: dict[tuple[str, str], list[Fate]] = defaultdict(list)

    def unfinished(self) -> list[Fate]:
        return [each for arrivals in self._arrivals.values() for each in arrivals]

    def take(self, record: Record) -> Fate | None:
        """Note an event of a message, and return the fate that it settles."""
        key = key_of(record)
        fate = Fate(record.sequence, record.time, record, self._sent.get(key))
        match record.event:
            case MessageSent():
                self._sent[key] = record
            case MessageReceived():
                self._arrivals[key].append(fate)  # a duplicate arrives twice
            case MessageHandled() if handled := self.finish(record):
                return self.handled(handled, record)
            case MessageDropped():
                for arrival in self._arrivals[key]:
                    if arrival.record.sequence == record.cause:
                        self._arrivals[key].remove(arrival)
                        return self.begun(arrival) or fate
                return fate
        return None

    def finish(self, record: Record) -> Fate | None:
        """Remove and return the arrival whose handling ends with an event."""
        arrivals = self._arrivals.get(key_of(record))
        return arrivals.pop(0) if arrivals else None

    def handled(self, arrival: Fate, record: Record) -> Fate:
        """Return a message where its handling began, given the event at the end of it."""
        began = record["began"]
        # The subtraction may miss the instant by a rounding error, but an event next to it has it.
        time = record.time - record["duration"]
        nearby = (self._times.get(number, time) for number in (began - 1, began))
        time = next((each for each in nearby if isclose(each, time, rel_tol=1e-12)), time)
        place = max(began - _BEFORE_CHANGES, arrival.place)
        return arrival._replace(place=place, time=max(time, arrival.time))

    def begun(self, arrival: Fate) -> Fate | None:
        """Return an unfinished message where it had its first effect, if it had any."""
        effect = self._first_effects.get(arrival.record.sequence)
        if effect is None:
            return None
        return arrival._replace(place=effect.sequence - _BEFORE_CHANGES, time=effect.time)

"""Traces each event back to the first event of its journey, which is called its *origin*.

Events with the same correlation id have the same origin. Two kinds of work must be traced through
their causes instead: sessions, which get a new id from their coordinator, and messages that were
published without an id. Both are assigned to the request or delivery during which they started, if
there is one.
"""

from __future__ import annotations

from functools import cached_property
from typing import TYPE_CHECKING, Final
from weakref import WeakKeyDictionary, ref

import numpy as np
import polars as pl

from foundation_lab.recording.cache.remembered import remembered
from foundation_lab.recording.event_causes.parents import causes_of
from foundation_lab.recording.storage.row_numbers import ends_of_chains
from foundation_lab.telemetry.events import coordination, queue, request
from foundation_lab.telemetry.pattern import StoredName, dotted

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events
    from foundation_lab.recording.storage.row_numbers import Numbers
    from foundation_lab.telemetry.pattern import EventName

NO_EVENT: Final = -1

ANSWERS: Final = (queue.Acknowledged, queue.Rejected, queue.Late)
"""These events take their id and cause from the consumer, which may be handling other messages."""

_ON_BEHALF_OF_MESSAGE: Final = (queue.Delivered, queue.DeadLettered, queue.Dropped, queue.Redriven)


_GIVEN: Final[WeakKeyDictionary[Events, Origins]] = WeakKeyDictionary()
"""The origins of `give_origins`. A cache could not compute them again."""


def origins_of(recording: Events) -> Origins:
    """Return the origins of a recording's events, which must not be changed."""
    return _GIVEN.get(recording) or remembered(
        recording, Origins, lambda: Origins(recording), for_any_facts=True
    )


def give_origins(view: Events, origins: Origins) -> None:
    """Make `origins_of` return other origins for a copy of a recording."""
    _GIVEN[view] = origins


def sequences(recording: Events, *events: EventName) -> Numbers:
    """Return the sequence numbers of the events with the given names."""
    if (rows := recording._in_memory) is not None:
        return np.concatenate(
            [np.empty(0, np.int64), *(rows.numbers(dotted(event), "sequence") for event in events)]
        )
    columns = (
        recording.frame(StoredName(dotted(event)), ["sequence"])["sequence"].to_numpy()
        for event in events
    )
    return np.concatenate([np.empty(0, np.int64), *columns])


def publications_of(recording: Events, *events: EventName) -> tuple[Numbers, Numbers]:
    """Return the events with the given names, and the event that published each one's message."""
    if queue.Published.event_name not in recording.counts:
        return sequences(recording), sequences(recording)
    columns = ["sequence", "message_id"]
    later = pl.concat(recording.frame(StoredName(dotted(event)), columns) for event in events)
    pairs = later.join(recording.frame(queue.Published, columns), on="message_id")
    return pairs["sequence"].to_numpy(), pairs["sequence_right"].to_numpy()


class Origins:
    """Arrays indexed by `sequence`, with an extra last entry for `NO_EVENT`.

    Attributes:
        of_events: The origin of each event, or `NO_EVENT` if it has neither an id nor a message.
    """

    def __init__(self, recording: Events) -> None:
        self._recording = ref(recording)  # a strong reference would keep it alive in the cache
        self.of_events = np.append(_first_of_each_id(recording), [NO_EVENT])
        messages = self._add_messages_without_ids(recording)
        sessions = self._first_events_of_sessions(recording)
        inner = np.append(messages, sessions)
        outer = self._outer_or_own(
            inner, np.append(self.anchors_before(messages), self._initiators(sessions))
        )
        if (inner != outer).any():
            links = np.append(np.arange(len(recording)), NO_EVENT)
            links[inner] = outer
            self.of_events = ends_of_chains(links)[self.of_events]
        answers, published = publications_of(recording, *ANSWERS)
        self.of_events[answers] = self.of_events[published]

    @cached_property
    def causes(self) -> Numbers:
        """The cause of each event."""
        return causes_of(self._run)

    def anchors_before(self, events: Numbers) -> Numbers:
        """Return the anchor of each event, which identifies the work that it stems from.

        An anchor is the nearest cause that starts a request, or delivers or moves a message.
        """
        return np.asarray(self._anchors[self.causes[events]], np.int64) if len(events) else events

    def anchor_of(self, event: int) -> int:
        """Return the anchor of one event, which may be the event itself."""
        return int(self._anchors[event])

    @property
    def _run(self) -> Events:
        run = self._recording()
        assert run is not None  # noqa: S101  (only its recording leads to this object)
        return run

    @cached_property
    def _anchors(self) -> Numbers:
        anchors = sequences(self._run, request.Started, *_ON_BEHALF_OF_MESSAGE)
        links = self.causes.copy()
        links[anchors] = anchors
        return ends_of_chains(links)

    def _add_messages_without_ids(self, recording: Events) -> Numbers:
        """Make each message without an id the origin of its effects, and return the messages."""
        messages = sequences(recording, queue.Published)
        messages = messages[self.of_events[messages] == NO_EVENT]
        if not len(messages):
            return np.asarray(messages)
        later, published = publications_of(recording, *_ON_BEHALF_OF_MESSAGE)
        publications = np.full(len(self.of_events), NO_EVENT)
        publications[later] = published
        inherited = publications[self._anchors]
        inherited[messages] = messages
        self.of_events = np.where(self.of_events == NO_EVENT, inherited, self.of_events)
        return np.asarray(messages)

    def _first_events_of_sessions(self, recording: Events) -> Numbers:
        """Return the first event with the id of each session, such as an agent becoming busy."""
        openings = sequences(recording, coordination.Started, coordination.Waited)
        return np.asarray(np.unique(self.of_events[openings]))

    def _initiators(self, sessions: Numbers) -> Numbers:
        """Return an event from the work that started each session, never an earlier session."""
        if not len(sessions):
            return sessions
        causes = self.causes[sessions]
        follows_session = np.isin(self.of_events[causes], sessions)
        return np.where(follows_session, self.anchors_before(sessions), causes)

    def _outer_or_own(self, events: Numbers, outer_events: Numbers) -> Numbers:
        """Return the origins of `outer_events`, or `events` where they have none."""
        outer = self.of_events[outer_events]
        return np.where(outer == NO_EVENT, events, outer)


def _first_of_each_id(recording: Events) -> Numbers:
    """Map each event to the first event with its correlation id, or to `NO_EVENT`."""
    if (in_memory := recording._in_memory) is not None:
        return in_memory.first_of_each_id()
    key = pl.col("correlation_id")
    first = pl.when(key.is_null()).then(NO_EVENT).otherwise(pl.min("sequence").over(key))
    return recording.lazy().select(first).collect().to_series().to_numpy()

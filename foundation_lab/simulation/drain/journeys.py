"""Watches the parts that the journeys of a run gain after its end; see `recording.work.sequels`."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final

from foundation_lab.recording.calls.table import call_ends
from foundation_lab.recording.work.from_aggregates import (
    AGENT_MESSAGES,
    MESSAGES,
    REQUESTS,
    SESSIONS,
)
from foundation_lab.recording.work.journeys.background import may_have_background_calls
from foundation_lab.recording.work.sequels import Sequels
from foundation_lab.simulation.kernel.process import ABANDONED
from foundation_lab.simulation.open_work import callers_of
from foundation_lab.telemetry.events import queue

if TYPE_CHECKING:
    from foundation_lab.recording.recording import Recording
    from foundation_lab.recording.work.from_aggregates import Trail
    from foundation_lab.simulation.drain.engines import Engine
    from foundation_lab.simulation.drain.load import DrainedLoad
    from foundation_lab.simulation.drain.workers import DrainedWorkers
    from foundation_lab.telemetry.record import Record

_LATER_PARTS: Final = (MESSAGES, SESSIONS, AGENT_MESSAGES)


class JourneyWatch:
    """Collects the `sequels` of a run's journeys."""

    def __init__(self, engine: Engine, workers: DrainedWorkers, load: DrainedLoad) -> None:
        self.sequels = Sequels()
        self._engine, self._workers, self._load = engine, workers, load
        self._has_background = self._watches_requests = False
        self._has_reader: dict[str, bool] = {}  # by queue

    def attach(self, run: Recording) -> None:
        """Begin to watch the events."""
        watch = self._engine.watch
        for trail in _LATER_PARTS:
            watch(trail.starts, partial(self._note_start, trail))
            watch(trail.ends, partial(self._note_end, trail))
        if queue.Delivered.event_name in run.counts:
            read = run.frame(queue.Delivered, ["service_id"]).to_series().unique()
            self._has_reader = dict.fromkeys(read, True)
        watch([queue.DeadLettered], self._note_dead_letter)
        # Watching all calls doubles the cost, so it is done only for a model that needs it.
        self._has_background = bool(run.facts.busy_ids) or may_have_background_calls(run)
        if self._has_background:
            watch(call_ends(), self._note_call)

    def busy(self) -> set[str]:
        """Return the journeys that have a worker in the background."""
        journeys, ids = self._workers.journeys, self._has_background and self._engine.busy_ids()
        return {journeys[key] for key in ids or () if key in journeys}

    def _note_dead_letter(self, record: Record) -> None:
        """As during the run, dead letters are work only if a consumer reads them."""
        if (name := record["to"]) not in self._has_reader:
            self._has_reader[name] = False
            self._engine.watch([queue.Delivered], self._note_read_letter, {"service_id": name})

    def _note_read_letter(self, record: Record) -> None:
        self._has_reader[record["service_id"]] = True
        self._note_start(MESSAGES, record)

    def _note_start(self, trail: Trail, record: Record) -> None:
        if trail is MESSAGES and not self._has_reader.get(record["service_id"], True):
            return
        if journey := self._journey_of(trail, record):
            self.sequels.note_start(journey, _part_in(trail, record))
            if trail is not MESSAGES and not self._watches_requests:  # they may handle its failure
                self._watches_requests = True
                self._engine.watch(REQUESTS.ends, partial(self._note_end, REQUESTS))

    def _note_end(self, trail: Trail, record: Record) -> None:
        if journey := self._journey_of(trail, record):
            has_failed = trail.failure_in(record, ()) is not None
            part = _part_in(trail, record)
            self.sequels.note_end(journey, part, record.time, has_failed, trail is MESSAGES)
            self.sequels.doubt(journey, self._load.doubt_since(record))

    def _note_call(self, record: Record) -> None:
        journey = self._workers.journeys.get(record.correlation_id)
        if journey and ABANDONED not in callers_of(self._engine.env.active_process):
            self.sequels.note_call(journey, record.time)
            self.sequels.doubt(journey, self._load.doubt_since(record))

    def _journey_of(self, trail: Trail, record: Record) -> str | None:
        if trail is AGENT_MESSAGES and record["session_id"]:  # only its session counts
            return None
        return self._workers.journeys.get(record.correlation_id)


def _part_in(trail: Trail, record: Record) -> tuple[str, object]:
    """Return the identity of the message or session that an event starts or ends."""
    return trail.kind, record.get("session_id" if trail is SESSIONS else "message_id")

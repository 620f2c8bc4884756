"""Stops the load of a simulation, and tells which later outcomes may be owed to that.

Work that is queued when the load stops is in doubt: starved work would now succeed. Work that only
waits for time to pass is not, unless it then calls a service that the load had been straining, as a
job does that sleeps for an hour, and then finds room in a queue that used to be full.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from foundation_lab.recording.calls.table import call_ends
from foundation_lab.simulation.open_work import callers_of
from foundation_lab.stream_metrics.backlog import SMALLEST_BACKLOG
from foundation_lab.telemetry.event import catalogue
from foundation_lab.telemetry.events import queue
from foundation_lab.telemetry.resource_facts import WAITING
from foundation_lab.units.instants import passed

if TYPE_CHECKING:
    from foundation_lab.recording.manifest.schema import Facts
    from foundation_lab.simulation.drain.engines import Engine
    from foundation_lab.simulation.drain.workers import DrainedWorkers
    from foundation_lab.telemetry.record import Record

_LIGHT: Final = 0.1
"""A workload with a smaller share of the requests costs little, and may be what others wait for."""

_OF_STRAIN: Final = ("rejected", "timeout", "cancelled")
"""The outcomes of calls that other load can cause."""


class DrainedLoad:
    """The workloads of a simulation, from the end of its run on.

    Attributes:
        stopped_at: The time at which the first of them was stopped, if any was.
        sleepers: The run's workers that only waited for time to pass then.
    """

    def __init__(self, engine: Engine, workers: DrainedWorkers, facts: Facts) -> None:
        self.stopped_at: float | None = None
        self.sleepers: list[Any] = []
        self._engine, self._workers = engine, workers
        self._sent = {each: each.sent for each in engine.workloads()}
        self._strained = {
            each.name for each in facts.resources if each.counts[WAITING] >= SMALLEST_BACKLOG
        }
        self._under_way: set[object] = set()  # the ids and id-less workers that need no load
        self._relieved: set[object] = set()  # those of them that have since called such a service

    def watch_for_strain(self) -> None:
        """Note from now on which services turn calls away, or are too slow for their callers."""
        parts = {name: catalogue[name].call_part for name in call_ends()}
        outcomes = {
            name: one.outcome for name, one in parts.items() if one and one.kind.role != "client"
        }
        always = [name for name, outcome in outcomes.items() if outcome in _OF_STRAIN]
        varying = [name for name, outcome in outcomes.items() if outcome is None]
        self._engine.watch(always, self._note_strain)
        for outcome in _OF_STRAIN:
            self._engine.watch(varying, self._note_strain, {"outcome": outcome})

    def stop_heavy(self) -> None:
        """Stop the workloads that have sent a notable share of the requests since the run."""
        sent = {each: each.sent - self._sent.get(each, 0) for each in self._engine.workloads()}
        least = _LIGHT * sum(sent.values())
        self._stop([each for each, count in sent.items() if count > least])

    def stop_all(self, *, has_ended: bool = False) -> None:
        """Stop every workload. The model's own arrivals may have ended, too."""
        self._stop(self._engine.workloads(), has_ended=has_ended)

    def doubt_since(self, end: Record) -> float | None:
        """Return when the load stopped, if the work that an event ends may owe its end to that."""
        if self.stopped_at is None or not passed(self.stopped_at, now=end.time):
            return None
        keys = {self._key_of(end), end.get("span_id"), end.get("message_id")}
        is_trusted = not self._under_way.isdisjoint(keys) and self._relieved.isdisjoint(keys)
        return None if is_trusted else self.stopped_at

    def note_end(self, end: Record) -> None:
        """Note that a worker has ended its item, since the next one may have been queued."""
        if end.correlation_id is None:
            self._under_way.discard(self._key_of(end))

    def _stop(self, workloads: list[Any], *, has_ended: bool = False) -> None:
        for workload in workloads:
            workload.stop()
        if self.stopped_at is not None or not (workloads or has_ended):
            return
        engine, self.stopped_at = self._engine, self._engine.now
        waking = (each for each, wait in engine.waits().items() if engine.will_wake(each, wait))
        self.sleepers = list(self._workers.of_the_run(waking))
        parents = {span.span_id: span._parent_id for span in engine.bus.open_spans}
        for worker in self.sleepers:
            self._under_way.update(engine.ids_of(worker) or [worker, *callers_of(worker)])
            span = engine.context_of(worker).span_id
            while span is not None:
                self._under_way.add(span)
                span = parents.get(span)
        engine.watch([queue.Delivered], self._note_delivery)
        if self._strained:
            engine.watch(call_ends(), self._note_call)

    def _key_of(self, record: Record) -> object:
        return record.correlation_id or self._engine.env.active_process

    def _note_strain(self, record: Record) -> None:
        if self.stopped_at is None and (service := record.get("service_id")):
            self._strained.add(service)

    def _note_delivery(self, record: Record) -> None:
        if passed(self.stopped_at or 0, now=record.time - record["wait"]):  # it was not due then
            self._under_way.add(record["message_id"])

    def _note_call(self, record: Record) -> None:
        is_new = passed(self.stopped_at or 0, now=record.time - record.get("duration", 0))
        if is_new and record.get("service_id") in self._strained:
            self._relieved.add(self._key_of(record))

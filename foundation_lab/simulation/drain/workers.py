"""Tells which processes and tasks serve the work of the run.

Aggregates keep no ids, so this is read from the living simulation: from the correlation ids and
spans that were in use at the end of the run, and from the items on a worker's stack.
"""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING, Any

from foundation_lab.simulation.open_work import OpenItem, items_of
from foundation_lab.units.instants import passed

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from foundation_lab.simulation.drain.engines import Engine
    from foundation_lab.telemetry.record import Record


class DrainedWorkers:
    """The workers of a simulation, from the end of its run on.

    Attributes:
        journeys: For each correlation id of the run's work, that of its journey. They differ for a
            session, which has an id of its own.
        deliveries: How often a message of the run has been delivered since.
    """

    def __init__(self, engine: Engine) -> None:
        self.journeys: dict[str | None, str] = {}
        self.deliveries = 0
        self._engine, self._until = engine, engine.now
        for worker in engine.waits():
            for key in (ids := engine.ids_of(worker)):
                if key not in self.journeys or key != ids[0]:
                    self.journeys[key] = ids[0]

    def of_the_run(self, workers: Iterable[Any]) -> Iterator[Any]:
        """Yield the workers that serve work which started during the run."""
        spans = self._spans_of_the_run()
        for worker in workers:
            context = self._engine.context_of(worker)
            if context.correlation_id in self.journeys or context.span_id in spans:
                yield worker
            elif context.correlation_id is None:
                item = next(items_of(worker), None)
                if item is not None and passed(item.start, now=self._until):
                    yield worker

    def open_items(self) -> dict[tuple[str, str], list[tuple[OpenItem, Any]]]:
        """Return the items that the run's workers are in, each with its worker, by group."""
        engine, found = self._engine, defaultdict(list)
        by_span: dict[str | None, Any] = {}
        for worker in self.of_the_run(engine.waits()):
            by_span.setdefault(engine.context_of(worker).span_id, worker)
            for item in items_of(worker):
                found[item[:2]].append((item, worker))
        for span in reversed(engine.bus.open_spans):  # a context names only the innermost span
            if (worker := by_span.get(span.span_id)) is not None:
                by_span.setdefault(span._parent_id, worker)
                found[span.name, ""].append((OpenItem(span.name, "", span._started), worker))
        return found

    def note_session(self, start: Record) -> None:
        """Make a new session a part of the journey whose worker has started it."""
        ids = self._engine.ids_of(self._engine.env.active_process)
        if ids and ids[0] in self.journeys and start.correlation_id is not None:
            self.journeys.setdefault(start.correlation_id, self.journeys[ids[0]])

    def note_delivery(self, record: Record) -> None:
        """Make the work on a message of the run a part of the run's work."""
        key = record.correlation_id
        if not (passed(record.time - record["age"], now=self._until) or key in self.journeys):
            return
        self.deliveries += 1
        if key is not None:
            self.journeys.setdefault(key, key)

    def _spans_of_the_run(self) -> set[str | None]:
        """Return the ids of the open spans that started during the run, and of those in them."""
        found: set[str | None] = set()
        for span in self._engine.bus.open_spans:  # in the order of their starts
            if passed(span._started, now=self._until) or span._parent_id in found:
                found.add(span.span_id)
        return found

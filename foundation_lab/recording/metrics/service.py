"""The telemetry service: samples, handlers and open requests of a running simulation."""

from __future__ import annotations

import gc
import threading
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass
from functools import partial, wraps
from time import perf_counter  # noqa: TID251  (measures handlers, not the model)
from typing import TYPE_CHECKING, Any, Concatenate, ParamSpec, TypeVar

from foundation_lab.errors import MissingExtra, UnknownName
from foundation_lab.telemetry.callbacks import start_work
from foundation_lab.telemetry.events.telemetry import HandlerFailure
from foundation_lab.telemetry.masking import message_of
from foundation_lab.telemetry.pattern import dotted, full_name

if TYPE_CHECKING:
    from collections.abc import Callable

    import polars as pl

    from foundation_lab.recording.aggregates.sketch import Sketch
    from foundation_lab.recording.metrics.live import LiveSamples
    from foundation_lab.telemetry.metrics.metric import Metric
    from foundation_lab.telemetry.metrics.series import Latest, Series
    from foundation_lab.telemetry.pattern import EventName
    from foundation_lab.telemetry.record import Record

_P = ParamSpec("_P")
_T = TypeVar("_T")


def _locked(
    method: Callable[Concatenate[TelemetryService, _P], _T],
) -> Callable[Concatenate[TelemetryService, _P], _T]:
    @wraps(method)
    def locked(service: TelemetryService, /, *args: _P.args, **kwargs: _P.kwargs) -> _T:
        with service._lock:
            return method(service, *args, **kwargs)

    return locked


@dataclass
class HandlerHealth:
    """A handler that was registered with a `TelemetryService`.

    Attributes:
        id: Its id.
        pattern: The events that it receives.
        calls: The number of calls.
        rows: The number of events that it was given, those of failed calls included.
        errors: The number of calls that raised an exception.
        last_error: The last exception as text.
        seconds: The time in calls, by the wall clock; it is in no recording.
        waiting: The number of events that wait for the next call.
        attached: Whether it still receives events.
    """

    id: str
    pattern: str
    calls: int = 0
    rows: int = 0
    errors: int = 0
    last_error: str | None = None
    seconds: float = 0.0
    waiting: int = 0
    attached: bool = True

    def call(self, handler: Callable[[Any], object], events: Any, rows: int = 1) -> object:
        """Call the handler, count, and return its result; its exception is raised again."""
        self.calls += 1
        self.rows += rows
        begin = perf_counter()
        try:
            return handler(events)
        except Exception as error:
            self.errors += 1
            self.last_error = f"{type(error).__name__}: {message_of(error)}"
            raise
        finally:
            self.seconds += perf_counter() - begin


class TelemetryService:
    """Collects the samples of metrics while a simulation runs; `Simulation.observe` returns it.

    For a real application, `observe` of the result of `lab.record` returns it.

    A sample is taken at each time ``k * every``, after all events at that time, and covers the
    events since the previous sample. Sampling changes neither the run nor its recording.

    The live samples equal the samples computed from the recording, even if the simulation writes
    events to disk or keeps only aggregates.

    Examples:
        >>> from foundation_lab import Counter, Simulation, Workload, constant_rate
        >>> requests = Counter("requests_total", "request.finished", by=["outcome"])
        >>> sim = Simulation(seed=1)
        >>> shop = Workload(sim, "shop", constant_rate(2), lambda: None)
        >>> service = sim.observe(requests, every=10)
        >>> sim.run(until=25)
        >>> service.series(requests(outcome="ok"), start=10).select("time", "value").rows()
        [(10.0, 20.0), (20.0, 40.0)]
    """

    def __init__(
        self,
        sim: Any,  # a simulation, or what stands in for one in a real application
        samples: LiveSamples,
        lock: AbstractContextManager[object] | None = None,
    ) -> None:
        self._sim = sim
        self._lock = lock or nullcontext()  # held while the recorder is read, if threads emit
        self._samples = samples
        self._calls: list[Callable[[float], object]] = []
        self._health: dict[str, HandlerHealth] = {}
        self._batches: dict[str, tuple[str, Callable[[pl.DataFrame], object]]] = {}

    # -- Metrics -------------------------------------------------------------------------------

    @property
    def every(self) -> float:
        """The time between two samples in seconds."""
        return self._samples.every

    @_locked
    def observe(self, *metrics: Metric) -> None:
        """Collect more metrics; if the simulation keeps events, from the beginning of the run."""
        for metric in metrics:
            self._samples.declare(metric)

    @_locked
    def observe_runtime(self) -> None:
        """Collect figures about the Python interpreter and the engine, without any label.

        ``process_resident_memory_bytes``, ``process_cpu_seconds_total``, ``process_threads``,
        ``python_gc_collections_total``, ``simulation_queued_events``, ``simulation_processes`` and
        ``simulation_recorded_events_total``. They are in no recording.

        Raises:
            MissingExtra: The package psutil is not installed.
        """
        for name, read in {**interpreter_figures(), **engine_figures(self._sim)}.items():
            self._samples.probe(name, read)

    @_locked
    def series(
        self, metric: Metric | str, start: float | None = None, end: float | None = None
    ) -> pl.DataFrame:
        """Return the samples of a metric so far, as `Recording.series` does after the run.

        Args:
            metric: The metric, or the name of a declared or default one. Call a metric to select
                series: ``requests(outcome="error")``.
            start: The time of the first sample in seconds; by default the first that is kept.
            end: The time of the last sample, included.
        """
        return self._samples.frame(metric, start, end)

    @_locked
    def select(self, name: str, start: float, end: float) -> list[Series]:
        """Return the series that alert rules find under a name; see `SeriesSource`."""
        return self._samples.select(name, start, end)

    @property
    @_locked
    def names(self) -> list[str]:
        """The names under which alert rules can find series."""
        return self._samples.names

    @_locked
    def latest(self, name: str) -> Latest | None:
        """Return the newest sample of each series; see `Samples.latest`."""
        return self._samples.latest(name)

    @_locked
    def distribution(
        self, metric: Metric | str, start: float | None = None, end: float | None = None
    ) -> Sketch:
        """Return the distribution of a histogram's values after `start` and up to `end`."""
        return self._samples.distribution(metric, start, end)

    def on_tick(self, call: Callable[[float], object]) -> None:
        """Call a function with the time of each tick, after the samples were taken.

        As with all handlers, a generator runs as a process, and a coroutine as a task.
        """
        self._calls.append(call)

    # -- Handlers ------------------------------------------------------------------------------

    def attach(
        self,
        handler_id: str,
        pattern: EventName,
        handler: Callable[[Record], object],
        **options: Any,
    ) -> HandlerHealth:
        """Attach an event handler and measure it; arguments as in `Telemetry.attach`."""
        health = HandlerHealth(handler_id, dotted(pattern))
        measured = partial(health.call, handler)
        self._sim.telemetry.attach(handler_id, pattern, measured, **options)
        self._health[handler_id] = health
        return health

    @_locked
    def attach_batch(
        self, handler_id: str, event: EventName, handler: Callable[[pl.DataFrame], object]
    ) -> HandlerHealth:
        """Call a handler once a tick with all new events of one name, and at the end of each run.

        No event is lost: if the handler raises an exception, the same events are part of its next
        call, and the bus emits ``foundation.telemetry.handler.failure``.

        Args:
            handler_id: A unique id.
            event: The event's class or name.
            handler: Called with a frame: sequence, time (s) and the event's own fields.

        Raises:
            ValueError: The id is in use.
            UnknownName: The event does not exist.
        """
        if handler_id in self._batches or self._is_attached(handler_id):
            message = (
                f"A handler with id {handler_id!r} is already attached. Detach it first, or use a "
                "different id."
            )
            raise ValueError(message)
        name = full_name(event)
        self._batches[handler_id] = (name, handler)
        self._samples.collect(handler_id, name)
        health = self._health[handler_id] = HandlerHealth(handler_id, name)
        return health

    @_locked
    def detach(self, handler_id: str) -> None:
        """Remove a handler; `handlers` still lists it.

        A batched handler first receives the events that wait for it.

        Raises:
            UnknownName: No handler has this id.
        """
        if handler_id not in self._health:
            raise UnknownName.among("handler", handler_id, self._health)
        if handler_id in self._batches:
            self._deliver(handler_id)
            del self._batches[handler_id]
            self._samples.stop(handler_id)
        else:
            self._sim.telemetry.detach(handler_id)
        self._health[handler_id].attached = False

    @_locked
    def handlers(self) -> list[HandlerHealth]:
        """Return the health of all handlers that were attached here, detached ones included.

        Each item has the handler's `id`, its numbers of `calls` and `errors`, and its `last_error`.
        `rows` counts the events that it received, and `seconds` is the wall-clock time it took.
        """
        for handler_id, health in self._health.items():
            if handler_id in self._batches:
                health.waiting = self._samples.waiting(handler_id)
            else:
                health.attached = self._is_attached(handler_id)
        return list(self._health.values())

    # -- Requests ------------------------------------------------------------------------------

    def open_requests(self) -> pl.DataFrame:
        """Return the requests or spans that are in flight; see `Recording.open_requests`."""
        requests: pl.DataFrame = self._sim.recording.open_requests()
        return requests

    # -- Called by the simulation --------------------------------------------------------------

    @_locked
    def tick(self, number: int) -> None:
        """Take samples, and call the handlers of batches and ticks."""
        self._samples.advance(number)
        self.deliver()
        for call in self._calls:
            start_work(self._sim, call(number * self.every))

    @_locked
    def deliver(self) -> None:
        """Call the handlers of batches with the events that wait for them."""
        for handler_id in list(self._batches):
            if handler_id in self._batches:  # an earlier handler may detach it
                self._deliver(handler_id)

    def _is_attached(self, handler_id: str) -> bool:
        return any(attached.id == handler_id for attached in self._sim.telemetry.handlers())

    def _deliver(self, handler_id: str) -> None:
        name, handler = self._batches[handler_id]
        health, rows = self._health[handler_id], self._samples.batch(handler_id)
        if rows.is_empty():
            return
        try:
            health.call(lambda batch: start_work(self._sim, handler(batch)), rows, len(rows))
        except Exception:  # noqa: BLE001  (as for handlers of single events, the run continues)
            self._samples.put_back(handler_id, rows)
            failure = HandlerFailure(
                handler_id, name, str(health.last_error), health.errors, detached=False
            )
            self._sim.telemetry.emit(failure)


# -- Figures about the interpreter and the engine --------------------------------------------------

# Names and units are those of Prometheus' Python client where it has them.


def interpreter_figures() -> dict[str, Callable[[], float]]:
    """Return functions that read memory, processor time, threads and garbage collections."""
    try:
        import psutil  # noqa: PLC0415  (an extra)
    except ImportError as error:
        raise MissingExtra.of("psutil", "process") from error
    process = psutil.Process()
    return {
        "process_resident_memory_bytes": lambda: process.memory_info().rss,
        "process_cpu_seconds_total": lambda: sum(process.cpu_times()[:2]),
        "process_threads": threading.active_count,
        "python_gc_collections_total": lambda: sum(each["collections"] for each in gc.get_stats()),
    }


def engine_figures(sim: Any) -> dict[str, Callable[[], float]]:
    """Return functions that read the size of a simulation: its queue, processes and events."""
    if not hasattr(sim, "_later"):  # a real application
        return {}
    return {
        "simulation_queued_events": lambda: len(sim._later) + len(sim._ready) + len(sim._urgent),
        "simulation_processes": lambda: len(sim._living),
        "simulation_recorded_events_total": lambda: sim.telemetry.sequence,
    }

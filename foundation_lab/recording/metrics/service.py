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
from foundation_lab.telemetry.callbacks import WORK, start_work
from foundation_lab.telemetry.masking import message_of
from foundation_lab.telemetry.pattern import dotted

if TYPE_CHECKING:
    from collections.abc import Callable

    import polars as pl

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
        errors: The number of calls that raised an exception.
        last_error: The last exception as text.
        seconds: The time in calls, by the wall clock; it is in no recording.
        attached: Whether it still receives events.
    """

    id: str
    pattern: str
    calls: int = 0
    errors: int = 0
    last_error: str | None = None
    seconds: float = 0.0
    attached: bool = True

    def call(self, handler: Callable[[Record], object], record: Record) -> None:
        """Call and count the handler; its exception is raised again."""
        self.calls += 1
        begin = perf_counter()
        try:
            handler(record)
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
        telemetry = self._sim.telemetry

        def handle(record: Record) -> None:
            result = handler(record)
            if isinstance(result, WORK):  # started here, so that a failure to start is counted
                with telemetry.context(cause=record.sequence):
                    start_work(self._sim, result)

        telemetry.attach(handler_id, pattern, partial(health.call, handle), **options)
        self._health[handler_id] = health
        return health

    @_locked
    def detach(self, handler_id: str) -> None:
        """Remove a handler; `handlers` still lists it.

        Raises:
            UnknownName: No handler has this id.
        """
        if handler_id not in self._health:
            raise UnknownName.among("handler", handler_id, self._health)
        self._sim.telemetry.detach(handler_id)
        self._health[handler_id].attached = False

    @_locked
    def handlers(self) -> list[HandlerHealth]:
        """Return the health of all handlers that were attached here, detached ones included.

        Each item has the handler's `id`, its numbers of `calls` and `errors`, and its `last_error`.
        `seconds` is the wall-clock time that it took.
        """
        attached = {handler.id for handler in self._sim.telemetry.handlers()}
        for handler_id, health in self._health.items():
            health.attached = handler_id in attached
        return list(self._health.values())

    # -- Requests ------------------------------------------------------------------------------

    def open_requests(self) -> pl.DataFrame:
        """Return the requests or spans that are in flight; see `Recording.open_requests`."""
        requests: pl.DataFrame = self._sim.recording.open_requests()
        return requests

    # -- Called by the simulation --------------------------------------------------------------

    @_locked
    def tick(self, number: int) -> None:
        """Take samples, and call the handlers of ticks."""
        self._samples.advance(number)
        for call in self._calls:
            start_work(self._sim, call(number * self.every))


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
    if not hasattr(sim, "count_scheduled"):  # a real application
        return {}
    return {
        "simulation_queued_events": sim.count_scheduled,
        "simulation_processes": lambda: len(sim.living()),
        "simulation_recorded_events_total": lambda: sim.telemetry.sequence,
    }

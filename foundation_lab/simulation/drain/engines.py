"""What the drain phase needs from a `Simulation`, and the same for a plain SimPy environment."""

from __future__ import annotations

import math
from contextlib import contextmanager, suppress
from itertools import count
from typing import TYPE_CHECKING, Any, Final

import simpy
from simpy.events import Condition

from foundation_lab._user_code.own_code import is_installed_file
from foundation_lab.simulation.active_requests import busy_ids
from foundation_lab.simulation.coroutines import describe_wait
from foundation_lab.simulation.kernel import lowlevel
from foundation_lab.simulation.kernel.event_queue import PRIORITY
from foundation_lab.simulation.kernel.frames import frames_awaiting, frames_of
from foundation_lab.simulation.kernel.instant_hooks import is_alive, next_instant
from foundation_lab.simulation.kernel.kill_owned import close_all
from foundation_lab.simulation.kernel.process import Process
from foundation_lab.simulation.kernel.run_loop import PROGRESS_EVERY
from foundation_lab.simulation.kernel.timer import AFTER_ALL, Timer
from foundation_lab.simulation.kernel.waiting import (
    FaultWait,
    FutureEnd,
    WorkEnd,
    blocked,
    describe_event,
)
from foundation_lab.telemetry.context import Context
from foundation_lab.units.instants import passed

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Mapping, Sized
    from types import FrameType

    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.simulation.simpy_recording.run import RecordedRun
    from foundation_lab.telemetry.bus import Telemetry
    from foundation_lab.telemetry.pattern import EventName
    from foundation_lab.telemetry.record import Record

_NO_CONTEXT: Final = Context()

_STEPS_PER_PROCESS: Final = 3
"""A process that piles up takes a kilobyte or more, and must be closed in the end."""

_SEARCHING: Final = (simpy.PriorityResource, simpy.FilterStore)
_REQUESTS_PER_STEP: Final = 50
"""These go through their whole queue at each change, and so many entries cost as much as a step."""


class Engine:
    """A simulation after the end of its run. A *worker* is one of its processes or tasks.

    Attributes:
        sim: The simulation that records the events.
        env: The environment in which the model runs.
    """

    def __init__(self, sim: Simulation) -> None:
        self.sim = sim
        self.env: Any = sim
        self._alarm: Timer | None = None
        self._handlers = count()

    @property
    def bus(self) -> Telemetry:
        """The bus on which the model opens its spans."""
        return self.sim.telemetry

    @property
    def now(self) -> float:
        """The virtual time."""
        return float(self.env.now)

    def next_rank(self) -> int:
        """Return a number between those of all earlier and all later wake-ups."""
        return lowlevel.next_rank(self.env)

    def steps(self) -> int:
        """Return a measure of the effort so far: timers set, events emitted and memory held."""
        held = _STEPS_PER_PROCESS * len(self._living())
        return self.next_rank() + self.sim.telemetry.sequence + held

    def _living(self) -> Sized:
        return lowlevel.live_processes(self.sim)

    # -- Running -------------------------------------------------------------------------------

    @contextmanager
    def reopened(self) -> Iterator[None]:
        """Let the model emit events again, which are not kept."""
        self.sim.recorder.stop_keeping()
        self.sim.faults.admit_no_new()  # later faults say nothing about the run
        self.sim.load_limit_check.most_requests = math.inf  # the steps are limited instead
        with self.sim.telemetry._reopened():
            yield

    def watch(
        self,
        events: Iterable[EventName],
        handler: Callable[[Record], object],
        where: Mapping[str, object] | None = None,
    ) -> str:
        """Call a handler with each of some events that has the fields in `where`; return its id.

        An event with a handler costs several times as much, but one that `where` rejects does not.
        """
        name = f"drain {next(self._handlers)}"
        return self.sim.telemetry.attach_many(name, events, handler, where=where, on_error="raise")

    def run(self, on_steps: Callable[[], object]) -> None:
        """Run until `stop` is called, and call a function every few thousand steps."""
        self.sim.run(progress=lambda _: on_steps())

    def stop(self) -> None:
        """End `run`."""
        self.sim.stop()

    def set_alarm(self, delay: float, call: Callable[[], object]) -> None:
        """Call a function after a delay, instead of any that was set before.

        It comes last in its instant, when any exception of that instant has been raised.
        """
        if self._alarm is not None:
            self._alarm.cancel()
        self._alarm = Timer(self.sim, self.now + delay, call, last=True)

    def workloads(self) -> list[Any]:
        """Return the components that send requests, and can be stopped."""
        components: list[Any] = list(self.sim.components.values())
        return [each for each in components if each.kind == "workload" and hasattr(each, "stop")]

    def close(self) -> None:
        """Run the cleanup code of all workers."""
        close_all(self.sim)

    # -- The schedule --------------------------------------------------------------------------

    def next_time(self) -> float:
        """Return the time of the model's next step. Sampling its metrics is not one."""
        return next_instant(self.sim)

    def has_wake_up(self, set_before: int, due_before: float) -> bool:
        """Return whether a wake-up is pending that was set before a rank, and is not too far."""
        return any(
            rank % PRIORITY < set_before and passed(time, now=due_before) and is_alive(rank, event)
            for time, rank, event in lowlevel.later_entries(self.sim)
        )

    # -- Workers -------------------------------------------------------------------------------

    def waits(self) -> dict[Any, Any]:
        """Return what each worker waits for. A worker that has taken a step has another value."""
        waits = {
            process: lowlevel.awaited_by(process) for process in lowlevel.live_processes(self.sim)
        }
        if (loop := self.sim.coroutine_runner.loop) is not None:
            waits |= {task: task._fut_waiter for task in loop.pending_tasks()}
        return waits

    def context_of(self, worker: Any) -> Context:
        """Return the request and the span for which a worker runs."""
        emitter = getattr(worker, "emitter", worker)
        return getattr(emitter, "context", _NO_CONTEXT)

    def ids_of(self, worker: Any) -> list[str]:
        """Return the correlation ids of the blocks that a worker is in, the outermost first."""
        blocks = self.bus._blocks.get(id(getattr(worker, "emitter", worker)), ())
        contexts = [*(block._before for block in blocks), self.context_of(worker)]
        return [each.correlation_id for each in contexts if each.correlation_id is not None]

    def busy_ids(self) -> tuple[str, ...]:
        """Return the correlation ids of the workers in the background."""
        return busy_ids(self.sim)

    def will_wake(self, worker: Any, wait: Any) -> bool:
        """Return whether a worker only waits for time to pass."""
        if isinstance(worker, simpy.Process):
            return _is_due(wait)
        if (event := getattr(wait, "event", None)) is not None:
            return _is_due(event)
        return wait is None or frames_of_worker(worker)[-1].f_code.co_name == "sleep"

    def needs_no_load(self, worker: Any, wait: Any) -> bool:
        """Return whether no newer work could end a worker's wait."""
        return isinstance(wait, FaultWait) or self.will_wake(worker, wait)

    def is_making_progress(self, wait: Any) -> bool:
        """Return whether a wait gets nearer to its end, although its worker takes no steps."""
        return isinstance(wait, WorkEnd)

    def holders_of(self, waits: Iterable[Any]) -> Iterator[Any]:
        """Yield the workers that hold the slots for which others wait."""
        seen = set()
        for wait in waits:
            resource = getattr(wait, "slots", None) or getattr(wait, "resource", None)
            if resource is not None and id(resource) not in seen:
                seen.add(id(resource))
                yield from (request.proc for request in getattr(resource, "users", ()))
                yield from (getattr(resource, "_holders", None) or tuple)()

    def describe_wait(self, worker: Any) -> str:
        """Return what a worker waits for in the end, and in which function of the model."""
        function, seen = "", set()
        while worker not in seen:
            seen.add(worker)
            own = [
                frame
                for frame in frames_of_worker(worker)
                if not is_installed_file(frame.f_code.co_filename)
            ]
            function = own[-1].f_code.co_name if own else function
            worker = awaited_worker(worker) or worker
        if type(worker) is Process:
            words = blocked([worker])[0].waiting_for
        elif isinstance(worker, simpy.Process):
            words = describe_event(worker.target)
        else:
            words = describe_wait(worker)
        words = words.partition(" (capacity")[0]  # a list of all holders follows
        return f"{words}, in `{function}`" if function else words


class PlainEngine(Engine):
    """A plain SimPy environment after the end of its run. Its load cannot be stopped."""

    def __init__(self, run: RecordedRun) -> None:
        super().__init__(run.sim)
        self.env = run.env
        self._run = run
        self._is_stopped = False
        self._timeout: simpy.Event | None = None
        self._counted = self._weighted = super().steps()
        self._weight_in_run = self._weight(0.5)  # if the queues grew evenly

    @property
    def bus(self) -> Telemetry:
        """The bus on which the model opens its spans."""
        return self._run._bus or self.sim.telemetry

    def steps(self) -> int:
        """Return the effort so far, in which a step weighs more as SimPy's slow queues grow."""
        before, self._counted = self._counted, super().steps()
        weight = max(self._weight() / self._weight_in_run, 1)
        self._weighted += round((self._counted - before) * weight)
        return self._weighted

    def _living(self) -> Sized:
        return self._run.living

    def _weight(self, share: float = 1) -> float:
        resources = (watch.resource for watch in self._run._watches.values())
        slow = (each for each in resources if isinstance(each, _SEARCHING))
        longest = max((len(each.put_queue) + len(each.get_queue) for each in slow), default=0)
        return 1 + share * longest / _REQUESTS_PER_STEP

    @contextmanager
    def reopened(self) -> Iterator[None]:
        """Let the model emit its spans again."""
        from foundation_lab.simulation.simpy_recording.block import resumed  # noqa: PLC0415  (slow to load)

        with super().reopened(), self.bus._reopened(), resumed(self._run):
            yield

    def run(self, on_steps: Callable[[], object]) -> None:
        """Run until `stop` is called; a real-time environment too runs as fast as it can."""
        self._is_stopped = False
        while True:
            for _ in range(PROGRESS_EVERY):
                if self._is_stopped:
                    return
                simpy.Environment.step(self.env)
            on_steps()

    def stop(self) -> None:
        """End `run`."""
        self._is_stopped = True

    def set_alarm(self, delay: float, call: Callable[[], object]) -> None:
        """Call a function after a delay, instead of any that was set before."""
        if self._timeout is not None and self._timeout.callbacks:
            self._timeout.callbacks.clear()
        alarm: Any = simpy.Event(self.env)
        self._timeout = alarm
        alarm._ok, alarm._value, alarm.callbacks = True, None, [lambda _: call()]
        self.env.schedule(alarm, AFTER_ALL, delay)

    def close(self) -> None:
        """Run the cleanup code of all processes."""
        for process in list(self._run.living):
            with suppress(Exception):
                lowlevel.generator_of(process).close()

    def next_time(self) -> float:
        """Return the time of the model's next step."""
        return float(self.env.peek())

    def has_wake_up(self, set_before: int, due_before: float) -> bool:
        """Return whether a wake-up is pending that was set before a rank, and is not too far."""
        return any(
            rank < set_before and passed(time, now=due_before) and event.callbacks
            for time, _, rank, event in self.env._queue
        )

    def waits(self) -> dict[Any, Any]:
        """Return what each process waits for."""
        return {process: lowlevel.awaited_by(process) for process in self._run.living}

    def context_of(self, worker: Any) -> Context:
        """Return the span for which a process runs."""
        return super().context_of(getattr(self.bus, "_emitters", {}).get(worker))


def _is_due(wait: Any) -> bool:
    """Return whether a wait ends by itself, as a number of seconds or any number of timeouts do."""
    if isinstance(wait, Condition) and not wait.triggered:
        return all(map(_is_due, wait._events))
    return type(wait) is int or bool(getattr(wait, "triggered", False))


def awaited_worker(worker: Any) -> Any:
    """Return the process or task for whose end a worker waits, if any."""
    wait = lowlevel.awaited_by(worker) if isinstance(worker, simpy.Process) else worker._fut_waiter
    wait = getattr(wait, "event", wait)
    if isinstance(wait, FutureEnd):
        wait = wait.future
    if isinstance(wait, simpy.Process):
        return wait if wait.is_alive else None
    return wait if hasattr(wait, "_fut_waiter") else None


def frames_of_worker(worker: Any) -> list[FrameType]:
    """Return the frames in which a worker is suspended, the outermost first."""
    if not isinstance(worker, simpy.Process):
        return list(frames_awaiting(worker.get_coro()))
    return frames_of(worker)

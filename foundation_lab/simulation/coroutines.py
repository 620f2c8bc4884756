"""Coroutines in virtual time: asyncio code and processes share one clock.

```python
async def customer(sim, breaker):
    await asyncio.sleep(3)
    await sim.do(breaker.call(lambda: fetch()))  # a service call, from a coroutine

def process(sim):
    yield 3.0
    yield from sim.call(fetch())                 # a coroutine, from a process

sim.run_async(customer(sim, breaker))
```

The loop and its clock are in `virtual_runtime`, which is imported on first use; see `loop_class`.
This is the only module of the engine that names its types.
"""

# ruff: noqa: PLC0414  (the rest of the engine takes these types from here)
from __future__ import annotations

import re
from contextlib import ExitStack, contextmanager, suppress
from contextvars import copy_context
from typing import TYPE_CHECKING, Any, Final, cast

import simpy

from foundation_lab._interface import loop_class
from foundation_lab.errors import TaskFailed
from foundation_lab.simulation.calls.delegated_call import DelegatedCall
from foundation_lab.simulation.kernel import lowlevel
from foundation_lab.simulation.kernel.process import ABANDONED
from foundation_lab.simulation.kernel.waiting import Ongoing

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine, Generator, Iterator

    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.simulation.kernel.process import Process
    from foundation_lab.simulation.kernel.waiting import Blocked
    from foundation_lab.virtual_runtime.asyncio_loop.executor import Inline
    from foundation_lab.virtual_runtime.asyncio_loop.loop import VirtualLoop as VirtualLoop
    from foundation_lab.virtual_runtime.clocks.clock import VirtualClock
    from foundation_lab.virtual_runtime.real_io.poller import Poller
    from foundation_lab.virtual_runtime.tasks.handles import TimerHandle as TimerHandle
    from foundation_lab.virtual_runtime.tasks.tasks import (
        EventFuture as EventFuture,
        Task as Task,
        TaskEmitter as TaskEmitter,
    )

_AWAITED_GENERATOR: Final = re.compile(
    r"generator can't be used in 'await'|'generator' object can't be awaited"
)
"""Python's wording up to version 3.13, and from 3.14 on."""


class Coroutines:
    """Runs the coroutines of a simulation; its methods are described in `Simulation`.

    Attributes:
        loop: The event loop; ``None`` until the first coroutine.
        clock: What `time` and `datetime` show; ``None`` until it is needed.
        executor: Replaces the loop's default executor while threads are virtual.
        rest_of_run: Blocks that end with the present run; ``None`` outside of runs.
        poller: The poller of real files; ``None`` until it is needed.
        loops_are_blocked: Whether a coroutine is in a blocking call; see `block_the_loop`.
        ended_tasks: Names of the tasks that were left at the end of the last `run`, and cancelled.
        has_failed_jobs: Whether a function has raised in the default executor of a loop.
    """

    def __init__(self, sim: Simulation) -> None:
        self._sim = sim
        self.loop: VirtualLoop | None = None
        self.clock: VirtualClock | None = None
        self.executor: Inline | None = None
        self.rest_of_run: ExitStack | None = None
        self.poller: Poller | None = None
        self.loops_are_blocked = False
        self.ended_tasks: tuple[str, ...] = ()
        self.has_failed_jobs = False

    def event_loop(self, options: dict[str, Any]) -> VirtualLoop:
        """Return the event loop; see `Simulation.event_loop`."""
        loop = self.loop
        if loop is None or loop.is_closed() or (loop.apart and not loop.is_running()):
            self.loop = loop = cast("VirtualLoop", loop_class.load()(self._sim, **options))
        elif options:
            message = (
                f"Cannot set {', '.join(options)}, because the simulation already has an event "
                "loop. Close that loop first."
            )
            raise ValueError(message)
        return loop

    @contextmanager
    def running(self) -> Iterator[None]:
        """Make the event loop, if any, the running one in a run; raise unhandled exceptions."""
        loop, outer = self.loop, self.rest_of_run
        try:
            if loop is None or loop.is_closed() or loop.is_running() or loop.apart:
                with ExitStack() as self.rest_of_run:  # a process may start the first coroutine
                    yield
                return
            with loop.running():
                yield
                loop.find_dropped()
            loop.raise_unhandled()
        except (TypeError, TaskFailed) as error:
            _explain_awaited_generator(error)
            raise
        finally:
            self.rest_of_run = outer

    def in_real_time(self, progress: Callable[[float], object]) -> Callable[[float], object]:
        """Return a function that reports progress, and sees the real clocks meanwhile."""

        def report(now: float) -> object:
            if self.clock is None:
                return progress(now)
            with self.clock.hidden():
                return progress(now)

        return report

    def run(self, coroutine: Coroutine[Any, Any, Any], name: str | None) -> Any:
        """Run a coroutine to its end; see `Simulation.run_async`."""
        loop = self._sim.event_loop()
        if loop.is_running() or self._sim.active_process is not None:
            coroutine.close()
            raise RuntimeError(
                "The simulation is already running. Call the coroutine with 'yield from "
                "sim.call(coroutine)' in a process, or with 'await' in another coroutine."
            )
        try:
            result = loop.run_until_complete(self._sim.task(coroutine, name=name))
        except BaseException as error:
            _explain_awaited_generator(error)
            try:
                loop.close()
            except BaseException as later:  # noqa: BLE001  (the first error is raised)
                error.add_note(
                    f"Another error occurred while cancelling the remaining tasks: {later!r}"
                )
            for line in loop.explanations():
                error.add_note(line)
            raise
        self.ended_tasks = tuple(task.get_name() for task in loop.pending_tasks())
        loop.close()
        loop.raise_unhandled()
        if loop.network.remote_loop is None:  # else a block of virtual time does it at its end
            loop.network.fault_check.raise_unapplied()
        loop.clock.follow_result(result)
        return result

    async def do(self, generator: Generator[Any, Any, Any], name: str | None) -> Any:
        """Run a generator in a process, and return its result; see `Simulation.do`."""
        sim = self._sim
        _require_loop_of(sim)
        loop = sim.event_loop()
        emitter: Any = sim.active_process
        words = getattr(emitter, "name", None) if name is None else name
        work = generator.wait() if isinstance(generator, Ongoing) else generator
        delegated = DelegatedCall(work, copy_context().run)
        process = sim.process(delegated, name=words)
        process.caller = loop.running_emitter() if emitter is None else emitter
        try:
            return await loop.future_of(process)
        except GeneratorExit:
            if process.is_alive:
                process.caller = ABANDONED
                process.interrupt("the coroutine was closed")
            raise
        except BaseException as error:
            if process.is_alive:
                process.caller = ABANDONED
                failure = await _end(process, loop)
                if failure is not None:
                    raise failure from None
            elif process.ok and not delegated.undo(process.value):
                owner = process.context.owner
                if owner is None or not owner.over:  # a crashed agent gets no result
                    loop.cancel_at_next_wait(error)
                    return process.value
            raise
        finally:
            if emitter is not None:
                emitter.cause = max(emitter.cause, process.cause)

    def blocked_tasks(self) -> list[Blocked]:
        """Return what each task waits for, including tasks in threads."""
        threads = (
            getattr(lowlevel.awaited_by(process), "loop", None)
            for process in lowlevel.live_processes(self._sim)
        )
        loops = [loop for loop in dict.fromkeys([self.loop, *threads]) if loop is not None]
        return [blocked for loop in loops for blocked in loop.blocked_tasks()]


def describe_wait(task: object) -> str:
    """Return a description of what a task waits for."""
    return str(loop_class.load().describe_wait(task))


def _require_loop_of(sim: Simulation) -> None:
    """Raise `RuntimeError` outside of the simulation's loops, where a wait would never end."""
    import asyncio  # noqa: PLC0415  (slow to import)

    loop = asyncio._get_running_loop()
    if getattr(loop, "sim", None) is not sim:
        raise RuntimeError(
            f"This coroutine is running on {loop!r}, which is not an event loop of {sim!r}. Run "
            "it with sim.run_async(...) or, in a test, use the 'virtual_time' fixture with "
            "loop_scope='function'."
        )


async def _end(process: Process, loop: VirtualLoop) -> BaseException | None:
    """Interrupt a process and wait for its end, even if the wait is cancelled.

    Return the exception that ended the process, unless it is the interrupt.
    """
    while process.is_alive:
        process.interrupt("the task was cancelled")
        with suppress(BaseException):  # the process's exception is checked below
            await loop.future_of(process)
    error = None if process.ok else process.value
    return None if isinstance(error, simpy.Interrupt) else error


def _explain_awaited_generator(error: BaseException) -> None:
    """Add the remedy to Python's error for ``await`` before a generator, such as a service call."""
    if isinstance(error, TypeError | TaskFailed) and _AWAITED_GENERATOR.search(str(error)):
        remedy = ". To call a service from a coroutine, use 'await sim.do(db.request())'."
        error.args = (str(error).removesuffix(remedy) + remedy,)

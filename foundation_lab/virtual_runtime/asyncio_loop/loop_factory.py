"""A factory of virtual event loops, for runners that create their own loop."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from foundation_lab.simulation.engine import Simulation

if TYPE_CHECKING:
    from foundation_lab.virtual_runtime.asyncio_loop.loop import VirtualLoop


class LoopFactory:
    """Creates event loops, each on the clock of a new simulation.

    Use it wherever a loop factory is expected: ``asyncio.Runner(loop_factory=LoopFactory())``,
    ``anyio.run(main, backend_options={"loop_factory": LoopFactory()})``, the hook
    ``pytest_asyncio_loop_factories``, which returns ``{"virtual": LoopFactory()}``. For an existing
    simulation, pass `Simulation.event_loop` instead.

    All virtual loops follow these rules:

    - Callbacks that are due at the same time run in the order in which they were scheduled. One
      scheduled in the past runs immediately, and one at infinity never runs. A cancelled timer
      neither advances the clock nor keeps a run alive.
    - A process starts before anything else that is scheduled for the same instant; a task starts in
      the order of scheduling.
    - Tasks are numbered, and the number is their hash, so hashes are reproducible. The same holds
      for futures that wait for an event or an executor, but not for plain futures or tasks from
      your own task factory. Unnamed tasks are ``Task-1`` and so on in each loop.
    - `asyncio.as_completed` starts coroutines in the order of its arguments, unless you imported
      the function by name before the loop began to run.
    - Callbacks, and functions run by `asyncio.to_thread`, have the context of the task that
      scheduled them. After ``sim.do`` or ``sim.call``, the call's last event is recorded as the
      cause of the caller's next event.
    - If a process is interrupted at a plain ``yield coroutine()``, the coroutine is cancelled, and
      the process does not wait for it to end. At ``yield task``, the task is not cancelled. If the
      task has just ended, the process gets the result first, and the interrupt at its next wait.
    - When a task returns a connection or token, ownership passes to its parent task.
    - At the end, tasks are cancelled and asynchronous generators closed in the order in which they
      started.
    - An exception that no task awaits is raised as `TaskFailed`, or added as a note to the
      exception of the main coroutine. ``sim.run`` and ``sim.check_invariants`` raise the exceptions
      reported so far. If you set your own exception handler, it receives them instead.
    - A task that a finalizer starts cannot fail the run, and is not run when schedules are
      explored.
    - Threads that coroutines start take turns on the simulation's clock, which waits for them.
      Older threads may use ``call_soon_threadsafe``, but they do not stop the clock, and the timing
      of their calls is not reproducible.
    - The loop detects a busy wait after 100,000 clock reads in one callback (option
      `reads_at_once`), or after a million callbacks at one instant (`callbacks_at_once`). The
      option `read_cost` advances ``loop.time()`` on every read.
    - Outside `virtual_time`, `random` and `uuid.uuid4` depend on the seed only while the loop runs.
      Afterwards, `random` continues from its earlier state.
    - Debug mode does not report slow callbacks, because it would measure them in real time.

    A task's events inherit the node, correlation id and cause of the code that created the task.

    Args:
        seed: The seed of each simulation.
        options: Keyword arguments for each `VirtualLoop`.

    Attributes:
        sim: The simulation of the latest loop.

    Examples:
        >>> import asyncio
        >>> from foundation_lab import LoopFactory
        >>> factory = LoopFactory()
        >>> with asyncio.Runner(loop_factory=factory) as runner:
        ...     runner.run(asyncio.sleep(3600))
        >>> factory.sim.now
        3600.0
    """

    def __init__(self, seed: int = 0, **options: Any) -> None:
        self.sim: Simulation | None = None
        self._seed = seed
        self._options = options

    def __call__(self) -> VirtualLoop:
        """Return a new event loop with its own simulation."""
        self.sim = Simulation(self._seed)
        return self.sim.event_loop(**self._options)

"""An asyncio event loop on the virtual clock.

Each callback is an entry of the simulation's queue, in the order of (time, priority, sequence) of
all events, so tasks and processes of one instant alternate, first in, first out. When nothing is
left at an instant, the clock moves to the next one without sleeping.

Each task has a telemetry context, and tasks are listed in a fixed order. Exceptions of tasks and
callbacks are kept, and raised at the end.

A host and a port stand for a server in memory if there is one. Otherwise real sockets are used, but
only on the loopback interface: the addresses of hosts in memory are made up, and must not reach a
real network. The loop is asyncio's selector loop without its run loop and its wake-up socket.

`Coroutines` makes and runs it; `Call` lets processes wait for its tasks.
"""

from __future__ import annotations

import asyncio
import errno
import signal
import socket
import sys
import threading
import weakref
from asyncio.sslproto import SSLProtocol
from collections import deque
from contextlib import contextmanager, nullcontext, suppress
from contextvars import Context as Variables, copy_context
from functools import cached_property, wraps
from heapq import heappush
from inspect import iscoroutinefunction
from itertools import count
from math import inf, isnan
from typing import TYPE_CHECKING, Any, Final
from weakref import WeakKeyDictionary, WeakValueDictionary

from simpy.core import EmptySchedule, StopSimulation

from foundation_lab._interface.interrupts import collect
from foundation_lab.errors import LivelockError, SchedulingError, TaskFailed
from foundation_lab.simulation.kernel import lowlevel
from foundation_lab.simulation.kernel.events import GONE, Event
from foundation_lab.simulation.kernel.finalizers import is_finalizing
from foundation_lab.simulation.kernel.holds import hold_for
from foundation_lab.simulation.kernel.run_loop import process_until_stopped
from foundation_lab.simulation.kernel.waiting import DescribedWait
from foundation_lab.telemetry.masking import message_of
from foundation_lab.virtual_runtime.asyncio_loop.executor import (
    POLL,
    ClockHold,
    Inline,
    Workers,
    is_running_code,
)
from foundation_lab.virtual_runtime.clocks.clock import READS_AT_ONCE, clock_of
from foundation_lab.virtual_runtime.clocks.readings import Exact, Lateness
from foundation_lab.virtual_runtime.network.memory import (
    NO_SERVER,
    network_of,
)
from foundation_lab.virtual_runtime.network.relay import Relay, other_end
from foundation_lab.virtual_runtime.real_io.peers import INTERNET, describe_file, is_loopback
from foundation_lab.virtual_runtime.real_io.poller import PATIENCE, RealWait, poller_of
from foundation_lab.virtual_runtime.real_io.system import PolledSelector, start_child
from foundation_lab.virtual_runtime.real_threads.real_threads import waits_for_its_turn
from foundation_lab.virtual_runtime.tasks.blocking import (
    refuse_blocking_clients,
    resume_running_loop,
    suspend_running_loop,
)
from foundation_lab.virtual_runtime.tasks.handles import SleepingTasks, SoonHandle, TimerHandle
from foundation_lab.virtual_runtime.tasks.tasks import (
    EMITTER,
    EventFuture,
    Numbered,
    Task,
    TaskEmitter,
    blocked_tasks,
    cancel_unless_done,
    describe_wait,
    line_of_task,
)

if TYPE_CHECKING:
    from asyncio import BaseEventLoop as _Loop
    from collections.abc import Callable, Iterator
    from concurrent.futures import Executor
    from contextlib import AbstractContextManager

    import simpy

    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.simulation.kernel.waiting import Blocked
    from foundation_lab.virtual_runtime.clocks.readings import Reading
else:
    _Loop = asyncio.SelectorEventLoop

NO_TLS: Final = "Simulated hosts do not support TLS. Omit ssl, or use http:// instead of https://."


_new_task: Final[Any] = asyncio.Task.__new__
_start_task: Final[Any] = asyncio.Task.__init__
_CHECK_OF_A_DEADLINE: Final = asyncio.Timeout.reschedule.__code__  # it reads the time, too

DESTROYED = "Task was destroyed but it is pending!"
"""What asyncio reports when a task that waits is garbage-collected."""


CALLBACKS_AT_ONCE: Final = 1_000_000
"""Default maximum of callbacks at one instant."""

END_OF_SLEEP: Final[Any] = asyncio.futures._set_result_unless_cancelled  # type: ignore[attr-defined]
"""The callback that ends an `asyncio.sleep`; see `SleepingTasks`."""


class VirtualLoop(_Loop):
    """An event loop on the clock of a simulation; made by `Simulation.event_loop`.

    Args:
        sim: The simulation.
        executor: Runs the functions of `run_in_executor` and `asyncio.to_thread`: `Inline`, the
            default, calls them at once; `Workers` uses real threads, for which the clock waits.
        reads_at_once: Maximum number of clock readings by one callback; more are a busy wait.
        callbacks_at_once: Maximum number of callbacks at one instant, likewise.
        read_cost: Seconds by which each call of `time` advances the clock reading. Use it for code
            that waits until a deadline and then expects the clock to be past it (comparing deadline
            ``<`` now instead of ``<=``).
        uptime: Clock that `time` reads instead of the virtual time, as in `virtual_time`.
        apart: Whether callbacks run only while the loop itself is run, like those of a real loop;
            by default, they run whenever the simulation does.

    Attributes:
        is_remote: Whether the loop is that of other machines, and continues while a coroutine
            blocks its own loop.
        program: The program of a host that has created the loop, if any.
        clock: What `time` and `datetime` show while the loop runs.
        has_run: Whether `run_forever` or `run_until_complete` was called.
        unhandled: Contexts of unhandled exceptions; see `raise_unhandled`.
    """

    is_remote = False
    _closed: bool
    _thread_id: int | None
    _debug: bool
    _check_closed: Callable[[], None]
    _check_callback: Callable[[object, str], None]
    _check_thread: Callable[[], None]
    _task_factory: Any

    def __init__(
        self,
        sim: Simulation,
        *,
        executor: Inline | Workers | None = None,
        reads_at_once: int = READS_AT_ONCE,
        callbacks_at_once: int = CALLBACKS_AT_ONCE,
        read_cost: float = 0.0,
        uptime: tuple[Lateness, Reading] | None = None,
        apart: bool = False,
    ) -> None:
        self.clock = clock_of(sim)
        self._shows_clock = uptime is None  # else the block of virtual time shows its own
        if uptime is None:
            uptime = Lateness(read_cost), Exact(sim.now)
            if not self.clock.is_in_a_block:
                self.clock.cost = uptime[0].cost
        asyncio.BaseEventLoop.__init__(self)
        self._transports: Any = WeakValueDictionary()
        self._unix_server_sockets: dict[Any, int] = {}
        self._replaced_handlers: dict[int, Any] = {}
        self._children: list[RealWait] = []
        self._lateness, self._reading = uptime
        self.sim = sim
        self._ahead = self._now() - sim.now
        self.numbers = count(1)
        self.reads_at_once = reads_at_once
        self.callbacks_at_once = callbacks_at_once
        self._asyncgens: Any = Numbered()
        self._due: Any = self._on_event  # one bound method for all handles
        self._line_up: Any = lowlevel.ready_entries(sim).append
        self._woken: Any = self._wake
        self._sleeping = SleepingTasks()
        self._sleeping.until, self._sleeping.rank = -inf, -1
        self._here = False
        self._inbox: deque[Any] = deque()
        self._instant = self._read_at = -inf
        self._callbacks = 0
        self._tasks: list[weakref.ref[Any]] = []
        self._of_finalizers = Numbered()
        self._cleanup_size = 1000
        self._names: Iterator[object] = count(1)
        self.unhandled: list[dict[str, Any]] = []
        self._kept: set[int] = set()
        self.apart = apart
        self.has_run = False
        self._has_default_executor = executor is None
        self.executor = Inline() if executor is None else executor
        self.network = network_of(sim)
        self.program = self.network.running_program() if apart else None
        if self.program is not None:
            self.program.add_loop(self)
            self._names = map(f"{{}} of {self.program.name}".format, count(1))
        self.hold = ClockHold(self)
        self.woken = threading.Event()
        self._halt: Event | None = None
        self._idle: Idle | None = None

    def __del__(self) -> None:
        """Do not warn: an unclosed loop holds no resources of the operating system."""

    # -- running -------------------------------------------------------------------------------

    @contextmanager
    def entered(self, *, here: bool = True) -> Iterator[None]:
        """Make this the running loop in the block, even inside of another one, as in Jupyter.

        Args:
            here: Whether callbacks run when they are due, and not in a virtual thread.
        """
        outer = suspend_running_loop()
        before, self._thread_id = self._thread_id, threading.get_ident()
        was_here, self._here = self._here, here
        coroutines = self.sim.coroutine_runner
        beside, coroutines.loop = coroutines.loop, self
        sys.set_asyncgen_hooks(
            firstiter=self._asyncgen_firstiter_hook,  # type: ignore[attr-defined]
            finalizer=self._asyncgen_finalizer_hook,  # type: ignore[attr-defined]
        )
        asyncio._set_running_loop(self)
        poller_of(self.sim).wake()
        try:
            with as_completed_in_order(self), self._clock_shown():
                yield
        finally:
            resume_running_loop(outer)
            self._thread_id, self._here = before, was_here
            coroutines.loop = beside

    @contextmanager
    def running(self) -> Iterator[None]:
        """Make this the running loop of a run, with seeded functions for libraries."""
        sim = self.sim
        with (
            self._clock_shown(),
            sim.stream.shared(),
            refuse_blocking_clients(sim, in_a_run=True),
            self.entered(),
        ):
            yield

    def run_forever(self) -> None:
        """Run the simulation until `stop` is called.

        Raises:
            DeadlockError: No events are left; the message lists what each task and process waits
                for.
        """
        self._check_closed()
        self._check_running()
        self.has_run = True
        block = getattr(lowlevel.generator_of(self.sim.active_process), "block", None)
        try:
            if block is None:
                self._run_here()
            else:
                self._run_in_a_thread(block)
        finally:
            if self._halt is not None:
                lowlevel.mark_done(self._halt)
                with suppress(ValueError):
                    self._inbox.remove(self._halt)
                self._halt = None

    def stop(self) -> None:
        """End the run after the events that are already due at this instant."""
        if self._halt is None:
            self._halt = Event(self.sim)
            lowlevel.mark_triggered(self._halt)
            lowlevel.set_waiter(self._halt, self._stop_here)
            self._line_up(self._halt)

    def close(self) -> None:
        """Cancel remaining tasks, wait for their end in virtual time, and cancel all callbacks.

        Raises:
            DeadlockError: A cancelled task waits forever.
        """
        if self._closed or self.is_running():
            self._close_now()  # does nothing, or raises
            return
        try:
            self._end_tasks()
        finally:
            self.abandon()

    def abandon(self) -> None:
        """Close the loop without running it again: its tasks never continue."""
        if not self._closed:
            self.network.close(self)
            self._cancel_callbacks()
            self.executor.shutdown()
            if not self.apart:
                self.clock.threads.release()
            self._close_now()

    def freeze(self) -> None:
        """Withdraw the loop from the simulation, because its thread never continues.

        It stays open: other code may still complete futures that its tasks waited for.
        """
        self._cancel_callbacks()
        self._stop_watching()
        _stop_ordering(self)

    def scheduled_handles(self) -> list[Any]:
        """Return the callbacks and sleeps of this loop in the queue of the simulation."""
        entries = [place for _, _, place in lowlevel.later_entries(self.sim)]
        entries += lowlevel.ready_entries(self.sim)
        handles = (one for one in entries if type(one) in {TimerHandle, SleepingTasks, SoonHandle})
        return [one for one in handles if one._loop is self and not lowlevel.is_done(one)]

    # -- the clock -----------------------------------------------------------------------------

    def time(self) -> float:
        """Return the virtual time in seconds; see `Exact`.

        Raises:
            LivelockError: One callback reads the clock too often; the message names its line.
        """
        self.clock.count_reading(self.reads_at_once)
        if self.clock.is_shown or sys._getframe(1).f_code is not _CHECK_OF_A_DEADLINE:
            self._read_at = self.sim.now
        lateness = self._lateness
        lateness.late += lateness.cost
        return self._reading.seconds(self.sim.now + lateness.late)

    def call_soon(  # type: ignore[override]
        self, callback: Callable[..., object], *args: Any, context: Variables | None = None
    ) -> SoonHandle:
        """Call a function at this instant, after what is already due."""
        if self._closed:
            self._check_closed()
        if self._debug:
            self._check_thread()
            self._check_callback(callback, "call_soon")
        handle = SoonHandle(callback, args, self, context)
        self._line_up(handle)
        return handle

    def call_later(  # type: ignore[override]
        self,
        delay: float,
        callback: Callable[..., object],
        *args: Any,
        context: Variables | None = None,
    ) -> TimerHandle | SleepingTasks:
        """Call a function after `delay` virtual seconds; see `call_at`."""
        if delay is None:
            raise TypeError("delay must not be None")
        sim = self.sim
        when = sim.now + delay
        if self._closed or self._debug or not sim.now < when < inf:
            return self.call_at(self._now() + delay, callback, *args, context=context)
        if callback is not END_OF_SLEEP or context is not None:
            handle = TimerHandle(when + self._ahead, callback, args, self, context)
            self._schedule(handle, when)
            return handle
        rank = next(sim._eid)
        sleeping = self._sleeping
        if sleeping.until == when and sleeping.rank == rank - 1 and sleeping._waiter is not GONE:
            sleeping.rank = rank
            sleeping += args
            return sleeping
        self._sleeping = sleeping = SleepingTasks(args)
        sleeping.until = when
        sleeping.rank = rank
        sleeping._loop = self
        sleeping._waiter = self._woken
        heappush(sim._later, (when, rank, sleeping))  # as `schedule_at` does
        return sleeping

    def call_at(  # type: ignore[override]
        self,
        when: float,
        callback: Callable[..., object],
        *args: Any,
        context: Variables | None = None,
    ) -> TimerHandle:
        """Call a function at a virtual time, or at this instant if the time has passed.

        Calls for the same time run in the order in which they were scheduled. A call for infinity
        never runs, and keeps no run alive.

        Raises:
            SchedulingError: The time is not a number.
        """
        if when is None:
            raise TypeError("when cannot be None")
        if self._closed:
            self._check_closed()
        if self._debug:
            self._check_thread()
            self._check_callback(callback, "call_at")
        if self.clock.reads and self._shows_clock:
            self.clock.check_deadline(when, follows_loop_time=self._read_at == self.sim.now)
        now, late = self.sim.now, self._lateness.late
        time = self._reading.instant_of(when, now + late) - late
        handle = TimerHandle(when, callback, args, self, context)
        if time <= now:
            self._line_up(handle)
        elif time < inf:
            self._schedule(handle, time)
        elif isnan(when):
            raise SchedulingError(f"Cannot schedule a call at {when!r}. Pass a time in seconds.")
        return handle

    def call_at_instant(
        self, time: float, callback: Callable[..., object], *args: Any, context: Variables
    ) -> None:
        """Call a function at a time of the simulation, which may differ from that of the loop."""
        self._check_closed()
        handle = TimerHandle(time + self._ahead, callback, args, self, context)
        if time > self.sim.now:
            self._schedule(handle, time)
        else:
            self._line_up(handle)

    # -- tasks ---------------------------------------------------------------------------------

    def create_future(self) -> asyncio.Future[Any]:
        """Return a new future of asyncio's own class, which is awaited faster than a subclass."""
        return asyncio.Future(loop=self)

    def future_of(self, event: simpy.Event) -> EventFuture:
        """Return the future of an event or a process."""
        return EventFuture(event, self)

    def create_task(
        self, coro: Any, *, name: object = None, context: Variables | None = None, **options: Any
    ) -> Any:
        """Start a task.

        It inherits node, correlation id and cause from the process or task that starts it; its
        events have its name. Default names are ``Task-1`` and so on, counted for each loop.

        Args:
            coro: The coroutine.
            name: Name of the task.
            context: Context variables of the task; by default a copy of the current ones.
            options: ``eager_start``, from Python 3.12 on.
        """
        if self._closed:
            self._check_closed()
        if is_finalizing() and not poller_of(self.sim).is_of_a_suite:
            return self._task_of_a_finalizer(coro)
        factory = self._task_factory
        if factory is not None:
            if factory is not getattr(asyncio, "eager_task_factory", None):
                return self._made_elsewhere(factory, coro, name, context, options)
            if options.get("eager_start") is None:
                options["eager_start"] = True
        words = f"Task-{next(self._names)}" if name is None else str(name)
        sim = self.sim
        task = _new_task(Task)
        task.number = next(self.numbers)
        task.emitter = emitter = TaskEmitter.of(task, self, words)
        variables = copy_context() if context is None else context
        if context is None or options.get("eager_start"):  # a given context may be in use
            variables.run(EMITTER.set, emitter)
        if not options:
            _start_task(task, coro, loop=self, name=words, context=variables)
        else:
            before = lowlevel.switch_to(sim, emitter)
            try:
                _start_task(task, coro, loop=self, name=words, context=variables, **options)
            finally:
                lowlevel.switch_to(sim, before)
        self._remember(emitter)
        return task

    def known_tasks(self) -> list[Any]:
        """Return the tasks that are still referenced, in the order of their start."""
        return [task for known in self._tasks if (task := known()) is not None]

    def pending_tasks(self) -> list[Any]:
        """Return the tasks that are not done, in the order of their start."""
        return [task for task in self.known_tasks() if not task.done()]

    def blocked_tasks(self) -> list[Blocked]:
        """Return what each task that is not done waits for."""
        return blocked_tasks(self.pending_tasks())

    describe_wait = staticmethod(describe_wait)

    def running_emitter(self) -> TaskEmitter:
        """Return an emitter for the running task, which a custom task factory created."""
        task: Any = asyncio.current_task()
        return TaskEmitter.of(task, self, task.get_name())

    def cancel_at_next_wait(self, error: BaseException) -> None:
        """Cancel the running task at its next wait."""
        self.call_soon(cancel_unless_done, asyncio.current_task(), error)

    # -- unhandled exceptions ------------------------------------------------------------------

    def call_exception_handler(self, context: dict[str, Any]) -> None:
        """Pass an unhandled exception to the handler, and to a search."""
        if self.sim.disturber is not None:
            self.sim.disturber.exception_logged(context)
        super().call_exception_handler(context)

    def default_exception_handler(self, context: dict[str, Any]) -> None:
        """Log an unhandled exception, and keep it for `raise_unhandled`.

        Tasks that still wait at the end of a run may be destroyed.
        """
        if context.get("message") == DESTROYED and not self.sim.running:
            return
        super().default_exception_handler(context)
        self.unhandled.append(context)

    def find_unseen(self) -> None:
        """Report failed tasks whose result was never retrieved."""
        for task in self._unseen():
            task._log_traceback = False
            self.call_exception_handler(
                {
                    "message": "Task exception was never retrieved",
                    "exception": task._exception,
                    "task": task,
                }
            )

    def find_dropped(self) -> None:
        """Make failed tasks report their exceptions if nothing refers to the tasks.

        They report when they are destroyed. From Python 3.12 on, that takes a garbage collection,
        because the frames of their exceptions refer to them.
        """
        unseen = {task.number for task in self._unseen()}
        if not unseen <= self._kept:
            collect()
        self._kept = unseen

    def explanations(self) -> list[str]:
        """Return one line for each unhandled exception."""
        return [explain(context) for context in self.unhandled]

    def raise_unhandled(self) -> None:
        """Raise the unhandled exceptions, if any.

        An exception handler of your own (`set_exception_handler`) receives them instead.

        Raises:
            TaskFailed: Tasks or callbacks have failed; the message lists all of them.
        """
        if self.unhandled:
            contexts, self.unhandled = self.unhandled, []
            errors = [c["exception"] for c in contexts if c.get("exception") is not None]
            message = "\n".join(map(explain, contexts))
            raise TaskFailed(message, errors) from next(iter(errors), None)

    # -- connections ---------------------------------------------------------------------------

    async def create_connection(
        self, protocol_factory: Any, host: Any = None, port: Any = None, **options: Any
    ) -> Any:
        """Connect to a server; see `MemoryNetwork.connect`."""
        sock = options.get("sock")
        if sock is not None:
            relay = self._relays.pop(sock, None)
            end = None if relay is None else relay.hand_over()
            if end is None:
                return await super().create_connection(protocol_factory, host, port, **options)
            sock.close()  # the connection continues in memory alone
            return await self._start(end, protocol_factory, options)
        if host is None or port is None:
            raise ValueError(f"Both host and port are required, got host={host!r}, port={port!r}.")
        host, port = str(host), int(port)
        if self._is_elsewhere(host, port):
            return await super().create_connection(protocol_factory, host, port, **options)
        end = await self.network.open(self, host, port, options.get("local_addr"))
        if options.get("server_hostname") is None:
            options["server_hostname"] = host
        return await self._start(end, protocol_factory, options)

    async def sock_connect(self, sock: socket.socket, address: Any) -> None:
        """Connect a socket, also to a server in memory."""
        if sock.family not in INTERNET or poller_of(self.sim).peers.is_in_memory(sock.fileno()):
            await super().sock_connect(sock, address)
            return
        host, port = self.network.name_of(address[0]), int(address[1])
        is_stream = sock.type == socket.SOCK_STREAM
        if is_stream and not self._is_elsewhere(host, port):
            _, relay = await self.network.connect(self, Relay, host, port)
            relay.join(other_end(self.sim, sock), self.sim.telemetry.running)
            self._relays[sock] = relay
        else:
            if not host or is_loopback(host):
                self.network.before_real_connection(host)
                with suppress(ConnectionRefusedError):
                    await super().sock_connect(sock, address)
                    poller_of(self.sim).peers.note(sock.fileno())
                    return
            words = f"Connect call failed {address!r}: {NO_SERVER}"
            raise ConnectionRefusedError(errno.ECONNREFUSED, words)

    async def create_server(
        self, protocol_factory: Any, host: Any = None, port: Any = None, **options: Any
    ) -> Any:
        """Start a server; see `MemoryNetwork.serve`."""
        hosts = [host] if host is None or isinstance(host, str) else list(host)
        poller = poller_of(self.sim)
        if options.get("sock") is not None:
            return await super().create_server(protocol_factory, host, port, **options)
        may_be_real = poller.is_of_a_suite and not poller.serves_in_memory
        if may_be_real and self.program is None and all(map(is_loopback, hosts)):
            with suppress(PermissionError):  # in memory any port is allowed
                return await super().create_server(protocol_factory, host, port, **options)

        def encrypted() -> Any:
            return self._encrypted(protocol_factory(), None, options, server_side=True)

        factory = encrypted if options.get("ssl") else protocol_factory
        port = int(port or 0) or (next(poller.ports) if self.apart else 0)
        server = self.network.serve(self, factory, hosts, port)
        if options.get("start_serving", True):
            await server.start_serving()
        return server

    async def getaddrinfo(self, host: Any, port: Any, **options: Any) -> list[tuple[Any, ...]]:
        """Return the address of a host, without asking a name server; every name has one."""
        name = host.decode() if isinstance(host, bytes) else host or "localhost"
        is_datagram = options.get("type") == socket.SOCK_DGRAM
        kind = socket.SOCK_DGRAM if is_datagram else socket.SOCK_STREAM
        protocol = socket.IPPROTO_UDP if is_datagram else socket.IPPROTO_TCP
        if name == "::1" or (name == "localhost" and options.get("family") == socket.AF_INET6):
            return [(socket.AF_INET6, kind, protocol, "", ("::1", int(port or 0), 0, 0))]
        address = (self.network.address_of(name), int(port or 0))
        return [(socket.AF_INET, kind, protocol, "", address)]

    async def getnameinfo(
        self,
        sockaddr: Any,
        flags: int = 0,  # noqa: ARG002  (asyncio's signature)
    ) -> tuple[str, str]:
        """Return the name of a host in memory."""
        return self.network.name_of(sockaddr[0]), str(sockaddr[1])

    # -- threads -------------------------------------------------------------------------------

    def call_soon_threadsafe(  # type: ignore[override]
        self, callback: Callable[..., object], *args: Any, context: Variables | None = None
    ) -> SoonHandle:
        """Call a function at this instant; safe to call from other threads."""
        if self._closed:
            self._check_closed()
        if self._debug:
            self._check_callback(callback, "call_soon_threadsafe")
        handle = SoonHandle(callback, args, self, context)
        self._line_up(handle)
        self.woken.set()
        return handle

    def run_in_executor(  # type: ignore[override]
        self, executor: Executor | None, func: Callable[..., Any], *args: Any
    ) -> asyncio.Future[Any]:
        """Call a function by the loop's `executor`; see `Inline` and `Workers`."""
        self._check_closed()
        if executor is None:
            executor = self._default_executor  # type: ignore[attr-defined]
        of_the_block = self.sim.coroutine_runner.executor if self._has_default_executor else None
        return (of_the_block or self.executor).run(self, executor, func, args)

    async def shutdown_default_executor(
        self,
        timeout: float | None = None,  # noqa: ASYNC109, ARG002  (asyncio's signature)
    ) -> None:
        """End the threads of the executor, if any."""
        self.executor.shutdown()

    # -- signals -------------------------------------------------------------------------------

    def add_signal_handler(self, sig: int, callback: Any, *args: Any) -> None:  # type: ignore[override]
        """Call a function in the loop whenever the process receives a signal.

        Raises:
            TypeError: The function is a coroutine function.
            RuntimeError: The signal cannot be caught.
        """
        if asyncio.iscoroutine(callback) or iscoroutinefunction(callback):
            raise TypeError("coroutines cannot be used with add_signal_handler()")
        try:
            before = signal.signal(sig, lambda *_: self.call_soon_threadsafe(callback, *args))
        except OSError:
            raise RuntimeError(f"sig {sig:d} cannot be caught") from None
        self._replaced_handlers.setdefault(sig, before)

    def remove_signal_handler(self, sig: int) -> bool:
        """Restore the earlier handler of a signal; return whether the loop had one."""
        if sig not in self._replaced_handlers:
            return False
        signal.signal(sig, self._replaced_handlers.pop(sig) or signal.SIG_DFL)
        return True

    # -- called by asyncio ---------------------------------------------------------------------

    @cached_property
    def _selector(self) -> PolledSelector:
        return PolledSelector(self)

    def _write_to_self(self) -> None:
        """Do nothing: there is no selector to wake."""

    def _add_callback(self, handle: Any) -> None:
        """Schedule the callback of a ready file; an earlier callback may still cancel it."""

        def call() -> None:
            if not handle._cancelled:
                handle._callback(*handle._args)

        self.call_soon_threadsafe(call, context=handle._context)

    async def _make_subprocess_transport(self, *args: Any, **options: Any) -> Any:
        return await start_child(self, *args, **options)

    # -- private: running ----------------------------------------------------------------------

    @property
    def _is_held_up_by_blocking(self) -> bool:
        """Whether the callbacks must wait while a coroutine makes a blocking call.

        A loop with `apart` only stores its callbacks while it is not run, and a remote one belongs
        to another machine.
        """
        return self._here or not (self.apart or self.is_remote)

    def _clock_shown(self) -> AbstractContextManager[None]:
        """Return a block in which `time` and `datetime` show the simulation's clock."""
        return self.clock.shown() if self._shows_clock else nullcontext()

    def _check_running(self) -> None:
        """Check that this loop is not running; unlike in asyncio, another one may be."""
        if self.is_running():
            raise RuntimeError(
                "This event loop is already running. Call the coroutine with 'yield from "
                "sim.call(coroutine)' in a process, or with 'await' in another coroutine."
            )

    def _run_here(self) -> None:
        """Run the simulation until the loop is stopped."""
        sim = self.sim
        sim.go_on()
        others = set(threading.enumerate())
        self._empty_inbox()
        with (
            suppress(StopSimulation),
            sim.run_observers.running(),
            self.running(),
        ):
            while True:
                try:
                    process_until_stopped(sim)
                except EmptySchedule:
                    if not self._a_thread_reports(others):
                        raise sim.deadlock(self._why_it_waits()) from None

    def _why_it_waits(self) -> str:
        files = ", ".join(map(describe_file, poller_of(self.sim).unanswered))
        silent = f", and no data arrived from {files}" if files else ""
        return f"the event loop was not stopped{silent}"

    def _run_in_a_thread(self, block: Callable[[Event], object]) -> None:
        """Run the callbacks in a virtual thread, which may block while others continue."""
        thread, before, self.apart = self.sim.active_process, self.apart, True
        try:
            with self.entered(here=False):
                while True:
                    while self._inbox:
                        place = self._inbox.popleft()
                        if place is self._halt:
                            return
                        if place.__class__ is SleepingTasks:
                            self._wake(place, here=True)
                        elif not place._cancelled:
                            self._on_event(place, here=True)
                            self.sim._active_proc = thread
                    self._idle = Idle(self)
                    block(self._idle)
        finally:
            lowlevel.switch_to(self.sim, thread)  # a callback may have raised an exit
            self._idle, self.apart = None, before
            if not before:
                self._empty_inbox()

    def _put_into_inbox(self, place: Any) -> None:
        self._inbox.append(place)
        idle, self._idle = self._idle, None
        if idle is not None:
            idle.succeed()

    def _empty_inbox(self) -> None:
        """Put callbacks that became due while the loop was not run at the front of the queue."""
        while self._inbox:
            place = self._inbox.pop()
            if place is self._halt:
                lowlevel.set_waiter(place, self._stop_here)
            elif place.__class__ is SleepingTasks:
                lowlevel.set_waiter(place, self._woken)
            elif place._cancelled:
                lowlevel.mark_done(place)
            else:
                lowlevel.set_waiter(place, self._due)
            lowlevel.line_up(self.sim, place, first=True)

    def _stop_here(self, event: Event) -> None:
        if self.apart and not self._here:
            self._put_into_inbox(event)
            return
        self._halt = None
        raise StopSimulation(None)

    def _end_tasks(self) -> None:
        """Cancel the remaining tasks, and close the asynchronous generators."""
        if [task for task in self._of_finalizers if task.cancel()]:
            self.run_until_complete(asyncio.sleep(0))
        tasks = self.pending_tasks()
        for task in tasks:
            task.cancel()
        if tasks:
            # From Python 3.14 on, `gather` refuses the tasks if another loop runs, as in Jupyter.
            outer = suspend_running_loop()
            try:
                all_ended = asyncio.gather(*tasks, return_exceptions=True)
            finally:
                resume_running_loop(outer)
            self.run_until_complete(all_ended)
        if len(self._asyncgens):
            self.run_until_complete(self.shutdown_asyncgens())
        if self.network.close(self):
            self.run_until_complete(asyncio.sleep(0))  # protocols are notified
        for task in tasks:
            if not task.cancelled() and task.exception() is not None:
                self.call_exception_handler(
                    {
                        "message": "Unhandled exception while cancelling a task at shutdown",
                        "exception": task.exception(),
                        "task": task,
                    }
                )
        self.find_unseen()

    def _a_thread_reports(self, others: set[threading.Thread]) -> bool:
        """Wait while other threads are busy; return whether one of them scheduled an event."""
        silence = 0.0
        while not lowlevel.ready_entries(self.sim):
            silence += POLL
            poller_of(self.sim).poll()
            if self.woken.wait(POLL):
                self.woken.clear()
            elif not (_may_report(others, silence) or lowlevel.ready_entries(self.sim)):
                return False
        poller_of(self.sim).wake()
        return True

    def _close_now(self) -> None:
        """Mark the loop closed, stop watching files and processes, and restore signal handlers."""
        asyncio.BaseEventLoop.close(self)
        for number in list(self._replaced_handlers):
            self.remove_signal_handler(number)
        self._stop_watching()

    def _stop_watching(self) -> None:
        for watch in self._children:
            poller_of(self.sim).remove(watch)
        if "_selector" in vars(self):
            self._selector.close()

    def _cancel_callbacks(self) -> None:
        for handle in self.scheduled_handles():
            if handle.__class__ is SleepingTasks:
                handle.clear()
            handle.cancel()

    # -- private: callbacks --------------------------------------------------------------------

    def _now(self) -> float:
        """Return the result of `time`, without a read cost."""
        return self._reading.seconds(self.sim.now + self._lateness.late)

    def _schedule(self, handle: TimerHandle, time: float) -> None:
        """Add a handle for a later instant; the last `SleepingTasks` may still grow."""
        sim, sleeping = self.sim, self._sleeping
        rank = next(sim._eid)
        if sleeping.rank == rank - 1 and sleeping.until != time:
            sleeping.rank = rank
        heappush(sim._later, (time, rank, handle))  # as `schedule_at` does
        if sim.disturber is not None:
            sim.disturber.timer_set(self, handle)

    def _on_event(self, handle: Any, *, here: bool = False) -> None:  # noqa: C901, PLR0912  (the hot path)
        """Run a callback on behalf of the task that it belongs to."""
        if not (self._here or here):
            if self.apart:
                self._put_into_inbox(handle)
            else:
                with self.entered():
                    self._on_event(handle)
            return
        sim = self.sim
        context = handle._context
        callback = handle._callback
        owner = getattr(callback, "__self__", None)
        known = context.get(EMITTER)
        emitter = owner.emitter if owner.__class__ is Task else known
        if sim._holds and emitter is not None and (hold := hold_for(emitter._context)).is_on:
            lowlevel.set_waiter(handle, self._due)
            hold.keep(handle, is_timer=handle.__class__ is TimerHandle)
            return
        if sim.now != self._instant:
            self._instant = sim.now
            self._callbacks = 0
        clock = self.clock
        if clock.reads and clock.when_busy is None:  # a suite also counts polls across callbacks
            clock.reads, clock.is_spinning = 0, False
        self._callbacks += 1
        if self._callbacks > self.callbacks_at_once:
            lowlevel.set_waiter(handle, self._due)
            self._line_up(handle)
            raise self._livelock(owner)
        disturber = sim.disturber
        if disturber is not None:
            disturber.before_callback(self, handle)
        if emitter is not None and emitter.loop is self:
            sim._active_proc = emitter
        try:
            if emitter is not known:  # tasks may share a context
                context.run(EMITTER.set, emitter)
            context.run(callback, *handle._args)
        except (SystemExit, KeyboardInterrupt):
            raise
        except asyncio.CancelledError as error:
            self._callback_cancelled(handle, error)
        except BaseException as error:  # noqa: BLE001  (passed to the exception handler)
            self._callback_failed(handle, error)
        sim._active_proc = None
        if clock.threads.unwatched:
            clock.threads.watch_if_needed()
        if disturber is not None:
            disturber.after_callback(self, handle)
            if self.program is not None:
                self.program.offer_crash(owner)

    def _wake(self, sleepers: SleepingTasks, *, here: bool = False) -> None:
        """Wake the tasks whose sleep has ended."""
        if self.apart and not (self._here or here):
            self._put_into_inbox(sleepers)
            return
        disturber = self.sim.disturber
        if disturber is not None:
            disturber.before_callback(self, sleepers)
        pairs = iter(sleepers)
        for future in pairs:
            result = next(pairs)
            if not future.cancelled():
                try:
                    future.set_result(result)
                except asyncio.InvalidStateError as error:  # something else has woken the task
                    self._callback_failed(sleepers, error)
        sleepers.clear()
        if disturber is not None:
            disturber.after_callback(self, sleepers)

    def _callback_cancelled(self, handle: object, error: BaseException) -> None:
        """Do nothing: a callback that reads the result of a cancelled task does not fail a run."""

    def _callback_failed(self, handle: object, error: BaseException) -> None:
        what = {
            "message": f"Exception in callback {handle!r}",
            "exception": error,
            "handle": handle,
        }
        self.call_exception_handler(what)

    def _livelock(self, owner: object) -> LivelockError:
        self._callbacks = 0
        who = f"the task {owner.name!r} ({line_of_task(owner)})" if isinstance(owner, Task) else ""
        return LivelockError(
            f"{self.callbacks_at_once:,} callbacks have run at t={self.sim.now:g} without the "
            f"clock advancing, and the next belongs to {who or repr(owner)}. Virtual time "
            "advances only while all tasks are waiting, so a loop around asyncio.sleep(0) never "
            "ends. Use 'await asyncio.sleep(seconds)', or await the result directly."
        )

    # -- private: tasks ------------------------------------------------------------------------

    def _task_of_a_finalizer(self, coro: Any) -> Any:
        """Return a task that takes no number and fails no run; see `kernel.finalizers`."""
        if hasattr(self.sim, "schedule_digest"):  # any step would change the choices of a schedule
            coro.close()
            cancelled = self.create_future()
            cancelled.cancel()
            return cancelled
        task: Any = asyncio.Task(coro, loop=self, name="finalizer", context=Variables())
        task._log_destroy_pending = False
        task.add_done_callback(lambda _: task.cancelled() or task.exception())
        self._of_finalizers.add(task)
        return task

    def _made_elsewhere(
        self,
        factory: Any,
        coro: Any,
        name: object,
        context: Variables | None,
        options: dict[str, Any],
    ) -> Any:
        """Return a task made by the user's task factory; it has no number."""
        words = f"Task-{next(self._names)}" if name is None else str(name)
        given = {"context": context, **options}
        arguments = {key: value for key, value in given.items() if value is not None}
        task = factory(self, coro, **arguments)
        if hasattr(task, "set_name"):
            has_default_name = task.get_name().removeprefix("Task-").isdigit()
            if has_default_name or name is not None:
                task.set_name(words)
        self._remember(weakref.ref(task))
        return task

    def _remember(self, task: weakref.ref[Any]) -> None:
        self._tasks.append(task)
        if len(self._tasks) > self._cleanup_size:
            self._tasks = [known for known in self._tasks if known() is not None]
            self._cleanup_size = 1000 + 2 * len(self._tasks)

    def _unseen(self) -> list[Any]:
        return [
            task
            for task in self.known_tasks()
            if task.done() and getattr(task, "_log_traceback", False)
        ]

    # -- private: connections ------------------------------------------------------------------

    @cached_property
    def _relays(self) -> WeakKeyDictionary[Any, Relay]:
        return WeakKeyDictionary()

    def _is_elsewhere(self, host: str, port: int) -> bool:
        """Return whether an address may be that of a real server."""
        name = self.network.name_of(host)
        if name and not is_loopback(name):
            return False
        is_served = self.network.serves(name, port)
        if is_served and self.program is not None:
            return False
        return poller_of(self.sim).peers.listens(port) or (self.apart and not is_served)

    async def _start(self, end: Any, protocol_factory: Any, options: dict[str, Any]) -> Any:
        """Start the client's protocol of a connection in memory; return transport and protocol."""
        if not options.get("ssl"):
            return end, end.start(protocol_factory)
        if (end.other.host, end.get_extra_info("peername")[1]) in self.sim.hosts:
            end.abort()
            raise NotImplementedError(NO_TLS)
        handshake = self.create_future()
        tls = end.start(
            lambda: self._encrypted(protocol_factory(), handshake, options, server_side=False)
        )
        transport, protocol = tls._app_transport, tls._app_protocol
        try:
            await handshake
        except BaseException:
            transport.close()
            raise
        return transport, protocol

    def _encrypted(
        self, protocol: Any, handshake: Any, options: dict[str, Any], *, server_side: bool
    ) -> Any:
        context: Any = None if options["ssl"] is True else options["ssl"]
        names = ("server_hostname", "ssl_handshake_timeout", "ssl_shutdown_timeout")
        given = {name: options[name] for name in names if name in options}
        return SSLProtocol(self, protocol, context, handshake, server_side, **given)


def _may_report(older: set[threading.Thread], silence: float) -> bool:
    """Return whether a thread of this run is busy, or may be woken after seconds of silence."""
    threads = set(threading.enumerate()) - {threading.current_thread()}
    if all(map(waits_for_its_turn, threads if silence < PATIENCE else threads - older)):
        return False
    return any(is_running_code(thread.ident) for thread in threads - older)


class Idle(DescribedWait):
    """Event that a virtual thread waits for while its event loop has no callbacks to run."""

    def __init__(self, loop: VirtualLoop) -> None:
        super().__init__(loop.sim, "a callback of its event loop")
        self.loop = loop


# -- Order of `as_completed` -----------------------------------------------------------------------


_original: Any = asyncio.as_completed

_USERS: dict[object, object] = {}
"""The loop of each active block of `as_completed_in_order`; those of virtual threads overlap."""


@contextmanager
def as_completed_in_order(loop: object = None) -> Iterator[None]:
    """Make `asyncio.as_completed` start coroutines in the order of its arguments.

    Python puts them into a set, and starts them in the order of their memory addresses. A name that
    was imported before, as by ``from asyncio import as_completed``, is not replaced.
    """
    token = object()
    _USERS[token] = loop
    asyncio.as_completed = asyncio.tasks.as_completed = _as_completed
    try:
        yield
    finally:
        _end_ordering([token])


def _stop_ordering(loop: object) -> None:
    """End the blocks of a loop that never leaves them."""
    _end_ordering([token for token, user in _USERS.items() if user is loop])


def _end_ordering(tokens: list[object]) -> None:
    for token in tokens:
        del _USERS[token]
    if not _USERS:
        asyncio.as_completed = asyncio.tasks.as_completed = _original


@wraps(_original)
def _as_completed(fs: Any, **options: Any) -> Any:
    loop = asyncio._get_running_loop()
    if isinstance(loop, VirtualLoop) and not (asyncio.isfuture(fs) or asyncio.iscoroutine(fs)):
        fs = [asyncio.ensure_future(one, loop=loop) for one in dict.fromkeys(fs)]
    return _original(fs, **options)


def explain(context: dict[str, Any]) -> str:
    """Return one line for the context that a loop passes to its exception handler."""
    task = context.get("task") or context.get("future")
    name = getattr(task, "get_name", None)
    error = context.get("exception")
    where = "" if name is None else f" (task {name()!r})"
    what = "" if error is None else f": {type(error).__name__}: {message_of(error)}"
    return f"{context.get('message', 'something went wrong')}{where}{what}"

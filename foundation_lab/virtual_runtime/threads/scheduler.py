"""The scheduler of virtual threads."""

from __future__ import annotations

import asyncio
import concurrent.futures.thread as pools
import sys
import threading
from collections import deque
from itertools import count
from math import inf
from typing import TYPE_CHECKING, Any
from weakref import WeakKeyDictionary, WeakSet, ref

from greenlet import GreenletExit, getcurrent

from foundation_lab.errors import DeadlockError
from foundation_lab.simulation.disturbances import TURN
from foundation_lab.simulation.kernel import lowlevel
from foundation_lab.simulation.kernel.instant_hooks import next_instant
from foundation_lab.simulation.kernel.process import MainProgramError, Process
from foundation_lab.simulation.kernel.timer import Timer
from foundation_lab.simulation.kernel.waiting import describe_event, trigger
from foundation_lab.virtual_runtime.asyncio_loop.loop import Idle
from foundation_lab.virtual_runtime.patching.dispatch import real
from foundation_lab.virtual_runtime.patching.originals import running_thread
from foundation_lab.virtual_runtime.patching.patches import replaced
from foundation_lab.virtual_runtime.patching.time_functions import length_of_sleep
from foundation_lab.virtual_runtime.real_io.poller import Grace, RealWait, poller_of
from foundation_lab.virtual_runtime.tasks.blocking import (
    block_the_loop,
    resume_running_loop,
    suspend_running_loop,
)
from foundation_lab.virtual_runtime.threads import (
    freezing,
    held_locks,
    leftovers,
    parked as parked_threads,
)
from foundation_lab.virtual_runtime.threads.body import FirstThread, ThreadBody, mark_as_ended
from foundation_lab.virtual_runtime.threads.child_processes import terminate_pool
from foundation_lab.virtual_runtime.threads.event_loops import loops_of
from foundation_lab.virtual_runtime.threads.locks import EndlessWait, VirtualLock
from foundation_lab.virtual_runtime.threads.paused_loops import (
    PausedLoop,
    can_be_paused,
    worth_keeping,
)
from foundation_lab.virtual_runtime.threads.system_waits import EndlessWatch

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator

    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.virtual_runtime.threads.time_slices import TimeSlices

FIRST_IDENT = 2**30 if sys.platform == "win32" else 2**48  # a C long has 32 bits on Windows
"""Identifier of the first virtual thread, far above those of real threads."""

GENERATIONS = 10
"""Longest chain of threads, each started by the one before, for which the end of a block waits.

A timer that starts itself again would otherwise keep the block open forever.
"""

LAST_INSTANTS = 100
"""Times that the clock may advance at the end of a disturbed run, before its threads are ended.

A thread that is about to finish needs a few. One that polls forever uses them up in milliseconds.
"""

LAST_TURNS = 10
"""Turns in which daemons may return to their waits, as after the end of a connection.

One or two bring a server back to its `accept`. The limit is for input that never stops.
"""

LATE_JOBS = 1000
"""Jobs that pools still accept while the end of a block waits for its threads.

The program is not ending, so a worker that the code has abandoned may go on using pools. But a
thread that submits jobs forever must get the error that ends it at the exit of a program.
"""

REFUSALS = 100
"""Times that a terminated thread may try to wait again before it is abandoned."""

_SCHEDULERS: WeakKeyDictionary[Simulation, ThreadScheduler] = WeakKeyDictionary()
"""Schedulers with threads that outlive their block, kept for the next block on the same clock."""

ENDED: deque[str] = deque(maxlen=5)
"""Names of the latest threads that were terminated at the end of their block."""


class ThreadScheduler:
    """Scheduler of virtual threads, each of which is a process; see `virtual_threads`.

    Attributes:
        names: Names of all threads by identifier, also after their end.
        main_ident: Identifier of the real thread that runs the main program and all virtual ones.
        sent_exceptions: By identifier, the exception that a thread raises after its present wait.
        listening: Polls the parked threads that wait for files.
        switches: How often a thread was resumed, or has returned control.
        time_slices: Interrupts code that computes for long; only in a suite.
        pools: Pools that have started threads.
        running_body: The running thread; ``None`` while the main program or the simulation runs.
        is_closing: Whether the remaining threads are being joined or terminated.
        is_ending: Whether they are being terminated, and may not wait any more.
        outside: The hold on the clock while the main program waits, if real threads may wake it.
        starts_lasting: Whether threads started now, and those that they start, outlive the block.
        keeps_idle: Whether daemons that wait for work outlive the block. Libraries start them at
            their first use, and rely on them in later tests.
        paused: The daemons whose event loops had work left at the end of a block, the oldest first.
        stopped: The names of the threads with work left that the end of a test has not joined.
    """

    def __init__(self, sim: Simulation, *, blocks_loops: bool = False) -> None:
        self._sim = ref(sim)
        self._blocks_loops = blocks_loops
        self._idents = count(FIRST_IDENT)
        self.main_ident = running_thread()
        self.names: dict[int | None, str] = {}
        self.sent_exceptions: dict[int, Any] = {}
        self.listening: RealWait | None = None
        self.switches = 0
        self.time_slices: TimeSlices | None = None
        self._processes: dict[Process, threading.Thread | None] = {}
        self._inherited: list[Process] = []  # the threads of earlier blocks
        self._lasting: dict[Process, Any] = {}
        self.paused: dict[ThreadBody, PausedLoop] = {}
        self._busy_loops: list[Process] = []
        self.pools: WeakSet[Any] = WeakSet()
        self._ends: WeakKeyDictionary[threading.Thread, Any] = WeakKeyDictionary()
        self.running_body: ThreadBody | None = None
        self.is_closing = False
        self._is_abandoned = False
        self._ends_with_a_test = poller_of(sim).is_of_a_suite
        self.stopped: list[str] = []
        self.starts_lasting = False
        self.keeps_idle = poller_of(sim).is_of_a_suite
        self.is_ending = False
        self.outside: Grace | None = None
        self._refusals = 0
        self._late_jobs = 0
        self._shut_pools: WeakSet[Any] | None = None

    @property
    def sim(self) -> Simulation:
        """The simulation. The reference is weak, since a frozen thread keeps this object alive."""
        return self._sim()  # type: ignore[return-value]

    @classmethod
    def on(cls, sim: Simulation, *, blocks_loops: bool) -> ThreadScheduler:
        """Return the scheduler of a new block: the previous one if it still has threads.

        Raises:
            RuntimeError: The simulation is running, or virtual threads are already in use.
        """
        if VirtualLock.scheduler is not None:
            message = (
                "Virtual threads are already in use. virtual_threads() blocks cannot be nested."
            )
            raise RuntimeError(message)
        if sim.active_process is not None:
            message = (
                "Cannot enter virtual_threads() while the simulation is running. Enter the block "
                "before running it."
            )
            raise RuntimeError(message)
        scheduler = _SCHEDULERS.pop(sim, None) or cls(sim, blocks_loops=blocks_loops)
        scheduler.is_ending, scheduler.outside, scheduler.stopped = False, None, []
        scheduler.sent_exceptions.pop(scheduler.main_ident, None)
        return scheduler

    # -- blocking ------------------------------------------------------------------------------

    def block(self, target: Any) -> Any:
        """Block the caller until an event, or for some seconds; return the event's value.

        Raises:
            RuntimeError: The caller is a process of the simulation, which cannot block.
            BaseException: Another thread has sent it to the caller; see `sent_exceptions`.
        """
        if self.paused:
            self.resume_loops()
        value = self._wait(target)
        if self.sent_exceptions and (sent := self.sent_exceptions.pop(self.get_ident(), None)):
            raise sent
        return value

    def _wait(self, target: Any) -> Any:
        if self.running_body is not None:
            return self._suspend(self.running_body, target)
        running = self.sim.active_process
        event = self.sim.timeout(target) if isinstance(target, float) else target
        if self._blocks_loops and not isinstance(running, Process):
            loop: Any = asyncio._get_running_loop()
            if loop is not None and getattr(loop, "sim", None) is self.sim:
                return block_the_loop(self.sim, event)
        if running is not None:
            raise RuntimeError(
                f"{running.name!r} is not a thread and cannot block. Yield a duration or an event "
                "in a process, or await asyncio.sleep() in a task."
            )
        return self._run_until(event, is_a_sleep=event is not target)

    def _run_until(self, event: Any, *, is_a_sleep: bool) -> Any:
        """Run the simulation while the main program waits for an event."""
        poller = poller_of(self.sim)
        poller.wake()
        watch = None
        if self.outside is not None and not is_a_sleep:
            poller.add(watch := RealWait(lambda: None, hold=lambda: self.outside))
        try:
            value = self.sim.run(until=event)
        except DeadlockError:
            what = f"the main program waits for {describe_event(event)}"
            raise self.sim.deadlock(what) from None
        except MainProgramError as carried:
            raise carried.error from None
        finally:
            if watch is not None:
                poller.remove(watch)
            if is_a_sleep and not event.processed:  # a signal has ended the sleep
                self.sim.cancel(event)
        if self.sim.stopped:
            message = (
                f"The simulation was stopped at t={self.sim.now:g} while the main program was "
                "still waiting."
            )
            raise RuntimeError(message)
        return value

    def _suspend(self, body: ThreadBody, target: Any) -> Any:
        """Suspend the running thread until the simulation resumes it."""
        if self.is_ending:
            target = self._refuse_to_wait()
        elif body.program is not None and self.sim.disturber is not None:
            body.program.offer_crash_before_wait(target)
        body.loop = asyncio._get_running_loop()
        body.before_wait = (
            self.sim,
            body.process,
            self.sim.active_process,
            self.sim.coroutine_runner.loop,
        )
        running = suspend_running_loop()
        try:
            value = body.suspend(target)
            while body in self.paused:
                body.suspend(self.paused[body].resumed)
            return value
        finally:
            resume_running_loop(running)
            sim, own, process, loop = body.before_wait
            if own.is_alive:  # else it was parked
                sim._active_proc, sim.coroutine_runner.loop = process, loop
            body.scheduler.report_running(body)

    def _refuse_to_wait(self) -> Any:
        """Raise `GreenletExit` again in a terminated thread that tries to wait.

        After `REFUSALS` attempts return an event that never happens: the thread stays suspended.
        """
        self._refusals += 1
        if self._refusals <= REFUSALS:
            raise GreenletExit
        freezing.keep_forever(getcurrent())
        return self.sim.wait("nothing: it was ended")

    def sleep(self, seconds: float) -> None:
        """Replace `time.sleep`; a real thread, such as one of trio's, sleeps in real time."""
        if not self.is_here():
            real("sleep", seconds)
            return
        self.block(length_of_sleep(seconds))

    def get_ident(self) -> int:
        """Return the identifier of the running thread."""
        body = self.running_body
        return body.ident if body is not None and self.is_here() else running_thread()

    def is_alive(self, ident: object) -> bool:
        """Return whether an identifier is that of the main program or of a living thread."""
        living: list[Any] = [each.generator for each in tuple(self._processes) if each.is_alive]
        return ident == self.main_ident or any(body.ident == ident for body in living)

    def is_here(self) -> bool:
        """Return whether the caller is a virtual thread or the main program."""
        return running_thread() == self.main_ident

    # -- threads -------------------------------------------------------------------------------

    def start(self, function: Callable[[], object], name: str, thread: Any = None) -> int:
        """Start a virtual thread, and return its identifier."""
        free = (each for each in self._idents if each not in parked_threads.PARKED)
        body = ThreadBody(function, next(each for each in free if each not in self.names), self)
        if isinstance(thread, FirstThread):
            body.program = thread.program
        if thread is not None and thread.daemon:
            leftovers.note_start(body, thread, self.paused)
            parked_threads.stop_predecessors(body, thread)
        self._run(body, name, thread)
        return body.ident

    def adopt(self, body: ThreadBody, thread: threading.Thread) -> None:
        """Resume a thread that was parked by an earlier block."""
        body.scheduler = self
        body.emissions.clear()
        self._run(body, thread.name, thread)

    def end_of(self, thread: threading.Thread) -> Any:
        """Return the event of a virtual thread's end, or ``None`` for any other thread."""
        if thread not in self._ends and parked_threads.is_parked(thread):
            self._expect_end(thread)
        self.resume_loops(lambda paused: paused.thread is thread)  # the caller relies on it
        return self._ends.get(thread)

    def resume_loops(self, is_needed: Callable[[PausedLoop], bool] = PausedLoop.is_needed) -> None:
        """Resume some of the `paused` loops."""
        for paused in [] if self.is_ending else list(filter(is_needed, self.paused.values())):
            paused.resume()

    def claim(self, lock: object) -> None:
        """Prepare for a wait for a lock, which a thread of an earlier block may hold for ever."""
        if parked_threads.PARKED:
            parked_threads.stop_holder(self, lock)

    def _expect_end(self, thread: threading.Thread) -> None:
        self._ends.setdefault(thread, self.sim.wait(f"the thread {thread.name} to end"))

    def _run(self, body: Any, name: str, thread: Any) -> None:
        self.names[body.ident] = name
        if self.time_slices is not None:
            self.time_slices.start()
        if thread is not None:
            self._expect_end(thread)
            thread._ident = body.ident
            threading._active[body.ident] = thread  # type: ignore[attr-defined]
        daemon = thread is not None and thread.daemon
        body.is_daemon = daemon or thread is None
        process = body.process = self.sim.process(body, name=name, daemon=daemon)
        self._processes[process] = thread
        if self.starts_lasting or self.running_body in self._lasting.values():
            self._lasting[process] = body
        if self.sim.disturber is not None and self.shares_memory(body):
            self.sim.disturber.thread_added()

    def shares_memory(self, body: ThreadBody | None) -> bool:
        """Return whether a thread, or the main program, runs beside another one on its machine.

        The program of a host is a machine of its own, whose lines cannot race with those of others.
        """
        program = None if body is None else body.program
        if body is not None and program is None:
            return True
        bodies: Iterable[object] = (process.generator for process in self._processes)
        return any(one is not body and getattr(one, "program", None) is program for one in bodies)

    def report_running(self, body: ThreadBody) -> None:
        """Notify a search that a thread begins or continues."""
        if self.sim.disturber is not None and self.shares_memory(body):
            self.sim.disturber.thread_runs()

    def forget_lasting(self) -> None:
        """Let no thread outlive the block."""
        self._lasting.clear()
        self.keeps_idle = False

    def abandon_unfinished(self) -> None:
        """Let the block terminate its threads instead of joining them, if that would run any work.

        If nothing is due, a join can only end idle pools or report a deadlock, so it still happens.
        """
        self._stop_listening()  # a poll would count as work
        self._ends_with_a_test = True
        self._is_abandoned = next_instant(self.sim) < inf
        self.stopped = [
            process.name
            for process, thread in self._processes.items()
            if self._is_abandoned and self._is_awaited(process)
            if not (
                thread in pools._threads_queues
                and isinstance(lowlevel.awaited_by(process), EndlessWait)
            )
        ]

    def _stop_listening(self) -> None:
        if self.listening is not None:
            poller_of(self.sim).remove(self.listening)
            self.listening = None

    def join_all(self) -> None:
        """Wait for all threads but daemons, and end the idle threads of pools.

        A suite's clock does not advance for this. After a disturbance, which may have kept the test
        from stopping its threads, the wait ends after `LAST_INSTANTS`, or when only something
        outside of the simulation could end it.
        """
        if self._is_abandoned:
            return
        self.is_closing = True
        shut = WeakSet(pool for pool in self.pools if pool._shutdown)
        self._late_jobs = 0
        with replaced([(pools, "_shutdown", True), (self, "_shut_pools", shut)]):
            for work in list(pools._threads_queues.values()):
                work.put(None)
            if poller_of(self.sim).is_of_a_suite:
                self._join_at_this_instant()
            elif not self._is_disturbed() or self._let_threads_finish():
                for _ in range(GENERATIONS):
                    self._join_present()
                self._join_late_workers()
        for pool in self.pools:
            pool._shutdown = pool in shut  # the ended threads have set it
        self._let_loops_settle()

    def _join_at_this_instant(self) -> None:
        """Let the threads that a test has just woken finish, as real ones would, and stop the rest.

        The test's mocks are gone, so a timer that is to delete a file would delete the real one.
        """
        if not any(map(self._is_awaited, self._processes)):
            return
        for process, thread in list(self._processes.items()):
            if self._is_awaited(process):
                _shut_down_pool_of(thread)
        self._pass_instant(self.sim.now)
        poller = poller_of(self.sim)
        if poller.peek() < inf or (self._is_disturbed() and poller.watches_the_outside()):
            self.stopped = [each.name for each in self._processes if self._is_awaited(each)]
        else:  # this waits for another process, or reports a deadlock
            self._join_present()

    def _let_loops_settle(self) -> None:
        """Let background loops run the callbacks that are due, such as a final ``loop.stop``."""
        self._busy_loops = list(filter(self._has_a_busy_loop, self._processes))
        if self._busy_loops and self.keeps_idle and not self._is_disturbed():
            self._pass_instant(self.sim.now)

    def _has_a_busy_loop(self, process: Any) -> bool:
        is_settled = process in self._lasting or process.generator in self.paused
        return not is_settled and can_be_paused(process) and not _is_idle(process)

    def _pass_instant(self, time: float) -> None:
        has_passed = self.sim.wait("the threads to end")
        Timer(self.sim, time, has_passed.succeed, last=True)
        self.block(has_passed)

    def accepts_a_late_job(self, pool: Any) -> bool:
        """Return whether a pool seems shut down only because `join_all` is ending its workers."""
        is_in_use = self._shut_pools is not None and pool not in self._shut_pools
        return is_in_use and self._late_jobs < LATE_JOBS

    def submit_late(self, pool: Any, submit: Callable[[], Any]) -> Any:
        """Submit a job for which `accepts_a_late_job` holds; its worker ends after it."""
        self._late_jobs += 1
        pool._threads = {thread for thread in pool._threads if thread.is_alive()}
        pool._idle_semaphore = threading.Semaphore(0)
        pool._shutdown = vars(pools)["_shutdown"] = False
        try:
            return submit()
        finally:
            vars(pools)["_shutdown"] = self._shut_pools is not None
            pool._work_queue.put(None)
            # A worker ends at the first `None` in the queue, so the jobs must come before it.
            waiting: deque[object] = getattr(pool._work_queue, "_queue", deque())
            for _ in range(waiting.count(None)):
                waiting.remove(None)
                waiting.append(None)

    def _join_late_workers(self) -> None:
        """Accept no more jobs, and wait for the workers that the late ones have started."""
        has_late_jobs, self._late_jobs = self._late_jobs > 0, LATE_JOBS
        for process, thread in list(self._processes.items()) if has_late_jobs else ():
            if self._is_awaited(process) and thread is not None and thread in pools._threads_queues:
                self.block(process)

    def _is_disturbed(self) -> bool:
        return self.sim.disturber is not None and self.sim.disturber.has_disturbed

    def _let_threads_finish(self) -> bool:
        """Run the simulation for `LAST_INSTANTS`; return whether a join would now end at once.

        A join also ends at once in a deadlock, which it reports.
        """
        poller = poller_of(self.sim)
        for _ in range(LAST_INSTANTS):
            if not any(map(self._is_awaited, self._processes)):
                return True
            poller.poll()
            upcoming = poller.peek()
            if upcoming == inf:
                return not poller.watches_the_outside()
            self._pass_instant(upcoming)
        return False

    def _is_awaited(self, process: Process) -> bool:
        return process.is_alive and not process.daemon and process not in self._lasting

    def _join_present(self) -> None:
        """Wait for the threads that exist now, except for daemons and lasting ones."""
        for process, thread in list(self._processes.items()):
            if self._is_awaited(process):
                _shut_down_pool_of(thread)
                self.block(process)

    def end_all(self, run_alone: Callable[..., None], *, has_joined: bool) -> None:
        """Stop the remaining threads, except those that outlive the block or are parked."""
        self.is_closing = True
        try:
            for process, thread in list(self._processes.items()):
                must_end = process.is_alive and not (process in self._lasting or _is_idle(process))
                if thread is not None and must_end and terminate_pool(thread):
                    ENDED.append(process.name)
            self._stop_listening()
            if has_joined and not self.sim.stopped:
                self._let_daemons_settle()
        finally:
            self._stop_listening()
            self._end_threads(run_alone)

    def _let_daemons_settle(self) -> None:
        """Give a few turns to the daemons that are on their way back to waiting.

        A listener reads what has arrived, so that this does not concern a later test. And a worker
        that earlier tests have relied on must not be lost because a search is holding it up.
        """
        daemons = [each for each in self._processes if each.daemon and each not in self._lasting]
        held = [each for each in daemons if _is_held_after_earlier_blocks(each)]
        listeners = [each for each in daemons if self._can_be_parked(each) and _has_input(each)]
        if not (held or listeners):
            return
        self._stop_unfinished(spared=held)
        self.is_ending = False
        for _ in range(LAST_TURNS):
            for process in filter(_is_held_after_earlier_blocks, daemons):
                trigger(lowlevel.awaited_by(process))
            self.block(0.0)

    def _end_threads(self, run_alone: Callable[..., None]) -> None:
        kept, paused = self._stop_unfinished()
        self._busy_loops = []
        present: dict[Any, Any] = self._processes.copy()
        for process, thread in present.items():
            process.generator.has_outlived_a_block = True
            if process.is_alive and process not in kept:
                parked_threads.ParkedThread(process, thread, run_alone)
        parked_threads.stop_needless(self)
        held_locks.forget_released()
        for process in paused:  # last, because the clean-up code above may have used the loops
            if process.generator not in self.paused:
                PausedLoop(process.generator, present[process])
        for pool in self.pools:  # a pool that outlives the block must start new threads then
            pool._threads.intersection_update(map(self._processes.get, kept))
            pool._idle_semaphore = threading.Semaphore(0)
        self.is_closing = self._is_abandoned = False
        self._processes = {each: thread for each, thread in self._processes.items() if each in kept}
        self._inherited = list(self._processes)
        if kept:
            _SCHEDULERS[self.sim] = self
        else:
            self._ends.clear()  # its events refer to the simulation
        freezing.close_unused_sockets(_outliving_threads())

    def _stop_unfinished(self, spared: Iterable[Process] = ()) -> tuple[set[Process], list[Any]]:
        """Stop the threads that can neither stay nor be parked.

        Returns:
            The threads that stay on this clock, and those of them whose loops must be paused.
        """
        self.is_ending = True
        self._lasting = {each: body for each, body in self._lasting.items() if each.is_alive}
        # The next run of a search must not meet the threads that a disturbance has left behind.
        may_stay = self._inherited if self._is_disturbed() else self._processes
        idle, paused = self._survivors(list(may_stay)) if self.keeps_idle else ([], [])
        kept = {*self._lasting, *idle, *paused, *spared}
        while unfinished := self._unfinished(kept):
            daemons = [each for each in unfinished if each.daemon]
            # Daemons go first, because the clean-up code of other threads may need their locks.
            if daemons:
                self._stop_daemons(daemons)
            else:
                for process in unfinished:
                    self._terminate(process)
        return {each for each in kept if each.is_alive}, paused

    def _unfinished(self, kept: set[Process]) -> list[Process]:
        others = [each for each in self._processes if each.is_alive and each not in kept]
        return [each for each in others if not self._can_be_parked(each)]

    def _stop_daemons(self, daemons: list[Process]) -> None:
        """Stop daemons, and those that queue for their locks, which are just as unfinished."""
        others = [each for each in self._processes if each.daemon and each not in self._lasting]
        waiting = [each for each in others if each.is_alive and _awaits_a_lock(each)]
        while daemons:
            for process in daemons:
                self._terminate(process)
            daemons = [each for each in waiting if each.is_alive and not _awaits_a_lock(each)]

    def _can_be_parked(self, process: Any) -> bool:
        """Return whether a thread is a daemon that waits for work, and can do it on any clock."""
        body, wait = process.generator, lowlevel.awaited_by(process)
        if not (process.is_alive and process.daemon and isinstance(wait, EndlessWait)):
            return False
        if isinstance(wait, EndlessWatch):
            if body.loop is not None:
                return False
            body.close_stacks()  # they would keep a socket open that the program has closed
            is_in_memory = any(map(poller_of(self.sim).peers.is_in_memory, wait.files))
            if wait.has_lost_a_file() or (is_in_memory and not self.keeps_idle):
                return False
        elif wait.triggered and not parked_threads.has_a_new_job(body):
            return False
        is_disturbed = self._is_disturbed() and not body.has_outlived_a_block
        return (body.loop is None and not is_disturbed) or body.is_of_a_library()

    def _survivors(self, threads: list[Process]) -> tuple[list[Process], list[Any]]:
        """Return the daemons that stay as they are, and those that stay with a paused loop."""
        # A loop that has only just settled is paused too, so that other clocks see it as closed.
        busy = [each for each in threads if each in self._busy_loops or self._has_a_busy_loop(each)]
        paused = [*(body.process for body in self.paused), *filter(can_be_paused, busy)]
        idle = [each for each in threads if _is_idle(each) and each not in paused]
        return idle, worth_keeping(paused)

    def _terminate(self, process: Any) -> None:
        """End a thread: freeze it, or raise an exception in it so that it cleans up.

        A daemon never cleans up, as at the exit of Python. After a test no thread does, because
        the mocks are gone: a ``finally`` block that deletes a file would delete the real one.
        """
        body, thread = process.generator, self._processes[process]
        ENDED.append(process.name)
        if body in self.paused:
            self.paused[body].resume()
        leftovers.remember(body, thread)
        _cancel_jobs_of(thread)
        is_idle_worker = (
            thread is not None and thread in pools._threads_queues and _runs_no_job(body)
        )
        if body._begun and (body.is_daemon or (self._ends_with_a_test and not is_idle_worker)):
            freezing.freeze_thread(self, process, thread)
            freezing.release_holdings(self, body, thread)
        else:
            self._unwind(process)
        if thread is not None:  # a thread that has not run yet does not do this itself
            mark_as_ended(thread)

    def _unwind(self, process: Any) -> None:
        """Raise `GreenletExit` in a thread, and close its event loop."""
        self._refusals = 0
        begun = process.generator._begun
        # A thread that has not begun may be meant to run any loop that has not run yet.
        loops = [
            one for one in loops_of(self.sim) if one.is_running() or not (begun or one.has_run)
        ]
        if process.generator.loop is not None:
            freezing.keep_forever(asyncio.all_tasks(process.generator.loop))
        process.deliver(GreenletExit())
        self._processes.pop(process, None)  # it may have been abandoned
        for loop in loops:
            if not loop.is_running():
                freezing.close_loop(loop)


def _outliving_threads() -> Iterator[Any]:
    """Yield the bodies of all threads that wait for a later block."""
    yield from (each.body for each in parked_threads.PARKED.values())
    yield from (each.generator for kept in _SCHEDULERS.values() for each in kept._processes)


def _shut_down_pool_of(thread: threading.Thread | None) -> None:
    """Let a thread end if it manages a pool of processes, which it would serve for ever."""
    managed = getattr(thread, "executor_reference", lambda: None)()
    if managed is not None:
        managed.shutdown(wait=False)


def _cancel_jobs_of(thread: Any) -> None:
    """Cancel a pool's queued jobs: a worker survives the exception in one, and starts the next."""
    jobs = None if thread is None else pools._threads_queues.get(thread)
    for job in filter(None, tuple(getattr(jobs, "_queue", ()))):
        job.future.cancel()


def _runs_no_job(worker: ThreadBody) -> bool:
    return all(frame.f_code is not pools._WorkItem.run.__code__ for frame in worker.frames())


def _is_idle(process: Process) -> bool:
    """Return whether a thread is a daemon that waits for work, with no timeout or timer."""
    target = lowlevel.awaited_by(process)
    is_idle_loop = isinstance(target, Idle) and not target.loop.scheduled_handles()
    return process.is_alive and process.daemon and (is_idle_loop or type(target) is EndlessWait)


def _is_held_after_earlier_blocks(process: Any) -> bool:
    """Return whether a search holds up a thread that is older than the block."""
    is_held = (
        process.is_alive and getattr(lowlevel.awaited_by(process), "description", None) == TURN
    )
    return bool(is_held and process.generator.has_outlived_a_block)


def _has_input(process: Process) -> bool:
    """Return whether a thread is a listener whose wait is over."""
    wait = lowlevel.awaited_by(process)
    return isinstance(wait, EndlessWatch) and wait.poll()


def _awaits_a_lock(process: Process) -> bool:
    """Return whether a thread waits without a timeout, not for a file, and so far in vain."""
    wait = lowlevel.awaited_by(process)
    if isinstance(wait, EndlessWatch):
        return not (wait.files or wait.poll())
    return isinstance(wait, EndlessWait) and not wait.triggered

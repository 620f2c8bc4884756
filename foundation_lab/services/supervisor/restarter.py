"""Restart and termination of a supervisor's children, and the mailbox for both.

As in OTP, each restart of a child counts once, and so does each failed start.
"""

from __future__ import annotations

import math
from collections import deque
from dataclasses import KW_ONLY, dataclass
from functools import partial
from typing import TYPE_CHECKING, Protocol

from foundation_lab.services.supervisor.restart_policy import SHUTDOWN
from foundation_lab.simulation.calls.invocation import error_name
from foundation_lab.simulation.kernel.timer import Timer
from foundation_lab.telemetry import events
from foundation_lab.units.instants import reached

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from foundation_lab.services.retry.backoff import Backoff
    from foundation_lab.services.supervisor.children import Children, SupervisedChild
    from foundation_lab.services.supervisor.restart_policy import RestartLog
    from foundation_lab.simulation.engine import Simulation


@dataclass(eq=False)
class Restarter:
    """Restarts the children of a supervisor.

    Attributes:
        termination: Stops the other children that are restarted with a child.
        delay: The `restart_delay` of the supervisor.
        stable_time: Uptime in seconds after which the backoff of a child starts again.
        is_open: Returns whether the supervisor is up and not stopping.
        give_up: Called after too many restarts, with the event to emit.
    """

    sim: Simulation
    children: Children
    call_queue: CallQueue
    termination: Termination
    log: RestartLog
    _: KW_ONLY
    delay: float | Backoff
    stable_time: float
    is_open: Callable[[], bool]
    give_up: Callable[[events.supervisor.GaveUp], object]

    def __post_init__(self) -> None:
        self._emit = self.sim.telemetry.emit
        self._name = self.children.name
        self._delays = self.sim.stream(f"supervisor.{self._name}.restart_delay")

    def restart(self, child: SupervisedChild, reason: str) -> None:
        """Restart a child that has exited, or give up after too many restarts."""
        if reached(child.started + self.stable_time, self.sim.now):
            child.attempts = 0
        self._count(child, reason)

    def start(self, child: SupervisedChild) -> None:
        """Start a child that is down.

        Raises:
            Exception: The child failed to start, with this exception.
        """
        try:
            child.service.restart()
        except self.sim.failures as error:
            self._emit(events.supervisor.StartFailed(self._name, child.name, error_name(error)))
            raise
        child.started = self.sim.now
        self._emit(events.supervisor.ChildStarted(self._name, child.name))

    # -- private -------------------------------------------------------------------------------

    def _count(self, child: SupervisedChild, reason: str) -> None:
        """Count a restart, and schedule it or give up."""
        log = self.log
        if not log.add(self.sim.now):
            gave_up = events.supervisor.GaveUp
            self.give_up(gave_up(self._name, child.name, len(log), log.intensity, log.period))
            return
        child.cancel_restart()
        child.restarting = True
        delay = self._next_delay(child)
        scope = [w for w in self.children.affected(child) if w.spec.restart != "temporary"]
        child.cause = self._emit(
            events.supervisor.ChildRestarting(
                self._name, child.name, reason, len(scope), len(log), delay
            )
        )
        self._stop_others(child, lambda: self._plan(child, delay))

    def _next_delay(self, child: SupervisedChild) -> float:
        if isinstance(self.delay, int | float):
            return self.delay
        if child.attempts == 0:
            child.delays, child.delay = self.delay.begin(), 0.0
        child.attempts += 1
        delay: float = child.delays.delay(child.attempts, child.delay, self._delays)
        child.delay = delay
        return delay

    def _stop_others(self, child: SupervisedChild, then: Callable[[], object]) -> None:
        """Stop the other affected children, unless the restart was cancelled."""
        if child.restarting:
            others = [w for w in reversed(self.children.affected(child)) if w is not child]
            self.termination.begin(others, then)

    def _plan(self, child: SupervisedChild, delay: float) -> None:
        if delay > 0:
            again = partial(self._stop_others, child, lambda: self._start_all(child))
            child.timer = self.sim.call_in(delay, lambda: self.call_queue.put(again, child))
        else:
            self._start_all(child)

    def _start_all(self, child: SupervisedChild) -> None:
        """Start a child and the other affected children, unless the restart was cancelled."""
        if not child.restarting:
            return
        with self.sim.telemetry.context(cause=child.cause):
            for each in self.children.affected(child):
                each.cancel_restart()
                if each.service.up:  # started by an event handler
                    continue
                try:
                    self.start(each)
                except self.sim.failures:
                    each.restarting = True
                    self.call_queue.put(partial(self._try_again, each), each)
                    return
                if not self.is_open():  # stopped by an event handler
                    return

    def _try_again(self, child: SupervisedChild) -> None:
        if child.restarting and child.timer is None:
            self._count(child, "start_failed")


# -- Mailbox ---------------------------------------------------------------------------------------


class CallQueue:
    """Mailbox of a supervisor: a queue of function calls, made while the supervisor is not busy.

    A call is made at the instant at which it was added, but after the other events of this instant.
    The exits of all children that crash at the same instant are therefore in the mailbox before the
    first one is handled.

    Attributes:
        busy: Whether the supervisor is waiting for children to stop.
    """

    def __init__(self, sim: Simulation) -> None:
        self.busy = False
        self._sim = sim
        self._calls: deque[tuple[SupervisedChild, Callable[[], object]]] = deque()
        self._timer: Timer | None = None

    def __bool__(self) -> bool:
        """Return whether calls are queued."""
        return bool(self._calls)

    def put(self, call: Callable[[], object], child: SupervisedChild) -> None:
        """Add a call; `child` is the child that it concerns, for `discard`."""
        self._calls.append((child, call))
        self.schedule()

    def discard(self, children: Sequence[SupervisedChild]) -> None:
        """Remove the calls that concern these children."""
        self._calls = deque(entry for entry in self._calls if entry[0] not in children)

    def clear(self) -> None:
        """Remove all calls, and reset `busy`."""
        self._calls.clear()
        self.busy = False
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None

    def schedule(self) -> None:
        """Schedule the queued calls, unless the supervisor is busy."""
        if self._timer is None and self._calls and not self.busy:
            self._timer = self._sim.call_in(0, self._work)

    def _work(self) -> None:
        self._timer = None
        while self._calls and not self.busy:
            _, call = self._calls.popleft()
            call()


# -- Termination of children -----------------------------------------------------------------------


class Report(Protocol):
    """Type of the function that `Termination` calls for each child that is down."""

    def __call__(
        self, child: SupervisedChild, /, *, forced: bool, duration: float, was_up: bool
    ) -> None:
        """Report whether the child was up, whether it was killed, and the duration in seconds."""


class Termination:
    """Stops children one after the other, and kills those that exceed their time limit.

    A child that is down exactly at its time limit is not killed.

    The supervisor's mailbox `call_queue` is busy until all children are down.
    """

    def __init__(self, sim: Simulation, call_queue: CallQueue, report: Report) -> None:
        self._sim = sim
        self._call_queue = call_queue
        self._report = report
        self._to_stop: list[SupervisedChild] = []
        self._then: Callable[[], object] | None = None
        self._ending: SupervisedChild | None = None
        self._began = 0.0
        self._forced = False
        self._waiting = False
        self._kill_timer: Timer | None = None

    def begin(self, children: list[SupervisedChild], then: Callable[[], object]) -> None:
        """Stop children in the given order, then call `then`.

        Calls in the mailbox that concern these children are removed. If a termination is already in
        progress, its current child is still awaited, and the new children replace the remaining
        ones.
        """
        self._call_queue.busy = True
        for child in children:
            child.cancel_restart()
        self._call_queue.discard(children)
        self._to_stop = [child for child in children if child is not self._ending]
        self._then = then
        if self._ending is None:
            self._stop_next()

    def will_stop(self, child: SupervisedChild) -> bool:
        """Return whether a child is still to be stopped."""
        return child in self._to_stop

    def ended(self, child: SupervisedChild) -> bool:
        """Handle the exit of a child; return whether the child was being stopped."""
        if child is not self._ending:
            return False
        self._ending = None
        if self._kill_timer is not None:
            self._kill_timer.cancel()
            self._kill_timer = None
        waiting, self._waiting = self._waiting, False
        duration = self._sim.now - self._began
        self._report(child, forced=self._forced, duration=duration, was_up=True)
        if waiting and self._ending is None:  # unless an event handler began another termination
            self._stop_next()
        return True

    def abandon(self) -> None:
        """Cancel the termination."""
        if self._kill_timer is not None:
            self._kill_timer.cancel()
        self._to_stop, self._then = [], None
        self._ending, self._kill_timer, self._waiting = None, None, False

    # -- private -------------------------------------------------------------------------------

    def _stop_next(self) -> None:
        while self._to_stop:
            child = self._to_stop.pop(0)
            if not child.service.up:
                self._report(child, forced=False, duration=0.0, was_up=False)
                continue
            self._ending, self._began, self._forced = child, self._sim.now, False
            if isinstance(child.spec.shutdown, str):
                self._kill(child)
            else:
                child.service.stop(SHUTDOWN)
            if self._ending is child:  # the child is still stopping
                self._waiting = True
                patience = child.spec.patience
                if math.isfinite(patience):
                    until, kill = self._sim.now + patience, partial(self._kill, child)
                    self._kill_timer = Timer(self._sim, until, kill, last=True)
            if self._ending is not None:
                return
        then, self._then = self._then, None
        if then is not None:
            self._call_queue.busy = False
            then()
            self._call_queue.schedule()

    def _kill(self, child: SupervisedChild) -> None:
        self._forced = True
        child.service.kill("killed")

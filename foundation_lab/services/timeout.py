"""Timeout for calls, and work that continues after its caller has stopped waiting."""

from __future__ import annotations

from enum import StrEnum
from typing import TYPE_CHECKING, Any, ClassVar

from foundation_lab.errors import TimedOut
from foundation_lab.quantities import PositiveSeconds, Seconds, converts_arguments
from foundation_lab.services.service import CountingService
from foundation_lab.simulation.arguments import length, one_of, renamed
from foundation_lab.simulation.invocation import delegated_call, invoke
from foundation_lab.simulation.kernel.process import ABANDONED
from foundation_lab.telemetry import events

if TYPE_CHECKING:
    from collections.abc import Callable, Generator

    from foundation_lab.simulation.delegated_call import DelegatedCall
    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.simulation.kernel.process import Process


class Abandon(StrEnum):
    """What happens to work whose caller has stopped waiting."""

    INTERRUPT = "interrupt"
    GHOST = "ghost"


@renamed(abandon="unfinished_work")
class Timeout(CountingService):
    """Limits the duration of a call.

    The caller gets `TimedOut`. Services inside the timeout get `DeadlinePassed`, which is never
    retried: a circuit breaker counts it as a failure, and a retry or a fallback re-raises it.

    - A call that would end exactly at the limit times out, unless the event that ends it was
      scheduled before the call began. With `unfinished_work` set to ``ghost``, the call times out
      even then.
    - With `unfinished_work` set to ``ghost``, each call runs from the start in its own process,
      ``<name>.call``, with the correlation id of its request. If the result of an abandoned call is
      a slot, item, message or connection, that result is released.
    - If timeouts are nested, the one that expires emits the event. If both expire at the same
      instant, the outer one emits it.
    - While the timeout is down, calls in progress continue with their limits.

    A ghost (a call that continues without its caller) keeps its slots and connections until it
    ends. To find the work that ghosts wasted, look for ``backend.served`` events that come after
    the ``request.finished`` with the same correlation id.

    To get the timeout rate, count the events: ``timed_out / (timed_out + finished)``.

    ``unfinished_work="interrupt"`` corresponds to Polly's optimistic timeout, except that the work
    cannot ignore its cancellation. ``"ghost"`` is the pessimistic timeout of Polly 7.

    Args:
        sim: The simulation.
        name: Name of the timeout, `service_id` in its events.
        seconds: Time limit in seconds. A call that would end exactly then has timed out.
        unfinished_work: What happens to the work when the caller stops waiting because of this
            limit, an outer limit or an interrupt. ``interrupt`` ends the work. ``ghost`` lets it
            continue in its own process, where a simulated failure is ignored and any other
            exception ends the run.

    Examples:
        >>> from foundation_lab import Backend, Simulation, Timeout, request
        >>> sim = Simulation(seed=1)
        >>> db = Backend(sim, "db", service_time=5)
        >>> limit = Timeout(sim, "db", 2, unfinished_work="ghost")
        >>> sim.run(sim.process(request(sim, "web", lambda: limit.call(db.request))))
        'timeout'
        >>> sim.now, db.serving  # the database still works on the request
        (2.0, 1)
    """

    kind: ClassVar[str] = "timeout"
    CallStarted = events.timeout.Started
    TimedOut = events.timeout.TimedOut
    Finished = events.timeout.Finished
    Refused = events.timeout.Refused

    @converts_arguments
    def __init__(
        self,
        sim: Simulation,
        name: str,
        seconds: PositiveSeconds,
        unfinished_work: Abandon | str = Abandon.INTERRUPT,
    ) -> None:
        self.seconds = seconds
        self.unfinished_work = Abandon(
            one_of("unfinished_work", unfinished_work, tuple(map(str, Abandon)))
        )
        self.in_flight = 0
        self._abandoned_work = AbandonedWork(sim)
        super().__init__(sim, name)
        self._starts = sim.telemetry.emitting(events.timeout.Started)
        self._finishes = sim.telemetry.emitting(events.timeout.Finished)

    def call(
        self, fn: Callable[[], Any], *, seconds: Seconds | None = None
    ) -> Generator[Any, Any, Any]:
        """Call `fn`, and wait for its result until the time limit (``yield from``).

        Args:
            fn: Returns a generator, a SimPy event, or a plain value.
            seconds: Time limit of this call in seconds; by default that of the timeout.

        Returns:
            The result of `fn`.

        Raises:
            TimedOut: The call reached the time limit.
            ServiceDown: The timeout itself is down.
        """
        if not self.up:
            self._emit(events.timeout.Refused(self.name))
            self.require_up()
        limit = self.seconds if seconds is None else length("seconds", seconds)
        ghost = self.unfinished_work is Abandon.GHOST
        overdue = TimedOut(f"a call through timeout {self.name!r} took longer than {limit:g} s")
        began, error = self.sim.now, None
        self.in_flight += 1
        try:
            self._starts(self.name, limit)
            with self.sim.deadline(limit, overdue):
                if ghost:
                    return (yield from self._abandoned_work.wait_for(fn, f"{self.name}.call"))
                return (yield from invoke(fn))
        except BaseException as raised:
            error = raised
            raise
        finally:
            self.in_flight -= 1
            if error is overdue:
                self._emit(events.timeout.TimedOut(self.name, limit, ghost))
            else:
                self._finishes(self.name, self.sim.outcome_of(error), self.sim.now - began)

    @property
    def ghosts(self) -> int:
        """Number of abandoned calls that are still running."""
        return len(self._abandoned_work)

    def metrics(self) -> dict[str, float]:
        """Return the metrics that a health check reports."""
        return {"in_flight": self.in_flight, "ghosts": self.ghosts}

    def violations(self) -> list[str]:
        """Return a message for each invariant that does not hold."""
        return super().violations() + self._abandoned_work.violations()


# -- Abandoned work --------------------------------------------------------------------------------


class AbandonedWork:
    """Runs work in processes of its own, which continue if the caller stops waiting.

    If abandoned work returns a slot, a connection or the like, this is released. A failure of
    abandoned work is ignored; any other error is a bug and ends the run.
    """

    def __init__(self, sim: Simulation) -> None:
        self._sim = sim
        self._left: dict[Process, DelegatedCall] = {}

    def __len__(self) -> int:
        """Return the number of abandoned requests that are still running."""
        return len(self._left)

    def wait_for(self, fn: Callable[[], Any], name: str) -> Generator[Any, Any, Any]:
        """Invoke `fn` in a new process with a name, and wait for its result (``yield from``)."""
        delegated = delegated_call(fn)
        process = self._sim.process(delegated, name=name)
        process.caller = self._sim.active_process
        try:
            return (yield process)
        except BaseException:
            if not process.processed:
                process.caller = ABANDONED
                self._left[process] = delegated
                process.callbacks.append(self._ended)
            raise

    def violations(self) -> list[str]:
        """Return a message for each invariant that does not hold."""
        ended = sum(process.processed for process in self._left)
        return [f"{ended} of {len(self)} abandoned requests have ended"] if ended else []

    def _ended(self, process: Process) -> None:
        delegated = self._left.pop(process)
        if process.ok:
            delegated.take_back(process.value)
        elif isinstance(process.value, self._sim.endings):
            process.defused = True

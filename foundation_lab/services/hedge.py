"""Hedging: further attempts of a call while the first is still running; the first success wins."""

from __future__ import annotations

from collections import deque
from typing import TYPE_CHECKING, Any, ClassVar, NamedTuple

from foundation_lab.errors import Throttled
from foundation_lab.services.policy import Classifier, classifier
from foundation_lab.services.retry.budget import RetryBudget, as_budget, label_of, pay
from foundation_lab.services.service import CountingService
from foundation_lab.simulation.calls.invocation import delegated_call, error_name, ignore_failure
from foundation_lab.simulation.kernel.process import ABANDONED
from foundation_lab.simulation.kernel.timer import Timer
from foundation_lab.simulation.kernel.waiting import trigger
from foundation_lab.simulation.open_work import stating_call
from foundation_lab.telemetry import events
from foundation_lab.units.quantities import Seconds, Whole, converts_arguments

if TYPE_CHECKING:
    from collections.abc import Callable, Generator

    from foundation_lab.simulation.calls.delegated_call import DelegatedCall
    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.simulation.kernel.process import Process
    from foundation_lab.simulation.kernel.waiting import DescribedWait


class Hedge(CountingService):
    """A hedging policy, which sends an extra attempt when a response is slow or an attempt fails.

    Each attempt runs in its own process, ``<hedge>.<attempt>``, with the caller's context.

    - `delay` is measured from the most recent attempt. Two simultaneous non-fatal errors trigger
      two new attempts.
    - If two attempts finish simultaneously, an unexpected exception (a bug) takes precedence, then
      a success, then a failure. Ties are broken by event order. If the discarded attempt returned a
      slot, item, message or connection, that resource is released.
    - Interrupting the caller, or an outer timeout, cancels all attempts immediately.
    - On success, the budget's ``succeeded`` method is called with the cost of the winning attempt.
    - While the hedge is down, new calls raise `ServiceDown` and in-flight calls continue.

    To measure the extra load, count the ``hedge.started`` events and divide the number with
    ``attempt > 1`` by the number with ``attempt == 1``.

    The hedge follows ``hedgingDelay``, ``maxAttempts`` and ``nonFatalStatusCodes`` from gRPC
    proposal A6. Unlike gRPC, it allows more than five attempts, and by default lets the other
    attempts continue after a simulated failure. Server pushback is not supported.

    The technique is described by Dean and Barroso, "The Tail at Scale", 2013.

    Args:
        sim: The simulation.
        name: Name of the hedge, recorded as `service_id` in its events.
        delay: Seconds to wait for a response before sending another attempt. With 0, all attempts
            are sent concurrently. A response that arrives exactly at the delay prevents the next
            attempt.
        max_attempts: Maximum number of attempts per call, including the first.
        non_fatal: Errors, including their subclasses, that trigger the next attempt immediately.
            Any other error fails the call. Defaults to all simulated failures. In Python, pass
            exception types or a predicate that takes the exception.
        budget: Budget that limits the extra attempts across all calls, and can be shared with
            retries and other hedges. When it is exhausted, a call continues with the attempts
            already in flight.

    Examples:
        >>> from foundation_lab import Hedge, Simulation
        >>> sim = Simulation(seed=1)
        >>> hedge = Hedge(sim, "search", delay=2, max_attempts=3)
        >>> latencies = iter([9, 4, 7])
        >>> sim.run(sim.process(hedge.call(lambda: sim.sleep(next(latencies)))))
        >>> sim.recording.frame(Hedge.Won).select("attempt", "duration").rows()  # sent at 2 s
        [(2, 6.0)]
    """

    kind: ClassVar[str] = "hedge"
    _traits = ("repeats",)
    _runs_in_caller: ClassVar[bool] = True
    AttemptStarted = events.hedge.Started
    Won = events.hedge.Won
    Failed = events.hedge.Failed
    Cancelled = events.hedge.Cancelled
    BudgetExhausted = events.hedge.BudgetExhausted
    Refused = events.hedge.Refused

    @converts_arguments
    def __init__(
        self,
        sim: Simulation,
        name: str,
        *,
        delay: Seconds,
        max_attempts: Whole = 2,
        non_fatal: Classifier | None = None,
        budget: RetryBudget | None = None,
    ) -> None:
        self.delay = delay
        self.max_attempts = max_attempts
        self.budget = as_budget(budget)
        self.in_flight = 0
        self.running = 0
        self._is_non_fatal = classifier("non_fatal", non_fatal, default=sim.failures)
        self._stream = sim.stream(f"hedge.{name}.budget")
        super().__init__(sim, name)

    @stating_call("began")
    def call(self, fn: Callable[[], Any]) -> Generator[Any, Any, Any]:
        """Return the first successful result of several attempts to call `fn` (``yield from``).

        Args:
            fn: Returns a generator, a SimPy event, or a plain value; called once per attempt, each
                time in a separate process.

        Returns:
            The first successful result.

        Raises:
            Exception: A fatal error at once, or the last error when all attempts have failed.
            Throttled: The budget does not allow even a first attempt.
        """
        if not self.up:
            self._emit(events.hedge.Refused(self.name))
            self.require_up()
        began = self.sim.now
        race = _Race(self)
        self.in_flight += 1
        try:
            self._admit()
            due = 1
            while True:
                while due and race.sent < race.most and self._withdraw(race):
                    race.start(fn)
                    due -= 1
                if race.failure is not None and not race.running:
                    raise race.failure
                yield from race.wait(self.delay if race.sent < race.most else None)
                due = len(race.ended) or 1  # one attempt per failure, or one after the delay
                while race.ended:
                    end = race.ended.popleft()
                    if end.error is None:
                        if self.budget is not None:
                            self.budget.succeeded(self.sim.now, race.paid.get(end.attempt))
                        self._emit(events.hedge.Won(self.name, end.attempt, self.sim.now - began))
                        return end.result
                    self._record_failure(race, end, end.error)
        finally:
            race.cancel()
            self.in_flight -= 1

    def metrics(self) -> dict[str, float]:
        """Return the metrics that a health check reports."""
        return {"in_flight": self.in_flight, "attempts": self.running}

    def violations(self) -> list[str]:
        """Return a message for each invariant that does not hold."""
        broken = super().violations()
        if not 0 <= self.running <= self.in_flight * self.max_attempts:
            broken.append(f"{self.running} attempts run for {self.in_flight} calls")
        return broken

    # -- private -------------------------------------------------------------------------------

    def _admit(self) -> None:
        if self.budget is not None and not self.budget.admit(self.sim.now, self._stream):
            throttled = Throttled(
                f"the budget {label_of(self.budget)!r} of hedge {self.name!r} is used up"
            )
            self._emit(events.hedge.BudgetExhausted(self.name, 0, label_of(self.budget)))
            raise throttled

    def _withdraw(self, race: _Race) -> bool:
        """Return whether the budget allows the next attempt; if not, the call sends no more."""
        if self.budget is None or not race.sent:
            return True
        late = self.sim.outcome_of(race.failure) == "timeout"
        price = pay(self.budget, self.sim.now, self._stream, timed_out=late)
        if price is None:
            race.most = race.sent
            self._emit(events.hedge.BudgetExhausted(self.name, race.sent, label_of(self.budget)))
            return False
        race.paid[race.sent + 1] = price
        return True

    def _record_failure(self, race: _Race, end: _End, error: Exception) -> None:
        """Emit the event of a failed attempt, and raise its error if it is fatal."""
        race.failure = error
        non_fatal = self._is_non_fatal(error)
        if self.budget is not None:
            self.budget.failed(self.sim.now, retryable=non_fatal)
        self._emit(events.hedge.Failed(self.name, end.attempt, error_name(error), end.duration))
        if not non_fatal:
            raise error


class _End(NamedTuple):
    """The end of an attempt, with its duration in seconds."""

    attempt: int
    duration: float
    error: Exception | None
    result: Any
    delegated: DelegatedCall


class _Race:
    """The attempts of one call."""

    def __init__(self, hedge: Hedge) -> None:
        self.sent = 0
        self.most = hedge.max_attempts
        self.failure: Exception | None = None
        self.paid: dict[int, float] = {}
        self.running: dict[int, tuple[Process, float]] = {}
        self.ended: deque[_End] = deque()
        self._hedge = hedge
        self._caller = hedge.sim.active_process
        self._wake_event: DescribedWait | None = None

    def start(self, fn: Callable[[], Any]) -> None:
        """Start the next attempt."""
        self.sent = attempt = self.sent + 1
        hedge, sim = self._hedge, self._hedge.sim
        delegated = delegated_call(fn)
        process = sim.process(self._run(attempt, delegated), name=f"{hedge.name}.{attempt}")
        process.caller = self._caller
        process.callbacks.append(_discard)
        self.running[attempt] = (process, sim.now)
        hedge.running += 1
        process.cause = hedge._emit(events.hedge.Started(hedge.name, attempt, hedge.max_attempts))

    def wait(self, seconds: float | None) -> Generator[Any, Any, None]:
        """Wait until an attempt has ended, or for at most `seconds` if given (``yield from``)."""
        if self.ended:
            return
        sim = self._hedge.sim
        self._wake_event = sim.wait(f"an answer through hedge {self._hedge.name!r}")
        timer = None if seconds is None else Timer(sim, sim.now + seconds, self._wake, last=True)
        try:
            yield self._wake_event
        finally:
            if timer is not None:
                timer.cancel()

    def cancel(self) -> None:
        """Interrupt the running attempts, and release results that are not used."""
        hedge = self._hedge
        self.failure = None  # its traceback refers to this race
        cancelled, self.running = self.running, {}
        hedge.running -= len(cancelled)
        for attempt, (process, began) in cancelled.items():
            process.caller = ABANDONED
            process.interrupt("another attempt won, or the call is over")
            duration = hedge.sim.now - began
            hedge._emit(events.hedge.Cancelled(hedge.name, attempt, duration))
        while self.ended:
            late = self.ended.popleft()
            late.delegated.take_back(late.result)
            hedge._emit(events.hedge.Cancelled(hedge.name, late.attempt, late.duration))

    def _run(self, attempt: int, delegated: DelegatedCall) -> Generator[Any, Any, None]:
        try:
            result = yield from delegated
        except Exception as error:
            if attempt not in self.running:
                raise
            # Any exception, even a bug, is raised in the caller.
            self._end(attempt, error, None, delegated)
        else:
            self._end(attempt, None, result, delegated)

    def _end(
        self, attempt: int, error: Exception | None, result: Any, delegated: DelegatedCall
    ) -> None:
        if attempt in self.running:
            _, began = self.running.pop(attempt)
            self._hedge.running -= 1
            end = _End(attempt, self._hedge.sim.now - began, error, result, delegated)
            if error is None or isinstance(error, self._hedge.sim.endings):
                self.ended.append(end)
            else:
                self.ended.appendleft(end)  # a bug: handled before results of the same instant
            self._wake()
        else:
            delegated.take_back(result)

    def _wake(self) -> None:
        trigger(self._wake_event)


def _discard(attempt: Process) -> None:
    """Ignore how an attempt has ended, unless it shows a bug."""
    ignore_failure(attempt)
    error = attempt.value
    if attempt.defused and isinstance(error, BaseException):
        error.__traceback__ = None  # its frames refer to the process that holds the error

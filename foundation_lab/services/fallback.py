"""Fallback: an alternative answer for a failed call."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any, ClassVar

from foundation_lab._interface.suggestions import explains_keywords
from foundation_lab.errors import DeadlinePassed
from foundation_lab.services.policy import Classifier, classifier
from foundation_lab.services.service import CountingService
from foundation_lab.simulation.arguments import a_function
from foundation_lab.simulation.calls.invocation import error_name, invoke
from foundation_lab.telemetry import events

if TYPE_CHECKING:
    from collections.abc import Callable, Generator

    from foundation_lab.simulation.engine import Simulation

_NOTHING: Any = object()


class Fallback(CountingService):
    """A fallback policy, which returns a substitute result when a call fails.

    Interrupts and outer timeouts propagate, because the caller is no longer waiting for a result.

    An exception that is not a simulated failure (a bug) triggers the fallback only if it is listed
    in `on`. Errors raised by `function` propagate to the caller.

    Polly's ``OnFallback`` corresponds to the event ``fallback.used``.

    Args:
        sim: The simulation.
        name: Name of the fallback, recorded as `service_id` in its events.
        value: The fallback value, which may be ``None``. Pass exactly one of `value`, `function`
            and `call`.
        function: Function that takes the error and returns the fallback result: a plain value, a
            generator or an event.
        call: Function that makes an alternative call, and returns a generator, an event or a plain
            value. Its errors propagate to the caller.
        on: Errors that trigger the fallback, including their subclasses. Defaults to every
            simulated failure. In Python, pass exception types or a predicate that takes the
            exception.

    Examples:
        >>> from foundation_lab import Backend, Fallback, Simulation
        >>> sim = Simulation(seed=1)
        >>> db = Backend(sim, "db", service_time=2, error_rate=1)
        >>> prices = Fallback(sim, "prices", value="yesterday's prices")
        >>> sim.run(sim.process(prices.call(db.request)))
        "yesterday's prices"
    """

    kind: ClassVar[str] = "fallback"
    _runs_in_caller: ClassVar[bool] = True
    Used = events.fallback.Used
    Passed = events.fallback.Passed
    Refused = events.fallback.Refused

    @explains_keywords
    def __init__(
        self,
        sim: Simulation,
        name: str,
        *,
        value: Any = _NOTHING,
        function: Callable[[BaseException], Any] | None = None,
        call: Callable[[], Any] | None = None,
        on: Classifier | None = None,
    ) -> None:
        sources: dict[str, Callable[[BaseException, dict[str, Any]], Any]] = {}
        if value is not _NOTHING:
            sources["value"] = lambda _error, _facts: value
        if function is not None:
            a_function(
                "function",
                function,
                "Pass a function that takes the error and returns a fallback value.",
            )
            sources["function"] = lambda error, _facts: function(error)
        if call is not None:
            a_function("call", call)
            sources["call"] = lambda _error, facts: call(**facts)
        if len(sources) != 1:
            given = " and ".join(sources) or "none"
            message = (
                f"Fallback {name!r} requires exactly one of value, function or call, got {given}."
            )
            raise ValueError(message)
        ((self.source, self._answer),) = sources.items()
        self.in_flight = 0
        self._covers = classifier("on", on, (DeadlinePassed,), default=sim.failures)
        super().__init__(sim, name)
        self._passes = sim.telemetry.emitting(events.fallback.Passed)

    def call(self, fn: Callable[[], Any], **facts: Any) -> Generator[Any, Any, Any]:
        """Call `fn`, and return the alternative answer if it fails (``yield from``).

        Args:
            fn: Returns a generator, an event, or a plain value.
            facts: Keyword arguments for the alternative `call`, such as `key` and `priority`.

        Returns:
            The result of `fn`, or the alternative answer.

        Raises:
            ServiceDown: The fallback itself is down.
        """
        if not self.up:
            self._emit(events.fallback.Refused(self.name))
            self.require_up()
        error, used = None, False
        self.in_flight += 1
        try:
            try:
                return (yield from invoke(fn))
            except BaseException as raised:
                error = raised
                if not self._covers(raised):
                    raise
            used = True
            self._emit(events.fallback.Used(self.name, error_name(error), self.source))
            return (yield from invoke(partial(self._answer, error, facts)))
        finally:
            self.in_flight -= 1
            if not used:
                self._passes(self.name, self.sim.outcome_of(error))
            error = None  # its traceback refers to this frame

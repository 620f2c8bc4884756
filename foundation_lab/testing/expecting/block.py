"""The base class of expectations: attach a handler, run the simulation, decide."""

from __future__ import annotations

import math
from types import CoroutineType, GeneratorType
from typing import TYPE_CHECKING, Any, Self

from foundation_lab.simulation.kernel import lowlevel
from foundation_lab.testing.audit_notes import note_open_end
from foundation_lab.testing.clocks.application import PAUSE
from foundation_lab.testing.clocks.instant_hooks import WindowEnd
from foundation_lab.testing.clocks.real_time import real_time_of
from foundation_lab.testing.clocks.run_until import (
    DONE,
    Ending,
    advance,
    in_the_process,
    is_a_coroutine_process,
    is_of_a_suite,
    is_on_the_clock,
    is_running,
    require_its_loop,
    require_outside,
    require_seconds,
    run_empty,
    run_until_settled,
    running_loop,
    thread_of,
    waits_later,
)
from foundation_lab.testing.configuration import DEFAULT_WITHIN
from foundation_lab.testing.expecting.listener import Listener
from foundation_lab.testing.expecting.pending import begin_to_wait, stop_waiting
from foundation_lab.testing.formatting import seconds
from foundation_lab.testing.past_events import now_in_test
from foundation_lab.testing.vacuity.activity import doubt_about_result
from foundation_lab.testing.vacuity.dead_work import question_absence
from foundation_lab.testing.vacuity.repairs.repair import FilterCall
from foundation_lab.testing.vacuity.vacuous import warn_of

if TYPE_CHECKING:
    from collections.abc import Callable, Generator, Iterator, Sequence

    from simpy.events import Event

    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.simulation.kernel.process import Process
    from foundation_lab.telemetry.record import Record
    from foundation_lab.testing.clocks.missed_events import Doubt
    from foundation_lab.testing.expecting.expected_event import Wanted
    from foundation_lab.testing.expecting.history import Mark


class Expectation(Listener):
    """Base class of expectations, which are decided by an event or by a timeout.

    Attributes:
        within: Timeout in virtual seconds, counted from the end of the block.
        result: The return value of the `block` function; for a generator or a coroutine, the
            process or task that was started from it.
        bound: The values captured by `bind`, by name.
    """

    def __init__(
        self,
        sim: Simulation,
        call: str,
        wanted: Sequence[Wanted],
        within: float,
        *,
        since: Mark | int | None = None,
        block: Callable[[], object] | None = None,
    ) -> None:
        self.within = within if within is DEFAULT_WITHIN else require_seconds(within)
        super().__init__(sim, wanted, since)
        self.result: Any = None
        self.bound: dict[str, Any] = {}
        self._call = call
        self._block = block
        self._decisive: Record | None = None
        self._has_body = True  # whether a `with` block of the test acts
        self._waited = False
        self._runs = False
        self._idle: str | None = None
        self._signal: Event | None = None
        self._process: Process | None = None

    @property
    def record(self) -> Record:
        """The record that decided the expectation.

        Raises:
            RuntimeError: If no event has decided it.
        """
        if self._decisive is None:
            raise RuntimeError(
                f"{self} has no matching event yet. Read .record after the 'with' block."
            )
        return self._decisive

    @property
    def event(self) -> Any:
        """The event that decided the expectation."""
        return self.record.event

    @property
    def time(self) -> float:
        """When the expectation was decided, in virtual seconds."""
        return self.record.time

    # -- the forms of waiting ------------------------------------------------------------------

    def called(self) -> Self:
        """Run the `block` function at once if there is one and the caller is the main program."""
        if self._block is not None and not waits_later(self._sim):
            with self:
                self._act()
        return self

    def wait(self) -> Generator[Event, Any, None]:
        """Wait in the running process, inside the block (``yield from``).

        The timeout counts from here. The process resumes at the instant of the event, after the
        steps that were due before it.

        Raises:
            AssertionError: The expectation was not met.
        """
        if not self._is_attached:
            raise RuntimeError(f"{self} is not active. Call wait() inside its 'with' block.")
        self._waited = True
        ending = DONE
        if not self._settled and self._receives_events:
            signal, window = self._open_window()
            try:
                yield signal
            finally:
                ending = self._close_window(window)
        self._conclude(ending)

    def __iter__(self) -> Generator[Event, Any, Any]:
        self._has_body = False
        with self:
            self._act()
            yield from self.wait()
        return self._outcome

    def as_event(self) -> Process:
        """Return an event that succeeds if the expectation is met, and fails otherwise.

        It fails with the `AssertionError`. The expectation records events from now on. ``yield
        expectation`` in a process waits for this event.
        """
        self._has_body = False
        self.__enter__()
        self._following.close()  # the block of a process may never end
        self._process = self._sim.process(self._finish(), name=self._call)
        return self._process

    def __await__(self) -> Generator[Any, Any, Any]:
        return self._wait_async().__await__()

    def __str__(self) -> str:
        return f"{self._call}({', '.join(map(str, self._wanted))})"

    @property
    def _as_written(self) -> FilterCall:
        return FilterCall(
            self._call, {} if self.within is DEFAULT_WITHIN else {"within": self.within}
        )

    @property
    def _proper_use(self) -> str:
        return f"'with {self._call}(...):'"

    # -- for subclasses ------------------------------------------------------------------------

    def _verdict(self, ending: Ending) -> str | None:
        """Return the failure message, or ``None`` if the expectation is met."""
        raise NotImplementedError

    @property
    def _outcome(self) -> Any:
        """The result of ``yield from`` and ``await``."""
        return self

    def _settle(self, record: Record) -> None:
        if self._decisive is None:
            self._decisive = record
            self._wake()

    @property
    def _span(self) -> str:
        return f"during the block or within {seconds(self.within)} s after it"

    @property
    def _settled(self) -> bool:
        """Whether the wait is over; a condition is asked for that."""
        return self._is_decided

    @property
    def _is_decided(self) -> bool:
        return self._decisive is not None or self._broken is not None

    def _go_on(self) -> Ending:
        self._idle = None if self._period is None else self._period.why_elsewhere()
        if real_time_of(self._sim).is_in_charge:
            return run_empty(self._sim)
        self._runs = True
        try:
            return run_until_settled(self._sim, lambda: self._settled, self.within)
        finally:
            self._runs = False

    # -- private -------------------------------------------------------------------------------

    def _act(self) -> None:
        if self._block is not None:
            result = self._block()
            if isinstance(result, GeneratorType):
                result = self._sim.process(result)
            elif isinstance(result, CoroutineType):
                result = self._sim.task(result)
            self.result = result

    def _finish(self) -> Generator[Event, Any, Any]:
        try:
            self._act()
            yield from self.wait()
        finally:
            self._detach()
        self._raise_broken()
        return self._outcome

    async def _wait_async(self) -> Any:
        self._has_body = False
        async with self:
            self._act()
        return self._outcome

    def _leave(self) -> None:
        if self._waited:
            return
        ending = DONE
        if self._must_wait():
            self._application.end_block()
            self._blocks_its_loop = running_loop() is not None
            block = self._blocker()
            ending = self._go_on_outside() if block is None else self._wait_in_thread(block)
            for passed in self._pauses_for_other_clocks(ending):
                self._catch_up(passed, block)
            ending = self._last(ending)
        self._conclude(ending)

    def _must_wait(self) -> bool:
        return not self._settled and self._receives_events

    def _blocker(self) -> Callable[[Event], object] | None:
        """Return the function that blocks the caller, unless that is the main program."""
        sim = self._sim
        if is_of_a_suite(sim) and is_running(sim) and running_loop() is not None:
            from foundation_lab.virtual_runtime.threads.system_waits import Waits  # noqa: PLC0415

            # As in real time, a coroutine that waits without `await` blocks its loop.
            return None if Waits.active is None else Waits.active.block
        return thread_of(sim)  # type: ignore[no-any-return]

    def _go_on_outside(self) -> Ending:
        require_outside(
            self._sim,
            "In a process, use 'yield from expectation.wait()' inside the block. In a coroutine, "
            "use 'async with'.",
        )
        return self._go_on()

    def _wait_in_thread(self, block: Callable[[Event], object]) -> Ending:
        # Without a process, no thread could act meanwhile.
        if self._blocks_its_loop and not lowlevel.live_processes(self._sim):
            return DONE if self._settled else Ending("quiet")
        signal, window = self._open_window()
        try:
            block(signal)
        finally:
            ending = self._close_window(window)
        return ending

    def _catch_up(self, passed: float, block: Callable[[Event], object] | None) -> None:
        """Let the simulation take the steps that work on another clock has caused."""
        sim = self._sim
        if block is not None:
            block(sim.timeout(passed))
            return
        advance(sim, lambda: self._settled, 0)
        if passed and not self._settled:
            sim.run(until=sim.now + passed)

    async def _leave_async(self) -> None:
        if not self._waited and is_a_coroutine_process(self._sim):
            await in_the_process(self.wait())
        if self._waited:
            return
        ending = DONE
        if not self._settled and self._receives_events:
            self._application.end_block()
            loop = running_loop()
            is_real = not (is_on_the_clock(loop, self._sim) or hasattr(loop, "sim"))
            if is_real and loop is not None and not self._application.is_simulated:
                ending = await self._wait_on_a_real_loop(loop)
            else:
                ending = await self._wait_in_virtual_time(loop)
        self._conclude(ending)

    async def _wait_on_a_real_loop(self, loop: Any) -> Ending:
        import asyncio  # noqa: PLC0415  (heavy; a coroutine has it already)

        quiet = Ending("quiet")
        await asyncio.sleep(0)  # as in virtual time, the steps of this instant count
        for passed in self._pauses_for_other_clocks(quiet, loop):
            self._catch_up(passed, None)
            await asyncio.sleep(PAUSE)
        return self._last(quiet)

    async def _wait_in_virtual_time(self, loop: Any) -> Ending:
        import asyncio  # noqa: PLC0415  (heavy; a coroutine has it already)

        if not is_on_the_clock(loop, self._sim):
            require_its_loop(self._sim, str(self))
        signal, window = self._open_window()
        try:
            await (self._sim.as_future(signal) if hasattr(loop, "sim") else _future(signal, loop))
        finally:
            ending = self._close_window(window)
        for passed in self._pauses_for_other_clocks(ending):
            await asyncio.sleep(passed)
        return self._last(ending)

    def _pauses_for_other_clocks(self, ending: Ending, real_loop: Any = None) -> Iterator[float]:
        """Wait for work elsewhere, after the simulation's own wait has come to this `ending`."""
        if ending.kind not in {"quiet", "deadline"}:
            return
        for passed in self._application.pauses(
            lambda: self._settled, self.within, is_absence=lambda: self._guards, real_loop=real_loop
        ):
            yield passed if ending.kind == "quiet" else 0.0  # else its time is used up

    def _last(self, ending: Ending) -> Ending:
        """Return how the whole wait ended, given how that of the simulation did."""
        if ending.kind not in {"quiet", "deadline"}:
            return ending
        return DONE if self._is_decided else self._application.ending or ending

    def _open_window(self) -> tuple[Event, WindowEnd]:
        signal = self._signal = self._sim.wait(str(self))
        begin_to_wait(self._sim, self)

        def over() -> None:
            if not signal.triggered:
                signal.succeed()

        return signal, WindowEnd(self._sim, self.within, over)

    def _close_window(self, window: WindowEnd) -> Ending:
        window.cancel()
        self._signal = None
        stop_waiting(self._sim, self)
        return DONE if self._settled or window.over is None else Ending(window.over)

    def _conclude(self, ending: Ending) -> None:
        if self._broken is not None:
            return
        self._raise_unseen()
        if self._decisive is None and not self._receives_events:
            raise AssertionError(
                f"{self} is not receiving events at t={seconds(now_in_test(self._sim))}. Either "
                "telemetry was disabled, or detach_all() removed its handler."
            )
        if self._decisive is None and self._guards and self._missed_events:
            message = f"{self} may have missed events, because telemetry was temporarily disabled."
            raise AssertionError(message)
        failure = self._verdict(ending)
        if failure is not None:
            raise self._failure(failure)
        self._warn_of_a_stray_event()
        if self._warn_of_unstarted_calls():
            return
        if self.passes_on_absence and not self.records:
            period = self._period if self.within == 0 else None
            if self._warn_if_vacuous(self._idle, period.why_too_short() if period else None):
                return
        if self._guards and self._decisive is None:
            self._question_later_events()

    def _question_later_events(self) -> None:
        """Doubt a check that forbids more events, or leave that to an audit."""
        question_absence(str(self), self._sim)
        elsewhere = self._period and self._period.doubt_about_others()
        if doubt := elsewhere or self._doubt(has_waited=self.within > 0):
            warn_of(doubt, f"{self} may have missed events")
        elif self.within is DEFAULT_WITHIN:
            note_open_end(self, self._sim)

    def _warn_of_unstarted_calls(self) -> bool:
        doubt = doubt_about_result(self._sim, self.result)
        if doubt is not None:
            warn_of(doubt, f"{self} may not have checked anything")
        return doubt is not None

    def _failure(self, message: str) -> AssertionError:
        headline, newline, details = message.partition("\n")
        if doubt := doubt_about_result(self._sim, self.result):
            headline += f"\n{doubt.reason}"
        return super()._failure(headline + newline + details)

    def _doubt_of_a_failure(self) -> Doubt | None:
        return super()._doubt_of_a_failure() if self._decisive is None else None

    def _raise_unseen(self) -> None:
        """Raise the exception of the block's task, unless it was retrieved already."""
        if getattr(self.result, "_log_traceback", None) is True:
            self.result.result()

    def _wake(self) -> None:
        if self._signal is not None and not self._signal.triggered:
            self._signal.succeed()
        if self._runs:
            self._sim.stop()

    @property
    def counts(self) -> bool:
        """Whether a test that ends now leaves the expectation undecided."""
        if self._guards and self.within == math.inf:
            return False
        return self._process is None or lowlevel.waiter_of(self._process) not in (None, [])

    @property
    def _guards(self) -> bool:
        """Whether the expectation is met unless more events follow."""
        return False


def _future(signal: Event, loop: Any) -> Any:
    """Return a future of an event loop that is older than the virtual time in which it waits."""
    future = loop.create_future()

    def resume() -> None:
        if not future.done():
            future.set_result(None)

    signal.callbacks.append(lambda _signal: loop.call_soon_threadsafe(resume))
    return future

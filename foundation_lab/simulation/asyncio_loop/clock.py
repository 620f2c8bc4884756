"""The clocks of `time` and `datetime` as the coroutines of a simulation see them.

From the first callback of an event loop to the end of the run, they advance with the simulation,
in the thread that runs it. A simulation without coroutines never imports this module.

They continue from the real clocks, because objects such as rate limiters and time limits often
read those just before the run. Differences between readings do not depend on that start.
"""

from __future__ import annotations

import asyncio
from contextlib import ExitStack, contextmanager, nullcontext
from copy import copy
from functools import cache
from math import inf
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.errors import warn
from foundation_lab.simulation.asyncio_loop.blocking import block_the_loop
from foundation_lab.simulation.asyncio_loop.readings import SECOND, Reading
from foundation_lab.simulation.asyncio_loop.tasks import calling_line
from foundation_lab.simulation.kernel.process import Process
from foundation_lab.simulation.patching.originals import CLOCKS

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from contextlib import AbstractContextManager

    from foundation_lab.simulation.engine import Simulation

READS_AT_ONCE: Final = 100_000
"""The readings by one callback at one instant above which they count as a busy wait. Ordinary code
reads the clock far less often between two waits, and a busy wait gets there within a moment."""

BUSY_STEP: Final = 0.001
"""The seconds by which each further reading of a busy wait is later than the last. A wait of a
second then ends after a thousand more readings, and at most a millisecond late."""

_TICK: Final = SECOND // 512
"""The uptime starts at a multiple of this (2 ms), which is exact in nanoseconds and as a float."""

_LONG_UPTIME: Final = 2**24
"""An uptime in seconds (194 days) that few machines exceed. All readings are rounded as they would
be there, to 4 ns, so that their differences do not depend on the real uptime."""

_READING_ERROR: Final = 1e-8
"""The seconds by which this rounding can change the difference between two readings."""


class CoroutineClock:
    """The clock that a simulation shows to its coroutines.

    Attributes:
        is_shown: Whether `time` and `datetime` show it now.
        reads: Number of readings by the running callback; the event loop resets it.
        read_cost: Seconds by which each reading is later than the one before.
    """

    def __init__(self, sim: Simulation) -> None:
        self._sim = sim
        self.is_shown = False
        self.reads = 0
        self.read_cost = 0.0
        self._instant = sim.now
        self._late = 0.0
        self._readings: tuple[Reading, _Uptime] | None = None
        self._functions: dict[str, Callable[..., Any]] = {}
        self._warned: set[str] = set()

    def shown(self) -> AbstractContextManager[None]:
        """Show this clock during the block, and for the rest of a run that has begun.

        Nothing changes if a block of virtual time shows the simulation's time already.
        """
        if self.is_shown:
            return nullcontext()
        self._start()  # before the import, whose duration the coroutines should not see
        if _dispatch().is_dispatched_to(self._sim):
            return nullcontext()
        rest_of_run = self._sim._coroutines.rest_of_run
        if rest_of_run is None:
            return self._dispatched()
        rest_of_run.enter_context(self._dispatched())
        return nullcontext()

    def hidden(self) -> AbstractContextManager[None]:
        """Show the real clocks again during the block."""
        return _dispatch().dispatched_in_thread({}) if self.is_shown else nullcontext()

    @contextmanager
    def as_in_a_thread(self) -> Iterator[list[float]]:
        """Let sleeps advance only the clocks of the block; yield the list of their lengths."""
        sleeps: list[float] = []
        if not self.is_shown:
            yield sleeps
            return
        slept = 0.0

        def sleep(seconds: float) -> None:
            nonlocal slept
            sleeps.append(_length_of_sleep(seconds))
            slept += sleeps[-1]
            self.reads = 0

        def functions_ahead() -> dict[str, Callable[..., Any]]:
            wall, uptime = map(copy, self._start())
            return _time_functions(lambda: self._read() + slept, wall, uptime)

        def first_sleep(seconds: float) -> None:
            functions.update(functions_ahead(), sleep=sleep)
            sleep(seconds)

        functions = {**self._functions, "sleep": first_sleep}
        with _dispatch().dispatched_in_thread(functions):
            yield sleeps

    def check_deadline(self, when: float) -> None:
        """Warn if a time of the event loop was calculated from `time.monotonic`.

        The uptime starts at an odd fraction of a second. So only such a time is a whole number of
        milliseconds after the present uptime, and not after the time of the loop.
        """
        if self._readings is None or not self._readings[1].start <= when < inf:
            return
        now = self._sim.now
        after_uptime = when - copy(self._readings[1]).seconds(now + self._late)
        if _is_whole_milliseconds(after_uptime) and not _is_whole_milliseconds(when - now):
            self._warn_once(
                "has set a deadline of the event loop from time.monotonic(), which starts at "
                "another value than loop.time(). Use loop.time(), or run the code in virtual_time"
            )

    def in_a_worker(self, function: Callable[..., Any]) -> Callable[..., Any]:
        """Return a function for a real thread, which warns if it reads the real uptime there."""
        if not self.is_shown:
            return function

        def monotonic() -> Any:
            self._warn_once(
                "reads time.monotonic in a real thread of the executor, where time is real. Use "
                "the default executor Inline(), or run the code in virtual_time"
            )
            return CLOCKS["monotonic"]()

        def call(*args: Any) -> Any:
            with _dispatch().dispatched_in_thread({"monotonic": monotonic}):
                return function(*args)

        return call

    def _warn_once(self, problem: str) -> None:
        """Warn that the running line of user code has a problem."""
        if problem not in self._warned:
            self._warned.add(problem)
            warn(f"{calling_line()} {problem}", RuntimeWarning)

    def _start(self) -> tuple[Reading, _Uptime]:
        """Return the time of day and the uptime, which the first call takes from the real ones."""
        if self._readings is None:
            sim = self._sim
            if sim.start is None:
                next_second = -(-CLOCKS["time_ns"]() // SECOND) * SECOND
                wall = Reading(next_second, sim.now)
            else:
                wall = Reading.since(sim.start.timestamp(), sim.now)
            self._readings = wall, _Uptime(CLOCKS["monotonic_ns"](), sim.now)
        return self._readings

    @contextmanager
    def _dispatched(self) -> Iterator[None]:
        if not self._functions:
            self._functions = {**_time_functions(self._read, *self._start()), "sleep": self._sleep}
        with ExitStack() as block:
            try:
                block.enter_context(_dispatch().dispatched_in_thread(self._functions))
            except RuntimeError as error:  # the installed time-machine does not fit
                warn(f"coroutines see real time, because {error}", RuntimeWarning)
            self.is_shown = True
            try:
                yield
            finally:
                self.is_shown = False

    def _read(self) -> float:
        """Return the virtual time; a busy wait sees it advance, so that the wait ends."""
        now: float = self._sim._now
        if now != self._instant:
            self._instant, self.reads = now, 0
        self.reads += 1
        if self.reads > READS_AT_ONCE:
            self._late += BUSY_STEP
            self._warn_once(
                f"has read the clock {READS_AT_ONCE:,} times without waiting. Computing takes no "
                "virtual time, so the clock now runs ahead of the simulation to end this busy "
                "wait. Use 'await asyncio.sleep(seconds)' instead"
            )
        self._late += self.read_cost
        return now + self._late

    def _sleep(self, seconds: float) -> None:
        """Block the event loop in virtual time; outside of it, sleep in real time."""
        sim, length = self._sim, _length_of_sleep(seconds)
        loop = asyncio._get_running_loop()
        if not length:
            CLOCKS["sleep"](0)
        elif getattr(loop, "sim", None) is sim and not isinstance(sim.active_process, Process):
            block_the_loop(sim, sim.timeout(length))
        else:
            self._warn_once(
                "calls time.sleep outside of the simulation's coroutines, so it waits in real time "
                "while the clock stands still. In a process, yield the seconds; run other blocking "
                "code in virtual_time"
            )
            CLOCKS["sleep"](length)
            self._late += length  # a loop that sleeps until a deadline must end


class _Uptime:
    """A monotonic clock whose floats are rounded alike, however long the machine has been up.

    Attributes:
        start: The first reading in seconds.
    """

    def __init__(self, real: int, instant: float) -> None:
        ticks = -(-real // _TICK)  # rounded up
        self._count = (ticks | 1) * _TICK  # an odd number, for `CoroutineClock.check_deadline`
        self.start = self._count / SECOND
        self._reading = Reading(_LONG_UPTIME * SECOND, instant)

    def __copy__(self) -> _Uptime:
        duplicate = object.__new__(_Uptime)
        vars(duplicate).update(vars(self), _reading=copy(self._reading))
        return duplicate

    def seconds(self, instant: float) -> float:
        """Return the reading at a virtual time in seconds."""
        return self._reading.seconds(instant) - _LONG_UPTIME + self.start

    def nanoseconds(self, instant: float) -> int:
        """Return the reading at a virtual time in nanoseconds."""
        return self._reading.nanoseconds(instant) - _LONG_UPTIME * SECOND + self._count


@cache
def _dispatch() -> Any:
    """Import the module that patches the clocks, and warn if it cannot reach all of them."""
    from foundation_lab.simulation.patching import dispatch  # noqa: PLC0415  (time-machine is heavy)

    if not dispatch.reaches_every_reference():
        warn(
            "on this build of Python, a clock that is stored in a default argument or an object "
            "shows real time in a simulation, as in TTLCache(timer=time.monotonic). Pass "
            "'timer=lambda: time.monotonic()', or use CPython with the GIL and without the JIT",
            RuntimeWarning,
        )
    return dispatch


def _time_functions(read: Callable[[], float], wall: Any, uptime: Any) -> dict[str, Any]:
    from foundation_lab.simulation.patching import time_functions  # noqa: PLC0415  (as `_dispatch`)

    return time_functions.clock_and_date_functions(read, wall, uptime)


def _length_of_sleep(seconds: float) -> float:
    if not seconds >= 0:
        raise ValueError("sleep length must be non-negative")
    return float(seconds)


def _is_whole_milliseconds(seconds: float) -> bool:
    """Return whether a time is whole milliseconds, but for the rounding of readings."""
    return abs(seconds - round(seconds, 3)) < _READING_ERROR

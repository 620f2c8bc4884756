"""Run a simulation until a condition is met, and report why a run ended."""

from __future__ import annotations

import math
import sys
from collections import Counter
from contextlib import nullcontext
from dis import get_instructions
from types import CoroutineType, coroutine
from typing import TYPE_CHECKING, Any, Literal, NamedTuple

from simpy.core import EmptySchedule, StopSimulation

from foundation_lab.simulation.kernel import lowlevel
from foundation_lab.simulation.kernel.instant_hooks import is_alive
from foundation_lab.simulation.kernel.run_loop import PROGRESS_EVERY, note_use
from foundation_lab.simulation.kernel.waiting import innermost_line
from foundation_lab.testing.clocks.instant_hooks import WindowEnd
from foundation_lab.testing.clocks.wall_clock import RealTimeWatch, describe_stack
from foundation_lab.testing.configuration import current
from foundation_lab.units.instants import passed
from foundation_lab.units.quantities import as_seconds

if TYPE_CHECKING:
    from collections.abc import Callable, Generator

    from foundation_lab.simulation.engine import Simulation

Kind = Literal["done", "deadline", "quiet", "stopped", "livelock", "wall", "real", "unwatched"]


class Ending(NamedTuple):
    """Why a run ended.

    Attributes:
        kind: ``done``: the condition is met. ``deadline``: the timeout expired with events still
            scheduled. ``quiet``: no events are scheduled, so the condition can no longer be met.
            ``stopped``: the run was stopped. ``livelock``: the clock does not advance. ``wall``:
            the limit of real time was exceeded. ``real``: the wait for work in real time has ended.
            ``unwatched``: it ended before the timeout, while the test's own work still ran.
        details: More lines for the failure message.
    """

    kind: Kind
    details: tuple[str, ...] = ()

    @property
    def is_premature(self) -> bool:
        """Whether events could still have followed within the timeout."""
        return self.kind in {"stopped", "livelock", "wall", "unwatched"}


DONE = Ending("done")


def run_until_settled(sim: Simulation, settled: Callable[[], bool], within: float) -> Ending:
    """Run at the engine's full speed until a handler calls ``sim.stop()``.

    Steps at the instant of the deadline are included. Afterwards the clock stands at the deciding
    step, at the deadline, or at the last step. The simulation must not be running yet. `settled`
    returns whether the condition is met, and `within` is the timeout in virtual seconds.
    """
    window = None if within == math.inf else WindowEnd(sim, within)
    watch, guard = RealTimeWatch(current().wall), _Guard(sim)
    try:
        with watch:
            sim.run(progress=lambda _now: guard.look(watch, PROGRESS_EVERY))
    except _Livelock:
        return _livelock(sim)
    except _WallClock:
        pass
    finally:
        if window is not None:
            window.cancel()
    if watch.expired:
        return _wall(watch)
    if settled():
        sim.go_on()
        return DONE
    if window is not None and window.over is not None:
        return Ending(window.over)
    return Ending("quiet" if not sim.stopped and sim.peek() == math.inf else "stopped")


def run_empty(sim: Simulation) -> Ending:
    """Count a run of a simulation that has nothing scheduled, without touching its clock.

    A true run would visit the deadline, where real threads could stamp their events.
    """
    sim.times_advanced += 1
    note_use(sim)
    sim.go_on()
    with sim.run_observers.running():  # its end delivers batches of events
        return Ending("quiet")


def advance(
    sim: Simulation, done: Callable[[], object], within: float, *, receives: bool = True
) -> Ending:
    """Run until `done()` is true; it is called at once and after every step.

    Otherwise like `run_until_settled`. Without `receives`, the application's events go wherever the
    caller has directed them, and not to this simulation.
    """
    deadline = sim.now + within
    watch, guard = RealTimeWatch(current().wall), _Guard(sim)
    before = sim.running
    sim.times_advanced += 1
    try:
        with watch:
            if done():
                return DONE
            sim.go_on()
            sim.prepare_to_run()
            sim.running = True
            with sim.run_observers.running() if receives else nullcontext():
                return _step_by_step(sim, done, deadline, lambda: guard.look(watch, 1))
    except _Livelock:
        return _livelock(sim)
    except _WallClock:
        pass
    finally:
        sim.running = before
    return _wall(watch)


def _step_by_step(
    sim: Simulation, done: Callable[[], object], deadline: float, look: Callable[[], None]
) -> Ending:
    while True:
        if sim.stopped:
            return Ending("stopped")
        upcoming = sim.peek()
        if upcoming == math.inf:
            return Ending("quiet")
        if passed(deadline, upcoming):
            if deadline > sim.now:
                sim.run(until=deadline)
            return Ending("deadline")
        try:
            sim.step()
        except StopSimulation:  # a model's own way to end a run
            return Ending("stopped")
        look()
        if done():
            return DONE


def watched(ask: Callable[[], object]) -> Ending:
    """Call a function under the limit of real time, without running the simulation.

    Returns:
        `DONE`, or an ending of kind ``wall`` if the limit was exceeded.
    """
    with RealTimeWatch(current().wall) as watch:
        ask()
        return DONE
    return _wall(watch)


def require_seconds(seconds: object, name: str = "within") -> float:
    """Return the argument `name`, a duration in any form that `as_seconds` reads, in seconds.

    Raises:
        ValueError: The duration is negative or not a number.
    """
    length = as_seconds(seconds)
    if isinstance(length, bool) or length is None or not length >= 0:
        other = " or a string such as '200ms' or '5m'" if isinstance(seconds, str) else ""
        other = " or math.inf" if seconds is None else other
        raise ValueError(f"{name} must be a non-negative number of seconds{other}, got {seconds!r}")
    return length


def is_running(sim: Simulation) -> bool:
    """Return whether a simulation is running, so that the caller cannot run it."""
    return thread_of(sim) is None and (sim.active_process is not None or sim.running)


def waits_later(sim: Simulation) -> bool:
    """Return whether a wait must be left to the caller's ``yield from`` or ``await``."""
    loop = running_loop()
    is_written_for_real_time = getattr(loop, "sim", None) is not sim or is_of_a_suite(sim)
    if loop is not None and is_written_for_real_time:
        # Such a coroutine may wait with or without `await`, so only its code tells what it needs.
        return _is_awaited() or (is_running(sim) and not is_of_a_suite(sim))
    return is_running(sim)


def _is_awaited() -> bool:
    """Return whether the test awaits the result of the running call of this package."""
    frame = sys._getframe()
    while frame.f_back is not None and str(frame.f_globals.get("__package__")).startswith(_OURS):
        frame = frame.f_back
    later = (step for step in get_instructions(frame.f_code) if step.offset > frame.f_lasti)
    return next((step.opname == "GET_AWAITABLE" for step in later), False)


_OURS = "foundation_lab.testing"


def running_loop() -> Any:
    """Return the event loop in which the caller runs, or ``None``."""
    asyncio: Any = sys.modules.get("asyncio")
    return None if asyncio is None else asyncio._get_running_loop()


def is_a_coroutine_process(sim: Simulation) -> bool:
    """Return whether the caller was started by ``sim.process(coroutine())``, and so has no task."""
    return isinstance(getattr(sim.active_process, "generator", None), CoroutineType)


@coroutine
def in_the_process(steps: Generator[Any, Any, None]) -> Generator[Any, Any, None]:
    """Let such a coroutine await the steps of a process."""
    yield from steps


def is_on_the_clock(loop: Any, sim: Simulation) -> bool:
    """Return whether a loop is the simulation's, or an older one that waits in its time."""
    owners = (loop, vars(loop).get("_selector") if hasattr(loop, "__dict__") else None)
    return any(getattr(owner, "sim", None) is sim for owner in owners)


def is_of_a_suite(sim: Simulation) -> bool:
    """Return whether a simulation runs tests that were written for real time."""
    poller = sim.coroutine_runner.poller
    return poller is not None and poller.is_of_a_suite


def thread_of(sim: Simulation) -> Any:
    """Return the function that blocks the running virtual thread, or ``None`` outside of one."""
    return blocker_of(sim.active_process)


def blocker_of(process: Any) -> Any:
    """Return the function that blocks a virtual thread, or ``None`` for other processes."""
    return getattr(getattr(process, "generator", None), "block", None)


def require_outside(sim: Simulation, remedy: str) -> None:
    """Refuse to run a simulation from one of its own processes, coroutines or callbacks.

    Raises:
        RuntimeError: The simulation is running; the message ends with the `remedy`.
    """
    process = sim.active_process
    if process is not None:
        raise RuntimeError(
            f"Cannot run the simulation from inside process {process.name!r}. {remedy}"
        )
    if sim.running:
        raise RuntimeError(f"Simulation {sim.name!r} is already running. {remedy}")


def require_its_loop(sim: Simulation, what: str) -> None:
    """Refuse a coroutine on another event loop, where virtual time does not advance.

    Raises:
        RuntimeError: The loop is another one; the message says how to run the coroutine.
    """
    import asyncio  # noqa: PLC0415  (heavy; a coroutine has it already)

    other = getattr(asyncio.get_running_loop(), "sim", None)
    if other is sim:
        return
    if other is None:
        remedy = (
            "on another event loop. Run it with sim.run_async(...), or use the 'virtual_time' "
            "fixture with a per-test loop (loop_scope='function')."
        )
    else:
        remedy = (
            f"in simulation {other.name!r}. Pass asyncio.get_running_loop().sim as the "
            "simulation, or run the coroutine with sim.run_async(...)."
        )
    raise RuntimeError(
        f"{what} uses simulation {sim.name!r}, but this coroutine is running {remedy}"
    )


def require_no_driven_loop(sim: Simulation, what: str) -> None:
    """Refuse to run a simulation from a coroutine whose older event loop waits for its clock.

    Raises:
        RuntimeError: The caller is such a coroutine, and would block its loop.
    """
    loop = running_loop()
    if is_on_the_clock(loop, sim) and getattr(loop, "sim", None) is not sim:
        raise RuntimeError(f"{what} would block the running event loop. Call it with 'await'.")


# -- Limits of a run -------------------------------------------------------------------------------


class _Livelock(Exception):
    """The clock does not advance."""


class _WallClock(Exception):
    """The limit of real time was exceeded."""


class _Guard:
    """Checks during a run that the clock advances and that real time is left."""

    def __init__(self, sim: Simulation) -> None:
        self._sim = sim
        self._limit = current().same_instant
        self._instant = sim.now
        self._steps = 0

    def look(self, watch: RealTimeWatch, steps: int) -> None:
        if watch.expired:
            raise _WallClock
        if self._sim.now != self._instant:
            self._instant, self._steps = self._sim.now, 0
        self._steps += steps
        if self._steps > self._limit:
            raise _Livelock


def _livelock(sim: Simulation) -> Ending:
    """Return the ending of a run whose clock does not advance, with the busiest processes."""
    busy: Counter[str] = Counter()
    for _ in range(LOOKS):
        sim.peek()
        due = next((event for event in lowlevel.due_entries(sim) if is_alive(0, event)), None)
        process = lowlevel.process_of(due)
        if process is not None and process.is_alive:
            busy[f"{process.name} ({innermost_line(process)})"] += 1
        try:
            sim.step()
        except (StopSimulation, EmptySchedule):
            break
    details = [f"  {name}, {count} of {LOOKS} steps" for name, count in busy.most_common(5)]
    return Ending("livelock", ("these processes keep running:", *details) if details else ())


LOOKS = 200
"""Number of steps that are examined to find the busiest processes of a livelock."""


def _wall(watch: RealTimeWatch) -> Ending:
    limit = f"the limit is {watch.limit:g} s of real time"
    return Ending("wall", (limit, *describe_stack(watch.stack)))

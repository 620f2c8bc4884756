"""The clocks of a test or a model function outside of its runs.

Such code creates tokens, deadlines and rate limiters that its coroutines use later. A simulation
may start far ahead of the real clocks, so this code must be as far ahead.
"""

from __future__ import annotations

from contextlib import contextmanager
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.simulation.parallel_runs import turns
from foundation_lab.virtual_runtime.clocks import kept_times
from foundation_lab.virtual_runtime.clocks.clock import READS_AT_ONCE
from foundation_lab.virtual_runtime.clocks.readings import SECOND, Reading
from foundation_lab.virtual_runtime.clocks.start_times import (
    HISTORY,
    Times,
    present,
    rounded_up,
)
from foundation_lab.virtual_runtime.patching import dispatch
from foundation_lab.virtual_runtime.patching.clock_function import report_sleep
from foundation_lab.virtual_runtime.patching.patches import replaced
from foundation_lab.virtual_runtime.patching.time_functions import clock_and_date_functions

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from contextlib import AbstractContextManager

_HOUR: Final = 3600 * SECOND


@contextmanager
def clocks_of_a_test() -> Iterator[None]:
    """Let the clocks of the block run at real speed from where a simulation would start."""
    start, now = HISTORY.earliest(), present()
    lead = Times(start.wall - now.wall, start.uptime - now.uptime)
    is_ahead = max(lead.wall, lead.uptime) > SECOND  # each start is rounded up by that much
    if not is_ahead or dispatch.is_in_virtual_time():
        yield
        return
    HISTORY.watch_for_real_times(start)
    functions = _functions(start, _stopwatch())
    shown = dispatch.dispatched(functions, spared=dispatch.BESIDE_REAL_LOOPS)
    with replaced([(HISTORY, "lead_of_test", lead)]), _showing(shown):
        yield


@contextmanager
def clocks_of_a_model() -> Iterator[None]:
    """Let a model be built and started at midnight UTC, so that its windows of time are fixed.

    The clocks stand still until the simulation starts or the function waits. From then on, they
    show the function how much real time has passed.
    """
    earliest = HISTORY.earliest()
    # With whole days of uptime, the floats of a sweep would become coarser after 400 runs.
    start = Times(rounded_up(earliest.wall, 24 * _HOUR), rounded_up(earliest.uptime, _HOUR))
    HISTORY.watch_for_real_times(Times())
    elapsed, starts, reads_left = _stopwatch(), HISTORY.starts, READS_AT_ONCE

    def read() -> float:
        nonlocal reads_left
        reads_left -= 1
        return 0.0 if HISTORY.starts == starts and reads_left > 0 else elapsed()

    def sleep(seconds: float) -> None:
        nonlocal reads_left
        reads_left = 0
        dispatch.real("sleep", seconds)
        report_sleep(seconds)

    functions = {**_functions(start, read), "sleep": sleep}
    shown = dispatch.dispatched_in_thread(functions, spared=dispatch.BESIDE_REAL_LOOPS)
    with turns.replaced(HISTORY, "planned", start), _own_starts(), _showing(shown):
        yield


@contextmanager
def _own_starts() -> Iterator[None]:
    """Keep a run that borrows the turn from starting the clocks of the model in the block."""
    before = after = HISTORY.starts
    try:
        with turns.replaced(HISTORY, "starts", before):
            yield
            after = HISTORY.starts
    finally:
        HISTORY.starts += after - before


@contextmanager
def _showing(block: AbstractContextManager[None]) -> Iterator[None]:
    try:
        with dispatch.keeping_dates(block):
            yield
    finally:
        kept_times.end_run()


def _functions(start: Times, elapsed: Callable[[], float]) -> dict[str, Callable[..., Any]]:
    def note_wall(count: int) -> None:  # real time must not move the start of a repeated round
        HISTORY.shown.wall = max(HISTORY.shown.wall, count)

    def note_uptime(count: int) -> None:
        HISTORY.shown.uptime = max(HISTORY.shown.uptime, count)

    wall, uptime = Reading(start.wall, 0.0), Reading(start.uptime, 0.0)
    wall.on_reading, uptime.on_reading = note_wall, note_uptime
    functions = clock_and_date_functions(elapsed, wall, uptime)
    kept_times.follow(functions)
    return functions


def _stopwatch() -> Callable[[], float]:
    began = dispatch.real("perf_counter")
    return lambda: dispatch.real("perf_counter") - began

"""What a test does only when it first runs: it fills singletons, caches and registries."""

from __future__ import annotations

import asyncio
import sys
from collections import Counter
from contextlib import ExitStack, contextmanager
from typing import TYPE_CHECKING, Any
from weakref import WeakSet

from foundation_lab.testing.pytest_runs.hangs import HangWatch
from foundation_lab.testing.races.loops import setter_of_limit
from foundation_lab.testing.races.threads import can_switch, scheduler_of_a_race
from foundation_lab.testing.races.tracing import TraceFunction, new_tracer
from foundation_lab.virtual_runtime.tasks.locations import file_name, waiting_place

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator
    from types import FrameType

    from foundation_lab.testing.races.run import RunSurvey
    from foundation_lab.testing.races.tracing import Monitoring
    from foundation_lab.virtual_runtime.asyncio_loop.loop import VirtualLoop
    from foundation_lab.virtual_runtime.tasks.handles import TimerHandle


def used_up(
    first: RunSurvey, repeated: RunSurvey, without: Collection[str]
) -> tuple[set[object], set[object]]:
    """Return the situations that a first run offers more often than a repeated one, and the rest.

    A situation is a kind of disturbance with a place; those of the kinds `without` are left out.
    """
    offers = _offers(first)
    new = {situation for situation in offers - _offers(repeated) if situation[0] not in without}
    return {*new}, {*(offers.keys() - new)}


def _offers(run: RunSurvey) -> Counter[tuple[str, tuple[object, ...]]]:
    offers: Counter[tuple[str, tuple[object, ...]]] = Counter()
    for site in run.sites.values():
        offers[site.kind, site.place] += site.offers
    return +offers


class FirstRun(HangWatch):
    """Notes the lines at which the first run of a test could have been disturbed.

    pytest reports this run, so unlike a `DisturbedRun` it keeps no object of the test alive, and
    leaves the trace function of coverage or a debugger in place.

    Args:
        most_lines: The number of lines of threads after which it stops tracing them.

    Attributes:
        lines: The lines of threads, and those at which tasks with a limit have waited.
        has_limits: Whether the user's code has set a time limit.
        is_complete: Whether all lines of threads were traced.
    """

    def __init__(self, most_lines: int) -> None:
        super().__init__()
        self.lines: set[str] = set()
        self.has_limits = False
        self.is_complete = True
        self._lines_left = most_lines
        self._limited: WeakSet[Any] = WeakSet()
        self._is_watching = False
        self._tracer: TraceFunction | Monitoring | None = None
        self._tracing = ExitStack()

    @contextmanager
    def watching(self) -> Iterator[None]:
        """Note the lines in the block, which is the test function."""
        tracer = new_tracer()
        with self._tracing:
            self._tracing.callback(tracer.close)
            if not (isinstance(tracer, TraceFunction) and sys.gettrace()):
                self._tracer = tracer
                self._tracing.callback(setattr, self, "_tracer", None)
                self._tracing.enter_context(tracer.reporting_to(self))
            self._is_watching = True
            try:
                if self.has_threads:  # a fixture has started them
                    self._follow()
                yield
            finally:
                self._is_watching = False

    def on_call(self, frame: FrameType) -> None:
        """Do nothing."""

    def on_line(self, frame: FrameType, number: int) -> None:
        """Note a line if another thread could run before it."""
        scheduler = scheduler_of_a_race(frame)
        if scheduler is not None and can_switch(scheduler.sim):
            self.lines.add(f"{file_name(frame.f_code.co_filename)}:{number}")
        self._lines_left -= 1
        if self._lines_left == 0:
            self.is_complete = False
            self._tracing.close()

    def timer_set(self, loop: VirtualLoop, handle: TimerHandle) -> None:
        """Note a task that gets a limit."""
        if self._is_watching and setter_of_limit(loop, handle) is not None:
            self.has_limits = True
            self._limited.add(asyncio.current_task(loop))

    def before_callback(self, loop: VirtualLoop, handle: Any) -> None:
        """Note where a task with a limit has waited."""
        super().before_callback(loop, handle)
        task = getattr(getattr(handle, "_callback", None), "__self__", None)
        if self._is_watching and isinstance(task, asyncio.Task) and task in self._limited:
            self.lines.update(waiting_place(task))

    def thread_added(self) -> None:
        """Trace the code that has started a thread."""
        super().thread_added()
        self._follow()

    def thread_runs(self) -> None:
        """Trace a thread."""
        super().thread_runs()
        self._follow()

    def _follow(self) -> None:
        if self._tracer is not None:
            self._tracer.follow()
        elif self._is_watching:
            self.is_complete = False

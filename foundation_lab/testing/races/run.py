"""A run: the plain run of a test, but for a few named disturbances."""

from __future__ import annotations

import logging
import math
import threading
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, nullcontext
from traceback import format_exception_only
from typing import Any, Final, NamedTuple

from foundation_lab._user_code.tracebacks import chain_of
from foundation_lab.errors import LivelockError
from foundation_lab.simulation.engine import Simulation
from foundation_lab.simulation.kernel.timer import Timer
from foundation_lab.testing.pytest_runs.hangs import HangWatch, WaitSite, waits_at
from foundation_lab.testing.races.accesses import Traits
from foundation_lab.testing.races.failure_trace import StoryStep, ThreadLine
from foundation_lab.testing.races.failures import (
    CONNECTION_FAULTS,
    RunFailure,
    reports_broken_connection,
)
from foundation_lab.testing.races.loops import LoopDisturbances
from foundation_lab.testing.races.orders import Overtaking
from foundation_lab.testing.races.threads import ThreadDisturbances
from foundation_lab.testing.races.tracing import Monitoring, TraceFunction
from foundation_lab.testing.races.unhandled_exceptions import TaskErrors
from foundation_lab.testing.trials.points import FirstUseMark, Point, Site
from foundation_lab.virtual_runtime.asyncio_loop.loop import VirtualLoop
from foundation_lab.virtual_runtime.real_io.poller import poller_of
from foundation_lab.virtual_runtime.tasks.handles import TimerHandle

CALLBACK_STEPS: Final = 5
"""The steps that a callback counts as, since it costs about as much as five lines of a thread."""

UNSEEN: Final = ", which is never handled"
"""Continues the step of a story in which a task, a callback or a job dies."""

_LOG_OF_FUTURES: Final = logging.getLogger("concurrent.futures")
"""The only witness of an exception in a done-callback, or in the initializer of a pool."""


class Taken(NamedTuple):
    """A disturbance that has happened: its point, its `Site.subject`, and the actor."""

    point: Point
    subject: tuple[object, ...]
    actor: str


class Outcome(NamedTuple):
    """The result of a run, which refers to none of its objects.

    Attributes:
        taken: The disturbances that have happened.
        failure: How the test failed, if it did.
        message: The text of its exception.
        is_excused: Whether it failed only with an error that a disturbance injected.
        has_cut_work_short: Whether an early expiry has had an effect.
        beyond_the_gil: The lines of holds at which Python with the GIL does not switch threads.
        elapsed: The virtual seconds that the test function took.
    """

    taken: tuple[Taken, ...]
    failure: RunFailure | None
    message: str
    is_excused: bool
    has_cut_work_short: bool
    beyond_the_gil: tuple[str, ...]
    elapsed: float

    @property
    def points(self) -> tuple[Point, ...]:
        """The points of the disturbances."""
        return tuple(one.point for one in self.taken)

    @property
    def finding(self) -> RunFailure | None:
        """The failure, unless it is excused."""
        return None if self.is_excused else self.failure


class RunSurvey(NamedTuple):
    """All that a search learns from a run. It refers to no object of the run, and can be pickled.

    Attributes:
        outcome: The result.
        is_as_planned: Whether exactly the planned disturbances have happened, in their order.
        sites: The sites that were offered, by kind, place and actor.
        takes_time: See `DisturbedRun.takes_time`.
        repeated_lines: The lines of threads that have run more than once.
        common_lines: The lines that several threads have run.
        traits: Those of the lines of threads by their places, if the lines were read.
        first_lines: The site of each thread's first hold, in the order of their start.
        ran_out: The lines of the limits that ran out in full.
        callers: For each line that has set a limit, the functions that were running then.
        lines: The lines that threads have run, and those at which tasks have waited.
        unhandled_classes: See `DisturbedRun.unhandled_classes`.
    """

    outcome: Outcome
    is_as_planned: bool
    sites: dict[tuple[str, tuple[object, ...], str], Site]
    takes_time: bool
    repeated_lines: set[object]
    common_lines: set[object]
    traits: dict[object, Traits]
    first_lines: list[Site]
    ran_out: set[str]
    callers: dict[object, set[str]]
    lines: set[str]
    unhandled_classes: frozenset[str]


class Conditions(NamedTuple):
    """What earlier runs have shown of a test.

    Attributes:
        has_threads: Whether it has threads; a test without them pays nothing for tracing.
        takes_time: Whether time passes in it, or nearly so; else a nap equals a hold.
        usual_exceptions: The classes of the exceptions that end its threads, tasks or callbacks
        also
            without disturbances, by name; ``None`` until that is known.
        serves_in_memory: Whether it passes with servers on localhost in memory, where connections
            can break.
        most_steps: The steps after which a run counts as endless.
        mark: Is set if each run is the first one of the test.
    """

    has_threads: bool
    takes_time: bool = True
    usual_exceptions: frozenset[str] | None = None
    serves_in_memory: bool = True
    most_steps: float = math.inf
    mark: FirstUseMark | None = None


class DisturbedRun(HangWatch):
    """The `Disturber` of one run. It disturbs the planned points, and lists all that are offered.

    Args:
        points: The planned points.
        tracer: Reports the lines of threads.
        conditions: What is known of the test.
        tells: Whether to keep the story.

    Attributes:
        sites: The sites offered so far.
        taken: The disturbances so far.
        steps: The work so far, in lines of threads; see `CALLBACK_STEPS`.
        story: The steps in words, if they are kept.
        error: The first exception of the test's setup, call or teardown.
        task_errors: The exceptions that have ended tasks and callbacks.
        elapsed: The virtual seconds that the test function took.
        is_endless: Whether the run has taken too many steps.
        waits: Where tasks and threads waited when the test failed, if the story is kept.
        order: The schedule for a simulation of the fixture `sim`.
    """

    def __init__(
        self,
        points: Iterable[Point],
        tracer: TraceFunction | Monitoring,
        conditions: Conditions,
        *,
        tells: bool = False,
    ) -> None:
        super().__init__()
        self.points = tuple(points)
        self.sites: dict[tuple[str, tuple[object, ...], str], Site] = {}
        self.taken: list[Taken] = []
        self.steps = 0
        self.story: list[StoryStep] | None = [] if tells else None
        self.error: BaseException | None = None
        self.task_errors = TaskErrors(self.tell)
        self.waits: list[WaitSite] = []
        self.elapsed = self.began = 0.0
        self.is_endless = False
        self.loop_points = LoopDisturbances(self)
        offers_naps = conditions.takes_time or any(one.kind == "nap" for one in self.points)
        self.thread_points = ThreadDisturbances(self, tracer, offers_naps=offers_naps)
        self.order = Overtaking(self)
        self._tracer = tracer if conditions.has_threads else None
        self._conditions = conditions
        self._planned_sites = {point.site for point in self.points}
        self._step_limit = conditions.most_steps
        self._excuses: list[Callable[[BaseException], bool]] = []
        self._thread_errors: list[Exception] = []
        self._sim: Simulation | None = None

    @property
    def replay_words(self) -> tuple[object, ...]:
        """What follows the trial in the argument of ``--lab-replay``."""
        mark = self._conditions.mark
        return self.points if mark is None else (mark, *self.points)

    @property
    def takes_time(self) -> bool:
        """Whether time has passed in the test function, or a thread ran just before a timer."""
        return self.elapsed > 0 or self.thread_points.has_short_waits

    def prepare(self, sim: Simulation) -> None:
        """Prepare a simulation that only this run of an unchanged test uses."""
        poller_of(sim).serves_in_memory = self._conditions.serves_in_memory

    @contextmanager
    def disturbing(self, sim: Simulation) -> Iterator[None]:
        """Disturb the simulation in the block, which is the test function; fixtures run plainly.

        Raises:
            Exception: The exception that has ended a thread or the done-callback of a pool's
                future, which would else only be logged.
        """
        self._sim, self.began = sim, sim.now
        tracer, excepthook = self._tracer, threading.excepthook

        def note_thread_error(arguments: Any) -> None:
            if isinstance(arguments.exc_value, Exception):
                self._thread_errors.append(arguments.exc_value)
            excepthook(arguments)

        def note_callback_error(record: logging.LogRecord) -> bool:
            error = record.exc_info[1] if record.exc_info else None
            if isinstance(error, Exception) and not self._is_excused(error):
                self._thread_errors.append(error)
            return True

        threading.excepthook = note_thread_error
        _LOG_OF_FUTURES.addFilter(note_callback_error)
        try:
            with (
                self.task_errors.collecting_jobs(),
                self.task_errors.noticing_reads(),
                nullcontext() if tracer is None else tracer.reporting_to(self.thread_points),
            ):
                if self.has_threads or sim.living():  # a fixture may have started threads
                    self.thread_points.follow()
                yield
        finally:
            threading.excepthook = excepthook
            _LOG_OF_FUTURES.removeFilter(note_callback_error)
            self._sim, self.elapsed = None, sim.now - self.began
            self.task_errors.keep_tasks()
        for error in filter(self._is_unusual, self._thread_errors):
            raise error

    def fail_with_unhandled_exception(self) -> BaseException | None:
        """Fail a passed run if a task, callback or job has died of a bug; return the exception.

        Only after the teardown is it certain that no code retrieves an exception. An injected error
        is no bug, and neither is that of a connection whose other end has given up.
        """
        for raised in self.task_errors.unhandled() if self.error is None else ():
            is_lost_connection = any(map(reports_broken_connection, chain_of(raised.error)))
            is_expected = is_lost_connection or self._is_excused(raised.error)
            if self._is_unusual(raised.error) and not is_expected:
                self.error = raised.error
                if self.story is not None:
                    step = self.story[raised.step]
                    self.story[raised.step] = step._replace(words=step.words + UNSEEN, mark="!")
                return raised.error
        return None

    def unhandled_classes(self) -> frozenset[str]:
        """Return the names of the exceptions that have ended threads, tasks and callbacks."""
        errors = [*self._thread_errors, *(raised.error for raised in self.task_errors.unhandled())]
        return frozenset(type(error).__name__ for error in errors)

    def _is_unusual(self, error: BaseException) -> bool:
        usual = self._conditions.usual_exceptions
        return usual is not None and type(error).__name__ not in usual

    def _is_excused(self, error: BaseException) -> bool:
        return any(excuse(link) for link in chain_of(error) for excuse in self._excuses)

    def fail(self, error: BaseException) -> None:
        """Note an exception of the test, and where its tasks and threads waited."""
        if self.error is not None:
            return
        self.error = error
        if self.story is not None:
            self.waits = waits_at(error, self.hang)

    def outcome(self) -> Outcome:
        """Return the result of the run."""
        error = self.error
        failure = None if error is None else RunFailure.of(error, self.hang)
        return Outcome(
            taken=tuple(self.taken),
            failure=failure,
            message="" if error is None else "".join(format_exception_only(error)),
            is_excused=error is not None and self._is_excused(error),
            has_cut_work_short=self.loop_points.has_cut_work_short,
            beyond_the_gil=tuple(self.thread_points.beyond_the_gil),
            elapsed=self.elapsed,
        )

    def survey(self, *, reads_lines: bool = True) -> RunSurvey:
        """Return the result of the run and its points; `RunSurvey.traits` only if `reads_lines`."""
        outcome, threads = self.outcome(), self.thread_points
        threads.mark_shared_lines()
        repeated, common = threads.repeated_lines()
        return RunSurvey(
            outcome=outcome,
            is_as_planned=outcome.points == self.points,
            sites=self.sites,
            takes_time=self.takes_time,
            repeated_lines=repeated,
            common_lines=common,
            traits=threads.traits() if reads_lines else {},
            first_lines=threads.first_lines,
            ran_out=self.loop_points.ran_out,
            callers=self.loop_points.callers,
            lines=self.loop_points.waiting_lines | threads.lines(),
            unhandled_classes=self.unhandled_classes(),
        )

    # -- points --------------------------------------------------------------------------------

    def site(self, kind: str, place: tuple[object, ...], actor: str) -> Site:
        """Return the site of a kind of disturbance at a place for an actor."""
        site = self.sites.get((kind, place, actor))
        if site is None:
            site = self.sites[kind, place, actor] = Site(kind, place, actor)
        return site

    def offer(self, site: Site) -> bool:
        """Count an offer of a site, and return whether the run is disturbed there."""
        if self._sim is None:
            return False
        site.offers += 1
        if site.name not in self._planned_sites or (site.name, site.offers) not in self.points:
            return False
        for (_, _, actor), other in self.sites.items():
            other.open_after = other.offers
            if other is site:
                self.taken.append(Taken(Point(site.name, site.offers), site.subject, actor))
        if site.kind in CONNECTION_FAULTS:
            self.excuse(reports_broken_connection)
        return True

    def end_overlap(self) -> None:
        """Note that the thread continues that the latest disturbance has held."""
        for site in self.sites.values():
            site.overlap_until = site.offers

    def count_steps(self, steps: int) -> None:
        """Count the work of a line or a callback, and end a run that polls forever."""
        self.steps += steps
        if self.steps > self._step_limit and self._sim is not None:
            self._step_limit += self._conditions.most_steps  # for the code that cleans up
            self.is_endless = True
            Timer(self._sim, self._sim.now, self._end_endless_run)

    def _end_endless_run(self) -> None:
        for loop in self.loops:
            self._note_waits(loop)
        message = (
            f"The test did not finish within {self.steps:,} steps, far more than it takes without "
            "disturbances."
        )
        raise LivelockError(message)

    def tell(
        self,
        actor: str,
        words: str,
        *,
        source: str = "",
        mark: str = " ",
        line: ThreadLine | None = None,
    ) -> int:
        """Add a step to the story, if it is kept, and return its position; see `StoryStep`."""
        if self.story is not None and self._sim is not None:
            self.story.append(
                StoryStep(self._sim.now - self.began, actor, words, source, mark, line)
            )
        return len(self.story or ()) - 1

    # -- what the simulation reports; see `Disturber` --------------------------------------------

    @property
    def has_disturbed(self) -> bool:
        """Whether a planned point has been reached."""
        return bool(self.taken)

    def disturbs(
        self, kind: str, place: tuple[object, ...], actor: str, story: str | Callable[[], str]
    ) -> bool:
        """Offer a point, and return whether the run is disturbed there."""
        is_taken = self.offer(self.site(kind, place, actor))
        if is_taken and self.story is not None:
            self.tell(actor, story if isinstance(story, str) else story(), mark=">")
        return is_taken

    def excuse(self, error: BaseException | Callable[[BaseException], bool]) -> None:
        """Declare an injected error, or a function that recognises it."""
        if isinstance(error, BaseException):
            self._excuses.append(lambda seen: seen is error)
        else:
            self._excuses.append(error)

    def note(self, actor: str, story: str | Callable[[], str]) -> None:
        """Add a step to the story."""
        if self.story is not None:
            self.tell(actor, story if isinstance(story, str) else story(), mark="<")

    def timer_set(self, loop: VirtualLoop, handle: TimerHandle) -> None:
        """Keep a timer that is a limit of the user's code."""
        self.loop_points.timer_set(loop, handle)

    def before_callback(self, loop: VirtualLoop, handle: Any) -> None:
        """Offer the points before a callback."""
        super().before_callback(loop, handle)
        if self._sim is not None:
            self.loop_points.before_callback(loop, handle)

    def after_callback(self, loop: VirtualLoop, handle: Any) -> None:
        """Offer the points after a callback."""
        if self._sim is not None:
            self.count_steps(CALLBACK_STEPS)
            self.loop_points.after_callback(loop, handle)

    def exception_logged(self, context: dict[str, Any]) -> None:
        """Note the exception of a callback, or that no code has retrieved that of a task."""
        if self._sim is not None:
            self.task_errors.add_callback(context)
        self.task_errors.mark_as_logged(context.get("exception"))

    def thread_added(self) -> None:
        """Trace the code that has started a thread."""
        super().thread_added()
        self.thread_points.follow()

    def thread_runs(self) -> None:
        """Trace a thread."""
        super().thread_runs()
        self.thread_points.follow()

"""The base class of services that users write."""

from __future__ import annotations

import math
import re
from collections.abc import Generator, Iterable
from contextlib import suppress
from inspect import isfunction
from typing import Any, ClassVar

from foundation_lab.distributions.distribution import Distribution, as_distribution
from foundation_lab.faults import Fault
from foundation_lab.faults.impairments import OF_WHOLE_CALLS, SLOWING
from foundation_lab.services.catalogue import built_in_services
from foundation_lab.services.custom.job_log import JobLog
from foundation_lab.services.custom.jobs import Job, Jobs
from foundation_lab.services.custom.methods import (
    USUAL_CALLS,
    Method,
    mentions,
    methods_of,
    waits,
)
from foundation_lab.services.custom.open_calls import Dropped, OpenCalls
from foundation_lab.services.custom.own_events import is_in_own_queue, may_wait_for
from foundation_lab.services.custom.workers import WorkTurn
from foundation_lab.services.service import Service
from foundation_lab.simulation.arguments import length
from foundation_lab.simulation.calls.invocation import invoke
from foundation_lab.simulation.engine import Simulation
from foundation_lab.simulation.kernel.process import Process
from foundation_lab.telemetry import events
from foundation_lab.telemetry.resource_facts import ResourceFacts
from foundation_lab.units.instants import reached
from foundation_lab.units.quantities import (
    PositiveSeconds,
    Seconds,
    Whole,
    converts_arguments,
    positive,
    whole,
)


def _any_signature(method: Method) -> Method:
    """Tell type checkers that a subclass may override a method with other arguments."""
    return method


class CustomService(Service):
    """Base class for custom services, with built-in call recording and fault injection.

    Implement either the methods that callers use, or a `main` loop that serves the calls made to
    `request`. `request`, `call` and every other public generator or coroutine count as operations
    of the service, so prefix helper methods with an underscore.

    - Each call emits ``custom_service.started`` and ``custom_service.finished``.
    - On a crash, stop or outage, both in-flight and new calls fail with `ServiceDown`. In-flight
      calls are interrupted wherever they are waiting, so release resources using ``with`` or
      ``finally``.
    - `Latency`, `Hang` and `LostRequest` strike before your method starts, so the call holds none
      of your slots meanwhile. `ErrorRate` and `LostResponse` strike after it has returned, and
      `Partition` at both points. Slowdowns apply to `work`, so they require a class that calls it.
    - In `main`, pass ``jobs=`` to `work`. The service then has waits and a utilisation, like a
      `Backend`. This works for a batch, for preemptible work, and in several worker processes.
    - `kind` defaults to the class name in snake_case. If that clashes with a built-in service, a
      prefix is added, as in ``custom_cache``.

    Methods that do not wait are neither recorded nor failed by a crash; call `require_up` in them
    if they should fail. For `Pause`, `Reset` or `CapacityLoss`, delegate to a `Backend` and inject
    the fault there. Override `violations` to have the state checked at the end of a run.

    Args:
        sim: The simulation.
        name: Name of the service, recorded as `service_id` in its events.
        health_interval: Seconds between health checks. Disabled by default.

    Examples:
        >>> from foundation_lab import Crash, CustomService, Simulation, Workload, inject
        >>> from foundation_lab import timestamps
        >>> class Printer(CustomService):
        ...     def request(self):
        ...         yield from self.work(2)
        >>> sim = Simulation(seed=1)
        >>> printer = Printer(sim, "hall")
        >>> staff = Workload(sim, "staff", timestamps([0, 4]), printer.request)
        >>> ids = inject(sim, printer, Crash(start=5))
        >>> sim.run()
        >>> sim.recording.calls.filter(service="hall").select("duration", "error").rows()
        [(2.0, None), (1.0, 'ServiceDown')]

        A batcher that declares its jobs. The second and third wait for the first batch:

        >>> from foundation_lab import analytics
        >>> class Gpu(CustomService):
        ...     def main(self):
        ...         while True:
        ...             batch = yield from self.wait_for_jobs()
        ...             yield from self.work(2, jobs=batch)
        ...             for job in batch:
        ...                 job.finish()
        >>> sim = Simulation(seed=1)
        >>> users = Workload(sim, "users", timestamps([0, 0.5, 0.5]), Gpu(sim, "gpu").request)
        >>> sim.run(until=10)
        >>> analytics.resource_usage(sim.recording).select("utilisation", "mean_wait").row(0)
        (0.4, 1.0)
    """

    kind: ClassVar[str] = "custom_service"
    CallStarted = events.custom_service.Started
    Finished = events.custom_service.Finished
    HeldUp = events.custom_service.HeldUp
    possible_faults: ClassVar[tuple[type[Fault], ...]] = OF_WHOLE_CALLS

    _call_guard: OpenCalls

    def __init_subclass__(cls, **options: Any) -> None:
        if cls.kind == CustomService.kind:
            kind = re.sub(r"(?<=[a-z0-9])(?=[A-Z])", "_", cls.__name__).lower()
            # Under a built-in kind, summaries would count that kind's events, and find none.
            is_taken = any(each.kind == kind for each in built_in_services())
            cls.kind = f"custom_{kind}" if is_taken else kind
        if _uses_work(cls):
            cls.possible_faults = tuple(dict.fromkeys((*cls.possible_faults, *SLOWING)))
        _refuse_background_calls(cls)
        super().__init_subclass__(**options)
        cls._guard_methods()  # `Service` skips the classes of this package

    @converts_arguments
    def __init__(
        self, sim: Simulation, name: str, *, health_interval: PositiveSeconds | None = None
    ) -> None:
        # The double underscores leave the plain names to subclasses.
        self.__log = JobLog(self, sim, name)
        self.__jobs = Jobs(sim, f"{self.kind} {name!r}", self.__log)
        self.__has_main = type(self).main is not CustomService.main
        self.__main: object = None
        super().__init__(sim, name, health_interval=health_interval)
        self._follow_availability()

    @_any_signature
    def request(self, size: float = 1.0, body: Any = None) -> Generator[Any, Any, Any]:
        """Hand a job to `main`, and return its result (``yield from``), unless overridden.

        Args:
            size: The size of the job, such as its work in seconds.
            body: Anything else that `main` needs to know.

        Raises:
            ServiceDown: The service is down, or went down.
            TypeError: The class has no `main`.
        """
        if not self.__has_main:
            raise TypeError(
                f"{type(self).__name__} cannot serve requests. Define a request(self) method, or a "
                "main(self) loop that processes the jobs from self.wait_for_jobs()."
            )
        if type(size) is not float or not 0.0 <= size < math.inf:
            size = positive("size", size, zero=True)
        job = self.__jobs.add(size, body)
        try:
            return (yield job._answer)
        except BaseException:
            self.__jobs.withdraw(job)
            raise

    # -- for subclasses ------------------------------------------------------------------------

    def main(self) -> Any:
        """Override this with a generator that runs in the background while the service is up.

        A crash or an outage ends it. Afterwards it begins again, with new local variables.
        """

    def wait_for_jobs(
        self, at_least: Whole = 1, *, timeout: Seconds | None = None
    ) -> Generator[Any, Any, list[Job]]:
        """Wait until enough jobs are open, and return all of them, oldest first (``yield from``).

        A job has `size`, `body` and `arrived`. It is open until you call its ``finish(result)`` or
        ``fail(error)``, or until its caller gives up.

        Args:
            at_least: The number of jobs to wait for.
            timeout: Seconds after which fewer jobs are returned, perhaps none.
        """
        jobs, sim, log = self.__jobs, self.sim, self.__log
        if type(at_least) is not int or at_least < 1:
            at_least = whole("at_least", at_least)
        end = math.inf if timeout is None else sim.now + length("timeout", timeout, zero=True)
        while len(jobs.open) < at_least and not reached(end, sim.now):
            if not log.is_undeclared:
                log.looked(None)
            yield from jobs.wait_for_change(end)
        if not log.is_undeclared:
            log.looked(sim.now)
        return jobs.listed()

    def work(  # noqa: C901, PLR0912  (not split: each further call would cost 2 % of a job)
        self,
        seconds: Seconds | Distribution,
        *,
        jobs: Job | Iterable[Job] | None = None,
        preemptible: bool = False,
    ) -> Generator[Any, Any, float]:
        """Work for some time, or for longer if the service is slowed down (``yield from``).

        Declaring `jobs` changes no events. A job's wait is the sum of all periods in which no call
        names it, such as set-up time or the gaps between its time slices. A batch occupies one
        worker.

        Time spent outside this method, such as a call to a backend, counts as follows:

        - After the work, it is service if the same process next finishes or resumes that job.
        - Before the work, it is service only if you first call ``work(0, jobs=job)``.
        - After the answer, it keeps the worker busy only if you then call ``job.finish()`` again.
        - Otherwise the worker is idle. More than 5 % of the run spent like this gives a caution.

        Utilisation needs the number of workers. It is known if a fixed set of processes does all
        the work, or if each job gets a process and jobs wait only while their number is at its
        peak. Otherwise `capacity` and `utilisation` are null, and `mean_level` counts the busy
        workers.

        A service has no row at all if it finishes any job after undeclared work, or if its methods
        make callers queue at `Slots` or plain events. Submit such work with ``super().request()``,
        and pass ``jobs=[]`` for background work.

        Args:
            seconds: The length of the work at full speed, or a distribution of it. With
                ``draws="per_request"``, that is drawn for the first of the `jobs`.
            jobs: The job or jobs that this work serves. Their other time counts as waiting, and
                the service gets a row in `analytics.resource_usage`. Omit it for overhead that
                serves no job, such as set-up time. Jobs that are no longer open are ignored.
            preemptible: Whether to stop as soon as a job arrives or leaves.

        Returns:
            The seconds of work that are left; exactly 0 if it is done.

        Raises:
            TypeError: `jobs` contains something other than a job.
            ValueError: It contains a job of another service.
        """
        if type(seconds) is not float or not 0.0 <= seconds < math.inf:
            if hasattr(seconds, "sample"):
                jobs = list(jobs) if isinstance(jobs, Iterable) else jobs
                seconds = self.__draw(as_distribution(seconds, "seconds"), jobs)
            seconds = length("seconds", seconds, zero=True)
        impairments, log, turn = self._call_guard.impairments, self.__log, None
        slowdown = impairments.strike_slowdowns() if impairments.active else impairments.slowdown
        if jobs is not None:
            if type(jobs) is not list:
                jobs = [jobs] if type(jobs) is Job or not isinstance(jobs, Iterable) else list(jobs)
            if not log.is_undeclared:
                turn = log.begin(jobs, self.__jobs)
            else:
                for job in jobs:
                    self.__jobs.checked(job)
        elif not log.is_undeclared:
            process = self.sim.active_process
            if process is self.__main or process not in self._call_guard.open:
                turn = self.__begin_without_jobs(process)
        try:
            if not preemptible:
                yield seconds * slowdown
                return 0.0
            end = self.sim.now + seconds * slowdown
            yield from self.__jobs.wait_for_change(end)
        finally:
            if turn is not None:
                turn.end = self.sim.now
                if turn.ceiling is not None:
                    turn.ceiling.end(turn.end)
        return 0.0 if reached(end, self.sim.now) else (end - self.sim.now) / slowdown

    def fault_changed(self) -> None:
        """End the calls and `main` when an outage begins, and start `main` again after it."""
        self._call_guard.fault_changed()
        self._follow_availability()

    # -- private -------------------------------------------------------------------------------

    @classmethod
    def _is_call(cls, name: str, method: Method) -> bool:
        return name in USUAL_CALLS or (waits(method) and not hasattr(CustomService, name))

    def _guard_calls(self) -> None:
        self._call_guard = OpenCalls(self, self.possible_faults, records=True)
        self._call_guard.on_peak = self.__look_for_a_queue
        self.impairments = self._call_guard.impairments

    def _record_transit(
        self, way: Generator[Any, Any, None], /, *_: object
    ) -> Generator[Any, Any, None]:
        return way  # the events of the call include this time

    def _resource_facts(self) -> list[ResourceFacts]:
        return [self.__log.facts(self.__jobs.open, has_jobs=self.__jobs.arrivals > 0)]

    def __draw(self, times: Distribution, jobs: Job | list[Job] | None) -> float:
        first = next(iter(jobs), None) if isinstance(jobs, list) else jobs
        with self.sim.telemetry.context(correlation_id=getattr(first, "_request", None)):
            return times.sample(self.sim.stream(f"{self.kind}.{self.name}.work"))

    def __begin_without_jobs(self, worker: object) -> WorkTurn:
        """Begin work in the background, which may be for callers that handed over no job."""
        if isinstance(worker, Process) and not self.__jobs.arrivals:
            callers = (call.process for call in self._call_guard.open.values())
            if any(may_wait_for(each, worker) for each in callers if each is not self.__main):
                self.__log.is_undeclared = True
        return self.__log.begin((), self.__jobs)

    def __look_for_a_queue(self, caller: Process) -> None:
        if caller is not self.__main and is_in_own_queue(caller, self):
            self.__log.has_own_queue = True

    def _follow_availability(self) -> None:
        """Start `main` if the service is up and the loop is not running; forget it if down."""
        if not self._takes_calls:
            self.__main = None
            self.__log.service_stopped()
        elif self.__has_main and self.__main is None:
            with self.sim.telemetry.context(node=self.node):
                name = f"{self.name}.main"
                self.__main = self.sim.process(self.__run_main(), name=name, daemon=True)
            self.__log.service_started(self.__main)

    def __run_main(self) -> Generator[Any, Any, None]:
        if self.__main is not self.sim.active_process:
            return  # the service went down before this process started
        with suppress(Dropped), self._call_guard.inside():
            yield from invoke(self.main)


def _refuse_background_calls(cls: type[CustomService]) -> None:
    """Refuse SimPy's idiom ``env.process(self.run())``, which would be a call that never ends."""
    if not mentions(cls.__init__, "process"):
        return
    for name, method in methods_of(cls).items():
        is_public = not name.startswith("_") and name not in (*USUAL_CALLS, "process")
        is_special = name == "main" or (is_public and cls._is_call(name, method))
        if is_special and mentions(cls.__init__, name):
            raise TypeError(
                f"{cls.__name__}.__init__ starts {name}() as a background process, but public "
                f"generator methods are treated as request handlers. Rename it to _{name}, or "
                "rename it to main and let the service start it automatically."
            )


def _uses_work(cls: type[CustomService]) -> bool:
    """Return whether a slow-down would have an effect on the services of a class."""
    members = (member for base in cls.__mro__ for member in vars(base).values())
    is_named = any(isfunction(each) and mentions(each, "work") for each in members)
    return is_named and cls.work is CustomService.work

"""A request to a server, as its handler sees it: own work and parallel calls."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any

import msgspec
import simpy
from msgspec import Struct

from foundation_lab.distributions.distribution import as_distribution
from foundation_lab.errors import ConnectionReset, LoadShed
from foundation_lab.services.lease import evict
from foundation_lab.simulation.calls.invocation import ignore_failure, invoke
from foundation_lab.simulation.kernel.process import ABANDONED, Process
from foundation_lab.simulation.kernel.withdrawal import withdraw
from foundation_lab.telemetry import events
from foundation_lab.telemetry.resource_facts import GRANTED, HOLDING, WITHDRAWN

if TYPE_CHECKING:
    import random
    from collections.abc import Callable, Generator

    from foundation_lab.services.server.processor import Processor
    from foundation_lab.services.server.server import Server
    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.simulation.resources.slots import Waiter
    from foundation_lab.units.quantities import Duration
else:
    Server = Any  # msgspec evaluates the annotations of fields, and the module imports this one


class Eviction(simpy.Interrupt):
    """Ends a request whose server went down. As an interrupt, no policy counts or retries it."""


class ServerCall(msgspec.Struct, eq=False):
    """The request that a handler is serving.

    Attributes:
        server: The server.
        key, priority, deadline, baggage: The arguments passed to `Server.request`. A handler
            forwards whichever ones its downstream calls need.
    """

    server: Server
    _process: Process
    key: Any
    priority: int
    deadline: float | None
    baggage: Any
    _waited: float = 0.0
    _worked: float = 0.0
    _has_drawn_faults: bool = False
    _eviction: Eviction | None = None
    _own_failure: Exception | None = None  # reaches the caller unchanged, unlike that of a call

    @property
    def random(self) -> random.Random:
        """The random stream of the server, for the decisions of a handler."""
        return self.server._times

    def work(self, seconds: Duration) -> Generator[Any, Any, None]:
        """Do own work (``yield from``), which faults and the warm-up of the server slow down.

        Args:
            seconds: A duration or a distribution. On a server with `cores` or `serial`, it
                is the time that the work takes alone.
        """
        server = self.server
        sim, working = server.sim, server._working
        length: Any = seconds
        if length.__class__ is not float:
            times: Any = (
                length if isinstance(length, Struct) else as_distribution(length, "seconds")
            )
            length = times.sample(server._times)
        length *= server.work_factor
        if server.asynchronous:
            arrived = sim.now
            if (waiter := server._enqueue(self)) is not None:
                yield from self._wait(waiter)
            began = sim.now
            server._usage.add(GRANTED, arrived, began)
        if server.warm_up is not None:
            length *= server.warm_up.factor_at(sim.now - server._started)
        process = sim.active_process
        working[process] = sim.now
        try:
            if server._processor is not None:
                yield from self._compute(server._processor, length)
            elif server.impairments.active:
                yield from self._impaired(length)
            else:
                yield length
        finally:
            self._worked += sim.now - working.pop(process)
            if server.asynchronous:
                server._usage.add(HOLDING, began, sim.now)
                server._slots.release()

    def parallel(self, *calls: Callable[[], Any]) -> Generator[Any, Any, list[Any]]:
        """Make calls at the same time, and return their results in order (``yield from``).

        The first failure cancels the other calls and is raised.

        Args:
            calls: Endpoints, or other functions without arguments, such as ``db.request``.

        Raises:
            TypeError: One of `calls` is not a function.
        """
        if not all(map(callable, calls)):
            message = (
                f"calls={calls!r} is invalid. "
                "Pass functions without calling them: parallel(quote), not parallel(quote())."
            )
            raise TypeError(message)
        if not calls:
            return []
        sim = self.server.sim
        join, caller, name = _Join(sim, len(calls)), sim.active_process, self.server.name
        branches = [sim.process(join.branch(n, call), name=name) for n, call in enumerate(calls)]
        for branch in branches:
            branch.caller = caller
        try:
            yield join.end
            if join.failure is not None:
                raise join.failure  # noqa: TRY301  (the other branches are cancelled below)
        except BaseException:
            self._cancel(branches)
            for result in join.results:
                withdraw(result)
            raise
        return join.results

    def background(self, call: Callable[[], Any]) -> None:
        """Start a call that the request does not wait for; its failure is ignored."""
        process = self.server.sim.process(_calling(call), name=self.server.name)
        process.callbacks.append(ignore_failure)

    # -- private -------------------------------------------------------------------------------

    def _wait(self, waiter: Waiter) -> Generator[Any, Any, None]:
        """Wait for a worker."""
        sim = self.server.sim
        since = sim.now
        try:
            yield from self.server._slots.wait(waiter)
        except BaseException as error:
            if isinstance(error, LoadShed):
                self._own_failure = error
            if self.server.asynchronous:
                self.server._usage.add(WITHDRAWN, since, sim.now)
            raise
        finally:
            self._waited += sim.now - since

    def _compute(self, processor: Processor, seconds: float) -> Generator[Any, Any, None]:
        """Work on cores that other requests use, too."""
        server = self.server
        since = server.sim.now
        computation = processor.begin(seconds * server.impairments.slowdown)
        try:
            if server.impairments.active:  # takes no longer than the computation, unless it hangs
                yield from self._impaired(seconds)
            if not computation.done.triggered:
                yield computation.done
        finally:
            work, duration = processor.end(computation), server.sim.now - since
            serial = work * server.serial
            server.sim.telemetry.emit(
                events.server.Computed(server.name, work, serial, duration, server.cores)
            )

    def _impaired(self, seconds: float) -> Generator[Any, Any, None]:
        """Work during faults. Hangs and resets are drawn once for a request, not for each step."""
        impairments = self.server.impairments
        if self._has_drawn_faults:
            yield from impairments.wait_for_pauses()
            if seconds:
                yield seconds * impairments.slowdown
            return
        self._has_drawn_faults = True
        try:
            yield from impairments.serve(seconds)
        except ConnectionReset as reset:
            self._own_failure = reset
            raise

    def _evict(self, message: str) -> None:
        """End the request, wherever its handler waits."""
        if self._eviction is None:
            self._eviction = Eviction(message)
            evict(self._process, self._eviction, partial(self.server._calls.__contains__, self))

    def _cancel(self, branches: list[Process]) -> None:
        """Interrupt branches. Their work counts now, because the request may end before they do."""
        now, working = self.server.sim.now, self.server._working
        for branch in branches:
            if branch in working:
                self._worked += now - working[branch]
                working[branch] = now
            if branch.is_alive:
                branch.caller = ABANDONED
                branch.interrupt("a parallel call failed, or the caller gave up")


def _calling(call: Callable[[], Any]) -> Generator[Any, Any, None]:
    yield from invoke(call)


class _Join:
    """The results of parallel calls; `end` is triggered by the last result or the first failure."""

    __slots__ = ("end", "failure", "left", "results", "sim")

    def __init__(self, sim: Simulation, calls: int) -> None:
        self.sim = sim
        self.left = calls
        self.results: list[Any] = [None] * calls
        self.failure: Exception | None = None
        self.end = sim.wait("parallel calls")

    def branch(self, number: int, call: Callable[[], Any]) -> Generator[Any, Any, None]:
        """Make one of the calls, in a process of its own."""
        try:
            self.results[number] = yield from invoke(call)
        except Exception as error:  # any exception, even a bug, is raised in the handler
            if self.failure is None and self.end.callbacks:
                self.failure = error
                self.end.succeed()
            elif not isinstance(error, self.sim.endings):
                raise
        else:
            self.left -= 1
            if not self.left:
                self.end.succeed()

"""Sessions: users who arrive, take several steps with think times in between, and leave.

A session begins with ``workload.session_started``. Each step is a request with its own correlation
id. A ``workload.session_step``, emitted right before ``request.started``, links it to the id of the
session and the page. Events of the session itself have its id as their correlation id.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any, Protocol

import msgspec

from foundation_lab.distributions.distribution import Distribution, as_distribution
from foundation_lab.simulation.arguments import a_function
from foundation_lab.telemetry import events
from foundation_lab.telemetry.context import NO_CAUSE, Context
from foundation_lab.units.quantities import (
    Duration,
    Seconds,
    Whole,
    convert_fields,
    converts_arguments,
)
from foundation_lab.workloads.workload import Workload

if TYPE_CHECKING:
    import random
    from collections.abc import Generator, Mapping

    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.workloads.arrivals import Arrivals
    from foundation_lab.workloads.attributes import Attributes

MANY_FAILURES = 100
"""Failures of a session after which a think time far below the mean is drawn again."""


class Sessions(Workload):
    """A workload of user sessions, each of which takes several steps.

    Users take the first step immediately, and think before each later one. A failed step is retried
    after the same think time. Each user's steps and think times are drawn on arrival, so they do
    not depend on request outcomes.

    If `max_failures` is ``None`` and a user has had 100 failures, any think time below 1% of the
    mean think time is drawn again, so that the retries do not stall virtual time.

    Each session has its own correlation id, which ``session_started`` and ``session_finished``
    carry. Each request in the session has a separate id, which ``session_step`` carries. A session
    that is interrupted ends as ``cancelled``.

    Args:
        sim: The simulation.
        name: Name of the workload, recorded as `client` in its events.
        arrivals: Arrival process of the users.
        steps: Tuples of (page, call) or (page, call, think_time), the same for all users; or a
            `PageGraph`.
        think_time: Think time in seconds between steps, as a number or a distribution. Individual
            steps can override it.
        max_failures: Total number of failed requests after which a user gives up, or null to never
            give up.
        node: Simulated node that the requests run on.
        attributes: Labels that follow each request's work, for `by=` and `Fair`. Map each name to a
            fixed value, or to a mapping of values to weights from which each request draws one.

    Raises:
        ValueError: A workload with this name already exists, there are no steps, or `max_failures`
            is not a positive integer.

    Examples:
        >>> from foundation_lab import Backend, Sessions, Simulation, timestamps
        >>> sim = Simulation(seed=1)
        >>> shop = Backend(sim, "shop", service_time=1)
        >>> steps = [("home", shop.request), ("cart", shop.request)]
        >>> visitors = Sessions(sim, "visitors", timestamps([0]), steps, think_time=5)
        >>> sim.run()
        >>> sim.recording.frame("workload.session_step").select("time", "page").rows()
        [(0.0, 'home'), (6.0, 'cart')]
    """

    @converts_arguments
    def __init__(
        self,
        sim: Simulation,
        name: str,
        arrivals: Arrivals,
        steps: Steps | Journey,
        *,
        think_time: Duration = 0.0,
        max_failures: Whole | None = 3,
        node: str | None = None,
        attributes: Attributes | None = None,
    ) -> None:
        self.max_failures = max_failures
        self.journey = as_journey(steps)
        self.think_time = as_distribution(think_time, "think_time")
        self.sessions = 0
        self.active = 0
        self.completed = 0
        self.abandoned = 0
        self.cancelled = 0
        super().__init__(sim, name, arrivals, _nothing, node=node, attributes=attributes)
        self._journeys = sim.stream(f"workload.{name}.journey")
        self._thoughts = sim.stream(f"workload.{name}.think_time")

    @property
    def status(self) -> str:
        """Number of active sessions and of all sessions, in words."""
        return f"{self.active} of {self.sessions:,} sessions"

    def violations(self) -> list[str]:
        """Return a message for each invariant that does not hold."""
        broken = super().violations()
        ended = self.completed + self.abandoned + self.cancelled
        if self.sessions != self.active + ended:
            broken.append(f"{self.sessions} sessions, but {self.active} active and {ended} ended")
        if not 0 <= self.in_flight <= self.active:
            broken.append(f"{self.in_flight} requests in flight of {self.active} sessions")
        return broken

    # -- private -------------------------------------------------------------------------------

    def _arrive(self) -> None:
        session = self.sim.telemetry.new_id()
        steps = self.journey.steps(self._journeys)
        plan = [(step, self._think_time_of(step).sample(self._thoughts)) for step in steps]
        next_id = self.sim.request_id_maker(self.name, self.sessions)
        self.sessions += 1
        self.active += 1
        process = self.sim.process(self._session(session, plan, next_id), name=self.name)
        process.context, process.cause = Context(self._node, session), NO_CAUSE

    def _think_time_of(self, step: Step) -> Distribution:
        return self.think_time if step.think_time is None else as_distribution(step.think_time)

    def _before_retry(self, step: Step, thought: float) -> float:
        """Return the think time of a step, or a new one if it is too short for time to advance."""
        think_time = self._think_time_of(step)
        if thought * MANY_FAILURES >= think_time.mean:
            return thought
        return think_time.sample(self.sim.stream(f"workload.{self.name}.retries"))

    def _session(
        self, session: str, plan: list[tuple[Step, float]], next_id: Callable[[], str]
    ) -> Generator[Any, Any, None]:
        sim, began = self.sim, self.sim.now
        emit, process = sim.telemetry.emit, sim.running_process("a session")
        done = failures = 0
        outcome = "cancelled"
        context = process.context
        try:
            emit(events.workload.SessionStarted(self.name, session, len(plan)))
            while done < len(plan) and failures != self.max_failures:
                step, thought = plan[done]
                if failures >= MANY_FAILURES and self.max_failures is None:
                    thought = self._before_retry(step, thought)
                if done or failures:
                    yield thought
                process.context = Context(self._node, next_id(), attributes=self._client_only)
                number = done + 1
                emit(events.workload.SessionStep(self.name, session, number, step.page))
                if (yield from self._request(step.call)) == "ok":
                    done += 1
                else:
                    failures += 1
                process.context = context
            outcome = "completed" if done == len(plan) else "abandoned"
        finally:
            process.context = context
            self.active -= 1
            setattr(self, outcome, getattr(self, outcome) + 1)
            duration = sim.now - began
            emit(
                events.workload.SessionFinished(
                    self.name, session, outcome, done, failures, duration
                )
            )


def _nothing() -> None:
    """Replace the call of a workload, because each step has its own."""


# -- Page graphs -----------------------------------------------------------------------------------


class Step(msgspec.Struct, frozen=True):
    """One request of a session.

    Attributes:
        page: Name of the page, as recorded in events.
        call: Makes the request; returns a generator, a SimPy event, or a plain value.
        think_time: Distribution of the time before the step, or a number of seconds; by default
            that of the sessions.
    """

    page: str
    call: Callable[[], Any]
    think_time: Seconds | Distribution | None = None

    def __post_init__(self) -> None:
        """Check that `call` is callable."""
        convert_fields(self)
        a_function("call", self.call)


Steps = Sequence[Step | tuple[Any, ...]]
"""Steps, or tuples of (page, call) or (page, call, think_time)."""


class Journey(Protocol):
    """Interface of paths through pages."""

    def steps(self, stream: random.Random) -> Sequence[Step]:
        """Return the steps of one user, in order."""


class Route(msgspec.Struct, frozen=True):
    """The same steps for every user."""

    all_steps: tuple[Step, ...]

    def steps(self, stream: random.Random) -> Sequence[Step]:  # noqa: ARG002  (not random)
        """Return the steps."""
        return self.all_steps


class PageGraph:
    """A Markov chain of pages and the transition probabilities between them.

    Each page's outgoing probabilities sum to at most 1. The remainder is the probability of
    leaving.

    Args:
        pages: The call or the `Step` of each page, by name.
        links: Transition probabilities, by page and next page. Users leave after a page with no
            links.
        start: The first page of every user. Defaults to the first of `pages`.

    Raises:
        ValueError: A page does not exist, a probability is out of range, or users can never leave a
            page.

    Examples:
        >>> from foundation_lab import Backend, PageGraph, Sessions, Simulation, timestamps
        >>> sim = Simulation(seed=1)
        >>> shop = Backend(sim, "shop", service_time=0.05)
        >>> pages = {"home": shop.request, "search": shop.request, "cart": shop.request}
        >>> graph = PageGraph(pages, {"home": {"search": 0.8}, "search": {"cart": 0.5}})
        >>> visitors = Sessions(sim, "visitors", timestamps(range(100)), graph)
        >>> sim.run()
        >>> sim.recording.frame("workload.session_step")["page"].value_counts(sort=True).rows()
        [('home', 100), ('search', 82), ('cart', 35)]
    """

    @converts_arguments
    def __init__(
        self,
        pages: Mapping[str, Callable[[], Any] | Step],
        links: Mapping[str, Mapping[str, float]],
        *,
        start: str | None = None,
    ) -> None:
        self._steps = {
            page: call if isinstance(call, Step) else Step(page, call)
            for page, call in pages.items()
        }
        if not self._steps:
            raise ValueError("pages is empty. Define at least one page.")
        self.start = next(iter(self._steps)) if start is None else start
        for page in (self.start, *links, *(to for row in links.values() for to in row)):
            if page not in self._steps:
                raise ValueError(f"Unknown page {page!r}. Available: {', '.join(self._steps)}.")
        self._links = {page: dict(links.get(page, {})) for page in self._steps}
        for page, row in self._links.items():
            if any(not 0 <= chance <= 1 for chance in row.values()) or sum(row.values()) > 1 + 1e-9:
                raise ValueError(
                    f"links from {page!r} must have probabilities between 0 and 1 that sum to at "
                    f"most 1, got {row!r}."
                )
        stuck = [page for page in self._steps if page not in self._with_a_way_out()]
        if stuck:
            raise ValueError(
                f"Sessions that reach {stuck!r} can never end. "
                "Make the link probabilities on one of these pages sum to less than 1."
            )

    def steps(self, stream: random.Random) -> Sequence[Step]:
        """Return the steps of one user, in order, from the first page on."""
        page: str | None = self.start
        path = []
        while page is not None:
            path.append(self._steps[page])
            page = self._next(page, stream.random())
        return path

    # -- private -------------------------------------------------------------------------------

    def _next(self, page: str, chance: float) -> str | None:
        bound = 0.0
        for to, share in self._links[page].items():
            bound += share
            if chance < bound:
                return to
        return None

    def _with_a_way_out(self) -> dict[str, None]:
        """Return the pages from which users leave sooner or later."""
        out = {page: None for page, row in self._links.items() if sum(row.values()) < 1 - 1e-9}
        while True:
            more = {
                page: None
                for page, row in self._links.items()
                if page not in out and any(chance > 0 and to in out for to, chance in row.items())
            }
            if not more:
                return out
            out |= more


def as_journey(steps: Steps | Journey) -> Journey:
    """Return a journey unchanged, or make one from a sequence of steps.

    Raises:
        ValueError: There are no steps.
    """
    if callable(getattr(steps, "steps", None)):
        return steps  # type: ignore[return-value]
    route = tuple(s if isinstance(s, Step) else Step(*s) for s in steps)  # type: ignore[union-attr]
    if not route:
        raise ValueError("steps is empty. A session requires at least one step.")
    return Route(route)

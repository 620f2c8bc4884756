"""The `Coordinator` class, which runs coordination sessions among agents."""

from __future__ import annotations

from itertools import count
from typing import TYPE_CHECKING, Any, ClassVar

from foundation_lab._interface.suggestions import explains_keywords
from foundation_lab.agents.protocols.assignment import Assignment
from foundation_lab.agents.session import Session
from foundation_lab.simulation.arguments import whole_or_none
from foundation_lab.simulation.checks.foreign import warn_if_foreign
from foundation_lab.units.instants import reached
from foundation_lab.units.quantities import PositiveSeconds, converts_arguments

if TYPE_CHECKING:
    from collections.abc import Generator, Iterable, Sequence

    from foundation_lab.agents.network.message import Message
    from foundation_lab.agents.protocols.protocol import CoordinationProtocol
    from foundation_lab.agents.registry import AgentRegistry
    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.simulation.kernel.process import Process


class Coordinator:
    """A coordinator that runs votes, auctions and other protocols among agents.

    Each execution of a protocol is a session. Agents are busy for the duration of a session, and
    any work they are still doing for it is interrupted when it ends. Sessions with no agents in
    common can run concurrently.

    By default, a session treats a busy agent as lost, so overlapping votes fail. The first such
    failure in a run issues an `AgentsBusy` warning. With ``wait_for_agents=True``, sessions queue
    for busy agents in arrival order instead, and each acquires all of its agents together. The wait
    counts towards the session's timeout and duration.

    A session never waits for an agent that is down, paused or unregistered, either when the session
    starts or when its turn comes. Such an agent counts as lost. An agent that is only handling an
    ordinary message joins immediately, and responds once it has finished.

    A session that does not wait cannot overtake the queued ones, and finds their agents busy.
    Sessions fail with ``timeout``, ``agent_lost`` or a reason of their protocol, such as
    ``no_majority``. Each has a new correlation id, whereas a `PeerSession` shares that of the
    request that starts it.

    Args:
        sim: The simulation.
        registry: Registry of the agents to coordinate. It must have a network.
        name: Name of the coordinator, which is also its network address.
        node: Simulated node on which the coordinator runs.
        wait_for_agents: Whether sessions wait for busy agents. Each session can override this.

    Raises:
        ValueError: If the registry has no network.

    Examples:
        >>> from foundation_lab import Simulation
        >>> from foundation_lab.agents import AgentRegistry, Coordinator, MajorityVote, Network
        >>> sim = Simulation(seed=1)
        >>> registry = AgentRegistry(sim, network=Network(sim, latency=0.01))
        >>> names = [registry.register(name).name for name in ("ada", "bela", "chen")]
        >>> vote = MajorityVote("deploy?", ["yes", "no"], ballot=lambda agent: "yes")
        >>> session = Coordinator(sim, registry).coordinate(names, vote, timeout=5)
        >>> sim.run()
        >>> session.result
        'yes'
    """

    kind: ClassVar[str] = "coordinator"

    @explains_keywords
    def __init__(
        self,
        sim: Simulation,
        registry: AgentRegistry,
        name: str = "coordinator",
        *,
        node: str | None = None,
        wait_for_agents: bool = False,
    ) -> None:
        warn_if_foreign(sim, registry)
        if not hasattr(registry, "network"):
            raise TypeError(f"registry={registry!r} is invalid. Pass an AgentRegistry.")
        if registry.network is None:
            raise ValueError(
                f"Registry {registry.name!r} has no network. "
                "Create it with AgentRegistry(sim, network=Network(sim))."
            )
        self.sim = sim
        self.registry = registry
        self.network = registry.network
        self.name = name
        self.node = node
        self.wait_for_agents = wait_for_agents
        self.sessions: dict[str, Session] = {}
        self._numbers = count(1)
        self._first_made: str | None = None
        self._has_opened = False
        sim.add(self)
        self.network.connect(name, self)

    # -- Sessions ------------------------------------------------------------------------------

    @converts_arguments
    def session(
        self,
        participants: Iterable[str],
        protocol: CoordinationProtocol,
        *,
        timeout: PositiveSeconds,
        session_id: str | None = None,
        wait_for_agents: bool | None = None,
    ) -> Session:
        """Create a session without starting it.

        Run it with ``yield from session.run()`` in a process, or in the background with
        ``session.start()``.

        Args:
            participants: Ids of the participating agents.
            protocol: Protocol to run, such as a `MajorityVote`.
            timeout: Seconds after which the session fails. An event at that exact instant is too
                late if it is processed after the timeout.
            session_id: Session id. Defaults to ``<coordinator>-<protocol>-<number>``.
            wait_for_agents: Whether to wait for busy agents instead of treating them as lost.
                Defaults to the coordinator's setting.

        Raises:
            UnknownName: If a participant was never registered.
            ValueError: If `participants` is empty or has duplicates, or `timeout` is not positive.
        """
        if session_id is None:
            session_id = f"{self.name}-{protocol.name}-{next(self._numbers)}"
        if wait_for_agents is None:
            wait_for_agents = self.wait_for_agents
        session = Session(
            self,
            session_id,
            participants,
            protocol,
            timeout=timeout,
            wait_for_agents=wait_for_agents,
        )
        self._first_made = self._first_made or session_id
        return session

    @converts_arguments
    def coordinate(
        self,
        participants: Iterable[str],
        protocol: CoordinationProtocol,
        *,
        timeout: PositiveSeconds,
        session_id: str | None = None,
        wait_for_agents: bool | None = None,
    ) -> Session:
        """Start a session in the background and return it. See `session` for the arguments."""
        session = self.session(
            participants,
            protocol,
            timeout=timeout,
            session_id=session_id,
            wait_for_agents=wait_for_agents,
        )
        session.start()
        return session

    @converts_arguments
    def coordinate_agents(
        self,
        agents: Iterable[str],
        task: str,
        *,
        timeout: PositiveSeconds = 5.0,
        wait_for_agents: bool | None = None,
    ) -> Session:
        """Start a session that assigns a task to every agent, and return the session.

        The session's result is ``success`` if all agents report completion. Raises the same
        exceptions as `session`.
        """
        return self.coordinate(
            agents, Assignment(task), timeout=timeout, wait_for_agents=wait_for_agents
        )

    @converts_arguments
    def repeat(
        self,
        participants: Sequence[str],
        protocol: CoordinationProtocol,
        *,
        interval: PositiveSeconds,
        timeout: PositiveSeconds,
        times: int | None = None,
        wait_for_agents: bool | None = None,
    ) -> Process:
        """Run a session every `interval` seconds, starting now.

        Sessions never overlap, so one that takes longer than `interval` delays the next. A failed
        session does not stop the schedule.

        Args:
            participants: Ids of the participating agents.
            protocol: Protocol to run.
            interval: Seconds from the start of one session to the start of the next.
            timeout: Seconds after which each session fails.
            times: Number of sessions to run. Unlimited by default.
            wait_for_agents: Whether to wait for busy agents. Defaults to the coordinator's setting.

        Returns:
            The process that runs the sessions. Its value is the number of sessions that completed.
        """
        whole_or_none("times", times)
        first = self.session(
            participants, protocol, timeout=timeout, wait_for_agents=wait_for_agents
        )
        return self.sim.process(
            self._repeat(first, interval, times), name=f"{self.name}.repeat", daemon=times is None
        )

    # -- Called by sessions --------------------------------------------------------------------

    def open(self, session: Session) -> None:
        """Start receiving messages for a session.

        Raises:
            ValueError: A session with this id is running.
        """
        if session.session_id in self.sessions:
            raise ValueError(
                f"Session {session.session_id!r} is already running. Use a different session id."
            )
        self.sessions[session.session_id] = session
        self._has_opened = True

    def close(self, session: Session) -> None:
        """Stop receiving messages for a session."""
        if self.sessions.get(session.session_id) is session:
            del self.sessions[session.session_id]

    # -- Endpoint ------------------------------------------------------------------------------

    def refusal(self, message: Message) -> str | None:
        """Return ``session_over`` if the session of a message has ended, or ``None``."""
        return None if message.session_id in self.sessions else "session_over"

    def deliver(self, message: Message) -> None:
        """Pass a message to its session."""
        self.sessions[message.session_id].receive(message)

    @property
    def waiting(self) -> int:
        """The number of delivered messages that sessions have not yet read."""
        return sum(session.waiting for session in self.sessions.values())

    # -- Component -----------------------------------------------------------------------------

    @property
    def status(self) -> str:
        """The number of running sessions, as a string such as ``2 running``."""
        return f"{len(self.sessions)} running"

    @property
    def forgotten_session(self) -> str | None:
        """The id of the first session created, if none was ever started. Tests warn about it."""
        return None if self._has_opened else self._first_made

    def violations(self) -> list[str]:
        """Return a message for each violated invariant."""
        broken = []
        for session in self.sessions.values():
            if not session.running:
                broken.append(f"session {session.session_id} is open but {session.status.value}")
            broken += [
                f"{agent.agent_id} does not know of its session {session.session_id}"
                for agent in session.engaged
                if agent.session is not session
            ]
        return broken

    def __repr__(self) -> str:
        return f"<Coordinator {self.name!r} {self.status}>"

    # -- Private -------------------------------------------------------------------------------

    def _repeat(
        self, first: Session, interval: PositiveSeconds, times: int | None
    ) -> Generator[Any, Any, int]:
        completed = 0
        session = first
        began, rounds = self.sim.now, 0
        for number in count(1):
            try:
                yield from session.run()
                completed += 1
            except self.sim.failures:
                pass
            if number == times:
                break
            rounds += 1
            if reached(began + rounds * interval, self.sim.now):
                began, rounds = self.sim.now, 0
            yield self.sim.at(began + rounds * interval)  # adding up intervals would drift
            session = self.session(
                first.participants,
                first.protocol,
                timeout=first.timeout,
                wait_for_agents=first.wait_for_agents,
            )
        return completed

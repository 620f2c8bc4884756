"""Queues the sessions that need the same agents, first come, first served.

A session joins the queues of all its agents atomically, so any two sessions are in the same order
in every queue. The earliest session waits only for running sessions, which rules out deadlock.
"""

from __future__ import annotations

from collections import OrderedDict
from typing import TYPE_CHECKING, Any

from foundation_lab.agents.life_cycle import AVAILABLE
from foundation_lab.simulation.kernel.waiting import trigger

if TYPE_CHECKING:
    from collections.abc import Generator, Sequence

    from foundation_lab.agents.agent import Agent
    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.simulation.kernel.waiting import DescribedWait


class Turn:
    """A session's place in the queues of its agents."""

    def __init__(self, sim: Simulation, session_id: str, agents: Sequence[Agent]) -> None:
        self._sim = sim
        self._session_id = session_id
        self._agents = agents
        self._change: DescribedWait | None = None
        for agent in agents:
            if agent.turns is None:
                agent.turns = OrderedDict()
            agent.turns[self] = None

    def wait(self) -> Generator[Any, Any, None]:
        """Wait until no agent is in another session or reserved for an earlier one."""
        while any(map(self._must_wait_for, self._agents)):
            self._change = self._sim.wait(f"the agents of session {self._session_id}")
            yield self._change

    def leave(self) -> None:
        """Leave all queues."""
        for agent in self._agents:
            if agent.turns is not None:
                del agent.turns[self]
                wake_turns(agent)

    def _must_wait_for(self, agent: Agent) -> bool:
        is_first = next(iter(agent.turns or ())) is self
        return agent.state in AVAILABLE and (agent.session is not None or not is_first)


def is_taken(agent: Agent) -> bool:
    """Return whether an agent is in a session or has a session waiting for it."""
    return agent.session is not None or bool(agent.turns)


def wake_turns(agent: Agent) -> None:
    """Wake the sessions that no longer have to wait for an agent."""
    if not agent.turns:
        return
    if agent.state not in AVAILABLE:
        for turn in agent.turns:
            trigger(turn._change)
    elif agent.session is None:
        trigger(next(iter(agent.turns))._change)

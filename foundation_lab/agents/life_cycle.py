"""The states of an agent's life cycle, their transitions, and their invariants."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from enum import StrEnum
from itertools import pairwise


class AgentState(StrEnum):
    """The life-cycle states of an agent."""

    REGISTERED = "registered"
    STARTING = "starting"
    IDLE = "idle"
    BUSY = "busy"
    PAUSED = "paused"
    SUSPENDED = "suspended"
    STOPPING = "stopping"
    STOPPED = "stopped"
    FAILED = "failed"
    UNREGISTERED = "unregistered"


_S = AgentState

TRANSITIONS: Mapping[AgentState, tuple[AgentState, ...]] = {
    _S.REGISTERED: (_S.STARTING, _S.UNREGISTERED),
    _S.STARTING: (_S.IDLE, _S.STOPPING, _S.FAILED),
    _S.IDLE: (_S.BUSY, _S.PAUSED, _S.SUSPENDED, _S.STOPPING, _S.FAILED),
    _S.BUSY: (_S.IDLE, _S.PAUSED, _S.SUSPENDED, _S.STOPPING, _S.FAILED),
    _S.PAUSED: (_S.IDLE, _S.BUSY, _S.SUSPENDED, _S.STOPPING, _S.FAILED),
    _S.SUSPENDED: (_S.IDLE, _S.BUSY, _S.STOPPING, _S.FAILED),
    _S.STOPPING: (_S.STOPPED, _S.FAILED),
    _S.STOPPED: (_S.STARTING, _S.UNREGISTERED),
    _S.FAILED: (_S.STARTING, _S.UNREGISTERED),
    _S.UNREGISTERED: (),
}
"""The allowed next states for each state."""

ALIVE = frozenset(
    {_S.STARTING, _S.IDLE, _S.BUSY, _S.PAUSED, _S.SUSPENDED, _S.STOPPING},
)
"""The states of a running agent, including paused and suspended ones."""

REACHABLE = ALIVE - {_S.SUSPENDED}
"""The states in which an agent receives messages."""

WORKING = frozenset({_S.IDLE, _S.BUSY, _S.STOPPING})
"""The states in which an agent handles messages."""

AVAILABLE = frozenset({_S.IDLE, _S.BUSY})
"""The states in which an agent can join a session, now or after its current one."""

HELD = frozenset({_S.PAUSED, _S.SUSPENDED})
"""The states in which a running agent does nothing."""


def check_transition(agent_id: str, before: AgentState, after: AgentState) -> None:
    """Raise `ValueError`, with the allowed next states, if `TRANSITIONS` lacks a change."""
    legal = TRANSITIONS[before]
    if after not in legal:
        choice = ", ".join(state.value for state in legal) if legal else "none"
        raise ValueError(
            f"Agent {agent_id!r} cannot go from {before.value} to {after.value}. "
            f"Valid next states: {choice}."
        )


# -- Invariants ------------------------------------------------------------------------------------


def chain_violations(
    agent_id: str, changes: Sequence[tuple[str, str]], present: str | None = None
) -> list[str]:
    """Return one sentence for each invalid state change of an agent.

    A change is invalid if it is not allowed, does not start in the state in which the previous one
    ended, or, as the last one, does not end in the present state.

    `changes` are consecutive pairs ``(from, to)``, the oldest first.

    >>> chain_violations("a", [("registered", "starting"), ("starting", "idle")], "idle")
    []
    >>> chain_violations("a", [("idle", "busy"), ("paused", "idle")])
    ['a went to busy, but its next change is from paused']
    """
    broken = [
        f"{agent_id} went from {before} to {after}, which is not legal"
        for before, after in changes
        if after not in TRANSITIONS[before]  # type: ignore[index]  # a state equals its text
    ]
    broken += [
        f"{agent_id} went to {first[1]}, but its next change is from {second[0]}"
        for first, second in pairwise(changes)
        if first[1] != second[0]
    ]
    if present is not None and changes and changes[-1][1] != present:
        broken.append(f"{agent_id} is {present}, but its last change was to {changes[-1][1]}")
    return broken


def engagement_violations(
    agent_id: str, state: AgentState, *, engaged: bool, running: bool, working: bool = False
) -> list[str]:
    """Return one sentence for each contradiction between an agent's state and its session.

    Args:
        agent_id: The agent's id.
        state: The agent's state.
        engaged: Whether the agent has a session.
        running: Whether that session is running, or has ended and is about to release the agent.
        working: Whether the agent handles a message outside of sessions.

    >>> engagement_violations("a", AgentState.BUSY, engaged=False, running=False)
    ['a is busy without a session']
    """
    broken = []
    if state is AgentState.BUSY and not (engaged or working):
        broken.append(f"{agent_id} is busy without a session")
    if engaged and not running:
        broken.append(f"{agent_id} is engaged in a session that does not run")
    if engaged and state not in _MAY_BE_ENGAGED:
        broken.append(f"{agent_id} is {state.value} but engaged in a session")
    return broken


_MAY_BE_ENGAGED = frozenset(
    {AgentState.BUSY, AgentState.PAUSED, AgentState.SUSPENDED, AgentState.STOPPING}
)

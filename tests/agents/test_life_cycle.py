from __future__ import annotations

import re
from itertools import product

import pytest

from foundation_lab.agents import (
    TRANSITIONS,
    AgentRegistry,
    AgentState,
    Coordinator,
    Network,
    check_transition,
)
from foundation_lab.agents.life_cycle import chain_violations, engagement_violations
from foundation_lab.errors import InvariantError
from foundation_lab.simulation.engine import Simulation


def test_transition_table_covers_every_state() -> None:
    assert set(TRANSITIONS) == set(AgentState)
    assert len(AgentState) == 10


def test_running_agent_can_always_fail_and_stop() -> None:
    for state in ("starting", "idle", "busy", "paused", "suspended"):
        assert {AgentState.FAILED, AgentState.STOPPING} <= set(TRANSITIONS[AgentState(state)])


def test_every_state_leads_to_unregistered() -> None:
    reached = {AgentState.UNREGISTERED}
    while more := {s for s, to in TRANSITIONS.items() if reached & set(to)} - reached:
        reached |= more
    assert reached == set(AgentState)
    assert TRANSITIONS[AgentState.UNREGISTERED] == ()


@pytest.mark.parametrize(("before", "after"), [(b, a) for b, a in product(AgentState, AgentState)])
def test_illegal_transition_error_lists_legal_ones(before: AgentState, after: AgentState) -> None:
    if after in TRANSITIONS[before]:
        check_transition("a", before, after)
        return
    legal = ", ".join(TRANSITIONS[before]) or "none"
    message = f"Agent 'a' cannot go from {before} to {after}. Valid next states: {legal}"
    with pytest.raises(ValueError, match=re.escape(message)):
        check_transition("a", before, after)


def test_illegal_and_inconsistent_state_changes_are_reported() -> None:
    assert chain_violations("a", [("idle", "unregistered")]) == [
        "a went from idle to unregistered, which is not legal"
    ]
    assert chain_violations("a", [("idle", "busy"), ("busy", "idle")], "busy") == [
        "a is busy, but its last change was to idle"
    ]


@pytest.mark.parametrize(
    ("state", "session", "broken"),
    [
        ("busy", "runs", []),
        ("paused", "runs", []),
        ("idle", "none", []),
        ("busy", "none", ["a is busy without a session"]),
        ("busy", "over", ["a is engaged in a session that does not run"]),
        ("idle", "runs", ["a is idle but engaged in a session"]),
    ],
)
def test_contradictions_of_agent_state_and_session_are_reported(
    state: str, session: str, broken: list[str]
) -> None:
    found = engagement_violations(
        "a", AgentState(state), engaged=session != "none", running=session == "runs"
    )
    assert found == broken


def test_simulation_reports_busy_agent_without_session() -> None:
    sim = Simulation(seed=1)
    registry = AgentRegistry(sim, network=Network(sim))
    Coordinator(sim, registry)
    agent = registry.register("a")
    sim.check_invariants()
    agent.state = AgentState.BUSY
    with pytest.raises(InvariantError, match="agent_registry 'agents': a is busy, but its last"):
        sim.check_invariants()
    with pytest.raises(InvariantError, match="a is busy without a session"):
        sim.check_invariants()

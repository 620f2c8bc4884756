"""Refuses waits in a handler that could only end if the agent handled further messages."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from foundation_lab.simulation.kernel import lowlevel

if TYPE_CHECKING:
    from foundation_lab.agents.agent import Agent


def is_handler_running(agent: Agent) -> bool:
    """Return whether the running code is an agent's handler of a message, or its `on_start`."""
    process: Any = agent._process
    if process is None:
        return False
    running = agent.sim.active_process
    # A coroutine's handler is a task, which waits through a process of its own.
    task = getattr(getattr(lowlevel.awaited_by(process), "future", None), "emitter", None)
    return running is process or (task is not None and getattr(running, "caller", None) is task)


def refuse_wait_in_handler(agent: Agent, awaited: str) -> None:
    """Raise `RuntimeError` if the running code keeps an agent from handling its messages."""
    if is_handler_running(agent):
        raise RuntimeError(
            f"Agent {agent.agent_id!r} cannot wait for {awaited} inside behaviour or on_start, "
            "because that blocks it from handling replies. Move the wait into a function "
            "passed to agent.after(0, ...) or as main=."
        )

"""Assignment: all agents must do their part of a task and report it."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from foundation_lab.agents.protocols.protocol import Poll, as_resend_interval
from foundation_lab.errors import AgentLost
from foundation_lab.units.quantities import PositiveSeconds, converts_arguments

if TYPE_CHECKING:
    from collections.abc import Generator

    from foundation_lab.agents.agent import Agent
    from foundation_lab.agents.network.message import Message
    from foundation_lab.agents.session import Session

SUCCESS = "success"
"""The result of a session in which all agents completed their task."""


class Assignment:
    """Assigns a task to every agent; the result is ``success`` when all report completion.

    An agent works on the task for its think time. If an agent is lost before it reports, the
    session fails with ``agent_lost``.

    Args:
        task: A description of the task.
        resend_interval: Seconds after which the task is sent again to agents that have not
            reported.
    """

    name: str = "assignment"

    @converts_arguments
    def __init__(self, task: str, *, resend_interval: PositiveSeconds | None = None) -> None:
        self.task = task
        self.resend_interval = as_resend_interval(resend_interval)

    def run(self, session: Session) -> Generator[Any, Any, str]:
        """Run the coordinator's side.

        Raises:
            AgentLost: An agent left the session before it reported.
        """
        poll = Poll(session, "task", "done", self.task, resend_interval=self.resend_interval)
        poll.ask()
        while len(poll.answers) < len(session.participants):
            if poll.absent:
                lost = [a for a in session.lost if a not in poll.answers]
                raise AgentLost(f"{', '.join(lost)} cannot do {self.task!r}")
            yield from poll.next_answer()
        return SUCCESS

    def answer(self, session: Session, agent: Agent, message: Message) -> Generator[Any, Any, None]:
        """Run an agent's side: work and report. If the task is done, only repeat the report."""
        if "done" not in agent.memory:
            yield from agent.think()
            if agent.session is not session:
                return
            agent.memory["done"] = True
        session.reply(agent, "done", message.body)

"""Which agent or node of a framework sent a request, and which attempt the request is.

Frameworks keep their running agent in a context variable. These variables are found by name, so no
framework is imported. They are private to the frameworks: if one changes, only the name is missing.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Hashable
from contextlib import suppress
from contextvars import Context, ContextVar
from typing import Any, Final

HEADER: Final = "x-lab-caller"
"""The HTTP header that names the caller, percent-encoded."""

CALLER: Final[ContextVar[str]] = ContextVar("foundation_lab_caller")


def caller_in(variables: Context) -> str:
    """Return the name of the agent or node that runs with these variables; empty if unknown."""
    for wanted, read in _READERS.items():
        for variable, value in variables.items():
            if variable.name == wanted:
                with suppress(AttributeError, LookupError, TypeError):
                    if name := read(variables if read is _of_crewai else value):
                        return str(name)
    return ""


class Attempts:
    """Counts how often a question was asked without success, over all layers of retries."""

    def __init__(self) -> None:
        self._failed: dict[Hashable, dict[Any, int]] = {}

    def begin(self, question: Hashable, task: Any) -> int:
        """Return the number of an attempt, from 1.

        It continues the failed attempts of the same task, or else of a task that has ended. Another
        task that is alive may still repeat its question itself.
        """
        failed = self._failed.get(question, {})
        if task not in failed:
            task = next((each for each in failed if not getattr(each, "is_alive", True)), None)
        before = failed.pop(task, 0)
        if not failed:
            self._failed.pop(question, None)
        return before + 1

    def fail(self, question: Hashable, task: Any, attempt: int) -> None:
        """Record that an attempt got no answer."""
        self._failed.setdefault(question, {})[task] = attempt


def _of_agents_sdk(span: Any) -> Any:
    while span.span_data.type != "agent":
        span = span._prev_span_token.old_value
    return span.span_data.name


def _of_langgraph(config: Any) -> str:
    """Return the name of the agent, or else the path of the node: ``research/search``."""
    metadata = config["metadata"]
    path = metadata["langgraph_checkpoint_ns"].split("|")
    nodes = (step.partition(":")[0] for step in path if ":" in step)
    return metadata.get("lc_agent_name") or "/".join(nodes)


def _of_autogen(agent: Any) -> str:
    """Return the type of an agent without the id of its team, with its key if it has its own."""
    name = re.sub(r"_[0-9a-f-]{36}$", "", agent.type)
    return name if name != agent.type or agent.key == "default" else f"{name}/{agent.key}"


def _of_crewai(variables: Context) -> Any:
    """Return the role of the agent whose task is running."""
    values = {variable.name: value for variable, value in variables.items()}
    crews = values["crewai_runtime_state"].root
    tasks = {str(task.id): task for crew in crews for task in getattr(crew, "tasks", ())}
    return tasks[values["current_task_id"]].agent.role.strip()


_READERS: Final[dict[str, Callable[[Any], object]]] = {
    CALLER.name: str,
    "pydantic_ai.current_run_context": lambda run: run.agent.name,
    "current_span": _of_agents_sdk,
    "child_runnable_config": _of_langgraph,
    "_MESSAGE_HANDLER_CONTEXT": _of_autogen,
    "current_task_id": _of_crewai,
}
"""Functions that return a name, by the name of a context variable; the first name found is used."""

"""What a span's attributes say about an agent, a tool or a model.

The keys are those of OpenTelemetry's GenAI conventions, of OpenInference and of Langfuse, and a few
of LangSmith, OpenLLMetry, pydantic-ai and Vercel's AI SDK.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import Any, Final, NamedTuple

import msgspec

from foundation_lab.recording.traces.agents import AGENT, MODEL, TOOL

RUN_TYPE: Final = "langsmith.span.kind"

MARKS: Final = (
    "gen_ai", "openinference", "langfuse.observation", "traceloop.span", "ai.toolCall", RUN_TYPE,
)  # fmt: skip
"""Texts of which the attributes of each agent, tool and model contain one."""

_KINDS: Final = (
    "gen_ai.operation.name", "openinference.span.kind", "langfuse.observation.type",
    "traceloop.span.kind", RUN_TYPE,
)  # fmt: skip
_EMBEDDINGS: Final = ("embeddings", "embedding")
_ROLES: Final = {
    **dict.fromkeys(("chat", "text_completion", "generate_content", "llm", "generation"), MODEL),
    **dict.fromkeys(_EMBEDDINGS, MODEL),
    **dict.fromkeys(("execute_tool", "tool", "retrieval", "retriever", "reranker"), TOOL),
    **dict.fromkeys(("invoke_agent", "agent"), AGENT),
}
_NAMES: Final = {
    # The requested model comes first, since a failed call has no other.
    MODEL: (
        "gen_ai.request.model", "llm.request.model_name", "llm.model_name", "embedding.model_name",
        "langfuse.observation.model.name", "gen_ai.response.model",
    ),
    TOOL: ("gen_ai.tool.name", "tool.name", "ai.toolCall.name", "traceloop.entity.name"),
    AGENT: ("gen_ai.agent.name", "agent.name", "graph.node.id", "traceloop.entity.name"),
}  # fmt: skip
_INPUT_TOKENS: Final = (
    "gen_ai.usage.input_tokens", "gen_ai.usage.prompt_tokens", "llm.token_count.prompt",
)  # fmt: skip
_OUTPUT_TOKENS: Final = (
    "gen_ai.usage.output_tokens", "gen_ai.usage.completion_tokens", "llm.token_count.completion",
)  # fmt: skip
USAGE: Final = "langfuse.observation.usage_details"
COSTS: Final = "langfuse.observation.cost_details"
METADATA: Final = "langfuse.observation.metadata"
_COST: Final = ("llm.cost.total", "operation.cost", "gen_ai.usage.cost", f"{COSTS}.total")

_OBJECTS: Final = ("metadata", USAGE, COSTS, METADATA)
"""Attributes whose text is an object in JSON."""
_CONTAINERS: Final = ("attributes", "spanattributes", "span_attributes")
"""The headings under which tables of spans have the attributes."""
_LARGEST: Final = 2**40
"""A larger count or cost is damaged; sums of smaller ones do not overflow."""


class Usage(NamedTuple):
    """The tokens of a call to a model, and its cost in US dollars; ``None`` if not recorded."""

    prompt_tokens: int | None = None
    completion_tokens: int | None = None
    cost: float | None = None


class SpanRole(NamedTuple):
    """The part that a span plays.

    Attributes:
        role: `AGENT`, `TOOL` or `MODEL`.
        name: The name of the agent, tool or model.
        may_be_workflow: Whether it is marked as an agent without being named as one.
        agent: The agent that a model's span names as its caller, if any.
        usage: What a call to a model used.
        tracer: What the spans of one tracer for a model have in common: name and conventions.
    """

    role: str
    name: str
    may_be_workflow: bool = False
    agent: str | None = None
    usage: Usage = Usage()
    tracer: tuple[str | None, ...] = ()


def part_of(operation: str | None, attributes: str) -> SpanRole | None:
    """Return the part of a span with this name and JSON; ``None`` if it is a step of its parent.

    >>> part_of("execute_tool pay", '{"gen_ai.operation.name": "execute_tool"}')[:2]
    ('tool', 'pay')
    """
    values = dict(_flattened(msgspec.json.decode(attributes)))
    kinds = [str(values[key]).lower() for key in _KINDS if key in values]
    role = next(
        (_ROLES[kind] for kind in kinds if kind in _ROLES), None if kinds else _implied(values)
    )
    if role == MODEL:
        usage = _usage(values, is_embedding=any(kind in _EMBEDDINGS for kind in kinds))
        name, agent = _text(values, _NAMES[MODEL]), _text(values, ("gen_ai.agent.name",))
        tracer = (operation, *(key for key in _KINDS if key in values))
        return SpanRole(MODEL, name or MODEL, agent=agent, usage=usage, tracer=tracer)
    if role != TOOL and (node := _graph_node(operation, values)):
        return SpanRole(AGENT, node)
    if role is None:
        return None
    name = _text(values, _NAMES[role])
    if role == TOOL and name is None and (operation or "").startswith("handoff"):
        return None  # OpenInference marks the change to another agent as a tool
    of_span = (operation or role).removeprefix("execute_tool ").removeprefix("invoke_agent ")
    is_unnamed = name is None and "openinference.span.kind" in values
    return SpanRole(role, name or of_span, may_be_workflow=role == AGENT and is_unnamed)


def _flattened(values: Mapping[str, Any], above: str = "") -> Iterator[tuple[str, Any]]:
    """Yield the values that are present, with dotted keys for nested ones."""
    for key, given in values.items():
        first, _, rest = key.partition(".")
        name = rest if not above and first.lower() in _CONTAINERS else above + key
        value = given
        if isinstance(given, str) and (name in _OBJECTS or not name):
            with suppress(ValueError, RecursionError):
                value = msgspec.json.decode(given)
        if isinstance(value, dict):
            yield from _flattened(value, f"{name}." if name else "")
        elif value is not None and value != "":
            yield name, value


def _implied(values: Mapping[str, Any]) -> str | None:
    """Return the role of a span from before the conventions had names of operations."""
    if "gen_ai.tool.name" in values or "ai.toolCall.name" in values:
        return TOOL
    return MODEL if values.keys() & {"gen_ai.request.model", "gen_ai.response.model"} else None


def _graph_node(operation: str | None, values: Mapping[str, Any]) -> str | None:
    """Return the path of LangGraph's node, such as ``research/agent``, if the span is a node."""
    for metadata in ("metadata", METADATA):
        node, path = (
            str(values.get(f"{metadata}.langgraph_{key}", "")).strip('"')
            for key in ("node", "checkpoint_ns")
        )
        # Every span inside a node has its metadata. Parallel runs of a subgraph are numbered.
        if node == operation and not node.startswith("__"):
            names = (step.partition(":")[0] for step in (path or node).split("|"))
            return "/".join(name for name in names if not name.isdecimal())
    return None


def _usage(values: Mapping[str, Any], *, is_embedding: bool) -> Usage:
    prompt = _number(values, _INPUT_TOKENS, _details(values, USAGE, "input", "prompt"))
    completion = _number(values, _OUTPUT_TOKENS, _details(values, USAGE, "output", "completion"))
    if is_embedding and prompt is not None and completion is None:
        completion = 0
    parts = ("llm.cost.prompt", "llm.cost.completion", *_details(values, COSTS, ""))
    return Usage(
        None if prompt is None else round(prompt),
        None if completion is None else round(completion),
        _number(values, _COST, parts),
    )


def _details(values: Mapping[str, Any], above: str, *words: str) -> tuple[str, ...]:
    """Return the keys of Langfuse that add up, such as ``input`` and ``input_cached_tokens``."""
    names = (key.removeprefix(f"{above}.") for key in values if key.startswith(f"{above}."))
    # A nested number, as in OpenAI's "prompt_tokens_details", is part of another.
    parts = (name for name in names if "." not in name and any(word in name for word in words))
    return tuple(f"{above}.{name}" for name in parts)


def _number(
    values: Mapping[str, Any], totals: tuple[str, ...], parts: tuple[str, ...]
) -> float | None:
    """Return the first of some totals, or else the sum of the parts, if any is a valid number."""
    if found := _numbers(values, totals):
        return found[0]
    found = _numbers(values, parts)
    return math.fsum(found) if found else None


def _numbers(values: Mapping[str, Any], keys: tuple[str, ...]) -> list[float]:
    numbers = []
    for key in keys:
        if key in values:
            with suppress(TypeError, ValueError, OverflowError):
                numbers.append(float(values[key]))
    return [number for number in numbers if 0 <= number < _LARGEST]


def _text(values: Mapping[str, Any], keys: tuple[str, ...]) -> str | None:
    return next((str(values[key]) for key in keys if key in values), None)

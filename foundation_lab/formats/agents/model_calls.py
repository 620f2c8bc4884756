"""The events ``model.call`` of spans, as a simulated model emits them. Unknown values are null."""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING, Any, Final

import polars as pl

from foundation_lab.formats.agents.conventions import Usage
from foundation_lab.formats.schema import MODEL_CALL
from foundation_lab.recording.traces.agents import AGENT, MODEL

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from foundation_lab.formats.agents.conventions import SpanRole
    from foundation_lab.formats.agents.trees import SpanNode

_COLUMNS: Final = {
    "row": pl.Int64,  # the span that gives the end, the outcome and the error
    "start": pl.Int64,
    "attempt": pl.Int64,
    "prompt_tokens": pl.Int64,
    "completion_tokens": pl.Int64,
    "cost": pl.Float64,
    "service": pl.String,
    "model": pl.String,
    "caller": pl.String,
}


def model_calls(
    nodes: list[SpanNode], spans: pl.DataFrame, names: Mapping[tuple[str, str], str]
) -> pl.DataFrame:
    """Return a row for each call of a model; `names` has the service for each role and name.

    Two tracers at once may give a call two nested spans, of which the inner one counts.
    """
    models = [(node, node.part) for node in nodes if node.part and node.part.role == MODEL]
    inner: dict[SpanNode, list[SpanNode]] = defaultdict(list)
    for node, _ in models:
        if outer := node.outer_model():
            inner[outer].append(node)
    rows = [
        (*attempt, names[MODEL, part.name], part.name, _caller(node, part, names))
        for node, part in models
        if node not in inner
        for attempt in _attempts(node, _usage(node, part, inner))
    ]
    calls = pl.DataFrame(rows, _COLUMNS, orient="row")
    ends = spans.select(pl.col("^(end|node|correlation_id|outcome)$"), reason="error")
    calls = calls.drop("row").hstack(ends[calls["row"]])
    return calls.with_columns(event=pl.lit(MODEL_CALL), service_id="service", agent_id="caller")


def _usage(node: SpanNode, part: SpanRole, inner: Mapping[SpanNode, list[SpanNode]]) -> Usage:
    """Return the usage of a call, completed from a span around it that has no other answer."""
    outer = node.outer_model()
    if outer is None or outer.part is None:
        return part.usage
    if [each for each in inner[outer] if each.outcome == "ok"] != [node]:
        return part.usage
    known = {name: value for name, value in part.usage._asdict().items() if value is not None}
    return outer.part.usage._replace(**known)


def _attempts(node: SpanNode, usage: Usage) -> Iterator[tuple[Any, ...]]:
    """Yield the first values of `_COLUMNS` for each attempt of a call."""
    requests = node.attempts()
    if not requests:
        yield node.row, node.start, None, *usage
        return
    # An earlier request that succeeded had another purpose, such as getting credentials.
    failures = [each for each in requests[:-1] if each.outcome != "ok"]
    for number, failure in enumerate(failures, 1):
        yield failure.row, failure.start, number, *Usage()
    yield node.row, requests[-1].start if failures else node.start, len(failures) + 1, *usage


def _caller(node: SpanNode, part: SpanRole, names: Mapping[tuple[str, str], str]) -> str | None:
    """Return the nearest agent above a model's span, or else the process that made the call."""
    agent = node.nearest(AGENT)
    if agent and agent.part:
        return names[AGENT, agent.part.name]
    return part.agent or (node.outer_model() or node).process

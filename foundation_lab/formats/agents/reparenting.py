"""Put the spans that describe one call of a model inside each other.

Some tracers, such as those of LangChain, do not make their span the current one. What other tracers
record of the same call then lies beside it, or further up: the HTTP requests, and a second span of
the model. Such a *stray* span is recognised by its times, and gets the parent that it should have.
"""

from __future__ import annotations

import re
from bisect import bisect_left, bisect_right
from collections import defaultdict
from operator import attrgetter
from typing import TYPE_CHECKING, Final

from foundation_lab.recording.traces.agents import MODEL

if TYPE_CHECKING:
    from collections.abc import Iterator

    import polars as pl

    from foundation_lab.formats.agents.trees import SpanNode

_ROUNDING: Final = 10**6
"""Nanoseconds by which the times of two tracers may disagree; some have only milliseconds."""

_NEARLY_ALL: Final = 0.9
"""The share of a call that a span must fill, if only its times show that it is the same call. The
rest allows for the client's own work, which is short beside a model's. The value is a
convention."""

_URL: Final = re.compile(r'"(?:[\w.]+\.)?(?:url\.full|url\.path|http\.url|http\.target)":"([^"]*)')
_MODEL_API: Final = re.compile(
    r"(?:/(?:completions|responses|v1/messages|embeddings|embed|chat|generate)"
    r"|/model/.+/(?:converse|invoke)[\w-]*|:\w*(?:[gG]enerateContent|[eE]mbedContents?|[pP]redict))/?$"
)
"""The paths at which OpenAI, Anthropic, Ollama, Bedrock and Google serve their models."""

_START: Final = attrgetter("start")


def reparent(nodes: list[SpanNode], attributes: pl.Series) -> list[SpanNode]:
    """Give stray spans their parents, and return the spans that have moved.

    Args:
        nodes: The spans of whole traces.
        attributes: The JSON of each row's attributes.
    """
    by_process: dict[tuple[str | None, str | None], list[SpanNode]] = defaultdict(list)
    for node in sorted(nodes, key=_START):
        by_process[node.trace, node.process].append(node)
    moved: list[SpanNode] = []
    for own in by_process.values():
        moved += _nest_duplicates([node for node in own if node.is_model])
        moved += _adopt_requests(own, attributes)
    return moved


def _nest_duplicates(models: list[SpanNode]) -> Iterator[SpanNode]:
    """Nest the spans that two tracers have written for one call; yield those that move."""
    wrappers = {node.outer_model() for node in models}
    calls = [node for node in models if node not in wrappers]
    pairs = [
        (outer, inner)
        for outer in calls
        for inner in _enclosed(outer, models)
        if inner is not outer and inner.outer_model() is None and _are_duplicates(outer, inner)
    ]
    for outer, inner in _closest(pairs):
        if outer.outer_model() is None and outer.is_beside_or_above(inner):
            yield outer.move_to(inner.parent)  # the lower place names the agent
        yield inner.move_to(outer)


def _are_duplicates(outer: SpanNode, inner: SpanNode) -> bool:
    """Return whether two spans of models, one during the other, describe the same call."""
    first, second = outer.part, inner.part
    if first is None or second is None or (outer.outcome == "ok") != (inner.outcome == "ok"):
        return False
    if not (outer.is_beside_or_above(inner) or inner.is_beside_or_above(outer)):
        return False
    shorter, longer = sorted((first.name, second.name), key=len)
    if MODEL not in (shorter, longer) and not _is_version_of(longer, shorter):
        return False
    if first.tracer == second.tracer:  # a tracer records each call once, so these are two calls
        return False
    tokens, other_tokens = first.usage[:2], second.usage[:2]
    if None in (*tokens, *other_tokens):
        return _nearly_fills(inner, outer)
    return tokens == other_tokens


def _is_version_of(longer: str, shorter: str) -> bool:
    """Return whether a model's name is another with a provider or a date: ``acme/small-0302``."""
    return re.fullmatch(rf"(.*[/:])?{re.escape(shorter)}(-[0-9][0-9-]{{3,}})?", longer) is not None


def _adopt_requests(spans: list[SpanNode], attributes: pl.Series) -> Iterator[SpanNode]:
    """Find the stray HTTP requests of each model call that has none; yield those that move."""
    wrappers = {node.outer_model() for node in spans if node.is_model}
    calls = [
        node for node in spans if node.is_model and node not in wrappers and not node.attempts()
    ]
    strays = [
        node for node in spans if node.kind == "client" and not (node.part or node.outer_model())
    ]
    pairs = [
        (call, stray)
        for call in calls
        for stray in _enclosed(call, strays)
        if stray.is_beside_or_above(call)
        and _may_be_request_of(call, stray, attributes[stray.row] or "")
    ]
    answers = [pair for pair in pairs if pair[0].outcome != "ok" or pair[1].outcome == "ok"]
    for call, last_attempt in _closest(answers):
        yield last_attempt.move_to(call)
    # A refused attempt belongs to the call that was waiting then, and began closest before it.
    for call, stray in sorted(pairs, key=lambda pair: pair[1].start - pair[0].start):
        attempts = call.attempts()
        if stray.outcome == "ok" or stray.outer_model() or not attempts:
            continue
        if all(stray.end <= each.start or each.end <= stray.start for each in attempts):
            yield stray.move_to(call)


def _may_be_request_of(call: SpanNode, request: SpanNode, attributes: str) -> bool:
    """Return whether a client's span during a call can be its request to the provider."""
    if url := _URL.search(attributes):
        return _MODEL_API.search(url[1]) is not None
    return 'method":"POST"' in attributes and _nearly_fills(request, call)


def _nearly_fills(inner: SpanNode, outer: SpanNode) -> bool:
    return inner.end - inner.start >= _NEARLY_ALL * (outer.end - outer.start)


def _enclosed(outer: SpanNode, spans: list[SpanNode]) -> list[SpanNode]:
    """Return those of some spans, sorted by start, that lie within the time of another."""
    first = bisect_left(spans, outer.start - _ROUNDING, key=_START)
    last = bisect_right(spans, outer.end, key=_START)
    return [each for each in spans[first:last] if each.end <= outer.end + _ROUNDING]


def _closest(pairs: list[tuple[SpanNode, SpanNode]]) -> Iterator[tuple[SpanNode, SpanNode]]:
    """Yield the pairs whose starts and ends are closest, with each span in at most one."""

    def distance(pair: tuple[SpanNode, SpanNode]) -> int:
        outer, inner = pair
        return abs(inner.start - outer.start) + abs(outer.end - inner.end)

    taken: set[SpanNode] = set()
    for pair in sorted(pairs, key=distance):
        if taken.isdisjoint(pair):
            taken.update(pair)
            yield pair

"""Make each agent, tool and model in spans a service.

Such an application is usually one process with one `service.name`. A span without a part of its own
belongs to the nearest agent, tool or model above it in the same process.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Mapping
from typing import Final

import polars as pl

from foundation_lab.formats.agents.conventions import MARKS, part_of
from foundation_lab.formats.agents.model_calls import model_calls
from foundation_lab.formats.agents.reparenting import reparent
from foundation_lab.formats.agents.trees import SpanNode, trees_of
from foundation_lab.formats.schema import CALL
from foundation_lab.recording.traces.agents import AGENT, KINDS, MODEL

_ANY_MARK: Final = "|".join(map(pl.escape_regex, MARKS))
"""A pattern of texts is several times as fast as `contains_any`."""

_NEEDED: Final = ("span", "parent_span", "correlation_id", "operation", "kind", "error")


def with_agents(rows: pl.DataFrame) -> pl.DataFrame:
    """Return rows with agents, tools and models as services, and with the calls of models.

    `rows` has whole traces in columns of `ROWS`; without such spans, it is returned as it is.
    """
    is_marked = may_have_agents(rows)
    if not is_marked.any():
        return rows
    absent = [name for name in _NEEDED if name not in rows]
    spans = rows.with_columns(pl.lit(None, pl.String).alias(name) for name in absent)
    marked = spans.with_row_index("row").filter(is_marked).select("row", "operation", "attributes")
    parts = {row: part for row, *span in marked.iter_rows() if (part := part_of(*span))}
    if not parts:
        return rows
    nodes = trees_of(spans, parts)
    _remove_workflows(nodes)
    _name_failed_models(nodes)
    moved = reparent(nodes, spans["attributes"])
    names = _service_names(nodes, spans)
    calls = model_calls(nodes, spans, names)
    wrappers = _remove_wrappers(nodes)
    changes: dict[str, Mapping[int, str | None]] = {
        "service": _services(nodes, names),
        "kind": _kinds(nodes, wrappers),
        "parent_span": {node.row: node.parent.span for node in moved if node.parent},
    }
    return pl.concat([_changed(spans, changes), calls], how="diagonal")


def may_have_agents(rows: pl.DataFrame) -> pl.Series:
    """Return which rows are spans with attributes of agents; the search takes little time."""
    if "attributes" not in rows:
        return pl.repeat(value=False, n=len(rows), eager=True)
    is_marked = rows["attributes"].str.contains(_ANY_MARK).fill_null(value=False)
    return is_marked & (rows["event"] == CALL)


def _remove_workflows(nodes: list[SpanNode]) -> None:
    """Take the part from spans that are marked as agents, but only ever start other agents."""
    roles_below: dict[str, set[str]] = defaultdict(set)
    for node in nodes:
        above = node.parent and node.parent.nearest(*KINDS)
        if node.part and above and above.part and above.part.may_be_workflow:
            roles_below[above.part.name].add(node.part.role)
    for node in nodes:
        if node.part and node.part.may_be_workflow and roles_below[node.part.name] == {AGENT}:
            node.part = None


def _name_failed_models(nodes: list[SpanNode]) -> None:
    """Give a failed call the name of the model that answers its agent, if only one fits.

    OpenInference takes the name from the answer, where it has a date: ``small-2026-03-02``. A
    failed call has the requested name, or none.
    """
    answering: dict[str | None, set[str]] = defaultdict(set)
    failed = []
    for node in nodes:
        if node.part and node.part.role == MODEL:
            above = node.nearest(AGENT)
            agent = above.part.name if above and above.part else None
            if node.outcome == "ok":
                answering[agent].add(node.part.name)
            else:
                failed.append((node, node.part, agent))
    for node, part, agent in failed:
        pattern = ".*" if part.name == MODEL else rf"{re.escape(part.name)}(-[0-9][0-9-]{{3,}})?"
        fitting = [name for name in answering[agent] if re.fullmatch(pattern, name)]
        if len(fitting) == 1:
            node.part = part._replace(name=fitting[0])


def _service_names(nodes: list[SpanNode], spans: pl.DataFrame) -> dict[tuple[str, str], str]:
    """Return the service for each role and name. A name that is taken gets its role as a prefix."""
    owned = pl.Series([node.row for node in nodes if node.owner()], dtype=pl.Int64)
    others = spans.select("service").filter(~pl.int_range(pl.len()).is_in(owned.implode()))
    taken = set(others["service"].unique())
    processes: dict[tuple[str, str], set[str | None]] = defaultdict(set)
    for node in nodes:
        if node.part:
            processes[node.part.role, node.part.name].add(node.process)
    names = {}
    for (role, name), own in processes.items():
        is_shared = any((other, name) in processes for other in KINDS if other != role)
        is_process = name in taken and not (role == AGENT and name in own)
        names[role, name] = (
            f"{role}:{name}" if is_process or (is_shared and role != AGENT) else name
        )
    return names


def _remove_wrappers(nodes: list[SpanNode]) -> list[SpanNode]:
    """Turn the spans of models around other such spans into steps of the caller; return them."""
    wrappers = [outer for node in nodes if node.is_model and (outer := node.outer_model())]
    for wrapper in wrappers:
        wrapper.part, wrapper.kind = None, "internal"
    return wrappers


def _services(nodes: list[SpanNode], names: Mapping[tuple[str, str], str]) -> dict[int, str]:
    """Return the service of each row that belongs to an agent, a tool or a model."""
    return {
        node.row: names[owner.part.role, owner.part.name]
        for node in nodes
        if (owner := node.owner()) and owner.part
    }


def _kinds(nodes: list[SpanNode], wrappers: list[SpanNode]) -> dict[int, str]:
    """Return the kind of each row whose tracer has given it another."""
    parts = {node.row: node.part.role for node in nodes if node.part}
    # The HTTP requests of a model's client are that model's work, not calls of a further service.
    attempts = [each for node in nodes for each in node.attempts() if not each.children]
    steps = [node for node in nodes if _is_function_marked_as_server(node)]
    return parts | {node.row: "internal" for node in (*attempts, *steps, *wrappers)}


def _is_function_marked_as_server(node: SpanNode) -> bool:
    """Return whether a span has the kind ``server`` without a client, as in the library of A2A."""
    parent = node.parent
    if node.part or node.kind != "server" or parent is None or parent.process != node.process:
        return False
    return parent.kind != "client" or parent.part is not None


def _changed(spans: pl.DataFrame, changes: Mapping[str, Mapping[int, str | None]]) -> pl.DataFrame:
    """Return spans with other texts in some rows of some columns."""
    return spans.with_columns(
        spans[name].clone().scatter(list(values), pl.Series(list(values.values()), dtype=pl.String))
        for name, values in changes.items()
        if values
    )

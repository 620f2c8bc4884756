"""The map of services: who calls whom, how often, and with what errors and latency."""

from __future__ import annotations

from typing import Any, Final, TypeAlias

import polars as pl

from foundation_lab.analytics.results.captions import About
from foundation_lab.charts.drawing.chart import Chart
from foundation_lab.charts.drawing.texts import shortened
from foundation_lab.charts.palette import GREEN, ORANGE, RED
from foundation_lab.charts.shapes.graph import Edge, graph
from foundation_lab.units.formatting import duration_text, number_text, share_text

_Call: TypeAlias = dict[str, Any]

MOST_PAIRS: Final = 200
"""The number of arrows that are drawn; more could not be followed."""

_MANY_ERRORS: Final = 0.05
"""The share of errors above which an arrow is red."""

_SOME_ERRORS: Final = 0.005
"""The share of errors above which an arrow is orange."""

_MOST_REMARKS: Final = 4
"""More lines below a name would push the other services far apart."""


def service_map(pairs: pl.DataFrame, about: About | None = None) -> Chart:
    """Return the services, with an arrow to each service that one calls.

    The arrows are the wider the more calls there were, and coloured by the share of errors. Spans
    inside a service are not drawn, and its requests stand next to it. Of more than 200 pairs of
    services, those with the most failed calls are drawn, and then the busiest.

    The result for a recording knows further parts: the `pairs` with folded replicas and with
    agents, and `remarks` that stand below the names.
    """
    parts = {} if about is None else about.parts
    pairs = _between_services(parts.get("pairs", pairs))
    calls = _choose_pairs(pairs).to_dicts()
    remarks = {name: [*own[:_MOST_REMARKS]] for name, own in parts.get("remarks", {}).items()}
    for name, busy in {call["service"]: call.get("utilisation") for call in calls}.items():
        if busy is not None:
            remarks.setdefault(name, []).append(f"{share_text(round(busy, 2))} busy")
    notes = ["calls, share of errors and median duration"]
    if len(calls) < len(pairs):
        notes.append(f"{len(calls)} of {len(pairs):,} pairs")
    return graph("Services", list(map(_edge, calls)), remarks, finding=_finding(calls), notes=notes)


def _finding(calls: list[_Call]) -> str:
    """Return the arrow with the most failed calls, if it is red."""
    red = [call for call in calls if call["caller"] is not None and call["errors"] > _MANY_ERRORS]
    if not red:
        return ""
    failures = [round(call["errors"] * call["count"]) for call in red]
    most = [call for call, failed in zip(red, failures, strict=True) if failed == max(failures)]
    # A wrapper passes each failure on, so the last arrow of such a chain is nearest to the cause.
    callers = {call["caller"] for call in most}
    worst = min(most, key=lambda call: call["service"] in callers)
    caller, callee = (shortened(worst[end].split(":", 1)[-1]) for end in ("caller", "service"))
    return f"{share_text(worst['errors'])} of the calls from {caller} to {callee} failed"


def _between_services(pairs: pl.DataFrame) -> pl.DataFrame:
    """Return the pairs of different services, with one name for all kinds of span of a service."""
    names = pl.concat([pairs["service"], pairs["caller"].cast(pl.String)]).drop_nulls().unique()
    bare = names.str.replace("^[^:]*:", "")
    has_kinds = bare.is_duplicated() | names.str.contains("^(client|server):").all()
    merged = dict(zip(names.filter(has_kinds), bare.filter(has_kinds), strict=True))
    count = pl.col("count")
    return (
        pairs.with_columns(pl.col("caller", "service").cast(pl.String).replace(merged))
        .filter(pl.col("caller").ne_missing(pl.col("service")))
        .group_by("caller", "service", maintain_order=True)
        .agg(
            count.sum(),
            (pl.col("errors") * count).sum() / count.sum(),
            pl.col("p50").sort_by(count).last(),  # medians cannot be merged
            pl.col("^utilisation$").max(),
        )
    )


def _choose_pairs(pairs: pl.DataFrame) -> pl.DataFrame:
    failed = pl.col("errors") * pl.col("count")
    numbered = pairs.with_row_index()
    ranked = numbered.sort(failed, "count", descending=True, nulls_last=True, maintain_order=True)
    return ranked.head(MOST_PAIRS).sort("index")


def _edge(call: _Call) -> Edge:
    errors = call["errors"]
    colour = GREEN
    if errors > _SOME_ERRORS:
        colour = RED if errors > _MANY_ERRORS else ORANGE
    label = f"{number_text(call['count'])} · {share_text(errors)}\n{duration_text(call['p50'])}"
    return Edge(
        call["caller"], call["service"], label, call["count"], colour, colour == RED, errors
    )

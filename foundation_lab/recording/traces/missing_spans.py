"""Finds a parent for each span whose own one a collector has lost, from whole traces."""

from __future__ import annotations

from typing import Final

import polars as pl

from foundation_lab.recording.traces.trees import Trees, or_null

_SITE: Final = ("service", "kind", "route")

_SPANS_PER_ORPHAN: Final = 3
"""Spans without a parent have lost it if they are fewer than one in this many of their sort. If
they are more, that sort of span probably also begins traces. The value is a convention."""


def find_orphans(calls: pl.DataFrame) -> pl.Series:
    """Return which spans have no parent, although more than two in three of their sort have one."""
    is_root = pl.col("parent").is_null()
    are_roots_rare = (_SPANS_PER_ORPHAN * is_root.sum() < pl.len()).over(_SITE)
    return calls.select(is_orphan=is_root & are_roots_rare).to_series()


def list_fragments(calls: pl.DataFrame) -> pl.Series:
    """Return the `sequence` of the orphans that are no requests, given `placed_calls`.

    A trace that lost some spans is still one request, for which its longest span stands.
    """
    place = pl.col("duration").rank("ordinal", descending=True).over("correlation_id")
    outermost = calls.filter(pl.col("is_orphan") | pl.col("parent").is_null())
    has_trace = pl.col("correlation_id").is_not_null()
    return outermost.filter("is_orphan", has_trace, place > 1)["sequence"]


def adopt_orphans(calls: pl.DataFrame, trees: Trees) -> pl.DataFrame:
    """Return calls in which an orphan has the request around it as its `parent`, if there is one.

    That request is the latest of its trace at a service in which such spans have their parents. If
    its own span was lost, that of its client stands in for it, and gets `is_peer`.
    """
    if not calls["is_orphan"].any():
        return calls
    spans = calls.select(
        *_SITE,
        *("sequence", "correlation_id", "start", "time", "is_orphan"),
        host=pl.coalesce("callee", "service"),
        outer_host=pl.col("service").gather(or_null(trees.parents)),
        root_rank=pl.col("start").rank("ordinal").gather(trees.roots()),
    )
    spans = spans.drop_nulls("start").sort("start", maintain_order=True)
    hosts = spans.select(*_SITE, host="outer_host").unique()
    orphans = spans.filter("is_orphan").drop("host")
    orphans = orphans.join(hosts, on=_SITE, nulls_equal=True, maintain_order="left")
    is_request = pl.col("host").ne_missing(pl.col("outer_host")) | (pl.col("kind") == "server")
    # An orphan has no outer host, but one within a service is still no request to that service.
    is_inner = pl.col("kind").is_in(["client", "producer", "internal"])
    is_step = pl.col("is_orphan") & is_inner & pl.col("host").eq_missing(pl.col("service"))
    requests = spans.filter(is_request, ~is_step).with_columns(begin="start", parent="sequence")

    keys = ["correlation_id", "host"]
    pairs = orphans.join_asof(requests, on="start", by=keys, check_sortedness=False)
    is_earlier_tree = pl.col("root_rank_right") < pl.col("root_rank")  # so there are no cycles
    found = (
        pairs.filter(is_earlier_tree, pl.col("time") <= pl.col("time_right"))
        .sort("begin", "parent")
        .unique("sequence", keep="last")
    )
    adopted = pl.col("sequence").replace_strict(found["sequence"], found["parent"], default=None)
    stands_in = pl.col("callee").is_not_null() & pl.col("sequence").is_in(found["parent"].implode())
    return calls.with_columns(pl.col("parent").fill_null(adopted), pl.col("is_peer") | stands_in)

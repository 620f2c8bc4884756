"""Finds the callers of requests whose parent span a collector has lost, from whole traces."""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING

import numpy as np
import polars as pl

from foundation_lab.recording.traces.trees import NO_ROW, Trees, codes_of

if TYPE_CHECKING:
    from foundation_lab.recording.traces.trees import Numbers


def adopted_callers(requests: pl.DataFrame) -> Numbers:
    """Return the column `caller`, in which requests without a parent have one from their trace.

    The caller is the shortest request around the orphan whose endpoint makes such calls elsewhere.

    Args:
        requests: The requests; see `foundation_lab.recording.traces.spans.requests_among`.
    """
    callers = requests["caller"].to_numpy().copy()
    is_root = callers == NO_ROW
    targets, _ = codes_of(requests["service"] + "." + requests["endpoint"])
    # An endpoint that often has no parent is also called from outside.
    balance = np.bincount(targets, np.where(is_root, -2, 1))
    is_orphan = is_root & (balance[targets] > 0)
    if not is_orphan.any():
        return callers

    edges = pl.DataFrame({"from": targets[callers[~is_root]], "to": targets[~is_root]}).unique()
    called_from = defaultdict(set)
    for source, target in edges.iter_rows():
        called_from[target].add(source)

    roots = Trees(callers).roots()
    starts, ends, sent, received = (
        requests[name].to_numpy() for name in ("start", "end", "sent", "received")
    )
    for trace in _traces_with(is_orphan, requests["correlation_id"]):
        for orphan in trace[is_orphan[trace]]:
            is_around = (starts[trace] <= sent[orphan]) & (received[orphan] <= ends[trace])
            is_own = roots[trace] == orphan
            usual = called_from[targets[orphan]]
            around = [each for each in trace[is_around & ~is_own] if targets[each] in usual]
            if around:
                callers[orphan] = min(around, key=lambda each: ends[each] - starts[each])
                roots[trace[is_own]] = roots[callers[orphan]]
    return callers


def _traces_with(is_wanted: Numbers, ids: pl.Series) -> list[Numbers]:
    """Return the rows of each trace that has a wanted row."""
    wanted = ids.filter(is_wanted).drop_nulls()
    rows = ids.to_frame("id").with_row_index().filter(pl.col("id").is_in(wanted.implode()))
    traces = rows.group_by("id", maintain_order=True).agg("index")["index"]
    return [np.array(each) for each in traces.to_list()]

"""Spans between two events, such as those in which a fault was on."""

from __future__ import annotations

from collections import defaultdict, deque
from functools import lru_cache
from typing import TYPE_CHECKING, Any, cast

import polars as pl

from foundation_lab.recording.frames.dataframes import FAULT_COLUMNS, Backdrop, backdrop_of
from foundation_lab.recording.storage.columnwise import empty

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.recording.events import Events

_SPAN = {"start": pl.Float64, "end": pl.Float64, "duration": pl.Float64, "open": pl.Boolean}


def paired(
    begun: pl.DataFrame, ended: pl.DataFrame, keys: Sequence[str], until: float
) -> pl.DataFrame:
    """Return spans that join the n-th start with the n-th end of the same key.

    Args:
        begun: One row per start, sorted by time, with `time` and the columns `keys`.
        ended: One row per end, likewise.
        keys: The columns that a start and its end have in common.
        until: The end of spans without an end event, in virtual seconds.

    Returns:
        The columns of `begun` without `time`, then `start`, `end`, `duration` (seconds) and
        `open` (whether there is no end event); in the order of `begun`.
    """
    if begun.is_empty():  # as most are; the queries would take a fortieth of a short run
        kept = {name: dtype for name, dtype in begun.schema.items() if name not in {"time", *_SPAN}}
        return empty({**kept, **_SPAN})
    occurrence = pl.int_range(pl.len()).over(list(keys)).alias("__occurrence")
    ends = ended.select(*keys, occurrence, pl.col("time").alias("end"))
    return (
        begun.with_columns(occurrence)
        .join(ends, on=[*keys, "__occurrence"], how="left", maintain_order="left")
        .with_columns(
            start=pl.col("time"), open=pl.col("end").is_null(), end=pl.col("end").fill_null(until)
        )
        .with_columns(duration=pl.col("end") - pl.col("start"))
        .select(pl.exclude("time", "__occurrence", *_SPAN), *_SPAN)
    )


def fault_spans(run: Events | Backdrop) -> pl.DataFrame:
    """Return the spans of active faults, one row per occurrence.

    Returns:
        service, fault_id, kind, parameters (JSON), plan (the id of the first occurrence of the same
        fault); start, end, duration, open as in `paired`.
    """
    backdrop = run if isinstance(run, Backdrop) else cast("Backdrop", backdrop_of(run))
    return _fault_spans(backdrop.injected, backdrop.cleared, backdrop.horizon[1]).clone()


@lru_cache(maxsize=2)  # an analysis asks once for each stream
def _fault_spans(
    injected: tuple[tuple[Any, ...], ...], cleared: tuple[tuple[Any, ...], ...], until: float
) -> pl.DataFrame:
    # A backdrop has plain rows, and usually so few that the queries of `paired` would dominate.
    ends: dict[tuple[str, str], deque[float]] = defaultdict(deque)
    for time, service, fault_id in cleared:
        ends[service, fault_id].append(time)
    rows = []
    for start, service, fault_id, kind, parameters, plan in injected:
        is_open = not ends[service, fault_id]
        end = until if is_open else ends[service, fault_id].popleft()
        described = service, fault_id, kind, parameters, plan or fault_id
        rows.append((*described, start, end, end - start, is_open))
    schema = {**dict.fromkeys(FAULT_COLUMNS[1:], pl.String), **_SPAN}
    return pl.DataFrame(rows, schema, orient="row") if rows else empty(schema)

"""The injected faults of some runs, each with its own name and periods."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Final, NamedTuple

import polars as pl

from foundation_lab.charts.drawing.incidents import MAX_BANDS
from foundation_lab.prose import code
from foundation_lab.recording.events import Events
from foundation_lab.recording.fault_names import name_faults
from foundation_lab.recording.fault_spans import fault_spans
from foundation_lab.recording.sessions.absences import absences
from foundation_lab.recording.spans import down_spans, merge_spans

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.analytics.explore.source import Source
    from foundation_lab.units.values import Formatter

Span = tuple[float, float]

_MOST_LANES: Final = 12
"""With more, the faults of one kind share a lane, so that the first stream is still on screen."""

_MOST_PERIODS: Final = 3
"""A fault that recurs more often is described by its count."""


class Lane(NamedTuple):
    """A fault with its times in words, and the periods to draw."""

    name: str
    spans: tuple[Span, ...]


def lanes_of(runs: Sequence[tuple[str, Sequence[Lane]]]) -> list[Lane]:
    """Return the faults of some labelled runs. Those that not all runs have name their runs."""
    labels: dict[Lane, list[str]] = {}
    for label, lanes in runs:
        for lane in lanes:
            labels.setdefault(lane, []).append(code(label))
    return [
        lane if len(own) == len(runs) else Lane(f"{lane.name} in {', '.join(own)}", lane.spans)
        for lane, own in labels.items()
    ]


def _merged(spans: Sequence[Span], gap: float) -> tuple[Span, ...]:
    """Merge the periods that overlap, or are at most `gap` apart."""
    rows = pl.DataFrame(spans, {"start": pl.Float64, "end": pl.Float64}, orient="row")
    merged = merge_spans(rows.with_columns(all=0), ["all"], gap)
    return tuple(merged.select("start", "end").iter_rows())


def period_text(start: float, end: float, write: Formatter) -> str:
    """Return a period, or a single time if both ends read the same."""
    return write.time(start) if write.time(start) == write.time(end) else write.span(start, end)


def _with_downtime(run: Events) -> pl.DataFrame:
    """Return the faults. A crash takes no time, so it is extended until its target is back."""
    of_agents = absences(run).select("start", pl.col("end").fill_null(math.inf), service="agent")
    every = pl.concat([down_spans(run), of_agents], how="diagonal_relaxed")
    down = every.group_by("service", "start").agg(back=pl.max("end"))
    faults = fault_spans(run).join(down, ["service", "start"], "left", maintain_order="left")
    return faults.with_columns(
        end=pl.when(duration=0).then(pl.max_horizontal("end", "back")).otherwise("end")
    )


def lanes_in(source: Source) -> Iterator[Lane]:
    """Yield the faults of one run."""
    backdrop = source.scope.backdrop
    if not isinstance(source.data, Events) or backdrop is None or not backdrop.injected:
        return
    (first, last), write = source.scope.period, source.scope.write
    faults = _with_downtime(source.data).filter(pl.col("start") <= last, pl.col("end") >= first)
    keys = ["kind", "service"] if faults.n_unique(["kind", "service"]) <= _MOST_LANES else ["kind"]
    for rows in faults.sort("start", maintain_order=True).partition_by(keys):
        spans = list(dict.fromkeys(rows.select("start", "end").iter_rows()))
        times = [  # a fault that never ends has the end of the run
            f"from {write.time(start)}" if end >= last else period_text(start, end, write)
            for start, end in spans[:_MOST_PERIODS]
        ]
        if len(spans) > _MOST_PERIODS:
            times = [
                f"{len(spans):,} times in {write.span(spans[0][0], min(max(rows['end']), last))}"
            ]
        name = name_faults(rows.select("kind", "service").iter_rows())
        least = (last - first) / MAX_BANDS  # a narrower band or gap would be invisible
        drawn = [(max(start, first), min(max(end, start + least), last)) for start, end in spans]
        yield Lane(f"{name} ({', '.join(times)})", _merged(drawn, least))

"""What can be said of a fault without a twin: the work during, before and after it."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING

import polars as pl

from foundation_lab.formatting import duration_text, share_text
from foundation_lab.reporting.impact.amplifiers import amplifiers_during
from foundation_lab.reporting.impact.effect import Figures

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.recording.work.kinds import Kind, Work
    from foundation_lab.reporting.impact.faults import InjectedFault


def compared_periods(
    rows: pl.DataFrame, work: Work, fault: InjectedFault, every: Sequence[InjectedFault]
) -> str:
    """Return a sentence on the results of `excess.rows_of` during, before and after a fault.

    The times before and after it leave out the work that was under way during any fault.
    """
    run = work.recording
    unaffected = rows.filter(~overlaps_any(rows, [span for each in every for span in each.spans]))
    before = Figures.of(unaffected.filter(pl.col("start") < fault.start))
    after = Figures.of(unaffected.filter(pl.col("start") >= fault.start))
    if fault.end == fault.start:
        clauses = [f"After {fault.text(run.clock)}, {_in_full(after, work.kind)}"]
    else:
        during = figures_during(rows, fault)
        clauses = [f"During {fault.text(run.clock)}, {_in_full(during, work.kind)}"]
        clauses += amplifiers_during(run, fault.start, fault.end)
    if before.total:
        clauses.append(f"before it, {_in_short(before)}")
    if after.total and fault.end > fault.start:
        when = "after it" if len(fault.spans) == 1 else "between and after these times"
        clauses.append(f"{when}, {_in_short(after)}")
    return f"{'; '.join(clauses)}."


def figures_during(rows: pl.DataFrame, fault: InjectedFault) -> Figures:
    """Return the figures of the work that was under way while a fault was on."""
    return Figures.of(rows.filter(overlaps_any(rows, fault.spans)))


def overlaps_any(rows: pl.DataFrame, spans: Sequence[tuple[float, float]]) -> pl.Series:
    """Return whether each row, from its `start` to its `end`, overlaps any of the spans."""
    starts, ends = (pl.Series(each, dtype=pl.Float64).sort() for each in zip(*spans, strict=True))
    begun = starts.search_sorted(rows["end"].fill_null(math.inf), "right")
    # A row overlaps a span if more spans began before its end than had ended before its start.
    ended = ends.search_sorted(rows["start"], "right")
    return begun > ended


def _in_full(figures: Figures, kind: Kind) -> str:
    if not figures.total:
        return f"no {kind.noun} was under way"
    failed = f"{figures.failed:,}" if figures.failed else "none"
    return f"{failed} of {kind.counted(figures.total)} failed{_rest(figures)}"


def _in_short(figures: Figures) -> str:
    failed = share_text(figures.failed / figures.total) if figures.failed else "none"
    return f"{failed} failed{_rest(figures)}"


def _rest(figures: Figures) -> str:
    """Return the end of a clause, on the unfinished work and the latency."""
    unfinished = f", {figures.unfinished:,} remained unfinished" if figures.unfinished else ""
    mostly_failed = figures.failed > figures.total / 2  # the latency of the rest then says little
    if figures.p95 is None or mostly_failed:
        return unfinished
    return f"{unfinished}, and p95 latency was {duration_text(figures.p95)}"

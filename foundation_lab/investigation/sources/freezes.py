"""Whether a service of imported traces stood still, or only waited for a callee.

In both cases it begins no request for a while, and the calls that it had made seem to last until it
resumes. But a callee can stop a service only by holding all of its workers.
"""

from __future__ import annotations

import math
from collections.abc import Iterator
from typing import Final, NamedTuple

import numpy as np
import polars as pl

from foundation_lab.analytics.analyses.anomalies.gaps import (
    ArrivalGap,
    burst_after,
    find_gaps,
    waits_through,
)
from foundation_lab.analytics.stats.floats import Numbers
from foundation_lab.investigation.period import Period
from foundation_lab.investigation.traces import IS_ENTRY
from foundation_lab.units.formatting import duration_text

STOOD_STILL: Final = "it stood still"
"""The first words of the reason that is given for blaming a frozen service."""

_LEAST_SHARE: Final = 0.1
"""The share of a period that a gap must fill to explain it. At a load of 90 %, the queue needs nine
times the length of a freeze to drain."""

_GAP_FACTOR: Final = 3
"""A gap must be this many times as long as those around it. The search for incidents demands more,
but here the period is already known. With the search's factor, one of 60 generated freezes was
blamed on the database."""

_COINCIDENCE: Final = 0.05
"""A freeze may begin by chance while the workers wait for one callee. If that is less likely than
this, the callee is named first."""

_START, _END = pl.col("start"), pl.col("time")


class Freeze(NamedTuple):
    """The service to blame, the reason, and whether the spans rule out the other candidate."""

    service: str
    reason: str
    is_clear: bool = True


def find_freeze(calls: pl.DataFrame, period: Period, clients: set[str]) -> Freeze | None:
    """Return the outermost service that stood still in a period, given `annotate_calls`."""
    visits = calls.filter(IS_ENTRY, ~pl.col("service").is_in(clients), pl.col("kind") != "consumer")
    for own in visits.drop_nulls("start").sort("start", "row").partition_by("service"):
        for gap in _gaps_within(period, own["start"].to_numpy()):
            if _had_work(calls, own, gap) and (freeze := _judge_gap(calls, own, gap)):
                return freeze
    return None


def _gaps_within(period: Period, starts: Numbers) -> Iterator[ArrivalGap]:
    for gap in find_gaps(starts, starts, np.ones(len(starts)), _GAP_FACTOR):
        # A period of slow requests may begin only when the first of them ends.
        is_near = period.overlaps(Period(gap.start, gap.end + gap.length / 2))
        if is_near and gap.length >= _LEAST_SHARE * period.length:
            yield gap


def _had_work(calls: pl.DataFrame, visits: pl.DataFrame, gap: ArrivalGap) -> bool:
    """Return whether a service was asked for something in a gap, and was not merely idle."""
    is_open = waits_through(gap.start, gap.end, _START, _END)
    if not visits["caller"].has_nulls():
        was_not_accepted = pl.max_horizontal("outbound", "inbound") > gap.length / 2
        return len(calls.filter(is_open, was_not_accepted, callee=visits["service"][0])) > 0
    burst = burst_after(gap, lambda *bounds: int(visits["start"].is_between(*bounds).sum()))
    return burst is not None or len(visits.filter(is_open)) > 0


def _judge_gap(calls: pl.DataFrame, visits: pl.DataFrame, gap: ArrivalGap) -> Freeze | None:
    """Return who caused a gap in a service's `visits`; ``None`` if a callee's spans show it."""
    service, length = visits["service"][0], duration_text(gap.length)
    is_open = waits_through(gap.start, gap.end, _START, _END)
    made = calls.filter(pl.col("kind") != "consumer", IS_ENTRY, caller=service)
    waiting, held = visits.filter(is_open), made.filter(is_open)
    is_seen_by_callee = ~held["is_peer"]
    was_not_accepted = calls.filter(is_open, pl.col("outbound") > gap.length / 2, service=service)
    if is_seen_by_callee.any() or len(was_not_accepted):
        return None

    has_spare_workers = _share_of_time(visits, least_open=len(waiting) + 1) > 0
    if held.is_empty() or has_spare_workers:
        return Freeze(service, f"{STOOD_STILL} for {length}")
    callee = held["service"].mode().sort()[0]
    before = made.filter(gap.start > _END, service=callee)
    held = held.filter(service=callee)
    callee_reason = f"it held all workers of {service} for {length}"
    # A service that still began a request when a call was long overdue had not frozen.
    longest_usual = before["duration"].quantile(0.99) or math.inf
    if (gap.start - held["start"] > longest_usual).any():
        return Freeze(callee, callee_reason)
    if _share_of_time(before, least_open=len(held)) < _COINCIDENCE:
        return Freeze(
            callee, f"{callee_reason}, unless {service} itself stood still", is_clear=False
        )
    reason = f"{STOOD_STILL} for {length}, unless {callee} held all its workers"
    return Freeze(service, reason, is_clear=False)


def _share_of_time(calls: pl.DataFrame, least_open: int) -> float:
    """Return the share of the time in which at least `least_open` of the calls were in progress."""
    steps = pl.concat([calls.select("time", step=-1), calls.select(time="start", step=1)])
    lasted, is_busy = _END.shift(-1) - _END, pl.col("step").cum_sum() >= least_open
    share = (lasted.filter(is_busy).sum() / lasted.sum()).fill_nan(0)
    return float(steps.sort("time").select(share).item())

"""The endpoints that are called from outside, and the rates of these calls.

A model sends as many requests per second as the traces show. Three flaws of imported traces would
distort that load, and are removed first: streams that outlast all other traffic, a coarse clock,
and long gaps. A trace always moves as a whole, so the times within it stay as recorded.

These three steps take and return the rows of a `Table`.
"""

from __future__ import annotations

from itertools import chain, pairwise
from typing import TYPE_CHECKING, Any, Final

import numpy as np
import polars as pl

from foundation_lab.recording.traces.requests import NANO
from foundation_lab.recording.traces.trees import rows_of
from foundation_lab.scenario.sections.base.coarse_times import coarse_tick, random_nanoseconds

if TYPE_CHECKING:
    from foundation_lab.learning.limits.ceilings import Numbers
    from foundation_lab.recording.traces.requests import Request

_STREAM_RARITY: Final = 30
"""A stream has at most one request for this many of the busiest entry; more would be real load."""

_FEWEST_REQUESTS: Final = 30
"""Among fewer requests, a long gap may be chance."""

_MAX_GAPS: Final = 10
"""More gaps are a pattern of the traffic, and not a flaw of the export."""

_LOST_CALLERS: Final = 200
"""One in this many requests to an inner endpoint may lack its caller because a span was lost."""

_REQUESTS_PER_BIN: Final = 20
"""With this many requests per bin, a Poisson count is nearly normal, as `_find_changes` assumes."""

_MAX_BINS: Final = 500
"""Limits the length of a table of rates, and the number of cuts that chance could suggest."""

_INTERVALS: Final = 100
"""The number of counts that describe a changing load: a few lines in the scenario file."""

_LEAST_SQUARED_SCORE: Final = 12
"""The squared z-score from which a rate has changed. It is 3.5 standard deviations, not the usual
2, because the best of many cuts is tested."""


# -- Flaws of imported traces ----------------------------------------------------------------------


def drop_streams(requests: pl.DataFrame) -> tuple[pl.DataFrame, list[str]]:
    """Return the requests without the traces of streams, and the targets of those streams.

    A stream or long poll is a rare entry whose requests outlast all traffic of the busiest entry.
    It would stretch the model over a time without traffic.
    """
    start, end = pl.col("start"), pl.col("end")
    target = pl.format("{}.{}", "service", "endpoint")
    roots = requests.filter("is_root").select("trace", start, end, target=target)
    entries = roots.group_by("target", maintain_order=True).agg(
        count=pl.len().cast(pl.Int64),
        period=end.max() - start.first(),
        duration=(end - start).median(),
    )
    count = pl.col("count")
    busiest_period = pl.col("period").get(count.arg_max())
    is_rare = _STREAM_RARITY * count <= count.max()
    is_long = pl.col("duration") > busiest_period
    streams = entries.filter(is_rare & is_long)["target"].to_list()
    if not streams:
        return requests, []
    dropped = roots.filter(pl.col("target").is_in(streams))["trace"]
    is_dropped = pl.col("trace").is_in(dropped.implode())
    return requests.filter(~is_dropped), streams


def spread_within_ticks(requests: pl.DataFrame) -> tuple[pl.DataFrame, float | None]:
    """Return the requests at random times within the ticks of a coarse clock, and the tick.

    If the clock is fine enough, the requests are unchanged and the tick is ``None``.
    """
    starts, ends = _get_root_times(requests)
    # A log states either the start or the end. The other one has the digits of the duration.
    ticks = [coarse_tick(times * NANO) for times in (starts, ends)]
    tick = max(filter(None, ticks), default=None)
    if tick is None:
        return requests, None
    # A fraction of a second still shows the queue if a typical request lasts for several ticks.
    typical = np.median(ends - starts) * NANO
    if tick < 1 and tick <= typical:
        return requests, None

    offsets = random_nanoseconds(len(starts), tick)
    spread = shift_traces(requests, offsets)
    return spread.sort("start", maintain_order=True), tick


def close_gaps(requests: pl.DataFrame) -> tuple[pl.DataFrame, list[float]]:
    """Return the requests from time 0 on and without gaps, and the seconds of each gap.

    A gap is a time without requests that is longer than all others together, as between files of
    different days, or after one span with a wrong date.
    """
    starts, ends = _get_root_times(requests)
    previous_ends = np.append(starts[0], ends[:-1])
    busy_until = np.maximum.accumulate(previous_ends)
    idle = np.maximum(starts - busy_until, 0)  # before each request

    most_gaps = _MAX_GAPS if len(starts) >= _FEWEST_REQUESTS else 0
    descending = np.sort(idle)[::-1]
    longest = descending[:most_gaps]
    whole_time = ends.max() - starts[0]
    remaining = whole_time - longest.cumsum()
    gaps = longest[longest > remaining]
    shortest_gap = gaps.min(initial=idle.max() + 1)
    removed = np.where(idle >= shortest_gap, idle, 0)

    offsets = -starts[0] - removed.cumsum()
    seconds = removed[removed > 0] * NANO
    return shift_traces(requests, offsets), seconds.tolist()


def shift_traces(requests: pl.DataFrame, offsets: Numbers) -> pl.DataFrame:
    """Return the requests with nanoseconds added to all times; `offsets` has one for each root."""
    if not offsets.any():
        return requests
    traces = requests["trace"]
    root_traces = traces.filter(requests["is_root"])
    roots = rows_of(traces.to_numpy(), root_traces.to_numpy())
    times = pl.col("sent", "start", "end", "received")
    return requests.with_columns(times + offsets[roots])


# -- The load --------------------------------------------------------------------------------------


def find_entries(endpoints: dict[str, list[Request]]) -> dict[str, list[Request]]:
    """Return the requests from outside by target.

    Requests whose callers are missing only because the recording begins or ends are not among them.
    """
    roots = {name: _select_roots(own) for name, own in endpoints.items()}
    every_root = list(chain(*roots.values()))
    # Within the longest duration from either end, a caller may lie outside the recording.
    margin = max(each.end - each.start for each in every_root)
    last_end = max(each.end for each in every_root)
    latest = last_end - margin

    entries = {}
    for name, own in roots.items():
        total = len(endpoints[name])
        is_mostly_entered = 2 * len(own) >= total
        in_the_middle = sum(margin < each.start < latest for each in own)
        if is_mostly_entered or in_the_middle > total / _LOST_CALLERS:
            entries[name] = own
    if entries:
        return entries
    return {name: own for name, own in roots.items() if own}


def estimate_rates(starts: Numbers, horizon: float, sample_rate: float) -> dict[str, Any]:
    """Return arrivals at the rates of some starts, which continue after the horizon.

    A steady load is one rate. A changing load is the recorded count in each of 100 intervals. If
    the counts would be noisy or hide a short peak, it is a table of rates.
    """
    times = starts * NANO
    mean_rate = len(times) / horizon / sample_rate
    bins = int(np.clip(len(times) // _REQUESTS_PER_BIN, 1, _MAX_BINS))
    counts, edges = np.histogram(times, bins, (0, horizon))
    changes = _find_changes(counts)
    if not changes:
        return {"kind": "poisson", "rate": mean_rate}

    bounds = [0, *changes, bins]
    shortest_phase = np.diff(bounds).min()
    are_noisy = sample_rate < 1 or bins < _INTERVALS
    hide_a_peak = bins / shortest_phase > _INTERVALS
    if not are_noisy and not hide_a_peak:
        return _count_arrivals(times, horizon)

    table = []
    for first, end in pairwise(bounds):
        mean_count = counts[first:end].mean()
        rate = mean_count / edges[1] / sample_rate
        table.append([float(edges[first]), float(rate)])
    table.append([horizon, mean_rate])
    return {"kind": "piecewise", "table": table}


def _count_arrivals(times: Numbers, horizon: float) -> dict[str, Any]:
    counts, _ = np.histogram(times, _INTERVALS, (0, horizon))
    return {
        "kind": "counts",
        "interval": horizon / _INTERVALS,
        "repeats": True,
        "counts": counts.tolist(),
    }


def _find_changes(counts: Numbers) -> list[int]:
    """Return the bins at which a new rate begins, by binary segmentation of Poisson counts."""
    total = counts.sum()
    size = len(counts)
    if size == 1 or not total:
        return []

    # At a steady rate, the number of requests before each cut is binomial.
    share = np.arange(1, size) / size
    expected = total * share
    variance = expected * (1 - share)
    observed = counts.cumsum()[:-1]
    squared_scores = (observed - expected) ** 2 / variance
    if squared_scores.max() < _LEAST_SQUARED_SCORE:
        return []

    cut = int(squared_scores.argmax()) + 1
    earlier = _find_changes(counts[:cut])
    later = [cut + each for each in _find_changes(counts[cut:])]
    return [*earlier, cut, *later]


def _select_roots(requests: list[Request]) -> list[Request]:
    return [each for each in requests if each.is_root]


def _get_root_times(requests: pl.DataFrame) -> tuple[Numbers, Numbers]:
    starts, ends = requests.select("start", "end").filter(requests["is_root"])
    return starts.to_numpy(), ends.to_numpy()

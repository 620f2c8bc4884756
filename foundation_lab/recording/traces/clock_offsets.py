"""Moves calls whose times come from the clock of another host to the clock of their caller.

A call starts after its caller and, if it is awaited, ends before it. It also starts after the calls
that it follows. Each of these facts limits the difference between the offsets of two clocks. The
offsets are those nearest to 0 that keep all limits (a simple temporal network).
"""

from __future__ import annotations

from collections import Counter, defaultdict
from itertools import groupby, permutations
from typing import TYPE_CHECKING, Any, Final

import numpy as np
import polars as pl

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.recording.traces.trees import Numbers

_NEARLY_ALL: Final = 0.99
_MAX_CLOCKS: Final = 64
_MAX_CALLERS: Final = 300
_MAX_CALLS: Final = 12
"""The order of calls is judged by so many requests of a host, and by so many calls of each."""

_FEWEST_PAIRS: Final = 10


def clock_offsets(requests: pl.DataFrame, calls: Numbers) -> Numbers:
    """Return the time to add to `sent` and `received` of each request.

    It is 0 if a span of a client has timed the request.

    Args:
        requests: The requests; see `foundation_lab.recording.traces.spans.requests_among`.
        calls: The rows of the requests that have a caller, with those of one caller together.
    """
    offsets = np.zeros(len(requests), dtype=np.int64)
    if requests["is_timed_by_caller"].gather(calls).all():
        return offsets
    names = ["caller", "service", "instance", "endpoint", "sent", "received", "is_detached"]
    own = requests.select(*names, "is_timed_by_caller").with_row_index("row")[calls]
    callers = requests.select("service", "instance", "endpoint", "start", "end")[own["caller"]]
    is_on_same_host = (pl.col("service") == pl.col("caller_service")) & (
        pl.col("instance").eq_missing(pl.col("caller_instance"))
    )
    pairs = own.with_columns(callers.select(pl.all().name.prefix("caller_"))).with_columns(
        has_other_clock=~pl.col("is_timed_by_caller") & ~is_on_same_host
    )

    for _, of_host in pairs.group_by("caller_service", "caller_instance"):
        groups = of_host.filter("has_other_clock").partition_by("service", "instance")
        for group, offset in zip(groups, _offsets(of_host, groups), strict=True):
            offsets[group["row"]] = offset
    return offsets


def _offsets(calls: pl.DataFrame, groups: list[pl.DataFrame]) -> list[int]:
    """Return the offset of the clock of each group among the calls of one host."""
    ranges = [*map(_range, groups)]
    alone = [int(np.clip(0, *each)) for each in ranges]
    if not 0 < len(groups) < _MAX_CLOCKS:
        return alone
    # Offset b minus offset a is at least limits[a, b]. The clock of the callers has the number 0.
    limits = np.full((len(groups) + 1,) * 2, -np.inf)
    limits[0, 1:], limits[1:, 0] = np.array(ranges).T * [[1], [-1]]
    is_skewed = any(alone)
    for first, second, overlaps in _successions(calls, groups):
        limits[first, second] = max(limits[first, second], np.quantile(overlaps, _NEARLY_ALL))
        is_skewed |= bool(np.median(overlaps) > 0)
    for k in range(len(limits)):  # Floyd and Warshall
        limits = np.maximum(limits, limits[:, [k]] + limits[[k]])
    if not is_skewed or limits.diagonal().max() > 0:
        return alone
    offsets = np.zeros(len(limits))
    for k in range(1, len(limits)):
        least, most = (offsets[:k] + limits[:k, k]).max(), (offsets[:k] - limits[k, :k]).min()
        offsets[k] = np.clip(0, least, most)
    return [int(each) for each in offsets[1:]]


def _range(group: pl.DataFrame) -> tuple[float, float]:
    """Return the least and the largest offset with which calls lie inside their callers."""
    start, end, sent, received = group["caller_start", "caller_end", "sent", "received"]
    times = np.column_stack([start - sent, end - sent, end - received])
    least, most = np.quantile(times[:, 0], _NEARLY_ALL), np.quantile(times[:, 2], 1 - _NEARLY_ALL)
    # The end of a caller follows the end of a call that it waits for, and the start of one in the
    # background.
    _, after_start, after_end = times.std(axis=0)
    if group["is_detached"][0] or (most < 0 and after_end >= 0.999 * after_start):
        return least, np.inf
    return (least, most) if least <= most else (0, 0)


def _successions(
    calls: pl.DataFrame, groups: list[pl.DataFrame]
) -> Iterator[tuple[int, int, Numbers]]:
    """Yield the clocks of two calls of which the second waits for the first, and their overlaps.

    The start of such a call follows the end of the other much more closely than its start.
    """
    clocks = {(each["service"][0], each["instance"][0]): n for n, each in enumerate(groups, 1)}
    number = pl.col("caller").rle_id()
    place = pl.int_range(pl.len()).over("caller")
    stride = 1 + calls["caller"].n_unique() // _MAX_CALLERS
    judged = calls.filter(number % stride == 0).filter(place < _MAX_CALLS)

    pairs: dict[Any, list[tuple[int, int]]] = defaultdict(list)
    for _, own in groupby(judged.iter_rows(named=True), key=lambda call: call["caller"]):
        labelled, seen = [], Counter[tuple[str, str]]()
        for call in own:
            target = call["service"], call["endpoint"]
            seen[target] += 1
            clock = clocks[call["service"], call["instance"]] if call["has_other_clock"] else 0
            labelled.append((clock, (target, seen[target]), call))
        for (a, one, first), (b, other, second) in permutations(labelled, 2):
            if a != b:
                times = first["received"] - second["sent"], first["sent"] - second["sent"]
                pairs[a, b, first["caller_endpoint"], one, other].append(times)
    for (a, b, *_), found in pairs.items():
        if len(found) >= _FEWEST_PAIRS:
            both = np.array(found)
            after_end, after_start = np.abs(both - np.median(both, axis=0)).mean(axis=0)
            if 2 * after_end < after_start:
                yield a, b, both[:, 0]

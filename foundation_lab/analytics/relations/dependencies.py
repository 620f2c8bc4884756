"""The series that are part of a stream's latency, so that a strong correlation is no accident.

One incident moves many series at once, and a test cannot tell that from a coincidence. A recording
can: it shows which services the requests of each client waited for.
"""

from __future__ import annotations

from functools import cache
from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.analytics.outcomes import is_large_correlation
from foundation_lab.analytics.relations.pairs import IS_SIGNIFICANT
from foundation_lab.recording.recording import Recording

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.analytics.relations.evidence import Evidence

_PARTS_OF_LATENCY: Final = ("self_time", "queue_length")


def direct_pairs(
    data: object, evidence: Evidence, stream_of: Callable[[str], str] = str
) -> set[tuple[str, str]]:
    """Return the strong but insignificant pairs of a stream with a service that it waited for."""
    if not isinstance(data, Recording):
        return set()
    awaited = cache(lambda: _awaited(data))  # slow, and rarely needed
    doubtful = evidence.pairs.filter(~IS_SIGNIFICANT, pl.col("correlation") > 0)
    direct = set()
    for first, second, r in doubtful.select("first", "second", "correlation").iter_rows():
        related, stream = evidence.series[first], stream_of(evidence.series[second].subject)
        is_candidate = is_large_correlation(r) and related.metric in _PARTS_OF_LATENCY
        if is_candidate and (stream == related.subject or (stream, related.subject) in awaited()):
            direct.add((first, second))
    return direct


def _awaited(recording: Recording) -> set[tuple[str, ...]]:
    """Return each client with each service that it called before its request ended."""
    ends = recording._requests.select("correlation_id", end="time").unique(
        "correlation_id", keep="first"
    )
    calls = recording.calls.select("client", "service", "correlation_id", "start")
    within = calls.join(ends, "correlation_id").filter(
        (pl.col("end") - pl.col("start")).round(9) > 0
    )
    return set(within.select("client", "service").unique().iter_rows())

"""What the search takes from `anomalies`, which compares a period with the whole rest of the time.

The table of windows compares each rise with the time just before it, discounts what a series does
often, and ignores a service that is too fast to matter. So it would drop a slowdown that recurs or
that requests hardly notice, and announce a queue that grew by chance.
"""

from __future__ import annotations

import math
from collections.abc import Iterator

import polars as pl

from foundation_lab.analytics.analyses.anomalies.unusual_periods import periods_of_calls
from foundation_lab.investigation.search import signals
from foundation_lab.investigation.search.episodes import Episode
from foundation_lab.recording.calls.table import incoming_among


def find_anomalies(requests: pl.DataFrame, calls: pl.DataFrame) -> list[Episode]:
    """Return the unusual periods of the requests, and then those of the other calls by service.

    The largest rise within the system comes first, since its callers show it in a weaker form.
    """
    inner = incoming_among(calls).join(requests, on="sequence", how="anti", maintain_order="left")
    found = periods_of_calls(inner.drop_nulls("service"), ["service"])
    affected = inner.filter(pl.col("service").is_in(found["service"].implode()))
    within: list[Episode] = []
    for own in affected.partition_by("service", maintain_order=True):
        service = own["service"][0]
        within += _as_episodes(found.filter(service=service), own, service)
    of_requests = _as_episodes(periods_of_calls(requests), requests, None)
    return [*of_requests, *sorted(within, key=lambda each: -each.rise)]


def _as_episodes(
    periods: pl.DataFrame, calls: pl.DataFrame, service: str | None
) -> Iterator[Episode]:
    for row in periods.iter_rows(named=True):
        if "failing" in row["finding"]:
            signal = signals.FAILURES if service is None else signals.OWN_FAILURES
            level, usual, rise = row["error_ratio"], row["usual_error_ratio"], signal.floor
        else:
            signal = signals.LATENCY if service is None else signals.OWN_TIME
            factor = row["duration"] / row["baseline"] if row["baseline"] else 1.0
            level = rise = math.log(max(factor, signals.LATENCY.factor))
            usual = 0.0
        figures = row["time"], row["end"], row["count"], level, usual, rise, row["score"]
        is_at_start = row["time"] <= calls["start"].min()
        yield Episode(signal, service, "", *figures, is_at_start=is_at_start)

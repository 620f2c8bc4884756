"""The results of Tempo's search, which have one row for each trace.

They are the JSON of a protobuf message, which omits every number that is 0.

Source: ``TraceSearchMetadata`` in Tempo's ``tempo.proto``.
"""

from __future__ import annotations

from typing import Final

import polars as pl

from foundation_lab.recording.manifest.schema import NO_STATUSES
from foundation_lab.tables.objects import read_mapping

DURATION: Final = "durationMs"
ROOT: Final = "rootServiceName"
STATISTICS: Final = "serviceStats"
"""The key of an object with the `spanCount` and `errorCount` of each service in a trace."""

UNDECIDED: Final = (
    f"{NO_STATUSES} of root spans, so failures are unknown where a root service has both failed "
    "and successful spans, or no statistics (import whole traces to count them)"
)


def successes(roots: pl.Series, statistics: pl.Series) -> pl.Series:
    """Return whether each trace succeeded, as ``true`` or ``false``; null if that is unknown.

    A search does not say which spans failed. The root span did if all spans of its service did, and
    it succeeded if none did. Otherwise the error may be that of an attempt that was retried. If the
    root span has not arrived, every service counts.
    """
    return pl.Series(map(_success, roots, statistics), dtype=pl.String)


def _success(root: str | None, statistics: str | None) -> str | None:
    services = read_mapping(statistics)
    deciding = [services[root]] if root in services else services.values()
    counts = [read_mapping(each) for each in deciding]
    if counts and not any(each.get("errorCount") for each in counts):
        return "true"
    if counts and all(each.get("errorCount") == each.get("spanCount") for each in counts):
        return "false"
    return None

"""`lab.compare`, which compares two runs."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

from foundation_lab._interface.suggestions import explains_keywords
from foundation_lab._upward import verbs
from foundation_lab.analytics.changes.comparison import MEASURES, what_changed
from foundation_lab.analytics.changes.result import Changes
from foundation_lab.recording import dataframes
from foundation_lab.recording.inputs import opened_result
from foundation_lab.reporting.documents.deferred_overview import DeferredOverview


@explains_keywords
def compare(
    before: Any,
    after: Any = None,
    *,
    by: str | Sequence[str] | None = None,
    measures: str | Sequence[str] = MEASURES,
    confidence: float = 0.95,
) -> Changes:
    """Compare two runs or sweeps, and find the changes in latency, error rate and throughput.

    Like the ``compare`` command, this calls `analytics.what_changed`, which documents the tests and
    thresholds.

    Args:
        before: The baseline: a recording, sweep results, a dataframe of requests, or the path of a
            saved run or a log. Also accepts a dict of two runs, with the baseline first. A
            dataframe with neither `duration` nor `outcome` is imported as by `read`.
        after: The data to compare with it. Omit it for a dict, or to compare each setting of a
            sweep with the first.
        by: Columns that narrow down a change, such as ``route``. Defaults to all label columns.
            A label that only failures lack gets the slice ``(none)`` only if you name it.
        measures: Any of ``latency``, ``tail``, ``errors`` and ``traffic``. Defaults to all four.
        confidence: Minimum probability of reporting nothing when nothing changed.

    Returns:
        A `Changes` object. Its `frame` has the displayed values, and `regressions` lists what got
        worse.

    Raises:
        ValueError: If a dict does not have two entries, a side has no work, or a name is unknown.
        TypeError: If a side has an unsupported type, or only one side is a sweep.

    Examples:
        >>> from foundation_lab import lab
        >>> run = lab.run("first_run", until=10)
        >>> smaller = lab.replay(run, overrides={"services.db.concurrency": 1})
        >>> lab.compare(run, smaller).frame.columns
        ['stream', 'metric', 'before', 'after', 'significant']
    """
    names = ["before", "after"]
    if isinstance(before, Mapping) and after is None:
        try:
            keys, (before, after) = list(map(str, before)), before.values()
        except ValueError:
            raise ValueError(
                f"Expected a dict of two runs, got {len(before)}. To see any number side by side, "
                "use lab.percentiles(runs) or lab.plot(runs)."
            ) from None
        names = keys if keys[0] != keys[1] else names
    before, after = (opened_result(_as_requests(side)) for side in (before, after))
    found = what_changed(before, after, by=by, measures=measures, confidence=confidence)
    runs = dict(zip(names, (before, after), strict=True))
    return replace(found, _of_both_runs=DeferredOverview(runs))


def _as_requests(side: Any) -> Any:
    """Import a dataframe that has a log's own column names, just as its file would be."""
    if not dataframes.is_frame(side) or dataframes.series_name(side) is not None:
        return side
    names = dataframes.to_polars(side.head(0)).columns
    return verbs.read(side) if {"duration", "outcome"}.isdisjoint(names) else side

"""Finds failed calls that no stream counts, because they were handled or ran in the background.

A journey ignores the failure of a background call. If such calls fail quickly, it even gets faster.
A comparison that would otherwise report no harm, or a gain, therefore mentions them.
"""

from __future__ import annotations

import math
from collections import Counter
from typing import TYPE_CHECKING

import polars as pl

from foundation_lab.analytics.fault_effects.reactions import is_clearly_more
from foundation_lab.recording.cache.remembered import once_per_run
from foundation_lab.recording.calls.table import compact_calls

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events


def failed_calls(run: Events, start: float = -math.inf, end: float = math.inf) -> Counter[str]:
    """Return the number of calls to each service that failed in a period."""
    return Counter(_every_failed_call(run).filter(pl.col("time").is_between(start, end))["service"])


@once_per_run
def _every_failed_call(run: Events) -> pl.DataFrame:
    has_failed = ~pl.col("outcome").cast(pl.String).is_in(["ok", "cancelled"])
    return compact_calls(run, keep=False).filter(has_failed)["time", "service"]


def clearly_more(failed: Counter[str], usual: Counter[str]) -> dict[str, int]:
    """Return the failures of each service that has clearly more than usual, the most first."""
    return {
        service: count
        for service, count in failed.most_common()
        if is_clearly_more(count, usual[service])
    }

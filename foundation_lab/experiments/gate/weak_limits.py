"""Finds limits that let a gate pass however bad the runs are: a wrong unit or a wrong direction."""

from __future__ import annotations

from typing import TYPE_CHECKING

from foundation_lab.analytics.objectives.indicators.doubts import on_limit_in_seconds
from foundation_lab.recording.objectives import names
from foundation_lab.recording.objectives.declaring import limit_value
from foundation_lab.recording.objectives.directions import on_reversed_limits
from foundation_lab.telemetry.events.simpy import is_simpy_model

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.analytics.run_metrics.outcome import Outcome
    from foundation_lab.recording.objectives.declaring import Limits


def on_weak_limits(at_most: Limits, at_least: Limits, runs: Sequence[Outcome]) -> Iterator[str]:
    """Yield a caution on each such limit, as the user wrote it. Custom metrics are not judged."""
    custom = {name for run in runs for name in run.measured}
    reversed_limits = on_reversed_limits(at_most, at_least)
    for metric in {**at_most, **at_least}:
        whose, key = names.split(metric)
        if custom & {metric, whose}:
            continue
        if metric in reversed_limits:
            yield reversed_limits[metric]
        elif names.quantile_of(key) is not None:
            limit = limit_value(at_most.get(metric), "number")  # None if it has a unit
            if limit is not None and all(_is_shorter(run, limit) for run in runs):
                yield on_limit_in_seconds(limit)


def _is_shorter(run: Outcome, seconds: float) -> bool:
    if run.total is None or not run.total.finished or is_simpy_model(run.events):
        return False  # the length is unknown, or has no unit
    return round(run.total.seconds, 6) < seconds

"""Finds limits that let a gate pass however bad the runs are: a wrong unit or a wrong direction."""

from __future__ import annotations

from typing import TYPE_CHECKING

from foundation_lab.presentation.prose import code
from foundation_lab.recording.objectives import names
from foundation_lab.summary.indicators.doubts import on_limit_in_seconds
from foundation_lab.telemetry.events.simpy import is_simpy_model

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.experiments.outcome import Outcome
    from foundation_lab.recording.objectives.declaring import Limits


def on_weak_limits(at_most: Limits, at_least: Limits, runs: Sequence[Outcome]) -> Iterator[str]:
    """Yield a caution on each such limit, as the user wrote it. Custom metrics are not judged."""
    custom = {name for run in runs for name in run.measured}
    for metric in {**at_most, **at_least}:
        whose, key = names.split(metric)
        if custom & {metric, whose} or not any(run.digest for run in runs):
            continue
        is_latency = names.quantile_of(key) is not None
        if key == "success" and metric not in at_least:
            yield f"{code(metric)} has no lower limit, so any drop passes; did you mean at_least?"
        elif (is_latency or key == "error_rate") and metric not in at_most:
            yield f"{code(metric)} has no upper limit, so any rise passes; did you mean at_most?"
        elif isinstance(limit := at_most.get(metric), int | float):  # it has no unit
            if key == "error_rate" and limit == 1:
                yield f'a limit of 1 on {code(metric)} means 100 %; write `"1%"` for 1 %'
            elif is_latency and all(_is_shorter(run, limit) for run in runs):
                yield on_limit_in_seconds(limit)


def _is_shorter(run: Outcome, seconds: float) -> bool:
    if run.total is None or not run.total.throughput or is_simpy_model(run.events):
        return False  # the length is unknown, or has no unit
    return round(run.total.finished / run.total.throughput, 6) < seconds

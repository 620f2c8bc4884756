"""Decides whether the best value of a metric is its lowest or its highest."""

from __future__ import annotations

from typing import Final

from foundation_lab.analytics.run_metrics.metrics import MET, RunMetric
from foundation_lab.experiments.sweep.display.verdicts import Direction
from foundation_lab.recording.objectives import names

_MAXIMISED: Final = ("throughput", MET)


def direction_of(metric: RunMetric, declared: Direction | None) -> Direction:
    """Return the declared direction, or else that of a built-in metric.

    Raises:
        ValueError: If the direction is invalid, or is needed and missing.
    """
    if declared not in (None, "min", "max"):
        raise ValueError(f"Unknown direction {declared!r}. Use 'min' or 'max'.")
    direction = declared or _built_in_direction(metric)
    if direction is None:
        raise ValueError(
            f"Cannot tell whether lower or higher values of {metric.name!r} are better. "
            f"Use results.best({metric.name!r}, direction='min') or direction='max'."
        )
    return direction


def is_duration(metric: RunMetric) -> bool:
    """Return whether a metric is a built-in latency or wait, in seconds or in model time."""
    _, key = names.split(metric.name)
    return names.unit_of(key) == "time" and _is_built_in(metric)


def is_cost(metric: RunMetric) -> bool:
    """Return whether a metric is the capacity that a resource had over time."""
    return names.split(metric.name)[1] == names.SLOT_SECONDS and _is_built_in(metric)


def _built_in_direction(metric: RunMetric) -> Direction | None:
    _, key = names.split(metric.name)
    is_maximised = key in _MAXIMISED or names.higher_is_better(key)
    if is_maximised is None or not _is_built_in(metric):
        return None
    return "max" if is_maximised else "min"


def _is_built_in(metric: RunMetric) -> bool:
    return not metric.is_measured and metric.kind != "events"

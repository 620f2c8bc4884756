"""The resources of a recorded SimPy model as metrics, such as ``nurse.mean_wait``."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from foundation_lab.analytics.queues.resource_usage import resource_usage

if TYPE_CHECKING:
    from foundation_lab.recording.recording import Recording

USUAL: Final = ("utilisation", "mean_wait", "p95_wait", "still_waiting")
"""The figures of a resource that are shown by default."""

FURTHER: Final = (
    "requests", "mean_level", "mean_queue", "max_queue", "max_wait", "mean_put_wait", "mean_hold",
    "withdrawn", "preempted",
)  # fmt: skip

MOST_RESOURCES: Final = 200
"""The resources of a run that get metrics; a model may create a store for each customer."""

_NOT_OF_SLOTS: Final = ("mean_put_wait",)
_ONLY_OF_SLOTS: Final = ("utilisation", "mean_hold", "preempted")


def resource_figures(recording: Recording) -> dict[str, Any]:
    """Return the figures of `resource_usage` that apply to each resource, by metric.

    Raises:
        ValueError: The run ended within its warm-up.
    """
    warm_up, end = recording.facts.warm_up, recording.facts.until
    if warm_up is not None and warm_up >= end:
        raise ValueError(f"the run ended at {end:g}, within its warm-up of {warm_up:g}")
    figures = {}
    for row in resource_usage(recording).head(MOST_RESOURCES).to_dicts():
        missing = _NOT_OF_SLOTS if row["kind"] == "resource" else _ONLY_OF_SLOTS
        for name in (*USUAL, *FURTHER):
            if name not in missing:
                figures[f"{row['resource']}.{name}"] = row[name]
    return figures


def is_further(name: str, names: set[str]) -> bool:
    """Return whether a metric is a figure of a resource that is shown only on request."""
    resource, _, figure = name.rpartition(".")
    return figure in FURTHER and f"{resource}.still_waiting" in names

"""The use of resources as metrics, such as ``db.utilisation`` or ``nurse.mean_wait``."""

from __future__ import annotations

from typing import Any, Final

from foundation_lab.analytics.utilisation.history import OF_SIMPY
from foundation_lab.analytics.utilisation.reading import Usage, is_too_large
from foundation_lab.analytics.utilisation.statistics import rows_of_replica_sets
from foundation_lab.analytics.utilisation.totals import rows_of_totals
from foundation_lab.recording.aggregates.aggregates import Aggregates
from foundation_lab.recording.recording import Recording
from foundation_lab.telemetry.events.simpy import ResourceChanged
from foundation_lab.telemetry.store_facts import POOL

USUAL: Final = ("utilisation", "mean_wait", "p95_wait", "still_waiting")
"""The figures of a resource that are shown by default."""

FURTHER: Final = (
    "requests", "mean_level", "mean_queue", "max_queue", "max_wait", "mean_put_wait", "mean_hold",
    "withdrawn", "preempted", "granted_share", "slot_seconds",
)  # fmt: skip

_USUAL_OF_ITEMS: Final = ("mean_item_wait", "p95_item_wait", "items_left")
"""The figures of a store's items that are shown by default."""

_FURTHER_OF_ITEMS: Final = ("items", "taken_share")


OF_SERVICES: Final = (
    *USUAL,
    "mean_level",
    "mean_queue",
    "max_queue",
    "max_wait",
    "requests",
    "granted_share",
    "slot_seconds",
)
"""The figures of a service with slots. They are shown only on request."""

MOST_RESOURCES: Final = 200
"""The resources of a run that get metrics; a model may create a store for each customer."""

_NOT_OF_SLOTS: Final[tuple[str, ...]] = ("mean_put_wait",)
_ONLY_OF_SLOTS: Final = ("utilisation", "mean_hold", "preempted", "slot_seconds")


Rows = list[dict[str, Any]]


def usage_of(run: Recording | Aggregates) -> Rows:
    """Return the figures of `resource_usage` for each resource, as far as the run has them.

    Raises:
        ValueError: The run ended within its warm-up.
    """
    if isinstance(run, Aggregates) or is_too_large(run):
        return rows_of_totals(run) if run.facts.resources else []
    has_model = ResourceChanged.event_name in run.counts
    warm_up, end = run.facts.warm_up, run.facts.until
    if has_model and warm_up is not None and warm_up >= end:
        raise ValueError(f"the run ended at {end:g}, within its warm-up of {warm_up:g}")
    return Usage.of(run).rows if has_model or run.facts.resources else []


def service_figures(usage: Rows) -> dict[str, float | int | None]:
    """Return the figures of services with slots by metric; they are shown only on request."""
    rows = [row for row in usage if row["kind"] not in OF_SIMPY][:MOST_RESOURCES]
    rows += rows_of_replica_sets(usage)
    return {
        f"{row['resource']}.{name}": row[name]
        for row in rows
        for name in OF_SERVICES
        if name in row
    }


def may_be_of_a_service(metric: str, services: set[str]) -> bool:
    """Return whether a name seems to be meant as one of `service_figures`."""
    resource, _, figure = metric.rpartition(".")
    return resource in services or figure in OF_SERVICES


def resource_figures(usage: Rows) -> dict[str, Any]:
    """Return the figures that apply to each resource of a SimPy model, by metric."""
    figures = {}
    for row in [row for row in usage if row["kind"] in OF_SIMPY][:MOST_RESOURCES]:
        missing = _NOT_OF_SLOTS if row["kind"] == "resource" else _ONLY_OF_SLOTS
        missing = ("preempted",) if row["role"] == POOL else missing
        of_items = (*_USUAL_OF_ITEMS, *_FURTHER_OF_ITEMS) if row["items"] is not None else ()
        for name in (*USUAL, *FURTHER, *of_items):
            if name not in missing:
                figures[f"{row['resource']}.{name}"] = row[name]
    return figures


def is_further(name: str, names: set[str]) -> bool:
    """Return whether a metric is a figure of a resource that is shown only on request."""
    resource, _, figure = name.rpartition(".")
    return figure in {*FURTHER, *_FURTHER_OF_ITEMS} and f"{resource}.still_waiting" in names

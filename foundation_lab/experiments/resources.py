"""The use of resources as metrics, such as ``db.utilisation`` or ``nurse.mean_wait``."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, Final

from foundation_lab.analytics.usage.history import OF_SIMPY
from foundation_lab.analytics.usage.reading import Usage, is_too_large
from foundation_lab.analytics.usage.totals import rows_of_totals
from foundation_lab.formatting import share_text
from foundation_lab.recording.aggregates.aggregates import Aggregates
from foundation_lab.recording.recording import Recording
from foundation_lab.telemetry.events.simpy import ResourceChanged

USUAL: Final = ("utilisation", "mean_wait", "p95_wait", "still_waiting")
"""The figures of a resource that are shown by default."""

FURTHER: Final = (
    "requests", "mean_level", "mean_queue", "max_queue", "max_wait", "mean_put_wait", "mean_hold",
    "withdrawn", "preempted", "granted_share",
)  # fmt: skip

OF_SERVICES: Final = (
    *USUAL,
    "mean_level",
    "mean_queue",
    "max_queue",
    "max_wait",
    "requests",
    "granted_share",
)
"""The figures of a service with slots. They are shown only on request."""

MOST_RESOURCES: Final = 200
"""The resources of a run that get metrics; a model may create a store for each customer."""

LEAST_GRANTED: Final = 0.5
"""The granted share below which waits and queues meet no limit: they describe a minority."""

MOST_GRANTED: Final = 0.9
"""The granted share below which they get a caution, as latencies do below this success rate."""

_FEW: Final = 10
"""Fewer requests without a grant than this are normal: the last arrivals, or idle workers."""

_BIASED_BY_LOSSES: Final = ("mean_wait", "p95_wait", "max_wait", "mean_queue", "max_queue")
"""The figures that improve if requests give up or are never served."""

_SHARE: Final = ".granted_share"

_MOST_LISTED: Final = 5
"""The settings that a caution lists, so that it stays one readable sentence."""

_NOT_OF_SLOTS: Final = ("mean_put_wait",)
_ONLY_OF_SLOTS: Final = ("utilisation", "mean_hold", "preempted")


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
    """Return the figures of services with slots, by metric."""
    rows = [row for row in usage if row["kind"] not in OF_SIMPY][:MOST_RESOURCES]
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
        for name in (*USUAL, *FURTHER):
            if name not in missing:
                figures[f"{row['resource']}.{name}"] = row[name]
    return figures


def too_few_granted(metric: str, figures: Mapping[str, Any]) -> bool:
    """Return whether a metric is a wait or a queue at a resource that granted too few requests."""
    resource, _, figure = metric.rpartition(".")
    return figure in _BIASED_BY_LOSSES and _granted_share(resource, [figures]) < LEAST_GRANTED


def overload_cautions(settings: Mapping[str, Sequence[Mapping[str, Any]]]) -> list[str]:
    """Return a sentence on each resource that left many requests without a grant.

    Args:
        settings: The figures of the runs of each setting, by its label.
    """
    names = (name for runs in settings.values() for figures in runs for name in figures)
    resources = [name.rpartition(".")[0] for name in dict.fromkeys(names) if name.endswith(_SHARE)]
    cautions = []
    for resource in resources:
        shares = {label: _granted_share(resource, runs) for label, runs in settings.items()}
        low = [
            share_text(share) + (f" ({label})" if len(shares) > 1 or "=" in label else "")
            for label, share in shares.items()
            if share < MOST_GRANTED
        ]
        if low:
            listed = ", ".join(low[:_MOST_LISTED]) + (", ..." if low[_MOST_LISTED:] else "")
            cautions.append(
                f"Of the requests for {resource}, only {listed} were granted; the others gave up "
                "or still wait, and are missing from its waiting times. Set a limit on "
                f"{resource}{_SHARE}, too."
            )
    return cautions


def _granted_share(resource: str, runs: Sequence[Mapping[str, Any]]) -> float:
    """Return the granted share of some runs together; 1 if few requests of a run had no grant."""
    pairs = [(run.get(f"{resource}.requests"), run.get(f"{resource}{_SHARE}")) for run in runs]
    known = [(count, share) for count, share in pairs if count and share is not None]
    requests = sum(count for count, _ in known)
    others = sum(round(count * (1 - share)) for count, share in known)
    return 1 - others / requests if known and others >= _FEW * len(known) else 1.0


def is_further(name: str, names: set[str]) -> bool:
    """Return whether a metric is a figure of a resource that is shown only on request."""
    resource, _, figure = name.rpartition(".")
    return figure in FURTHER and f"{resource}.still_waiting" in names

"""Phrases that several headlines share."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

from foundation_lab.prose import code
from foundation_lab.recording.work.kinds import OBSERVED
from foundation_lab.stream_metrics.metrics import LATENCIES, METRICS
from foundation_lab.units.formatting import first_few

if TYPE_CHECKING:
    from collections.abc import Iterable

    from foundation_lab.analytics.toolkit.subjects import Label
    from foundation_lab.units.values import Formatter

LATENCY_EXCLUDES_FAILURES: Final = "latency excludes failures"


def column_label(column: str) -> str:
    """Return the display name of a result column.

    >>> column_label("error_rate"), column_label("p99_9_low")
    ('error rate', 'p99.9 low')
    """
    return re.sub(r"(?<=\d)_(?=\d)", ".", column).replace("_", " ")


def metric_label(metric: str) -> str:
    """Return a metric's name in a table, which is as short as its identifier.

    >>> metric_label("p99"), metric_label("queue_length"), metric_label("self_time")
    ('p99', 'queue length', 'own latency')
    """
    return "own latency" if metric == "self_time" else column_label(metric)


def metric_name(metric: str, quantity: str = "latency") -> str:
    """Return a metric's display name. `quantity` is what the percentiles measure.

    >>> metric_name("p99"), metric_name("error_rate"), metric_name("in_flight")
    ('p99 latency', 'error rate', 'work in flight')
    """
    if metric in LATENCIES:
        return f"{METRICS[metric].label} {quantity}".rstrip()
    return "work in flight" if metric == "in_flight" else metric_label(metric)


def on_durations(labels: Iterable[Label]) -> list[str]:
    """Return the clauses of the method that say what the durations of some streams are."""
    every = list(labels)
    notes = [LATENCY_EXCLUDES_FAILURES] if any(label.has_outcomes for label in every) else []
    names = {
        quantity: dict.fromkeys(code(label.name) for label in every if label.quantity == quantity)
        for quantity in OBSERVED.values()
    }
    shown = [f"{quantity} ({first_few(own, 3)})" for quantity, own in names.items() if own]
    return [*notes, f"durations: {', '.join(shown)}"] if shown else notes


def moved(before: float, after: float, unit: str, write: Formatter) -> str:
    """Return a change such as ``rose from 95 ms to 12.6 s``."""
    verb = "fell" if after < before else "rose"
    return f"{verb} from {write.value(before, unit)} to {write.value(after, unit)}"


def with_variant(variant: str, clause: str) -> str:
    """Prefix a clause with its `Variant.phrase`, if there is one."""
    return f"{variant}, {clause}" if variant else clause

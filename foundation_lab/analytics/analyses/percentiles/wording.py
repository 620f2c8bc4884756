"""The headline for `lab.percentiles`."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING

from foundation_lab.analytics.explore.wording.phrases import column_label, with_variant
from foundation_lab.analytics.metrics.definitions import LATENCY
from foundation_lab.presentation.prose import code

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from foundation_lab.analytics.explore.study import Row
    from foundation_lab.analytics.explore.subjects import Label
    from foundation_lab.presentation.values import Formatter


def headline(rows: Sequence[Row], tail: str, typical: str) -> str:
    """Summarise the first row, or the worst group of a column, with two of its percentiles."""
    peers = [row for row in rows if row.label.name in row.variant.scope.peers]
    peers = [row for row in peers if row.values["count"]]
    has_groups = len(peers) > 1
    rows = [max(peers, key=lambda row: row.values[tail])] if has_groups else peers or rows
    if not rows or not rows[0].values["count"]:
        return "no work finished in this interval"
    variant, label, values, unit = rows[0]
    name = code(label.name)
    numbers = listed({key: values[key] for key in (tail, typical)}, unit, variant.scope.write)
    if values["error_rate"] == 1:
        clause = f"no {name} {_noun(label)} succeeded"
    elif math.isnan(values[tail]):
        clause = f"{name} has no {label.quantity} values"
    elif has_groups:
        clause = f"{name} is the highest: {numbers}"
    elif len(rows) > 1 and label.quantity and not variant.scope.leads(label):
        quantity = "tail latency" if label.quantity == LATENCY else code(label.quantity)
        clause = f"{name} has the highest {quantity}: {numbers}"
    else:
        clause = f"{name} {label.quantity}".rstrip() + f": {numbers}"
    return with_variant(variant.phrase, clause)


def listed(percentiles: Mapping[str, float | None], unit: str, write: Formatter) -> str:
    """Return percentiles such as ``p99 8.75 s, p50 511 ms``."""
    return ", ".join(
        f"{column_label(name)} {write.value(value, unit)}" for name, value in percentiles.items()
    )


def _noun(label: Label) -> str:
    return label.noun.removeprefix(f"{label.name} ")  # a custom event's noun includes its name

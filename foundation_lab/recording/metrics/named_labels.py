"""Finds the labels that a PromQL expression expects its metrics to have."""

from __future__ import annotations

from typing import TYPE_CHECKING

from foundation_lab.telemetry.promql.expression import Aggregation, Call, Operation, Text, walk
from foundation_lab.telemetry.promql.selector import Selector

if TYPE_CHECKING:
    from foundation_lab.telemetry.promql.expression import Expression


def named_labels(expression: Expression) -> dict[str, set[str]]:
    """Return the labels by which each metric is filtered, grouped or matched.

    For ``sum by (status) (paid_total{region="eu"})``, `paid_total` needs `status` and `region`.
    """
    found: dict[str, set[str]] = {}
    for part in walk(expression):
        inner = list(walk(part))
        labels = _read_by(part) - set(map(_created_by, inner))
        for each in inner:
            if isinstance(each, Selector) and each.name:
                found.setdefault(each.name, set()).update(labels)
    return found


def _read_by(part: Expression) -> set[str]:
    match part:
        case Selector():
            return {matcher.name for matcher in part.matchers}
        case Aggregation(without=False) | Operation(on=True):
            return set(part.labels or ())
        case Call(function="label_replace", arguments=(_, _, _, Text(value=source), _)):
            return {source}
    return set()


def _created_by(part: Expression) -> str | None:
    match part:
        case Call(function="label_replace" | "label_join", arguments=(_, Text(value=label), *_)):
            return label
        case Aggregation(operator="count_values", parameter=Text(value=label)):
            return label
    return None

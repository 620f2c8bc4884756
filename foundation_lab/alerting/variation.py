"""Copies of alert rules with other thresholds and durations, for comparing settings."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from itertools import product
from math import isfinite, nan
from typing import Any, Final

from foundation_lab.alerting.on_events.rules import ThresholdRule
from foundation_lab.alerting.on_series.rules import RecordingRule, RuleGroup, alert_rules
from foundation_lab.errors import UnknownName
from foundation_lab.telemetry.promql.expression import (
    Expression,
    Negation,
    Number,
    Operation,
    walk,
)

_ARGUMENTS: Final = {"for": "for_", "keep_firing_for": "keep_firing_for", "threshold": "threshold"}


def vary(
    rules: Sequence[Any], settings: Mapping[str, Sequence[str | float]]
) -> dict[str, list[Any]]:
    """Return a copy of rules for each combination of settings, by a name that lists them.

    The threshold of an expression is the constant in its first ``<``, ``<=``, ``>`` or ``>=``
    comparison. If conditions joined by ``and`` or ``or`` use the same constant, it is replaced
    there too.

    Args:
        rules: Rules and groups, as for `backtest`.
        settings: The values to try for ``for``, ``keep_firing_for`` and ``threshold``. A key such
            as ``HighLatency.threshold`` changes only that rule.

    Raises:
        UnknownName: A setting or a rule does not exist.
        ValueError: A value is invalid, or none of the rules has a threshold.

    Examples:
        >>> from foundation_lab.alerting import AlertRule
        >>> tried = vary([AlertRule("Full", "depth > 100")], {"for": ["1m"], "threshold": [50, 80]})
        >>> {name: str(rules[0].expr) for name, rules in tried.items()}
        {'for=1m threshold=50': 'depth > 50', 'for=1m threshold=80': 'depth > 80'}
    """
    for key in settings:
        _check(key, alert_rules(rules))
    found = {}
    for values in product(*settings.values()):
        pairs, changed = list(zip(settings, values, strict=True)), list(rules)
        for key, value in pairs:
            changed = [_changed(rule, key, value) for rule in changed]
        found[" ".join(f"{key}={value}" for key, value in pairs)] = changed
    return found


def has_threshold(rule: Any) -> bool:
    """Return whether `vary` finds a threshold in an alert rule."""
    return isinstance(rule, ThresholdRule) or _threshold(getattr(rule, "expr", None)) is not None


def _check(key: str, rules: Sequence[Any]) -> None:
    name, _, setting = key.rpartition(".")
    if setting not in _ARGUMENTS:
        raise UnknownName.among("setting", setting, _ARGUMENTS)
    chosen = [rule for rule in rules if name in ("", rule.name)]
    if name and not chosen:
        raise UnknownName.among("rule", name, [rule.name for rule in rules])
    if setting == "threshold" and not any(map(has_threshold, chosen)):
        message = (
            f"Cannot vary {key}, because no rule compares against a constant with <, <=, > or >=. "
            "Vary 'for' instead."
        )
        raise ValueError(message)


def _changed(rule: Any, key: str, value: str | float) -> Any:
    name, _, setting = key.rpartition(".")
    if isinstance(rule, RuleGroup):
        return replace(rule, rules=[_changed(each, key, value) for each in rule.rules])
    if isinstance(rule, RecordingRule) or name not in ("", rule.name):
        return rule
    if setting != "threshold":
        return replace(rule, **{_ARGUMENTS[setting]: value})
    try:
        number = float(value)
    except ValueError:
        number = nan
    if not isfinite(number):
        raise ValueError(f"{key} must be a number such as 0.05, got {value!r}.")
    if isinstance(rule, ThresholdRule):
        return replace(rule, threshold=number)
    old = _threshold(getattr(rule, "expr", None))
    return rule if old is None else replace(rule, expr=_replaced(rule.expr, old, Number(number)))


def _threshold(node: Expression | None) -> Expression | None:
    """Return the constant of the outermost, first comparison."""
    if node is None:
        return None
    if isinstance(node, Operation) and node.operator[0] in "<>":
        for side in (node.right, node.left):
            if all(isinstance(part, Number | Operation | Negation) for part in walk(side)):
                return side
        return None
    return next((found for found in map(_threshold, node.parts) if found is not None), None)


def _replaced(node: Any, old: Expression, new: Expression) -> Any:
    if isinstance(node, tuple):
        return tuple(_replaced(each, old, new) for each in node)
    if isinstance(node, Operation) and node.operator[0] in "<>":
        sides: Any = {side: new for side in ("left", "right") if getattr(node, side) == old}
        return replace(node, **sides)
    if not getattr(node, "parts", ()):
        return node
    return replace(node, **{name: _replaced(part, old, new) for name, part in vars(node).items()})

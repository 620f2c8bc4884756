"""Rules over series, as in rule files of Prometheus.

An `AlertRule` has one alert for each series of its expression, a `RecordingRule` writes the series
under a new name. Both are plain data; `foundation_lab.alerting.on_series.evaluator` evaluates them.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from math import ceil
from typing import Any, ClassVar, Final

from foundation_lab.alerting.arguments import check_name, is_whole, set_fields
from foundation_lab.alerting.on_events.rules import names_of
from foundation_lab.alerting.templates import Template
from foundation_lab.telemetry.promql.expression import Expression, Text
from foundation_lab.telemetry.promql.notation import (
    METRIC_NAME,
    Duration,
    duration_text,
    is_label,
    seconds,
)
from foundation_lab.telemetry.promql.selector import Subquery, Window

EVERY: Final = 15.0
"""The default time between two samples in seconds."""


@dataclass(frozen=True)
class AlertRule:
    """Fires for each series of an expression that lasts for some time.

    Durations are seconds, or texts such as ``90s``, ``5min`` or ``1.5h``. Windows in PromQL keep
    the grammar of Prometheus: ``[1h30m]``, not ``[1.5h]``. A regular expression that Prometheus
    would refuse, such as a lookahead, gives a warning.

    Annotations are expanded at each change of an alert's state. A template that fails at that point
    produces the text ``<error expanding template: ...>``, as it does in Prometheus.

    Args:
        name: The rule's unique name.
        expr: The expression, such as ``errors.increase("5m").sum() > 10``, or a text in PromQL.
        for_: How long a series must exist before its alert fires (``for`` in files).
        keep_firing_for: How long the alert keeps firing without the series.
        labels: Labels of the alert in addition to those of the series. ``severity`` is also the
            severity in notifications.
        annotations: Notification text, such as ``summary``. Annotations and labels may contain
            templates: ``{{ $value | humanizePercentage }} of {{ $labels.client }} fail``.
        notifiers: Names of the notifiers for this rule's alerts; if empty, the routes decide.

    Raises:
        ValueError: An argument is invalid, or the expression uses an unsupported part of PromQL.

    Examples:
        >>> from foundation_lab.alerting import AlertRule, selector
        >>> rule = AlertRule("NoTraffic", selector("requests_total").rate("1m").eq(0), for_=90)
        >>> rule.as_file()
        {'alert': 'NoTraffic', 'expr': 'rate(requests_total[1m]) == 0', 'for': '1m30s'}
    """

    name: str
    expr: Expression | str
    for_: Duration = 0.0
    keep_firing_for: Duration = 0.0
    labels: Mapping[str, str] = field(default_factory=dict)
    annotations: Mapping[str, str] = field(default_factory=dict)
    notifiers: Sequence[str] = ()

    by: ClassVar[Sequence[str]] = ()
    patterns: ClassVar[Sequence[str]] = ()
    description: ClassVar[str] = ""
    escalate_after: ClassVar[float | None] = None
    escalate_to: ClassVar[str | None] = None
    repeat_interval: ClassVar[float | None] = None
    repeat_limit: ClassVar[int] = 0

    def __post_init__(self) -> None:
        """Validate the arguments and convert durations to seconds."""
        check_name(self.name)
        set_fields(self, expr=_expression(self, self.expr), notifiers=names_of(self, "notifiers"))
        for argument in ("for_", "keep_firing_for"):
            set_fields(self, **{argument: _lasting(self, argument)})
        _check_labels(self)
        for name, text in self.annotations.items():
            _template(self, name, text)
        for name, text in self.labels.items():
            if _template(self, name, text).queries:
                raise ValueError(
                    f"Rule {self.name!r}: {name}: 'query' and 'now' are not supported in labels. "
                    "Use an annotation instead."
                )

    @property
    def severity(self) -> str:
        """The label ``severity``; empty without one."""
        return self.labels.get("severity", "")

    def as_file(self) -> dict[str, Any]:
        """Return the rule as in a rule file."""
        rule: dict[str, Any] = {"alert": self.name, "expr": str(self.expr)}
        for key, duration in (("for", self.for_), ("keep_firing_for", self.keep_firing_for)):
            if duration:
                rule[key] = duration_text(float(duration))
        texts = (("labels", self.labels), ("annotations", self.annotations))
        return rule | {key: dict(values) for key, values in texts if values}


@dataclass(frozen=True)
class RecordingRule:
    """Writes the result of an expression as series of a new metric.

    Args:
        name: The name of the metric.
        expr: The expression, or a text in PromQL.
        labels: Labels to add to the series.

    Raises:
        ValueError: An argument is invalid, or the expression uses an unsupported part of PromQL.

    Examples:
        >>> from foundation_lab.alerting import RecordingRule
        >>> RecordingRule("depth:max", "max(depth)").as_file()
        {'record': 'depth:max', 'expr': 'max(depth)'}
    """

    name: str
    expr: Expression | str
    labels: Mapping[str, str] = field(default_factory=dict)

    def __post_init__(self) -> None:
        """Validate the arguments."""
        check_name(self.name)
        if not METRIC_NAME.fullmatch(self.name.replace(".", "_")):
            raise ValueError(
                f"Rule {self.name!r}: a metric name may only contain letters, digits, '_', ':' "
                "and '.'."
            )
        set_fields(self, expr=_expression(self, self.expr))
        _check_labels(self)

    def as_file(self) -> dict[str, Any]:
        """Return the rule as in a rule file."""
        rule: dict[str, Any] = {"record": self.name, "expr": str(self.expr)}
        return rule | ({"labels": dict(self.labels)} if self.labels else {})


@dataclass(frozen=True)
class RuleGroup:
    """Rules that are evaluated at the same ticks, one after the other.

    A rule that is in no group is evaluated at each sample.

    Args:
        name: The name of the group.
        rules: The rules; each one reads what earlier ones have recorded at the same tick.
        interval: The time between two evaluations; one minute by default.
        limit: The largest number of series or alerts of a rule; 0 for no limit. A rule that exceeds
            it has no result, and its alerts end.
        query_offset: How far before each tick the expressions are evaluated.

    Examples:
        >>> from foundation_lab.alerting import AlertRule, RuleGroup
        >>> RuleGroup("queues", [AlertRule("Full", "depth > 100")], interval="2m").interval
        120.0
    """

    name: str
    rules: Sequence[AlertRule | RecordingRule]
    interval: Duration | None = None
    limit: int = 0
    query_offset: Duration = 0.0

    def __post_init__(self) -> None:
        """Validate the arguments."""
        set_fields(self, rules=tuple(self.rules), query_offset=_lasting(self, "query_offset"))
        if not is_whole(self.limit, 0):
            message = (
                f"Group {self.name!r}: limit must be a non-negative integer, got {self.limit!r}."
            )
            raise ValueError(message)
        if self.interval is not None:
            set_fields(self, interval=seconds(self.interval))
            if float(self.interval) < 0.001:
                message = (
                    f"Group {self.name!r}: interval must be at least 1ms, got {self.interval!r}."
                )
                raise ValueError(message)

    def as_file(self) -> dict[str, Any]:
        """Return the group as in a rule file."""
        group: dict[str, Any] = {"name": self.name}
        if self.interval is not None:
            group["interval"] = duration_text(float(self.interval))
        if self.limit:
            group["limit"] = int(self.limit)
        if self.query_offset:
            group["query_offset"] = duration_text(float(self.query_offset))
        return group | {"rules": [rule.as_file() for rule in self.rules]}


def alert_rules(rules: Iterable[Any]) -> tuple[Any, ...]:
    """Return all rules that raise alerts: those in groups too, and no recording rules.

    Of several `AlertRule` with the same name, only the first is returned.

    Raises:
        ValueError: Their notifiers differ.
    """
    found: list[Any] = []
    first: dict[str, AlertRule] = {}
    for given in rules:
        for rule in given.rules if isinstance(given, RuleGroup) else (given,):
            if isinstance(rule, AlertRule):
                known = first.setdefault(rule.name, rule)
                if known.notifiers != rule.notifiers:
                    raise ValueError(
                        f"The rules named {rule.name!r} have different notifiers. Rename them, or "
                        "use routes."
                    )
                if known is not rule:
                    continue
            if not isinstance(rule, RecordingRule):
                found.append(rule)
    return tuple(found)


def default_interval(every: float, prometheus: int) -> float:
    """Return the seconds between the ticks of groups, and the steps of subqueries, that name none.

    That is one minute, rounded up to a multiple of the time between two samples. For version 2 it
    is the time between two samples.
    """
    return every if prometheus == 2 else every * ceil(round(60 / every, 9))


def series_rules(rules: Iterable[Any], every: float | None = None) -> list[RuleGroup]:
    """Return the groups among some rules, and single rules as a group with interval `every`."""
    given = list(rules)
    single = [rule for rule in given if isinstance(rule, AlertRule | RecordingRule)]
    groups = [rule for rule in given if isinstance(rule, RuleGroup)]
    return groups + ([RuleGroup("rules", single, every)] if single else [])


def rule_file(groups: Sequence[RuleGroup]) -> str:
    """Return groups as the text of a rule file, for Prometheus and for `promtool check rules`.

    Examples:
        >>> from foundation_lab.alerting import AlertRule, RuleGroup, rule_file
        >>> print(rule_file([RuleGroup("queues", [AlertRule("Full", "depth > 100")])]), end="")
        groups:
          - name: "queues"
            rules:
              - alert: "Full"
                expr: "depth > 100"
    """
    lines = ["groups:"]
    for group in (each.as_file() for each in groups):
        rules = group.pop("rules")
        lines += [
            f"{'    ' if number else '  - '}{line}" for number, line in enumerate(_lines(group))
        ]
        lines.append("    rules:")
        for rule in rules:
            lines += [
                f"{'        ' if n else '      - '}{line}" for n, line in enumerate(_lines(rule))
            ]
    return "\n".join(lines) + "\n"


def _lines(mapping: Mapping[str, Any]) -> list[str]:
    """Return a mapping as lines of YAML; a JSON text is a YAML text."""
    lines = []
    for key, value in mapping.items():
        if isinstance(value, dict):
            lines += [f"{key}:", *(f"  {line}" for line in _lines(value))]
        else:
            lines.append(f"{key}: {json.dumps(value, ensure_ascii=False)}")
    return lines


def _expression(rule: AlertRule | RecordingRule, given: Expression | str) -> Expression:
    """Return an expression whose functions, operators and arguments are all supported."""
    expr = _parsed(rule, given) if isinstance(given, str) else given
    if isinstance(expr, Window | Subquery | Text) or not isinstance(expr, Expression):
        message = (
            f"Rule {rule.name!r}: expr={expr} is not an instant vector. Use an expression such as "
            "rate(requests_total[5m])."
        )
        raise ValueError(message)  # noqa: TRY004  (as for all other arguments)
    if expr is given:
        _parsed(rule, str(expr))
    return expr


def _parsed(rule: AlertRule | RecordingRule, text: str) -> Expression:
    from foundation_lab.alerting.promql.parsing import parse  # noqa: PLC0415  (numpy is heavy)

    try:
        return parse(text)
    except ValueError as error:
        raise ValueError(f"Rule {rule.name!r}: expr={text!r}: {error}") from None


def _lasting(rule: AlertRule | RuleGroup, argument: str) -> float:
    value = getattr(rule, argument)
    try:
        duration = seconds(value)
    except ValueError as error:
        raise ValueError(f"Rule {rule.name!r}: {argument}: {error}") from None
    if not 0 <= duration < float("inf"):
        raise ValueError(
            f"Rule {rule.name!r}: {argument}={value!r} is invalid. Use a non-negative duration."
        )
    return duration


def _check_labels(rule: AlertRule | RecordingRule) -> None:
    for name in rule.labels:
        if not is_label(name) or name == "__name__":
            raise ValueError(
                f"Rule {rule.name!r}: {name!r} is not a valid label name. Use letters, digits, "
                "dots and underscores (__name__ is reserved)."
            )


def _template(rule: AlertRule, name: str, text: str) -> Template:
    try:
        return Template.of(text)
    except ValueError as error:
        raise ValueError(f"Rule {rule.name!r}: {name}: {error}") from None

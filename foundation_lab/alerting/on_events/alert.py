"""Alerts: their states and their labels.

```
          condition holds        held for `for_` seconds
inactive ────────────────► pending ────────────────► firing ──► resolved
    ▲                         │                          condition ended `keep_firing_for` s ago
    └─────────────────────────┘ condition ended
```

Without `for_`, an alert skips ``pending`` and fires at once.
"""

from __future__ import annotations

import re
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Literal

from foundation_lab.alerting.on_events.conditions import NEVER
from foundation_lab.telemetry.promql.selector import Matcher
from foundation_lab.units.instants import reached

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence

    from foundation_lab.alerting.on_events.conditions import Condition
    from foundation_lab.alerting.on_events.rules import Rule
    from foundation_lab.alerting.on_series.rules import AlertRule


State = Literal["inactive", "pending", "firing", "resolved"]


@dataclass(frozen=True, slots=True)
class Transition:
    """A change of an alert's state.

    Attributes:
        time: Virtual seconds.
        rule: The rule's name.
        alert_id: ``rule#1``, or ``rule/key#1`` for a rule with `by`. Alerts are numbered from 1 for
            each rule and key; an alert ends with ``resolved`` or ``inactive``.
        key: The label of the group; empty without `by`.
        state: ``pending``, ``firing``, ``resolved``, or ``inactive`` if a pending alert ended.
        value: The value of the rule's metric; ``None`` if it has none.
        severity: The alert's severity; empty if it has none.
        since: When the condition began to hold.
        firing_at: When the alert began to fire; ``None`` if it has not.
        cause: The sequence number of the event that caused the transition. If the passing of time
            caused it, this is the number of the event that made the condition true, or ``None`` if
            there was no such event.
        labels: All labels of an `AlertRule`'s alert, with ``alertname``; empty for other rules.
        annotations: Its annotations, such as ``summary``; empty for other rules.
    """

    time: float
    rule: str
    alert_id: str
    key: str
    state: State
    value: float | None
    severity: str
    since: float
    firing_at: float | None
    cause: int | None
    labels: Mapping[str, str] = field(default_factory=dict, hash=False)
    annotations: Mapping[str, str] = field(default_factory=dict, hash=False)


class Alert:
    """The successive alerts of one rule and one key.

    `key` is empty without `by`. The evaluator updates the `condition`, and sorts alerts that change
    at the same instant by `place`. `number` counts the earlier alerts of this rule and key.
    """

    def __init__(
        self,
        rule: Rule,
        key: str,
        condition: Condition,
        place: tuple[int, int],
        number: int,
    ) -> None:
        self.key = key
        self.condition = condition
        self.place = place
        self.number = number
        self.deadline = NEVER
        self.state: State = "inactive"
        self._rule = rule
        self._since = 0.0
        self._firing_at: float | None = None
        self._ended_at: float | None = None
        self._cause: int | None = None

    @property
    def id(self) -> str:
        """The id of the current alert, or of the last one."""
        label = f"{self._rule.name}/{self.key}" if self._rule.by else self._rule.name
        return f"{label}#{self.number}"

    @property
    def next_deadline(self) -> float:
        """The next instant at which the state may change without an event; infinity if none."""
        own = NEVER
        if self.state == "pending":
            own = self._since + self._rule.for_
        elif self._ended_at is not None:
            own = self._ended_at + self._rule.keep_firing_for
        return min(own, self.condition.next_change)

    def judge(self, time: float, cause: int | None) -> list[Transition]:
        """Return the transitions that are due at `time`.

        `cause` is the sequence number of the current event, or ``None`` if only time has passed.
        """
        transitions: list[Transition] = []
        due = self._due(time)
        while due is not None:
            transitions.append(self._go(due, time, cause))
            due = self._due(time)
        return transitions

    def _due(self, time: float) -> State | None:
        holds = self.condition.holds
        if self.state == "inactive":
            if not holds:
                return None
            return "pending" if self._rule.for_ > 0 else "firing"
        if self.state == "pending":
            if not holds:
                return "inactive"
            return "firing" if reached(self._since + self._rule.for_, time) else None
        if holds:
            self._ended_at = None
            return None
        if self._ended_at is None:
            self._ended_at = time
        return "resolved" if reached(self._ended_at + self._rule.keep_firing_for, time) else None

    def _go(self, state: State, time: float, cause: int | None) -> Transition:
        if self.state == "inactive":
            self.number += 1
            self._since, self._cause = time, cause
        if state == "firing":
            self._firing_at = time
        transition = Transition(
            time=time,
            rule=self._rule.name,
            alert_id=self.id,
            key=self.key,
            state=state,
            value=self.condition.value,
            severity=self._rule.severity,
            since=self._since,
            firing_at=self._firing_at,
            cause=self._cause if cause is None else cause,
        )
        self.state = state
        if state in ("inactive", "resolved"):
            self.state = "inactive"
            self._firing_at = self._ended_at = None
        return transition


# -- Labels ----------------------------------------------------------------------------------------


Labels = dict[str, str]
"""The labels of an alert: values by name. A label without a value does not exist."""

_ONE = re.compile(
    r"""\s*"?(?P<name>[A-Za-z_:][\w:./-]*)"?\s*
        (?P<operator>=~|!~|!=|=)\s*
        (?:"(?P<quoted>(?:[^"\\]|\\.)*)"|(?P<plain>(?![=~])[^",]*?))\s*(?:,|$)""",
    re.VERBOSE | re.DOTALL,
)
_ESCAPES = {"n": "\n", '"': '"', "\\": "\\"}


def matchers(given: str | Mapping[str, str] | Iterable[str | Matcher]) -> tuple[Matcher, ...]:
    r"""Return the matchers that strings or a mapping describe.

    >>> [str(each) for each in matchers('severity="critical", alertname=~Db.*')]
    ['severity="critical"', 'alertname=~"Db.*"']
    >>> matchers({"severity": "critical"}) == matchers(["severity=critical"])
    True

    Args:
        given: Strings in Alertmanager syntax, each with one matcher or several with commas
            between them; or a mapping from labels to their values.

    Raises:
        ValueError: A text is not a matcher, or a regular expression is invalid.
    """
    if isinstance(given, str):
        return tuple(_parsed(given))
    if hasattr(given, "items"):
        return tuple(Matcher(name, "=", str(value)) for name, value in given.items())
    return tuple(
        matcher
        for each in given
        for matcher in ([each] if isinstance(each, Matcher) else _parsed(each))
    )


def match_all(wanted: Iterable[Matcher], labels: Mapping[str, str]) -> bool:
    """Return whether an alert passes all matchers."""
    return all(matcher.matches(labels) for matcher in wanted)


def labels_of(rule: Rule | AlertRule, transition: Transition) -> Labels:
    """Return the labels of an alert: its own, or ``alertname``, ``severity`` and those of `by`."""
    if transition.labels:
        return dict(transition.labels)
    values = dict(zip(rule.by, _values(transition.key, rule.by), strict=True))
    found = {**values, "alertname": rule.name, "severity": transition.severity}
    return {name: value for name, value in found.items() if value}


def description_of(rule: Rule | AlertRule, transition: Transition) -> str:
    """Return what an alert means: its own ``summary`` or ``description``, or the rule's."""
    texts = transition.annotations
    return (
        texts.get("summary") or texts.get("description") or texts.get("message") or rule.description
    )


def shown(labels: Mapping[str, str]) -> str:
    """Return labels as ``{name="value", …}``, sorted by name."""
    return f"{{{', '.join(str(Matcher(name, '=', labels[name])) for name in sorted(labels))}}}"


def _parsed(text: str) -> list[Matcher]:
    inner = text.strip()
    if inner.startswith("{") and inner.endswith("}"):
        inner = inner[1:-1].strip()
    found, position = [], 0
    while position < len(inner):
        one = _ONE.match(inner, position)
        if one is None:
            raise ValueError(
                f'Invalid matcher {text!r}. Use the form severity="critical" or alertname=~"Db.*".'
            )
        plain, quoted = one["plain"], one["quoted"]
        value = plain if quoted is None else unescaped(quoted)
        try:
            found.append(Matcher(one["name"], one["operator"], value))
        except ValueError as error:
            raise ValueError(f"{text!r}: {error}") from None
        position = one.end()
    return found


def unescaped(value: str) -> str:
    """Return the value of a matcher; as in Alertmanager, an unknown escape keeps its backslash."""
    return re.sub(r"\\(.)", lambda found: _ESCAPES.get(found[1], found[0]), value, flags=re.DOTALL)


def _values(key: str, by: Sequence[str]) -> list[str]:
    """Return the values of the fields in a key; the inverse of `key_of`."""
    if len(by) <= 1:
        return [key] * len(by)
    return [re.sub(r"\\(.)", r"\1", text) for text in re.findall(r"(?:^|,)((?:[^,\\]|\\.)*)", key)]

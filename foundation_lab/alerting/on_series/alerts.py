"""The alerts of one `AlertRule`: from the series of its expression to changes of state.

The states are those of Prometheus. They are calculated for many ticks at once, from the ticks
at which each series begins and ends.
"""

from __future__ import annotations

from bisect import bisect_left
from dataclasses import dataclass
from functools import partial
from itertools import pairwise
from typing import TYPE_CHECKING, NamedTuple

import numpy as np

from foundation_lab.alerting.on_events.alert import Transition
from foundation_lab.alerting.promql.labels import ALERT, NAME, Keys, labels_of
from foundation_lab.alerting.promql.vectors import Vector, merged
from foundation_lab.alerting.templates import Template

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from foundation_lab.alerting.on_events.alert import State
    from foundation_lab.alerting.on_series.rules import AlertRule
    from foundation_lab.alerting.promql.blocks import Flags, Floats, Integers
    from foundation_lab.alerting.promql.labels import Labels
    from foundation_lab.alerting.promql.vectors import Fail
    from foundation_lab.alerting.templates.printing import QuerySample


class Active(NamedTuple):
    """Ticks, by index, at which an alert was pending or firing.

    Attributes:
        labels: The labels of the alert.
        state: ``pending`` or ``firing``.
        begin: The first tick.
        end: The tick after the last one.
        since: When the alert began to be pending, in milliseconds.
    """

    labels: Labels
    state: State
    begin: int
    end: int
    since: int


@dataclass(slots=True)
class _Names:
    """What all successive alerts with the same labels have in common.

    Attributes:
        labels: The labels of the alert.
        key: The labels by which the rule's alerts differ, as a text.
        number: The number of alerts so far.
    """

    labels: dict[str, str]
    key: str
    number: int = 0


@dataclass(slots=True)
class _Open:
    """A pending or firing alert; times are in milliseconds."""

    alert_id: str
    names: _Names
    since: int
    value: float
    element: Labels = ()  # of the series, with its name
    firing_at: int | None = None
    missing_since: int | None = None


class SeriesAlerts:
    """Changes the states of a rule's alerts.

    Attributes:
        twins: The number of earlier rules with the same name and labels.
        queries: Whether an annotation uses ``query``; see `answer_queries`.
    """

    def __init__(self, rule: AlertRule) -> None:
        self.rule = rule
        self.twins = 0
        self.open: dict[Labels, _Open] = {}
        self._for = round(float(rule.for_) * 1000)
        self._keep = round(float(rule.keep_firing_for) * 1000)
        self._labels = {name: Template.of(text) for name, text in rule.labels.items()}
        self._annotations = {name: Template.of(text) for name, text in rule.annotations.items()}
        self._plain = {
            ALERT,
            *(n for n, text in self._labels.items() if text.is_plain),
        }
        self._by_value = any(text.uses_value for text in self._labels.values())
        self.queries = any(text.queries for text in self._annotations.values())
        self._unanswered: list[tuple[dict[str, str], Labels, float, int]] = []
        self._elements: dict[Labels, list[tuple[Labels, Flags]]] = {}
        self._columns: Sequence[int] = ()
        self._cleared: Sequence[int] = ()
        self._known: dict[Keys, Keys] = {}
        self._names: dict[Labels, _Names] = {}
        self._transitions: list[Transition] = []
        self._active: list[Active] = []

    def name_all_labels(self) -> None:
        """Make all labels part of the alerts' ids, because another rule has the same name."""
        self._plain = {ALERT}

    def may_query(self, metric: str) -> bool:
        """Return whether an annotation may read a metric."""
        return self.queries and any(metric in text for text in self.rule.annotations.values())

    def answer_queries(self, query: Callable[[int, str], list[QuerySample]]) -> None:
        """Fill in the annotations of the latest changes, once all rules have written their series.

        `query` evaluates PromQL at a time in milliseconds.
        """
        for texts, element, value, time in self._unanswered:
            for name, text in self._annotations.items():
                texts[name] = text.filled(dict(element), value, partial(query, time))
        self._unanswered.clear()

    def labelled(self, vector: Vector, fail: Fail) -> Vector:
        """Return the series of the expression with the labels of their alerts."""
        if self._by_value:
            vector, keys = self._split_by_value(vector)
        else:
            if vector.keys not in self._known:
                found = Keys(self._with_labels(labels, 0.0) for labels in vector.keys)
                self._known = {vector.keys: found}
            keys = self._known[vector.keys]
        if self._annotations:
            self._elements = {}
            for labels, element, present in zip(keys, vector.keys, vector.present, strict=True):
                self._elements.setdefault(labels, []).append((element, present))
        return merged(vector._replace(keys=keys), fail)

    def _split_by_value(self, vector: Vector) -> tuple[Vector, Keys]:
        """Return a series for each value of each series, and the labels of their alerts."""
        found: list[tuple[Labels, Labels, Floats, Flags]] = []
        for labels, values, present in zip(*vector, strict=True):
            for value in np.unique(values[present]):
                same = np.isnan(values) if np.isnan(value) else values == value
                found.append((self._with_labels(labels, value), labels, values, present & same))
        if not found:
            return vector, vector.keys
        keys, elements, values, present = zip(*found, strict=True)
        return Vector(Keys(elements), np.array(values), np.array(present)), Keys(keys)

    def update(
        self, ticks: Integers, vector: Vector, columns: Sequence[int], cleared: Sequence[int]
    ) -> tuple[list[Transition], list[Active]]:
        """Return the changes of state, and the ticks at which alerts were pending or firing.

        Args:
            ticks: The ticks at which the rule has a result.
            vector: The result of `labelled` at these ticks.
            columns: The columns that these ticks had in `labelled`.
            cleared: The indices of the ticks at which all alerts end, because there are too many.
        """
        self._transitions, self._active = [], []
        self._columns, self._cleared = columns, cleared
        if not self.open and not vector.present.any():
            return [], []
        times = ticks.tolist()
        rows = {vector.keys[row]: row for row in np.flatnonzero(vector.present.any(axis=1))}
        for labels in sorted({*rows, *self.open}) if self.open else sorted(rows):
            row = rows.get(labels)
            if row is None:
                self._missing(labels, times, 0, len(times))
                continue
            present, values = vector.present[row], vector.values[row].tolist()
            edges = (np.flatnonzero(present[1:] != present[:-1]) + 1).tolist()
            there = bool(present[0])
            for begin, end in pairwise((0, *edges, len(times))):
                if there:
                    self._there(labels, times, values, begin, end)
                else:
                    self._missing(labels, times, begin, end)
                there = not there
        return self._transitions, self._active

    def _there(
        self, labels: Labels, ticks: list[int], values: list[float], begin: int, end: int
    ) -> None:
        """Continue or open an alert whose series exists from one tick up to another."""
        alert = self.open.get(labels)
        if alert is None:
            alert = self.open[labels] = self._opened(labels, ticks[begin], values[begin])
            if self._for:
                alert.element = self._element(labels, begin)
                self._change(alert, "pending", ticks[begin])
        alert.missing_since = None
        fires = begin
        if alert.firing_at is None:
            fires = bisect_left(ticks, alert.since + self._for, begin, end)
            if fires > begin:
                self._active.append(Active(labels, "pending", begin, fires, alert.since))
            if fires < end:
                alert.firing_at, alert.value = ticks[fires], values[fires]
                alert.element = self._element(labels, fires)
                self._change(alert, "firing", ticks[fires])
        if fires < end:
            self._active.append(Active(labels, "firing", fires, end, alert.since))
        alert.value, alert.element = values[end - 1], self._element(labels, end - 1)

    def _element(self, labels: Labels, tick: int) -> Labels:
        """Return the labels of the series behind an alert, which may change from tick to tick."""
        for element, present in self._elements.get(labels, ()):
            if present[self._columns[tick]]:
                return element
        return ()

    def _missing(self, labels: Labels, ticks: list[int], begin: int, end: int) -> None:
        """End an alert whose series is missing, unless it keeps firing."""
        alert = self.open.get(labels)
        if alert is None:
            return
        if alert.firing_at is None:
            del self.open[labels]
            self._change(alert, "inactive", ticks[begin])
            return
        if alert.missing_since is None:
            alert.missing_since = ticks[begin]
        ends = bisect_left(ticks, alert.missing_since + self._keep, begin, end)
        if self._cleared:
            following = bisect_left(self._cleared, begin)
            ends = min([ends, *self._cleared[following : following + 1]])
        if ends > begin:
            self._active.append(Active(labels, "firing", begin, ends, alert.since))
        if ends < end:
            del self.open[labels]
            self._change(alert, "resolved", ticks[ends])

    def _with_labels(self, labels: Labels, value: float) -> Labels:
        element = dict(labels)
        element.pop(NAME, None)
        own = {name: text.filled(dict(labels), value) for name, text in self._labels.items()}
        found = labels_of({**element, **own, ALERT: self.rule.name})
        if found not in self._names:
            key = ",".join(
                f"{name}={text}".replace("\\", "\\\\").replace(",", "\\,")
                for name, text in found
                if name not in self._plain
            )
            self._names[found] = _Names(dict(found), key)
        return found

    def _opened(self, labels: Labels, since: int, value: float) -> _Open:
        names = self._names[labels]
        names.number += 1
        name = f"{self.rule.name}/{names.key}" if names.key else self.rule.name
        name += f"({self.twins + 1})" if self.twins else ""
        return _Open(f"{name}#{names.number}", names, since, value)

    def _change(self, alert: _Open, state: State, time: int) -> None:
        names = alert.names
        texts: dict[str, str] = {}
        if self.queries:
            self._unanswered.append((texts, alert.element, alert.value, time))
        elif self._annotations:
            element = dict(alert.element)
            texts = {
                name: text.filled(element, alert.value) for name, text in self._annotations.items()
            }
        self._transitions.append(
            Transition(
                time / 1000,
                self.rule.name,
                alert.alert_id,
                names.key,
                state,
                alert.value,
                names.labels.get("severity", ""),
                alert.since / 1000,
                None if alert.firing_at is None else alert.firing_at / 1000,
                None,
                names.labels,
                texts,
            )
        )

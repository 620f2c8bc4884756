"""The `AlertHistory` class, which exposes the alerts of a run as dataframes."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from functools import cached_property
from operator import attrgetter
from typing import TYPE_CHECKING, Any

from foundation_lab.alerting.notifying.routing import AlertDelivery
from foundation_lab.alerting.on_events.alert import Transition
from foundation_lab.documents.card import Card
from foundation_lab.documents.result import Result
from foundation_lab.documents.table import MOST_ROWS, Table
from foundation_lab.units.clock import WallClock
from foundation_lab.units.formatting import count_text
from foundation_lab.units.values import SECONDS, TIME, Formatter

if TYPE_CHECKING:
    from collections.abc import Sequence

    import polars as pl

    from foundation_lab.alerting.evaluator import Step
    from foundation_lab.alerting.notifying.recipients import Recipients
    from foundation_lab.alerting.on_events.alert import State
    from foundation_lab.alerting.on_events.rules import PatternRule, ThresholdRule
    from foundation_lab.alerting.on_series.rules import AlertRule
    from foundation_lab.charts.drawing.chart import Chart


class AlertHistory(Result):
    """The alerts and notifications from a run or a backtest, as dataframes.

    Use `episodes` for one row per alert, `transitions` for its state changes, `deliveries` for the
    notifications, and `counts` for totals by rule. `plot` shows when each alert was pending and
    firing, and `report` writes that to a file.

    Args:
        steps: Transitions and deliveries, in order.
        rules: The rules that were evaluated.
        period: Virtual times at which evaluation started and ended, kept as `start` and `until`.
        failures: Notes on rules over series, covering ticks without a result and, in a backtest,
            selectors that matched no series.
        to: The recipients of the alerts.
        prometheus: Major Prometheus version whose semantics the rules over series followed.

    Attributes:
        notifiers: The notifiers, or their names.
        notifies: Whether any alert had a notifier.
        clock: Converts between seconds and timestamps, if the run has a wall clock.
        server: Name and URL of the server, for a backtest on a server.
        borderline: Ids of alerts that depend on the exact second at which their rule is evaluated.
            Only available for a server.
        uncertain: Names of rules whose alerts may be missing or too long, because the server
            rejected queries for part of the period.
    """

    server: str | None = None
    borderline: frozenset[str] = frozenset()
    uncertain: frozenset[str] = frozenset()
    _title = "Alerts"
    _gaps: tuple[str, ...] = ()
    """The cautions on data that the recording of a backtest lacks."""

    def __init__(
        self,
        steps: Sequence[Step],
        rules: tuple[ThresholdRule | PatternRule | AlertRule, ...],
        period: tuple[float, float],
        failures: tuple[str, ...],
        *,
        to: Recipients,
        prometheus: int,
    ) -> None:
        self.steps = tuple(steps)
        self.rules = rules
        self.start, self.until = period
        self.failures = failures
        self.prometheus = prometheus
        self.notifiers = to.notifiers
        self.notifies = bool(to.routes or to.notifiers) or any(rule.notifiers for rule in rules)
        self.clock = WallClock.of(to.start, self.until)

    @property
    def cautions(self) -> tuple[str, ...]:
        """The reasons why alerts may be missing or false: gaps in the recording, and `failures`."""
        return (*self._gaps, *self.failures)

    @property
    def frame(self) -> pl.DataFrame:
        """The same as `episodes`, which includes the alerts that never fired."""
        return self.episodes

    @cached_property
    def transitions(self) -> pl.DataFrame:
        """One row per alert state change, in order.

        The columns are `time` (in seconds), `rule`, `alert_id`, `key`, `state`, `value` (null if
        the metric has none), `severity` and `cause` (the sequence number of the triggering event,
        or null). The state is ``pending``, ``firing``, ``resolved``, or ``inactive`` for an alert
        that ended before it fired.
        """
        columns = ("time", "rule", "alert_id", "key", "state", "value", "severity", "cause")
        return _frame(list(map(attrgetter(*columns), self._transitions)), columns)

    @cached_property
    def episodes(self) -> pl.DataFrame:
        """One row per alert, in the order in which they started.

        The columns are `rule`, `key`, `alert_id`, `severity`, `state` (the latest), `pending_at`
        (when the condition became true), `firing_at`, `resolved_at` and `duration`. Times are null
        for states that were never reached. `duration` is the seconds spent firing, up to the end of
        the history if the alert is unresolved, and is null if it never fired.
        """
        rows = []
        for last in {step.alert_id: step for step in self._transitions}.values():
            fired, ended = last.firing_at, last.time if last.state == "resolved" else None
            duration = None if fired is None else (self.until if ended is None else ended) - fired
            rows.append((*attrgetter(*_ALERT)(last), last.since, fired, ended, duration))
        return _frame(rows, (*_ALERT, "pending_at", "firing_at", "resolved_at", "duration"))

    @cached_property
    def deliveries(self) -> pl.DataFrame:
        """One row per notification, in order.

        The columns are `time` (in seconds), `rule`, `alert_id`, `notifier`, `state` (``firing`` or
        ``resolved``), `level` (the escalation step, or 0), `reminder` (0 for the first
        notification), `group` (empty for a single alert) and `alerts` (the number of alerts). For a
        group, `rule` and `alert_id` refer to its first firing alert.
        """
        rows = []
        for step in self.steps:
            if isinstance(step, AlertDelivery):
                alert = step.transition
                sent = (step.time, alert.rule, alert.alert_id, step.notifier, alert.state)
                rows.append((*sent, step.level, step.reminder, step.group, len(step.alerts) or 1))
        columns = ("time", "rule", "alert_id", "notifier", "state", "level", "reminder", "group")
        return _frame(rows, (*columns, "alerts"))

    @cached_property
    def counts(self) -> pl.DataFrame:
        """Transition and notification counts, with one row per rule in the original order.

        The columns are `rule`, `pending`, `firing`, `resolved`, `inactive` (ended before firing),
        `notified` and `escalated`.
        """
        columns = ("rule", "pending", "firing", "resolved", "inactive", "notified", "escalated")
        found: Counter[tuple[str, str]] = Counter((s.rule, s.state) for s in self._transitions)
        for step in self.steps:
            if isinstance(step, AlertDelivery):
                found[step.transition.rule, "notified"] += 1
                if step.level and not step.reminder and step.transition.state == "firing":
                    found[step.transition.rule, "escalated"] += 1
        rows = [(r.name, *(found[r.name, name] for name in columns[1:])) for r in self.rules]
        return _frame(rows, columns)

    @property
    def _card(self) -> Card:
        """The alerts that fired. A workbook also has those that were only pending."""
        episodes = self.episodes
        fired = episodes["firing_at"].is_not_null().arg_true().to_list()
        period = self.clock.period(self.start, self.until)
        headline = f"{count_text(len(fired), 'alert')} of {count_text(len(self.rules), 'rule')}"
        units = dict.fromkeys(("pending_at", "firing_at", "resolved_at"), TIME)
        table = Table.of_frame(
            episodes,
            units | {"duration": SECONDS},
            write=Formatter(self.clock),
            name="alerts",
            excerpt=fired[:MOST_ROWS],
            selection="the first that fired" if fired[MOST_ROWS:] else "those that fired",
        )
        columns = [replace(each, is_displayed=each.name in _DISPLAYED) for each in table.columns]
        table = replace(table, columns=columns)
        return Card(f"{headline} fired ({period}).", table, self._basis, self.cautions)

    @property
    def _basis(self) -> list[str]:
        """What evaluated the rules over series, if there are any."""
        if self.server:
            return [f"evaluated on {self.server}"]
        if all(rule.patterns for rule in self.rules):
            return []
        return [f"evaluated with Prometheus {self.prometheus} semantics"]

    def _chart(self) -> Chart:
        from foundation_lab.alerting.charts import alert_history  # noqa: PLC0415  (loads polars)

        return alert_history(self)

    @property
    def _transitions(self) -> list[Transition]:
        return [step for step in self.steps if isinstance(step, Transition)]


_ALERT = ("rule", "key", "alert_id", "severity", "state")
_DISPLAYED = ("rule", "key", "severity", "state", "firing_at", "duration")
_STATES: tuple[State, ...] = ("pending", "firing", "resolved", "inactive")
_NUMBERS = ("time", "value", "pending_at", "firing_at", "resolved_at", "duration")
_WHOLE = ("cause", "level", "reminder", "alerts", *_STATES, "notified", "escalated")


def _frame(rows: Sequence[tuple[Any, ...]], columns: Sequence[str]) -> pl.DataFrame:
    import polars as pl  # noqa: PLC0415  (slow to import, and a running simulation has no need)

    kinds: dict[str, Any] = dict.fromkeys(_NUMBERS, pl.Float64) | dict.fromkeys(_WHOLE, pl.Int64)
    schema = {name: kinds.get(name, pl.String) for name in columns}
    return pl.DataFrame(list(rows), schema=schema, orient="row")

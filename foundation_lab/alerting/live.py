"""Alerting in a running simulation.

`watch` subscribes to the simulation's bus, evaluates the rules on each event, and emits
``foundation.alert.pending``, ``firing``, ``resolved``, ``notified`` and the other events of alerts.
"""

from __future__ import annotations

from collections import Counter, deque
from math import gcd
from typing import TYPE_CHECKING, Any, Protocol, Self

from foundation_lab._interface.suggestions import explains_keywords
from foundation_lab.alerting.evaluator import Pager
from foundation_lab.alerting.history import AlertHistory
from foundation_lab.alerting.notifying.dispatch import Dispatcher
from foundation_lab.alerting.notifying.recipients import Recipients, recipients_of, unix_time
from foundation_lab.alerting.on_events.alert import Transition
from foundation_lab.alerting.on_events.observation import observe
from foundation_lab.alerting.on_events.rules import readers_of, selections_of, texts_of
from foundation_lab.alerting.on_series.rules import alert_rules, series_rules
from foundation_lab.alerting.promql import PROMETHEUS, checked_version
from foundation_lab.telemetry.context import NO_CAUSE
from foundation_lab.telemetry.events import alert as events
from foundation_lab.telemetry.muting import notifying
from foundation_lab.telemetry.unmatched import WantedTexts

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from foundation_lab.alerting.evaluator import Step
    from foundation_lab.alerting.notifying.notifiers import Notifier
    from foundation_lab.alerting.notifying.routes import Inhibit, Route, Silence
    from foundation_lab.alerting.notifying.routing import AlertDelivery
    from foundation_lab.alerting.on_events.alert import State
    from foundation_lab.alerting.on_events.rules import PatternRule, ThresholdRule
    from foundation_lab.alerting.on_series.evaluator import SeriesEvaluator
    from foundation_lab.alerting.on_series.rules import AlertRule, RecordingRule, RuleGroup
    from foundation_lab.recording.manifest.schema import SentNotification
    from foundation_lab.recording.metrics.service import TelemetryService
    from foundation_lab.telemetry.bus import Telemetry
    from foundation_lab.telemetry.event import Event
    from foundation_lab.telemetry.record import Record

FIRST = -(2**31)
"""The handler's order: before all others, so that it receives events in the order of emission."""


class Timer(Protocol):
    """A scheduled call."""

    def cancel(self) -> None:
        """Cancel the call."""


class Watchable(Protocol):
    """The part of a simulation that `watch` needs."""

    sent: tuple[SentNotification, ...]
    end_of_run_checks: Any

    @property
    def telemetry(self) -> Telemetry:
        """The event bus."""

    @property
    def now(self) -> float:
        """The virtual time in seconds."""

    def call_at(self, time: float, call: Callable[[], object], /) -> Timer:
        """Schedule a function call at a virtual time."""

    def observe(self) -> TelemetryService:
        """Return the service with the samples of metrics; needed for rules over series."""


@explains_keywords
def watch(
    sim: Watchable,
    rules: Sequence[ThresholdRule | PatternRule | AlertRule | RecordingRule | RuleGroup],
    *,
    notifiers: Sequence[Notifier] = (),
    routes: Sequence[Route] = (),
    name: str = "alerts",
    inhibit: Sequence[Inhibit] = (),
    silences: Sequence[Silence] = (),
    recipients: Recipients | None = None,
    prometheus: int = PROMETHEUS,
) -> Watch:
    """Evaluate alert rules while a simulation runs, from now on.

    A `RuleGroup` is evaluated only when metrics are sampled. For a group with an interval of 10 s,
    call ``sim.observe(every=10)`` first. The state changes of alerts are recorded as
    ``alert.pending``, ``alert.firing`` and ``alert.resolved``.

    Args:
        sim: The simulation.
        rules: The rules; their names must differ. Use one watch for all rules of a simulation: a
            second watch receives an event only after the first has reacted to it. Rules over series
            are evaluated at the ticks of `Simulation.observe`.
        notifiers: The notifiers that receive alerts.
        routes: Routes for the alerts of rules without `notifiers`; without routes, all notifiers
            receive them.
        name: The id of the handler on the bus.
        inhibit: Which alerts mute others.
        silences: Which alerts are muted for a time.
        recipients: Notifiers, routes, inhibitions and silences as one object, instead of the
            arguments with these names.
        prometheus: The major version of Prometheus that rules over series follow: 3 or 2.

    Returns:
        The watch. `lab.run` and the fixture `sim` send its alerts at the end. If you call
        ``sim.run`` yourself, call `finish` on it afterwards, or use it as a context manager.
        Experiments and reruns send nothing either way.

    Raises:
        ValueError: Two rules, notifiers or handlers have the same name, or the interval of a group
            is not a multiple of the seconds between two samples.
        TypeError: `sim` is not a simulation. For the result of `lab.record`, use `backtest`.
        UnknownName: A rule or route names an unknown notifier.

    Examples:
        >>> from foundation_lab import Simulation, Workload, constant_rate
        >>> from foundation_lab.alerting import AlertRule, watch
        >>> busy = AlertRule("Busy", "sum(rate(request_finished_total[30s])) > 1", for_="30s")
        >>> sim = Simulation(seed=1)
        >>> shop = Workload(sim, "shop", constant_rate(2), lambda: None)
        >>> with watch(sim, [busy]) as alerts:
        ...     sim.run(until=90)
        >>> alerts.history.transitions.select("time", "state").rows()
        [(30.0, 'pending'), (60.0, 'firing')]
    """
    date = getattr(sim, "start", None)
    to = recipients_of(recipients, notifiers, routes, inhibit, silences, start=date)
    return Watch(sim, rules, to, name, prometheus)


class Watch:
    """Evaluates rules while a simulation runs; created by `watch`.

    It schedules at most one timer, for the next instant at which an alert may change without an
    event. Without such an instant there is no timer, so a watch does not keep a run from ending.

    Attributes:
        first: The sequence number of the first event that the watch can receive.
        start: The virtual time at which the watch started.
        failures: One line for each exception raised by a notifier, in order.
    """

    def __init__(
        self,
        sim: Watchable,
        rules: Sequence[Any],
        to: Recipients,
        name: str,
        prometheus: int,
    ) -> None:
        if not hasattr(sim, "call_at"):
            raise TypeError(
                f"watch() requires a simulation, but got {type(sim).__name__}. To evaluate rules "
                "on an application, call lab.backtest(runs[0], rules) inside or after the "
                "lab.record block."
            )
        self._to = to
        self._prometheus = checked_version(prometheus)
        self._ending = sim.end_of_run_checks
        self._dispatcher = Dispatcher(to, is_muted=self._ending.purpose == "repeat")
        self.start = float(sim.now)
        self.first = sim.telemetry.sequence
        self.failures = self._dispatcher.failures
        self._sim = sim
        self._name = name
        groups = series_rules(rules, sim.observe().every) if series_rules(rules) else []
        rules = alert_rules(rules)
        self._rules = {rule.name: rule for rule in rules}
        self._pager = Pager(rules, to, self.start)
        self._steps: list[Step] = []
        self._queue: deque[Step] = deque()
        self._busy = False
        self._timer: Timer | None = None
        self._timer_at = 0.0
        self._sequences: dict[str, int] = {}
        for group in groups:
            _check_interval(group, sim.observe().every)
        self._listen(rules)
        self._series = self._observe(groups)
        self._arm()
        self._ending.unsent.append(self._send)

    @property
    def active(self) -> dict[str, State]:
        """The states of pending and firing alerts, by alert id."""
        return self._pager.evaluator.active | ({} if self._series is None else self._series.active)

    @property
    def history(self) -> AlertHistory:
        """The alerts so far."""
        rules = tuple(self._rules.values())
        failures = () if self._series is None else tuple(map(str, self._series.failures))
        period = self.start, float(self._sim.now)
        return AlertHistory(
            self._steps, rules, period, failures, to=self._to, prometheus=self._prometheus
        )

    def acknowledge(self, alert_id: str, by: str = "") -> None:
        """Acknowledge a firing alert, which stops its escalation and reminders.

        Emits ``foundation.alert.acknowledged`` for each alert that was not acknowledged before.

        Args:
            alert_id: The id of the alert, or the name of a group in a notification.
            by: Who acknowledges it.

        Raises:
            UnknownName: No alert with this id is firing.
        """
        for firing in self._pager.router.acknowledge(alert_id):
            duration = float(self._sim.now) - firing.time
            event = events.Acknowledged(firing.rule, firing.alert_id, by, duration)
            self._emit(event, self._sequences.get(firing.alert_id, NO_CAUSE))
        self._arm()

    def finish(self) -> None:
        """Process what is due now, stop watching, and flush the notifiers.

        A run that stops at a given time ends before the timers of that instant. `finish` processes
        them, so that the history equals that of a backtest. Later calls only flush.
        """
        if self._series is not None and self._evaluates:
            for change in self._series.finish(float(self._sim.now)):
                self._act(self._pager.change(change))
        if self._attached or self._evaluates:
            self._due()
            self._stop()
        if self._send in self._ending.unsent:
            self._ending.unsent.remove(self._send)
        self._send()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.finish()

    def __repr__(self) -> str:
        return f"<Watch {self._name!r}: {len(self._rules)} rules, {len(self.active)} active alerts>"

    # -- private -------------------------------------------------------------------------------

    @property
    def _attached(self) -> bool:
        return any(handler.id == self._name for handler in self._sim.telemetry.handlers())

    def _send(self) -> None:
        """Flush the notifiers, and add the outcomes to those that the simulation has."""
        if not self._ending.may_notify:
            return
        self._dispatcher.flush()
        new = Counter(self._dispatcher.sent()) - Counter(self._sim.sent)
        self._sim.sent += tuple(new.elements())

    def _listen(self, rules: Sequence[ThresholdRule | PatternRule]) -> None:
        patterns = [pattern for rule in rules for pattern in rule.patterns]
        self._texts: list[WantedTexts] = []
        for rule in rules:
            if rule.patterns:  # rules on series have none
                self._sim.telemetry._doubts.selections += selections_of(rule)
                self._sim.telemetry._doubts.add_readers(readers_of(rule))
                self._texts += (each for each in texts_of(rule) if each.missing)
        self._sim.telemetry._doubts.texts += self._texts
        if patterns:
            # A failure in the handler is a bug of this package and must not be hidden.
            self._sim.telemetry.attach_many(
                self._name, patterns, self._see, order=FIRST, on_error="raise"
            )

    def _observe(self, groups: Sequence[RuleGroup]) -> SeriesEvaluator | None:
        """Evaluate rules over series at each tick of the telemetry service."""
        self._evaluates = bool(groups)
        if not groups:
            return None
        from foundation_lab.alerting.on_series.evaluator import SeriesEvaluator  # noqa: PLC0415  (numpy)

        service = self._sim.observe()
        evaluator = SeriesEvaluator(
            groups,
            service,
            every=service.every,
            start=self.start,
            prometheus=self._prometheus,
            epoch=unix_time(self._to.start),
        )
        service._samples.expressions += evaluator.expressions
        for name in evaluator.metrics:  # collected from now on, also if the run keeps no events
            service.select(name, self.start, self.start)

        def evaluate(tick: float) -> None:
            if self._evaluates:
                for change in evaluator.evaluate_at(tick):
                    self._act(self._pager.change(change))

        service.on_tick(evaluate)
        return evaluator

    def _stop(self) -> None:
        self._evaluates = False
        if self._attached:
            self._sim.telemetry.detach(self._name)
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None

    def _see(self, record: Record) -> None:
        seen = observe(record)
        for texts in self._texts:
            for field, missing in texts.missing.items():
                if missing and texts.selects(record.name):
                    texts.see(field, seen.fields.get(field))
        self._act(self._pager.feed(seen))

    def _wake(self) -> None:
        self._timer = None
        if self._attached or self._evaluates:
            self._due()

    def _due(self) -> None:
        self._act(self._pager.advance(float(self._sim.now)))

    def _act(self, steps: list[Step]) -> None:
        """Emit and deliver the steps in order; steps caused by reactions to them are appended."""
        self._queue.extend(steps)
        if self._busy:
            return
        self._busy = True
        try:
            while self._queue:
                step = self._queue.popleft()
                self._steps.append(step)
                if isinstance(step, Transition):
                    self._changed(step)
                else:
                    self._deliver(step)
        finally:
            self._busy = False
            self._arm()

    def _arm(self) -> None:
        due = self._pager.next_deadline
        if self._timer is not None:
            if due is not None and self._timer_at <= due:
                return
            self._timer.cancel()
            self._timer = None
        if due is not None:
            self._timer_at = due
            self._timer = self._sim.call_at(due, self._wake)

    def _changed(self, step: Transition) -> None:
        value = 0.0 if step.value is None else step.value
        alert = (step.rule, step.alert_id, step.key)
        event: Event
        if step.state == "pending":
            event = events.Pending(*alert, value)
        elif step.state == "firing":
            event = events.Firing(*alert, step.severity, value)
        elif step.state == "resolved" and step.firing_at is not None:
            event = events.Resolved(*alert, step.time - step.firing_at)
        else:
            return
        cause = NO_CAUSE if step.cause is None else step.cause
        self._sequences[step.alert_id] = self._emit(event, cause)

    def _deliver(self, step: AlertDelivery) -> None:
        about = step.transition
        cause = self._sequences.get(about.alert_id, NO_CAUSE)
        if step.level and about.state == "firing" and not step.reminder:
            duration = step.time - about.time
            escalated = events.Escalated(
                about.rule, about.alert_id, step.level, step.notifier, duration
            )
            cause = self._emit(escalated, cause)
        with notifying(is_allowed=self._ending.may_notify):
            delivered = self._ending.is_drained or self._dispatcher.deliver(step, self._rules)
        sequence = self._emit(
            events.Notified(about.rule, about.alert_id, step.notifier, about.state, delivered),
            cause,
        )
        if step.group:
            alerts = tuple(each.alert_id for each in step.alerts)
            grouped = events.Grouped(
                about.rule, about.alert_id, step.notifier, step.group, alerts, delivered
            )
            self._emit(grouped, sequence)

    def _emit(self, event: Event, cause: int) -> int:
        # The context restores the cause of the running process for the events that it emits next.
        with self._sim.telemetry.context(cause=cause):
            return self._sim.telemetry.emit(event, cause=cause)


def _check_interval(group: RuleGroup, every: float) -> None:
    """Refuse a group that a backtest would evaluate between the ticks of a running simulation."""
    interval, step = (round(1000 * float(each or every)) for each in (group.interval, every))
    if interval % step:
        common = gcd(interval, step) / 1000
        raise ValueError(
            f"The interval of group {group.name!r} ({interval / 1000:g} s) is not a multiple of "
            f"the sampling interval ({every:g} s). Call sim.observe(every={common:g}) first, and "
            f"pass every={common:g} to backtest()."
        )

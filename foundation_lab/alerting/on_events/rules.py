"""Alert rules as validated, immutable data.

A `ThresholdRule` compares a metric over a trailing window with a threshold; a `PatternRule` fires
on events and is resolved by another event or a quiet period. The module `observation` describes
the syntax of filters (`where`).
"""

from __future__ import annotations

import math
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Literal, TypeVar, get_args

from foundation_lab.alerting.arguments import (
    check_name,
    convert_durations,
    given,
    is_whole,
    set_fields,
)
from foundation_lab.alerting.on_events.observation import (
    COMPARISONS,
    STAMP_FIELDS,
    check_fields,
    is_number,
    plain,
    tests_of,
)
from foundation_lab.telemetry.pattern import StoredName, declared_class, dotted, name_matcher
from foundation_lab.telemetry.shared_names import EventReader, filtered_fields
from foundation_lab.telemetry.unmatched import Selection, WantedTexts
from foundation_lab.units.quantities import (
    PositiveSeconds,
    Seconds,
    Whole,
    WholeOrZero,
)

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from foundation_lab.alerting.on_series.rules import AlertRule
    from foundation_lab.telemetry.pattern import EventName

AnyRule = TypeVar("AnyRule", bound="ThresholdRule | PatternRule | AlertRule")


# -- Base class ------------------------------------------------------------------------------------


Severity = Literal["info", "warning", "critical"]


@dataclass(frozen=True, kw_only=True)
class Rule:
    """Base class of alert rules; use `ThresholdRule` or `PatternRule`.

    Args:
        name: The rule's unique name.
        event: The events that the rule evaluates: an event class, name, prefix or pattern. Alert
            events (``foundation.alert``) match only if named explicitly. An alert that was itself
            raised by a rule on alert events is hidden from all rules.
        where: A filter on the fields of these events, such as ``{"service_id": "db"}``; a value
            may also be a list, ``{"not": value}`` or ``{">": 1}``.
        by: Fields to group the events by; each group has its own alert.
        for_: Seconds that the condition must hold before the alert fires (``for`` in files).
        keep_firing_for: Seconds that the alert keeps firing after the condition has ended.
        severity: ``info``, ``warning`` or ``critical``.
        description: The meaning of the alert, included in notifications.
        notifiers: Names of the notifiers for this rule's alerts; if empty, the routes decide.
        escalate_after: Seconds of firing without acknowledgement after which the alert is escalated
            to `escalate_to`.
        escalate_to: The notifier that receives the alert, at level 1, when it is escalated.
        repeat_interval: Seconds between reminders while the alert fires.
        repeat_limit: The largest number of reminders, so that an alert that is never resolved does
            not keep a run from ending.

    Raises:
        ValueError: An argument is invalid; the message names it and its value.
        UnknownName: The event or one of its fields does not exist; the message lists the nearest
            names. A misspelt name or field that could be an application's own is reported when
            the rule is evaluated instead.
    """

    name: str
    event: EventName
    where: Mapping[str, Any] = field(default_factory=dict)
    by: Sequence[str] = ()
    for_: Seconds = 0.0
    keep_firing_for: Seconds = 0.0
    severity: Severity = "warning"
    description: str = ""
    notifiers: Sequence[str] = ()
    escalate_after: Seconds | None = None
    escalate_to: str | None = None
    repeat_interval: PositiveSeconds | None = None
    repeat_limit: WholeOrZero = 10

    def __post_init__(self) -> None:
        """Normalise and validate the arguments."""
        check_name(self.name)
        set_fields(
            self,
            event=event_pattern(self.event),
            where=self._filter("where"),
            by=names_of(self, "by"),
            notifiers=names_of(self, "notifiers"),
        )
        self._to_seconds(
            "for_", "keep_firing_for", *given(self, "escalate_after"), may_be_zero=True
        )
        self._to_seconds(*given(self, "repeat_interval"))
        if self.severity not in get_args(Severity):
            raise self._refuse("severity", f"Use one of {', '.join(get_args(Severity))}.")
        if (self.escalate_after is None) != (self.escalate_to is None):
            raise self._refuse("escalate_to", "Set escalate_after and escalate_to together.")
        if not is_whole(self.repeat_limit, 0):
            raise self._refuse("repeat_limit", "Use a non-negative integer.")
        set_fields(self, repeat_limit=int(self.repeat_limit))

    @property
    def patterns(self) -> tuple[EventName, ...]:
        """The patterns of the events that the rule evaluates."""
        return (self.event,)

    def _refuse(self, argument: str, remedy: str) -> ValueError:
        value = getattr(self, argument)
        return ValueError(f"Rule {self.name!r}: {argument}={value!r} is invalid. {remedy}")

    def _to_seconds(self, *arguments: str, may_be_zero: bool = False) -> None:
        convert_durations(f"Rule {self.name!r}", self, *arguments, may_be_zero=may_be_zero)

    def _filter(self, argument: str) -> dict[str, Any]:
        where = getattr(self, argument)
        try:
            tests_of(where)
        except ValueError as error:
            raise ValueError(f"Rule {self.name!r}: {argument}: {error}") from None
        return plain(where)


def event_pattern(event: EventName) -> str:
    """Return the pattern of a rule's events in dotted form.

    Raises:
        UnknownName: The pattern matches no event; the message lists the nearest names.
    """
    name_matcher(event)
    return StoredName(dotted(event)) if isinstance(event, type) else dotted(event)


def names_of(rule: Rule | AlertRule, argument: str) -> tuple[str, ...]:
    """Return the names in an argument of a rule; a single text is one name.

    Raises:
        ValueError: One is empty or given twice.
    """
    value = getattr(rule, argument)
    names = (value,) if isinstance(value, str) else tuple(value)
    if not all(isinstance(name, str) and name for name in names) or len(set(names)) < len(names):
        raise ValueError(
            f"Rule {rule.name!r}: {argument}={value!r} is invalid. Use a list of unique names."
        )
    return names


# -- Rules -----------------------------------------------------------------------------------------


Metric = Literal["count", "rate", "ratio", "mean", "min", "max", "percentile"]

OF_A_FIELD = ("mean", "min", "max", "percentile")
"""The metrics that need a `measurement`."""


@dataclass(frozen=True, kw_only=True)
class ThresholdRule(Rule):
    """Fires while a metric over a trailing window is beyond a threshold.

    The window is closed: an event that is exactly `window` seconds old still counts and expires one
    nanosecond later. So with an event every ten seconds, a window of ten seconds is never empty.

    A `count` or `rate` is compared by ``<`` or ``<=`` only after one full window, since the counts
    before that are incomplete. This first window begins when evaluation starts or, if `by` is set,
    at the group's first event.

    The rule is evaluated at each event, and when an event leaves the window. For many events, an
    `AlertRule` is faster. For a value that holds until the next event, such as the depth of a
    queue, use a gauge in an `AlertRule`.

    Args:
        window: The width of the window in seconds.
        threshold: The threshold, in the unit of the metric: that of `measurement`, or 1/s for
            ``rate``.
        compare: The condition holds if ``metric compare threshold``: ``>``, ``>=``, ``<`` or
            ``<=``.
        metric: ``count`` or ``rate`` of events, ``ratio`` of the events that pass `matching` to all
            events, or ``mean``, ``min``, ``max`` or ``percentile`` of `measurement`.
        matching: For ``ratio``: the filter of the events in the numerator.
        measurement: For ``mean``, ``min``, ``max`` and ``percentile``: the numeric field. Events
            without a finite number in it are ignored.
        quantile: For ``percentile``: the quantile, such as 0.99. Interpolated linearly, as in
            `lab.percentiles`.
        min_events: The minimum number of events in the window for a ratio, mean, min, max or
            percentile to be evaluated; with fewer, the condition does not hold.

    Examples:
        >>> from foundation_lab import Simulation
        >>> from foundation_lab.alerting import ThresholdRule, backtest
        >>> sim = Simulation(seed=1)
        >>> _ = [sim.call_at(time, lambda: sim.telemetry.emit("job.failed")) for time in (1, 2)]
        >>> sim.run(until=60)
        >>> rule = ThresholdRule(name="Failing", event="job.failed", window=10, threshold=1)
        >>> backtest(sim.recording, [rule]).episodes["firing_at"].to_list()
        [2.0]
    """

    window: PositiveSeconds
    threshold: float
    compare: Literal[">", ">=", "<", "<="] = ">"
    metric: Metric = "count"
    matching: Mapping[str, Any] = field(default_factory=dict)
    measurement: str | None = None
    quantile: float | None = None
    min_events: Whole = 1

    def __post_init__(self) -> None:
        """Normalise and validate the arguments."""
        super().__post_init__()
        if self.metric not in get_args(Metric):
            raise self._refuse("metric", f"Use one of {', '.join(get_args(Metric))}.")
        if self.compare not in COMPARISONS:
            raise self._refuse("compare", f"Use one of {', '.join(map(repr, COMPARISONS))}.")
        if not (is_number(self.threshold) and math.isfinite(self.threshold)):
            raise self._refuse("threshold", "Use a finite number.")
        self._to_seconds("window")
        set_fields(self, threshold=float(self.threshold), matching=self._filter("matching"))
        self._check_metric()
        check_against_classes(self)

    def _check_metric(self) -> None:
        metric = self.metric
        if bool(self.matching) != (metric == "ratio"):
            raise self._refuse(
                "matching",
                "This filter is required for metric='ratio', and not allowed for other metrics.",
            )
        if (self.measurement is not None) != (metric in OF_A_FIELD):
            raise self._refuse(
                "measurement",
                "A field name is required for these metrics, and not allowed for others: "
                f"{', '.join(OF_A_FIELD)}.",
            )
        if (self.quantile is not None) != (metric == "percentile"):
            raise self._refuse(
                "quantile",
                "A quantile such as 0.99 is required for metric='percentile', and not allowed for "
                "other metrics.",
            )
        if self.quantile is not None and not (is_number(self.quantile) and 0 <= self.quantile <= 1):
            raise self._refuse("quantile", "Use a number between 0 and 1, such as 0.99 for p99.")
        if not is_whole(self.min_events, 1):
            raise self._refuse("min_events", "Use a positive integer.")
        counts = metric in ("count", "rate")
        if counts and self.compare[0] == ">" and COMPARISONS[self.compare](0.0, self.threshold):
            raise self._refuse(
                "threshold", "The alert would fire even with no events. Raise the threshold."
            )
        if counts and self.min_events > 1:
            raise self._refuse(
                "min_events", f"It does not apply to a {metric}. Raise the threshold instead."
            )


@dataclass(frozen=True, kw_only=True)
class PatternRule(Rule):
    """Fires on one or more events; is resolved by another event or after a quiet period.

    An event that resolves the alert does not count towards firing. The count restarts at 0 when the
    condition ends.

    Args:
        count: The number of matching events that fire the alert.
        window: Seconds (inclusive) within which these events must occur; required if `count` is
            above 1.
        resolve_on: The events that end the condition, for the same group of `by`. Defaults to
            `event` if `resolve_where` is given.
        resolve_where: A filter on the fields of these events.
        quiet_period: The condition also ends after more than this many seconds without a matching
            event.

    Examples:
        >>> from foundation_lab import Simulation
        >>> from foundation_lab.alerting import PatternRule, backtest
        >>> sim = Simulation(seed=1)
        >>> _ = [sim.call_at(time, lambda: sim.telemetry.emit("job.failed")) for time in (1, 2)]
        >>> sim.run(until=60)
        >>> rule = PatternRule(name="Failed", event="job.failed", quiet_period=30)
        >>> backtest(sim.recording, [rule]).episodes["firing_at"].to_list()
        [1.0]
    """

    count: Whole = 1
    window: PositiveSeconds | None = None
    resolve_on: EventName | None = None
    resolve_where: Mapping[str, Any] = field(default_factory=dict)
    quiet_period: PositiveSeconds | None = None

    def __post_init__(self) -> None:
        """Normalise and validate the arguments."""
        super().__post_init__()
        if not is_whole(self.count, 1):
            raise self._refuse("count", "Use a positive integer.")
        set_fields(self, count=int(self.count))
        if (self.window is None) != (self.count == 1):
            raise self._refuse(
                "window",
                "A window is required if count is greater than 1, and not allowed otherwise.",
            )
        self._to_seconds(*given(self, "window", "quiet_period"))
        set_fields(self, resolve_where=self._filter("resolve_where"))
        if self.resolve_on is None and self.resolve_where:
            set_fields(self, resolve_on=self.event)
        if self.resolve_on is not None:
            set_fields(self, resolve_on=event_pattern(self.resolve_on))
        if self.resolve_on is None and self.quiet_period is None:
            raise self._refuse(
                "resolve_on", "The alert would never resolve. Set resolve_on or quiet_period."
            )
        check_against_classes(self)

    @property
    def patterns(self) -> tuple[EventName, ...]:
        """The patterns of the events that the rule evaluates."""
        return (self.event,) if self.resolve_on is None else (self.event, self.resolve_on)


def selections_of(rule: ThresholdRule | PatternRule) -> list[Selection]:
    """Return the events that a rule reads, each with its measurement and its filtered fields."""

    def selection(
        event: EventName, filtered: list[str], measurement: str | None = None
    ) -> Selection:
        optional = tuple(name for name in (*filtered, *rule.by) if name not in STAMP_FIELDS)
        required = () if measurement is None else (measurement,)
        return Selection(f"Rule {rule.name!r}", dotted(event), required, optional)

    if isinstance(rule, ThresholdRule):
        return [selection(rule.event, [*rule.where, *rule.matching], rule.measurement)]
    ends = [] if rule.resolve_on is None else [selection(rule.resolve_on, [*rule.resolve_where])]
    return [selection(rule.event, [*rule.where]), *ends]


def texts_of(rule: ThresholdRule | PatternRule) -> list[WantedTexts]:
    """Return the texts that a rule's filters name, for each of its patterns."""
    first, *ends = selections_of(rule)
    if isinstance(rule, ThresholdRule):
        return [WantedTexts(first, rule.where, rule.matching)]
    return [WantedTexts(first, rule.where), *(WantedTexts(end, rule.resolve_where) for end in ends)]


def readers_of(rule: ThresholdRule | PatternRule) -> list[EventReader]:
    """Return a rule's patterns, each with the fields that an event needs in order to count."""
    title, fields = f"Rule {rule.name!r}", filtered_fields(rule.where)
    if isinstance(rule, ThresholdRule):
        return [EventReader(title, rule.event, (*fields, *filter(None, [rule.measurement])))]
    ends = [
        EventReader(title, end, filtered_fields(rule.resolve_where)) for end in rule.patterns[1:]
    ]
    return [EventReader(title, rule.event, fields), *ends]


def check_against_classes(rule: ThresholdRule | PatternRule, *, in_scenario: bool = False) -> None:
    """Check a rule's names and fields, wherever the event classes are the only possible source.

    That is always so in a scenario file, which has no application code to reuse a built-in name.
    """
    for selection in selections_of(rule):
        if in_scenario or declared_class(selection.event) is not None:
            check_fields(selection.event, selection.optional)
            check_fields(selection.event, selection.required, numeric=True)


def unique(rules: Sequence[AnyRule]) -> tuple[AnyRule, ...]:
    """Return the rules as a tuple.

    Raises:
        ValueError: Two rules have the same name.
    """
    names = [rule.name for rule in rules]
    for name in names:
        if names.count(name) > 1:
            raise ValueError(f"Two rules are named {name!r}. Use a unique name for each rule.")
    return tuple(rules)

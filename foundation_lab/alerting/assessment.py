"""How well alert rules find known incidents, and how often they notify people."""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field
from itertools import pairwise
from typing import TYPE_CHECKING, Any, Final, NamedTuple, cast

from foundation_lab.alerting.history import AlertHistory
from foundation_lab.alerting.notifying.notifiers import Receiver
from foundation_lab.alerting.notifying.routing import AlertDelivery
from foundation_lab.documents.card import Card
from foundation_lab.documents.result import Result
from foundation_lab.documents.table import Table
from foundation_lab.recording.inputs.opening import opened
from foundation_lab.telemetry.events.fault import Cleared, Injected
from foundation_lab.units.clock import WallClock
from foundation_lab.units.instants import passed, reached
from foundation_lab.units.quantities import seconds
from foundation_lab.units.values import NUMBER, SECONDS, SHARE

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence
    from pathlib import Path

    import polars as pl

    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.recording.events import Events
    from foundation_lab.units.clock import Moment

GRACE: Final = 300.0
"""The default time for which the effects of an incident may last, in seconds."""

WEEK: Final = 7 * 86_400.0

LEAST_DAYS: Final = 3
"""The length of a history from which its pages are converted to pages a week."""


class Incident(NamedTuple):
    """A time at which alerts are wanted.

    Attributes:
        start: When it began, in seconds.
        end: When it ended.
        name: What happened.
    """

    start: float
    end: float
    name: str = ""


def known_faults(recording: Events | str | Path, gap: float = GRACE) -> list[Incident]:
    """Return the faults that were injected during a run as incidents.

    Faults that overlap, or follow each other within `gap` seconds, are one incident.

    Examples:
        >>> from foundation_lab import Backend, Crash, Simulation, inject
        >>> from foundation_lab.alerting import known_faults
        >>> sim = Simulation(seed=1)
        >>> _ = inject(sim, Backend(sim, "db", service_time=0.1), Crash(start=10, down_for=5))
        >>> sim.run(until=60)
        >>> [(each.start, each.end) for each in known_faults(sim.recording)]
        [(10.0, 15.0)]
    """
    recording = opened(recording)
    gap = seconds(gap, "gap")
    until = recording.facts.until
    cleared = dict(recording.frame(Cleared).select("fault_id", "time").iter_rows())
    injected = recording.frame(Injected).select("time", "fault_id", "kind", "service")
    found: list[Incident] = []
    for start, fault_id, kind, service in injected.iter_rows():
        end, name = cleared.get(fault_id, until), f"{kind} {service}"
        if found and reached(start, found[-1].end + gap):
            last = found[-1]
            names = last.name if name in last.name.split(", ") else f"{last.name}, {name}"
            found[-1] = Incident(last.start, max(last.end, end), names)
        else:
            found.append(Incident(start, end, name))
    return found


_UNITS: Final = {
    **dict.fromkeys(["recall", "precision"], SHARE),
    **dict.fromkeys(["time_to_detect", "time_to_resolve", "duration"], SECONDS),
    "pages_a_week": NUMBER,
}


@dataclass(frozen=True, repr=False)
class Assessment(Result):
    """Sets of alert rules beside each other.

    An alert is *useful* if it begins to fire during an incident, or within the grace period after
    it. An incident is *found* if a useful alert is firing during that incident or its grace period.

    Attributes:
        summary: One row for each set: rules (the set's name); incidents, found, recall (found /
            incidents); alerts, useful, precision (useful / alerts); time_to_detect (mean seconds
            from the start of an incident to its first alert), time_to_resolve (mean seconds from
            the end of an incident until its last alert is resolved); flapping (alerts that fired
            again within the grace period after they were resolved); pages_a_week (notifications
            about firing alerts, or the alerts themselves if there was no notifier; null for runs
            shorter than 3 days); false_alarms (alerts that were not useful). A share or mean over
            zero items is null. A notification to several notifiers counts as one page.
        incidents: One row for each set and incident: rules, incident, start, end, alerts,
            time_to_detect (null if it was not found), time_to_resolve (null if an alert was never
            resolved).
        alerts: One row for each set and alert that fired: rules, rule, alert_id, severity, start,
            end (null if it was never resolved), duration, useful.
        by_rule: As `summary`, with one row for each set and rule, and the column rule.
    """

    summary: pl.DataFrame
    incidents: pl.DataFrame
    alerts: pl.DataFrame
    by_rule: pl.DataFrame = field(default_factory=lambda: _frame([], _BY_RULE))

    _title = "Alert assessment"

    @property
    def frame(self) -> pl.DataFrame:
        """The same as `summary`."""
        return self.summary

    @property
    def _card(self) -> Card:
        headline = "Incidents detected by each rule set, and how many alerts were useful."
        return Card(headline, Table.of_frame(self.summary, _UNITS, name="alert assessment"))

    def _chart(self) -> Chart:
        from foundation_lab.alerting.charts import assessment  # noqa: PLC0415  (loads polars)

        return assessment(self)


def assess(
    histories: AlertHistory | Mapping[str, AlertHistory],
    incidents: Iterable[tuple[Moment, Moment] | tuple[Moment, Moment, str]] | pl.DataFrame,
    *,
    grace: float = GRACE,
) -> Assessment:
    """Compare alerts with the incidents of the same time.

    Args:
        histories: The alerts of `backtest`, `backtest_series` or a `Watch`; for several sets of
            rules, a mapping from their names.
        incidents: Start, end and optionally the name of each incident, for instance from
            `known_faults`. Times are seconds or, if the recording has a date, dates or times of day
            as in `WallClock.seconds`. Or a frame with the columns `start`, `end` and optionally
            `name` or `symptom`, such as the `incidents` of `lab.investigate`.
        grace: How long the effects of an incident may last, in seconds.

    Raises:
        ValueError: An incident ends before it begins, or has a date and the recording has none.

    Examples:
        >>> from foundation_lab.alerting import AlertRule, assess, backtest_series
        >>> from foundation_lab.telemetry.metrics import Series
        >>> depth = Series("depth", {"queue": "mail"}, [0, 60, 120, 180], [5, 200, 200, 5])
        >>> history = backtest_series([depth], [AlertRule("Full", "depth > 100")], until=180)
        >>> found = assess(history, [(40, 150, "stalled consumer")])
        >>> found.summary.select("found", "time_to_detect", "false_alarms").rows()
        [(1, 20.0, 0)]
    """
    grace = seconds(grace, "grace")
    sets = {"rules": histories} if isinstance(histories, AlertHistory) else dict(histories)
    clock = next((history.clock for history in sets.values()), WallClock())
    known = sorted(
        Incident(clock.seconds(each[0], "incident"), clock.seconds(each[1], "incident"), *each[2:])
        for each in _rows_of(incidents)
    )
    for each in known:
        if not reached(each.start, each.end):
            raise ValueError(
                f"Incident {each.name!r} ends at {each.end:g}, before it starts at {each.start:g}."
            )
    summary, of_incidents, of_alerts, of_rules = [], [], [], []
    for name, history in sets.items():
        alerts = _alerts(history, known, grace)
        found = [_found(each, alerts, grace) for each in known]
        pages = _pages(history, alerts)
        summary.append((name, *_summary(alerts, found, grace, _weekly(len(pages), history))))
        counts = Counter(rule for rules in pages for rule in rules)
        own: dict[str, list[_Alert]] = {rule.name: [] for rule in history.rules}
        for alert in alerts:
            own.setdefault(alert.rule, []).append(alert)
        for rule, fired in own.items():
            alone = [_found(each, fired, grace) for each in known]
            weekly = _weekly(counts[rule], history)
            of_rules.append((name, rule, *_summary(fired, alone, grace, weekly)))
        of_incidents += [
            (name, each.name, each.start, each.end, *figures)
            for each, figures in zip(known, found, strict=True)
        ]
        of_alerts += [(name, *alert) for alert in alerts]
    return Assessment(
        _frame(summary, _SUMMARY),
        _frame(of_incidents, _INCIDENTS),
        _frame(of_alerts, _ALERTS),
        _frame(of_rules, _BY_RULE),
    )


def _rows_of(incidents: Iterable[Sequence[Any]] | pl.DataFrame) -> Iterable[Sequence[Any]]:
    """Return start, end and optionally the name of each incident."""
    from foundation_lab.recording.frames.dataframes import is_frame, to_polars  # noqa: PLC0415  (polars)

    if not is_frame(incidents):
        return cast("Iterable[Sequence[Any]]", incidents)
    frame = to_polars(incidents)
    if not {"start", "end"} <= set(frame.columns):
        raise ValueError(f"incidents must have 'start' and 'end' columns, got {frame.columns}.")
    names = [each for each in ("name", "symptom") if each in frame.columns]
    rows = frame.select("start", "end", *names[:1]).iter_rows()
    return [(start, end, *map(str, filter(None, name))) for start, end, *name in rows]


class _Alert(NamedTuple):
    rule: str
    alert_id: str
    severity: str
    start: float
    end: float | None
    duration: float
    useful: bool


class _Found(NamedTuple):
    alerts: int
    time_to_detect: float | None
    time_to_resolve: float | None


def _alerts(history: AlertHistory, known: Sequence[Incident], grace: float) -> list[_Alert]:
    columns = ("rule", "alert_id", "severity", "firing_at", "resolved_at", "duration")
    fired = history.episodes.drop_nulls("firing_at").select(columns).sort("firing_at")
    return [
        _Alert._make((*row, any(_during(row[3], each, grace) for each in known)))
        for row in fired.iter_rows()
    ]


def _during(time: float, incident: Incident, grace: float) -> bool:
    return reached(incident.start, time) and reached(time, incident.end + grace)


def _found(incident: Incident, alerts: Sequence[_Alert], grace: float) -> _Found:
    own = [
        alert
        for alert in alerts
        if alert.useful
        and reached(alert.start, incident.end + grace)
        and (alert.end is None or passed(incident.start, alert.end))
    ]
    if not own:
        return _Found(0, None, None)
    ends = [alert.end for alert in own if alert.end is not None]
    late = max(0.0, max(ends) - incident.end) if len(ends) == len(own) else None
    return _Found(len(own), max(0.0, own[0].start - incident.start), late)


def _summary(
    alerts: Sequence[_Alert], found: Sequence[_Found], grace: float, pages_a_week: float | None
) -> tuple[Any, ...]:
    detected = [each.time_to_detect for each in found if each.time_to_detect is not None]
    resolved = [each.time_to_resolve for each in found if each.time_to_resolve is not None]
    useful = sum(alert.useful for alert in alerts)
    return (
        len(found),
        len(detected),
        _share(len(detected), len(found)),
        len(alerts),
        useful,
        _share(useful, len(alerts)),
        _share(sum(detected), len(detected)),
        _share(sum(resolved), len(resolved)),
        _flapping(alerts, grace),
        pages_a_week,
        len(alerts) - useful,
    )


def _pages(history: AlertHistory, alerts: Sequence[_Alert]) -> list[set[str]]:
    """Return the rules in each notification about firing alerts; to several notifiers, it is one.

    Reminders and escalations are notifications, too. Without notifiers, each alert counts.
    """
    if not history.notifies:
        return [{alert.rule} for alert in alerts]
    nobody = {
        each.name for each in history.notifiers if isinstance(each, Receiver) and not each.kinds
    }
    pages = {
        (step.time, step.group or step.transition.alert_id): {each.rule for each in step.firing}
        for step in history.steps
        if isinstance(step, AlertDelivery) and step.firing and step.notifier not in nobody
    }
    return list(pages.values())


def _weekly(pages: int, history: AlertHistory) -> float | None:
    length = history.until - history.start
    return pages * WEEK / length if reached(LEAST_DAYS * 86_400, length) else None


def _flapping(alerts: Iterable[_Alert], grace: float) -> int:
    series: dict[str, list[_Alert]] = {}
    for alert in alerts:
        series.setdefault(alert.alert_id.rpartition("#")[0], []).append(alert)
    return sum(
        earlier.end is not None and reached(later.start, earlier.end + grace)
        for same in series.values()
        for earlier, later in pairwise(same)
    )


def _share(part: float, whole: float) -> float | None:
    return part / whole if whole else None


_SUMMARY = (
    "rules",
    "incidents",
    "found",
    "recall",
    "alerts",
    "useful",
    "precision",
    "time_to_detect",
    "time_to_resolve",
    "flapping",
    "pages_a_week",
    "false_alarms",
)
_BY_RULE: tuple[str, ...] = ("rules", "rule", *_SUMMARY[1:])
_INCIDENTS = ("rules", "incident", "start", "end", "alerts", "time_to_detect", "time_to_resolve")
_ALERTS = ("rules", *_Alert._fields)


def _frame(rows: Sequence[tuple[Any, ...]], columns: Sequence[str]) -> pl.DataFrame:
    import polars as pl  # noqa: PLC0415  (slow to import, and a running simulation has no need)

    from foundation_lab.documents.frames import with_units  # noqa: PLC0415  (the same)

    kinds: dict[str, Any] = dict.fromkeys(
        ("rules", "incident", "rule", "alert_id", "severity"), pl.String
    )
    kinds |= dict.fromkeys(("incidents", "found", "alerts", "flapping", "false_alarms"), pl.Int64)
    kinds["useful"] = pl.Boolean if columns is _ALERTS else pl.Int64
    schema = {name: kinds.get(name, pl.Float64) for name in columns}
    return with_units(pl.DataFrame(list(rows), schema=schema, orient="row"), _UNITS)

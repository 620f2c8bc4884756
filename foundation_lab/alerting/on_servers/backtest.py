"""Alert rules evaluated on a period of a server.

The evaluator works in Unix time, so that ticks and the steps of subqueries are those of the server.
Its changes are then moved to seconds since the start of the period.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from typing import Any, Final, NamedTuple

from foundation_lab.alerting.evaluator import Pager
from foundation_lab.alerting.history import AlertHistory
from foundation_lab.alerting.notifying.recipients import Recipients, recipients_of
from foundation_lab.alerting.on_events.alert import Transition
from foundation_lab.alerting.on_series.evaluator import SeriesEvaluator
from foundation_lab.alerting.on_series.notes import some, time_text
from foundation_lab.alerting.on_series.rules import AlertRule, RuleGroup, alert_rules, series_rules
from foundation_lab.alerting.on_servers.notes import (
    first_data,
    on_missing_series,
    on_patterns_of_names,
    uncertain_rules,
    unmatched,
)
from foundation_lab.alerting.on_servers.pushdown import Cutter, interval_of, without_unread
from foundation_lab.alerting.on_servers.results import Results
from foundation_lab.alerting.on_servers.schedules import lead_of, phase_of, with_interval
from foundation_lab.alerting.promql import checked_version
from foundation_lab.errors import InvalidFile
from foundation_lab.formats.servers.connection import Denied, Refused, RequestFailed, ServerApi
from foundation_lab.formats.servers.period import QueryPeriod
from foundation_lab.formats.servers.prometheus import Prometheus
from foundation_lab.output.progress import Progress
from foundation_lab.telemetry.metrics.series import source_of
from foundation_lab.telemetry.promql.expression import Expression, as_expression, walk
from foundation_lab.telemetry.promql.selector import (
    LOOKBACK,
    WHOLE_PAST,
    Selector,
    Subquery,
    Window,
    reach,
)
from foundation_lab.units.clock import WallClock
from foundation_lab.units.instants import reached

_1970: Final = datetime(1970, 1, 1, tzinfo=UTC)

_USUAL_SCRAPE: Final = 60.0
"""The seconds after the first sample of a server within which each target is scraped."""

_UNCERTAIN: Final = (
    "alerts may be missing or last too long, because the server refused parts of the period; "
    "correct the expression, or give a shorter period"
)


def clock_of(period: QueryPeriod) -> WallClock:
    """Return the clock whose second 0 is the start of a period."""
    return WallClock(_1970 + timedelta(milliseconds=period.start), period.length)


def backtest_of_rules(
    url: str,
    period: tuple[Any, Any, Any],
    rules: Sequence[Any],
    to: Recipients,
    prometheus: int | None,
) -> AlertHistory:
    """Return the alerts of one set of rules, given the arguments of `QueryPeriod.of`."""
    return backtest_on_server(url, QueryPeriod.of(*period), {"": rules}, to, prometheus)[""]


def backtest_on_server(
    url: object,
    period: QueryPeriod,
    sets: Mapping[str, Sequence[Any]],
    to: Recipients | None = None,
    prometheus: int | None = None,
) -> dict[str, AlertHistory]:
    """Return the alerts of each set of rules; see `foundation_lab.alerting.backtest`.

    Raises:
        InvalidFile: A rule reads events, or the server has no data in the period.
        RequestFailed: The server does not have the API of Prometheus, or a request failed.
    """
    for rule in (rule for rules in sets.values() for rule in alert_rules(rules)):
        if not isinstance(rule, AlertRule):
            raise InvalidFile(
                f"Rule {rule.name!r} requires events, which a Prometheus server does not store. "
                "Use a PromQL rule, or backtest on a recording."
            )
    with ServerApi(url) as connection, Progress(connection.url, "queries") as progress:
        try:
            server = Prometheus(connection)
        except Refused as error:
            raise RequestFailed(
                f"No Prometheus API found at {connection.url} ({error.reason}). Use the base URL, "
                "without /api/v1."
            ) from None
        version = server.version if prometheus is None else checked_version(prometheus)
        backtest = _Backtest(server, sets, period, version, progress)
        histories = {name: backtest.history(name, own, to) for name, own in sets.items()}
    for history in histories.values():
        history.server = "; ".join((f"{server.name} at {connection.url}", *connection.notes))
    return histories


class _Evaluated(NamedTuple):
    """The changes within the period, in its seconds, and the notes of the evaluator."""

    changes: list[Transition]
    notes: tuple[str, ...]


class _Backtest:
    """Sets of rules on one server, which share its answers."""

    def __init__(
        self,
        server: Prometheus,
        sets: Mapping[str, Sequence[Any]],
        period: QueryPeriod,
        version: int,
        progress: Progress,
    ) -> None:
        self._server, self._period, self._version = server, period, version
        self._clock, self._progress, self._done = clock_of(period), progress, 0.0
        self._deployed, self._usual = server.groups(), server.evaluation_interval()
        self._groups = {
            name: [
                with_interval(group, self._deployed, self._usual)
                for group in without_unread(series_rules(rules))
            ]
            for name, rules in sets.items()
        }
        all_groups = [group for groups in self._groups.values() for group in groups]
        self._results: dict[tuple[Expression, float], Results] = {}
        cutter = Cutter(all_groups, self._usual)
        self._cut = {name: cutter.cut(own, self._results_of) for name, own in self._groups.items()}
        self._lead = round(1000 * max(map(lead_of, self._cut.values()), default=0.0))
        expressions = [expression for expression, _ in self._results]
        earliest = (
            period.start - self._lead - round(1000 * max(map(_reach, expressions), default=0))
        )
        begins = first_data(server, expressions, QueryPeriod(earliest, period.end))
        lacking = "samples"
        try:
            if begins is None and server.names(period):  # the rules' metrics get notes of their own
                begins = earliest
        except (Refused, Denied):  # only queries are allowed
            lacking = "samples for the rules' metrics"
        if begins is None:
            raise InvalidFile(
                f"{server.connection.url} has no {lacking} in the period "
                f"{self._clock.period(0, period.length, date=True)}"
            )
        self._data_begin = None if begins == earliest else begins
        self._first_tick = max(period.start - self._lead, begins)

    def history(self, name: str, given: Sequence[Any], to: Recipients | None) -> AlertHistory:
        """Return the alerts of one set."""
        groups, length, rules = self._cut[name], self._period.length, alert_rules(given)
        known = [phase_of(group, self._deployed) for group in groups]
        changes, notes = self._evaluated(groups, known, 0.0)
        borderline: list[Transition] = []
        if any(phase is None and group.rules for phase, group in zip(known, groups, strict=True)):
            others = self._evaluated(groups, known, 0.5).changes
            tolerance = max(map(interval_of, groups))
            borderline = unmatched(changes, others, length, tolerance)
            differing = [*borderline, *unmatched(others, changes, length, tolerance)]
            notes += tuple(_on_phase(differing, changes, others))
        notes += (*self._on_beginning(self._groups[name], changes), *self._of_server(groups))
        notes += tuple(on_patterns_of_names(series_rules(given)))
        if uncertain := uncertain_rules(groups):
            notes += (f"{_UNCERTAIN} (in {some(list(map(repr, uncertain)))})",)
        to = recipients_of(to or Recipients(), start=self._clock.start)
        pager = Pager(rules, to)
        steps = [step for change in changes for step in pager.change(change)]
        steps += pager.advance(length)
        history = AlertHistory(steps, rules, (0.0, length), notes, to=to, prometheus=self._version)
        history.clock = self._clock
        history.borderline = frozenset(each.alert_id for each in borderline)
        history.uncertain = frozenset(uncertain)
        return history

    def _results_of(self, expression: Expression, step: float) -> Results:
        if (expression, step) not in self._results:
            results = Results(
                self._server, expression, round(1000 * step), self._span, self._fetched
            )
            self._results[expression, step] = results
        return self._results[expression, step]

    def _span(self) -> tuple[int, int]:
        return self._period.start - self._lead, self._period.end

    def _fetched(self, share: float) -> None:
        self._done += share
        count = len(self._results)
        self._progress.update(self._done, count if self._done <= count else 2 * count)

    def _evaluated(
        self, groups: Sequence[RuleGroup], known: Sequence[int | None], share: float
    ) -> _Evaluated:
        """Evaluate groups; those without a known phase at a share of their interval."""
        phases = [
            share * interval_of(group) if phase is None else phase / 1000
            for group, phase in zip(groups, known, strict=True)
        ]
        evaluator = SeriesEvaluator(
            groups,
            source_of(()),
            start=self._first_tick / 1000,
            interval=self._usual,
            prometheus=self._version,
            phases=phases,
        )
        start, end = (each / 1000 for each in self._period)
        changes = _since(start, evaluator.evaluate(end))
        return _Evaluated(changes, evaluator.notes(WallClock(_1970, end)))

    def _on_beginning(
        self, groups: Sequence[RuleGroup], changes: Sequence[Transition]
    ) -> Iterator[str]:
        fired = [each for each in changes if each.state == "firing"]
        if earlier := [each for each in fired if not each.time]:
            yield f"alerts that fired before the period are shown from its start{_in(earlier)}"
        if self._data_begin is None:
            return
        begins = (self._data_begin - self._period.start) / 1000
        when = time_text(self._clock, 1000 * begins)
        if begins > LOOKBACK:
            yield f"the rules' data begin only at {when}, so no rule is evaluated before"
        windows = _windows(groups)
        if early := [
            each for each in fired if not reached(begins + windows[each.rule], each.since)
        ]:
            yield (
                f"an alert may be false, because its window reaches before {when}, when the "
                f"server's data begin{_in(early)}"
            )

    def _of_server(self, groups: Sequence[RuleGroup]) -> Iterator[str]:
        yield from on_missing_series(self._server, groups, QueryPeriod(*self._span()))
        for problem, query in self._server.problems.items():
            yield f"the server's response may be incomplete: {problem} (for {query})"
        for remark, query in self._server.remarks.items():
            yield f"the server notes: {remark} (for {query})"


def _since(start: float, changes: Sequence[Transition]) -> list[Transition]:
    """Return the changes of the alerts that last beyond a time, in seconds since that time."""

    def moved(time: float) -> float:
        return max(round(time - start, 3), 0.0)

    is_over = {"resolved", "inactive"}
    ended = {each.alert_id for each in changes if each.state in is_over and not moved(each.time)}
    return [
        replace(
            each,
            time=moved(each.time),
            since=moved(each.since),
            firing_at=None if each.firing_at is None else moved(each.firing_at),
        )
        for each in changes
        if each.alert_id not in ended
    ]


def _on_phase(
    differing: Sequence[Transition], changes: Sequence[Transition], others: Sequence[Transition]
) -> Iterator[str]:
    for rule in dict.fromkeys(each.rule for each in differing):
        shown, other = (
            sum((each.rule, each.state) == (rule, "firing") for each in own)
            for own in (changes, others)
        )
        yield (
            f"rule {rule!r} is borderline: its alerts depend on the second of evaluation "
            f"({shown} as shown, {other} half an interval later), which is known only once its "
            "group is deployed"
        )


def _reach(expression: Expression) -> float:
    """Return how far an expression looks back from each tick; ``@`` names a fixed time instead."""
    back = reach(expression)
    return back if back < WHOLE_PAST else 0.0


def _windows(groups: Sequence[RuleGroup]) -> dict[str, float]:
    """Return for each rule the seconds of its windows and offsets, also through recording rules."""
    found: dict[str, float] = {}
    for rule in (rule for _ in range(2) for group in groups for rule in group.rules):
        expression = as_expression(rule.expr)
        parts = list(walk(expression))
        read = (found.get(each.name, 0.0) for each in parts if isinstance(each, Selector))
        windows = (each.length for each in parts if isinstance(each, Window | Subquery))
        offsets = (each.offset for each in parts if isinstance(each, Selector | Subquery))
        own = max(windows, default=_USUAL_SCRAPE if "absent" in str(expression) else 0.0)
        found[rule.name] = own + max(offsets, default=0.0) + max(read, default=0.0)
    return found


def _in(changes: Sequence[Transition]) -> str:
    return f" (in {some(list(dict.fromkeys(repr(each.rule) for each in changes)))})"

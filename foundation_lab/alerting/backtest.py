"""Backtesting, which evaluates alert rules against a recording or a server's history."""

from __future__ import annotations

from collections import deque
from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from math import inf, nextafter
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from foundation_lab._interface.suggestions import explains_keywords
from foundation_lab.alerting.consumers import note_on_consumers
from foundation_lab.alerting.evaluator import Pager
from foundation_lab.alerting.history import AlertHistory
from foundation_lab.alerting.notifying.recipients import Recipients, recipients_of, unix_time
from foundation_lab.alerting.on_events.recorded_events import observations
from foundation_lab.alerting.on_series.rules import (
    EVERY,
    AlertRule,
    RecordingRule,
    alert_rules,
    default_interval,
    series_rules,
)
from foundation_lab.alerting.promql import PROMETHEUS, checked_version
from foundation_lab.alerting.sources import Queryable, SeriesOfImport, epoch_of, series_and_end
from foundation_lab.errors import UnknownName, warn
from foundation_lab.output.reservation import expanded
from foundation_lab.recording.events import Events
from foundation_lab.recording.inputs.opening import opened
from foundation_lab.recording.missing_data.cautions import gaps_in
from foundation_lab.recording.reprs import sample_text
from foundation_lab.recording.time_arguments import reads_times, seconds_for
from foundation_lab.telemetry.events.alert import Acknowledged
from foundation_lab.telemetry.metrics.series import source_of
from foundation_lab.telemetry.pattern import StoredName
from foundation_lab.telemetry.promql.expression import as_expression, walk
from foundation_lab.telemetry.promql.selector import LOOKBACK, Selector, reach
from foundation_lab.telemetry.spelling import is_misspelt
from foundation_lab.units.clock import WallClock
from foundation_lab.units.instants import passed
from foundation_lab.units.quantities import seconds

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    import polars as pl

    from foundation_lab.alerting.evaluator import Step
    from foundation_lab.alerting.notifying.routes import Inhibit, Route, Silence
    from foundation_lab.alerting.on_events.alert import Transition
    from foundation_lab.alerting.on_events.rules import PatternRule, ThresholdRule
    from foundation_lab.alerting.on_series.evaluator import SeriesEvaluator
    from foundation_lab.alerting.on_series.rules import RuleGroup
    from foundation_lab.telemetry.metrics.series import Series, SeriesSource
    from foundation_lab.telemetry.promql.expression import Expression
    from foundation_lab.units.clock import Moment

_MILLISECOND: Final = 0.001
"""The resolution of times in Prometheus, in seconds."""


@explains_keywords
@reads_times
def backtest(
    recording: Events | str | Path,
    rules: Sequence[ThresholdRule | PatternRule | AlertRule | RecordingRule | RuleGroup],
    *,
    routes: Sequence[Route] = (),
    notifiers: Sequence[str] = (),
    start: Moment = 0.0,
    end: Moment | None = None,
    last: float | str | None = None,
    first: int = 0,
    every: float = EVERY,
    inhibit: Sequence[Inhibit] = (),
    silences: Sequence[Silence] = (),
    recipients: Recipients | None = None,
    prometheus: int | None = None,
) -> AlertHistory:
    """Find the alerts that rules would have fired during a recorded run or on a server.

    The result matches that of a `Watch` with the same arguments on the same run, including the
    times of any acknowledgements. No notifications are sent, and only the data that the rules use
    is read.

    Args:
        recording: A recording, its path, or the URL of a Prometheus-compatible server.
        rules: Rules to evaluate. Their names must be unique.
        routes: Routes for alerts from rules that have no `notifiers`.
        notifiers: Names of all notifiers, for rules that have neither `notifiers` nor routes.
        start: Virtual time at which evaluation starts. Pass `Watch.start` to match a watch. For a
            server, a timestamp such as ``"2026-03-02T12:00"``, as an alternative to `last`.
        end: For a server, the timestamp at which the period ends. Defaults to now.
        last: For a server, the length of the period, such as ``"7d"``.
        first: Sequence number of the first event to evaluate. Pass `Watch.first` to match a watch.
        every: Sampling interval for series, in seconds, and the evaluation interval for rules
            outside a group. For a group with a 10 s interval, pass ``every=10`` to avoid stale
            samples.
        inhibit: Inhibition rules, by which one alert mutes others.
        silences: Silences, which mute alerts for a period.
        recipients: Notifiers, routes, inhibitions and silences as a single object, instead of the
            separate arguments.
        prometheus: Major Prometheus version whose semantics to follow, 3 or 2. Defaults to 3, or to
            the server's version.

    Returns:
        An `AlertHistory` of the alerts.

    Raises:
        ValueError: If two rules share a name, or the period is invalid.
        OSError: If a request to the server fails.
        UnknownName: If `notifiers` is not empty, and a rule or route names one that it lacks.

    Examples:
        >>> from foundation_lab import Simulation
        >>> from foundation_lab.alerting import AlertRule, backtest
        >>> sim = Simulation(seed=1)
        >>> _ = sim.call_at(20, lambda: sim.telemetry.emit("disk.failed"))
        >>> sim.run(until=60)
        >>> history = backtest(sim.recording, [AlertRule("Disk", "disk_failed_total > 0")])
        >>> history.episodes.select("rule", "firing_at").rows()
        [('Disk', 30.0)]

    Notes:
        **Recordings.** No sample is taken at the very end of a run, so a rule group that is due
        then reads the most recent samples. For imports, rules can also read the imported metrics.
        Because there is no history before an import starts, a rule that missing history could
        trigger, such as ``increase(orders[1h]) < 10``, does not fire until its window has filled,
        and a note reports if that made a difference. A mean, quantile or ratio fires earlier only
        if its first full window also meets the condition. An imported series with a regular step
        above five minutes keeps each value until the next sample or stale marker.

        **Servers.** With ``backtest("http://localhost:9090", rules, last="7d")``, Prometheus
        evaluates the expressions and no raw samples are fetched. The recording rules that you pass,
        and ``ALERTS``, are computed locally, so the rules do not need to be deployed. A group with
        the same name and interval as a deployed group is evaluated at the same ticks. Other groups
        are evaluated both at multiples of their interval and halfway between, and alerts that
        differ are listed in `AlertHistory.borderline`. Times are relative to the start of the
        period, server warnings are in `AlertHistory.failures`, and ``query`` in templates sees only
        the rules' own series. See `formats.read` for headers and caching.

        If an operator requires a one-to-one match but several series match, a note is added and the
        rule's alerts keep their state until the conflict ends. An invalid annotation in a rule file
        also adds a note, and is used verbatim.
    """
    if isinstance(recording, str) and not expanded(recording).exists():
        from foundation_lab.alerting.on_servers.backtest import backtest_of_rules  # noqa: PLC0415  (an add-on)

        to = recipients_of(recipients, notifiers, routes, inhibit, silences)
        return backtest_of_rules(recording, (last, start or None, end), rules, to, prometheus)
    recording = opened(recording)
    if last is not None or end is not None:
        raise ValueError(
            "last= and end= only apply to a server. For a recording, use Recording.between()."
        )
    start, every = recording.clock.seconds(start, "start"), seconds(every, "every")
    to = recipients_of(
        recipients, notifiers, routes, inhibit, silences, start=recording.facts.start
    )
    prometheus = checked_version(PROMETHEUS if prometheus is None else prometheus)
    changes, failures = _changes(
        recording, rules, start, every, prometheus, epoch=unix_time(to.start)
    )
    failures += note_on_consumers(recording, rules)
    rules = alert_rules(rules)
    pager = Pager(rules, to, start)
    acknowledged = _acknowledged(recording, first)
    until = max(recording.facts.until, start)
    steps: list[Step] = []
    on_events = [rule for rule in rules if not isinstance(rule, AlertRule)]
    for observation in observations(recording, on_events):
        if observation.sequence >= first and observation.time >= start:
            while acknowledged and acknowledged[0][0] < observation.sequence:
                steps += _acknowledge(pager, changes, *acknowledged.popleft()[1:])
            steps += _changed(pager, changes, observation.time)
            steps += pager.feed(observation)
            until = max(until, observation.time)
    for _, time, alert_id in acknowledged:
        steps += _acknowledge(pager, changes, time, alert_id)
    steps += _changed(pager, changes, inf)
    steps += pager.advance(until)
    if sample := sample_text(recording.facts):
        effect = "rules on their counts and rates see too few, and other rules see more noise"
        failures += (f"the calls are {sample}, and were not scaled up: {effect}",)
    history = AlertHistory(steps, rules, (start, until), failures, to=to, prometheus=prometheus)
    history._gaps = tuple(gaps_in(recording.facts).values())
    return history


def backtest_series(
    source: SeriesSource | Sequence[Series],
    rules: Sequence[AlertRule | RecordingRule | RuleGroup],
    *,
    until: float,
    start: float = 0.0,
    every: float | None = None,
    routes: Sequence[Route] = (),
    notifiers: Sequence[str] = (),
    inhibit: Sequence[Inhibit] = (),
    silences: Sequence[Silence] = (),
    recipients: Recipients | None = None,
    prometheus: int = PROMETHEUS,
) -> AlertHistory:
    """Return the alerts that rules would have raised on series, for instance imported ones.

    The value ``STALE`` of `foundation_lab.alerting.promql.blocks` marks the end of a series.
    `ImportedSeries` are treated as in `backtest`. Other series count as complete, as in tests with
    promtool; if their past is missing, set `start` to their beginning plus the longest window.

    Args:
        source: The series, or an object with the method of `SeriesSource`.
        rules: The rules.
        until: The time of the last evaluation in seconds.
        start: The time of the first evaluation.
        every: The seconds between two evaluations of rules without their own interval; by default
            as in `backtest`: 60 for groups, and 15 for rules that are in no group.
        routes: As in `backtest`.
        notifiers: As in `backtest`.
        inhibit: As in `backtest`.
        silences: As in `backtest`.
        recipients: As in `backtest`.
        prometheus: As in `backtest`.

    Raises:
        ValueError: Samples are not sorted by time.
        TypeError: A rule reads events, or `source` is a recording.

    Examples:
        >>> from foundation_lab.alerting import AlertRule, backtest_series
        >>> from foundation_lab.telemetry.metrics import Series
        >>> depth = Series("depth", {"queue": "mail"}, [0, 60, 120, 180], [5, 200, 200, 5])
        >>> history = backtest_series([depth], [AlertRule("Full", "depth > 100")], until=180)
        >>> history.episodes.select("key", "firing_at", "resolved_at").rows()
        [('queue=mail', 60.0, 180.0)]
    """
    from foundation_lab.alerting.on_series.evaluator import SeriesEvaluator  # noqa: PLC0415  (numpy)

    if isinstance(source, Events | str | Path):
        raise TypeError(
            f"Expected time series, got {type(source).__name__}. For a recording or its path, "
            "call alerting.backtest(recording, rules)."
        )
    start, until = seconds(start, "start"), seconds(until, "until")
    interval = None if every is None else seconds(every, "every")
    to = recipients_of(recipients, notifiers, routes, inhibit, silences)
    new_evaluator = partial(
        SeriesEvaluator,
        rules,
        source_of(source),
        every=EVERY if interval is None else interval,
        start=start,
        interval=interval,
        prometheus=prometheus,
        begins=0.0 if _is_imported(source) else None,
    )
    alerts = alert_rules(rules)
    for rule in alerts:
        if not isinstance(rule, AlertRule):
            raise TypeError(
                f"Rule {rule.name!r} requires events, not time series. Call backtest() with a "
                "recording."
            )
    pager = Pager(alerts, to, start)
    evaluator, changes = _evaluated(new_evaluator, until)
    steps = [step for change in changes for step in pager.change(change)]
    steps += pager.advance(until)
    notes = evaluator.notes(WallClock.of(to.start, until))
    return AlertHistory(steps, alerts, (start, until), notes, to=to, prometheus=prometheus)


def _changes(
    recording: Events,
    rules: Sequence[Any],
    start: float,
    every: float,
    prometheus: int,
    *,
    epoch: float,
) -> tuple[deque[Transition], tuple[str, ...]]:
    """Return the changes of the alerts over series, and what kept rules from a result."""
    groups = series_rules(rules, every)
    if not groups:
        return deque(), ()
    from foundation_lab.alerting.on_series.evaluator import SeriesEvaluator  # noqa: PLC0415  (numpy)

    samples = recording.samples(seconds_for(recording, every))
    source: SeriesSource = samples
    facts, begins = recording.facts, None
    # Events are sampled at the multiples of `every`, but not at the very end of the recording.
    lacks_last_sample = round(facts.until * 1000) % round(every * 1000) == 0
    if facts.files:
        source = of_import = SeriesOfImport(recording, samples)
        imported = of_import.imported
        begins = recording.lazy().select("time").head(1).collect().item()
        lacks_last_sample &= not imported.names
    new_evaluator = partial(
        SeriesEvaluator,
        groups,
        source,
        every=every,
        start=start,
        prometheus=prometheus,
        epoch=epoch,
        begins=begins,
    )
    if lacks_last_sample:
        evaluator, found = _evaluated(new_evaluator, facts.until - _MILLISECOND)
        found += evaluator.finish(facts.until)
    else:
        evaluator, found = _evaluated(new_evaluator, facts.until)
    notes = evaluator.notes(recording.clock)
    if facts.files and imported.names:
        outside = _outside_metrics(recording, imported, evaluator.rules, found)
        notes += outside or _outside_downloads(recording, evaluator.rules, found, every)
    else:
        for expression in evaluator.expressions:
            samples.warn_about(expression)
    return deque(found), notes


def _evaluated(
    new_evaluator: Callable[..., SeriesEvaluator], until: float
) -> tuple[SeriesEvaluator, list[Transition]]:
    """Evaluate all ticks; a second time if alerts came from partly filled windows."""
    evaluator = new_evaluator()
    changes = evaluator.evaluate(until)
    if confirmations := evaluator.confirmations(until):
        evaluator = new_evaluator(confirmations=confirmations)
        changes = evaluator.evaluate(until)
    return evaluator, changes


def _outside_metrics(
    recording: Events, metrics: SeriesSource, rules: Sequence[AlertRule], found: list[Transition]
) -> tuple[str, ...]:
    """Return a note on alerts from times that imported logs cover, but imported metrics do not."""
    from foundation_lab.recording.manifest.schema import SAMPLE  # noqa: PLC0415  (slow to import)

    times = recording.frame(SAMPLE)["time"]
    first, last, until = times[0], times[-1], recording.facts.until
    beginning = recording.lazy().select("time").head(1).collect().item()
    begin_later = passed(beginning + LOOKBACK, now=first)
    end_earlier = passed(last + LOOKBACK, now=until)
    concerned = []
    for rule in rules if begin_later or end_earlier else ():
        expression = as_expression(rule.expr)
        began = [each.since for each in found if (each.rule, each.state) == (rule.name, "firing")]
        too_early = begin_later and min(began, default=inf) < first + reach(expression)
        too_late = end_earlier and max(began, default=-inf) >= last
        names = (part.name for part in walk(expression) if isinstance(part, Selector))
        if (too_early or too_late) and any(any(metrics.select(n, first, last)) for n in names):
            concerned.append(repr(rule.name))
    note = (
        f"the imported metrics cover only {recording.clock.period(first, last, date=True)}, so "
        f"alerts at the edges or outside may be false (in {', '.join(concerned)})"
    )
    return (note,) if concerned else ()


def _outside_downloads(
    recording: Events, rules: Sequence[AlertRule], found: list[Transition], every: float
) -> tuple[str, ...]:
    """Return notes on alerts from times that other files cover, but the rule's metric does not.

    Files that are downloaded one after the other seldom cover the same period.
    """
    import polars as pl  # noqa: PLC0415  (slow to import, as is the module below)

    from foundation_lab.recording.manifest.schema import SAMPLE  # noqa: PLC0415

    began: dict[str, list[float]] = {}
    for change in found:
        if change.state == "firing":
            began.setdefault(change.rule, []).append(change.since)
    if not began or len(recording.facts.files) == 1:
        return ()
    edges = {"first": pl.col("time").min(), "last": pl.col("time").max()}
    periods = recording.frame(SAMPLE, ["time", "metric"]).group_by("metric").agg(**edges)
    read = {
        rule.name: {
            each.name for each in walk(as_expression(rule.expr)) if isinstance(each, Selector)
        }
        for rule in rules
        if rule.name in began
    }
    notes = []
    for metric, first, last in periods.sort("metric").iter_rows():
        concerned = [
            repr(rule)
            for rule, metrics in read.items()
            if metric in metrics and (min(began[rule]) < first or max(began[rule]) > last + every)
        ]
        if concerned:
            notes.append(
                f"{metric} has samples only for {recording.clock.period(first, last, date=True)}; "
                f"alerts outside are false if no more was downloaded (in {', '.join(concerned)})"
            )
    return tuple(notes)


def _is_imported(source: SeriesSource | Sequence[Series]) -> bool:
    if isinstance(source, Sequence):
        return False
    from foundation_lab.recording.metrics.imported import ImportedSeries  # noqa: PLC0415  (slow to import)

    return isinstance(source, ImportedSeries | SeriesOfImport)


def _changed(pager: Pager, changes: deque[Transition], before: float) -> list[Step]:
    """Process the changes of alerts over series before a time."""
    steps: list[Step] = []
    while changes and changes[0].time < before:
        steps += pager.change(changes.popleft())
    return steps


def _acknowledged(recording: Events, first: int) -> deque[tuple[int, float, str]]:
    """Return the sequence number, time and id of each alert that was acknowledged."""
    name = Acknowledged.event_name
    if name not in recording.counts:
        return deque()
    rows = recording.frame(StoredName(name)).select("sequence", "time", "alert_id").iter_rows()
    return deque(row for row in rows if row[0] >= first)


def _acknowledge(
    pager: Pager, changes: deque[Transition], time: float, alert_id: str
) -> list[Step]:
    steps = _changed(pager, changes, nextafter(time, inf)) + pager.advance(time)
    with suppress(UnknownName):  # an alert of another rule
        pager.router.acknowledge(alert_id)
    return steps


# -- Results of expressions ------------------------------------------------------------------------


def query(
    expression: Expression | str,
    source: Queryable,
    *,
    until: float | None = None,
    start: float = 0.0,
    every: float = EVERY,
    prometheus: int = PROMETHEUS,
) -> pl.DataFrame:
    """Return the result of an expression at regular times.

    Args:
        expression: The expression, or a text in PromQL.
        source: A recording or its path, a list of series, or an object that finds them. A recording
            is sampled every 15 s; for a finer resolution, pass ``recording.samples(1)``.
        until: The time of the last value in seconds, included if it is a multiple of `every`.
            Defaults to the end of a recording, and is required for other sources.
        start: The time of the first value.
        every: The seconds between two values.
        prometheus: The major version of Prometheus whose results are calculated: 3 or 2.

    Returns:
        A frame with `time` (seconds), one column for each label, and `value`, sorted by time and
        labels. ``__name__`` is a column only if a selector has no metric name.

    Raises:
        ValueError: The text is not supported PromQL, or there is no result at some time because
            series match several others.

    Examples:
        >>> from foundation_lab.alerting import query
        >>> from foundation_lab.telemetry.metrics import Series
        >>> depth = Series("depth", {"queue": "mail"}, [0, 60, 120, 180], [5, 200, 200, 5])
        >>> query("sum(depth)", [depth], until=60, every=60).rows()
        [(0.0, 5.0), (60.0, 200.0)]
    """
    import numpy as np  # noqa: PLC0415  (slow to import, as are the modules below)
    import polars as pl  # noqa: PLC0415

    from foundation_lab.alerting.promql.evaluation import Evaluation  # noqa: PLC0415
    from foundation_lab.alerting.promql.store import SampleStore  # noqa: PLC0415

    start, every = seconds(start, "start"), seconds(every, "every")
    source, until = series_and_end(source, until)
    parsed: Expression = RecordingRule("query", expression).expr  # type: ignore[assignment]
    ticks = np.arange(round(start * 1000), round(until * 1000) + 1, round(every * 1000))
    names = sorted({part.name for part in walk(parsed) if isinstance(part, Selector)} - {""})
    _warn_of_mistakes(parsed, names, source)
    step = default_interval(EVERY, prometheus)
    store = SampleStore(
        source_of(source),
        names,
        reach(parsed),
        step,
        prometheus=prometheus,
        epoch=epoch_of(source),
        imported=_is_imported(source),
    )
    if len(ticks):
        store.read(int(ticks[0]), int(ticks[-1]))
    evaluation = Evaluation(store, ticks)
    with np.errstate(all="ignore"):
        keys, values, present = evaluation.vector(parsed)
    for reason, failed in evaluation.failures.items():
        raise ValueError(
            f"Cannot evaluate {parsed} at {ticks[failed.argmax()] / 1000:g} s: {reason}"
        )
    order = sorted(range(len(keys)), key=keys.__getitem__)
    places, rows = np.nonzero(present[order].T)
    labels = [dict(keys[row]) for row in order]
    nameless = any(isinstance(part, Selector) and not part.name for part in walk(parsed))
    names = sorted({name for each in labels for name in each if nameless or name != "__name__"})
    columns = {
        name: pl.Series([labels[row].get(name) for row in rows], dtype=pl.String) for name in names
    }
    found = pl.Series(values[order][rows, places], dtype=pl.Float64)
    return pl.DataFrame({"time": ticks[places] / 1000, **columns, "value": found})


def _warn_of_mistakes(
    expression: Expression, names: Iterable[str], source: SeriesSource | Sequence[Series]
) -> None:
    """Warn about typos and missing labels. Other unknown names are valid, as in `absent(up)`."""
    from foundation_lab.recording.metrics.samples import Samples  # noqa: PLC0415  (slow to import)
    from foundation_lab.recording.metrics.service import TelemetryService  # noqa: PLC0415

    if isinstance(source, SeriesOfImport) and not source.imported.names:
        source = source.of_events
    if isinstance(source, TelemetryService):
        with source._lock:
            source._samples.warn_about(expression)
    elif isinstance(source, Samples):
        source.warn_about(expression)
        for name in filter(source.unknown, names):
            if meant := next((each for each in source.names if is_misspelt(name, each)), None):
                warn(f"Unknown metric {name!r}. Did you mean {meant!r}?")

"""What happened during the time of a chart: faults, actions, warm-up, violations and alerts."""

from __future__ import annotations

import math
from dataclasses import replace
from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.charts.drawing.chart import AlertSpan, Lane
from foundation_lab.charts.drawing.labels import labels_of, short_labels
from foundation_lab.charts.drawing.texts import (
    ACTION_SIGN,
    LONGEST_TITLE,
    LONGEST_TOOLTIP,
    shortened,
)
from foundation_lab.charts.drawing.timeline import Timeline
from foundation_lab.charts.names import NameStyles
from foundation_lab.charts.palette import ACTION_COLOUR, GREY, RED, UNUSUAL_COLOUR
from foundation_lab.prose import CODE, code, plain
from foundation_lab.recording.counts_over_time import alert_spans, down_spans
from foundation_lab.recording.faults.names import name_faults
from foundation_lab.recording.faults.periods import fault_spans
from foundation_lab.recording.frames.dataframes import Backdrop
from foundation_lab.recording.sessions.absences import absences
from foundation_lab.units.formatting import count_text
from foundation_lab.units.values import Formatter

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator, Mapping, Sequence

    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.recording.events import Events

Span = tuple[float, float]

MAX_BANDS: Final = 240
"""A band or a gap would be invisible if it were shorter than the axis divided by this number."""

MAX_ALERTS: Final = 500
"""The largest number of alerts in a chart; the first ones are drawn."""

_MOST_LANES: Final = 8
"""With more, the faults of one kind share a lane, so that the ruler leaves room for the charts."""

_MOST_PERIODS: Final = 3
"""A fault that recurs more often is described by its count."""

_MOST_VIOLATIONS: Final = 3

_MOST_LABELS: Final = 12
"""With more, the ruler names only a few actions, which are a third of the axis apart."""

_MOST_MOMENTS: Final = 12
"""The lines of an action that recurs more often would hide the curves, so it gets only bars."""

_MOST_BARS: Final = 50
"""Those bars merge where they are closer than the axis divided by this number."""


def lanes_of(time: Timeline) -> list[Lane]:
    """Return the lanes of the run whose time an axis shows."""
    if time.backdrop is None or time.axis.range[0] is None:
        return []
    period = time.begin, time.begin + time.span
    write = Formatter(time.clock, time.in_model_time)
    if runs := time.backdrop.runs:
        lanes = lanes_of_runs(
            [
                (name, [*warm_up_lanes(own, period, write), *fault_lanes(own, period, write)])
                for name, own in runs
            ]
        )
        return lanes + action_lanes(runs, period, write)
    lanes = [*warm_up_lanes(time.backdrop, period, write)]
    if time.backdrop.injected:
        run = time.backdrop if time.recording is None else time.recording
        lanes += fault_lanes(run, period, write)
    lanes += action_lanes([("", time.backdrop)], period, write)
    if time.recording is None:  # the backdrop may stand for several seeds
        return lanes
    return [*lanes, *violation_lanes(time.backdrop, period, write)]


def fault_lanes(run: Events | Backdrop, period: Span, write: Formatter) -> list[Lane]:
    """Return a lane for each kind of fault and target, by their starts."""
    first, last = period
    faults = with_downtime(run).filter(pl.col("start") <= last, pl.col("end") >= first)
    targets: dict[tuple[str, str], list[Span]] = {}
    rows = faults.sort("start", maintain_order=True).select("kind", "service", "start", "end")
    for kind, service, start, end in rows.iter_rows():
        targets.setdefault((kind, service), []).append((start, end))
    lanes: dict[object, list[tuple[str, str]]] = {}
    for (kind, service), spans in targets.items():  # targets that are hit together share a lane
        lanes.setdefault((kind, *spans), []).append((kind, service))
    if len(lanes) > _MOST_LANES:
        lanes = {}
        for kind, service in targets:
            lanes.setdefault(kind, []).append((kind, service))
    return [
        _lane(name_faults(own), [span for one in own for span in targets[one]], period, write)
        for own in lanes.values()
    ]


def action_lanes(
    runs: Sequence[tuple[object, Backdrop | None]], period: Span, write: Formatter
) -> list[Lane]:
    """Return a lane for each label, and for each set of times that it has in some named runs.

    If those are too many, each label has one lane for all runs. If there are still too many, some
    labels along the axis keep theirs, and the others share one.
    """
    first, last = period
    times: dict[str, dict[str, list[float]]] = {}  # by label, and then by run
    for name, run in runs:
        for time, label in run.actions if run else ():
            if first <= time <= last:
                times.setdefault(label, {}).setdefault(str(name), []).append(time)

    def lane(what: str, moments: Sequence[float], names: Collection[str]) -> Lane:
        own = tuple(names) if len(names) < len(runs) else ()
        return _lane_of_action(what, sorted(moments), period, write)._replace(runs=own)

    labels = labels_of(_named_labels(times, period))
    apart, pooled = [], []
    for label, shown in labels.items():
        alike: dict[tuple[float, ...], list[str]] = {}
        for name, moments in times[label].items():
            alike.setdefault(tuple(moments), []).append(name)
        apart += [lane(code(shown), moments, names) for moments, names in alike.items()]
        every = sorted(set[float]().union(*alike))
        pooled.append(lane(code(shown), every, times[label]))
        if len(alike) > 1:  # no run has all these times
            period_of_all = period_text(every[0], every[-1], write)
            pooled[-1] = pooled[-1]._replace(times=f"{period_of_all}, varying by run")
    lanes = sorted(apart if len(apart) <= _MOST_LANES else pooled, key=lambda one: one.spans[0])
    if rest := [by_run for label, by_run in times.items() if label not in labels]:
        moments = [time for by_run in rest for time in set[float]().union(*by_run.values())]
        names = dict.fromkeys(name for by_run in rest for name in by_run)
        others = lane(count_text(len(moments), "other action"), moments, names)
        lanes.append(others._replace(times=period_text(min(moments), max(moments), write)))
    return lanes


def actions_text(lanes: Sequence[Lane]) -> str:
    """Return a clause that lists the actions among some lanes, or nothing if there are none."""
    names = "; ".join(lane.name for lane in lanes if lane.is_action)
    return names and f"actions: {names}"


def warm_up_lanes(run: Backdrop, period: Span, write: Formatter) -> Iterator[Lane]:
    """Yield the warm-up, if a period has some of it."""
    (first, last), end = period, run.warm_up
    if end is not None and end > first:
        times = write.span(run.horizon[0], end)
        yield Lane("warm-up", times, ((first, min(end, last)),), colour=GREY)


def violation_lanes(run: Backdrop, period: Span, write: Formatter) -> Iterator[Lane]:
    """Yield the moments at which the first few rules broke."""
    first, last = period
    within = sorted((time, rule) for rule, time in run.violations if first <= time <= last)
    for time, rule in within[:_MOST_VIOLATIONS]:
        yield Lane(f"× {code(rule)} violated", write.time(time), ((time, time),), colour=RED)


def lanes_of_runs(runs: Sequence[tuple[object, Sequence[Lane]]]) -> list[Lane]:
    """Return the lanes of some labelled runs. Those that not all runs have name their runs."""
    labels: dict[Lane, list[str]] = {}
    for label, lanes in runs:
        for lane in lanes:
            labels.setdefault(lane, []).append(str(label))
    return [
        lane if len(own) == len(runs) else lane._replace(runs=tuple(own))
        for lane, own in labels.items()
    ]


def placed(lanes: Sequence[Lane], time: Timeline) -> list[Lane]:
    """Return lanes as a chart has them: on its axis, and with short names as plain text."""
    mentioned = (name for lane in lanes for name in (*CODE.findall(lane.what), *lane.runs))
    names = NameStyles(labels=short_labels(mentioned) | dict(time.names.labels))

    def what(lane: Lane) -> str:
        if lane.is_action:  # its label is a phrase, which `action_lanes` has shortened
            return f"{ACTION_SIGN} {plain(lane.what)}"
        return shortened(CODE.sub(lambda name: names.label(name[1]), lane.what), LONGEST_TITLE)

    return [
        lane._replace(
            what=what(lane),
            spans=tuple(tuple(time.at(span)) for span in lane.spans),
            runs=tuple(map(names.label, lane.runs)),
        )
        for lane in lanes
    ]


def with_periods(chart: Chart, name: str, periods: Sequence[Span]) -> Chart:
    """Return a chart over a run's time with a further lane for some periods, in seconds."""
    x = chart.panels[0].x
    if x.time is None:
        return chart
    clock, first, last = x.time
    within = [(start, end) for start, end in periods if start <= last and end >= first]
    if not within:
        return chart
    lane = _lane(name, within, (first, last), Formatter(clock))._replace(colour=UNUSUAL_COLOUR)
    return replace(chart, lanes=[*chart.lanes, *placed([lane], Timeline(clock))])


def period_text(start: float, end: float, write: Formatter) -> str:
    """Return a period, or a single time if both ends read the same."""
    return write.time(start) if write.time(start) == write.time(end) else write.span(start, end)


def merged(spans: Sequence[Span], gap: float) -> tuple[Span, ...]:
    """Merge the periods that overlap, or are at most `gap` apart.

    >>> merged([(0, 2), (1, 3), (3.5, 4), (6, 7)], gap=1)
    ((0, 4), (6, 7))
    """
    joined: list[Span] = []
    for start, end in sorted(spans):
        if joined and start <= joined[-1][1] + gap:
            joined[-1] = joined[-1][0], max(end, joined[-1][1])
        else:
            joined.append((start, end))
    return tuple(joined)


def _lane(what: str, periods: Sequence[Span], axis: Span, write: Formatter) -> Lane:
    (first, last), spans = axis, sorted(set(periods))
    times = [  # a fault that never ends has the end of the run
        f"from {write.time(start)}" if end >= last else period_text(start, end, write)
        for start, end in spans[:_MOST_PERIODS]
    ]
    if len(spans) > _MOST_PERIODS:
        until = min(max(end for _, end in spans), last)
        times = [f"{len(spans):,} times in {write.span(spans[0][0], until)}"]
    least = (last - first) / MAX_BANDS
    drawn = [(max(start, first), min(max(end, start + least), last)) for start, end in spans]
    return Lane(what, ", ".join(times), merged(drawn, least))


def _named_labels(times: Mapping[str, Mapping[str, Sequence[float]]], axis: Span) -> list[str]:
    """Return the labels for which the ruler has room, given their times in each run."""
    if len(times) <= _MOST_LABELS:
        return list(times)
    firsts = {label: min(map(min, by_run.values())) for label, by_run in times.items()}
    named, free = [], -math.inf
    for label in sorted(firsts, key=firsts.__getitem__):
        if firsts[label] > free:
            named.append(label)
            free = firsts[label] + (axis[1] - axis[0]) / 3
    return named


def _lane_of_action(what: str, moments: Sequence[float], axis: Span, write: Formatter) -> Lane:
    times = "at " + ", ".join(dict.fromkeys(map(write.time, moments[:_MOST_PERIODS])))
    if len(moments) > _MOST_PERIODS:
        times = f"{len(moments):,} times, {period_text(moments[0], moments[-1], write)}"
    spans = merged([(time, time) for time in moments], gap=0)
    if len(spans) > _MOST_MOMENTS:
        first, last = axis
        least = (last - first) / MAX_BANDS
        bars = [(min(time, last - least), min(time + least, last)) for time in moments]
        spans = merged(bars, (last - first) / _MOST_BARS)
    return Lane(what, times, spans, colour=ACTION_COLOUR, is_action=True)


def with_downtime(run: Events | Backdrop) -> pl.DataFrame:
    """Return the faults. A crash takes no time, so it is extended until its target is back."""
    faults = fault_spans(run)
    if isinstance(run, Backdrop) or not (faults["duration"] == 0).any():
        return faults
    of_agents = absences(run).select("start", pl.col("end").fill_null(math.inf), service="agent")
    every = pl.concat([down_spans(run), of_agents], how="diagonal_relaxed")
    down = every.group_by("service", "start").agg(back=pl.max("end"))
    return faults.join(down, ["service", "start"], "left", maintain_order="left").with_columns(
        end=pl.when(duration=0).then(pl.max_horizontal("end", "back")).otherwise("end")
    )


def alerts_of(timeline: Timeline) -> tuple[list[AlertSpan], list[str]]:
    """Return the alerts for a chart, and notes on those that it leaves out."""
    if timeline.recording is None:
        return [], []
    spans = alert_spans(timeline.recording)
    alerts = []
    for row in spans.head(MAX_ALERTS).iter_rows(named=True):
        description = f"{row['severity']}: {row['rule']} [{row['key']}]"
        if row["value"] is not None:
            description += f", value {round(row['value'], 4)}"
        start, end = timeline.at([row["start"], row["end"]])
        description = shortened(description, LONGEST_TOOLTIP)
        alerts.append(AlertSpan(row["rule"], description, start, None if row["open"] else end))
    if len(alerts) < spans.height:
        return alerts, [f"the first {len(alerts):,} of {spans.height:,} alerts"]
    return alerts, []

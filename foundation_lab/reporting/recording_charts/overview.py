"""The picture on the first screen of a report: how long the work took, and how it ended.

Streams are not pooled: while the slow requests of one client fail, the percentiles of all fall.
"""

from __future__ import annotations

from dataclasses import replace
from functools import cache
from typing import TYPE_CHECKING, Final, NamedTuple

import polars as pl

from foundation_lab.analytics.metrics.streams import streams_of
from foundation_lab.formatting import duration_text, window_for
from foundation_lab.recording.work.custom_events import outermost_work
from foundation_lab.recording.work.kinds import OF_SIMPY_MODELS, work_named
from foundation_lab.reporting.drawing.canvas import Canvas
from foundation_lab.reporting.drawing.chart import Axis, Chart
from foundation_lab.reporting.drawing.texts import as_title, some_names, stream_words
from foundation_lab.reporting.drawing.timeline import Timeline
from foundation_lab.reporting.recording_charts.comparison import windows_of
from foundation_lab.reporting.recording_charts.line_charts import outcome_bars, percentile_lines

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.replays.episodes import Effect
    from foundation_lab.recording.recording import Recording
    from foundation_lab.recording.work.kinds import Kind
    from foundation_lab.reporting.drawing.marks import Mark

_PERCENTILES: Final = ("p50", "p99")

_MOST_STREAMS: Final = 5
"""The panels of more streams would push the findings off the next screen, too."""


class Shown(NamedTuple):
    """Some work in the picture.

    Attributes:
        kind: Its kind.
        group: Its client, queue or protocol; ``None`` for all work of the kind.
        ended: Its `time`, `outcome` and `duration`.
        has_latency: Whether it gets a panel of latencies.
        has_outcomes: Whether it gets a panel of outcomes.
    """

    kind: Kind
    group: str | None
    ended: pl.DataFrame
    has_latency: bool = True
    has_outcomes: bool = True

    @property
    def words(self) -> str:
        """The work in a heading, such as ``web requests``."""
        return stream_words(self.kind, self.group)


def harmed_streams(recording: Recording, harms: Sequence[Effect]) -> list[Shown]:
    """Return the harmed streams in which work ended. Only the first shows more than its harm."""
    measures: dict[tuple[Kind, str | None], set[str]] = {}
    for effect in harms:
        if effect.pair.kind not in OF_SIMPY_MODELS:  # these have a figure of their own
            measures.setdefault((effect.pair.kind, effect.group), set()).update(effect.harmed)

    @cache
    def streams_of_work(kind: Kind) -> dict[tuple[object, ...], pl.DataFrame]:
        return work_named(recording, kind.name).timings.partition_by("group", as_dict=True)

    shown: list[Shown] = []
    for (kind, group), harmed in measures.items():
        ended = work_named(recording, kind.name).timings
        if group is not None:
            ended = streams_of_work(kind).get((group,), ended.clear())
        is_slow, is_lost = (
            bool(harmed & {"wait", "latency"}),
            bool(harmed & {"errors", "unfinished"}),
        )
        if len(ended) and shown:
            # Work that only began less often mostly follows a failure that has a panel already.
            shown.append(Shown(kind, group, ended, is_slow, is_lost or not is_slow))
        elif len(ended):
            shown.append(Shown(kind, group, ended))
    return shown


def streams_of_kind(recording: Recording, kind: Kind, ended: pl.DataFrame) -> list[Shown]:
    """Return the streams of some work in a simulation, first those with failures, then the busiest.

    The clients of an import are whatever its files name, so its work stays together.
    """
    if len(names := outermost_work(recording)) > 1:
        return _spans_of_application(recording, names) or [Shown(kind, None, ended)]
    streams = [] if recording.facts.files else streams_of(recording)
    if sum(stream.kind.name == kind.name for stream in streams) <= 1:
        return [Shown(kind, None, ended)]
    parts = work_named(recording, kind.name).timings.partition_by("group", as_dict=True)
    failed = {key: int(rows["outcome"].ne_missing("ok").sum()) for key, rows in parts.items()}
    order = sorted(parts, key=lambda key: (-failed[key], -len(parts[key]), str(key)))
    return [
        Shown(kind, str(key[0]), parts[key], has_outcomes=key == order[0] or failed[key] > 0)
        for key in order
    ] or [Shown(kind, None, ended)]


def with_spans_first(
    recording: Recording, names: Sequence[str], usual: Sequence[Shown]
) -> list[Shown]:
    """Put the latencies of the named spans above the usual panels."""
    by_name = {stream.kind.name: stream for stream in usual}
    first = [
        by_name.get(name) or Shown(work.kind, None, work.timings, has_outcomes=False)
        for name in names
        if len((work := work_named(recording, name)).ended)
    ]
    return [*first, *(stream for stream in usual if stream.kind.name not in names)]


def _spans_of_application(recording: Recording, names: Sequence[str]) -> list[Shown]:
    every = [work_named(recording, name) for name in names]
    failed = {work.kind: int(work.timings["outcome"].ne_missing("ok").sum()) for work in every}
    order = sorted((work for work in every if len(work.ended)), key=lambda work: -failed[work.kind])
    return [
        Shown(work.kind, None, work.timings, has_outcomes=not place or failed[work.kind] > 0)
        for place, work in enumerate(order)
    ]


def overview(recording: Recording, streams: Sequence[Shown]) -> Chart:
    """Return the latency above the outcomes of each stream.

    Work without durations, or without a success, has only the panel of outcomes.
    """
    shown, others = streams[:_MOST_STREAMS], streams[_MOST_STREAMS:]
    timeline = Timeline(recording, wall_clock=False)  # the page labels the axis by its clock
    width = window_for(len(shown[0].ended), timeline.span)
    panels = [
        panel
        for stream in shown
        for panel in _panels(stream, timeline, width, is_named=len(shown) > 1)
    ]
    subject = shown[0].words
    if len(shown) > 1:
        subject = shown[0].kind.plural if len({stream.kind for stream in shown}) == 1 else "work"
    headings = [heading for heading, _ in panels]
    is_a_name = len(shown) == 1 and (shown[0].kind.is_own or subject != shown[0].kind.plural)
    canvas = Canvas(
        f"{subject if is_a_name else as_title(subject)} over time",
        timeline,
        Axis(from_zero=True),
        headings=headings,
    )
    for place, (_, marks) in enumerate(panels):
        for mark in marks:
            canvas.add(replace(mark, panel=place))
    canvas.notes.append(f"in windows of {duration_text(width)}")
    if any(stream.has_outcomes and len(_stuck(stream, recording)) for stream in shown):
        canvas.notes.append("stuck work is drawn as an error at its start")
    if others:
        canvas.notes.append(f"not drawn: {some_names(stream.words for stream in others)}")
    return canvas.finish(has_joint_tooltip=True)


def _latencies(stream: Shown, timeline: Timeline) -> pl.DataFrame:
    """Return the `duration` of each success, drained or not, at its start `time`, as in tables."""
    rows = stream.ended.select("time", "outcome", "duration").filter(outcome="ok")
    if timeline.recording.facts.files:  # the incidents of an import are timed by the ends
        return rows
    late = work_named(timeline.recording, stream.kind.name).late
    if stream.group is not None:
        late = late.filter(group=stream.group)
    start = (pl.col("time") - pl.col("duration").fill_null(0)).clip(timeline.begin)
    parts = [rows.select("duration", time=start), late.select("duration", time="start")]
    return pl.concat(parts, how="vertical_relaxed").sort("time")


def _outcomes(stream: Shown, recording: Recording) -> pl.DataFrame:
    """Return each `outcome` at its completion `time`, and stuck work at its start.

    By start time, throughput would seem to fall to zero under a backlog, because the newest work
    has not finished yet.
    """
    parts = [stream.ended.select("time", "outcome"), _stuck(stream, recording)]
    return pl.concat(parts, how="diagonal_relaxed").sort("time")


def _stuck(stream: Shown, recording: Recording) -> pl.DataFrame:
    """Return the start `time` of each stuck item. An import shows only finished work."""
    if recording.facts.files:
        return stream.ended.select("time").clear()
    work = work_named(recording, stream.kind.name)
    stuck = work.overdue
    if stream.group is not None:
        stuck = stuck.filter(work.groups_of(stuck) == stream.group)
    return stuck.select(time="start")


def _panels(
    stream: Shown, timeline: Timeline, width: float, *, is_named: bool
) -> list[tuple[str, Sequence[Mark]]]:
    """Return the heading and the marks of each panel of a stream."""
    rows = _outcomes(stream, timeline.recording)
    panels: list[tuple[str, Sequence[Mark]]] = []
    if stream.has_latency:
        successful = windows_of(_latencies(stream, timeline), timeline, width, "duration")
        if lines := percentile_lines(successful, timeline, _PERCENTILES):
            measure = "latency" if (rows["outcome"] == "ok").all() else "latency excluding failures"
            whose = f"{stream.words}: " if is_named else ""
            panels.append((f"{whose}{measure} ({lines[0].unit})", lines))
    if stream.has_outcomes or not panels:
        bars = list(outcome_bars(rows, timeline.recording.facts, timeline, width))
        heading = f"{stream.words}: ended" if is_named else stream.kind.plural
        panels.append((f"{heading} per second", bars))
    return panels

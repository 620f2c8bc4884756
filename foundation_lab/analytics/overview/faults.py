"""The faults of an overview, and what else its ruler marks: actions, warm-up and violations."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

from foundation_lab.analytics.overview.facts import faults_during, highest_peak
from foundation_lab.analytics.overview.runs import FaultSpan
from foundation_lab.charts.drawing.incidents import (
    action_lanes,
    fault_lanes,
    lanes_of_runs,
    violation_lanes,
    warm_up_lanes,
    with_downtime,
)
from foundation_lab.recording.events import Events
from foundation_lab.recording.excerpt import whole_run
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.work.kinds import end_to_end_name
from foundation_lab.telemetry.events.fault import Injected
from foundation_lab.telemetry.events.request import Finished

if TYPE_CHECKING:
    from foundation_lab.analytics.overview.runs import ShownRun, ShownRuns
    from foundation_lab.analytics.toolkit.source import Source
    from foundation_lab.charts.drawing.chart import Lane
    from foundation_lab.charts.drawing.incidents import Span

_MOST_TRACED_EVENTS: Final = 150_000
"""Listing the calls of a larger run would slow its overview noticeably."""


def lanes_in(source: Source) -> list[Lane]:
    """Return the faults of one run. A part of a run also has those that began before it."""
    if (run := _run_with_faults(source)) is None:
        return []
    lanes = fault_lanes(run, source.scope.period, source.scope.write)
    if source.is_excerpt:  # a fault may end just as it begins, or begin as it ends
        return [lane for lane in lanes if any(start < end for start, end in lane.spans)]
    return lanes


def faults_in(source: Source) -> list[FaultSpan]:
    """Return each occurrence of a fault, in order of time."""
    if (run := _run_with_faults(source)) is None:
        return []
    rows = with_downtime(run).sort("start", maintain_order=True)
    return [FaultSpan(*row) for row in rows.select("kind", "service", "start", "end").iter_rows()]


def _run_with_faults(source: Source) -> Events | None:
    if isinstance(source.data, Events) and Injected.event_name in whole_run(source.data).counts:
        return whole_run(source.data)
    return None


def without_bystanders(run: ShownRun, recording: Events) -> ShownRun:
    """Return a run without the faults that are known not to reach the stream of its peak."""
    peak, whole = highest_peak(run), whole_run(recording)
    if peak is None or not faults_during(run, peak):
        return run
    is_traceable = Finished.event_name in whole.counts and len(whole) <= _MOST_TRACED_EVENTS
    if not (is_traceable and isinstance(whole, Recording)):
        return run
    apart = _apart_from(peak.stream.name, whole)
    return run._replace(faults=[each for each in run.faults if each.target not in apart])


def _apart_from(stream: str, run: Recording) -> set[str | None]:
    """Return the clients and services that no chain of calls connects with a stream.

    If `web` calls only `db`, and `find` only `search`, then `search` is apart from `web`. It is not
    once `find` also calls `db`, as its retries or its backlog could then delay `web`.
    """
    links = [set(pair) for pair in run.calls.select("client", "service").unique().iter_rows()]
    every = set[str | None]().union(*links)
    reached = {name for name in every if name and stream in {name, end_to_end_name(name)}}
    if not reached:
        return set()
    while further := [link for link in links if link & reached and link - reached]:
        reached.update(*further)
    return every - reached


def shown_period(runs: ShownRuns) -> Span:
    """Return the ends of the time axis. It includes a warm-up, to show what has been left out."""
    first, last = runs.period
    backdrops = filter(None, (run.scope.backdrop for run in runs.every))
    return min([first, *(one.horizon[0] for one in backdrops if one.warm_up == first)]), last


def actions_in(runs: ShownRuns) -> list[Lane]:
    """Return the lanes of the actions."""
    backdrops = [(run.label, run.scope.backdrop) for run in runs.every]
    return action_lanes(backdrops, shown_period(runs), replace(runs.write, decimals=0))


def marked(runs: ShownRuns) -> list[Lane]:
    """Return all lanes of the ruler."""
    period = shown_period(runs)

    def of(run: ShownRun) -> list[Lane]:
        backdrop, write = run.scope.backdrop, run.scope.write
        if backdrop is None:
            return []
        lanes = [*warm_up_lanes(backdrop, period, write)]
        # The backdrop of a setting is that of only one of its seeds.
        return lanes if runs.is_sweep else [*lanes, *violation_lanes(backdrop, period, write)]

    others = lanes_of_runs([(run.label, of(run)) for run in runs.every])
    return sorted([*runs.lanes, *actions_in(runs), *others], key=lambda lane: lane.spans[0])

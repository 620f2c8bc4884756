"""Examines each run, in its worker if it belongs to a sweep, and joins a setting's runs."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np

from foundation_lab.analytics.overview.components import component_tracks
from foundation_lab.analytics.overview.faults import faults_in, lanes_in
from foundation_lab.analytics.overview.limits import Limits
from foundation_lab.analytics.overview.pooling import sliver_below, summed_processes, tracks_of
from foundation_lab.analytics.overview.runs import Purpose, ShownRun
from foundation_lab.analytics.overview.tracks import stream_tracks
from foundation_lab.analytics.overview.wording import problems_of
from foundation_lab.analytics.toolkit.query import Scope
from foundation_lab.analytics.toolkit.replicates import small_enough
from foundation_lab.analytics.toolkit.windows import Windows
from foundation_lab.analytics.utilisation.reading import is_too_large
from foundation_lab.analytics.verdicts.run_verdicts import verdict_table
from foundation_lab.recording.events import Events
from foundation_lab.recording.in_code import code_by_digest, code_for
from foundation_lab.recording.simpy_processes.counts import process_counts
from foundation_lab.stream_metrics.periods import windows_between
from foundation_lab.stream_metrics.study import Replicate, Study

if TYPE_CHECKING:
    from foundation_lab.analytics.toolkit.source import Source
    from foundation_lab.stream_metrics.items import Numbers


class Observed(NamedTuple):
    """One run, whose streams still lack their metrics, and its work."""

    run: ShownRun
    work: Replicate


def observe_run(
    source: Source, origin: float, windows: Windows, purpose: Purpose, *, runs: int | None = None
) -> Observed:
    """Examine a run whose windows begin at `origin`. That of a sweep is one of so many `runs`."""
    (number, edges), limits = _edges(source.scope, origin, windows), Limits(source)
    # A sweep's seeds must share their edges, and `window=` gives those of `lab.percentiles`.
    if runs is None and source.query.windows is None:
        number, edges = _without_slivers(number, edges, windows)
    code, digest = None, ""
    if isinstance(source.data, Events) and runs is None:
        code = code_by_digest(source.data) if purpose is Purpose.REPORT else code_for(source.data)
        digest = source.data.digest
    tracks = list(stream_tracks(source, edges, limits, code))
    run = ShownRun(
        None, source.scope, number, edges, tracks, limits.verdicts, [], {}, [], [], digest=digest
    )
    if isinstance(recording := source.data, Events):
        verdicts = verdict_table(recording)
        cautions = [*verdicts.card.cautions] if verdicts else []
        if omits := purpose is Purpose.REPORT and is_too_large(recording):
            cautions.append("resources are left out of the overview of so large a run")
        if purpose is not Purpose.SUMMARY:
            tracks += component_tracks(recording, edges, limits, with_resources=not omits)
            run = run._replace(processes=process_counts(recording, *source.scope.period))
        problems = problems_of(recording.facts)
        run = run._replace(
            problems=problems, lanes=lanes_in(source), faults=faults_in(source), cautions=cautions
        )
    return Observed(run, small_enough(source, windows_between(edges).tolist(), runs or 1))


def run_of(
    label: Any,
    scope: Scope,
    observed: Sequence[Observed],
    origin: float,
    windows: Windows,
    *,
    is_sweep: bool,
) -> ShownRun:
    """Return a run with the metrics of its streams, or all the seeds of a setting as one."""
    seeds, study = [one.run for one in observed], Study([one.work for one in observed])
    number, edges = seeds[0].first_window, seeds[0].edges
    if is_sweep:
        number, edges = _edges(scope, origin, windows)
    # The workers of a sweep may have summarised each window, and no other period.
    starts = [] if is_sweep else [start for lane in seeds[0].lanes for start, _ in lane.spans]
    first_fault = min(starts, default=None)
    tracks = list(
        tracks_of([seed.tracks for seed in seeds], study, edges, windows.length, first_fault)
    )
    run = seeds[0]._replace(label=label, scope=scope, first_window=number, edges=edges)
    if not is_sweep:
        return run._replace(tracks=tracks)
    lanes = [lane for lane in run.lanes if all(lane in seed.lanes for seed in seeds)]
    differing = ["faults"] * any(len(seed.lanes) > len(lanes) for seed in seeds)
    if len({seed.scope.backdrop and seed.scope.backdrop.actions for seed in seeds}) > 1:
        differing.append("actions")
    return run._replace(
        tracks=tracks,
        verdicts=(),
        problems=list(dict.fromkeys(text for seed in seeds for text in seed.problems)),
        processes=summed_processes([seed.processes for seed in seeds]),
        lanes=lanes,
        faults=[each for each in run.faults if all(each in seed.faults for seed in seeds)],
        cautions=[f"{each} whose times differ between seeds are not shown" for each in differing],
    )


def _edges(scope: Scope, origin: float, windows: Windows) -> tuple[int, Numbers]:
    """Return the number of a run's first window, and the edges of its windows."""
    own, (first, last) = windows.over(scope.period, origin, calendar=scope.calendar), scope.period
    return min(own), np.array([*(start for start, _ in own.values()), last]).clip(first, last)


def _without_slivers(number: int, edges: Numbers, windows: Windows) -> tuple[int, Numbers]:
    """Join a sliver at either end to its neighbour: one request in 10 ms is no load of 100/s."""
    shortest = sliver_below(windows.length)
    if len(edges[1:-1]) and edges[-1] - edges[-2] < shortest:
        edges = np.delete(edges, -2)
    if len(edges[1:-1]) and edges[1] - edges[0] < shortest:
        return number + 1, np.delete(edges, 1)
    return number, edges

"""What the ruler of an overview marks: faults, the warm-up and violations."""

from __future__ import annotations

from typing import TYPE_CHECKING

from foundation_lab.charts.drawing.incidents import (
    fault_lanes,
    lanes_of_runs,
    violation_lanes,
    warm_up_lanes,
)
from foundation_lab.recording.events import Events

if TYPE_CHECKING:
    from foundation_lab.analytics.explore.source import Source
    from foundation_lab.analytics.overview.runs import Run, Runs
    from foundation_lab.charts.drawing.chart import Lane
    from foundation_lab.charts.drawing.incidents import Span


def lanes_in(source: Source) -> list[Lane]:
    """Return the faults of one run."""
    scope = source.scope
    if not isinstance(source.data, Events) or scope.backdrop is None or not scope.backdrop.injected:
        return []
    return fault_lanes(source.data, scope.period, scope.write)


def shown_period(runs: Runs) -> Span:
    """Return the ends of the time axis. It includes a warm-up, to show what has been left out."""
    first, last = runs.period
    backdrops = filter(None, (run.scope.backdrop for run in runs.every))
    return min([first, *(one.horizon[0] for one in backdrops if one.warm_up == first)]), last


def marked(runs: Runs) -> list[Lane]:
    """Return all lanes of the ruler."""
    period = shown_period(runs)

    def of(run: Run) -> list[Lane]:
        backdrop, write = run.scope.backdrop, run.scope.write
        if backdrop is None:
            return []
        lanes = [*warm_up_lanes(backdrop, period, write)]
        # The backdrop of a setting is that of only one of its seeds.
        return lanes if runs.is_sweep else [*lanes, *violation_lanes(backdrop, period, write)]

    others = lanes_of_runs([(run.label, of(run)) for run in runs.every])
    return sorted([*runs.lanes, *others], key=lambda lane: lane.spans[0])

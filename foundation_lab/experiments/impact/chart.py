"""A run and its repeats without faults on one clock, with panels for each harmed stream."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from itertools import islice
from statistics import median_high
from typing import TYPE_CHECKING, Final, Literal, NamedTuple, TypeAlias

import numpy as np

from foundation_lab.analytics.plots.windows import AxisWindows, notes_on_bounds
from foundation_lab.analytics.run_names import names_in
from foundation_lab.charts.drawing.canvas import empty_chart
from foundation_lab.charts.drawing.texts import LONGEST_TITLE, shortened, stream_words
from foundation_lab.charts.drawing.timeline import Timeline
from foundation_lab.charts.palette import BLACK, GREY, colours_of
from foundation_lab.charts.shapes.curves import Curve, Panel
from foundation_lab.charts.shapes.lines import MOST_PANELS, lines
from foundation_lab.experiments.impact.ranking import leading_metric, leading_row
from foundation_lab.recording.work.kinds import JOURNEYS, REQUESTS
from foundation_lab.units.formatting import window_for
from foundation_lab.units.values import NUMBER, PER_SECOND, SECONDS

if TYPE_CHECKING:
    from foundation_lab.analytics.fault_effects.episodes import WorkEffect
    from foundation_lab.analytics.series.grid import Grid
    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.experiments.impact.result import Impact
    from foundation_lab.stream_metrics.items import Items
    from foundation_lab.stream_metrics.measure import Figures

_Figure: TypeAlias = Literal["failed", "mean", "p50", "p99", "started", "in_flight"]

_FIGURES: Final[dict[str, _Figure]] = {
    "errors": "failed",
    "unfinished": "in_flight",
    "wait": "mean",
    "latency": "mean",
    "rate": "started",
}
"""The metric that shows each measure of harm, the gravest first."""

_HEADINGS: Final[dict[_Figure, tuple[str, str]]] = {
    "failed": ("failed", PER_SECOND),
    "in_flight": ("begun and not ended", NUMBER),
    "mean": ("mean latency excluding failures", SECONDS),
    "p50": ("p50 latency excluding failures", SECONDS),
    "p99": ("p99 latency excluding failures", SECONDS),
    "started": ("begun", PER_SECOND),
}
"""The name and the unit of each metric."""

_MOST_SINGLES: Final = 4
"""The most repeats without a single fault. More lines would hide each other."""

_APART: Final = 0.05
"""The share of a panel's height from which two lines can be told apart."""


class _Panel(NamedTuple):
    """One figure of one stream."""

    stream: WorkEffect
    figure: _Figure


def impact_chart(impact: Impact) -> Chart:
    """Return each harm to each stream over time, beside the repeat without any fault.

    Faults that acted together also get the repeat without each, where it differs from the run.
    """
    title = "The run, and its repeat without faults"
    if not impact._effects:
        return empty_chart(title, repr(impact))
    every = _panels(impact)
    panels = _those_that_fit(every)
    timeline = Timeline.of(impact.recording)
    timeline.names = names_in(impact.recording, with_resources=False)
    sizes = [
        max(len(stream.pair.whole.after), len(stream.pair.whole.before)) for stream, _ in panels
    ]
    windows = AxisWindows(timeline, window_for(median_high(sizes), timeline.span))
    grid, notes = windows.grid, [windows.note]
    if left_out := [panel for panel in every if not any(panel is shown for shown in panels)]:
        notes.append(f"not drawn: {', '.join(map(_heading, left_out))}")
    if (shared := len(_acting_together(impact))) > _MOST_SINGLES:
        notes.append(f"single faults: the first {_MOST_SINGLES} of {shared:,}")
    measured = [grid.measure(_work(impact, panel), panel.figure) for panel in panels]
    drawn = [
        Panel(_heading(panel), _HEADINGS[panel.figure][1], _curves(figures, panel.figure, grid))
        for panel, figures in zip(panels, measured, strict=True)
    ]
    notes += notes_on_bounds(measured)
    return lines(title, timeline, drawn, finding=impact.headline, notes=notes, dated_by="start")


def _panels(impact: Impact) -> list[_Panel]:
    """Return a panel for each harm, stream by stream; without a harm, two for the main work."""
    streams: dict[tuple[str, str | None], list[WorkEffect]] = {}
    for finding in impact.episodes:
        for effect in finding.episode.harmed_streams:
            streams.setdefault((effect.pair.kind.name, effect.group), []).append(effect)
    if not streams:
        work = impact.episodes[0].episode.effects[0]
        return [
            _Panel(work, "mean"),
            _Panel(work, "failed" if work.pair.whole.after.is_failed.any() else "started"),
        ]
    panels = []
    for effects in streams.values():
        harmed = {measure for effect in effects for measure in effect.harmed}
        figures = dict.fromkeys(figure for name, figure in _FIGURES.items() if name in harmed)
        latency = _latency_of(impact, effects[0])
        panels += [_Panel(effects[0], latency if each == "mean" else each) for each in figures]
    return [panel for panel in panels if not any(_repeats(panel, other) for other in panels)]


def _latency_of(impact: Impact, stream: WorkEffect) -> _Figure:
    """Return the percentile of a stream that the headline is about, or else the mean."""
    row = leading_row(impact.recording, impact._shown_rows)
    is_lead = row.kind == stream.pair.kind and stream.group in {row.group, None}
    named: dict[str, _Figure] = {"p50": "p50", "p99": "p99"}
    return named.get(leading_metric(row), "mean") if is_lead and row.degraded else "mean"


def _repeats(panel: _Panel, other: _Panel) -> bool:
    """Return whether a client's journeys fail only when its requests do, and both have a panel."""
    own, of_other = panel.stream.pair, other.stream.pair
    if (own.kind, of_other.kind, own.group) != (JOURNEYS, REQUESTS, of_other.group):
        return False
    lost = (each.whole.after.is_failed | each.whole.after.is_lost for each in (own, of_other))
    return panel.figure == other.figure == "failed" and len({each.sum() for each in lost}) == 1


def _those_that_fit(panels: list[_Panel]) -> list[_Panel]:
    """Return the panels in their order; no stream gets a second one before each has its first."""
    names = [(stream.pair.kind.name, stream.group) for stream, _ in panels]
    by_turn = sorted(range(len(panels)), key=lambda place: names[:place].count(names[place]))
    return [panels[place] for place in sorted(by_turn[:MOST_PANELS])]


def _heading(panel: _Panel) -> str:
    metric, _ = _HEADINGS[panel.figure]
    return f"{stream_words(panel.stream.pair.kind, panel.stream.group)}: {metric}"


def _acting_together(impact: Impact) -> dict[str, dict[str, Items]]:
    """Return the work by kind without each fault whose effect no episode shows on its own."""
    alone = {finding.episode.faults for finding in impact.episodes}
    uses = Counter(added.name for added in impact._effects)
    repeats = {}
    for added in impact._effects if len(impact._effects) > 1 else ():
        if added.finding.episode.faults not in alone:
            name = f"without {shortened(added.name, LONGEST_TITLE // 2)}"
            if uses[added.name] > 1:
                name += f" from {impact.recording.clock.text(added.start)}"
            effects = added.finding.episode.effects
            repeats[name] = {effect.pair.kind.name: effect.of_kind.before for effect in effects}
    return repeats


def _work(impact: Impact, panel: _Panel) -> dict[tuple[str, str], Items]:
    """Return the work behind each line of a panel, by the line's name and colour."""
    pair, names = panel.stream.pair.whole, names_in(impact.recording, with_resources=False)
    streams = [pair.group] if pair.group else pair.after.groups
    own = names.colours.get(streams[0], BLACK) if len(streams) == 1 else BLACK
    work = {("without any fault", GREY): pair.before, ("the run", own): pair.after}
    singles = dict(islice(_acting_together(impact).items(), _MOST_SINGLES))
    free = colours_of([*(name for name in names.colours if name in names.streams), *singles])
    for name, kinds in singles.items():
        colour = free.get(name, GREY)
        if (items := kinds.get(pair.kind.name)) is not None:
            work[name, colour] = items if pair.group is None else items.of_group(pair.group)
    return work


def _curves(figures: Figures, metric: _Figure, grid: Grid) -> list[Curve]:
    """Return the curves of a panel, from the back to the front."""
    rows = grid.by_stream(figures.drawn(metric))
    if metric in {"failed", "started"}:
        rows = rows / grid.lengths
    starts, ends, is_bound = grid.edges[:-1], grid.edges[1:], bool(notes_on_bounds([figures]))
    usual, run, *singles = (
        Curve(name, starts, values, kind="steps", ends=ends, colour=colour, is_lower_bound=is_bound)
        for ((name, colour),), values in zip(figures.keys[:: len(grid)], rows, strict=True)
    )
    curves = [replace(usual, is_filled=True, opacity=0.22, width=1.25), replace(run, width=2)]
    for single in singles:
        curves += _where_visible(replace(single, dash="dash"), curves[1:])
    return curves


def _where_visible(curve: Curve, others: list[Curve]) -> list[Curve]:
    """Return the stretches in which a curve differs from all others; nothing if there are none."""
    near = _APART * max(np.nan_to_num(one.y).max() for one in [curve, *others])
    covered = [np.isclose(curve.y, other.y, atol=near, equal_nan=True) for other in others]
    differs = ~np.any(covered, axis=0)
    beside = np.pad(differs, 1)
    is_drawn = differs | beside[:-2] | beside[2:]  # a stretch begins and ends on another line
    return [replace(curve, y=np.where(is_drawn, curve.y, np.nan))] if differs.any() else []

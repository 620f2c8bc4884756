"""A run and its repeats without faults on one clock, with panels for each harmed stream."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from statistics import median_high
from typing import TYPE_CHECKING, Final, Literal, NamedTuple, TypeAlias

import numpy as np

from foundation_lab.analytics.plots.windows import grid_of, marker_sizes, notes_on_bounds
from foundation_lab.charts.drawing.canvas import Canvas, empty_chart
from foundation_lab.charts.drawing.chart import Axis
from foundation_lab.charts.drawing.marks import Line, Marker
from foundation_lab.charts.drawing.texts import LONGEST_TITLE, shortened, stream_words
from foundation_lab.charts.drawing.timeline import Timeline
from foundation_lab.charts.palette import BLACK, GREEN, ORANGE, PINK, RED, SKY
from foundation_lab.units.formatting import duration_text, unit_of, window_for

if TYPE_CHECKING:
    from foundation_lab.analytics.fault_effects.episodes import Effect
    from foundation_lab.analytics.named_series.grid import Grid
    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.experiments.impact.result import Impact
    from foundation_lab.measures.items import Items
    from foundation_lab.measures.measure import Figures

_Figure: TypeAlias = Literal["failed", "mean", "started", "in_flight"]

_FIGURES: Final[dict[str, _Figure]] = {
    "errors": "failed",
    "unfinished": "in_flight",
    "wait": "mean",
    "latency": "mean",
    "rate": "started",
}
"""The metric that shows each measure of harm, the gravest first."""

_HEADINGS: Final[dict[_Figure, str]] = {
    "failed": "failed per second",
    "in_flight": "begun and not ended",
    "mean": "mean latency excluding failures",
    "started": "begun per second",
}

_MOST_PANELS: Final = 8
"""More panels do not fit on a screen."""

_COLOURS_OF_FAULTS: Final = (ORANGE, GREEN, PINK, RED)
"""One colour for each repeat without a single fault. More lines would hide each other."""

_APART: Final = 0.05
"""The share of a panel's height from which two lines can be told apart."""

_WIDE: Final = 5
"""The pixels of the line without faults, which thus shows on both sides of an equal run."""


class _Panel(NamedTuple):
    """One figure of one stream."""

    stream: Effect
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
    timeline = Timeline(impact.recording)
    sizes = [
        max(len(stream.pair.whole.after), len(stream.pair.whole.before)) for stream, _ in panels
    ]
    width = window_for(median_high(sizes), timeline.span)
    canvas = Canvas(
        title,
        timeline,
        Axis(from_zero=True),
        headings=[""] * len(panels),
        panel_height=190 if len(panels) <= 2 else 125,
    )
    canvas.finding = impact.headline.removesuffix(".")
    canvas.notes.append(f"in windows of {duration_text(width)}")
    if left_out := [panel for panel in every if not any(panel is shown for shown in panels)]:
        canvas.notes.append(f"not drawn: {', '.join(map(_heading, left_out))}")
    if (shared := len(_acting_together(impact))) > len(_COLOURS_OF_FAULTS):
        canvas.notes.append(f"single faults: the first {len(_COLOURS_OF_FAULTS)} of {shared:,}")
    grid = grid_of(timeline, width)
    work = [_work(impact, panel) for panel in panels]
    measured = [grid.measure(own, panel.figure) for own, panel in zip(work, panels, strict=True)]
    canvas.notes += notes_on_bounds(measured)
    for place, panel in enumerate(panels):
        lines = _lines(measured[place], panel.figure, grid, timeline)
        unit = f" ({lines[0].unit})" if lines[0].unit else ""
        canvas.set_heading(place, _heading(panel) + unit)
        for line in lines:
            canvas.add(replace(line, panel=place))
    return canvas.finish(has_joint_tooltip=True).dated_by("start")


def _panels(impact: Impact) -> list[_Panel]:
    """Return a panel for each harm, stream by stream; without a harm, two for the main work."""
    streams: dict[tuple[str, str | None], list[Effect]] = {}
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
        panels += [_Panel(effects[0], figure) for figure in figures]
    return panels


def _those_that_fit(panels: list[_Panel]) -> list[_Panel]:
    """Return the panels in their order; no stream gets a second one before each has its first."""
    names = [(stream.pair.kind.name, stream.group) for stream, _ in panels]
    by_turn = sorted(range(len(panels)), key=lambda place: names[:place].count(names[place]))
    return [panels[place] for place in sorted(by_turn[:_MOST_PANELS])]


def _heading(panel: _Panel) -> str:
    return f"{stream_words(panel.stream.pair.kind, panel.stream.group)}: {_HEADINGS[panel.figure]}"


def _acting_together(impact: Impact) -> dict[str, dict[str, Items]]:
    """Return the work by kind without each fault whose effect no episode shows on its own."""
    alone = {finding.episode.faults for finding in impact.episodes}
    uses = Counter(added.fault.name for added in impact._effects)
    repeats = {}
    for added in impact._effects if len(impact._effects) > 1 else ():
        if added.finding.episode.faults not in alone:
            name = f"without {shortened(added.fault.name, LONGEST_TITLE // 2)}"
            if uses[added.fault.name] > 1:
                name += f" from {impact.recording.clock.text(added.fault.start)}"
            effects = added.finding.episode.effects
            repeats[name] = {effect.pair.kind.name: effect.of_kind.before for effect in effects}
    return repeats


def _work(impact: Impact, panel: _Panel) -> dict[tuple[str, str], Items]:
    """Return the work behind each line of a panel, by the line's name and colour."""
    pair = panel.stream.pair.whole
    work = {("without any fault", SKY): pair.before, ("the run", BLACK): pair.after}
    for (name, kinds), colour in zip(
        _acting_together(impact).items(), _COLOURS_OF_FAULTS, strict=False
    ):
        if (items := kinds.get(pair.kind.name)) is not None:
            work[name, colour] = items if pair.group is None else items.of_group(pair.group)
    return work


def _lines(figures: Figures, metric: _Figure, grid: Grid, timeline: Timeline) -> list[Line]:
    """Return the lines of a panel, from the back to the front."""
    curves = grid.by_stream(figures.drawn(metric))
    if metric in {"failed", "started"}:
        curves = curves / grid.lengths
    usual, run, *singles = (
        Line(name, timeline.at(grid.middles), values, colour)
        for ((name, colour),), values in zip(figures.keys[:: len(grid)], curves, strict=True)
    )
    lines = [replace(usual, width=_WIDE), run]
    for single in singles:
        lines += _where_visible(replace(single, dash="dash"), lines[1:])

    symbol, size = "", 1.0
    if metric == "mean":
        symbol, size = unit_of(max(np.nan_to_num(one.y).max() for one in lines))
    return [
        replace(
            one,
            y=np.divide(one.y, size),
            unit=symbol,
            marker=Marker(marker_sizes(np.asarray(one.y))),
        )
        for one in lines
    ]


def _where_visible(line: Line, others: list[Line]) -> list[Line]:
    """Return the stretches in which a line differs from all others; no line if there are none."""
    near = _APART * max(np.nan_to_num(one.y).max() for one in [line, *others])
    covered = [np.isclose(line.y, other.y, atol=near, equal_nan=True) for other in others]
    differs = ~np.any(covered, axis=0)
    beside = np.pad(differs, 1)
    is_drawn = differs | beside[:-2] | beside[2:]  # a stretch begins and ends on another line
    return [replace(line, y=np.where(is_drawn, line.y, np.nan))] if differs.any() else []

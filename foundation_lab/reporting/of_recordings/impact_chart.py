"""A run and its counterfactuals on one clock."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.formatting import duration_text, unit_of, window_for
from foundation_lab.reporting.drawing.canvas import Canvas, empty_chart
from foundation_lab.reporting.drawing.chart import Axis
from foundation_lab.reporting.drawing.marks import Line, Marker
from foundation_lab.reporting.drawing.texts import shortened
from foundation_lab.reporting.drawing.timeline import Timeline
from foundation_lab.reporting.of_recordings.comparison import marker_sizes, windows_of
from foundation_lab.reporting.palette import BLACK, BLUE, GREEN, GREY, ORANGE, PINK

if TYPE_CHECKING:
    from foundation_lab.reporting.drawing.chart import Chart
    from foundation_lab.reporting.impact.result import Impact

_COUNTERFACTUAL_COLOURS: Final = (BLUE, ORANGE, GREEN, PINK)
"""One colour for each counterfactual that is drawn. More lines would hide each other."""


def impact_chart(impact: Impact) -> Chart:
    """Return latency and failures over time, for the run and for each counterfactual."""
    title = "The run, and its repeat without each fault"
    if not impact.effects:
        return empty_chart(title, repr(impact))
    effects = [effect for each in impact.episodes for effect in each.episode.effects]
    worst = max(effects, key=lambda each: each.severity).of_kind
    kind, run = worst.kind, worst.after
    counterfactuals = {
        f"{number}: without {each.fault.name}": effect.of_kind.before
        for number, each in enumerate(impact.effects, 1)
        for effect in each.finding.episode.effects
        if effect.of_kind.kind.name == kind.name
    }
    timeline = Timeline(impact.recording)
    width = window_for(len(run), timeline.span)
    drawn = dict(list(counterfactuals.items())[: len(_COUNTERFACTUAL_COLOURS)])
    colours = [*_COUNTERFACTUAL_COLOURS[: len(drawn)], BLACK]
    if len(counterfactuals) > 1:
        drawn["without any fault"] = worst.before
        colours.insert(-1, GREY)
    drawn["the run"] = run
    series = {name: _over_time(rows.ended_rows(), timeline, width) for name, rows in drawn.items()}

    every = pl.concat(series.values())
    unit = unit_of(every.select(pl.col("p95").max().fill_null(0)).item())
    panels = {
        f"p95 latency of successful {kind.plural} ({unit.symbol})": pl.col("p95") / unit.seconds
    }
    if every["failed"].sum():
        panels[f"failed {kind.plural} per second"] = pl.col("failed")
    else:
        panels[f"successful {kind.plural} per second"] = pl.col("rate")
    canvas = Canvas(title, timeline, Axis(from_zero=True), headings=list(panels), panel_height=190)
    for (name, windows), colour in zip(series.items(), colours, strict=True):
        for panel, column in enumerate(panels.values()):
            values = windows.select(column).to_series()
            line = Line(
                shortened(name),
                timeline.at(windows["middle"]),
                values.to_numpy(),
                colour,
                marker=Marker(marker_sizes(values)),
                panel=panel,
            )
            canvas.add(line)
    canvas.notes.append(f"in windows of {duration_text(width)}")
    if len(counterfactuals) > len(_COUNTERFACTUAL_COLOURS):
        canvas.notes.append(
            f"the first {len(_COUNTERFACTUAL_COLOURS)} of {len(counterfactuals):,} faults"
        )
    return canvas.finish(has_joint_tooltip=True)


def _over_time(ended: pl.DataFrame, timeline: Timeline, width: float) -> pl.DataFrame:
    """Return windows of the work that ended, with `rate` and `p95` of successes, and `failed`."""
    succeeded = pl.col("outcome") == "ok"
    failures = windows_of(ended.filter(~succeeded), timeline, width)["rate"]
    successes = windows_of(ended.filter(succeeded), timeline, width, "duration")
    return successes.select("middle", "rate", "p95", failed=failures)

"""The plot of `lab.breakdown`: a stacked bar for the typical and for the slowest journeys."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.analytics.analyses.breakdown.stages import BANDS
from foundation_lab.charts.drawing.canvas import Canvas
from foundation_lab.charts.drawing.chart import Axis
from foundation_lab.charts.drawing.labels import labels_of
from foundation_lab.charts.drawing.marks import Bars
from foundation_lab.charts.drawing.texts import shortened
from foundation_lab.charts.palette import GREY, SERIES_COLOURS, translucent
from foundation_lab.units.formatting import unit_of

if TYPE_CHECKING:
    from foundation_lab.analytics.explore.result import PlotData
    from foundation_lab.charts.drawing.chart import Chart

_MOST_PANELS: Final = 6
_PANEL_HEIGHT: Final = 130
_WAITING_OPACITY: Final = 0.4

_STAGE_COLOURS: Final = [colour for colour in SERIES_COLOURS if colour != GREY]
_OTHERS: Final = "other stages"
"""The label for the smallest stages, which are combined once the colours run out."""


def breakdown_chart(frame: pl.DataFrame, data: PlotData) -> Chart:
    """Return a panel for each stream. A stage has one colour, which is paler for waiting."""
    rows = frame[:, -6:].with_columns(panel=pl.Series(data.names))  # settings may have any name
    panels = rows["panel"].unique(maintain_order=True).to_list()
    rows = rows.filter(pl.col("panel").is_in(panels[:_MOST_PANELS]))
    colours = _colours(rows)
    stage = pl.when(pl.col("stage").is_in(list(colours))).then("stage").otherwise(pl.lit(_OTHERS))
    rows = rows.group_by("panel", stage, "phase", maintain_order=True).agg(pl.col(*BANDS).sum())

    canvas = Canvas(
        "",
        y=Axis(scale="category", categories=list(BANDS), is_reversed=True),
        headings=panels[:_MOST_PANELS],
        panel_height=_PANEL_HEIGHT,
        gap=60,
    )
    if len(panels) > _MOST_PANELS:
        canvas.notes.append(f"the first {_MOST_PANELS} of {len(panels)} streams")
    labels = labels_of(rows["stage"])
    for panel, own in enumerate(rows.partition_by("panel", maintain_order=True)):
        symbol, seconds = unit_of(float(own["slowest"].sum()))
        if data.scope.write.in_model_time:
            symbol, seconds = "model time", 1.0
        canvas.set_axes(panel, x=Axis(from_zero=True))
        canvas.set_heading(panel, f"{shortened(panels[panel])}: mean duration ({symbol})")
        for _, name, phase, *times in own.iter_rows():
            colour = colours.get(name, GREY)
            bars = Bars(
                f"{labels[name]} ({phase})",
                list(BANDS),
                [time / seconds for time in times],
                translucent(colour, _WAITING_OPACITY) if phase == "waiting" else colour,
                is_horizontal=True,
                panel=panel,
                unit=symbol,
            )
            canvas.add(bars)
    return canvas.finish(bars="stack")


def _colours(rows: pl.DataFrame) -> dict[str, str]:
    """Assign colours to the stages that take the largest fractions of time."""
    share = pl.col("typical_share").fill_null(0) + pl.col("slowest_share")
    stages = rows.group_by("stage", maintain_order=True).agg(share=share.sum())
    largest = stages.sort("share", descending=True, maintain_order=True)["stage"]
    return dict(zip(largest, _STAGE_COLOURS, strict=False))

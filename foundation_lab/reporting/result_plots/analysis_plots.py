"""The plots of the `lab` analyses: metrics over time, or a row for each subject."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

import numpy as np
import polars as pl

from foundation_lab.analytics.display import About, described, statistics_of
from foundation_lab.analytics.explore.study import ROW_UNIT
from foundation_lab.analytics.explore.wording.phrases import column_label
from foundation_lab.formatting import unit_of
from foundation_lab.presentation.prose import plain
from foundation_lab.presentation.values import NUMBER, PER_SECOND, SECONDS, SHARE, TEXT
from foundation_lab.reporting.drawing.canvas import empty_chart
from foundation_lab.reporting.drawing.chart import Axis
from foundation_lab.reporting.drawing.marks import Line, Marker, period
from foundation_lab.reporting.drawing.texts import shortened
from foundation_lab.reporting.palette import BLACK, SERIES_COLOURS, UNUSUAL_COLOUR, translucent
from foundation_lab.reporting.result_plots import distribution_plots
from foundation_lab.reporting.result_plots.breakdown_plot import breakdown_chart
from foundation_lab.reporting.result_plots.parts import MOST_LINES, PANEL_HEIGHT, over_time
from foundation_lab.reporting.result_plots.seed_plots import BANDS, add_with_band
from foundation_lab.reporting.result_plots.usage_plots import figures_of_groups

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.explore.result import Analysis, Curve, PlotData
    from foundation_lab.reporting.drawing.canvas import Canvas
    from foundation_lab.reporting.drawing.chart import Chart
    from foundation_lab.reporting.drawing.timeline import TimeColumn

_MOST_PANELS: Final = 4
_LEAST_HEIGHT: Final = 140


def analysis_chart(result: Analysis) -> Chart:
    """Return the chart of a result, with its headline as the title."""
    data, card = result._plot, result._card.without_advice()
    has_numbers = len(result.frame) > 0 and any(unit != TEXT for _, unit in data.columns)
    if data.curves:
        chart = _over_time(data)
    elif data.analysis == "percentiles" and len(result.frame):
        chart = _percentiles(result.frame, data)
    elif data.analysis == "breakdown" and len(result.frame):
        chart = breakdown_chart(result.frame, data)
    elif result.outcome is None and has_numbers:
        chart = _bars(result.frame, data)
    else:
        chart = empty_chart(data.title, "There are no values to plot.")
    notes = tuple(filter(None, map(plain, [*card.cautions, *card.footer, *chart.notes])))
    return replace(
        chart, title=data.title, finding=plain(card.headline).removesuffix("."), notes=notes
    )


def _percentiles(frame: pl.DataFrame, data: PlotData) -> Chart:
    in_model_time = data.scope.write.in_model_time
    values = frame[:, frame.columns.index("count") :]
    rows = values.select(pl.Series("name", data.names), "count", *statistics_of(values))

    def about(unit: str, column: str) -> About:
        is_seconds = unit == SECONDS and not in_model_time
        return About("percentiles", column=column, is_seconds=is_seconds)

    if "error_rate" in values.columns:
        shared = replace(about(data.units[0], data.quantity), groups=("name",))
        return distribution_plots.percentiles(rows, shared)
    return distribution_plots.percentiles_of_series(
        {
            name: described(rows[place].drop("name"), about(unit, "value"))
            for place, (name, unit) in enumerate(zip(data.names, data.units, strict=True))
        }
    )


def _bars(frame: pl.DataFrame, data: PlotData) -> Chart:
    """Draw a descriptive analysis that has no plot of its own, with a panel for each column."""
    row_unit = data.units[0] if len(set(data.units)) == 1 else NUMBER
    columns, seconds = [pl.Series("_subject", data.names)], []
    for name, declared in data.columns:
        label, unit = column_label(name), row_unit if declared == ROW_UNIT else declared
        if unit == SHARE:
            columns.append((100 * frame[name]).alias(f"{label} (%)"))
        else:
            columns.append(frame[name].alias(label))
        if unit == SECONDS and not data.scope.write.in_model_time:
            seconds.append(label)
    about = About(groups=("_subject",), seconds=seconds)
    return figures_of_groups(pl.DataFrame(columns), about, None)


def _over_time(data: PlotData) -> Chart:
    scope, start = data.scope, data.scope.write.clock.start
    panels = list(dict.fromkeys(curve.panel for curve in data.curves))
    shown = panels[:_MOST_PANELS]
    colours = dict(zip(data.variants, SERIES_COLOURS, strict=False))
    canvas, axis = over_time(
        "",
        _times(np.concatenate([scope.period, *(curve.times for curve in data.curves)]), data),
        about=About(
            in_model_time=scope.write.in_model_time,
            backdrop=scope.backdrop,
            start=None if start is None else start.isoformat(),
        ),
        headings=[plain(panel) for panel in shown],
        panel_height=max(PANEL_HEIGHT // len(shown), _LEAST_HEIGHT),
    )
    if any(curve.band for curve in data.curves):
        canvas.notes.append(BANDS)
    if len(shown) < len(panels):
        canvas.notes.append(f"the first {len(shown)} of {len(panels)} metrics")
    if len(data.variants) > MOST_LINES:
        canvas.notes.append(f"the first {MOST_LINES} of {len(data.variants)} runs or settings")
    for panel, heading in enumerate(shown):
        curves = [curve for curve in data.curves if curve.panel == heading]
        unit, factor = _scale(curves, in_model_time=scope.write.in_model_time)
        canvas.set_axes(panel, y=Axis(unit, from_zero=True))
        for curve in (curve for curve in curves if curve.variant in colours):
            name, times = shortened(curve.variant or plain(heading)), _times(curve.times, data)
            line = Line(name, axis.at(times), curve.values * factor, colours[curve.variant])
            line = replace(line, panel=panel, unit=unit, in_legend=bool(curve.variant))
            _draw(canvas, curve, line, factor)
            _shade(canvas, curve, line, axis, data)
    return canvas.finish()


def _times(seconds: np.ndarray, data: PlotData) -> pl.Series:
    """Return times for the axis: dates if the data have a wall clock."""
    clock = data.scope.write.clock
    if clock.start is None:
        return pl.Series(seconds, dtype=pl.Float64)
    offsets = pl.Series((seconds * 1e6).round()).cast(pl.Int64).cast(pl.Duration("us"))
    return pl.select(pl.lit(clock.start.replace(tzinfo=None)) + offsets).to_series()


def _scale(curves: Sequence[Curve], *, in_model_time: bool) -> tuple[str, float]:
    """Return the unit in which to draw `curves`, and the factor that converts to it."""
    unit = curves[0].unit
    if unit == SECONDS and not in_model_time:
        values = np.abs(np.concatenate([curve.values for curve in curves]))
        symbol, seconds = unit_of(float(values[np.isfinite(values)].max(initial=0)))
        return symbol, 1 / seconds
    per_time = "per time unit" if in_model_time else "per second"
    scales = {SHARE: ("%", 100), SECONDS: ("model time", 1), PER_SECOND: (per_time, 1)}
    return scales.get(unit, ("", 1))


def _draw(canvas: Canvas, curve: Curve, line: Line, factor: float) -> None:
    has_gaps = bool(np.isnan(curve.values).any())  # a value between two gaps has no line
    measured = replace(line, marker=Marker(4)) if has_gaps else line
    if curve.band is None:
        canvas.add(measured)
    else:
        add_with_band(canvas, measured, curve.band[0] * factor, curve.band[1] * factor)
    if curve.fitted is not None:
        colour = line.colour if curve.variant else BLACK
        fitted = replace(line, y=curve.fitted * factor, colour=colour, dash="dash")
        canvas.add(replace(fitted, name=f"{line.name} (fitted)", in_legend=False))


def _shade(canvas: Canvas, curve: Curve, line: Line, axis: TimeColumn, data: PlotData) -> None:
    colour = line.colour if curve.variant else UNUSUAL_COLOUR
    fill, outline = translucent(colour, 0.1), translucent(colour, 0.4)
    for span in curve.spans:
        start, end = axis.at(_times(np.array(span), data))
        box = period(start, end, fill, outline=outline, panel=line.panel)
        canvas.annotate(replace(box, name="anomaly"))

"""A chart as one SVG picture: title, panels with the labels of their axes, and legend."""

from __future__ import annotations

from typing import Final, NamedTuple

from foundation_lab.charts.drawing.captions import with_captions_drawn
from foundation_lab.charts.drawing.chart import Chart, ChartPanel
from foundation_lab.charts.drawing.heading import (
    TITLE_LEFT,
    headings_of,
    title_size,
    with_heading_wrapped,
)
from foundation_lab.charts.drawing.labels import fitted
from foundation_lab.charts.drawing.ruler import with_ruler_drawn
from foundation_lab.charts.drawing.scales import Tick
from foundation_lab.charts.drawing.texts import text_height, text_width
from foundation_lab.charts.palette import SOFT, WHITE
from foundation_lab.charts.svg import elements
from foundation_lab.charts.svg.coordinates import Plot, plots_of
from foundation_lab.charts.svg.elements import text
from foundation_lab.charts.svg.frame import Frame
from foundation_lab.charts.svg.legend import KEY_WIDTH, keys_of

_X_TICKS: Final = 8
_Y_TICKS: Final = 6

# Distances in pixels
_TITLE_TOP: Final = 12
_Y_TITLE_X: Final = 14
_Y_TITLE_ROOM: Final = 22
_BESIDE_AXIS: Final = 6
_X_LABELS_BELOW: Final = 12
_X_TITLE_BELOW: Final = 36
_LEGEND_BELOW: Final = 62
_LEGEND_LINE: Final = 20
_LAST_LABEL_ROOM: Final = 10
_BLEED: Final = 6
"""How far marks may extend beyond their panel, so that a marker on the edge remains whole."""


class Area(NamedTuple):
    """A rectangle in pixels."""

    left: float
    top: float
    width: float
    height: float

    @property
    def bottom(self) -> float:
        """The lower edge."""
        return self.top + self.height

    def of(self, panel: ChartPanel) -> Area:
        """Return the part that a panel takes."""
        (left, right), (bottom, top) = panel.across, panel.upward
        return Area(
            self.left + left * self.width,
            self.bottom - top * self.height,
            (right - left) * self.width,
            (top - bottom) * self.height,
        )

    def filled(self, content: str) -> str:
        """Return the content of a `Frame` in this area."""
        place = f'x="{self.left:.1f}" y="{self.top:.1f}"'
        size = f'width="{self.width:.1f}" height="{self.height:.1f}"'
        return (
            f'<svg class="frame" {place} {size} overflow="visible">{content}</svg>'
            if content
            else ""
        )

    def clipped(self, content: str) -> str:
        """Return the content of a `Frame` in this area, cut off just outside of it."""
        x, y = f"{self.left - _BLEED:.1f}", f"{self.top - _BLEED:.1f}"
        width, height = f"{self.width + 2 * _BLEED:.1f}", f"{self.height + 2 * _BLEED:.1f}"
        window = (
            f'x="{x}" y="{y}" width="{width}" height="{height}" viewBox="{x} {y} {width} {height}"'
        )
        return f"<svg {window}>{self.filled(content)}</svg>" if content else ""


def picture(chart: Chart) -> str:
    """Return a chart as an SVG document. It is dark where a dark colour scheme is preferred."""
    chart = as_in_picture(chart)
    plots = plots_of(chart)
    width = chart.width or elements.PICTURE_WIDTH
    whole = _area_of_panels(chart, plots, width)
    legend, height = _legend(chart, width, whole.bottom + _LEGEND_BELOW)
    subtitle_top = _TITLE_TOP + text_height(chart.title, title_size(chart.title)) + 2
    dark_theme = f".themed{{color-scheme:dark}}{elements.theme_rules()}"
    parts = [
        f"<style>@media (prefers-color-scheme:dark){{{dark_theme}}}</style>",
        elements.area(elements.rectangle((0, width), (0, height)), WHITE),
        text(chart.title, TITLE_LEFT, _TITLE_TOP, "left", "top", size=title_size(chart.title)),
        text(chart.subtitle, TITLE_LEFT, subtitle_top, "left", "top", colour=SOFT),
        _panels(chart, plots, whole),
        legend,
    ]
    return (
        f'<svg xmlns="http://www.w3.org/2000/svg" class="themed" width="{width}" '
        f'height="{height:.0f}" viewBox="0 0 {width} {height:.0f}" stroke-linejoin="round" '
        f'stroke-linecap="round" font-family="system-ui, sans-serif" '
        f'style="max-width:100%;height:auto">{"".join(parts)}</svg>'
    )


def as_in_picture(chart: Chart) -> Chart:
    """Return a chart in which all that a page lays out for itself has a fixed place."""
    chart = with_captions_drawn(chart, [plot.y for plot in plots_of(chart)])
    return with_ruler_drawn(with_heading_wrapped(chart))


def _area_of_panels(chart: Chart, plots: list[Plot], width: float) -> Area:
    """Return the area within the margins, which grow for long labels of vertical axes."""
    margins = chart.margins
    left, right = float(margins.left), float(margins.right + _LAST_LABEL_ROOM)
    for panel, plot in zip(chart.panels, plots, strict=True):
        labels = max((text_width(tick.text) for tick in plot.y.ticks(_Y_TICKS)), default=0)
        left = max(left, labels + _Y_TITLE_X + (_Y_TITLE_ROOM if panel.y.title else 0))
    return Area(
        left, margins.top, width - left - right, chart.height - margins.top - margins.bottom
    )


def _panels(chart: Chart, plots: list[Plot], whole: Area) -> str:
    """Return the panels in layers: axes, guides behind all panels, marks, and labels."""
    axes, contents, remarks = [], [], []
    for number, (panel, plot) in enumerate(zip(chart.panels, plots, strict=True)):
        area = whole.of(panel)
        frame = Frame(plot, area.width, area.height)
        guides = [guide for guide in chart.guides if guide.panel == number]
        if not panel.is_overlay:
            axes.append(area.filled(frame.grid(_x_ticks(panel, plot), plot.y.ticks(_Y_TICKS))))
            axes += [_x_labels(panel, plot, area), _y_labels(panel, plot, area)]
        contents.append(area.clipped(frame.content(guides)))
        remarks.append(area.filled(frame.remarks(guides)))
    over_all = Frame(plots[0], whole.width, whole.height)
    guides = [guide for guide in [*headings_of(chart), *chart.guides] if guide.panel is None]
    behind = whole.clipped(over_all.boxes(guides))
    in_front = whole.filled(over_all.rules(guides)) + whole.filled(over_all.remarks(guides))
    return "".join([*axes, behind, *contents, *remarks, in_front])


def _x_ticks(panel: ChartPanel, plot: Plot) -> list[Tick]:
    return plot.x.ticks(_X_TICKS) if panel.x.is_visible else []


def _x_labels(panel: ChartPanel, plot: Plot, area: Area) -> str:
    ticks = _x_ticks(panel, plot) if panel.x.is_labelled else []
    characters = max(2, int(area.width / max(len(ticks), 1) / text_width("0")))
    y = area.bottom + _X_LABELS_BELOW
    labels = (
        text(label, area.left + tick.share * area.width, y)
        for tick, label in zip(
            ticks, fitted([tick.text for tick in ticks], characters), strict=True
        )
    )
    title = text(panel.x.full_title, area.left + area.width / 2, area.bottom + _X_TITLE_BELOW)
    return f'<g class="x-axis">{"".join(labels)}</g>{title}'


def _y_labels(panel: ChartPanel, plot: Plot, area: Area) -> str:
    labels = []
    for tick in plot.y.ticks(_Y_TICKS) if panel.y.is_labelled else []:
        y = area.bottom - tick.share * area.height
        labels.append(text(tick.text, area.left - _BESIDE_AXIS, y, "right"))
    drawn = f'<g class="y-axis">{"".join(labels)}</g>'
    if not panel.y.title:
        return drawn
    upright = f"translate({_Y_TITLE_X} {area.top + area.height / 2:.1f})rotate(-90)"
    return f'{drawn}<g transform="{upright}">{text(panel.y.title, 0, 0)}</g>'


def _legend(chart: Chart, width: float, y: float) -> tuple[str, float]:
    """Return the legend, which begins at a height, and the height of the whole picture."""
    keys = keys_of(chart)
    if not keys:
        return "", y - _LEGEND_LINE / 2
    x, drawn = float(KEY_WIDTH), []
    for key in keys:
        text_offset = KEY_WIDTH + _BESIDE_AXIS
        key_width = text_offset + text_width(key.text)
        if x + key_width > width:
            x, y = KEY_WIDTH, y + _LEGEND_LINE
        drawn.append(elements.pinned(f"{x + KEY_WIDTH / 2:.0f}", f"{y:.0f}", key.shape))
        drawn.append(text(key.text, x + text_offset, y, "left"))
        x += key_width + KEY_WIDTH
    return f'<g class="legend">{"".join(drawn)}</g>', y + _LEGEND_LINE

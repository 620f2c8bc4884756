"""A chart as HTML that adapts to any width, with the data for its tooltips and its zoom.

Shapes are SVG that stretches, and labels are HTML that keeps its size. ``chart.css`` wraps the rows
of panels on a narrow screen, and ``chart.js`` zooms by widening the content of the panels.
"""

from __future__ import annotations

import math
from dataclasses import replace
from functools import cache
from itertools import pairwise
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from foundation_lab.charts.drawing.captions import LINE, height_of
from foundation_lab.charts.drawing.labels import split_at_difference
from foundation_lab.charts.drawing.marks import Bars, Box, Label, Points
from foundation_lab.charts.drawing.scales import Tick
from foundation_lab.charts.drawing.texts import some_names, text_width
from foundation_lab.charts.page import surroundings
from foundation_lab.charts.page.rulers import Ruler
from foundation_lab.charts.page.surroundings import AxisPeriod
from foundation_lab.charts.page.tooltips import WIDTH, Lists, packed, tracks_of
from foundation_lab.charts.palette import ALERT_COLOUR, GRID, RESOLVED_COLOUR, variable
from foundation_lab.charts.svg import elements
from foundation_lab.charts.svg.coordinates import plots_of
from foundation_lab.charts.svg.elements import PICTURE_WIDTH, safe
from foundation_lab.charts.svg.frame import Frame, share_of
from foundation_lab.charts.svg.legend import KEY_WIDTH, Key, keys_of
from foundation_lab.prose import sentences

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.charts.drawing.chart import Chart, ChartPanel
    from foundation_lab.charts.drawing.marks import Guide
    from foundation_lab.charts.drawing.scales import Scale
    from foundation_lab.charts.svg.coordinates import Plot

_TICKS: Final = 5
_TICKS_OF_TIME: Final = 6
_MOST_WITHOUT_RULER: Final = 2
"""A chart over time with more panels has its times above them too."""
_TICKS_IN_GRID: Final = 4
_MOST_COLUMN_NAMES: Final = 16
_MOST_LEVEL_NAMES: Final = 3
"""With more columns, their names stand upright on a narrow screen."""
_TICKS_WHEN_ZOOMED: Final = (12, 40, 120)
"""The ticks of the whole axis in ever finer sets, from which the script picks one."""

# Sizes in pixels. Those of texts follow from ``chart.css``.
_TEXT: Final = 12
_BETWEEN_TICKS: Final = 24
_AXIS: Final = 24
_LEFT_COLUMN: Final = 56
_NAME: Final = 20
_AROUND: Final = {"plain": 20, "chart": 34, "strip": 17, "substrip": 4, "text": 18, "section": 32}
"""The room around each form of panel and its heading."""
_BESIDE_LABELS: Final = 8
_NARROW_PANEL: Final = 180
_WIDEST_OVERHANG: Final = 110
_HIGHEST_OVER_TIME: Final = 190
_HIGHEST_IN_STACK: Final = 120
_PRINTED_HEIGHT: Final = 900

_USUAL_TEXT: Final = 0.92
"""The share of `text_width`, which is an upper bound, that a name takes."""

_SHORTEST_CUT: Final = 6
_LONGEST_NOTES: Final = 1_000

_ZOOM_CONTROL: Final = (
    '<div class="zooming control"><small>drag or press + to zoom</small>'
    '<button hidden="">zoom out</button></div>'
)


class ChartHtml(NamedTuple):
    """The HTML of a chart, its height in pixels in a picture, and the data for its script."""

    html: str
    height: int
    data: dict[str, Any]


class _Cell(NamedTuple):
    """A panel with its content.

    Attributes:
        y: Its vertical axis, or that of the first panel in its row if it shares that one's names.
        guides: Those of the panel.
        height: In pixels.
        width: The pixels of a drawing, such as a graph, which keeps its shape as it shrinks.
    """

    panel: ChartPanel
    plot: Plot
    y: Ruler
    guides: Sequence[Guide]
    height: int
    width: int | None

    @property
    def is_sharing(self) -> bool:
        return self.y.scale is not self.plot.y

    @property
    def ticks(self) -> Sequence[Tick]:
        """The labels on its left."""
        if not (self.panel.y.is_labelled or self.is_sharing):
            return []
        return self.y.ticks(min(_TICKS, max(self.height // _BETWEEN_TICKS, 2)))


def layout_of(chart: Chart, title: str) -> ChartHtml:
    """Return a chart below a title, which may be empty."""
    rows = _rows(chart)
    cells = [cell for row in rows for cell in row if not cell.panel.is_text]
    columns, x = max(map(len, rows)), rows[0][0].plot.x
    zoom = _zoom([cell.plot.x for cell in cells or rows[0]])
    control = _ZOOM_CONTROL if zoom else ""
    keys, notes = _keys(chart), sentences(chart.notes) if chart.notes else ""
    is_timeline = any(panel.form != "plain" for panel in chart.panels)

    ruler, height = surroundings.lanes(chart, x) if cells else ("", 0)
    style = f"{_sizes(rows)};--lanes:{height}px"
    is_tall = is_timeline or (x.axis.time and len(rows) > _MOST_WITHOUT_RULER)
    if cells and is_tall and columns == 1 and zoom:
        # This ruler stays in view, and so does the way out of a zoom.
        ruler, control = ruler + _ticks(cells[-1], columns) + control, ""
        height += _AXIS
    texts = [title, "    ".join(f"MM{key.text}" for key in keys), notes]
    height += sum(_lines(text, PICTURE_WIDTH) * _NAME for text in texts) + 3 * LINE
    height += sum(_height(row, columns) for row in rows)
    # Stacked panels shrink to fit on one sheet. A timeline spans several, each with its ruler.
    if columns == 1 and not is_timeline and _PRINTED_HEIGHT < height <= 2 * _PRINTED_HEIGHT:
        style += f";--fit:{_PRINTED_HEIGHT / height:.2f}"

    opening = rows[:1] if rows[0][0].panel.form == "section" else []  # it stands above the ruler
    drawn = "".join(_row(row, rows) for row in rows[len(opening) :])
    if ruler:
        drawn = f'<div class="ruler"><div>{ruler}</div></div>{drawn}'
    drawn = f'<div class="stack">{surroundings.bands(chart, x) if cells else ""}{drawn}</div>'
    if chart.least_width:
        drawn = f'<div class="sideways" style="--needed:{chart.least_width}px">{drawn}</div>'
    legend = f'<div class="keys">{_legend(keys)}{control}</div>'
    kind = " timeline" * is_timeline + " captioned" * any(each.captions for each in chart.panels)
    html = (
        f'<div class="plot themed{kind}" style="{style}">'
        + (f'<p class="title">{safe(title)}</p>' if title else "")
        + "".join(_row(row, rows) for row in opening)
        + (drawn + legend if is_timeline else legend + drawn)
        + (f'<p class="soft">{safe(notes, _LONGEST_NOTES)}</p>' if notes else "")
        + "</div>"
    )
    lists = Lists()
    ruler_of = cache(Ruler)  # panels that share a scale share their headings
    tracks = [
        [packed(track, lists) for track in tracks_of(cell.plot, ruler_of(cell.plot.x), cell.y)]
        for cell in cells
    ]
    named = [*surroundings.periods_of(chart, x), *_named_boxes(chart, x)]
    spans = [(round(WIDTH * start), round(WIDTH * end), text) for start, end, text in named]
    data = {"tracks": tracks, "lists": lists.all(), "periods": spans, "zoom": zoom}
    return ChartHtml(html, height, data)


def _rows(chart: Chart) -> list[list[_Cell]]:
    """Return the panels row by row."""
    rows: dict[float, list[_Cell]] = {}
    for number, (panel, plot) in enumerate(zip(chart.panels, plots_of(chart), strict=True)):
        bottom, top = panel.upward
        row = rows.setdefault(-round(top, 6), [])
        y = Ruler(plot.y)
        if row and row[0].y.has_names and not panel.y.is_labelled:
            y = row[0].y
        height = round((top - bottom) * (chart.height - chart.margins.top - chart.margins.bottom))
        if panel.form == "plain" and panel.x.time and not y.has_names:  # a page has many of these
            height = min(height, _HIGHEST_IN_STACK if chart.panels[1:] else _HIGHEST_OVER_TIME)
            height = max(height, height_of(panel.captions) - LINE)
        guides = [guide for guide in chart.guides if _belongs_to(guide, number)]
        width = None
        if chart.width and not (chart.panels[1:] or panel.x.is_visible or panel.y.is_visible):
            across, down = (abs(each.number_at(1) - each.number_at(0)) for each in (plot.x, plot.y))
            width = round(min(chart.width, height * across / down))
        row.append(_Cell(panel, plot, y, guides, height, width))
    return [rows[place] for place in sorted(rows)]


def _belongs_to(guide: Guide, panel: int) -> bool:
    """Return whether a panel draws a guide. Of those over all panels, texts appear only once."""
    if guide.panel is None:
        return panel == 0 or not isinstance(guide, Label)
    return guide.panel == panel


# -- Rows and panels -------------------------------------------------------------------------------


def _row(row: Sequence[_Cell], rows: Sequence[Sequence[_Cell]]) -> str:
    """Return a row that lines up with the other `rows` with names, or with those without."""
    if (panel := row[0].panel).is_text:
        return f'<p class="words {panel.form}">{_title(panel)}</p>'
    labelled = [each for each in rows if each[0].panel.x.is_visible] or rows
    is_named = (row if row[0].panel.x.is_visible else labelled[0])[0].y.has_names
    columns = max(len(each) for each in labelled if each[0].y.has_names == is_named)
    cells = "".join(_cell(cell, columns) for cell in row)
    style = "panels" + " named" * is_named + " several" * (columns > 1)
    style += f" {panel.form}" * panel.is_strip + " charted" * (panel.form == "chart")
    return f'<div class="{style}" style="--columns:{columns}">{cells}</div>'


def _cell(cell: _Cell, columns: int) -> str:
    panel, heading = cell.panel, _heading(cell.panel)
    frame = Frame(cell.plot, cell.width or PICTURE_WIDTH / columns, cell.height)
    # Upright lines are drawn only if they have their own colour, as a diagram's lifelines do.
    upright = [] if panel.x.grid in {None, GRID} else cell.plot.x.ticks(len(panel.x.ticks))
    marks = frame.grid(upright, cell.ticks) + frame.content(cell.guides)
    sliding = [each for each in cell.guides if isinstance(each, Label) and each.room]
    remarks = frame.remarks([each for each in cell.guides if not getattr(each, "room", 0)])
    size, box = f"height:{cell.height}px", ""
    if cell.width:
        size = f"max-width:{cell.width}px;aspect-ratio:{cell.width}/{cell.height};margin:0 auto"
        box = f' viewBox="0 0 {cell.width} {cell.height}"'
    content = f'<svg class="marks"{box}>{marks}</svg>'
    content += f"<svg{box}>{remarks}</svg>" if remarks else ""
    content += "".join(_sliding(label, cell.plot) for label in sliding)
    if sliding:  # wrapped labels need higher rows
        size = f"height:calc({cell.height}px * var(--taller, 1))"
    above = f"<small>{_title(panel)}</small>" if heading else ""
    about = [caption.text for caption in panel.captions] if panel.is_strip else []
    label = ", ".join([*heading.splitlines(), *about]) or "chart"
    style = "cell" + " bare" * (not panel.x.is_visible) + " sharing" * cell.is_sharing
    return (
        f'<div class="{style}"><div class="above">{above}</div>'
        f"{surroundings.captions(panel, cell.plot.y, cell.height)}"
        f'<div class="panel" tabindex="0" role="group" aria-label="{safe(label)}" '
        f'style="{size}">{_y_axis(cell)}'
        f'<div class="zoom"><div>{content}</div></div></div>{_x_axis(cell, columns)}</div>'
    )


def _sliding(label: Label, plot: Plot) -> str:
    """Return a label as HTML, between two gaps that give way if it would leave its panel."""
    x, y = 100 * share_of(label.at.x, plot.x), 100 * share_of(label.at.y, plot.y)
    place = f"--x:calc({x:.2f}% + {label.at.right:g}px);bottom:calc({y:.2f}% + {label.at.up:g}px)"
    look = f"color:{_themed(label.colour)}"
    if label.room < 1:
        look += f";max-width:{100 * label.room:.1f}%"
    if label.background:
        look += f";background:{_themed(label.background)}"
    if label.outline:
        look += f";outline:1px solid {_themed(label.outline)}"
    words = f'<span style="{look}">{safe(label.text)}</span>'
    return f'<p class="sliding {label.side} {label.edge}" style="{place}">{words}</p>'


def _themed(colour: str) -> str:
    """Return a colour of the palette, which may be translucent, as CSS that follows the theme."""
    *rgb, opacity = elements.channels(colour) or (0, 0, 0, 1)
    opaque = variable(f"#{bytes(map(round, rgb)).hex()}")
    return opaque if opacity == 1 else f"color-mix(in srgb,{opaque} {opacity:.0%},#0000)"


def _in_lines(text: str) -> str:
    return "<br/>".join(map(safe, text.splitlines()))


def _heading(panel: ChartPanel) -> str:
    return ", ".join(_words_above(panel))


def _words_above(panel: ChartPanel) -> list[str]:
    """Return the heading, and the title of the vertical axis unless its ticks have the unit."""
    title = panel.y.title.replace("\n", " ")
    if panel.y.suffix:
        title = title.removesuffix(f" ({panel.y.unit})")
    return [words for words in (panel.heading, title, panel.remark) if words]


def _title(panel: ChartPanel) -> str:
    first, *rest = map(_in_lines, _words_above(panel) or [""])
    return f"<b>{first}</b>" + "".join(f" <span>{words}</span>" for words in rest)


def _y_axis(cell: _Cell) -> str:
    ticks = cell.ticks
    texts = [_in_lines(tick.text) for tick in ticks]
    if cell.y.has_names:  # where room is short, the start of a name gives way before its end
        texts = [_name(*parts) for parts in split_at_difference([tick.text for tick in ticks])]
    labels = "".join(
        f'<span style="bottom:{100 * tick.share:z.4g}%">{text}</span>'
        for tick, text in zip(ticks, texts, strict=True)
    )
    return f'<div class="scale">{labels}</div>'


def _name(start: str, end: str) -> str:
    """Return a name in two parts. ``chart.css`` would pad a start that is too short to be cut."""
    if not end or len(start) < _SHORTEST_CUT or "\n" in start + end:
        return f"<s>{_in_lines(start + end)}</s>"
    return f"<s>{safe(start)}</s><u>{safe(end)}</u>"


def _has_x_axis(panel: ChartPanel, columns: int) -> bool:
    """Return whether a panel has labels below it. In a grid, which wraps, each needs its own."""
    return panel.x.is_visible and (panel.x.is_labelled or columns > 1)


def _x_axis(cell: _Cell, columns: int) -> str:
    if not _has_x_axis(cell.panel, columns):
        return ""
    title = _x_title(cell.panel)
    return _ticks(cell, columns) + (
        f'<small class="x-title">{safe(title)}</small>' if title else ""
    )


def _ticks(cell: _Cell, columns: int) -> str:
    x, most = Ruler(cell.plot.x), _TICKS_OF_TIME if cell.panel.x.time else _TICKS
    ticks = x.ticks(most if columns == 1 else _TICKS_IN_GRID)
    least = max((text_width(tick.text, _TEXT) for tick in ticks), default=0) / _gap(ticks)
    labels = "".join(
        f'<span style="left:{100 * share:z.1f}%">{_in_lines(text)}</span>' for share, text in ticks
    )
    if x.has_names and least > _NARROW_PANEL / columns:
        return _names(ticks)
    return f'<div class="axis" style="--least:{least:.0f}px">{labels}</div>'


def _gap(ticks: Sequence[Tick]) -> float:
    return min((abs(one.share - other.share) for one, other in pairwise(ticks)), default=1) or 1


def _names(ticks: Sequence[Tick]) -> str:
    """Return the names of columns. Each wraps within its column; of too many, some are skipped."""
    step = math.ceil(len(ticks) / _MOST_COLUMN_NAMES)
    width = 100 * _gap(ticks) * step
    labels = "".join(
        f'<span style="margin-left:{100 * share - width / 2:z.1f}%">{_in_lines(text)}</span>'
        for share, text in ticks[::step]
    )
    style = "names many" if len(ticks) > _MOST_LEVEL_NAMES else "names"
    return f'<div class="{style}" style="--each:{width:.1f}%">{labels}</div>'


def _x_title(panel: ChartPanel) -> str:
    """Return the title. The ticks of a run's time have units, so they need only its dating."""
    if panel.x.time is None or not panel.x.title:
        return panel.x.full_title
    zone = panel.x.time.clock.zone
    axis = replace(panel.x, title=f"time ({zone})" if zone else "time")
    return axis.full_title if axis.dated_by else ""


# -- Sizes -----------------------------------------------------------------------------------------


def _sizes(rows: Sequence[Sequence[_Cell]]) -> str:
    """Return the room beside the panels, which is the same in all rows so that they line up."""
    numbers, names, overhang = 0.0, 0.0, 0.0
    for cell in (cell for row in rows for cell in row):
        texts = [cell.panel.heading] if cell.panel.is_strip else [tick.text for tick in cell.ticks]
        widest = max((text_width(text, _TEXT) for text in texts), default=0)
        widest *= _USUAL_TEXT if cell.panel.is_strip else 1
        if cell.y.has_names:
            names = max(names, widest)
        else:
            numbers = max(numbers, widest)
        overhang = max([overhang, *_overhangs(cell.plot)])
    sizes = {
        "numbers": max(numbers + _BESIDE_LABELS, _LEFT_COLUMN * (len(rows[0]) == 1)),
        "names": _USUAL_TEXT * names + _BESIDE_LABELS if names else 0,
        "overhang": min(overhang, _WIDEST_OVERHANG),
    }
    return ";".join(f"--{name}:{px:.0f}px" for name, px in sizes.items())


def _overhangs(plot: Plot) -> Iterator[float]:
    """Yield the pixels by which each label of a bar or dot would stick out of a narrow panel."""
    for mark, xs, _ in plot.marks:
        if isinstance(mark, Bars) and mark.is_horizontal and mark.starts is None:
            ends, share_behind = xs[1], 1.0
        elif isinstance(mark, Points):
            ends, share_behind = xs[0], 0.5
        else:
            continue
        for label, end in zip(mark.labels, plot.x.shares(ends).tolist(), strict=False):
            if math.isfinite(end):
                yield share_behind * text_width(label, _TEXT) - (1 - end) * _NARROW_PANEL


def _height(row: Sequence[_Cell], columns: int) -> int:
    def of(cell: _Cell) -> int:
        panel = cell.panel
        lines = 0 if panel.is_strip else _lines(_heading(panel), PICTURE_WIDTH / columns)
        around = _AROUND[panel.form] if lines or panel.is_strip else _AROUND[panel.form] // 2
        height = cell.height + _NAME * lines + around
        if not _has_x_axis(panel, columns):
            return height
        return height + _AXIS + LINE * bool(_x_title(panel))

    return max(map(of, row))


def _lines(text: str, width: float) -> int:
    return sum(math.ceil(text_width(line, _TEXT) / width) for line in text.splitlines())


# -- Legend ----------------------------------------------------------------------------------------


def _named_boxes(chart: Chart, x: Scale) -> Iterator[AxisPeriod]:
    """Yield the named periods that lie behind all panels."""
    for box in chart.guides:
        if isinstance(box, Box) and box.name and (box.panel is None or not chart.panels[1:]):
            start, end = share_of(box.start.x, x), share_of(box.end.x, x)
            if math.isfinite(start + end):
                yield AxisPeriod(start, end, box.name)


def _keys(chart: Chart) -> list[Key]:
    def dotted(colour: str) -> str:
        return elements.stroke("M0-5V6", colour, width=2, dash="dot")

    keys = keys_of(chart)
    if chart.alerts:
        rules = some_names(alert.rule for alert in chart.alerts)
        keys.append(Key(dotted(ALERT_COLOUR), f"alert fires: {rules}"))
    if any(alert.end is not None for alert in chart.alerts):
        keys.append(Key(dotted(RESOLVED_COLOUR), "alert resolved"))
    return keys


def _legend(keys: Sequence[Key]) -> str:
    box = f"{-KEY_WIDTH / 2:g} -6 {KEY_WIDTH} 12"
    entries = (
        f'<span><svg viewBox="{box}">{shape}</svg>{safe(text)}</span>' for shape, text in keys
    )
    return f'<div class="legend">{"".join(entries)}</div>'


# -- Zoom ------------------------------------------------------------------------------------------


def _zoom(scales: Sequence[Scale]) -> dict[str, Any] | None:
    """Return what the script needs to zoom, if all panels show the same, evenly divided axis."""
    x = next((scale for scale in scales if scale.axis.is_visible), scales[0])
    ends = {(scale.number_at(0), scale.number_at(1)) for scale in scales}
    is_even = x.axis.scale in {"linear", "date"} and not x.axis.ticks
    if len(ends) > 1 or not is_even or x.axis.is_fixed or not x.axis.is_visible:
        return None
    sets = []
    for ticks in map(Ruler(x).ticks, _TICKS_WHEN_ZOOMED):
        texts = [tick.text for tick in ticks]
        if len(ticks) > 1 and all(one != other for one, other in pairwise(texts)):
            step = (ticks[-1].share - ticks[0].share) / (len(ticks) - 1)
            sets.append((round(ticks[0].share, 6), round(step, 8), texts))
    time = x.axis.time
    return {"ticks": sets, "seconds": time and (float(time.start), float(time.end))}

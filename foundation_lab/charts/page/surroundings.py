"""The HTML around the panels of a chart: the ruler above, the bands behind, the captions beside."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final, NamedTuple

from foundation_lab.charts.drawing.captions import LINE, height_of, spots_of
from foundation_lab.charts.drawing.ruler import LANE_HEIGHT, moments_of, seats_of, shaded_periods
from foundation_lab.charts.palette import RED, variable
from foundation_lab.charts.svg import elements
from foundation_lab.charts.svg.elements import safe

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.charts.drawing.chart import Caption, Chart, ChartPanel, Lane
    from foundation_lab.charts.drawing.scales import Scale

_AXES: Final = {"narrow": 280, "usual": 560, "wide": 840}
"""The least pixels of the time axis in each of the layouts of ``chart.css``."""

_AFTER_CLAUSE: Final = re.compile(r"(?<=[·,]) ")


class AxisPeriod(NamedTuple):
    """A fault or an alert between two shares of the horizontal axis, with words for a tooltip."""

    start: float
    end: float
    text: str


def periods_of(chart: Chart, x: Scale) -> list[AxisPeriod]:
    """Return all that the ruler and the lines of alerts mark."""
    periods = [
        AxisPeriod(x.share(start), x.share(end), ", ".join(filter(None, [lane.what, lane.note])))
        for lane in chart.lanes
        if lane.what
        for start, end in lane.spans
    ]
    return [*periods, *(period for _, period in _alerts(chart, x))]


def bands(chart: Chart, x: Scale) -> str:
    """Return one layer behind all panels, so that a band has no gaps between them."""
    shaded = "".join(
        _stripe(x.share(start), x.share(end), "band") for start, end in shaded_periods(chart)
    )
    lines = "".join(_stripe(*period[:2], style) for style, period in _alerts(chart, x))
    for at, colour in moments_of(chart):
        lines += _stripe(x.share(at), x.share(at), "moment", f";color:{variable(colour)}")
    return "".join(
        f'<div class="bands{style}">{_zooming(content)}</div>'
        for style, content in ((" shaded", shaded), ("", lines))
        if content
    )


def lanes(chart: Chart, x: Scale) -> tuple[str, int]:
    """Return the names and bars of the ruler, and their height in a picture.

    Names keep their size while the axis shrinks, so each layout has its own rows for them.
    """
    named = [lane for lane in chart.lanes if lane.what]
    if not named:
        return "", 0
    seats = {name: seats_of(chart, named, pixels) for name, pixels in _AXES.items()}
    drawn = ""
    for n, lane in enumerate(named):
        rows = "".join(f"--{name}:{own[n].row + 1};" for name, own in seats.items())
        drawn += f'<div style="{rows}--colour:{variable(lane.colour)}">{_lane(lane, x)}</div>'
    height = LANE_HEIGHT * (1 + max(seat.row for seat in seats["usual"]))
    return f'<div class="marked">{drawn}</div>', height


def captions(panel: ChartPanel, y: Scale, height: int) -> str:
    """Return the labels beside a panel. They are in normal flow, so no font makes them overlap."""
    if not panel.captions:
        return ""
    if panel.is_strip:
        return f'<div class="captions">{"".join(map(_caption, panel.captions))}</div>'
    texts, leaders, free = "", "", -LINE / 2
    for caption, line, top in spots_of(panel.captions, y, height):
        size = height_of([caption])
        texts += _caption(caption, f' style="--gap:{top - free:z.0f}px;--size:{size}px"')
        if caption.at is not None:
            path = f"M2 {line:.0f}H6L16 {top + LINE / 2:.0f}H19"
            leaders += elements.stroke(path, caption.colour)
        free = top + size
    return f'<div class="captions"><svg aria-hidden="true">{leaders}</svg>{texts}</div>'


def _caption(caption: Caption, style: str = "") -> str:
    key = ""
    if caption.colour:
        kind = "key dashed" if caption.is_dashed else "key"
        key = f'<i class="{kind}" style="--colour:{variable(caption.colour)}"></i>'
    name = caption.name and f"<b>{safe(caption.name)}</b>"
    words = " ".join(filter(None, [safe(caption.lead), name, caption.note and _note(caption.note)]))
    return f"<p{style}>{key}<span>{words}</span></p>"


def _note(text: str) -> str:
    """Return each of its clauses apart, so that a line breaks between them, if it can."""
    return " ".join(f"<small>{safe(clause)}</small>" for clause in _AFTER_CLAUSE.split(text))


def _lane(lane: Lane, x: Scale) -> str:
    spans = [(x.share(start), x.share(end)) for start, end in lane.spans]
    style = ' class="failed"' if lane.colour == RED else ""
    name = f"<span><b{style}>{safe(lane.what)}</b> {_note(lane.note)}</span>"
    bars = "".join(_stripe(start, end, "") for start, end in spans)
    return f'<p style="--at:{spans[0][0]:z.4f}">{name}</p><div>{_zooming(bars)}</div>'


def _alerts(chart: Chart, x: Scale) -> Iterator[tuple[str, AxisPeriod]]:
    moments = {}  # lines closer than a hundredth of the axis would merge
    for alert in reversed(chart.alerts):
        for style, time in (("fires", alert.start), ("resolved", alert.end)):
            if time is not None:
                at = x.share(time)
                text = f"alert {style}: {alert.description}"
                moments[style, int(100 * at)] = style, AxisPeriod(at, at, text)
    return reversed(moments.values())


def _zooming(content: str) -> str:
    return f'<div class="zoom"><div>{content}</div></div>'


def _stripe(start: float, end: float, kind: str, style: str = "") -> str:
    left, right = (100 * min(max(share, 0), 1) for share in (start, end))
    named = kind and f' class="{kind}"'
    return f'<i{named} style="left:{left:.4g}%;width:{right - left:.4g}%{style}"></i>'

"""The labels at the ends of lines, which say whose a line is and how high it got."""

from __future__ import annotations

from statistics import median
from typing import TYPE_CHECKING

from foundation_lab.charts.drawing.chart import Caption
from foundation_lab.charts.palette import GREY
from foundation_lab.charts.shapes.scale import finite
from foundation_lab.units.formatting import number_text
from foundation_lab.units.values import COEFFICIENT, COUNT, NUMBER, PER_SECOND, SECONDS, SHARE

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.charts.shapes.curve_marks import Pen
    from foundation_lab.charts.shapes.curves import Curve, Panel
    from foundation_lab.charts.shapes.scale import DisplayUnit
    from foundation_lab.units.values import Formatter


def lines_in(panel: Panel) -> list[Curve]:
    """Return the curves that have an end at which to label them."""
    return [curve for curve in panel.curves if curve.kind in {"line", "steps"} and len(curve.x)]


def captions_of(panel: Panel, scale: DisplayUnit, pen: Pen, write: Formatter) -> list[Caption]:
    """Return a caption for each line, highest first. Minor lines, or those at 0, share one."""
    lines = [curve for curve in lines_in(panel) if curve.name or curve.note]
    lines.sort(key=lambda curve: -finite(curve.y).max(initial=0))
    at_zero = [curve for curve in lines if is_zero(curve)]
    shares_zero = len(at_zero) > 1 and len(at_zero) < len(lines)
    others = [curve for curve in lines if curve.is_minor or (shares_zero and curve in at_zero)]
    if len(others) == 1:
        others = []
    own = (curve for curve in lines if curve not in others)
    captions = [pen.caption(curve, scale, _note([curve], panel.unit, write)) for curve in own]
    if others:
        ends = [end for curve in others for end in scale.at(finite(curve.y)[-1:]).tolist()]
        note = _note(others, panel.unit, write)
        name = f"{len(others):,} {'others' if captions else 'lines'}"
        captions.append(Caption(name, note, GREY, median(ends) if ends else None))
    return [caption for caption in captions if caption is not None]


def is_zero(curve: Curve) -> bool:
    """Return whether a curve is known to be 0 wherever it has a value."""
    values = finite(curve.y)
    return curve.note is None and bool(len(values)) and not values.any()


def constant_of(curves: Sequence[Curve], unit: str, write: Formatter) -> str:
    """Return the text of the one value that some curves have, or nothing if they vary."""
    values = finite(*(curve.y for curve in curves))
    if not len(values):
        return ""
    low, high = (amount(each, unit, write) for each in (values.min(), values.max()))
    return low if low == high else ""


def amount(value: float, unit: str, write: Formatter) -> str:
    """Return a value with its unit, which may also be one of the user's own."""
    if unit in {SECONDS, PER_SECOND, SHARE, COUNT, COEFFICIENT, NUMBER}:
        return write.value(float(value), unit)
    return f"{number_text(float(value))} {unit}"


def _note(curves: Sequence[Curve], unit: str, write: Formatter) -> str:
    if len(curves) == 1 and curves[0].note is not None:
        return curves[0].note
    values = finite(*(curve.y for curve in curves))
    if not len(values):
        return "no values"
    peak = amount(values.max(), unit, write)
    if any(curve.is_lower_bound or curve.note for curve in curves):  # a note may be a higher bound
        return f"peak ≥ {peak}"
    return constant_of(curves, unit, write) or f"peak {peak}"

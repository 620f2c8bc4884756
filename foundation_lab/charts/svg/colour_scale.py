"""The colours of the cells of a heat map."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import numpy as np

from foundation_lab.charts.svg.elements import channels

if TYPE_CHECKING:
    from foundation_lab.charts.drawing.marks import Heat
    from foundation_lab.charts.drawing.scales import Numbers

STEPS: Final = 32
"""The number of steps from the first colour to the last; the eye cannot separate more."""


def limits(heat: Heat) -> tuple[float, float]:
    """Return the values of the first and the last colour."""
    cells = np.array(heat.cells, dtype=float)
    known = cells[np.isfinite(cells)]
    lowest, highest = (known.min(), known.max()) if len(known) else (0, 0)
    return (
        float(lowest) if heat.lowest is None else heat.lowest,
        float(highest) if heat.highest is None else heat.highest,
    )


def steps_of(heat: Heat) -> Numbers:
    """Return the step of each cell, from 0 to `STEPS`; NaN for a cell without a value."""
    lowest, highest = limits(heat)
    shares = (np.array(heat.cells, dtype=float) - lowest) / (highest - lowest or 1)
    return np.asarray((STEPS * shares.clip(0, 1)).round())


def shade(heat: Heat, step: float) -> str:
    """Return the colour of a step.

    Raises:
        ValueError: A colour of the heat map is given by its name.
    """
    stops = [channels(colour) for _, colour in heat.colours]
    if None in stops:
        raise ValueError(
            "Cannot render colour scales with named colours as SVG. Use write_image() instead."
        )
    shares = [share for share, _ in heat.colours]
    red, green, blue, opacity = (
        np.interp(step / STEPS, shares, each) for each in np.array(stops).T
    )
    return f"rgba({red:.0f},{green:.0f},{blue:.0f},{opacity:.3f})"

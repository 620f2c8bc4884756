"""Colours of outcomes, states and series, the same in all charts and reports.

The colours are those of Okabe and Ito, "Color Universal Design" (2008), which remain distinct with
any kind of colour vision. Charts never rely on colour alone.
"""

from __future__ import annotations

from foundation_lab.recording.schema import Facts

BLACK = "#1f2933"
GREY = "#8a8f98"
GREEN = "#009e73"
BLUE = "#0072b2"
SKY = "#56b4e9"
PALE = "#b0d8f2"
ORANGE = "#e69f00"
RED = "#d55e00"
PINK = "#cc79a7"
YELLOW = "#c9b400"
PURPLE = "#5e4fa2"
WHITE = "#ffffff"
SOFT = "#52606d"
"""The colour of subtitles and messages."""
GRID = "#ebf0f8"
"""The colour of grid lines, as in plotly's white theme."""
CREAM = "#fdf3d8"
"""The background of a remark within a chart."""

IN_DARK_THEME = {
    BLACK: "#dbe3ea",
    WHITE: "#161c22",
    SOFT: "#9aa7b4",
    GRID: "#36424e",
    CREAM: "#4a4020",
    BLUE: "#3d8bf2",
    SKY: "#7fd0f5",
    RED: "#f06a35",
    PURPLE: "#a99bf0",
}
"""The replacements in a dark theme. The other colours have enough contrast in both themes."""

OUTCOME_COLOURS = {
    "ok": GREEN,
    "error": RED,
    "timeout": ORANGE,
    "rejected": PINK,
    "cancelled": GREY,
}
STATE_COLOURS = {
    "closed": GREEN,
    "open": RED,
    "half_open": ORANGE,
    "forced_open": PINK,
    "disabled": GREY,
    "metrics_only": SKY,
    "down": BLACK,
}
PERCENTILE_COLOURS = {"p50": SKY, "p95": BLUE, "p99": BLACK}
FAULT_COLOUR = PURPLE
UNUSUAL_COLOUR = ORANGE
"""The colour of a period that an analysis found, which may lie on the band of a fault."""
ALERT_COLOUR = RED
RESOLVED_COLOUR = GREEN
SERIES_COLOURS = (BLUE, ORANGE, GREEN, RED, PINK, SKY, PURPLE, YELLOW, BLACK, GREY)
"""The colours of other series, in order."""


def translucent(colour: str, opacity: float) -> str:
    """Return a colour as CSS text with an opacity.

    >>> translucent(BLUE, 0.5)
    'rgba(0,114,178,0.5)'
    """
    red, green, blue = bytes.fromhex(colour.removeprefix("#"))
    return f"rgba({red},{green},{blue},{opacity:g})"


def ordered_colours(count: int) -> list[str]:
    """Return colours from light to dark, for values that have an order.

    >>> ordered_colours(3) == [SKY, BLUE, BLACK]
    True
    """
    steps = [PALE, SKY, BLUE, BLACK]
    if count <= len(steps):
        return [BLUE] if count == 1 else [SKY, BLACK] if count == 2 else steps[-count:]
    light, dark = (bytes.fromhex(end.removeprefix("#")) for end in (PALE, BLUE))
    shares = [place / (count - 2) for place in range(count - 1)]
    between = (
        bytes(round(a + share * (b - a)) for a, b in zip(light, dark, strict=True))
        for share in shares
    )
    return [*(f"#{colour.hex()}" for colour in between), BLACK]


def outcome_style(outcome: str, facts: Facts) -> tuple[str, str]:
    """Return the name and the colour of an outcome; without statuses, ``ok`` only means ended."""
    if outcome == "ok" and facts.unknown_outcomes:
        return "ended", BLUE
    return outcome, OUTCOME_COLOURS[outcome]

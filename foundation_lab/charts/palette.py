"""The colours of all charts and pages. Style sheets get them as variables, such as ``--blue``.

Red means harm, and a run's names take five other colours, which have a contrast of at least 3:1
and stay apart with any kind of colour vision. Teal can look grey, so lines also have labels.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterable

    from foundation_lab.recording.manifest.schema import Facts

WHITE = "#ffffff"
BLACK = "#17212b"
SOFT = "#566371"
"""The colour of subtitles and messages."""
FILL = "#f4f5f6"
"""The background of a control or a strip."""
GRID = "#e3e7ec"
AXIS = "#aab3bd"
GREY = "#87919c"
"""The colour of names that have none of their own, and of "before"."""
RED = "#c0281c"
GOOD = "#0a7563"
"""The colour of an improvement, in text."""
BLUE = "#1a6fd4"
ORANGE = "#c98500"
GREEN = "#0f9b86"
PURPLE = "#3d2b7d"
PINK = "#c76bb0"
SKY = "#56b4e9"
PALE = "#b0d8f2"
CREAM = "#fdf3d8"
"""The background of a remark within a chart."""

_TOKENS = {
    WHITE: ("paper", "#12171d"),
    BLACK: ("ink", "#e6ebf0"),
    SOFT: ("soft", "#9daab7"),
    FILL: ("fill", "#1b222a"),
    GRID: ("rule", "#29323c"),
    AXIS: ("axis", "#55616e"),
    GREY: ("other", "#77838f"),
    RED: ("bad", "#ff6a4d"),
    GOOD: ("good", "#3fd0b4"),
    BLUE: ("blue", "#4c9aff"),
    ORANGE: ("amber", "#f5c24a"),
    GREEN: ("teal", "#2fc4a8"),
    PURPLE: ("indigo", "#d5ccff"),
    PINK: ("pink", "#b85c9a"),
    SKY: ("sky", "#7fd0f5"),
    CREAM: ("cream", "#4a4020"),
}
"""The name of each colour in style sheets, and its replacement in a dark theme."""

IN_DARK_THEME = {light: dark for light, (_, dark) in _TOKENS.items()}

NAME_COLOURS = (BLUE, ORANGE, GREEN, PURPLE, PINK)
COLOURED_NAMES = len(NAME_COLOURS)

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
FAULT_COLOUR = BLACK
ACTION_COLOUR = PURPLE
UNUSUAL_COLOUR = ORANGE
"""The colour of a period that an analysis found, which may lie on the band of a fault."""
ALERT_COLOUR = RED
RESOLVED_COLOUR = GREEN
BAND = "rgba(135,145,156,0.14)"
"""The grey of a fault's band in a picture."""


def colours_of(names: Iterable[str]) -> dict[str, str]:
    """Return a colour for each of the first few names. None is used twice, so the rest are grey.

    >>> colours_of(["web", "db", "web"]) == {"web": BLUE, "db": ORANGE}
    True
    """
    return dict(zip(dict.fromkeys(names), NAME_COLOURS, strict=False))


def in_either_theme(colour: str) -> str:
    """Return a colour as CSS that follows the theme."""
    return f"light-dark({colour},{IN_DARK_THEME.get(colour, colour)})"


def variable(colour: str) -> str:
    """Return a colour as CSS that follows the theme, for a page that has the `variables`.

    >>> variable(RED)
    'var(--bad)'
    """
    return f"var(--{_TOKENS[colour][0]})" if colour in _TOKENS else colour


def variables() -> str:
    """Return the CSS declarations of all colours."""
    return "".join(f"--{name}:{in_either_theme(light)};" for light, (name, _) in _TOKENS.items())


def translucent(colour: str, opacity: float) -> str:
    """Return a colour as CSS text with an opacity.

    >>> translucent(BLUE, 0.5)
    'rgba(26,111,212,0.5)'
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

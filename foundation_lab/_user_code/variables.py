"""Finds the variable by which the user's code refers to an object."""

from __future__ import annotations

import sys
from types import FrameType


def variable_of(value: object) -> str | None:
    """Return the name of an object in the innermost code outside this package, if it has one.

    Names such as ``_`` and ``_12`` are skipped, because IPython soon reuses or drops them.
    """
    frame: FrameType | None = sys._getframe()
    while frame and str(frame.f_globals.get("__name__")).partition(".")[0] == "foundation_lab":
        frame = frame.f_back
    variables = {} if frame is None else {**frame.f_globals, **frame.f_locals}
    names = (name for name, each in variables.items() if each is value and name.isidentifier())
    return next((name for name in names if not name.startswith("_")), None)

"""Remembers which live simulations a gate has judged, so that a test is not told twice."""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING, Final
from weakref import WeakKeyDictionary

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events

_JUDGED_UNTIL: Final[WeakKeyDictionary[object, float]] = WeakKeyDictionary()
"""By the recorder that all recordings of one simulation share."""


def note_judged(run: Events) -> None:
    """Note that the objectives of a recording were judged."""
    with suppress(TypeError):  # a loaded recording has no recorder
        _JUDGED_UNTIL[run._keep_alive] = run.facts.until


def was_judged(run: Events) -> bool:
    """Return whether its simulation was judged, and has not run on since."""
    recorder = run._keep_alive
    return recorder in _JUDGED_UNTIL and _JUDGED_UNTIL[recorder] == run.facts.until

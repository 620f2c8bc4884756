"""Remembers which live simulations a gate has judged, so that a test is not told twice."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final
from weakref import WeakKeyDictionary

from foundation_lab.recording.recorder import Recorder

if TYPE_CHECKING:
    from foundation_lab.recording.recording import Recording

_JUDGED_UNTIL: Final[WeakKeyDictionary[Recorder, float]] = WeakKeyDictionary()
"""By the recorder that all recordings of one simulation share."""


def note_judged(run: Recording) -> None:
    """Note that the objectives of a recording were judged."""
    if isinstance(run._keep_alive, Recorder):
        _JUDGED_UNTIL[run._keep_alive] = run.facts.until


def was_judged(run: Recording) -> bool:
    """Return whether its simulation was judged, and has not run on since."""
    recorder = run._keep_alive
    return isinstance(recorder, Recorder) and _JUDGED_UNTIL.get(recorder) == run.facts.until

"""What the user sees during a collection: the requests, changes of alerts, and refusals."""

from __future__ import annotations

import time
from math import inf
from typing import TYPE_CHECKING, Any, Final

from foundation_lab._shell_hints.shell import in_notebook
from foundation_lab.collecting.alarms import Alarms, AlertChange
from foundation_lab.collecting.growing import seconds_at
from foundation_lab.errors import FoundationLabError
from foundation_lab.reporting.views.live import RecentRequests

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from foundation_lab.collecting.receiver import Receiver
    from foundation_lab.output.progress import Progress
    from foundation_lab.recording.recording import Recording

_LATE: Final = 3.0
"""Rules and figures stay so many seconds behind the clock, since telemetry is sent in batches."""

_PAUSE: Final = 1.0
_PAUSE_FACTOR: Final = 10
"""After a look, the pause is at least so many times its CPU time, which limits the cost."""

_USUAL_START: Final = 30.0
"""The seconds within which most applications have started and sent something."""

_BETWEEN_LINES: Final = 10.0
"""The seconds between two lines of figures in a terminal that a command prints to."""


class Monitor:
    """Looks at a receiver from time to time.

    Attributes:
        alerts: The changes of alerts that were announced.
    """

    def __init__(
        self, receiver: Receiver, rules: Sequence[Any], note: Callable[[str], object]
    ) -> None:
        self.alerts: list[AlertChange] = []
        self._receiver, self._note = receiver, note
        self._alarms = Alarms(rules) if rules else None
        self._said: set[str] = set()
        self._due = time.monotonic() + _PAUSE
        self._expected_by = time.monotonic() + _USUAL_START
        self._last_line = -inf

    def look_if_due(self, progress: Progress, *, shares_terminal: bool) -> None:
        """Announce what is new, and draw the requests if there is a place for them."""
        if time.monotonic() < self._due:
            return
        began = time.process_time()
        try:
            self._look(progress, time.time() - _LATE, shares_terminal=shares_terminal)
        except Exception as error:  # noqa: BLE001  (a fault of the view must not end the command)
            self._say_once(f"warning: the live view and the rules failed: {error!r}")
        self._due = time.monotonic() + max(_PAUSE, _PAUSE_FACTOR * (time.process_time() - began))

    def finish(self, recording: Recording, now: float) -> None:
        """Announce the last refusals and changes of alerts, and what kept rules from a result."""
        self._announce_refusals()
        self._announce(recording, now)
        for text in self._alarms.notes if self._alarms else ():
            self._note(f"note: {text}")

    def _look(self, progress: Progress, now: float, *, shares_terminal: bool) -> None:
        self._announce_refusals()
        is_silent = not self._receiver.received and time.monotonic() > self._expected_by
        if is_silent and self._alarms is not None:
            self._say_once(
                f"warning: no telemetry has arrived in {_USUAL_START:g} s; the rules are evaluated "
                "only from the first telemetry on"
            )
        is_needed = progress.is_visible or self._alarms is not None
        recording = self._receiver.recording() if is_needed else None
        if recording is not None:
            self._announce(recording, now)
        if recording is not None and progress.is_visible:
            figure = RecentRequests(recording, seconds_at(recording, now))
            if in_notebook() or not shares_terminal:
                progress.figure = figure
                progress.show(f"{len(recording):,} events")
            elif now - self._last_line >= _BETWEEN_LINES:  # a redrawn figure would erase output
                self._last_line = now
                self._note(f"{_time_of_day(now)} {figure.sentence()}")

    def _announce_refusals(self) -> None:
        for reason in self._receiver.refused:
            self._say_once(f"warning: a request was refused: {reason}")

    def _announce(self, recording: Recording, now: float) -> None:
        try:
            changes = self._alarms.changes(recording, now) if self._alarms else []
        except (FoundationLabError, ValueError) as error:  # a wrong rule must not lose the result
            self._say_once(f"warning: the rules cannot be evaluated: {error}")
            return
        self.alerts += changes
        for each in changes:
            self._note(f"{_time_of_day(each.time)} {each.state}: {each.rule} {each.key}".rstrip())

    def _say_once(self, text: str) -> None:
        if text not in self._said:
            self._said.add(text)
            self._note(text)


def _time_of_day(unix_time: float) -> str:
    return time.strftime("%H:%M:%S UTC", time.gmtime(unix_time))

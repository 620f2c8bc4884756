"""The progress of a fault sweep, whose number of runs depends on what they find."""

from __future__ import annotations

from typing import TYPE_CHECKING

from foundation_lab.units.formatting import count_text

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.output.progress import Progress


class Meter:
    """Receives the progress of an `Experiment`, and passes it on without promising an end.

    A bar shows the share of the work that is decided, or the remaining time if the search can
    estimate its runs. A callback gets the most runs that the search can still come to, so its total
    never grows.
    """

    def __init__(self, bar: Progress, callback: Callable[[int, int], object] | None) -> None:
        self._bar, self._callback = bar, callback
        self._done = 0
        self._likely: int | None = None
        self._total: int | None = None
        self._text = "checking the model without faults"
        self._share: float | None = None

    def expect(
        self, most_runs: int, text: str, share: float | None = None, *, likely: int | None = None
    ) -> None:
        """Note the most runs that may follow, and how far the search is or its `likely` runs."""
        self._likely = None if likely is None else self._done + likely
        most = self._done + most_runs
        self._total = most if self._total is None else min(self._total, most)
        self._text, self._share = text, share

    def __call__(self, done: int, _planned: int) -> None:
        """Show that a run has finished."""
        self._done = done
        text = f"{self._text}, {count_text(done, 'run')}"
        if self._likely is None:
            self._bar.state(self._share, text)
        else:
            self._bar.update(done, max(done, self._likely), text)
        if self._callback is not None:
            self._callback(done, max(done, self._total or 0))

    def finish(self) -> None:
        """Tell a callback that the runs so far were all."""
        if self._callback is not None and 0 < self._done < (self._total or 0):
            self._callback(self._done, self._done)

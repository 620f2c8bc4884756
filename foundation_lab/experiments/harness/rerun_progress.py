"""One progress bar for several reruns of a model."""

from __future__ import annotations

from typing import TYPE_CHECKING

from foundation_lab.output.progress import Progress

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.recording.recording import Recording


class RerunProgress(Progress):
    """A bar that moves during each rerun of a run, so it suits both long and many reruns.

    Args:
        run: The run, whose length each rerun has.
        count: The most reruns that will be made.
    """

    def __init__(self, run: Recording, count: int) -> None:
        super().__init__(run.facts.name, "virtual seconds of reruns")
        self._since, self._length = run.facts.since, run.facts.until - run.facts.since
        self._count, self._begun = count, 0

    def __getstate__(self) -> dict[str, object]:
        """Return the state of a copy on a worker, which shows nothing."""
        return vars(self) | {"is_visible": False, "_display": None}

    def of_next_rerun(self) -> Callable[[float], None] | bool:
        """Return the argument `progress` for the rerun that is about to begin."""
        earlier, total = self._begun * self._length, self._count * self._length
        self._begun += 1
        self.update(earlier, total)  # a function that runs its model itself reports no times
        return self.is_visible and (lambda now: self.update(earlier + now - self._since, total))

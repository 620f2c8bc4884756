"""The overview in the report on a comparison, which is measured only if it is needed.

Measuring it would add a third to `lab.compare`, and most comparisons never become a report. So a
comparison shares the events of its runs, but not the much larger tables that analyses have derived
from them. That costs no memory while the user has the runs. If one has been dropped, the next
comparison or `free_finished_runs` measures the overview, which frees the events. Only
a comparison that a notebook has shown keeps them, for the code that it offered there.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final
from weakref import WeakSet, ref

from foundation_lab.analytics.overview.api import overview_of_runs
from foundation_lab.recording.events import Events
from foundation_lab.recording.retention import Snapshots

if TYPE_CHECKING:
    from collections.abc import Mapping

    from foundation_lab.analytics.overview.result import Overview


class DeferredOverview:
    """An overview of some runs, on demand. A copy or a pickle has it, and none of the events."""

    def __init__(self, runs: Mapping[str, Any]) -> None:
        _release_dropped_runs()
        self._overview: Overview | None = None
        self._runs: dict[str, tuple[ref[Events], Events]] = {}
        if all(isinstance(run, Events) and run._in_memory for run in runs.values()):
            for name, run in runs.items():
                self._runs[name] = ref(run), type(run)(run._parts, run.facts)
            _WAITING.add(self)
        else:  # their files may be gone later
            self._overview = overview_of_runs(runs)

    def measured(self) -> Overview | None:
        """Return the overview, or ``None`` if the runs cannot have one."""
        if runs := self._runs:
            _WAITING.discard(self)
            self._overview = overview_of_runs(
                {name: _fastest(*pair) for name, pair in runs.items()}
            )
            self._runs = {}
        return self._overview

    def for_notebook(self) -> Overview | None:
        """Return the overview with code only for the runs that are left, and keep their events."""
        _waiting = self._runs  # measuring lets go of them
        overview = self.measured()
        return overview and replace(overview, _runs=overview._runs.shown_by(self))

    def __getstate__(self) -> dict[str, Any]:
        return {"_overview": self.measured(), "_runs": {}}


_WAITING: Final[WeakSet[DeferredOverview]] = WeakSet()


def _release_dropped_runs() -> None:
    for earlier in list(_WAITING):
        if any(original() is None for original, _ in earlier._runs.values()):
            earlier.measured()


Snapshots.releases.append(_release_dropped_runs)


def _fastest(original: ref[Events], bare: Events) -> Events:
    """Return the original run, with its derived tables, unless it is gone or has been changed."""
    run = original()
    return run if run is not None and run.facts is bare.facts else bare

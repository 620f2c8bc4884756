"""Retention: whether a simulation keeps its events or only aggregates, and snapshots of them."""

from __future__ import annotations

from typing import TYPE_CHECKING, ClassVar, Literal, get_args

from foundation_lab.errors import EventsNotKept
from foundation_lab.recording.recorder import Recorder

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from foundation_lab.recording.aggregates.aggregates import Aggregates
    from foundation_lab.recording.manifest.schema import Facts
    from foundation_lab.recording.recording import Recording

Keep = Literal["events", "aggregates"]
"""``events`` keeps all events for a recording; ``aggregates`` counts and discards them."""


def recorder_for(keep: Keep, row_limit: int | None, spill_folder: Path | None) -> Recorder:
    """Return the recorder of a new simulation; see `Simulation`.

    Raises:
        ValueError: `keep` is invalid, or a row limit is given although no rows are kept.
    """
    if keep not in get_args(Keep):
        raise ValueError(f"keep must be 'events' or 'aggregates', got {keep!r}")
    if keep == "events":
        return Recorder(row_limit, spill_folder)
    if row_limit is not None:
        raise ValueError(
            f"row_limit={row_limit} has no effect with keep='aggregates'. Remove row_limit, or "
            "use keep='events'."
        )
    from foundation_lab.recording.aggregates.tally import Aggregator  # noqa: PLC0415  (numpy is heavy)

    return Aggregator()


def require_events(keep: Keep, name: str) -> None:
    """Raise `EventsNotKept` if a simulation keeps aggregates only."""
    if keep != "events":
        raise EventsNotKept(
            f"Simulation {name!r} keeps aggregates only, so it has no recording. Use "
            "sim.aggregates, or create the simulation with keep='events'."
        )


class Snapshots:
    """The events of a simulation so far; a snapshot is reused until something happens.

    Attributes:
        new_events: The events that all simulations of the process have put into recordings since
            `free_finished_runs` last collected garbage.
        releases: Functions that it then calls, which let go of the events of dropped runs.
    """

    new_events: ClassVar[int] = 0
    releases: ClassVar[list[Callable[[], None]]] = []

    def __init__(self, recorder: Recorder) -> None:
        self._recorder = recorder
        self._recording: Recording | None = None
        self._aggregates: Aggregates | None = None

    def recording(self, facts: Facts) -> Recording:
        """Return the events as a recording."""
        from foundation_lab.recording.recording import Recording  # noqa: PLC0415  (polars is heavy)

        if self._recorder.is_forgetting and self._recorder.first:
            raise EventsNotKept("The events after the end of a run are not kept.")
        taken = self._recording
        if taken is None or self._is_outdated(taken, facts):
            Snapshots.new_events += self._recorder.rows - (0 if taken is None else len(taken))
            taken = self._recording = Recording.of(self._recorder, facts)
        return taken

    def aggregates(self, facts: Facts) -> Aggregates:
        """Return the aggregates of the events, whether the recorder keeps events or not."""
        from foundation_lab.recording.aggregates.aggregates import Aggregates  # noqa: PLC0415  (polars is heavy)
        from foundation_lab.recording.aggregates.tally import Aggregator  # noqa: PLC0415
        from foundation_lab.recording.recording import Recording  # noqa: PLC0415

        taken = self._aggregates
        if taken is None or self._is_outdated(taken, facts.for_aggregates()):
            if isinstance(self._recorder, Aggregator):
                self._recorder.flush()
                taken = Aggregates.counted(self._recorder.tally, facts)
            else:
                taken = Aggregates.of(Recording.of(self._recorder, facts))
            self._aggregates = taken
        return taken

    def _is_outdated(self, taken: Recording | Aggregates, facts: Facts) -> bool:
        return (len(taken), taken.facts) != (self._recorder.rows, facts)

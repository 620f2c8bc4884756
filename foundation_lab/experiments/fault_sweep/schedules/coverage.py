"""What a search has tried, which decides what its finding nothing is worth."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from foundation_lab.experiments.fault_sweep.cells import own_length

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.faults import Fault
    from foundation_lab.recording.manifest.schema import Defect


@dataclass
class Coverage:
    """What a search has tried so far.

    Attributes:
        planned_schedules, planned_singles: The schedules and the single faults that it is to try.
        schedules, singles: Those that were judged.
        longest: The duration of the longest fault among them.
        errors: Why some could not be judged.
        undecided: The first undecided rule of each run that has one.
        struck_nothing: Whether all runs are known to have gone as without their faults.
    """

    planned_schedules: int
    planned_singles: int
    schedules: int = 0
    singles: int = 0
    longest: float = 0.0
    errors: list[str] = field(default_factory=list)
    undecided: list[Defect] = field(default_factory=list)
    struck_nothing: bool = False

    @property
    def is_sufficient(self) -> bool:
        """Whether a search that has found nothing may pass."""
        is_complete = self.schedules + self.singles == self.planned_schedules + self.planned_singles
        return is_complete and not (self.undecided or self.struck_nothing)

    def note_lengths(self, faults: Sequence[Fault]) -> None:
        """Note the durations of some faults that were tried."""
        self.longest = max([self.longest, *(own_length(fault) or 0 for fault in faults)])

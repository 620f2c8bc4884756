"""What one fault added to the others, for a row of `Impact.frame`."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from foundation_lab.recording.fault_names import fault_labels

if TYPE_CHECKING:
    from foundation_lab.analytics.fault_effects.counterfactual import Finding
    from foundation_lab.analytics.fault_effects.episodes import Occurrence


class Effect(NamedTuple):
    """What one fault, with all its targets and times, added to the others.

    Attributes:
        finding: The comparison with the counterfactual that lacks this fault.
        recovered: The value in `Impact.frame`.
    """

    finding: Finding
    recovered: float | None

    @property
    def faults(self) -> tuple[Occurrence, ...]:
        """Its occurrences on each target."""
        return self.finding.episode.faults

    @property
    def start(self) -> float:
        """When it first began."""
        return min(each.start for each in self.faults)

    @property
    def name(self) -> str:
        """Its name in a sentence, such as "the outage of db"."""
        (label,) = fault_labels(dict.fromkeys((each.kind, each.target) for each in self.faults))
        return f"the {label}"

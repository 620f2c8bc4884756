"""What one fault added to the others, for a row of `Impact.frame`."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from foundation_lab.recording.fault_names import fault_labels

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.fault_effects.counterfactual import Finding
    from foundation_lab.analytics.fault_effects.episodes import Occurrence


class Effect(NamedTuple):
    """What one fault added to the others.

    Attributes:
        fault: The fault, with all its targets and times.
        finding: The comparison with the counterfactual that lacks this fault.
        recovered: The value in `Impact.frame`.
    """

    fault: InjectedFault
    finding: Finding
    recovered: float | None


class InjectedFault(NamedTuple):
    """One fault as its author wrote it.

    Attributes:
        plans: Its id on each target.
        kind: The kind of fault.
        targets: The names of the targets.
        spans: The start and the end of each occurrence, in order.
    """

    plans: tuple[str, ...]
    kind: str
    targets: tuple[str, ...]
    spans: tuple[tuple[float, float], ...]

    @classmethod
    def of(cls, occurrences: Sequence[Occurrence]) -> InjectedFault:
        """Return the fault that had these occurrences."""
        return cls(
            plans=tuple(dict.fromkeys(each.plan for each in occurrences)),
            kind=occurrences[0].kind,
            targets=tuple(dict.fromkeys(each.target for each in occurrences)),
            spans=tuple(sorted({(each.start, each.end) for each in occurrences})),
        )

    @property
    def start(self) -> float:
        """When it first began."""
        return self.spans[0][0]

    @property
    def end(self) -> float:
        """When it last ended, or the end of the run."""
        return max(end for _, end in self.spans)

    @property
    def name(self) -> str:
        """Its name in a sentence, such as "the outage of db"."""
        (label,) = fault_labels((self.kind, target) for target in self.targets)
        return f"the {label}"

"""Which runs or settings are compared with which, and what is known of them besides their work."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, NamedTuple

from foundation_lab.analytics.comparisons.settings import phrase_for
from foundation_lab.recording.missing_data.cautions import ends_early

if TYPE_CHECKING:
    from collections.abc import Collection, Mapping, Sequence

    from foundation_lab.recording.events import Events
    from foundation_lab.recording.manifest.schema import Defect


@dataclass(frozen=True, eq=False)
class Side:
    """One run, or the runs of one setting.

    Attributes:
        place: Its position among the runs, or among the settings of its sweep.
        defects: The defects of each run.
        monitored: The rules that the runs check.
        counts: The event counts of each run.
        is_complete: Whether it reached its end, and so had every chance to violate a rule.
    """

    place: int
    defects: Sequence[Sequence[Defect]]
    monitored: Collection[str]
    counts: Sequence[Mapping[str, int]]
    is_complete: bool = True

    @classmethod
    def of(cls, place: int, run: Events) -> Side:
        """Return that of a single run."""
        facts = run.facts
        return cls(place, [facts.defects], facts._rules, [run.counts], not ends_early(facts))


class ComparisonStep(NamedTuple):
    """One comparison. `setting` is as in `Change`, and `edits` says what else was changed."""

    before: Side
    after: Side
    setting: str = ""
    edits: str = ""

    @property
    def phrase(self) -> str:
        """The change in words, such as "with `workers=4`". It may be empty."""
        return phrase_for(self.setting, self.edits)

    @property
    def is_complete(self) -> bool:
        """Whether both sides reached their end."""
        return self.before.is_complete and self.after.is_complete

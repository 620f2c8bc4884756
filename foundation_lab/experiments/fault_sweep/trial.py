"""The verdict on one run of a fault sweep."""

from __future__ import annotations

from dataclasses import dataclass, field
from itertools import pairwise
from typing import TYPE_CHECKING, Final

from foundation_lab.recording.objectives import names

if TYPE_CHECKING:
    from foundation_lab.analytics.run_metrics.outcome import Outcome
    from foundation_lab.analytics.verdicts.limits import Limit
    from foundation_lab.analytics.verdicts.lost_work import Gap
    from foundation_lab.recording.manifest.schema import Defect

_OF_THE_END: Final = ("in_flight", "still_waiting", "items_left")
"""These metrics describe the end of a run, so they show a recovery without any period."""


@dataclass(frozen=True)
class Trial:
    """What `Criteria.judge` has found.

    Attributes:
        digest: The digest of the run.
        defect: The violated invariant or the exception, if there was one.
        is_violation: Whether the defect is a violated invariant, and not a bug.
        missed: The limits, objectives and `gaps` that it missed, each with the observed value.
        undecided: The limits that it may have missed, which only a drain could have shown.
        open_rules: The rules whose check has no verdict. The first of the `doubts` says why.
        gaps: A gate's cautions on work that was lost where no limit covers it.
        doubts: Other cautions, which decide no verdict.
        by_period: The value of each metric for the work that started in each period.
        met_no_work: Whether the work went exactly as without the fault.
    """

    digest: str | None
    defect: str | None = None
    is_violation: bool = False
    missed: dict[Limit, str] = field(default_factory=dict)
    undecided: tuple[Limit, ...] = ()
    open_rules: tuple[str, ...] = ()
    gaps: tuple[Gap, ...] = ()
    doubts: tuple[str, ...] = ()
    by_period: dict[str, list[float | None]] = field(default_factory=dict)
    met_no_work: bool = False

    @property
    def is_broken(self) -> bool:
        """Whether a gate with these limits would fail, or warn of lost work."""
        return bool(self.missed or self.defect)

    @property
    def is_undecided(self) -> bool:
        """Whether a limit or a rule has no verdict."""
        return bool(self.undecided or self.open_rules)

    def misses_by_period(self, limit: Limit) -> list[bool]:
        """Return whether a limit is missed in each period; nothing if it applies to none."""
        if names.split(limit.metric)[1] in _OF_THE_END:
            return [any(each.metric == limit.metric for each in self.missed)]
        if needs_whole_run(limit):  # of a single period, we can only demand that work goes on
            limit = limit._replace(value=min(limit.value, 1))
        return [not limit.allows(value) for value in self.by_period.get(limit.metric, ())]

    def has_periods(self, limit: Limit) -> bool:
        """Return whether a limit can be judged in a part of a run."""
        return bool(self.misses_by_period(limit))

    def misses_at_the_end(self, limit: Limit) -> bool:
        """Return whether a limit is missed in the last period, or else in the whole run."""
        if self.has_periods(limit):
            return self.misses_by_period(limit)[-1]
        return limit in self.missed or limit in self.undecided

    def keeps_improving(self, limit: Limit) -> bool:
        """Return whether a metric comes closer to its limit with every period."""
        values = self.by_period.get(limit.metric, [None])
        distances = [abs(value - limit.value) for value in values if value is not None]
        return len(distances) == len(values) and all(b < a for a, b in pairwise(distances))


def defects_in(run: Outcome) -> list[Defect]:
    """Return what a run has certainly broken."""
    return [each for each in run.defects if each.kind != "undecided"]


def open_rules_in(run: Outcome) -> list[Defect]:
    """Return the rules that a run may have broken, because their checks were undecided."""
    return [each for each in run.defects if each.kind == "undecided"]


def misses_beyond(limit: Limit, trial: Trial | None, baseline: Trial | None) -> list[bool]:
    """Return whether a run misses a limit, for each period in which its baseline meets it."""
    if trial is None or baseline is None:
        return []
    pairs = zip(trial.misses_by_period(limit), baseline.misses_by_period(limit), strict=False)
    return [is_missed for is_missed, is_missed_anyway in pairs if not is_missed_anyway]


def needs_whole_run(limit: Limit) -> bool:
    """Return whether a limit demands a number of items, as ``count >= 1000`` does."""
    return not limit.is_upper and names.unit_of(names.split(limit.metric)[1]) == "number"

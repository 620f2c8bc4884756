"""The runs that break a rule, and which of them is the easiest to understand."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, NamedTuple, TypeAlias, cast

from foundation_lab.analytics.verdicts.limits import Limit
from foundation_lab.experiments.fault_sweep.cells import own_length
from foundation_lab.experiments.fault_sweep.schedules.attempt import (
    Attempt,
)
from foundation_lab.experiments.fault_sweep.schedules.habits import Habit
from foundation_lab.experiments.fault_sweep.search import Probe
from foundation_lab.experiments.fault_sweep.trial import defects_in
from foundation_lab.experiments.harness.shrinking import broken_at

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.analytics.run_metrics.outcome import Outcome

Rule: TypeAlias = str | Limit


class Hit(NamedTuple):
    """A run that breaks a rule.

    Attributes:
        rule: The rule.
        probe: Its faults and its seed.
        text: What went wrong; for a limit, nothing.
        time: When it did, or infinity.
        habits: What the faults were drawn from.
        digest: That of the run, if a replay has confirmed it.
        is_minimal: Whether each fault is known to be needed.
        raises: Whether the run ends with an exception.
        is_single: Whether it is one of the single faults.
    """

    rule: Rule
    probe: Probe
    text: str = ""
    time: float = math.inf
    habits: Sequence[Habit] = ()
    digest: str | None = None
    is_minimal: bool = False
    raises: bool = False
    is_single: bool = False

    def without_later_faults(self) -> Hit:
        """Return the hit without the faults that begin after its rule has broken."""
        early = tuple(fault for fault in self.probe.faults if fault.start <= self.time)
        if self.is_minimal or len(early) == len(self.probe.faults):
            return self
        return self._replace(probe=self.probe._replace(faults=early), digest=None)


def hits_in(outcome: Outcome, probe: Probe, habits: Sequence[Habit] = ()) -> Iterator[Hit]:
    """Yield a hit for each rule that a run has broken."""
    raises = isinstance(outcome, Attempt) and outcome.raises
    for rule, defect in {each.rule: each for each in reversed(defects_in(outcome))}.items():
        time = cast("float", broken_at(outcome.defects, rule))
        yield Hit(rule, probe, defect.text, time, habits, raises=raises)


def rank(hit: Hit) -> tuple[int, bool, float]:
    """Return a key that puts the lightest hit first, and of single faults the shortest."""
    if not hit.is_single:
        return weight(hit), True, math.inf
    return weight(hit), hit.probe.is_doubled, own_length(hit.probe.faults[0]) or 0


def weight(hit: Hit) -> int:
    """Return the number of faults before the rule broke."""
    return sum(fault.start <= hit.time for fault in hit.probe.faults)

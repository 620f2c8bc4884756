"""The facts behind a `Best` result, which its frame, its text and its plot share."""

from __future__ import annotations

from dataclasses import dataclass
from functools import cached_property
from typing import TYPE_CHECKING, Final

from foundation_lab.experiments.sweep.best.eligibility import Eligibility, eligibility_of
from foundation_lab.experiments.sweep.best.screening import Standing, screen
from foundation_lab.recording.aggregates.intervals import IntervalEstimate

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.run_metrics.metrics import RunMetric
    from foundation_lab.analytics.verdicts.limits import Limit
    from foundation_lab.experiments.sweep.display.verdicts import Direction
    from foundation_lab.experiments.sweep.results import Results

BEST: Final = "best"
COULD_BE_BEST: Final = "could be best"
WORSE: Final = "worse"
EXCLUDED: Final = "excluded"


@dataclass(frozen=True, eq=False)
class Ranking:
    """The settings of a sweep, ranked by a metric. Each is identified by its position."""

    results: Results
    metric: RunMetric
    direction: Direction
    limits: Sequence[Limit]
    confidence: float
    eligibility: Eligibility
    standings: dict[int, Standing]

    @classmethod
    def of(
        cls,
        results: Results,
        metric: RunMetric,
        direction: Direction,
        limits: Sequence[Limit],
        confidence: float,
    ) -> Ranking:
        """Exclude the ineligible settings, and screen the rest."""
        eligibility = eligibility_of(results, metric, limits, confidence)
        ranked = {
            at: runs for at, runs in enumerate(results.runs) if at not in eligibility.excluded
        }
        standings = screen(ranked, metric, direction, confidence)
        return cls(results, metric, direction, limits, confidence, eligibility, standings)

    @cached_property
    def estimates(self) -> list[IntervalEstimate]:
        """The estimate of each setting, with its interval."""
        return [self.metric.estimate(runs.finished, self.confidence) for runs in self.results.runs]

    @cached_property
    def candidates(self) -> list[int]:
        """The settings that could be the best, with the leader first."""
        return [place for place, own in self.standings.items() if own.beaten_by is None]

    @property
    def contenders(self) -> list[Standing]:
        """The standings of the candidates other than the leader."""
        return [self.standings[place] for place in self.candidates[1:]]

    @property
    def rows(self) -> dict[int, Standing]:
        """All settings from best to worst, followed by the excluded ones."""
        return self.standings | dict.fromkeys(sorted(self.eligibility.excluded), Standing())

    @property
    def more_seeds(self) -> int | None:
        """See `Best.more_seeds`."""
        if len(self.candidates) == 1:
            return 0
        return max((each.more_seeds for each in self.contenders if each.more_seeds), default=None)

    def verdict(self, place: int) -> str:
        """Return the verdict on a setting."""
        if place in self.eligibility.excluded:
            return EXCLUDED
        if self.standings[place].beaten_by is not None:
            return WORSE
        return BEST if len(self.candidates) == 1 else COULD_BE_BEST

"""Where a metric rises and falls along a numeric parameter."""

from __future__ import annotations

from itertools import pairwise
from typing import TYPE_CHECKING, Final

from foundation_lab.experiments.sweep.display.verdicts import is_large

if TYPE_CHECKING:
    from foundation_lab.experiments.sweep.display.parameters import Parameter
    from foundation_lab.experiments.sweep.display.verdicts import Judged
    from foundation_lab.experiments.sweep.results import Results

_CONFIDENCE: Final = 0.95
"""The conventional level, which is also the default of the tables."""

_BASELINE: Final = 0
"""The index of the setting with which the table compares all others."""


class Trend:
    """The estimates of a metric that differs, in the order of a parameter's values.

    A setting is identified by its index in `Results.runs`.
    """

    def __init__(self, results: Results, column: Judged, parameter: Parameter) -> None:
        self._runs, self._metric = results.runs, column.metric
        self._estimates, self._unlike_baseline = column.estimates, column.marked
        self._order = sorted(self._estimates, key=(parameter.numbers or []).__getitem__)

    def legs(self) -> list[tuple[int, int]]:
        """Return the start and end of each clear rise or fall; it may turn at its extremes."""
        first, *between, last = self._order
        extremes = {extreme(self._order, key=self._estimates.__getitem__) for extreme in (min, max)}
        turns = [
            index
            for index in between
            if index in extremes and self._differ(first, index) and self._differ(index, last)
        ]
        return list(pairwise([first, *turns, last])) if turns or self._differ(first, last) else []

    def _differ(self, one: int, other: int) -> bool:
        """Return whether two settings clearly differ; for the baseline, the table has decided."""
        if _BASELINE in {one, other}:
            return max(one, other) in self._unlike_baseline
        pairs = self._runs[one].paired_with(self._runs[other])
        if len(pairs) == 1 or all(self._runs[each].are_all_the_same for each in (one, other)):
            change = self._estimates[other] - self._estimates[one]
            return is_large(self._metric, change, self._estimates[one])
        p_value = self._metric.difference(pairs, _CONFIDENCE).p_value
        # The settings were chosen by their results, so all pairs count as tested (Bonferroni).
        tests = len(self._order) * (len(self._order) - 1) / 2
        return p_value is not None and p_value <= (1 - _CONFIDENCE) / tests

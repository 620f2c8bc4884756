"""How a metric changes with a numeric parameter, in one sentence."""

from __future__ import annotations

from itertools import pairwise
from typing import TYPE_CHECKING, Final

from foundation_lab.experiments.comparison.verdicts import is_large

if TYPE_CHECKING:
    from foundation_lab.experiments.comparison.parameters import Parameter
    from foundation_lab.experiments.comparison.verdicts import Judged
    from foundation_lab.experiments.results import Results

_CONFIDENCE: Final = 0.95
"""The conventional level, which is also the default of the tables."""

_MOST_OF_A_CHANGE: Final = 0.9
"""A curve has reached its plateau once it has made this share of its whole change. The value is a
convention, as in the rise time of a signal."""

_BASELINE: Final = 0
"""The index of the setting with which the table compares all others."""


class Trend:
    """The estimates of a metric, in the order of a parameter's values.

    A setting is identified by its index in `Results.runs`.
    """

    def __init__(self, results: Results, column: Judged, parameter: Parameter) -> None:
        self._runs, self._metric, self._parameter = results.runs, column.metric, parameter
        self._estimates = {
            index: row["estimate"]
            for index, row in enumerate(column.rows)
            if row["estimate"] is not None
        }
        self._order = sorted(self._estimates, key=(parameter.numbers or []).__getitem__)
        self._unlike_baseline = [
            index for index, each in enumerate(column.verdicts) if each not in {None, "same"}
        ]

    def text(self) -> str | None:
        """Return a predicate such as ``rises from … to …``; ``None`` if no change is clear.

        It names the ends of the curve, and its highest and lowest point if the curve turns there.
        """
        if len(self._order) < 2:
            return None
        first, *between, last = self._order
        extremes = {extreme(self._order, key=self._estimates.__getitem__) for extreme in (min, max)}
        turns = [
            index
            for index in between
            if index in extremes and self._differ(first, index) and self._differ(index, last)
        ]
        if turns:
            legs = list(pairwise([first, *turns, last]))
            later = "".join(f", then {self._verb(*leg)} to {self._at(leg[1])}" for leg in legs[1:])
            return self._leg(*legs[0]) + later
        if self._differ(first, last):
            return self._leg(first, last) + self._plateau()
        if self._unlike_baseline:  # as in the table, which compares each setting with the first
            farthest = max(
                self._unlike_baseline, key=lambda index: abs(self._change(_BASELINE, index))
            )
            return f"is {self._at(_BASELINE)}, but {self._at(farthest)}"
        return None

    def _differ(self, one: int, other: int) -> bool:
        """Return whether two settings clearly differ; for the baseline, the table has decided."""
        if _BASELINE in {one, other}:
            return max(one, other) in self._unlike_baseline
        pairs = self._runs[one].paired_with(self._runs[other])
        if len(pairs) == 1 or all(self._runs[each].are_all_the_same for each in (one, other)):
            return is_large(self._metric, self._change(one, other), self._estimates[one])
        p_value = self._metric.difference(pairs, _CONFIDENCE).p_value
        # The settings were chosen by their results, so all pairs count as tested (Bonferroni).
        tests = len(self._order) * (len(self._order) - 1) / 2
        return p_value is not None and p_value <= (1 - _CONFIDENCE) / tests

    def _plateau(self) -> str:
        """Return a clause if the change is all but complete within the first half of the range."""
        first, last = self._order[0], self._order[-1]
        tolerance = (1 - _MOST_OF_A_CHANGE) * abs(self._change(first, last))
        reached = last
        for index in reversed(self._order):
            if not abs(self._change(index, last)) <= tolerance:
                break
            reached = index
        numbers = self._parameter.numbers or []
        middle = (numbers[first] + numbers[last]) / 2
        if reached == first or numbers[reached] > middle:
            return ""
        value = self._metric.text(self._estimates[reached])
        return f", most of it by {self._parameter.label(reached)} ({value})"

    def _leg(self, start: int, end: int) -> str:
        return f"{self._verb(start, end)} from {self._at(start)} to {self._at(end)}"

    def _verb(self, start: int, end: int) -> str:
        return "rises" if self._change(start, end) > 0 else "falls"

    def _change(self, start: int, end: int) -> float:
        return float(self._estimates[end] - self._estimates[start])

    def _at(self, index: int) -> str:
        return f"{self._metric.text(self._estimates[index])} at {self._parameter.label(index)}"

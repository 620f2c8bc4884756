"""Selects the few operations that cannot be ordered, and finds the results that were possible.

Deleting operations would prove nothing: without its write, any read is wrong. Instead an operation
is *relaxed*, as if its outcome were unknown. That can only add orders. If the remaining operations
still have none, they conflict whatever the others did.
"""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass, replace
from operator import attrgetter
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from foundation_lab.testing.histories.models.model import NOTHING
from foundation_lab.testing.histories.operations import Operation, OptionalPool
from foundation_lab.testing.histories.search import (
    Mode,
    OrderSearch,
    OverBudget,
    RepairedOrder,
    StepBudget,
    repair,
)

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from foundation_lab.testing.histories.checker import Checker

_RANK: Final = attrgetter("rank")
_INDEX: Final = attrgetter("index")

MOST_OPERATIONS: Final = 12
MOST_RESULTS: Final = 12
_FEWEST_STEPS: Final = 200_000
"""Each part of an explanation gets this many steps, or as many as the verdict took."""
_SHARE_OF_A_TRIAL: Final = 0.2
"""The share of the remaining steps after which one question is given up."""


class Conflict(NamedTuple):
    """Why a history is not linearizable.

    Attributes:
        culprit: The operation with the impossible result.
        operations: It and those that it conflicts with, with the writes that they saw, as invoked.
        omitted: The number of earlier operations that the conflict needs too.
        possible: The `frozen` results that the culprit could have had.
        has_all_results: Whether no other result was possible.
    """

    culprit: Operation
    operations: list[Operation]
    omitted: int
    possible: list[Any]
    has_all_results: bool


def conflict_in(checker: Checker) -> Conflict:
    """Explain the verdict "violated". Once its own budget is used up, the answer is coarser."""
    steps = max(checker.steps_taken, _FEWEST_STEPS)
    trials = _Trials(checker, steps)
    completed = sorted((each for each in checker.operations if each.horizon), key=_RANK)
    core = trials.minimal(trials.shortest_prefix(completed))
    culprit, shown = core[-1], core[-MOST_OPERATIONS:]
    trials = _Trials(checker, steps)
    possible, has_all_results = trials.possible_results(culprit, completed[: culprit.rank])
    sources = trials.sources(core)[::-1][: MOST_OPERATIONS - len(shown)]
    operations = sorted({*shown, *sources}, key=_INDEX)
    return Conflict(culprit, operations, len(core) - len(shown), possible, has_all_results)


@dataclass
class _Trials:
    """Asks questions about a violated history, with some of its operations relaxed."""

    checker: Checker
    steps: float

    def shortest_prefix(self, completed: list[Operation]) -> list[Operation]:
        """Return the operations up to the first that has no order.

        That is the last one, unless a write that was declared failed revealed the violation.
        """
        low, high = len(completed) - 1, len(completed)
        if len(self.checker.order) == len(completed):
            low = 0
        while high - low > 1:
            middle = (low + high) // 2
            if self._conflict(completed[:middle]):
                high = middle
            else:
                low = middle
        return completed[:high]

    def minimal(self, operations: list[Operation]) -> list[Operation]:
        """Return a part that still conflicts, ends like `operations`, and is recent."""
        # A stale value may have been written or read long ago, and what lies between is not needed.
        seen = self._seen_by(operations[-1:], self._unfailed()) or []
        seen = [each for each in seen if 0 <= each.rank < len(operations)]
        seen += [each for each in operations[:-1] if each.result == operations[-1].result][-1:]
        core, size = operations, 1
        while size < len(operations):
            recent = sorted({*seen[-MOST_OPERATIONS:], *operations[-size:]}, key=_RANK)
            if self._conflict(recent):
                core = recent
                break
            size *= 2
        size = len(core)
        while size > 1:  # as in delta debugging, relax halves, then quarters, and so on
            size = (min(size, len(core)) + 1) // 2
            position = 0
            while position < len(core) - 1 and self.steps > 0:
                rest = core[:position] + core[min(position + size, len(core) - 1) :]
                if self._conflict(rest):
                    core = rest
                else:
                    position += size
        return core

    def sources(self, core: list[Operation]) -> list[Operation]:
        """Return the other operations whose effects the `core` has seen, even failed ones."""
        everything, found = self.checker.operations, None
        if any(each.has_failed for each in everything):
            found = self._seen_by(core, everything)
        if found is None:
            parts = (self._seen_by(part, self._unfailed()) for part in (core[:-1], core[-1:]))
            found = [each for part in parts for each in part or ()]
        seen = sorted(set(found) - set(core), key=_INDEX)
        if len(seen) + len(core) <= MOST_OPERATIONS:
            return seen
        # A counter's total comes from all earlier operations, of which only failed ones are news.
        return [each for each in seen if each.has_failed]

    def possible_results(
        self, culprit: Operation, earlier: list[Operation]
    ) -> tuple[list[Any], bool]:
        """Return the results with which an operation has an order, and whether these are all."""
        checker, budget = self.checker, StepBudget(self.steps)
        pool = self._pool([*earlier, culprit], self._unfailed())
        search = OrderSearch(
            checker.model, pool, budget, [*earlier, culprit], checker.model.initial, probe=culprit
        )
        search.attempt(Mode.REUSING, int(self.steps) // 2)  # it meets every possible result
        order, valid, new = checker.order, checker.valid_moves(culprit), []
        if len(order) != len(earlier) or culprit.rank < len(order):
            order, valid, new = [], 0, earlier
        possible: list[Any] = []
        try:
            for result in search.results:
                if result is NOTHING or result == culprit.result:
                    continue
                operations = [*new, replace(culprit, result=result)]
                if repair(checker.model, pool, budget, order, valid=valid, new=operations):
                    if len(possible) == MOST_RESULTS:
                        return possible, False
                    possible.append(result)
        except OverBudget:
            return possible, False
        return possible, search.is_complete

    def _seen_by(
        self, required: Sequence[Operation], allowed: Iterable[Operation]
    ) -> list[Operation] | None:
        """Return the relaxed operations that take effect in an order, if one is found."""
        with suppress(OverBudget):
            if (found := self._order(required, allowed)) is not None:
                spent = found.moves[-1].spent if found.moves else 0
                return [each for each in self.checker.operations if spent >> each.index & 1]
        return None

    def _conflict(self, required: Sequence[Operation]) -> bool:
        """Return whether some operations certainly have no order."""
        try:
            return self._order(required, self._unfailed()) is None
        except OverBudget:
            return False

    def _order(
        self, required: Sequence[Operation], allowed: Iterable[Operation]
    ) -> RepairedOrder | None:
        steps = self.steps * _SHARE_OF_A_TRIAL
        budget = StepBudget(steps)
        try:
            budget.spend(len(self.checker.operations) // 10)
            pool = self._pool(required, allowed)
            return repair(self.checker.model, pool, budget, [], valid=0, new=required)
        finally:
            self.steps -= steps - budget.steps

    def _unfailed(self) -> Iterable[Operation]:
        return (each for each in self.checker.operations if not each.has_failed)

    @staticmethod
    def _pool(required: Sequence[Operation], allowed: Iterable[Operation]) -> OptionalPool:
        fixed = set(required)
        return OptionalPool(each for each in allowed if each not in fixed)

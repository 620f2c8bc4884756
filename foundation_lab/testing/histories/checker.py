"""Decides, while a history grows, whether the operations on one key are linearizable.

They are if each can be given one instant between its invocation and its completion, such that the
specification, run in that order, gives each the result that its client saw. An operation that is
open or of unknown outcome is *optional*: it may have any later instant, or none.

The checker keeps one such order as a witness. A completed operation is appended if its result
fits, which takes one step. Otherwise `repair` searches for another order::

    ann  |------ put 1 ------|
    bob     |-- put 2 --|
    cy                          |-- get: 2 --|  |-- get: 1 --|

The order is first ``put 2, put 1``, as they completed. The first ``get`` does not fit, so it
becomes ``put 1, put 2, get``. No order admits the second.

These invariants hold while the verdict is "linearizable":

1. `order` has every completed operation once, respects real time, and gives each its result.
2. `pool` has the optional operations, and `order` spends no others.
3. The verdict is about the history so far. A later event can only remove orders, so "violated" is
   final.
"""

from __future__ import annotations

from bisect import bisect_left
from typing import TYPE_CHECKING, Any, Final, Literal

from foundation_lab.testing.histories.models.model import IMPOSSIBLE, Move
from foundation_lab.testing.histories.operations import Operation, OptionalPool
from foundation_lab.testing.histories.search import OverBudget, StepBudget, repair

if TYPE_CHECKING:
    from foundation_lab.testing.histories.models.model import Model
    from foundation_lab.testing.histories.operations import Call

Verdict = Literal["linearizable", "violated", "undecided"]

OPERATIONS_PER_BUDGET: Final = 1000
"""So many operations earn the budget once more, so that a long run needs no larger one."""


class Checker:
    """The check of one key.

    Examples:
        >>> from foundation_lab.testing.histories.models.register import Register
        >>> model = Register(None)
        >>> checker = Checker(model, budget=1000)
        >>> put = checker.invoke(model.call("put", 1))  # it stays open
        >>> for seen in (1, None):
        ...     checker.complete(checker.invoke(model.call("get", None)), seen)
        ...     print(checker.verdict)
        linearizable
        violated
    """

    def __init__(self, model: Model, budget: int) -> None:
        self.model = model
        self.verdict: Verdict = "linearizable"
        self.operations: list[Operation] = []
        self.order: list[Move] = []
        self.pool = OptionalPool()
        self._budget = StepBudget(budget)
        self._income = budget / OPERATIONS_PER_BUDGET

    @property
    def steps_taken(self) -> float:
        """The steps of all searches so far."""
        return self._income * (OPERATIONS_PER_BUDGET + len(self.operations)) - self._budget.steps

    def invoke(self, call: Call) -> Operation:
        """Begin an operation. It stays optional until it completes or fails."""
        operation = Operation(call, len(self.operations))
        if self.verdict == "linearizable":
            self.operations.append(operation)
            self.pool.add(operation)
            self._budget.steps += self._income
        return operation

    def complete(self, operation: Operation, result: Any) -> None:
        """End an operation that took effect, with what `Model.observed` made of its result."""
        if self.verdict != "linearizable":
            return
        order = self.order
        operation.result = result
        operation.horizon, operation.rank = len(self.operations), len(order)
        valid = self._withdraw(operation)
        if valid == len(order):
            state, spent = order[-1][1:] if order else (self.model.initial, 0)
            if (state := self.model.after(state, operation)) is not IMPOSSIBLE:
                order.append(Move(operation, state, spent))
                return
        self._repair(valid, [operation])

    def fail(self, operation: Operation) -> None:
        """End an operation that had no effect."""
        if self.verdict != "linearizable":
            return
        operation.has_failed = True
        if (valid := self._withdraw(operation)) < len(self.order):
            self._repair(valid, [])

    def valid_moves(self, operation: Operation) -> int:
        """Return the number of moves before the one that spends an operation, if any does."""
        order, index = self.order, operation.index
        if not order or not order[-1].spent >> index & 1:
            return len(order)
        return bisect_left(order, 1, key=lambda move: move.spent >> index & 1)

    def _withdraw(self, operation: Operation) -> int:
        self.pool.remove(operation)
        return self.valid_moves(operation)

    def _repair(self, valid: int, new: list[Operation]) -> None:
        try:
            found = repair(self.model, self.pool, self._budget, self.order, valid=valid, new=new)
        except OverBudget:
            self.verdict = "undecided"
            return
        if found is None:
            self.verdict = "violated"
        else:
            self.order[found.kept :] = found.moves

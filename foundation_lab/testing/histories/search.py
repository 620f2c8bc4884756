"""Searches for an order of completed operations in which each has its result.

The search is depth-first, as in Wing and Gong's algorithm with Lowe's memory of dead ends. An
operation can go next if it began before every remaining one completed. Optional operations take
effect only in the `Model.detours` that come just before a completed one. Three rules prune it:

- A read that fits the state goes next, and nothing else is tried: waiting gains it nothing.
- Of equal operations with equal results, only the first to complete is tried.
- A dead end stays one if it is reached again with more optional operations spent.
"""

from __future__ import annotations

from bisect import bisect_right
from dataclasses import dataclass, field
from operator import attrgetter
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from foundation_lab.testing.histories.models.model import IMPOSSIBLE, NOTHING, Move, is_dominated
from foundation_lab.testing.histories.operations import Spare

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.testing.histories.models.model import Model
    from foundation_lab.testing.histories.operations import Operation, Pool

_GROWTH: Final = 4
_FIRST_WINDOW: Final = 2
_STEPS_PER_OPERATION: Final = 16
"""An attempt takes on a window only if it has this many steps for each operation in it."""


class OverBudget(Exception):
    """The search has used all of its steps."""


@dataclass(slots=True)
class Budget:
    """The number of steps that remain."""

    steps: float

    def spend(self, steps: int) -> None:
        """Count some steps, and raise `OverBudget` if there were not enough."""
        self.steps -= steps
        if self.steps < 0:
            raise OverBudget


class Repair(NamedTuple):
    """A valid order: the first `kept` moves of an earlier one, followed by `moves`."""

    kept: int
    moves: list[Move]


def repair(
    model: Model,
    pool: Pool,
    budget: Budget,
    order: Sequence[Move],
    *,
    valid: int,
    new: Sequence[Operation],
) -> Repair | None:
    """Order the operations of `order` and the `new` ones; return ``None`` if that is impossible.

    The first `valid` moves of `order` are still right, and it mostly suffices to reorder the last
    few of them. So each round allows four times as many steps, and adds a window that reaches four
    times as far back. Only a complete search of the widest window shows that there is no order.

    Raises:
        OverBudget: The question is undecided.
    """
    unplaced = len(order) - valid + len(new)
    starts = [valid]  # where the windows begin that may still have an order, the narrowest first
    depth, steps = _FIRST_WINDOW, _STEPS_PER_OPERATION * (unplaced + _FIRST_WINDOW)
    while True:
        if (wider := max(valid - depth, 0)) not in starts:
            starts.append(wider)
        for kept in list(starts):
            operations = [*(move.operation for move in order[kept:]), *new]
            search = Search(model, pool, budget, operations, steps)
            start = (order[kept - 1].state, order[kept - 1].spent) if kept else (model.initial, 0)
            if (moves := search.run(*start)) is not None:
                return Repair(kept, moves)
            if search.is_complete:
                starts = [each for each in starts if each < kept]
            if not kept and (search.is_complete or search.fails_even_with_reuse()):
                return None
        depth, steps = depth * _GROWTH, steps * _GROWTH


@dataclass
class Search:
    """One attempt to order some completed operations within a number of steps.

    Attributes:
        probe: An operation that is never placed. Its `results` are collected instead.
        is_complete: Whether the latest `run` has left nothing out for lack of steps.
    """

    model: Model
    pool: Pool
    budget: Budget
    operations: Sequence[Operation]
    steps: int
    probe: Operation | None = None
    results: dict[Any, None] = field(default_factory=dict)
    is_complete: bool = True
    _reuses: bool = False

    def __post_init__(self) -> None:
        """List, for each operation, the later ones to complete that began before it completed."""
        self.operations = sorted(self.operations, key=attrgetter("rank"))
        horizons = [operation.horizon for operation in self.operations]
        self._overlapping: list[list[int]] = [[] for _ in horizons]
        for position, operation in enumerate(self.operations):
            for earlier in range(bisect_right(horizons, operation.index), position + 1):
                self._overlapping[earlier].append(position)
        self._positions = {operation: at for at, operation in enumerate(self.operations)}

    def run(self, state: Any, spent: int) -> list[Move] | None:
        """Return an order that begins in a state, if one is found."""
        self.is_complete = True
        if not self.operations:
            return []
        # The placed operations are all before `first`, and those whose bits are set in `placed`,
        # which count from there.
        stack = [(0, 0, self._moves(0, 0, state, spent))]
        path: list[Move] = []
        visited: dict[tuple[int, int, Any], list[int]] = {}
        for _ in range(self.steps):
            self.budget.spend(1)
            first, placed, moves = stack[-1]
            move = next(moves, None)
            if move is None:
                stack.pop()
                if not stack:
                    return None
                path.pop()
            elif move is not NOTHING:
                placed |= 1 << (self._positions[move.operation] - first)
                while placed & 1:
                    first, placed = first + 1, placed >> 1
                if first == len(self.operations):
                    return [*path, move]
                spent = 0 if self._reuses else move.spent
                ways = visited.setdefault((first, placed, move.state), [])
                if not is_dominated(spent, ways):
                    ways.append(spent)
                    path.append(move)
                    stack.append((first, placed, self._moves(first, placed, move.state, spent)))
        self.is_complete = False
        return None

    def fails_even_with_reuse(self) -> bool:
        """Return whether there is no order even if each detour could spend the whole pool anew.

        That search is much smaller, since it does not try each choice among optional operations.
        """
        self._reuses = True
        return self.run(self.model.initial, 0) is None and self.is_complete

    def _moves(self, first: int, placed: int, state: Any, spent: int) -> Iterator[Move]:
        model, distinct = self.model, {}
        spare = Spare(self.pool, spent, self.operations[first].horizon, self._reuses)
        for position in self._overlapping[first]:
            if placed >> (position - first) & 1:
                continue
            operation = self.operations[position]
            if operation is self.probe:
                continue
            if model.is_read(operation) and model.after(state, operation) is not IMPOSSIBLE:
                yield Move(operation, state, spent)
                return
            distinct.setdefault((operation.call.kind, operation.result), operation)
        if self.probe is not None and self.probe.index < spare.horizon:
            for result in self._limited(model.results(state, self.probe.call, spare)):
                self.results[result] = None
                yield NOTHING
        for operation in distinct.values():
            if (following := model.after(state, operation)) is not IMPOSSIBLE:
                yield Move(operation, following, spent)
        if self.pool.kinds:
            yield from self._limited(model.detours(state, list(distinct.values()), spare))

    def _limited(self, items: Iterator[Any]) -> Iterator[Any]:
        """Keep one point of the order from using the steps of all, as detours can be countless."""
        most = self.steps // (2 * len(self.operations))
        for count, item in enumerate(items):
            if count == most:
                self.is_complete = False
                return
            yield item

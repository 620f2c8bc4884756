"""Searches for an order of completed operations in which each has its result.

The search is depth-first, as in Wing and Gong's algorithm with Lowe's memory of dead ends. An
operation can go next if it began before every remaining one completed. Optional operations take
effect only in the `Model.detours` that come just before a completed one. Three rules prune it:

- A read that fits the state goes next, and nothing else is tried: waiting gains it nothing.
- Of equal operations with equal results, only the first to complete is tried.
- A dead end stays one if it is reached again with more optional operations spent.

The models of the built-in specifications add their own, in `Model.worth_trying`.
"""

from __future__ import annotations

import math
from bisect import bisect_right
from dataclasses import dataclass, field
from enum import Enum, auto
from operator import attrgetter
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from foundation_lab.testing.histories.models.model import (
    IMPOSSIBLE,
    LEFT_OUT,
    NOTHING,
    Choice,
    Move,
    is_dominated,
)
from foundation_lab.testing.histories.operations import Outlook, Spare

if TYPE_CHECKING:
    from collections.abc import Hashable, Iterator, Sequence

    from foundation_lab.testing.histories.models.model import Model
    from foundation_lab.testing.histories.operations import Operation, OptionalPool

_GROWTH: Final = 4
_FIRST_WINDOW: Final = 2
_STEPS_PER_OPERATION: Final = 16
"""An attempt takes on a window only if it has this many steps for each operation in it."""


class OverBudget(Exception):
    """The search has used all of its steps."""


@dataclass(slots=True)
class StepBudget:
    """The number of steps that remain."""

    steps: float

    def spend(self, steps: int) -> None:
        """Count some steps, and raise `OverBudget` if there were not enough."""
        self.steps -= steps
        if self.steps < 0:
            raise OverBudget


class Mode(Enum):
    """How an attempt treats the many ways to reach one state by different optional operations."""

    EXACT = auto()
    """It tries each."""
    MERGING = auto()
    """It tries only the first. An order that it finds is valid, but a failure proves nothing."""
    REUSING = auto()
    """It also forgets what is spent. A failure is a proof, but an order may be invalid."""


class RepairedOrder(NamedTuple):
    """A valid order: the first `kept` moves of an earlier one, followed by `moves`."""

    kept: int
    moves: list[Move]


def repair(
    model: Model,
    pool: OptionalPool,
    budget: StepBudget,
    order: Sequence[Move],
    *,
    valid: int,
    new: Sequence[Operation],
) -> RepairedOrder | None:
    """Order the operations of `order` and the `new` ones; return ``None`` if that is impossible.

    The first `valid` moves of `order` are still right, and it mostly suffices to reorder the last
    few of them. So each round allows four times as many steps, and adds a window that reaches four
    times as far back. Only a complete search of the widest window shows that there is no order.

    Raises:
        OverBudget: The question is undecided.
    """
    unplaced = len(order) - valid + len(new)
    windows: dict[int, OrderSearch] = {}  # by the moves that they keep, the narrowest first
    depth, steps = _FIRST_WINDOW, _STEPS_PER_OPERATION * (unplaced + _FIRST_WINDOW)
    while True:
        if (kept := max(valid - depth, 0)) not in windows:
            state, spent = order[kept - 1][1:] if kept else (model.initial, 0)
            operations = [*(move.operation for move in order[kept:]), *new]
            windows[kept] = OrderSearch(model, pool, budget, operations, state, spent)
            windows[kept].room += (order[-1].spent & ~spent).bit_count() if order else 0
        for kept, search in list(windows.items()):
            if (moves := search.run(steps)) is not None:
                return RepairedOrder(kept, moves)
            if search.is_complete and not kept:
                return None
            if search.is_complete:
                windows = {wider: windows[wider] for wider in windows if wider < kept}
        depth, steps = depth * _GROWTH, steps * _GROWTH


@dataclass
class OrderSearch:
    """The search for an order of some completed operations, from a `state` and what is `spent`.

    Attributes:
        room: The most optional operations that a model may spend blindly. Few mostly suffice, and
            the ways to spend many are countless, so it grows only after they have all been tried.
        probe: An operation that is never placed. Its `results` are collected instead.
        is_complete: Whether the latest attempt has left nothing out.
    """

    model: Model
    pool: OptionalPool
    budget: StepBudget
    operations: Sequence[Operation]
    state: Any
    spent: int = 0
    room: int = 1
    probe: Operation | None = None
    results: dict[Any, None] = field(default_factory=dict)
    is_complete: bool = True

    def __post_init__(self) -> None:
        """List, for each operation, the later ones to complete that began before it completed."""
        self.operations = sorted(self.operations, key=attrgetter("rank"))
        horizons = [operation.horizon for operation in self.operations]
        self._overlapping: list[list[int]] = [[] for _ in horizons]
        for position, operation in enumerate(self.operations):
            for earlier in range(bisect_right(horizons, operation.index), position + 1):
                self._overlapping[earlier].append(position)
        self._positions = {operation: at for at, operation in enumerate(self.operations)}
        self._needs: dict[Hashable, list[int]] = {}
        self._labels: dict[Hashable, list[int]] = {}
        for position, operation in enumerate(self.operations):
            if operation is not self.probe:
                self._needs.setdefault(self.model.need(operation), []).append(position)
                self._labels.setdefault(operation.call.label, []).append(position)
        self._settled = math.inf
        if self.probe is not None:  # it sees nothing that was before the last write before it
            before = self.operations[: bisect_right(horizons, self.probe.index)]
            self._settled = max((each.index for each in before if not each.call.is_read), default=0)
        self._mode, self._steps, self._reach, self._lacks_room = Mode.EXACT, 0, 0, False

    def run(self, steps: int) -> list[Move] | None:
        """Return a valid order, if one is found with a number of steps for each `Mode`."""
        moves = self.attempt(Mode.EXACT, steps)
        while moves is None and self._lacks_room and self._steps:
            self.room += 1 + self.room // 2
            moves = self.attempt(Mode.EXACT, self._steps)
        if moves is not None or self.is_complete:
            return moves
        if self.attempt(Mode.REUSING, steps) is not None:
            moves = self.attempt(Mode.MERGING, steps)
            self.is_complete = False
        return moves

    def attempt(self, mode: Mode, steps: int) -> list[Move] | None:
        """Search once, for at most a number of steps."""
        self._mode, self._steps = mode, steps
        self.is_complete, self._lacks_room = True, False
        if not self.operations:
            return []
        self._reach = self._steps // (2 * len(self.operations))
        # The placed operations are all before `first`, and those whose bits are set in `placed`,
        # which count from there.
        stack = [(0, 0, self._moves(0, 0, self.state, self.spent))]
        path: list[Move] = []
        visited: dict[tuple[int, int, Any], list[int]] = {}
        while self._steps:
            self._steps -= 1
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
                spent = self.spent if mode is Mode.REUSING else move.spent
                ways = visited.setdefault((first, placed, move.state), [])
                if not ways or (mode is Mode.EXACT and not is_dominated(spent, ways)):
                    ways.append(spent)
                    path.append(move)
                    stack.append((first, placed, self._moves(first, placed, move.state, spent)))
        self.is_complete = False
        return None

    def _moves(self, first: int, placed: int, state: Any, spent: int) -> Iterator[Move]:
        model = self.model
        distinct: dict[Hashable, Operation] = {}
        for position in self._overlapping[first]:
            operation = self.operations[position]
            if placed >> (position - first) & 1 or operation is self.probe:
                continue
            if model.is_read(operation) and model.after(state, operation) is not IMPOSSIBLE:
                yield Move(operation, state, spent)
                return
            distinct.setdefault((operation.call.kind, operation.result), operation)
        horizon, choice = self.operations[first].horizon, Choice(list(distinct.values()))
        is_exact = self._mode is Mode.EXACT
        room = self.room - (spent & ~self.spent).bit_count() if is_exact else horizon
        spare = Spare(self.pool, spent, horizon, is_exact, room)
        if self.probe is not None and self.probe.index < horizon:
            for result in self._limited(model.results(state, self.probe.call, spare)):
                self.results[result] = None
                yield NOTHING
        else:
            outlook = Outlook(
                self.operations, self._needs, self._labels, first, placed, self._settled
            )
            choice = model.worth_trying(state, choice.operations, outlook, spare)
        for operation in choice.operations:
            if (following := model.after(state, operation)) is not IMPOSSIBLE:
                yield Move(operation, following, spent)
        if self.pool.kinds and not choice.is_certain:
            yield from self._limited(model.detours(state, choice.operations, spare))

    def _limited(self, items: Iterator[Any]) -> Iterator[Any]:
        """Keep one point of the order from using the steps of all, as detours can be countless."""
        for count, item in enumerate(items):
            if item is LEFT_OUT or count == self._reach:
                self.is_complete = False
                self._lacks_room |= item is LEFT_OUT
                return
            yield item

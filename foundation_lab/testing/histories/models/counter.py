"""The counter. Additions commute, so optional ones matter only just before a total is seen."""

from __future__ import annotations

import math
from itertools import accumulate, islice
from numbers import Number
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.testing.histories.models.model import (
    IMPOSSIBLE,
    NOTHING,
    Choice,
    Model,
    Move,
    acknowledged,
)
from foundation_lab.testing.histories.operations import NO_LABEL, Call
from foundation_lab.testing.histories.specifications import ANY, counter
from foundation_lab.testing.histories.values import frozen, value_text

if TYPE_CHECKING:
    from collections.abc import Hashable, Iterator, Sequence

    from foundation_lab.testing.histories.operations import Operation, Outlook, Spare

_SEES_A_TOTAL: Final = "total"

_ROUNDING: Final = 1e-9
"""Sums of floats depend on their order, so they may differ by this much."""


class Counter(Model):
    """The state is the total."""

    def __init__(self, initial: Any) -> None:
        self.initial = _amount("initial", initial, default=0)
        self._only_grows = True

    def call(self, name: str, argument: Any) -> Call:
        """Check what a client asks for."""
        counter(None, name)  # raises if the name is unknown
        if name in {"get", "read"}:
            return Call("get", None, "get", is_read=True)
        amount = _amount(f"The argument of {name!r}", argument, default=1)
        self._only_grows &= amount >= 0
        return Call("add", amount, amount)

    def step(self, state: Any, call: Call) -> tuple[Any, Any]:
        """Return the next state and the result."""
        return counter(state, call.name, call.argument)

    def observed(self, call: Call, result: Any) -> Any:
        """Return what a client's result says. A store may have no entry for a total of 0."""
        result = frozen(result)
        if call.is_read:
            return 0 if result is None else result
        return result if _is_number(result) else acknowledged(result)

    def need(self, operation: Operation) -> Hashable:
        """Return whether an operation has seen a total."""
        return _SEES_A_TOTAL if _is_number(operation.result) else NO_LABEL

    def worth_trying(
        self,
        state: Any,
        operations: list[Operation],
        outlook: Outlook,
        spare: Spare,  # noqa: ARG002
    ) -> Choice:
        """If the total only grows, never pass one that an operation has yet to see."""
        upcoming = islice(outlook.needing(_SEES_A_TOTAL), 2 * len(operations))
        if not self._only_grows or not (totals := [each.result for each in upcoming]):
            return Choice(operations)
        limit = min(totals) + _tolerance(min(totals), state)

        def fits(operation: Operation) -> bool:
            if _is_number(operation.result):
                return bool(state <= limit and operation.result <= limit)
            total = state + (operation.call.argument or 0)
            return bool(total <= limit + _tolerance(total, limit))

        return Choice(list(filter(fits, operations)))

    def after(self, state: Any, operation: Operation) -> Any:
        """Return the state after a completed operation, or `IMPOSSIBLE`."""
        total, seen = self.step(state, operation.call)[0], operation.result
        if seen is ANY or seen == total:
            return total
        if _is_number(seen) and abs(float(seen) - float(total)) <= _tolerance(seen, total):
            return total
        return IMPOSSIBLE

    def detours(self, state: Any, operations: Sequence[Operation], spare: Spare) -> Iterator[Move]:
        """Yield the ways to make up the total that an operation has seen."""
        for operation in operations:
            if _is_number(operation.result) and self.after(state, operation) is IMPOSSIBLE:
                yield from self._making_up(state, operation, spare)

    def results(self, state: Any, call: Call, spare: Spare) -> Iterator[Any]:
        """Yield the totals that a call can see."""
        totals = {self.step(state, call)[1]: None}
        yield from totals
        for members in spare.kinds():
            amount, latest = members[0].call.argument, list(totals)
            for _ in members:
                latest = [total + amount for total in latest if total + amount not in totals]
                totals |= dict.fromkeys(latest)
                yield from latest

    def _making_up(self, state: Any, operation: Operation, spare: Spare) -> Iterator[Move]:
        """Solve the subset sum problem, with plentiful amounts first, to keep some of each."""
        kinds = [members for members in spare.kinds() if members[0].call.argument]
        kinds.sort(key=lambda members: (-len(members), -abs(members[0].call.argument)))
        for first, *_ in kinds:  # mostly a single late addition is the truth
            if (following := self.after(state + first.call.argument, operation)) is not IMPOSSIBLE:
                yield Move(operation, following, spare.without([first]).spent)
                if not spare.wants_all_ways:
                    return
        sums = [members[0].call.argument * len(members) for members in reversed(kinds)]
        # The least and the most that the kinds from each position on can add.
        least = [*accumulate((min(each, 0) for each in sums), initial=0)][::-1]
        most = [*accumulate((max(each, 0) for each in sums), initial=0)][::-1]
        goal = operation.result - (operation.call.argument or 0)
        slack = _tolerance(goal, most[0] + least[0] + state)
        pending, seen = [(0, state, spare)], set()
        while pending:
            position, total, rest = pending.pop()
            if (following := self.after(total, operation)) is not IMPOSSIBLE:
                yield Move(operation, following, rest.spent)
                if not spare.wants_all_ways:
                    return
                continue
            yield NOTHING
            if position == len(kinds) or (position, total) in seen:
                continue
            if not spare.wants_all_ways:
                seen.add((position, total))
            members, missing = kinds[position], goal - total
            amount = members[0].call.argument
            bounds = missing - most[position + 1] - slack, missing - least[position + 1] + slack
            fewest, greatest = sorted(bound / amount for bound in bounds)
            counts = range(max(math.ceil(fewest), 0), min(int(greatest), len(members)) + 1)
            pending += (
                (position + 1, total + count * amount, rest.without(members[:count]))
                for count in counts
            )


def _is_number(value: Any) -> bool:
    if type(value) is int:
        return True
    return isinstance(value, Number) and not isinstance(value, bool) and math.isfinite(value)  # type: ignore[arg-type]


def _tolerance(one: Any, other: Any) -> Any:
    if isinstance(one, float) or isinstance(other, float):
        return _ROUNDING * max(1.0, abs(float(one)), abs(float(other)))
    return 0


def _amount(subject: str, value: Any, default: int) -> Any:
    if value is None:
        return default
    if not _is_number(amount := frozen(value)):
        raise TypeError(f"{subject} is {value_text(None, value)}, but a counter needs a number.")
    return amount

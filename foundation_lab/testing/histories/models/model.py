"""The interface between the search and a specification, and its form for a user's function."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections import deque
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final, NamedTuple
from weakref import WeakValueDictionary

from foundation_lab.testing.histories.operations import NO_LABEL, Call
from foundation_lab.testing.histories.specifications import ANY
from foundation_lab.testing.histories.values import (
    References,
    copied,
    frozen,
    identity,
    references_in,
    value_text,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Hashable, Iterator, Sequence

    from foundation_lab.testing.histories.operations import Operation, Outlook, Spare

    _Chain = tuple[Operation, ...]
    Specification = Callable[[Any, str, Any], tuple[Any, Any]]

IMPOSSIBLE: Final[Any] = object()
"""The state after an operation that cannot have its result there."""

UNCERTAIN: Final[Any] = object()
"""What a client has observed if its result leaves open whether the operation took effect."""

NOTHING: Final[Any] = object()
"""What an iterator yields after a step of work without a finding, so that the step is counted."""

LEFT_OUT: Final[Any] = object()
"""What it yields if it omits something for lack of `Spare.room`."""

_LOOKUPS_PER_STEP: Final = 8
_MOST_REMEMBERED: Final = 50_000


class Move(NamedTuple):
    """A completed operation in an order, with the state and the `Spare.spent` after it."""

    operation: Operation
    state: Any
    spent: int


class Choice(NamedTuple):
    """The operations to try next. If there is one that `is_certain`, it needs no detours."""

    operations: list[Operation]
    is_certain: bool = False


class Model(ABC):
    """The behaviour of the object behind one key. Its states are hashable and never change.

    Attributes:
        initial: The state before the first operation.
    """

    initial: Any

    @abstractmethod
    def call(self, name: str, argument: Any) -> Call:
        """Check and copy what a client asks for."""

    @abstractmethod
    def step(self, state: Any, call: Call) -> tuple[Any, Any]:
        """Return the next state and the `frozen` result."""

    def observed(self, call: Call, result: Any) -> Any:  # noqa: ARG002
        """Return what a client's result says: a `frozen` value, `ANY` or `UNCERTAIN`."""
        return frozen(result)

    def is_read(self, operation: Operation) -> bool:
        """Return whether a completed operation changes no state in which it has its result."""
        return operation.call.is_read

    def need(self, operation: Operation) -> Hashable:  # noqa: ARG002
        """Return the label of the calls of which a completed operation needs one before it."""
        return NO_LABEL

    def worth_trying(
        self,
        state: Any,  # noqa: ARG002
        operations: list[Operation],
        outlook: Outlook,  # noqa: ARG002
        spare: Spare,  # noqa: ARG002
    ) -> Choice:
        """Narrow down the operations that can go next, without losing every order."""
        return Choice(operations)

    def after(self, state: Any, operation: Operation) -> Any:
        """Return the state after a completed operation, or `IMPOSSIBLE`."""
        state, result = self.step(state, operation.call)
        if result is ANY or operation.result is ANY or result == operation.result:
            return state
        return IMPOSSIBLE

    def detours(self, state: Any, operations: Sequence[Operation], spare: Spare) -> Iterator[Move]:
        """Yield the moves in which optional operations take effect just before a completed one.

        A detour may be left out if its optional operations could as well take effect later.
        """
        for reached, chain in self._reachable(state, spare):
            if reached is NOTHING or reached is LEFT_OUT:
                yield reached
                continue
            for operation in operations:
                following = self.after(reached, operation)
                if following is IMPOSSIBLE or self._can_wait(chain, state, operation, following):
                    yield NOTHING
                else:
                    yield Move(operation, following, spare.without(chain).spent)

    def results(self, state: Any, call: Call, spare: Spare) -> Iterator[Any]:
        """Yield at least the results that a call can have now, or after optional operations."""
        yield self.step(state, call)[1]
        for reached, _ in self._reachable(state, spare):
            if reached is NOTHING or reached is LEFT_OUT:
                yield reached
            else:
                yield self.step(reached, call)[1]

    def _reachable(self, start: Any, spare: Spare) -> Iterator[tuple[Any, _Chain]]:
        """Yield the states that chains of optional operations lead to, the shortest first."""
        ways, kinds = {start: [spare.spent]}, list(spare.kinds())
        pending: deque[tuple[Any, _Chain, int]] = deque([(start, (), spare.spent)])
        while pending:
            state, chain, before = pending.popleft()
            for count, members in enumerate(kinds):
                if not count % _LOOKUPS_PER_STEP:
                    yield NOTHING, ()
                for operation in members:  # the first that the chain has not spent
                    if operation not in chain:
                        break
                else:
                    continue
                reached, spent = self.step(state, operation.call)[0], before | 1 << operation.index
                known = ways.setdefault(reached, [])
                if known and (not spare.wants_all_ways or is_dominated(spent, known)):
                    continue
                if len(chain) >= spare.room:
                    yield LEFT_OUT, ()
                    return
                known.append(spent)
                pending.append((reached, (*chain, operation), spent))
                yield pending[-1][:2]

    def _can_wait(self, chain: _Chain, state: Any, operation: Operation, goal: Any) -> bool:
        """Return whether an operation leads to the same state without a chain, or before it."""
        if (state := self.after(state, operation)) is IMPOSSIBLE:
            return False
        for each in chain:
            if state == goal:
                return True
            state = self.step(state, each.call)[0]
        return bool(state == goal)


def is_dominated(spent: int, others: Sequence[int]) -> bool:
    """Return whether one of the other ways to a state has spent only what this way has."""
    return any(other & spent == other for other in others)


def acknowledged(result: Any) -> Any:
    """Return what the result of a write says. Only ``False`` may mean that it was refused."""
    return UNCERTAIN if frozen(result) is False else ANY


@dataclass(frozen=True, eq=False)
class _Value:
    """A state or an argument. Equal ones are the same object, so comparing them costs nothing."""

    value: Any
    constants: References

    def copy(self) -> Any:
        return copied(self.value, self.constants)


class FunctionModel(Model):
    """A user's specification. It gets copies, so it may change its state and argument in place."""

    def __init__(self, specification: Specification, initial: Any) -> None:
        self._specification = specification
        self._references: References = {}
        self._values: WeakValueDictionary[Hashable, _Value] = WeakValueDictionary()
        self._steps: dict[tuple[_Value, Hashable], tuple[_Value, Any]] = {}
        self.initial = self._snapshot(initial)

    def call(self, name: str, argument: Any) -> Call:
        """Copy what a client asks for."""
        self._references |= references_in(argument)
        value = self._snapshot(argument)
        return Call(name, value, (name, value))

    def step(self, state: _Value, call: Call) -> tuple[_Value, Any]:
        """Return the next state and the `frozen` result."""
        if (known := self._steps.get((state, call.kind))) is None:
            if len(self._steps) == _MOST_REMEMBERED:
                self._steps.clear()
            known = self._steps[state, call.kind] = self._ask(state, call)
        return known

    def _ask(self, state: _Value, call: Call) -> tuple[_Value, Any]:
        try:
            answer: object = self._specification(state.copy(), call.name, call.argument.copy())
        except Exception as error:
            error.add_note(
                f"The specification got the state {value_text(None, state.value)} and the "
                f"operation {call.name!r}. It is also tried in orders that did not happen, so it "
                "must return a result in every state."
            )
            raise
        if not (isinstance(answer, tuple) and len(answer) == 2):
            raise TypeError(
                f"The specification returned {value_text(None, answer)} for the operation "
                f"{call.name!r}. Return a tuple of the next state and the result."
            )
        return self._value(answer[0]), frozen(answer[1])

    def _snapshot(self, value: Any) -> _Value:
        constants: References = {}
        identity(value, self._references, constants)
        return self._value(copied(value, constants))

    def _value(self, value: Any) -> _Value:
        constants: References = {}
        key = identity(value, self._references, constants)
        return self._values.setdefault(key, _Value(value, constants))

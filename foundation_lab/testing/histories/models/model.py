"""The interface between the search and a specification, and its form for a user's function."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections import deque
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from foundation_lab.testing.histories.operations import Call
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

    from foundation_lab.testing.histories.operations import Operation, Spare

    Specification = Callable[[Any, str, Any], tuple[Any, Any]]

IMPOSSIBLE: Final[Any] = object()
"""The state after an operation that cannot have its result there."""

UNCERTAIN: Final[Any] = object()
"""What a client has observed if its result leaves open whether the operation took effect."""

NOTHING: Final[Any] = object()
"""What an iterator yields after a step of work without a finding, so that the step is counted."""


class Move(NamedTuple):
    """A completed operation in an order, with the state and the `Spare.spent` after it."""

    operation: Operation
    state: Any
    spent: int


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
        for reached, rest in self._reachable(state, spare):
            if reached is NOTHING:
                yield NOTHING
                continue
            for operation in operations:
                following = self.after(reached, operation)
                yield NOTHING if following is IMPOSSIBLE else Move(operation, following, rest.spent)

    def results(self, state: Any, call: Call, spare: Spare) -> Iterator[Any]:
        """Yield at least the results that a call can have now, or after optional operations."""
        yield self.step(state, call)[1]
        for reached, _ in self._reachable(state, spare):
            yield NOTHING if reached is NOTHING else self.step(reached, call)[1]

    def _reachable(self, start: Any, spare: Spare) -> Iterator[tuple[Any, Spare]]:
        """Yield the states that optional operations lead to, by the shortest ways first."""
        ways = {start: [spare.spent]}
        pending = deque([(start, spare)])
        while pending:
            state, spare = pending.popleft()
            for first, *_ in spare.kinds():
                reached, rest = self.step(state, first.call)[0], spare.without([first])
                known = ways.setdefault(reached, [])
                if is_dominated(rest.spent, known) or (known and spare.is_reusable):
                    yield NOTHING, spare
                else:
                    known.append(rest.spent)
                    pending.append((reached, rest))
                    yield reached, rest


def is_dominated(spent: int, others: Sequence[int]) -> bool:
    """Return whether one of the other ways to a state has spent only what this way has."""
    return any(other & spent == other for other in others)


def acknowledged(result: Any) -> Any:
    """Return what the result of a write says. Only ``False`` may mean that it was refused."""
    return UNCERTAIN if frozen(result) is False else ANY


@dataclass(frozen=True, slots=True)
class _State:
    key: Hashable
    value: Any = field(compare=False)
    constants: References = field(compare=False)


class FunctionModel(Model):
    """A user's specification. It gets copies, so it may change its state and argument in place."""

    def __init__(self, specification: Specification, initial: Any) -> None:
        self._specification = specification
        self._references: References = {}
        state = self._state(initial)
        self.initial = self._state(copied(initial, state.constants))

    def call(self, name: str, argument: Any) -> Call:
        """Copy what a client asks for."""
        self._references |= references_in(argument)
        state = self._state(argument)
        state = self._state(copied(argument, state.constants))
        return Call(name, state, (name, state.key))

    def step(self, state: _State, call: Call) -> tuple[_State, Any]:
        """Return the next state and the `frozen` result."""
        argument = call.argument
        try:
            answer: object = self._specification(
                copied(state.value, state.constants),
                call.name,
                copied(argument.value, argument.constants),
            )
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
        return self._state(answer[0]), frozen(answer[1])

    def _state(self, value: Any) -> _State:
        constants: References = {}
        return _State(identity(value, self._references, constants), value, constants)

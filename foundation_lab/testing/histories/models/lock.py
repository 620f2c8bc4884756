"""The lock. One optional release frees it, and one optional acquire takes it."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from foundation_lab.testing.histories.models.model import (
    IMPOSSIBLE,
    UNCERTAIN,
    Model,
    Move,
    acknowledged,
)
from foundation_lab.testing.histories.operations import Call
from foundation_lab.testing.histories.specifications import lock
from foundation_lab.testing.histories.values import frozen

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.testing.histories.operations import Operation, Spare


class Lock(Model):
    """The state is the `frozen` holder, and a call's label is its name."""

    def __init__(self, initial: Any) -> None:
        self.initial = frozen(initial)

    def call(self, name: str, argument: Any) -> Call:
        """Check and copy what a client asks for."""
        lock(None, name)  # raises if the name is unknown
        holder = frozen(argument)
        return Call(name, holder, (name, holder), name)

    def step(self, state: Any, call: Call) -> tuple[Any, Any]:
        """Return the next state and the result."""
        return lock(state, call.name, call.argument)

    def observed(self, call: Call, result: Any) -> Any:
        """Return whether an acquire was granted. It may return nothing, or a token."""
        result = frozen(result)
        if call.name == "release":
            return acknowledged(result)
        if type(result) is int and result == 0:  # a refusal, or the first fencing token
            return UNCERTAIN
        return result is not False

    def is_read(self, operation: Operation) -> bool:
        """Return whether an operation is a refused acquire."""
        return operation.result is False

    def detours(self, state: Any, operations: Sequence[Operation], spare: Spare) -> Iterator[Move]:
        """Yield the ways to free the lock for an acquire, or to take it before a refusal."""
        for operation in operations:
            if self.after(state, operation) is not IMPOSSIBLE:
                continue
            for other, *_ in spare.labelled("release" if operation.result else "acquire"):
                following = self.after(self.step(state, other.call)[0], operation)
                if following is not IMPOSSIBLE:
                    yield Move(operation, following, spare.without([other]).spent)

    def results(self, state: Any, call: Call, spare: Spare) -> Iterator[Any]:  # noqa: ARG002
        """Yield both results of an acquire."""
        yield from (True, False)

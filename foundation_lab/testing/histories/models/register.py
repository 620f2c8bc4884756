"""The register. An optional write matters only just before an operation that sees its value."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from foundation_lab.testing.histories.models.model import (
    IMPOSSIBLE,
    NOTHING,
    Choice,
    Model,
    Move,
    acknowledged,
)
from foundation_lab.testing.histories.operations import NO_LABEL, Call
from foundation_lab.testing.histories.specifications import register
from foundation_lab.testing.histories.values import frozen, value_text

if TYPE_CHECKING:
    from collections.abc import Hashable, Iterator, Sequence

    from foundation_lab.testing.histories.operations import Operation, Outlook, Spare


class Register(Model):
    """The state is the `frozen` value, and a call's label is the value that it writes."""

    def __init__(self, initial: Any) -> None:
        self.initial = frozen(initial)
        self._has_cas = False

    def call(self, name: str, argument: Any) -> Call:
        """Check and copy what a client asks for."""
        if name == "cas":
            if not (isinstance(argument, tuple | list) and len(argument) == 2):
                raise TypeError(
                    f"The argument of 'cas' is {value_text(None, argument)}. Pass a pair, as in "
                    "history.op(key, 'cas', (expected, new))."
                )
            self._has_cas = True
            pair = frozen(argument[0]), frozen(argument[1])
            return Call(name, pair, (name, pair), pair[1])
        register(None, name)  # raises if the name is unknown
        if name in {"get", "read"}:
            return Call("get", None, "get", is_read=True)
        value = frozen(argument)
        return Call("put", value, ("put", value), value)

    def step(self, state: Any, call: Call) -> tuple[Any, Any]:
        """Return the next state and the result."""
        return register(state, call.name, call.argument)

    def observed(self, call: Call, result: Any) -> Any:
        """Return what a client's result says."""
        return acknowledged(result) if call.name == "put" else frozen(result)

    def is_read(self, operation: Operation) -> bool:
        """Return whether an operation is a read, or a compare-and-set that has not written."""
        return operation.call.is_read or (operation.call.name == "cas" and not operation.result)

    def need(self, operation: Operation) -> Hashable:
        """Return the value that an operation has seen."""
        if operation.call.name == "cas":
            return operation.call.argument[0] if operation.result else NO_LABEL
        return operation.result if operation.call.is_read else NO_LABEL

    def worth_trying(
        self, state: Any, operations: list[Operation], outlook: Outlook, spare: Spare
    ) -> Choice:
        """Avoid trying every order of overlapping writes.

        A value that is still needed, and that nothing can write again, must not be overwritten.
        Once it is no longer needed, a write whose reads can all follow at once may as well go next.
        """
        if any(outlook.needing(state)):
            if any(outlook.labelled(state)) or state in spare.pool.by_label:
                return Choice(operations)
            return Choice([each for each in operations if self.need(each) == state])
        for write in () if self._has_cas else operations:
            if write.call.is_read or write.horizon > outlook.settled:
                continue
            if all(read.index < spare.horizon for read in outlook.needing(write.call.label)):
                return Choice([write], is_certain=True)
        return Choice(operations)

    def detours(self, state: Any, operations: Sequence[Operation], spare: Spare) -> Iterator[Move]:
        """Yield the ways to give an operation the value that it needs."""
        for operation in operations:
            call = operation.call
            if self.after(state, operation) is not IMPOSSIBLE:
                continue
            if call.name == "get":
                yield from self._through(operation.result, state, operation, spare)
            elif operation.result:
                yield from self._through(call.argument[0], state, operation, spare)
            else:  # it needs any other value than the present one
                for write, *_ in spare.kinds():
                    following = self.after(self.step(state, write.call)[0], operation)
                    spent = spare.without([write]).spent
                    yield NOTHING if following is IMPOSSIBLE else Move(operation, following, spent)

    def results(self, state: Any, call: Call, spare: Spare) -> Iterator[Any]:
        """Yield at least the results that a call can have."""
        yield self.step(state, call)[1]
        for write, *_ in spare.kinds():
            yield self.step(write.call.label, call)[1]

    def _through(
        self, value: Any, state: Any, operation: Operation, spare: Spare
    ) -> Iterator[Move]:
        """Yield the chains of writes from `state` to `value`, which are traced backwards."""
        following = self.after(value, operation)
        if following is IMPOSSIBLE:
            return
        pending: list[tuple[tuple[Any, ...], Spare]] = [((value,), spare)]
        while pending:
            chain, spare = pending.pop()
            for write, *_ in spare.labelled(chain[0]):
                rest, call = spare.without([write]), write.call
                if call.name == "put" or call.argument[0] == state:
                    yield Move(operation, following, rest.spent)
                    continue
                if call.argument[0] not in chain:
                    pending.append(((call.argument[0], *chain), rest))
                yield NOTHING

"""The operations on one key, and the pool of those that may or may not have taken effect."""

from __future__ import annotations

from bisect import bisect_left
from dataclasses import dataclass
from operator import attrgetter
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from foundation_lab.testing.histories.specifications import ANY

if TYPE_CHECKING:
    from collections.abc import Hashable, Iterable, Iterator, Mapping, Sequence

NO_LABEL: Final = object()

_INDEX: Final = attrgetter("index")


class Call(NamedTuple):
    """What a client asks for, in the form that its `Model` needs.

    Attributes:
        name: The operation. Of a built-in's synonyms, it is the first.
        argument: A copy of the argument.
        kind: Calls of the same kind are interchangeable.
        label: What the search looks the call up by, such as the value that it writes.
        is_read: Whether it is known never to change the state.
    """

    name: str
    argument: Any
    kind: Hashable
    label: Hashable = NO_LABEL
    is_read: bool = False


@dataclass(slots=True, eq=False)
class Operation:
    """A call in a history. Only the order of events matters, so it has no times.

    Attributes:
        call: What was asked.
        index: Its position among the invocations.
        horizon: The number of invocations before it completed; 0 if it has not. It must take
            effect before every operation whose `index` is at least that.
        rank: Its position among the completions.
        result: The `frozen` result, or `ANY` if that is not checked.
        has_failed: Whether it is known to have had no effect.
    """

    call: Call
    index: int
    horizon: int = 0
    rank: int = -1
    result: Any = ANY
    has_failed: bool = False


class OptionalPool:
    """The *optional* operations: those that are open or of unknown outcome, except reads.

    They have no deadline, so among those of one kind the earliest can stand in for any other. An
    order therefore *spends* them oldest first, and notes that in an integer with a bit per `index`.
    """

    def __init__(self, operations: Iterable[Operation] = ()) -> None:
        self.kinds: dict[Hashable, list[Operation]] = {}
        self.by_label: dict[Hashable, dict[Hashable, list[Operation]]] = {}
        for operation in operations:
            self.add(operation)

    def add(self, operation: Operation) -> None:
        """Add an operation that was invoked after all the others."""
        call = operation.call
        if not call.is_read:
            members = self.kinds.setdefault(call.kind, [])
            members.append(operation)
            self.by_label.setdefault(call.label, {})[call.kind] = members

    def remove(self, operation: Operation) -> None:
        """Remove an operation whose outcome has become known."""
        call = operation.call
        if call.is_read:
            return
        members = self.kinds[call.kind]
        del members[bisect_left(members, operation.index, key=_INDEX)]
        if not members:
            del self.kinds[call.kind], self.by_label[call.label][call.kind]
            if not self.by_label[call.label]:
                del self.by_label[call.label]


class Outlook(NamedTuple):
    """The completed operations that remain to be placed at one point of an order.

    Attributes:
        operations: All of them, placed or not, in the order of their completion.
        needs, labels: Their positions by `Model.need` and by `Call.label`.
        first: The position of the first that remains.
        placed: A bit for each position from there on, which is set if it does not remain.
        settled: An operation whose `horizon` is greater may be needed by one of unknown result.
    """

    operations: Sequence[Operation]
    needs: Mapping[Hashable, list[int]]
    labels: Mapping[Hashable, list[int]]
    first: int
    placed: int
    settled: float

    def needing(self, label: Hashable) -> Iterator[Operation]:
        """Yield the operations that need the effect of a call with this label."""
        return self._remaining(self.needs.get(label, []))

    def labelled(self, label: Hashable) -> Iterator[Operation]:
        """Yield the operations that have a label."""
        return self._remaining(self.labels.get(label, []))

    def _remaining(self, positions: list[int]) -> Iterator[Operation]:
        for at in range(bisect_left(positions, self.first), len(positions)):
            if not self.placed >> (positions[at] - self.first) & 1:
                yield self.operations[positions[at]]


class Spare(NamedTuple):
    """The optional operations that can take effect at one point of an order.

    Attributes:
        pool: All of them.
        spent: Those that have already taken effect.
        horizon: The number of operations that have been invoked by then.
        wants_all_ways: Whether the search wants every way to reach a state, and not just one.
        room: The most that a blind search among them should spend.
    """

    pool: OptionalPool
    spent: int
    horizon: int
    wants_all_ways: bool
    room: int

    def kinds(self) -> Iterator[list[Operation]]:
        """Yield the available operations of each kind, the most recent kind first."""
        return filter(None, map(self._available, reversed(self.pool.kinds.values())))

    def labelled(self, label: Hashable) -> Iterator[list[Operation]]:
        """Yield the available operations of each kind that has a label."""
        return filter(None, map(self._available, self.pool.by_label.get(label, {}).values()))

    def without(self, operations: Iterable[Operation]) -> Spare:
        """Return what remains once some operations have taken effect."""
        spent = self.spent
        for operation in operations:
            spent |= 1 << operation.index
        return Spare(self.pool, spent, self.horizon, self.wants_all_ways, self.room)

    def _available(self, members: list[Operation]) -> list[Operation]:
        spent = self.spent
        first = bisect_left(members, True, key=lambda each: not spent >> each.index & 1)  # noqa: FBT003
        return members[first : bisect_left(members, self.horizon, key=_INDEX)]

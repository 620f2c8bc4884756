"""The FIFO queue, whose state leaves the order of overlapping enqueues open.

A backlog with 30 pairs of overlapping enqueues has 2**30 possible orders. They share one state
here: the set of the enqueues. An item can be dequeued unless another is certainly ahead of it,
because that one's enqueue completed before its own began. This loses nothing: a queue's history is
linearizable if no item is invented, repeated or overtaken, and the queue can have been empty
whenever it said so (Henzinger, Sezgin and Vafeiadis, "Aspect-Oriented Linearizability Proofs").
"""

from __future__ import annotations

import math
from bisect import bisect_right, insort
from itertools import chain, islice
from operator import attrgetter
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.testing.histories.models.model import (
    IMPOSSIBLE,
    Choice,
    Model,
    Move,
    acknowledged,
)
from foundation_lab.testing.histories.operations import Call, Operation
from foundation_lab.testing.histories.specifications import ANY, queue
from foundation_lab.testing.histories.values import frozen

if TYPE_CHECKING:
    from collections.abc import Hashable, Iterator, Sequence

    from foundation_lab.testing.histories.operations import Outlook, Spare

_Items = tuple[Operation, ...]

_DEQUEUE: Final = Call("dequeue", None, "dequeue", "dequeue")
_RANK: Final = attrgetter("rank")
_HORIZON: Final = attrgetter("horizon")


class Queue(Model):
    """The state has the enqueues of the waiting items, in the order in which they completed."""

    def __init__(self, initial: Any) -> None:
        items = [] if initial is None else list(initial)
        self.initial = tuple(
            Operation(self.call("enqueue", item), index, index + 1, index - 1)
            for index, item in enumerate(items, -len(items))
        )

    def call(self, name: str, argument: Any) -> Call:
        """Check and copy what a client asks for."""
        queue(None, name)  # raises if the name is unknown
        if name == "dequeue":
            return _DEQUEUE
        if argument is None:
            raise ValueError(
                "Cannot enqueue None, which is the result of 'dequeue' on an empty queue. Pass "
                "the item, as in history.op(key, 'enqueue', item)."
            )
        item = frozen(argument)
        return Call(name, item, (name, item), (name, item))

    def step(self, state: _Items, call: Call) -> tuple[Any, Any]:
        """Never called: the next state depends on when an operation ran, so `after` gives it."""
        raise NotImplementedError

    def observed(self, call: Call, result: Any) -> Any:
        """Return what a client's result says."""
        return frozen(result) if call is _DEQUEUE else acknowledged(result)

    def is_read(self, operation: Operation) -> bool:
        """Return whether an operation found the queue empty."""
        return operation.result is None

    def need(self, operation: Operation) -> Hashable:
        """Return the label of the enqueues of a dequeued item."""
        return "enqueue", operation.result

    def worth_trying(
        self, state: _Items, operations: list[Operation], outlook: Outlook, spare: Spare
    ) -> Choice:
        """Keep the queue short, which never hurts.

        An enqueue waits until it is due, or its item can be dequeued. An item without an equal goes
        as soon as it can.
        """
        wanted = {self.need(each) for each in operations}
        for dequeue in operations:
            label = self.need(dequeue)
            if dequeue.result is ANY or label in spare.pool.by_label:
                continue
            waiting = (item for item in state if item.call.label == label)
            items = list(islice(chain(waiting, outlook.labelled(label)), 2))
            if (
                len(items) == 1
                and items[0].index < spare.horizon
                and not _ahead_of(items[0], state)
            ):
                return Choice([dequeue if items[0] in state else items[0]], is_certain=True)
        removable = len(next(spare.labelled(_DEQUEUE.label), []))
        return Choice(
            [
                each
                for each in operations
                if each is operations[0]
                or each.call is _DEQUEUE
                or (each.call.label in wanted and _ahead_of(each, state) <= removable)
            ]
        )

    def after(self, state: _Items, operation: Operation) -> Any:
        """Return the state after a completed operation, or `IMPOSSIBLE`."""
        if operation.result is ANY:
            items = list(state)
            insort(items, operation, key=_RANK)
            return tuple(items)
        if operation.result is None:
            return IMPOSSIBLE if state else state
        # Of equal items, the first to complete is ahead of the most others, so it should go.
        for position, item in enumerate(state):
            if item.call.argument == operation.result and not _ahead_of(item, state):
                return state[:position] + state[position + 1 :]
        return IMPOSSIBLE

    def detours(
        self, state: _Items, operations: Sequence[Operation], spare: Spare
    ) -> Iterator[Move]:
        """Yield the ways in which optional dequeues remove what is ahead of a dequeued item."""
        dequeues = next(spare.labelled(_DEQUEUE.label), [])
        for operation in operations:
            if operation.result is None and 0 < len(state) <= len(dequeues):
                yield Move(operation, (), spare.without(dequeues[: len(state)]).spent)
            if operation.result is None or operation.result is ANY:
                continue
            fewest = math.inf
            for position, item in enumerate(state):
                if item.call.argument == operation.result:
                    ahead = _ahead_of(item, state)
                    if 0 < ahead < fewest and ahead <= len(dequeues):
                        rest = state[ahead:position] + state[position + 1 :]
                        yield Move(operation, rest, spare.without(dequeues[:ahead]).spent)
                    if not (fewest := min(fewest, ahead)):
                        break
            for item, *_ in spare.labelled(("enqueue", operation.result)):
                ahead = _ahead_of(item, state)
                if ahead < fewest and ahead <= len(dequeues):
                    spent = spare.without([item, *dequeues[:ahead]]).spent
                    yield Move(operation, state[ahead:], spent)

    def results(self, state: _Items, call: Call, spare: Spare) -> Iterator[Any]:  # noqa: ARG002
        """Yield the results that a dequeue can have."""
        dequeues = len(next(spare.labelled(_DEQUEUE.label), []))
        if len(state) <= dequeues:
            yield None
        for item in (*state, *(members[0] for members in spare.kinds())):
            if item.call is not _DEQUEUE and _ahead_of(item, state) <= dequeues:
                yield item.call.argument


def _ahead_of(item: Operation, state: _Items) -> int:
    """Return the number of items that are certainly ahead of one. They lead the state."""
    return bisect_right(state, item.index, key=_HORIZON)

"""The order of messages in a queue, without a simulation, compared with a linear search."""

from __future__ import annotations

import pytest
from hypothesis import given, strategies as st

from foundation_lab.services.queue.message import QueueMessage
from foundation_lab.services.queue.message_store import ReadyMessages
from tests.sizes import examples


def message(number: int, key: str | None = None, priority: int = 0) -> QueueMessage:
    return QueueMessage(f"m-{number}", number, None, key, priority)


def taken(ready: ReadyMessages) -> list[int]:
    order = []
    while (message := ready.take()) is not None:
        order.append(message.number)
        ready.remove(message)
    return order


@pytest.mark.parametrize(
    ("messages", "order"),
    [
        ([(1, None, 0), (2, None, 0), (3, None, 0)], [1, 2, 3]),
        ([(1, None, 0), (2, None, 9), (3, None, 5)], [2, 3, 1]),
        ([(1, "a", 0), (2, "a", 9), (3, None, 5)], [3, 1, 2]),
        ([(1, "a", 0), (2, "b", 0), (3, "a", 0)], [1, 2, 3]),
    ],
)
def test_messages_are_ordered_by_priority_but_within_a_key_by_arrival(
    messages: list[tuple[int, str | None, int]], order: list[int]
) -> None:
    ready = ReadyMessages()
    for each in messages:
        ready.put(message(*each))
    assert taken(ready) == order
    assert len(ready) == 0


def test_only_one_message_per_key_is_taken_and_a_returned_one_comes_first() -> None:
    ready = ReadyMessages()
    first, second, other = message(1, "a"), message(2, "a"), message(3, "b")
    for each in (first, second, other):
        ready.put(each)
    assert ready.take() is first
    assert ready.take() is other
    assert ready.take() is None
    assert not ready.has_deliverable()
    ready.put(first)
    assert ready.take() is first
    ready.remove(first)
    assert ready.take() is second


@examples(100)
@given(st.data())
def test_message_store_agrees_with_a_linear_search(data: st.DataObject) -> None:
    ready, waiting, out = ReadyMessages(), list[QueueMessage](), list[QueueMessage]()
    for number in range(1, data.draw(st.integers(1, 40)) + 1):
        action = data.draw(st.sampled_from(["put", "put", "take", "back", "end", "remove"]))
        if action == "put":
            key = data.draw(st.sampled_from([None, "a", "b"]))
            new = message(number, key, data.draw(st.integers(0, 2)))
            ready.put(new)
            waiting.append(new)
        elif action == "take":
            heads: dict[str | None, QueueMessage] = {}
            busy = {m.key for m in out}
            deliverable = []
            for each in sorted(waiting, key=lambda m: m.rank):
                if each.key is None or (each.key not in busy and each.key not in heads):
                    deliverable.append(each)
                    heads[each.key] = each
            best = min(deliverable, key=lambda m: (-m.importance, m.rank), default=None)
            assert ready.has_deliverable() == (best is not None)
            assert ready.take() is best
            if best is not None:
                waiting.remove(best)
                out.append(best)
        elif action == "back" and out:
            back = out.pop(data.draw(st.integers(0, len(out) - 1)))
            ready.put(back)
            waiting.append(back)
        elif action in {"end", "remove"}:
            some = out if action == "end" else waiting
            if some:
                ready.remove(some.pop(data.draw(st.integers(0, len(some) - 1))))
        assert len(ready) == len(waiting)

"""Consumers of batches are noticed."""

import pytest

from foundation_lab.learning.load.batches import find_batches
from tests.learning.traced import CONSUMER, PRODUCER, World


@pytest.mark.parametrize(
    ("kind", "sizes", "is_noticed"),
    [(CONSUMER, (1, 4, 9), True), (CONSUMER, (4,), False), (PRODUCER, (1, 4, 9), False)],
)
def test_only_a_consumer_whose_batches_vary_gets_a_caution(kind, sizes, is_noticed):
    def handle(visit):
        size = {"messaging.batch.message_count": str(sizes[visit.number % len(sizes)])}
        with visit.span("events", kind, "the loader", **size):
            yield visit.sleep(0.01)

    remarks = " ".join(World(handle, count=12).learned().remarks())
    assert ("batches" in remarks) == is_noticed
    assert ("the_loader takes batches of 1 to 9 messages" in remarks) == is_noticed


@pytest.mark.parametrize(("operation", "expected"), [("process", {"loader": (2, 9)}), ("send", {})])
def test_empty_polls_unreadable_sizes_and_sent_batches_do_not_count(operation, expected):
    def handle(visit):
        size = ("0", "2", "many", "9")[visit.number]
        attributes = {"messaging.batch.message_count": size, "messaging.operation": operation}
        with visit.span("events", CONSUMER, "loader", **attributes):
            yield visit.sleep(0.01)

    assert find_batches(World(handle, count=4).recording(), {"loader.x": "loader"}) == expected

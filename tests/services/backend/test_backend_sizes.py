"""The size of a request scales its work, and a queue sees it with the priority and the deadline."""

from math import inf

import pytest

from foundation_lab import Backend, ProcessorSharing, Simulation
from foundation_lab.simulation.resources.disciplines import Fifo


class Watching(Fifo):
    def __init__(self):
        super().__init__()
        self.seen = []

    def refuses(self, ticket, now):
        self.seen.append((ticket.priority, ticket.deadline, ticket.size))


@pytest.mark.parametrize("abandoned", ["dropped", "served"])
@pytest.mark.parametrize("kind", [Backend, ProcessorSharing])
def test_options_of_a_request_reach_the_queue_and_the_work(kind, abandoned):
    sim = Simulation()
    db = kind(sim, "db", service_time=1, concurrency=1, discipline=Watching(), abandoned=abandoned)
    for options in ({}, {"size": 0}, {"priority": 2, "deadline": 9, "size": 3}, {}):
        sim.process(db.request(**options))
    sim.run()
    assert db.discipline.seen == [(0, inf, 1), (0, inf, 0), (2, 9, 3), (0, inf, 1)]
    assert sim.now == 5

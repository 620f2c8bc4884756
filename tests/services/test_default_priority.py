"""A request that names no priority has the priority 0."""

from functools import partial

import pytest

from foundation_lab import Backend, LoadShedder, Priority, Server, Simulation


def backend(sim):
    return Backend(sim, "db", service_time=1, discipline=Priority()).request


def server(sim):
    return Server(sim, "api", workers=1, discipline=Priority()).endpoint(
        lambda call: call.work(1), "pay"
    )


def shedder(sim):
    return partial(
        LoadShedder(sim, "gate", max_concurrent=1, discipline=Priority()).call, lambda: sim.sleep(1)
    )


@pytest.mark.parametrize("service", [backend, server, shedder])
def test_request_keeps_its_place_among_those_of_priority_zero(service):
    sim, served = Simulation(), []
    request = service(sim)

    def visit(number):
        yield from request() if number == 2 else request(priority=0)
        served.append(number)

    for number in range(4):
        sim.process(visit(number))
    sim.run()
    assert served == [0, 1, 2, 3]

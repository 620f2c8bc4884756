"""Text, a `timedelta` or a distribution can stand wherever a process waits for a number."""

import asyncio
from datetime import timedelta

import pytest

from foundation_lab import Backend, Simulation, Workload, exponential, lab, poisson, uniform


def yields(_sim, delay):
    yield delay


def times_out(sim, delay):
    yield sim.timeout(delay)


def awaits(sim, delay):
    async def wait():
        await sim.timeout(delay)
        await asyncio.sleep(0)  # lab: allow-sleep it takes no time

    yield from sim.call(wait())


def sets_a_timer(sim, delay):
    done = sim.event()
    sim.call_in(delay, done.succeed)
    yield done


WAITS = [yields, times_out, awaits, sets_a_timer, Simulation.sleep]


def shop(delay, seed=1, wait=yields):
    sim = Simulation(seed)
    db = Backend(sim, "db", service_time=exponential(0.01), concurrency=100)

    def order():
        yield from db.request()
        yield from wait(sim, delay)

    Workload(sim, "web", poisson(50), order)
    return sim


def latencies(sim):
    return lab.run(sim, until=10).frame("request.finished")["duration"]


@pytest.mark.parametrize("delay", ["10ms", "0.01", timedelta(milliseconds=10)])
def test_a_written_duration_gives_the_events_of_its_number(delay):
    assert lab.run(shop(delay), until=2).digest == lab.run(shop(0.01), until=2).digest


@pytest.mark.parametrize("wait", WAITS)
def test_a_distribution_is_drawn_for_each_wait(wait):
    seen = latencies(shop(uniform(0.1, 0.3), wait=wait))
    assert seen.mean() == pytest.approx(0.21, abs=0.01)
    assert seen.std() == pytest.approx(0.0586, abs=0.005)  # that of the sum of both draws


def test_the_draws_depend_on_the_seed_and_disturb_no_other_stream():
    def ends(seed, names):
        sim, found = Simulation(seed), {}

        def customer(name):
            yield exponential(1)
            found[name] = sim.now

        for name in names:
            sim.process(customer(name), name=name)
        sim.run()
        return found["ada"], sim.stream("other").random()

    assert ends(1, ["ada"]) == ends(1, ["bo", "ada"])
    assert ends(1, ["ada"])[0] != ends(2, ["ada"])[0]
    assert ends(1, ["ada"])[1] == Simulation(1).stream("other").random()


def test_numbered_processes_get_different_draws():
    sim = Simulation(1)
    delays = []

    def customer():
        yield exponential(1)
        delays.append(sim.now)

    for number in range(3):
        sim.process(customer(), name=f"customer {number}")
    sim.run()
    assert len(set(delays)) == 3


def test_a_negative_duration_is_raised_in_the_process():
    sim = Simulation(1)
    sim.process(yields(sim, "-1s"))
    with pytest.raises(ValueError, match="Negative delay"):
        sim.run()

from collections.abc import Callable, Generator
from typing import Any

import pytest
import simpy

from foundation_lab.errors import SchedulingError, TimedOut
from foundation_lab.simulation.engine import Simulation
from foundation_lab.simulation.resources import resources

SEED = 5
Log = list[tuple[Any, ...]]


def wait(sim: Simulation, log: Log, event: Callable[[], Any], seconds: float) -> Any:
    """Start a process that waits for an event with a timeout, and records how the wait ended."""

    def patient() -> Generator[Any, Any, None]:
        try:
            value = yield from sim.with_timeout(event(), seconds)
        except (TimedOut, simpy.Interrupt, ValueError) as error:
            log.append((sim.now, type(error).__name__))
        else:
            log.append((sim.now, value))

    return sim.process(patient())


def hold(sim: Simulation, resource: Any, seconds: float) -> None:
    """Start a process that holds a slot for some time."""

    def holder() -> Generator[Any, Any, None]:
        with resource.request() as request:
            yield request
            yield seconds

    sim.process(holder())


def test_value_in_time_is_returned_and_the_timer_removed() -> None:
    sim, log = Simulation(SEED), Log()
    wait(sim, log, lambda: sim.timeout(2, "here"), 1000)
    sim.run()
    assert (log, sim.now) == ([(2, "here")], 2)


def test_late_event_raises_timed_out() -> None:
    sim, log = Simulation(SEED), Log()
    wait(sim, log, sim.event, 3)
    sim.run()
    assert log == [(3, "TimedOut")]


def test_custom_error_is_raised() -> None:
    sim = Simulation(SEED)

    def impatient() -> Any:
        with pytest.raises(TimedOut, match="the bus is late"):
            yield from sim.with_timeout(sim.event(), 1, TimedOut("the bus is late"))

    sim.process(impatient())
    sim.run()
    assert sim.now == 1


def test_exception_of_the_event_is_raised_unchanged() -> None:
    sim, log = Simulation(SEED), Log()
    wait(sim, log, lambda: sim.event().fail(ValueError("broken")), 1)
    sim.run()
    assert log == [(0, "ValueError")]


def test_event_at_the_instant_of_the_timeout_is_in_time() -> None:
    sim, log = Simulation(SEED), Log()
    event = sim.event()
    wait(sim, log, lambda: event, 3)

    def late() -> Any:
        yield sim.timeout(3)
        yield sim.timeout(0)
        event.succeed("just so")

    sim.process(late())
    sim.run()
    assert log == [(3, "just so")]


@pytest.mark.parametrize("make", [resources.Resource, simpy.Resource], ids=["ours", "SimPy's"])
def test_timed_out_request_leaves_the_queue(make: Any) -> None:
    sim, log = Simulation(SEED), Log()
    resource = make(sim, 1)
    hold(sim, resource, 5)
    wait(sim, log, resource.request, 2)
    sim.run()
    assert log == [(2, "TimedOut")]
    assert (resource.count, resource.queue) == (0, [])


@pytest.mark.parametrize("make", [resources.Resource, simpy.Resource], ids=["ours", "SimPy's"])
def test_slot_granted_at_the_instant_of_the_timeout_is_kept(make: Any) -> None:
    sim, log = Simulation(SEED), Log()
    resource = make(sim, 1)
    hold(sim, resource, 2)
    wait(sim, log, resource.request, 2)
    sim.run()
    assert [time for time, _ in log] == [2]
    assert log[0][1] != "TimedOut"
    assert resource.count == 1


@pytest.mark.parametrize("make", [resources.Resource, simpy.Resource], ids=["ours", "SimPy's"])
def test_slot_granted_at_the_instant_of_an_interrupt_is_released(make: Any) -> None:
    sim, log = Simulation(SEED), Log()
    resource = make(sim, 1)

    def holder() -> Any:
        request = resource.request()
        yield request
        yield 2.0
        resource.release(request)
        yield sim.timeout(0)  # the slot is granted to the next request meanwhile
        waiter.interrupt()

    sim.process(holder())
    waiter = wait(sim, log, resource.request, 100)
    sim.run()
    assert log == [(2, "Interrupt")]
    assert (resource.count, resource.queue) == (0, [])


STORES = [
    (resources.Store, ["first", "second"]),
    (simpy.Store, ["first", "second"]),
    (resources.PriorityStore, ["a", "b"]),
    (resources.FilterStore, ["first", "second"]),
]


@pytest.mark.parametrize(("make", "items"), STORES)
def test_item_received_at_the_instant_of_an_interrupt_returns_to_its_position(
    make: Any, items: list[str]
) -> None:
    sim, log = Simulation(SEED), Log()
    store = make(sim)
    waiter = wait(sim, log, store.get, 100)

    def bring() -> Any:
        yield 1.0
        store.put(items[0])
        store.put(items[1])
        yield sim.timeout(0)
        waiter.interrupt()

    sim.process(bring())
    sim.run()
    assert log == [(1, "Interrupt")]
    assert store.items == items


def test_amount_received_at_the_instant_of_an_interrupt_returns_to_the_container() -> None:
    sim, log = Simulation(SEED), Log()
    tank = resources.Container(sim, init=0)
    first = wait(sim, log, lambda: tank.get(3), 100)
    wait(sim, log, lambda: tank.get(3), 100)

    def fill() -> Any:
        yield 1.0
        tank.put(3)
        yield sim.timeout(0)
        first.interrupt()

    sim.process(fill())
    sim.run()
    assert [entry[0] for entry in log] == [1, 1]
    assert log[0] == (1, "Interrupt")
    assert (tank.level, tank.get_queue) == (0, [])


def test_timed_out_get_takes_no_item_later() -> None:
    sim, log = Simulation(SEED), Log()
    store = sim.Store()
    wait(sim, log, store.get, 1)

    def bring() -> Any:
        yield 2.0
        yield store.put("late")

    sim.process(bring())
    sim.run()
    assert log == [(1, "TimedOut")]
    assert store.items == ["late"]


def test_invalid_waits_are_refused() -> None:
    sim = Simulation(SEED)

    def wrong() -> Any:
        with pytest.raises(SchedulingError, match="Negative delay -1"):
            yield from sim.with_timeout(sim.event(), -1)
        yield 0.0

    sim.process(wrong())
    sim.run()
    with pytest.raises(RuntimeError, match="with_timeout needs a running process"):
        next(sim.with_timeout(sim.event(), 1))


def test_each_request_of_a_timed_out_condition_is_withdrawn() -> None:
    sim, log = Simulation(SEED), Log()
    free, busy = sim.Resource(), sim.Resource()
    hold(sim, busy, 5)
    wait(sim, log, lambda: free.request() & busy.request(), 1)
    sim.run()
    assert log == [(1, "TimedOut")]
    assert (free.count, busy.count, busy.queue) == (0, 0, [])


def test_unneeded_timer_leaves_no_event_at_its_instant() -> None:
    sim, log = Simulation(SEED), Log()
    wait(sim, log, lambda: sim.timeout(3, "just"), 3)
    sim.run(until=3)
    sim.step()  # the timeout
    sim.step()  # the end of the process
    assert (log, sim.peek()) == ([(3, "just")], float("inf"))

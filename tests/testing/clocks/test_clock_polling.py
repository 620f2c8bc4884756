"""Waits notice a condition that time alone makes true."""

import math

import pytest

from foundation_lab import (
    Backend,
    Cache,
    Exploration,
    RateLimiter,
    Simulation,
    TokenBucket,
    telemetry,
)
from foundation_lab.testing import (
    assert_condition,
    virtual_time,
    wait_for,
    wait_for_metric_threshold,
)
from foundation_lab.testing.clocks.clock_polling import next_poll
from tests.virtual_runtime.blocks import in_a_real_thread, in_a_thread


def in_a_block(sim, condition, within):
    with assert_condition(sim, condition, within=within):
        pass


def with_yield_from(sim, *arguments):
    def process():
        yield from wait_for(sim, *arguments)

    sim.run(sim.process(process()))


def with_yield(sim, *arguments):
    def process():
        yield wait_for(sim, *arguments)

    sim.run(sim.process(process()))


async def awaiting(*arguments):
    assert await wait_for(*arguments)


def in_a_task(sim, *arguments):
    sim.run_async(awaiting(sim, *arguments))


def in_a_coroutine_process(sim, *arguments):
    sim.run(sim.process(awaiting(sim, *arguments)))


def in_a_virtual_thread(sim, *arguments):
    with virtual_time(sim):
        in_a_thread(wait_for, sim, *arguments)


FORMS = [
    wait_for,
    in_a_block,
    with_yield_from,
    with_yield,
    in_a_task,
    in_a_coroutine_process,
    in_a_virtual_thread,
]


def expiry(sim):
    cache = Cache(sim, "prices", ttl=10)
    cache.put("tea", 3)
    return lambda: cache.peek("tea") is None


def empty_limiter(sim):
    limiter = RateLimiter(sim, "api", lambda: TokenBucket(rate=0.1, capacity=1))
    limiter.allow()
    return limiter


@pytest.mark.parametrize("wait", FORMS)
@pytest.mark.parametrize(("within", "end"), [(10, 10), (3000, 12)])
def test_expiry_is_noticed_at_the_next_poll(wait, within, end):
    sim = Simulation()
    sim.call_at(40, list)
    condition = expiry(sim)
    events = sim.telemetry.sequence
    wait(sim, condition, within)
    assert (sim.now, sim.telemetry.sequence) == (end, events)
    assert type(sim) is Simulation


@pytest.mark.parametrize("wait", FORMS)
def test_wait_fails_at_its_deadline_if_that_is_too_early(wait):
    sim = Simulation()
    with pytest.raises(AssertionError) as failure:
        wait(sim, expiry(sim), 9)
    assert sim.now == 9
    assert "would not help" not in str(failure.value)


@pytest.mark.parametrize("kind", [Simulation, Exploration])
@pytest.mark.parametrize("within", [1000, math.inf])
@pytest.mark.parametrize(
    "reader", [lambda sim: lambda: sim.now, lambda sim: sim.event_loop().time], ids=["now", "loop"]
)
def test_any_reader_of_the_clock_is_polled(kind, within, reader):
    sim = kind()
    assert wait_for_metric_threshold(sim, reader(sim), 1, within) == pytest.approx(1, abs=0.006)


def test_condition_that_ignores_time_leaves_the_clock():
    sim = Simulation()
    Backend(sim, "db", service_time=1)
    Backend(sim, "db2", service_time=1).metrics = lambda: {"age": sim.now}
    with pytest.raises(AssertionError):
        wait_for(sim, lambda: "paid" in sim.recording.counts)
    with pytest.raises(AssertionError):
        wait_for_metric_threshold(sim, "db.waiting", 1)
    assert sim.now == 0
    assert wait_for_metric_threshold(sim, "db2.age", 1) == 1


def test_timestamps_and_other_threads_do_not_count_as_reading_the_clock():

    def condition():
        telemetry.emit("health.checked")
        in_a_real_thread(lambda: sim.now)

    with virtual_time(Simulation()) as sim, pytest.raises(AssertionError):
        wait_for(sim, condition)
    assert sim.now == 0


def test_poll_does_not_overtake_the_step_of_its_instant():
    sim, steps = Simulation(), []
    sim.call_at(0.1 + 0.2, lambda: steps.append(sim.now))
    wait_for(sim, lambda: sim.now >= 0.3, 100)
    assert steps == [sim.now] == [0.1 + 0.2]


def test_polls_begin_after_the_action():
    sim = Simulation()
    with assert_condition(sim, lambda: sim.now >= 8):
        assert sim.peek() == math.inf
        sim.run(until=4)
    assert sim.now == 8


@pytest.mark.parametrize(("step", "end"), [(40, 40), (2000, 10)])
def test_condition_that_emits_is_polled_only_if_no_step_can_help(step, end):
    sim = Simulation()
    sim.call_at(step, list)
    wait_for(sim, empty_limiter(sim).allow, 1000)
    assert sim.now == end


@pytest.mark.parametrize(
    ("now", "within", "expected"),
    [
        (1, 0, None),
        (1, 5, 1.005),
        (5.999, 5, 6),
        (6, 5, None),
        (1, math.inf, 1.005),
        (604_001, math.inf, 604_605),
        (604_801, math.inf, None),
    ],
)
def test_polls_end_at_the_deadline_or_after_a_week(now, within, expected):
    assert next_poll(1, now, within) == expected


def test_a_subclass_keeps_its_own_members_and_hooks():
    registered = []

    class Registered(Simulation):
        def __init_subclass__(cls, *, label):
            registered.append(label)

    class Shop(Registered, label="shop"):
        clock_reads = 3

    sim = Shop()
    assert wait_for(sim, lambda: sim.now >= 1 and sim.clock_reads) == 3
    assert (sim.now, registered) == (1, ["shop"])

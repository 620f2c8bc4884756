"""Events of a real application have real times, and those of a model keep theirs."""

import asyncio
import threading
from contextlib import nullcontext

import pytest

from foundation_lab import Backend, Counter, Simulation, telemetry, testing
from foundation_lab.testing import VacuousWait, eventually, leads_to
from foundation_lab.testing.clocks import thread_origins
from tests.testing.inner import run_pytest

pytest_plugins = ["pytester"]

STEPS = ["shop.placed", "shop.paid"]


@pytest.fixture
def order(wall):
    def order():
        wall.sleep(0.25)
        telemetry.emit("shop.placed")
        wall.sleep(0.5)
        telemetry.emit("shop.paid")

    return order


def in_the_test(action):
    action()


def in_a_thread(action):
    thread = threading.Thread(target=action)
    thread.start()
    thread.join()


def in_a_task(action):
    async def main():
        action()

    asyncio.run(main())


PLACES = [in_the_test, in_a_thread, in_a_task]


@pytest.fixture(params=["fixture", "explicit"])
def any_sim(request, wall):
    return request.getfixturevalue("sim") if request.param == "fixture" else Simulation()


def outcome(holds):
    return nullcontext() if holds else pytest.raises(AssertionError)


@pytest.mark.parametrize("place", PLACES)
@pytest.mark.parametrize(
    ("check", "needed"),
    [
        (lambda sim, limit: testing.monitor(sim, leads_to(*STEPS, within=limit)), 0.5),
        (lambda sim, limit: testing.monitor(sim, eventually(STEPS[1], within=limit)), 0.75),
        (lambda sim, limit: testing.assert_sequence(sim, STEPS, gap=limit), 0.5),
        (lambda sim, limit: testing.assert_sequence(sim, STEPS, total=limit), 0.5),
        (
            lambda sim, limit: testing.assert_sequence(sim, [testing.step(STEPS[1], within=limit)]),
            0.75,
        ),
    ],
    ids=["leads_to", "eventually", "gap", "total", "step"],
)
@pytest.mark.parametrize("margin", [-0.01, 0.01])
def test_time_limits_are_judged_in_real_time(any_sim, order, wall, place, *, check, needed, margin):
    wall.sleep(60)  # a slow setup does not count
    with outcome(margin > 0), check(any_sim, needed + margin):
        place(order)


@pytest.mark.parametrize("place", PLACES)
@pytest.mark.parametrize("margin", [-0.01, 0.01])
def test_judge_agrees_with_a_monitor_in_real_time(sim, order, wall, place, margin):
    wall.sleep(60)
    place(order)
    with outcome(margin > 0):
        testing.judge(sim.recording, leads_to(*STEPS, within=0.5 + margin)).check()


def is_quick(seconds):
    return seconds < 0.1


@pytest.fixture
def slow_span(wall):
    def slow_span():
        with telemetry.span("shop.order"):
            wall.sleep(0.3)

    return slow_span


@pytest.mark.parametrize(
    "check",
    [
        lambda sim: testing.assert_event(sim, "shop.order.stop", duration=is_quick),
        lambda sim: testing.refute_event(sim, "shop.order.stop", duration=lambda d: d > 0.1),
        lambda sim: testing.monitor(
            sim, testing.never("shop.order.stop", duration=lambda d: d > 0)
        ),
    ],
    ids=["assert", "refute", "monitor"],
)
def test_limit_on_a_span_that_the_clock_does_not_time_is_vacuous(sim, slow_span, check):
    with pytest.warns(VacuousWait, match="duration"), check(sim):
        slow_span()


def test_any_duration_of_such_a_span_is_accepted(sim, slow_span):
    for matcher in (float, 0, lambda seconds: seconds >= 0):
        testing.assert_event(sim, "shop.order.stop", duration=matcher, block=slow_span)


def test_span_is_timed_without_sim(assert_event, slow_span):
    with pytest.raises(AssertionError):
        assert_event("shop.order.stop", duration=is_quick, block=slow_span)


@pytest.mark.parametrize("place", PLACES)
def test_deadline_expires_without_a_later_event(any_sim, order, wall, place):
    place(order)
    with pytest.raises(AssertionError), testing.monitor(any_sim, leads_to(*STEPS, within=1)):  # noqa: PT012  (one block)
        place(lambda: telemetry.emit("shop.placed"))
        wall.sleep(2)


@pytest.mark.parametrize("place", PLACES)
def test_capture_has_real_times(order, place):
    with testing.capture_events(Simulation()) as seen:
        place(order)
    assert [record.time for record in seen] == [0.25, 0.75]


@pytest.mark.parametrize("place", PLACES)
def test_recording_of_a_test_without_sim_has_real_times(order, events, place):
    place(order)
    assert events()["time"].to_list() == [0.25, 0.75]


@pytest.mark.parametrize("place", [in_a_thread, in_a_task])
def test_recording_has_the_real_times_of_other_threads_and_tasks(any_sim, order, place):
    with testing.capture_events(any_sim):
        place(order)
    assert any_sim.recording.events["time"].to_list() == [0.25, 0.75]


def test_metrics_are_sampled_in_real_time(order, sim):
    placed = Counter("placed_total", "shop.placed")
    service = sim.observe(placed, every=0.3)
    in_a_thread(order)
    assert service.series(placed).rows() == [(0.3, 1), (0.6, 1)]


def test_events_by_hand_keep_their_times_before_a_model(order, sim):
    with testing.capture_events(sim) as seen:
        order()
    with testing.monitor(sim, leads_to(*STEPS, within=0.1)):
        order()
        sim.process(Backend(sim, "db", service_time=2).request())
        sim.run(until=5)
        order()
    assert [record.time for record in seen] == [0, 0]
    assert set(sim.recording.events["time"]) == {0, 2, 5}


def test_unrelated_thread_does_not_move_the_clock_but_is_captured_in_real_time(order, sim):
    may_begin = threading.Event()
    thread = threading.Thread(target=lambda: may_begin.wait() and order())
    thread.start()
    thread_origins.begin_test()
    with testing.capture_events(sim) as seen:
        may_begin.set()
        thread.join()
    assert (sim.now, [record.time for record in seen]) == (0, [0.25, 0.75])


@pytest.mark.parametrize(
    "check",
    [
        lambda sim: testing.monitor(sim, leads_to(*STEPS, within=0.1)),
        lambda sim: testing.assert_sequence(sim, STEPS, total=0.1),
    ],
    ids=["monitor", "sequence"],
)
def test_real_thread_that_is_late_beside_a_model_warns(order, sim, check):
    Backend(sim, "db", service_time=2)
    with pytest.warns(VacuousWait, match="exceeded it in real time"), check(sim):
        in_a_thread(order)
    assert sim.now == 0


def test_model_that_answers_a_real_thread_in_time_is_quiet(sim, wall, recwarn):
    sim.call_in(0.05, lambda: telemetry.emit("shop.paid"))
    with testing.monitor(sim, leads_to(*STEPS, within=0.1)):
        in_a_thread(lambda: telemetry.emit("shop.placed"))
        sim.run()
        wall.sleep(1)
    assert not recwarn


def test_limit_of_zero_and_events_on_the_bus_itself_are_not_timed(order, sim, wall):
    with testing.monitor(sim, leads_to(*STEPS, within=0.1)):
        for name in STEPS:
            sim.telemetry.emit(name)
            wall.sleep(1)
    with testing.monitor(sim, leads_to(*STEPS, within=0)):
        order()
    assert sim.now == 0


def test_past_events_of_a_sequence_keep_their_times(sim, wall):
    def order():
        telemetry.emit("shop.placed")
        wall.sleep(2)
        telemetry.emit("shop.paid")

    in_a_thread(order)
    with pytest.raises(AssertionError):
        testing.assert_sequence(sim, STEPS, total=1, since=0, block=int)


def test_sequence_that_was_too_slow_before_its_block_does_not_pass_silently(sim, order):
    order()
    with pytest.raises(AssertionError):
        testing.assert_sequence(sim, STEPS, total=0.1, since=0, block=int)


def test_timeout_of_an_assertion_begins_after_its_block(order, assert_event):
    assert assert_event("shop.paid", within=0.1, block=order).time == 0.75


@pytest.mark.parametrize("options", [["--lab-check-determinism"], ["--lab-seeds=2"]])
def test_repeated_test_keeps_its_digest_and_its_deadlines(pytester, options):
    pytester.makepyfile(
        """
        import threading, pytest
        from foundation_lab import telemetry, testing

        def order():
            telemetry.emit("shop.placed")
            sum(range(10_000))
            telemetry.emit("shop.paid")

        def test_it(monitor):
            in_time = testing.leads_to("shop.placed", "shop.paid", within=1e-6)
            with pytest.raises(AssertionError), monitor(in_time):
                order()
            thread = threading.Thread(target=order)
            thread.start()
            thread.join()
        """
    )
    run_pytest(pytester, *options).assert_outcomes(passed=1)

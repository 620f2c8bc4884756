"""Why a wait ends: a match, a timeout, no events, a livelock, or the limit of real time."""

from __future__ import annotations

import math
import queue
import signal
import subprocess
import sys
import threading
import time
from typing import TYPE_CHECKING, Any

import pytest

from foundation_lab.simulation.engine import Simulation
from foundation_lab.simulation.kernel.instant_hooks import nothing_left
from foundation_lab.testing import (
    assert_condition,
    assert_count,
    assert_event,
    refute_event,
    settings,
    wait_for,
)
from foundation_lab.testing.clocks.instant_hooks import WindowEnd
from foundation_lab.testing.clocks.wall_clock import RealTimeWatch
from foundation_lab.virtual_runtime.virtual_time import virtual_time
from tests.platforms import WINDOWS, not_on_windows
from tests.testing.world import Ping, says

if TYPE_CHECKING:
    from collections.abc import Callable, Generator


@pytest.fixture
def sim() -> Simulation:
    return Simulation(seed=14)


def spin(sim: Simulation) -> Generator[Any, Any, None]:
    while True:
        yield sim.timeout(0)


def heartbeat(sim: Simulation) -> Generator[Any, Any, None]:
    while True:
        yield 1.0


# -- the clock does not move ---------------------------------------------------------------------


@pytest.mark.parametrize("expect", [assert_event, refute_event])
def test_a_livelock_ends_the_wait_and_names_its_process(sim: Simulation, expect: Any) -> None:
    sim.process(heartbeat(sim))
    sim.process(spin(sim), name="spinner")
    with (
        settings(same_instant=5000),
        pytest.raises(AssertionError) as caught,
        expect(sim, Ping),
    ):
        pass
    message = str(caught.value)
    assert "the clock is stuck at t=0 after more than 5,000 steps" in message
    assert "these processes keep running:\n  spinner (" in message
    assert "test_endings.py:" in message
    assert sim.now == 0.0


def test_a_livelock_ends_a_wait_for_a_condition(sim: Simulation) -> None:
    sim.process(spin(sim))
    with (
        settings(same_instant=100),
        pytest.raises(AssertionError, match="the clock is stuck at t=0 after more than 100 steps"),
    ):
        wait_for(sim, lambda: False)


def test_many_steps_at_many_instants_are_no_livelock(sim: Simulation) -> None:
    sim.process(heartbeat(sim))
    with settings(same_instant=4096), refute_event(sim, Ping, within=20_000.0):
        pass
    assert sim.now == 20_000.0


def test_many_processes_at_one_instant_are_no_livelock(sim: Simulation) -> None:
    for _ in range(30_000):
        sim.timeout(0)
    with assert_event(sim, Ping):
        sim.process(says(sim, (0.0, "a")))


# -- real time -----------------------------------------------------------------------------------


def test_an_endless_step_is_interrupted_and_shown(sim: Simulation) -> None:
    def stuck(sim: Simulation) -> Generator[Any, Any, None]:
        yield 1.0
        while True:
            time.monotonic()

    sim.process(stuck(sim))
    with (
        settings(wall=0.05),
        pytest.raises(AssertionError) as caught,
        assert_event(sim, Ping),
    ):
        pass
    message = str(caught.value)
    assert "limit was reached at t=1, before the virtual timeout" in message
    assert "the limit is 0.05 s of real time\nstack when interrupted:\n" in message
    assert "in stuck: " in message


def test_an_endless_run_is_ended(sim: Simulation) -> None:
    sim.process(heartbeat(sim))
    with settings(wall=0.05), pytest.raises(AssertionError, match="limit was reached at t="):
        wait_for(sim, lambda: False, within=math.inf)


def test_an_endless_assertion_is_ended(sim: Simulation) -> None:
    sim.process(heartbeat(sim))  # a new one: the interrupt may have ended the previous one
    with (
        settings(wall=0.05),
        pytest.raises(AssertionError, match="limit was reached at t="),
        assert_event(sim, Ping, within=math.inf),
    ):
        pass


def never_returns() -> bool:
    """Run for ever, like a faulty predicate."""
    while True:
        time.monotonic()


@pytest.mark.parametrize(
    "wait",
    [
        lambda sim: wait_for(sim, never_returns, within=3.0, what="an answer"),
        lambda sim: wait_for(sim, never_returns, block=list, within=3.0, what="an answer"),
        lambda sim: assert_condition(sim, never_returns, block=list, within=3.0, what="an answer"),
    ],
    ids=["wait", "wait with an action", "assertion"],
)
def test_a_predicate_that_never_returns_is_interrupted(
    sim: Simulation, wait: Callable[[Simulation], object]
) -> None:
    with settings(wall=0.05), pytest.raises(AssertionError) as caught:
        wait(sim)
    message = str(caught.value)
    assert message.startswith("waited 3 s for an answer\n")
    assert "limit was reached at t=0, before the virtual timeout" in message
    assert "the limit is 0.05 s of real time\nstack when interrupted:\n" in message
    assert "in never_returns: " in message
    assert "conditions.py" not in message
    assert sim.telemetry.handlers() == []


def test_a_condition_that_holds_already_runs_nothing(
    sim: Simulation,
) -> None:
    asked: list[float] = []
    sim.call_in(1.0, sim.stop)
    sim.run()
    assert wait_for(sim, lambda: asked.append(sim.now) or True)  # type: ignore[func-returns-value]
    assert sim.stopped
    assert asked == [1.0]


def test_the_real_time_limit_works_in_another_thread(sim: Simulation) -> None:
    failures: list[str] = []

    def test() -> None:
        sim.process(heartbeat(sim))
        with settings(wall=0.05):
            try:
                assert_event(sim, Ping, within=math.inf, block=list)
            except AssertionError as error:
                failures.append(str(error))

    thread = threading.Thread(target=test)
    thread.start()
    thread.join()
    assert "limit was reached at t=" in failures[0]


def test_a_wait_within_the_real_time_limit_succeeds(sim: Simulation) -> None:
    with settings(wall=60.0), assert_event(sim, Ping, within=1e6) as heard:
        sim.process(says(sim, (1e6, "a")))
    assert heard.time == 1e6
    assert threading.active_count() < 10


def test_a_suppressed_interrupt_is_repeated(sim: Simulation) -> None:
    swallowed: list[BaseException] = []

    def stuck(sim: Simulation) -> Generator[Any, Any, None]:
        yield 1.0
        try:
            while True:
                time.monotonic()
        except KeyboardInterrupt as error:
            swallowed.append(error)
        while True:
            time.monotonic()

    sim.process(stuck(sim))
    with settings(wall=0.01), pytest.raises(AssertionError, match="limit was reached at t=1,"):
        assert_event(sim, Ping, block=list)
    assert len(swallowed) == 1


def test_a_real_sleep_is_interrupted(sim: Simulation) -> None:
    sim.call_in(1.0, lambda: time.sleep(1e5))  # lab: allow-sleep it is interrupted
    with settings(wall=0.01), pytest.raises(AssertionError, match="limit was reached at t=1,"):
        assert_event(sim, Ping, block=list)


@not_on_windows("no signal interrupts a wait for a lock")
@pytest.mark.parametrize(
    "stuck",
    [
        lambda: queue.Queue().get(),
        lambda: threading.Event().wait(),
        lambda: endless_thread().join(),
        lambda: poll(threading.Event()),
    ],
    ids=["queue", "event", "thread", "poll"],
)
def test_an_endless_wait_for_a_thread_is_interrupted(
    sim: Simulation, stuck: Callable[[], object]
) -> None:
    sim.call_in(1.0, stuck)
    with settings(wall=0.01), pytest.raises(AssertionError, match="limit was reached at t=1,"):
        assert_event(sim, Ping, block=list)


def endless_thread() -> threading.Thread:
    thread = threading.Thread(target=threading.Event().wait, daemon=True)
    thread.start()
    return thread


def poll(event: threading.Event) -> None:
    while not event.wait(0.001):
        pass


def test_the_real_time_limit_works_in_virtual_time(sim: Simulation) -> None:
    with settings(wall=30.0), virtual_time(sim):
        sim.process(says(sim, (1000.0, "a")))
        assert assert_event(sim, Ping, within=2000.0, block=list).time == 1000.0

    def work() -> None:
        while True:
            pass

    with settings(wall=0.01), virtual_time(sim):
        threading.Thread(target=work, daemon=True).start()
        with pytest.raises(AssertionError, match="limit was reached"):
            assert_event(sim, Ping, block=list)


def test_sigint_keeps_its_default_action_during_a_watch() -> None:
    program = """
import signal
from foundation_lab.testing.clocks.wall_clock import RealTimeWatch
signal.signal(signal.SIGINT, signal.SIG_DFL)
with RealTimeWatch(60.0):
    signal.raise_signal(signal.SIGINT)
    print("still here")
"""
    done = subprocess.run(
        [sys.executable, "-c", program], capture_output=True, text=True, check=False
    )
    code = 3 if WINDOWS else -signal.SIGINT
    assert (done.returncode, done.stdout, done.stderr) == (code, "", "")


def test_a_block_that_checks_expired_is_not_interrupted() -> None:
    for _ in range(50):
        with RealTimeWatch(0.0005) as watch:
            work = 0
            while not watch.expired:
                work += 1


def test_a_watch_does_not_suppress_other_interrupts() -> None:
    with pytest.raises(KeyboardInterrupt), RealTimeWatch(60.0):
        raise KeyboardInterrupt


def test_a_watch_calls_the_previous_sigint_handler() -> None:
    before = signal.getsignal(signal.SIGINT)
    with pytest.raises(KeyboardInterrupt), RealTimeWatch(60.0):
        signal.raise_signal(signal.SIGINT)
    assert signal.getsignal(signal.SIGINT) is before


def test_nested_watches_end_their_own_blocks() -> None:
    with RealTimeWatch(0.005) as outer:
        with RealTimeWatch(60.0) as inner:
            while True:
                time.monotonic()
        pytest.fail("the inner block must not end it")
    assert outer.expired
    assert not inner.expired


def test_a_watch_works_if_the_process_ignores_sigint() -> None:
    before = signal.signal(signal.SIGINT, signal.SIG_IGN)  # as in a background job of a shell
    try:
        with RealTimeWatch(0.005) as watch:
            while True:
                time.monotonic()
        signal.raise_signal(signal.SIGINT)
    finally:
        signal.signal(signal.SIGINT, before)
    assert watch.expired


@pytest.mark.parametrize(
    ("name", "value"), [("wall", 0.0), ("wall", -1.0), ("same_instant", 0), ("same_instant", -3)]
)
def test_invalid_limits_are_refused(name: str, value: float) -> None:
    with pytest.raises(ValueError, match=f"{name} must be"), settings(**{name: value}):
        pass


# -- stopped runs, and what a wait leaves behind -------------------------------------------------


def test_refute_event_fails_if_the_run_stops_early(sim: Simulation) -> None:
    sim.process(says(sim, (3.0, "a")))
    sim.call_in(1.0, sim.stop)
    with (
        pytest.raises(AssertionError, match="too early to rule it out\nthe simulation w"),
        refute_event(sim, Ping),
    ):
        pass


def test_a_finished_wait_leaves_no_queue_entry(sim: Simulation) -> None:
    with assert_event(sim, Ping, within=100.0):
        sim.process(says(sim, (1.0, "a")))
    sim.run()
    assert sim.now == 1.0


def test_a_wait_ended_by_an_exception_leaves_no_queue_entry(sim: Simulation) -> None:
    def crash() -> Generator[Any, Any, None]:
        yield 1.0
        raise ZeroDivisionError

    sim.process(crash())
    with pytest.raises(ZeroDivisionError), assert_event(sim, Ping, within=100.0):
        pass
    sim.run()
    assert sim.now == 1.0


def test_timeouts_alone_do_not_keep_a_simulation_running(sim: Simulation) -> None:
    assert nothing_left(sim)
    first, second = WindowEnd(sim, 5.0), WindowEnd(sim, 7.0)
    assert nothing_left(sim)
    timer = sim.call_in(3.0, list)
    assert not nothing_left(sim)
    timer.cancel()
    assert nothing_left(sim)
    first.cancel()
    sim.run()
    assert (first.over, second.over, sim.now) == (None, "quiet", 0.0)


def test_a_zero_timeout_includes_the_whole_instant(sim: Simulation) -> None:
    with assert_count(sim, Ping, exactly=2, within=0.0):
        sim.process(says(sim, (0.0, "a"), (0.0, "b"), (0.1, "c")))
    assert sim.now == 0.0


def test_a_timeout_ends_at_its_deadline_not_at_the_last_step(sim: Simulation) -> None:
    sim.process(says(sim, (1.0, "a"), (9.0, "b")))
    with refute_event(sim, Ping, text="b", within=4.5):
        pass
    assert sim.now == 4.5


def test_waits_work_with_a_replaced_step_method(sim: Simulation) -> None:
    steps = []
    original = sim.step

    def step() -> None:
        steps.append(sim.peek())
        original()

    sim.step = step  # type: ignore[method-assign]
    with assert_event(sim, Ping, text="b") as heard:
        sim.process(says(sim, (1.0, "a"), (1.0, "b"), (1.0, "c")))
    assert (heard.time, sim.now) == (2.0, 2.0)
    assert {1.0, 2.0} <= set(steps)

# lab: allow-sleep-in-file no sleep is awaited to its end in real time
import asyncio
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, nullcontext

import pytest
from anyio.from_thread import start_blocking_portal

from foundation_lab import Backend, Simulation, telemetry, testing
from foundation_lab.testing import VacuousWait
from foundation_lab.testing.clocks import real_work, thread_origins
from tests.testing.inner import run_pytest

pytest_plugins = ["pytester"]

EVENT = "shop.card.charged"


@pytest.fixture(autouse=True)
def _short_real_waits():
    with testing.settings(real_wait=0.01):
        yield


async def charge_later():
    await asyncio.sleep(500)
    telemetry.emit("shop.card.charged")


def refutation(sim):
    with testing.refute_event(sim, EVENT, within=600):
        pass


def upper_count(sim):
    with testing.assert_count(sim, EVENT, exactly=1, within=600):
        sim.telemetry.emit(EVENT)


def capture(sim):
    with testing.capture_events(sim, EVENT):
        sim.run(until=600)


def monitor(sim):
    with testing.monitor(sim, testing.never(EVENT)):
        sim.run(until=600)


CHECKS = [refutation, upper_count, capture, monitor]


@contextmanager
def application_in_a_thread():
    """Run an event loop in a thread, as Starlette's `TestClient` does."""
    with start_blocking_portal() as portal:
        portal.call(lambda: [asyncio.create_task(charge_later())])
        yield


@pytest.mark.parametrize("check", CHECKS)
@pytest.mark.parametrize(
    "start",
    [
        lambda loop: loop.create_task(charge_later()),
        lambda loop: loop.call_later(500, telemetry.emit, EVENT),
    ],
    ids=["task", "timer"],
)
def test_check_in_a_coroutine_of_a_real_loop_warns_if_work_waits_there(check, start):
    async def test():
        check(Simulation())
        work = start(asyncio.get_running_loop())
        with pytest.warns(VacuousWait, match=r"\(\) (is waiting on|could not run).*async with"):
            check(Simulation())
        work.cancel()

    asyncio.run(test())


def refused():
    return pytest.raises(AssertionError, match=r"the thread .* still runs after .* virtual time")


def doubted():
    return pytest.warns(VacuousWait, match=r"the thread .* still runs")


@pytest.mark.parametrize(
    ("check", "expected"),
    [(refutation, refused), (upper_count, refused), (capture, doubted), (monitor, doubted)],
)
@pytest.mark.parametrize("block", [nullcontext, testing.virtual_time])
def test_check_beside_a_loop_in_another_thread_does_not_just_pass(check, expected, block):
    with application_in_a_thread(), block(Simulation()) as sim, expected():
        check(sim)


def test_failures_name_the_other_loop(sim):
    with application_in_a_thread():
        with pytest.raises(AssertionError, match=r"still runs after 0\.01 s.*--lab-real-wait"):
            testing.assert_event(sim, EVENT, block=int)
        with pytest.raises(AssertionError, match=r"still runs after 0\.01 s.*--lab-real-wait"):
            testing.wait_for(sim, bool)


def test_application_that_starts_in_virtual_time_fails_the_refutation(virtual_time):
    with application_in_a_thread(), pytest.raises(AssertionError, match="occurred unexpectedly"):
        refutation(virtual_time)


def test_checks_that_need_no_time_of_the_application_are_quiet(sim, recwarn):
    db = Backend(sim, "db", service_time=1)
    with application_in_a_thread():
        testing.refute_event(sim, EVENT, within=0, block=int)
        testing.refute_event(sim, db.Stopped, within=5, block=db.request)
    assert not recwarn


def test_timer_that_the_test_started_before_the_check_fails_it(sim):
    timer = threading.Timer(500, telemetry.emit, [EVENT])
    timer.start()
    try:
        with refused():
            refutation(sim)
    finally:
        timer.cancel()
        timer.join()


def test_thread_of_an_earlier_test_is_named(pytester):
    pytester.makepyfile(
        """
        import queue, threading, pytest
        from foundation_lab import telemetry

        orders = queue.Queue()
        NAMED = "'cashier' .left running by the earlier test .*::test_first"

        def work():
            for _ in range(2):
                orders.get()
                telemetry.emit("shop.paid")
                orders.task_done()

        def meanwhile():
            orders.put(1)
            orders.join()

        def test_first():
            threading.Thread(target=work, name="cashier", daemon=True).start()

        def test_second(refute_event, assert_event):
            with pytest.raises(AssertionError, match=NAMED):
                refute_event("shop.paid", block=meanwhile)
            with pytest.warns(UserWarning, match=NAMED):
                assert_event("shop.paid", block=meanwhile)
        """
    )
    run_pytest(pytester).assert_outcomes(passed=2)


@pytest.mark.parametrize("block", [nullcontext, testing.virtual_time])
def test_wait_sees_an_entry_expire_although_nothing_is_scheduled(block):
    async def store():
        return time.monotonic() + 30

    async def store_and_wait():
        ends = await store()
        await testing.wait_for(sim, lambda: time.monotonic() > ends, within=60)

    with block(Simulation()) as sim:
        ends = sim.run_async(store())
        testing.wait_for(sim, lambda: time.monotonic() > ends, within=60)
        sim.run_async(store_and_wait())
    assert sim.now == pytest.approx(60, abs=0.2)


def test_busy_worker_of_a_pool_fails_the_check(sim):
    began, stop = threading.Event(), threading.Event()
    with ThreadPoolExecutor(1) as pool:
        pool.submit(lambda: (began.set(), stop.wait(500)))
        began.wait()
        try:
            with refused():
                refutation(sim)
        finally:
            stop.set()


def test_callback_of_the_application_warns_but_one_of_asyncio_does_not():
    def charge():
        pass

    async def test():
        async with asyncio.timeout(500):
            await asyncio.sleep(0)
            refutation(Simulation())
        asyncio.get_running_loop().call_later(500, charge)
        with pytest.warns(VacuousWait, match=r"the callback charge\(\)"):
            refutation(Simulation())

    asyncio.run(test())


def test_predicate_on_the_clock_is_asked_at_each_thousandth_of_its_timeout():
    with testing.virtual_time(Simulation()) as sim:
        end = time.monotonic() + 0.0022
        testing.wait_for(sim, lambda: time.monotonic() > end, within=1)
    assert sim.now == pytest.approx(0.003)


def test_short_count_beside_another_loop_fails_beyond_the_limit(sim):
    with (
        application_in_a_thread(),
        refused(),
        testing.assert_count(sim, EVENT, exactly=1, within=0.5),
    ):
        sim.telemetry.emit(EVENT)


def test_wait_on_the_clock_leaves_no_timer_behind():
    with testing.virtual_time(Simulation()) as sim:
        end = time.monotonic() + 0.5
        testing.wait_for(sim, lambda: time.monotonic() > end, within=1000)
        assert sim.peek() == float("inf")


@contextmanager
def heartbeat(beat=int):
    """Run a thread that never rests, and that is older than the checks in the block."""
    stop = threading.Event()

    def keep_beating():
        while not stop.wait(0.001):
            beat()

    thread = threading.Thread(target=keep_beating, name="heart", daemon=True)
    thread.start()
    thread_origins.begin_test([])
    try:
        yield
    finally:
        stop.set()
        thread.join()


def report_a_beat():
    telemetry.emit("heart.beaten")


def with_a_component(sim):
    Backend(sim, "db", service_time=1)


def with_a_process(sim):
    sim.process(seconds for seconds in [1])


@pytest.mark.parametrize("beat", [int, report_a_beat])
@pytest.mark.parametrize(
    ("block", "build"),
    [
        (nullcontext, with_a_component),
        (nullcontext, with_a_process),
        (testing.virtual_time, with_a_process),
    ],
)
def test_simulated_subject_never_waits_for_another_thread(block, build, beat, recwarn):
    with heartbeat(beat), block(Simulation()) as sim:
        testing.refute_event(sim, EVENT, block=lambda: build(sim))
        with pytest.raises(AssertionError, match="nothing is left to run") as failure:
            testing.assert_event(sim, EVENT, block=lambda: sim.components or build(sim))
    assert "heart'" not in str(failure.value)
    assert not recwarn  # a wait in real time would have been cut short, with a warning


def test_events_of_real_threads_have_their_real_distance():
    def pay():
        for step in ("placed", "paid"):
            time.sleep(0.05)
            telemetry.emit(f"shop.{step}")

    steps, start = ["shop.placed", "shop.paid"], lambda: threading.Thread(target=pay).start()
    with testing.settings(real_wait=60), pytest.raises(AssertionError, match="step 2 of 2"):
        testing.assert_sequence(Simulation(), steps, total=1e-9, block=start)


def test_test_on_the_clock_of_the_suite_sees_only_its_own_events(pytester):
    pytester.makepyfile(
        """
        import asyncio, pytest
        from foundation_lab import telemetry

        def test_first():
            telemetry.emit("mabeam.agent.registered", agent_id="ann", capabilities=())
            telemetry.emit("shop.payed", colour="blue")

        def test_second(wait_for_agent_registration, refute_event):
            with pytest.raises(AssertionError, match="no events were emitted"):
                wait_for_agent_registration("ann")
            refute_event("shop.paid", block=int)
            refute_event("shop.payed", colour="bleu", block=int)

        def test_coroutine_that_does_not_await(wait_for, refute_event):
            async def test():
                async with asyncio.timeout(1):
                    assert wait_for(lambda: 7) == 7
                    with refute_event("shop.paid"):
                        pass
            asyncio.run(test())

        def test_with_sim_has_its_own_clock(sim, assert_event):
            assert sim.name.endswith("own_clock")
        """
    )
    run_pytest(pytester, "--lab-virtual").assert_outcomes(passed=4)


def test_test_whose_application_is_elsewhere_stays_off_the_clock_of_the_suite(pytester):
    pytester.makepyfile(
        """
        import queue, threading, time, pytest
        from foundation_lab import Simulation, testing

        @pytest.fixture(scope="module")
        def jobs():
            jobs = queue.Queue()
            def serve():
                while jobs.get():
                    time.sleep(0.01)
                    jobs.task_done()
                time.sleep(0.01)
                has_ended.set()
            has_ended = threading.Event()
            threading.Thread(target=serve, daemon=True).start()
            yield jobs
            jobs.put(None)
            has_ended.wait()

        def test_that_starts_the_worker_in_real_time(sim, jobs):
            pass

        def test_with_the_real_worker(jobs, refute_event):
            with testing.settings(real_wait=60), refute_event("shop.paid"):
                jobs.put("letter")
                jobs.join()

        def test_with_a_block_of_its_own(wait_for):
            with testing.virtual_time(Simulation()):
                time.sleep(5)

        def test_that_ends_the_module_in_virtual_time(request, wait_for):
            assert request.getfixturevalue("sim").name == "pytest"
        """
    )
    run_pytest(pytester, "--lab-virtual").assert_outcomes(passed=4)


def test_wait_follows_a_child_process(tmp_path, earlier_threads_are_hidden):
    earlier_threads_are_hidden.undo()  # on some systems, children cannot be told apart
    code = f"open({str(tmp_path / 'done')!r}, 'w').close()"
    with testing.settings(real_wait=60), subprocess.Popen([sys.executable, "-S", "-c", code]):
        assert testing.wait_for(Simulation(), (tmp_path / "done").exists, within=60)


def test_wait_sees_the_work_of_a_child_that_ends_while_it_is_looked_for(monkeypatch):
    done = []

    def end_the_child():
        done.append(True)
        return set()

    with testing.assert_condition(Simulation(), lambda: done):
        monkeypatch.setattr(real_work, "child_processes", end_the_child)


@pytest.mark.parametrize("options", [[], ["--lab-virtual"]])
def test_check_that_cannot_wait_names_the_worker_of_its_fixture(pytester, options):
    pytester.makepyfile(
        """
        import threading, time, pytest
        from foundation_lab import telemetry, testing

        @pytest.fixture(scope="module")
        def postman():
            stop = threading.Event()
            def serve():
                while not stop.wait(500):
                    telemetry.emit("post.sent")
            thread = threading.Thread(target=serve, name="postman")
            thread.start()
            yield
            stop.set()
            thread.join()

        def test_first(postman):
            pass

        def test_second(postman, virtual_time, capture_events):
            with pytest.warns(testing.VacuousWait, match="'postman'"), capture_events("post.sent"):
                time.sleep(1)
        """
    )
    run_pytest(pytester, *options).assert_outcomes(passed=2)

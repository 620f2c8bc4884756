"""How long a check waits for real threads, tasks and processes, and when it warns."""

# lab: allow-sleep-in-file real time is replaced by the fixture `wall`
import asyncio
import queue
import subprocess
import sys
import threading
import warnings
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from multiprocessing.pool import ThreadPool
from types import SimpleNamespace

import pytest

from foundation_lab import Backend, Simulation, telemetry, testing
from foundation_lab.testing import VacuousWait
from foundation_lab.testing.clocks import thread_origins
from tests.testing.inner import run_pytest

pytest_plugins = ["pytester"]

EVENT = "shop.paid"


def pay(*_):
    telemetry.emit(EVENT)


@pytest.fixture
def start(wall):
    """Return a function that starts a polling worker, which pays at a time of `wall`."""

    def start(pays_at=None, ends_at=None, module=__name__):
        jobs = queue.Queue()

        def serve():
            while job := jobs.get(timeout=500):
                job()
                jobs.task_done()

        def stop():
            jobs.put(None)
            thread.join()

        serve.__module__ = module
        thread = threading.Thread(target=serve)
        thread.start()
        stack.callback(stop)
        if pays_at is not None:
            wall.at(pays_at, lambda: (jobs.put(pay), jobs.join()))
        if ends_at is not None:
            wall.at(ends_at, stop)

    with ExitStack() as stack:
        yield start


@contextmanager
def beside(origin, start, check, **times):
    """Enter a check beside a worker that the action, the test or something else has started."""
    if origin != "action":
        start(**times)
    if origin == "elsewhere":
        thread_origins.begin_test()
    with check() as entered:
        if origin == "action":
            start(**times)
        yield entered


def refutation(**options):
    return lambda: testing.refute_event(Simulation(), EVENT, **options)


ORIGINS = ["action", "test", "elsewhere"]


@pytest.mark.parametrize("origin", ORIGINS)
def test_assertion_waits_for_its_event_whoever_started_the_thread(origin, start, wall):
    with beside(
        origin, start, lambda: testing.assert_event(Simulation(), EVENT), pays_at=4
    ) as paid:
        pass
    assert (paid.time, wall.now) == pytest.approx((4, 4), abs=0.01)


@pytest.mark.parametrize(("within", "waited"), [(3, 3), (600, 10)])
def test_assertion_fails_after_its_timeout_or_the_limit(within, waited, start, wall):
    start()
    with pytest.raises(AssertionError):
        testing.assert_event(Simulation(), EVENT, within=within, block=int)
    assert wall.now == pytest.approx(waited, abs=0.01)


@pytest.mark.parametrize(
    ("origin", "within"), [("action", 10), ("test", 5), ("test", 5.0), ("elsewhere", 2)]
)
def test_refutation_waits_out_a_short_explicit_timeout(origin, within, start, wall, recwarn):
    with beside(origin, start, refutation(within=within)):
        pass
    assert wall.now == pytest.approx(within, abs=0.01)
    assert not recwarn


@pytest.mark.parametrize("origin", ORIGINS)
def test_refutation_fails_at_a_late_event(origin, start):
    with pytest.raises(AssertionError), beside(origin, start, refutation(within=2), pays_at=1.9):
        pass


@pytest.mark.parametrize(
    ("origin", "options", "waited"),
    [
        ("action", {"within": 0}, 0),
        ("elsewhere", {}, 0.002),
        ("elsewhere", {"within": 3}, 0.002),
    ],
)
def test_refutation_that_cannot_wait_warns_soon(origin, options, waited, start, wall):
    with pytest.warns(VacuousWait), beside(origin, start, refutation(**options)):
        pass
    assert wall.now == pytest.approx(waited, abs=0.003)


@pytest.mark.parametrize(
    ("origin", "category", "is_raised"),
    [("test", Warning, False), ("test", VacuousWait, True), ("elsewhere", VacuousWait, False)],
)
def test_warning_is_raised_only_by_name_and_for_own_threads(origin, category, is_raised, start):
    expected = pytest.raises if is_raised else pytest.warns
    with expected(VacuousWait), warnings.catch_warnings():
        warnings.resetwarnings()
        warnings.simplefilter("error", category)
        with beside(origin, start, refutation_in_virtual_time):
            pass


@contextmanager
def refutation_in_virtual_time():
    with testing.virtual_time(Simulation()) as sim:
        check = testing.refute_event(sim, EVENT, block=lambda: threading.Timer(1, int).start())
    yield check


@pytest.mark.parametrize(("options", "ends_at"), [({}, 0.5), ({"within": 30}, 9)])
def test_refutation_ends_quietly_with_the_last_thread(options, ends_at, start, wall, recwarn):
    with beside("action", start, refutation(**options), ends_at=ends_at):
        pass
    assert wall.now == pytest.approx(ends_at, abs=0.01)
    assert not recwarn


def count(**options):
    return lambda: testing.assert_count(Simulation(), EVENT, at_most=0, **options)


@pytest.mark.parametrize("check", [refutation, count])
@pytest.mark.parametrize("origin", ["action", "test"])
class TestBesideOwnWork:
    def test_default_timeout_is_waited_out(self, check, origin, start, wall, recwarn):
        with beside(origin, start, check()):
            pass
        assert wall.now == pytest.approx(5, abs=0.01)
        assert not recwarn

    @pytest.mark.parametrize("options", [{}, {"within": 10}, {"within": 30}])
    def test_late_event_fails_any_timeout(self, check, origin, options, start, wall):
        with pytest.raises(AssertionError), beside(origin, start, check(**options), pays_at=4):
            pass
        assert wall.now == pytest.approx(4, abs=0.01)

    @pytest.mark.parametrize("real_wait", [10, 3, 0])
    def test_timeout_beyond_the_limit_fails(self, check, origin, real_wait, start, wall):
        with (
            testing.settings(real_wait=real_wait),
            pytest.raises(AssertionError, match="virtual time"),
            beside(origin, start, check(within=real_wait + 1)),
        ):
            pass
        assert wall.now == pytest.approx(real_wait, abs=0.01)


@pytest.mark.parametrize("origin", ORIGINS)
def test_refutation_without_a_timeout_sees_the_late_event_of_a_pool(origin, start):
    start()  # an idle thread must not hide the pool
    pool = {"module": "concurrent.futures.thread", "pays_at": 0.9}
    with pytest.raises(AssertionError), beside(origin, start, refutation(), **pool):
        pass


def test_explicit_timeout_is_waited_out_without_a_visible_worker(wall, recwarn):
    wall.at(3.9, pay)
    wall.at(5, pay)
    testing.refute_event(Simulation(), EVENT, within=2, block=int)
    assert wall.now == pytest.approx(2, abs=0.01)
    with pytest.raises(AssertionError):
        testing.refute_event(Simulation(), EVENT, within=2, block=int)
    testing.assert_event(Simulation(), EVENT, within=2, block=int)
    assert not recwarn


def test_greenlets_of_gevent_run_during_the_wait(wall, monkeypatch):
    monkeypatch.setitem(sys.modules, "gevent", SimpleNamespace(sleep=pay))
    monkeypatch.setitem(sys.modules, "gevent.hub", SimpleNamespace(_get_hub=object))
    testing.assert_event(Simulation(), EVENT, within=1, block=int)


def test_explicit_timeout_takes_no_real_time_in_a_simulation(sim, wall):
    with testing.refute_event(sim, EVENT, within=1):
        sim.process(seconds for seconds in [0])
        sim.run()
    with testing.virtual_time(Simulation()) as virtual:
        testing.refute_event(virtual, EVENT, within=1, block=int)
    assert wall.now == 0


@pytest.mark.parametrize(("fixture", "waited"), [("sim", 0), ("events", 2)])
def test_repeated_test_waits_unless_it_takes_the_simulation(pytester, wall, fixture, waited):
    pytester.makepyfile(
        f"def test_it({fixture}, refute_event): refute_event('shop.paid', within=1, block=int)"
    )
    run_pytest(pytester, "--lab-seeds=2").assert_outcomes(passed=1)
    assert wall.now == pytest.approx(waited, abs=0.01)


def test_exact_count_waits_for_its_events_and_then_like_a_refutation(start, wall):
    start(pays_at=3)
    testing.assert_count(Simulation(), EVENT, exactly=1, block=int)
    assert wall.now == pytest.approx(5, abs=0.01)


@pytest.mark.parametrize("module", ["pytest_timeout", "ipykernel.iostream", None])
def test_nothing_waits_without_threads_of_the_application(module, start, wall, recwarn):
    if module:
        start(module=module)
    testing.refute_event(Simulation(), EVENT, block=int)
    testing.refute_event(Simulation(), EVENT, within=3, block=int)
    with pytest.raises(AssertionError):
        testing.assert_event(Simulation(), EVENT, block=int)
    assert wall.now == 0
    assert not recwarn


def test_simulated_subject_warns_of_a_thread_of_its_test_without_waiting(sim, start, wall):
    Backend(sim, "db", service_time=1)
    start()
    with pytest.warns(VacuousWait):
        testing.refute_event(sim, EVENT, within=1, block=int)
    assert wall.now == 0


def test_refutation_in_virtual_time_does_not_wait_for_a_thread_from_elsewhere(start, wall):
    start()
    thread_origins.begin_test()
    with testing.virtual_time(Simulation()) as sim, pytest.warns(VacuousWait):
        testing.refute_event(sim, EVENT, within=1, block=int)
    assert wall.now == 0


@pytest.mark.parametrize(("kind", "waited"), [("heartbeat", 0), ("worker", 3), ("pool", 3)])
def test_failing_assertion_in_virtual_time_waits_only_for_workers(kind, waited, start, wall):
    stop, sim = threading.Event(), Simulation()
    with ThreadPoolExecutor(1) as pool, ExitStack() as stack:
        stack.callback(stop.set)
        if kind == "heartbeat":
            threading.Thread(target=stop.wait).start()
        elif kind == "worker":
            start()
        else:
            pool.submit(int).result()
        thread_origins.begin_test()
        with testing.virtual_time(sim), pytest.raises(AssertionError):
            testing.assert_event(sim, EVENT, within=3, block=threading.Timer(1, int).start)
    assert wall.now == pytest.approx(waited, abs=0.01)


def test_own_worker_decides_how_long_a_refutation_waits_beside_a_heartbeat(start, wall, recwarn):
    start()
    thread_origins.begin_test()
    with beside("test", start, refutation(within=5)):
        pass
    assert wall.now == pytest.approx(5, abs=0.01)
    assert not recwarn


def test_refutation_of_virtual_threads_waits_out_nothing_in_real_time(start, wall):
    start()
    with testing.virtual_time(Simulation()) as sim, pytest.warns(VacuousWait):
        testing.refute_event(sim, EVENT, within=1, block=lambda: threading.Timer(0.5, int).start())
    assert wall.now < 0.1


@pytest.mark.parametrize(
    ("body", "option"), [("check()", "--lab-seeds=2"), ("asyncio.run(acheck())", "--lab-seeds=1")]
)
def test_repeated_or_asynchronous_test_of_a_suite_does_not_wait_for_a_heartbeat(
    pytester, wall, body, option
):
    pytester.makepyfile(
        f"""
        import asyncio

        def test_it(refute_event):
            def check():
                refute_event("shop.paid", within=1, block=int)
            async def acheck():
                await refute_event("shop.paid", within=1)
            {body}
        """
    )
    stop = threading.Event()
    threading.Thread(target=stop.wait, daemon=True).start()
    try:
        run_pytest(pytester, "--lab-virtual", option).assert_outcomes(passed=1)
    finally:
        stop.set()
    assert wall.now == 0


def test_waits_for_idle_or_unrelated_threads_leave_the_clock_to_a_later_model(sim, start):
    start()
    testing.refute_event(sim, EVENT, within=1, block=int)
    thread_origins.begin_test()
    with pytest.raises(AssertionError):
        testing.assert_event(sim, EVENT, block=int)
    assert sim.now == 0


def test_refutation_warns_of_a_child_process_that_its_block_starts(wall_with_children):
    if sys.platform != "linux":
        pytest.skip("only Linux lists the children that `subprocess` starts")
    command = [sys.executable, "-S", "-c", "import sys; sys.stdin.read()"]
    with ExitStack() as stack, pytest.warns(VacuousWait, match="child process"), refutation()():
        stack.enter_context(subprocess.Popen(command, stdin=subprocess.PIPE))


def in_a_process_pool(stack):
    stack.enter_context(ProcessPoolExecutor(1)).submit(int).add_done_callback(pay)


def in_a_thread_pool(stack):
    stack.enter_context(ThreadPool(1)).apply_async(int, callback=pay)


@pytest.mark.filterwarnings("ignore:.*fork:DeprecationWarning")
@pytest.mark.parametrize("submit", [in_a_process_pool, in_a_thread_pool])
def test_checks_see_the_callbacks_of_pools(submit):
    with ExitStack() as stack:
        testing.assert_event(Simulation(), EVENT, within=10, block=lambda: submit(stack))
        with pytest.raises(AssertionError):
            testing.refute_event(Simulation(), EVENT, within=10, block=lambda: submit(stack))


def test_refutation_on_a_real_loop_warns_only_if_something_can_wake_it(recwarn):
    async def test():
        await testing.refute_event(Simulation(), EVENT)
        assert not recwarn or sys.platform == "win32"  # its loop does not tell
        timer = asyncio.get_running_loop().call_later(500, asyncio.Event().set)
        with pytest.warns(VacuousWait, match="the event loop"):
            await testing.refute_event(Simulation(), EVENT)
        timer.cancel()

    asyncio.run(test())


@pytest.mark.parametrize(
    ("job", "is_virtual"),
    [
        ("stop.wait() or jobs.get()", False),
        ("stop.wait() or telemetry.emit('shop.opened')", False),
        ("stop.wait()", True),
    ],
    ids=["worker", "emitter", "heartbeat"],
)
def test_only_an_imported_application_keeps_its_tests_in_real_time(pytester, wall, job, is_virtual):
    pytester.makepyfile(
        f"""
        import queue, threading
        from foundation_lab import telemetry

        stop, jobs = threading.Event(), queue.Queue()
        thread = threading.Thread(target=lambda: {job}, daemon=True)
        thread.start()

        def test_it(request, refute_event):
            refute_event("shop.paid", within=1, block=int)
            assert (request.getfixturevalue("sim").name == "pytest") is {is_virtual}

        def teardown_module():
            stop.set()
        """
    )
    run_pytest(pytester, "--lab-virtual").assert_outcomes(passed=1)
    assert wall.now == pytest.approx(1, abs=0.01)


def test_fixture_may_have_the_name_of_one_that_left_a_virtual_thread(pytester):
    fixture = """
        import pytest, threading

        @pytest.fixture(scope="module")
        def server():
            threading.Thread(target=threading.Event().wait, daemon=True).start()
    """
    pytester.makeconftest(fixture)
    pytester.makepyfile(
        test_a="def test_it(server): pass",
        test_b="import pytest\n@pytest.mark.real_time\ndef test_it(server): pass",
    )
    run_pytest(pytester, "--lab-virtual", inside=False).assert_outcomes(passed=2)

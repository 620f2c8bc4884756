"""What ``--lab-virtual`` does between tests, and for tests that were written for real time."""

import sqlite3
from unittest import mock

import pytest

from tests.platforms import needs
from tests.testing.inner import run_pytest

pytest_plugins = ["pytester"]


def test_other_plugins_use_real_threads_loops_and_clocks_between_tests(pytester):
    pytester.makeconftest("""
        import _thread, asyncio, datetime, signal, sqlite3, threading, time
        from concurrent.futures import ThreadPoolExecutor

        START = time.time()

        def pytest_runtest_logfinish():
            here, done = threading.get_native_id(), threading.Event()
            with ThreadPoolExecutor(1) as pool:
                assert pool.submit(threading.get_native_id).result() != here
            _thread.start_new_thread(done.set, ())
            assert done.wait(60)
            loop = asyncio.new_event_loop()
            loop.run_until_complete(asyncio.sleep(0))
            loop.close()
            assert not hasattr(loop, "sim")
            database = sqlite3.connect(":memory:")
            database.close()
            assert type(database) is sqlite3.Connection
            assert 0 <= time.time() - START < 3600
            assert 0 <= datetime.datetime.now().timestamp() - START < 3600
            print("between tests")
    """)
    pytester.makepyfile("""
        import threading, time, pytest

        @pytest.mark.parametrize("number", range(2))
        def test_it(number):
            thread = threading.Thread(target=time.sleep, args=(86400,))
            thread.start()
            assert thread.name == "Thread-1 (sleep)"
            thread.join()
    """)
    result = run_pytest(pytester, "--lab-virtual", "-s")
    result.assert_outcomes(passed=2)
    result.stdout.fnmatch_lines(["*between tests", "*between tests", "virtual time: 172800* s*"])


def test_a_mock_of_a_wider_scope_lasts_for_all_its_tests(pytester):
    pytester.makepyfile("""
        import socket, sqlite3, pytest
        from unittest import mock

        @pytest.fixture(scope="module", autouse=True)
        def offline():
            with mock.patch("socket.create_connection") as a, mock.patch("sqlite3.connect") as b:
                yield a, b

        @pytest.mark.parametrize("number", range(2))
        def test_it(offline, number):
            assert (socket.create_connection, sqlite3.connect) == offline
    """)
    run_pytest(pytester, "--lab-virtual").assert_outcomes(passed=2)


def test_a_test_in_real_time_neither_removes_a_mock_nor_makes_it_permanent(pytester):
    pytester.makepyfile("""
        import sqlite3, pytest
        from unittest import mock

        @pytest.fixture(scope="class")
        def offline():
            with mock.patch("sqlite3.connect", side_effect=ConnectionError):
                yield

        @pytest.mark.usefixtures("offline")
        class TestOffline:
            @pytest.mark.parametrize("_", [0, pytest.param(1, marks=pytest.mark.real_time), 2])
            def test_it(self, _):
                with pytest.raises(ConnectionError):
                    sqlite3.connect(":memory:").close()

        @pytest.mark.parametrize("_", [0, pytest.param(1, marks=pytest.mark.real_time), 2])
        def test_online(_):
            sqlite3.connect(":memory:").close()
    """)
    with mock.patch("sqlite3.connect", sqlite3.connect):  # the inner mock restores a replacement
        run_pytest(pytester, "--lab-virtual").assert_outcomes(passed=6)


@pytest.mark.parametrize(
    "last", ["@pytest.mark.real_time", "@pytest.mark.usefixtures('virtual_time')"]
)
def test_a_fixture_that_began_in_virtual_time_ends_in_it_after_any_test(pytester, last):
    pytester.makepyfile(f"""
        import threading, pytest

        @pytest.fixture(scope="module")
        def worker():
            stop, stopped = threading.Event(), threading.Event()
            thread = threading.Thread(target=lambda: (stop.wait(), stopped.set()))
            thread.start()
            yield
            stop.set()
            assert stopped.wait(1)
            thread.join()

        def test_first(worker):
            pass

        {last}
        def test_last():
            pass
    """)
    run_pytest(pytester, "--lab-virtual").assert_outcomes(passed=2)


def test_marked_tests_run_in_real_time_and_failures_say_how_to_mark_them(pytester):
    pytester.makepyfile("""
        import threading, time, pytest

        def has_real_threads():
            found = []
            thread = threading.Thread(target=lambda: found.append(threading.get_native_id()))
            thread.start()
            thread.join()
            return found != [threading.get_native_id()]

        def test_virtual():
            assert has_real_threads()

        @pytest.mark.real_time
        def test_real():
            assert not has_real_threads()

        def test_virtual_again():
            time.sleep(3600)

        def test_fixture(virtual_time):
            assert has_real_threads()
    """)
    result = run_pytest(pytester, "--lab-virtual")
    result.assert_outcomes(passed=1, failed=3)
    virtual, real, fixture = (
        dict(report.sections).get("virtual time limitations", "")
        for report in result.reprec.getfailures()
    )
    assert "@pytest.mark.real_time" in virtual
    assert not real
    assert "because it uses the 'virtual_time' fixture" in fixture
    assert "docs/virtual_time.md" in virtual
    assert "docs/virtual_time.md" in fixture


def test_an_event_loop_policy_of_a_session_has_a_current_loop_for_each_thread(pytester):
    pytester.makepyfile("""
        import asyncio, threading, warnings, pytest

        with warnings.catch_warnings(action="ignore"):
            POLICY = asyncio.DefaultEventLoopPolicy()

        @pytest.fixture(scope="session", autouse=True)
        def policy():
            with warnings.catch_warnings(action="ignore"):
                before = asyncio.get_event_loop_policy()
                asyncio.set_event_loop_policy(POLICY)
            yield
            with warnings.catch_warnings(action="ignore"):
                asyncio.set_event_loop_policy(before)

        def test_first():
            pass

        def test_second():
            loop = asyncio.new_event_loop()
            asyncio.set_event_loop(loop)
            thread = threading.Thread(target=asyncio.set_event_loop, args=(None,))
            thread.start()
            thread.join()
            assert asyncio.get_event_loop() is loop
            asyncio.set_event_loop(None)
            loop.close()
    """)
    run_pytest(pytester, "--lab-virtual").assert_outcomes(passed=2)


def test_a_suite_may_rely_on_the_usual_timing_of_real_threads_and_tasks(pytester):
    pytester.makepyfile("""
        import asyncio, threading, time

        def test_a_new_thread_has_begun():
            begun = []
            threading.Thread(target=lambda: (begun.append(1), time.sleep(1), begun.clear())).start()
            assert begun

        def test_threads_spin():
            done = []
            threading.Timer(0.005, done.append, [1]).start()
            while not done:
                time.sleep(0)

        def test_a_busy_wait_for_a_thread():
            done, deadline = [], time.time() + 1
            threading.Timer(0.005, done.append, [1]).start()
            while not done:
                assert time.time() < deadline

        def test_a_thread_spins_on_a_lock():
            done, lock = [], threading.Lock()

            def spin():
                while not done:
                    with lock:
                        pass

            threading.Thread(target=spin).start()
            time.sleep(0.005)
            done.append(1)

        def test_two_tasks_spin():
            done = []

            async def spin():
                while not done:
                    await asyncio.sleep(0)

            async def main():
                asyncio.get_running_loop().call_later(0.005, done.append, 1)
                await asyncio.gather(spin(), spin())

            asyncio.run(main())

        def test_many_tasks_that_yield_once_do_not_spin():
            async def main():
                tasks = [asyncio.create_task(asyncio.sleep(0)) for _ in range(600)]
                for _ in range(2):
                    await asyncio.sleep(0)
                assert all(task.done() for task in tasks)

            asyncio.run(main())
    """)
    run_pytest(pytester, "--lab-virtual", "--lab-wall-limit=30").assert_outcomes(passed=6)


@pytest.mark.parametrize(
    ("handler", "action", "passed"),
    [
        ("signal.default_int_handler", "interrupt", 2),
        ("signal.default_int_handler", "lambda: signal.raise_signal(signal.SIGINT)", 0),
        ("interrupt", "lambda: signal.raise_signal(signal.SIGINT)", 0),
    ],
)
def test_only_a_signal_in_a_thread_interrupts_the_run(pytester, handler, action, passed):
    pytester.makepyfile(f"""
        import signal, threading

        def interrupt(*_):
            raise KeyboardInterrupt

        def test_it(monkeypatch):
            monkeypatch.setattr(threading, "excepthook", lambda _: None)
            before = signal.signal(signal.SIGINT, {handler})
            try:
                threading.Thread(target={action}).start()
            finally:
                signal.signal(signal.SIGINT, before)

        def test_next():
            pass
    """)
    result = run_pytest(pytester, "--lab-virtual", inside=bool(passed))
    result.assert_outcomes(passed=passed)
    assert result.ret == (pytest.ExitCode.OK if passed else pytest.ExitCode.INTERRUPTED)


@needs("signal.setitimer")
def test_threads_run_while_the_main_program_spins(pytester):
    pytester.makepyfile("""
        import threading

        def test_it():
            done = []
            threading.Timer(0.15, done.append, [1]).start()
            while not done:
                pass
    """)
    run_pytest(pytester, "--lab-virtual", "--lab-wall-limit=4").assert_outcomes(passed=1)

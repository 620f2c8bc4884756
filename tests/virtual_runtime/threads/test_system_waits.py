"""Waits for files: their arguments, and the real time that they grant to other processes."""

# lab: allow-sleep-in-file every sleep is on the virtual clock

import asyncio
import os
import select
import selectors
import socket
import socketserver
import time

import pytest

from foundation_lab import Simulation
from foundation_lab.errors import DeadlockError
from foundation_lab.testing import virtual_time
from foundation_lab.virtual_runtime.real_io.poller import poller_of
from foundation_lab.virtual_runtime.threads import system_waits
from foundation_lab.virtual_runtime.threads.system_waits import Waits, cooperative, is_ready
from tests.virtual_runtime.blocks import in_a_real_thread, in_a_thread, later, started

fcntl = pytest.importorskip("fcntl", reason="Windows can neither poll pipes nor lock with fcntl")


@pytest.fixture
def pipe():
    ends = os.pipe()
    with os.fdopen(ends[0], "rb", 0) as source, os.fdopen(ends[1], "wb", 0) as sink:
        yield source, sink


def polling(file):
    poll = select.poll()
    poll.register(file, select.POLLIN)
    return poll


def test_select_returns_the_ready_files_of_each_group(pipe, virtual):
    source, sink = pipe
    assert select.select([source], [sink], [], 5) == ([], [sink], [])
    assert (select.select([source], [], [], 5), virtual.now) == (([], [], []), 5)
    later(5, sink.write, b"x")
    assert (select.select(iter([source]), [], []), virtual.now) == (([source], [], []), 10)


def test_select_refuses_what_the_real_one_refuses(pipe, virtual):
    with pytest.raises(ValueError, match="non-negative"):
        select.select(pipe[:1], [], [], -1)
    with pytest.raises(TypeError):
        select.select(pipe[:1], [], [], 1, 1)


@pytest.mark.parametrize("timeout", [(), (None,), (-1,)])
def test_poll_without_a_timeout_waits_for_data(pipe, virtual, timeout):
    later(5, pipe[1].write, b"x")
    ready = polling(pipe[0]).poll(*timeout)
    assert (ready, virtual.now) == ([(pipe[0].fileno(), select.POLLIN)], 5)


def test_poll_reports_only_the_registered_events(pipe, virtual):
    poll = polling(pipe[1])
    assert poll.poll(0) == []
    poll.modify(pipe[1], select.POLLOUT)
    assert poll.poll(0) == [(pipe[1].fileno(), select.POLLOUT)]
    poll.unregister(pipe[1])
    assert poll.poll(0) == []


@pytest.mark.parametrize("name", ["SelectSelector", "PollSelector", "DefaultSelector"])
def test_each_kind_of_selector_waits_in_virtual_time(pipe, virtual, name):
    with getattr(selectors, name)() as selector:
        key = selector.register(pipe[0], selectors.EVENT_READ)
        assert (selector.select(-1), selector.select(3), virtual.now) == ([], [], 3)
        later(2, pipe[1].write, b"x")
        assert (selector.select(), virtual.now) == ([(key, selectors.EVENT_READ)], 5)


def test_thread_that_selects_a_ready_file_lets_other_threads_run(pipe, virtual):
    def select_twice():
        with selectors.DefaultSelector() as selector:
            selector.register(pipe[1], selectors.EVENT_WRITE)
            for timeout in (0, 5):
                selector.select(timeout)
                order.append(timeout)

    order = []
    started(select_twice)
    in_a_thread(order.append, "other")
    time.sleep(1)
    assert order == [0, "other", 5]


def test_data_at_the_instant_of_the_timeout_is_found(pipe, virtual):
    started(lambda: (time.sleep(1), time.sleep(4), pipe[1].write(b"x")))
    assert polling(pipe[0]).poll(5000) != []


def test_wait_that_ends_early_leaves_no_timer(pipe, virtual):
    later(1, pipe[1].write, b"x")
    polling(pipe[0]).poll(60_000)
    virtual.run()
    assert virtual.now == 1


def test_read_returns_at_once_for_no_bytes_and_for_a_file_that_does_not_block(pipe, virtual):
    file = pipe[0].fileno()
    assert os.read(file, 0) == b""
    os.set_blocking(file, False)
    with pytest.raises(BlockingIOError):
        os.read(file, 1)


def test_reader_whose_data_another_has_taken_waits_again(pipe, virtual):
    times = []
    for seconds in (1, 2):
        started(lambda: times.append((os.read(pipe[0].fileno(), 9), virtual.now)))
        later(seconds, pipe[1].write, b"x")
    time.sleep(3)
    assert times == [(b"x", 1), (b"x", 2)]


def test_error_of_a_file_that_is_closed_meanwhile_is_raised_in_the_waiting_thread(pipe, virtual):
    later(1, pipe[0].close)
    with pytest.raises(ValueError, match="closed file"):
        in_a_thread(select.select, pipe[:1], [], [], 60)
    assert virtual.now == 1


@pytest.mark.parametrize("has_poll", [True, False])
def test_file_is_ready_if_an_operation_would_not_wait(pipe, monkeypatch, has_poll):
    if not has_poll:
        monkeypatch.setattr(system_waits, "_real_poll", None)
    source, sink = (end.fileno() for end in pipe)
    assert (is_ready(source), is_ready(sink, writing=True), is_ready(-1)) == (False, True, True)
    os.write(sink, b"x")
    assert is_ready(source)


def test_idle_server_wakes_once_in_a_thousand_polls_but_at_once_for_a_client(virtual):
    class Handler(socketserver.BaseRequestHandler):
        def handle(self):
            pass

    wakes = []
    with socketserver.TCPServer(("127.0.0.1", 0), Handler) as server:
        server.service_actions = lambda: wakes.append(virtual.now)
        started(server.serve_forever, 2)
        time.sleep(4001)
        with socket.create_connection(server.server_address):
            time.sleep(4.5)
        server.shutdown()
    assert (wakes, virtual.now) == ([2000, 4000, 4001], 4007)


# -- callers ---------------------------------------------------------------------------------------


def test_only_the_main_program_threads_and_coroutines_can_block(virtual):
    can_block, found = Waits.active.can_block, {}

    def process():
        yield 1.0
        found["process"] = can_block()

    async def main():
        found["coroutine"] = can_block()
        virtual.process(process())
        await asyncio.sleep(2)

    asyncio.run(main())
    virtual.timeout(1).callbacks.append(lambda _: found.update(callback=can_block()))
    time.sleep(2)
    assert found == {"coroutine": True, "process": False, "callback": False}
    assert (can_block(), in_a_thread(can_block), in_a_real_thread(can_block)) == (True, True, False)


def test_replaced_function_is_not_bound_by_a_class_and_works_after_the_block(pipe):
    with virtual_time(Simulation()):

        class Reader:
            read = os.read

    pipe[1].write(b"x")
    assert (Reader().read(pipe[0].fileno(), 1), Reader.read.__name__) == (b"x", "read")


def test_replacement_calls_the_function_that_the_name_has_now():
    def wait(_waits, function):
        return function()

    class Place:
        pass

    for answer in ("first", "second"):
        Place.ask = lambda answer=answer: answer
        assert cooperative(Place, "ask", wait)[2]() == answer


# -- other processes -------------------------------------------------------------------------------


def by_select(file, seconds):
    select.select([file], [], [], seconds)


def by_poll(file, seconds):
    polling(file).poll(seconds * 1000)


def by_selector(file, seconds):
    with selectors.DefaultSelector() as selector:
        selector.register(file, selectors.EVENT_READ)
        selector.select(seconds)


@pytest.mark.parametrize("wait", [by_select, by_poll, by_selector])
def test_timeout_lasts_in_real_time_only_for_another_process(
    silent_child, pipe, wall, virtual, wait
):
    wait(pipe[0], 1)
    assert (virtual.now, wall.now) == (1, 0)
    wait(silent_child.stdout, 1)
    assert (virtual.now, wall.now) == (2, 1)


def test_file_that_is_no_longer_registered_does_not_hold_the_clock(silent_child, wall, virtual):
    poll = polling(silent_child.stdout)
    poll.unregister(silent_child.stdout)
    poll.poll(5000)
    assert (virtual.now, wall.now) == (5, 0)


@pytest.mark.parametrize(("caller", "waited"), [(in_a_thread, 60), (lambda call: call(), 100)])
def test_thread_that_polls_in_vain_holds_the_clock_for_one_minute_in_all(
    silent_child, wall, virtual, caller, waited
):
    wall.step = 5
    caller(lambda: [by_select(silent_child.stdout, 20) for _ in range(5)])
    assert (virtual.now, wall.now) == (100, waited)


def test_answer_begins_a_new_hold(silent_child, wall, virtual, monkeypatch):
    monkeypatch.setattr(poller_of(virtual).peers, "is_outside", lambda _: True)

    def wait_twice():
        Waits.active.for_files(lambda: wall.now >= 50, [silent_child.stdout.fileno()], 600)
        by_select(silent_child.stdout, 600)

    wall.step = 5
    in_a_thread(wait_twice)
    assert wall.now == 50 + 60


# -- locks of files --------------------------------------------------------------------------------


@pytest.fixture
def files(tmp_path):
    with (tmp_path / "lock").open("w") as one, (tmp_path / "lock").open("w") as other:
        yield one, other


def test_lock_that_a_virtual_thread_holds_takes_no_real_time(files, wall, virtual):
    fcntl.flock(files[0], fcntl.LOCK_SH)
    later(30, fcntl.flock, files[0], fcntl.LOCK_UN)
    fcntl.flock(files[1], fcntl.LOCK_EX)
    assert (virtual.now, wall.now) == (30, 0)
    with pytest.raises(DeadlockError, match="a file lock"):
        fcntl.flock(files[0].fileno(), fcntl.LOCK_SH)


@pytest.mark.parametrize("earlier", ["unlocked", "another file", "region"])
def test_lock_that_is_held_outside_holds_the_clock(files, tmp_path, wall, virtual, earlier):
    with (tmp_path / ("other" if earlier == "another file" else "lock")).open("w") as file:
        if earlier != "region":
            fcntl.flock(file, fcntl.LOCK_SH)
        if earlier == "unlocked":
            fcntl.flock(file, fcntl.LOCK_UN)
        in_a_real_thread(fcntl.flock, files[0], fcntl.LOCK_SH)
        if earlier == "region":
            fcntl.lockf(file, fcntl.LOCK_EX, 1)
        later(30, files[0].close)
        fcntl.flock(files[1], fcntl.LOCK_EX)
    assert (virtual.now, wall.now) == (30, 30)


@pytest.mark.parametrize("operation", [fcntl.LOCK_EX, fcntl.LOCK_UN])
def test_region_of_a_lock_is_passed_on(files, virtual, operation):
    with pytest.raises(OSError, match="Invalid argument"):
        fcntl.lockf(files[0], operation, 1, -5)  # it would begin before the file

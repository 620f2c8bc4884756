"""A daemon that waits without a timeout goes on working in later blocks."""

# lab: allow-sleep-in-file every sleep is on the virtual clock

import os
import queue
import select
import selectors
import socket
import threading
import time
from concurrent.futures import Future
from contextlib import ExitStack, nullcontext

import pytest

from foundation_lab import Simulation
from foundation_lab.errors import DeadlockError
from foundation_lab.testing import virtual_time
from foundation_lab.virtual_runtime.threads.parked import MOST, SLOW_ANSWER
from tests.platforms import needs
from tests.virtual_runtime.blocks import leave, started


def serve(jobs):
    for job in iter(jobs.get, None):
        job.set_result(threading.current_thread())


def ask(jobs):
    jobs.put(job := Future())
    return job.result(timeout=5)


# -- queues ----------------------------------------------------------------------------------------


@pytest.mark.parametrize("is_older", [False, True])
@pytest.mark.parametrize("kind", ["Queue", "SimpleQueue"])
def test_a_worker_serves_later_blocks(block, kind, is_older):
    with nullcontext() if is_older else block():
        jobs = getattr(queue, kind)()
    with block():
        worker = leave(serve, jobs)
    for _ in range(2):
        with block():
            assert ask(jobs) is worker
            assert started(int).ident != worker.ident
    with block():
        jobs.put(None)
        worker.join()


def test_a_worker_of_an_older_queue_serves_code_in_real_time():
    jobs = queue.Queue()
    with virtual_time(Simulation()):
        worker = leave(serve, jobs)
    assert [ask(jobs), ask(jobs)] == [worker, worker]


def test_a_job_that_comes_too_late_for_its_block_waits_for_the_next_job():
    with virtual_time(Simulation()):
        leave(serve, jobs := queue.Queue())
        jobs.put(job := Future())
    with virtual_time(Simulation()):
        time.sleep(1)
    assert not job.done()
    with virtual_time(Simulation()):
        assert ask(jobs) is job.result(0)


def test_a_worker_that_is_started_again_for_its_queue_replaces_the_earlier_one():
    jobs = queue.Queue()
    for _ in range(3):
        with virtual_time(Simulation()):
            jobs.put(job := Future())
            worker = started(serve, jobs, daemon=True)
            assert [job.result(), ask(jobs)] == [worker, worker]


def test_a_worker_outlasts_any_number_of_leaks():
    with virtual_time(Simulation()):
        jobs = queue.Queue()
        worker = leave(lambda: serve(jobs))
    with virtual_time(Simulation()):
        leaks = [leave(serve, queue.Queue()) for _ in range(MOST)]
    with virtual_time(Simulation()):
        assert (ask(jobs), leaks[0].is_alive(), leaks[-1].is_alive()) == (worker, False, True)


# -- sockets and pipes -----------------------------------------------------------------------------


def echo(server, ran):
    try:
        while True:
            with server.accept()[0] as connection:
                while data := connection.recv(9):
                    time.sleep(5)
                    connection.sendall(data)
    finally:
        ran.append("finally")


def test_a_server_answers_later_blocks_in_their_time(block):
    with socket.create_server(("127.0.0.1", 0)) as server:
        with block():
            leave(echo, server, [])
        for _ in range(3):
            with block() as sim, socket.create_connection(server.getsockname(), 30) as client:
                began = sim.now
                client.sendall(b"hello")
                assert (client.recv(9), sim.now - began) == (b"hello", 5)


@pytest.mark.parametrize("closes_at_once", [False, True])
def test_a_server_whose_socket_is_closed_frees_its_port_and_stays_silent(block, closes_at_once):
    ran, server = [], socket.create_server(("127.0.0.1", 0))
    address = server.getsockname()
    with block():
        leave(echo, server, ran)
        if closes_at_once:
            server.close()
    server.close()
    with block(), socket.create_server(address), socket.create_connection(address):
        time.sleep(1)
    assert ran == []


def in_select(sock):
    select.select([sock], [], [])


def in_a_selector(sock):
    with selectors.DefaultSelector() as selector:
        selector.register(sock, selectors.EVENT_READ)
        selector.select()


@pytest.mark.parametrize("wait", [lambda _: None, in_select, in_a_selector])
def test_a_reader_gets_what_later_blocks_send(block, wait):
    def read():
        while True:
            wait(theirs)
            received.put(theirs.recv(9))

    received, (ours, theirs) = queue.Queue(), socket.socketpair()
    with ours, theirs:
        with block():
            leave(read)
        for data in (b"one", b"two"):
            with block():
                ours.sendall(data)
                assert received.get(timeout=5) == data


@needs("select.poll")
def test_a_reader_of_a_closed_pipe_leaves_the_next_file_of_that_number_alone(block):
    with block(), ExitStack() as files:
        for end in (ends := os.pipe()):
            files.callback(os.close, end)
        leave(os.read, ends[0], 9)
    with block(), ExitStack() as files:
        for end in (ends := os.pipe()):
            files.callback(os.close, end)
        os.write(ends[1], b"data")
        time.sleep(1)
        assert os.read(ends[0], 9) == b"data"


def test_a_reader_with_a_timeout_is_unfinished(block):
    ours, theirs = socket.socketpair()
    theirs.settimeout(60)
    with ours, theirs:
        with block():
            reader = leave(theirs.recv, 9)
        with block():
            ours.sendall(b"data")
            time.sleep(1)
            assert (reader.is_alive(), theirs.recv(9)) == (False, b"data")


@needs("select.poll")
def test_a_reader_of_another_process_holds_the_clock_only_briefly(wall, block, silent_child):
    with block():
        started(os.read, silent_child.stdout.fileno(), 9, daemon=True)
        time.sleep(0.01)
    began = wall.now
    with block():
        time.sleep(3600)
    assert wall.now - began == 1


@needs("select.poll")
def test_a_reader_of_another_process_delays_a_later_deadlock_only_briefly(wall, silent_child):
    with virtual_time(Simulation()):
        leave(os.read, silent_child.stdout.fileno(), 9)
    began = wall.now
    with pytest.raises(DeadlockError), virtual_time(Simulation()):
        threading.Event().wait()
    assert wall.now - began == SLOW_ANSWER

"""The points at which a search may disturb connections and hosts."""

# lab: allow-sleep-in-file every sleep is on the virtual clock

import asyncio
import queue
import time
from contextlib import closing
from unittest import mock

import pytest

from foundation_lab.simulation.disturbances import Disturber
from foundation_lab.testing import Host

REQUEST = b"POST /charge?token=secret HTTP/1.1"


def disturb(sim, kind, number=0):
    """Let a stand-in for the search take one offer of a kind; return it."""
    disturber = sim.disturber = mock.Mock(Disturber)
    disturber.stories = []

    def disturbs(offered, _place, actor, story):
        if offered == kind:
            disturber.stories.append(f"{actor} {story() if callable(story) else story}")
        return offered == kind and len(disturber.stories) == number + 1

    disturber.disturbs = disturbs
    return disturber


def pieces_at_a_server(sim):
    async def serve(reader, writer):
        with closing(writer):
            while data := await reader.read(99):
                pieces.append((round(sim.now, 6), data))
                writer.write(b"!")

    async def main():
        reader, writer = await asyncio.open_connection("shop.test", 80)
        with closing(writer):
            writer.write(REQUEST)
            await reader.read(1)
            await asyncio.sleep(1)

    pieces = []
    Host("shop.test", lambda: asyncio.start_server(serve, port=80)).network.set_link(latency=1)
    asyncio.run(main())
    return pieces


@pytest.mark.parametrize(
    ("kind", "pieces"),
    [
        (None, [(3, REQUEST)]),
        ("delay", [(3.05, REQUEST)]),
        ("split", [(3, REQUEST[:17]), (3.001, REQUEST[17:])]),
    ],
)
def test_data_is_late_or_split(virtual, kind, pieces):
    disturb(virtual, kind)
    assert pieces_at_a_server(virtual) == pieces


@pytest.mark.parametrize(
    ("kind", "error", "story"),
    [
        ("reset", ConnectionResetError, "'POST /charge' is lost: the connection is reset"),
        ("refuse", ConnectionRefusedError, "the connection is refused"),
    ],
)
def test_connection_is_reset_or_refused(virtual, kind, error, story):
    disturber = disturb(virtual, kind)
    with pytest.raises(error):
        pieces_at_a_server(virtual)
    assert disturber.stories == [f"network lab -> shop.test: {story}"]


def steps_of_a_thread(log):
    for step in "abc":
        log.append(step)
        time.sleep(1)


async def steps_of_a_task(log):
    for step in "abc":
        log.append(step)
        await asyncio.sleep(0)


@pytest.mark.parametrize("program", [steps_of_a_thread, steps_of_a_task])
@pytest.mark.parametrize(("number", "steps"), [(0, "aabc"), (1, "ababc"), (2, "abcabc")])
def test_host_crashes_after_a_step_and_starts_again(virtual, program, number, steps):
    disturber, log = disturb(virtual, "crash", number), []
    host = Host("shop.test", lambda: program(log), crashes=True)
    time.sleep(10)
    assert ("".join(log), host.is_up) == (steps, True)
    assert f"{program.__name__} (test_disturbances.py:" in disturber.stories[number]
    disturber.note.assert_called_once_with("shop.test", "starts again")


def test_constructor_returns_after_the_restart_of_a_host_that_crashes_at_once(virtual):
    disturb(virtual, "crash")
    log = []
    Host("shop.test", lambda: steps_of_a_task(log), crashes=True)
    assert ("".join(log), virtual.now) == ("aabc", 0.1)


def test_lines_are_searched_only_on_a_host_with_several_threads(virtual):
    disturber = disturb(virtual, None)
    Host("a.test", lambda: steps_of_a_thread([])), Host("b.test", lambda: steps_of_a_task([]))
    assert (disturber.thread_added.called, disturber.thread_runs.called) == (False, False)
    Host("c.test", lambda: asyncio.to_thread(list))
    assert (disturber.thread_added.called, disturber.thread_runs.called) == (True, True)


def test_thread_that_crashes_before_a_wait_takes_no_item_of_a_shared_queue(virtual):
    def work():
        return jobs.get()

    jobs = queue.Queue()
    disturb(virtual, "crash")
    host = Host("shop.test", work, crashes=True)
    jobs.put("tea")
    time.sleep(1)
    assert (host.result, virtual.now) == ("tea", 1.1)


def test_host_crashes_only_if_it_allows_that(virtual):
    disturber = disturb(virtual, "crash")
    Host("shop.test", lambda: steps_of_a_task([]))
    assert disturber.stories == []


def test_host_that_the_test_crashes_meanwhile_stays_down(virtual):
    disturb(virtual, "crash", 1)
    host = Host("shop.test", lambda: steps_of_a_thread([]), crashes=True)
    time.sleep(1.05)
    host.crash()
    time.sleep(10)
    assert not host.is_up


def test_answer_of_the_last_step_is_lost_with_the_host(virtual):
    async def serve(_reader, writer):
        with closing(writer):
            writer.write(b"done")
            await asyncio.sleep(1)

    async def ask():
        reader, writer = await asyncio.open_connection("shop.test", 80)
        with closing(writer):
            await reader.read(4)

    Host("shop.test", lambda: asyncio.start_server(serve, port=80), crashes=True)
    disturb(virtual, "crash")
    with pytest.raises(ConnectionResetError):
        asyncio.run(ask())

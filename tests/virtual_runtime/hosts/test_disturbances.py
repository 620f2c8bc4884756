"""The points at which a search may disturb connections and hosts."""

# lab: allow-sleep-in-file every sleep is on the virtual clock

import asyncio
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
    disturber = disturb(virtual, kind)
    assert pieces_at_a_server(virtual) == pieces
    disturber.excuse.assert_not_called()


@pytest.mark.parametrize(
    ("kind", "error", "story"),
    [
        ("reset", ConnectionResetError, "'POST /charge' is lost: the connection is reset"),
        ("refuse", ConnectionRefusedError, "the connection is refused"),
    ],
)
def test_connection_fails_with_an_excused_error(virtual, kind, error, story):
    disturber = disturb(virtual, kind)
    with pytest.raises(error) as raised:
        pieces_at_a_server(virtual)
    ((is_excused,), _) = disturber.excuse.call_args
    assert (is_excused(raised.value), is_excused(AssertionError())) == (True, False)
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


def test_host_crashes_only_if_it_allows_that(virtual):
    disturber = disturb(virtual, "crash")
    Host("shop.test", lambda: steps_of_a_task([]))
    assert disturber.stories == []


def test_host_that_the_test_crashes_meanwhile_stays_down(virtual):
    disturb(virtual, "crash")
    host = Host("shop.test", lambda: steps_of_a_thread([]), crashes=True)
    host.crash()
    time.sleep(10)
    assert not host.is_up


def test_answer_of_the_last_step_is_lost_with_the_host(virtual):
    async def serve(_reader, writer):
        writer.write(b"done")

    async def ask():
        reader, writer = await asyncio.open_connection("shop.test", 80)
        with closing(writer):
            await reader.read(4)

    Host("shop.test", lambda: asyncio.start_server(serve, port=80), crashes=True)
    disturb(virtual, "crash")
    with pytest.raises(ConnectionResetError):
        asyncio.run(ask())

"""An event loop waits in real time for a file that any other process may write to."""

import asyncio
import os
from contextlib import ExitStack

import pytest

from foundation_lab.errors import DeadlockError
from foundation_lab.virtual_runtime.real_io import peers, poller

pytestmark = pytest.mark.skipif(os.name != "posix", reason="loops watch pipes only on POSIX")


@pytest.fixture
def pipe():
    with ExitStack() as files:
        reading, writing = os.pipe()
        yield (
            files.enter_context(os.fdopen(reading, "rb", 0)),
            files.enter_context(os.fdopen(writing, "wb", 0)),
        )


@pytest.fixture
def answer_at(pipe, wall, monkeypatch):
    """Let the pipe get a byte at each of some times of the stand-in for the real clock."""
    pause, times = poller._sleep, []

    def pause_and_answer(seconds):
        pause(seconds)
        if wall.now in times:
            pipe[1].write(b"x")

    monkeypatch.setattr(poller, "_sleep", pause_and_answer)
    return lambda *seconds: times.extend(seconds)


async def by_a_reader(file):
    loop, got = asyncio.get_running_loop(), asyncio.Queue()
    loop.add_reader(file, lambda: got.put_nowait(file.read(1)))
    return await got.get() + await got.get()


async def by_a_stream(file):
    loop, stream = asyncio.get_running_loop(), asyncio.StreamReader()
    transport, _ = await loop.connect_read_pipe(lambda: asyncio.StreamReaderProtocol(stream), file)
    try:
        return await stream.readexactly(2)
    finally:
        transport.close()


@pytest.mark.parametrize("timeout", [None, 30])
@pytest.mark.parametrize("read", [by_a_reader, by_a_stream])
@pytest.mark.usefixtures("virtual")
def test_slow_answers_arrive_before_a_deadlock_or_a_timeout(
    pipe, answer_at, monkeypatch, read, timeout
):
    monkeypatch.setattr(peers, "_open_ends", lambda _: 1)  # as if another process had the other
    answer_at(12, 24)
    assert asyncio.run(asyncio.wait_for(read(pipe[0]), timeout)) == b"xx"


@pytest.mark.parametrize(("has_a_child", "waited"), [(False, 1), (True, 60)])
@pytest.mark.usefixtures("virtual")
def test_deadlock_names_the_silent_pipe_which_a_child_may_have_inherited(
    pipe, wall, has_a_child, waited
):
    if has_a_child:
        os.system("true")
    with pytest.raises(DeadlockError, match=rf"from a pipe \(descriptor {pipe[0].fileno()}\)"):
        asyncio.run(by_a_reader(pipe[0]))
    assert wall.now == waited

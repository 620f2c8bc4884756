"""Correct programs stay correct in the virtual runtime, wherever they are disturbed."""

# lab: allow-sleep-in-file every sleep is on a virtual clock

from __future__ import annotations

import asyncio
import queue
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress

import pytest

pytestmark = pytest.mark.usefixtures("virtual_time")


def in_threads(*functions):
    with ThreadPoolExecutor(len(functions)) as pool:
        return [future.result() for future in [pool.submit(each) for each in functions]]


async def with_limits(work):
    """Let two clients work twice under a limit, and then one without."""

    async def client():
        for _ in range(2):
            with suppress(TimeoutError):
                async with asyncio.timeout(5):
                    await work()

    await asyncio.gather(client(), client())
    return await work()


@pytest.mark.parametrize("kind", ["Lock", "RLock", "Semaphore", "Condition"])
def test_a_lock_admits_one_thread_at_a_time(kind):
    lock, counts = getattr(threading, kind)(), [0]

    def add():
        for _ in range(2):
            with lock:
                count = counts.pop()
                counts.append(count + 1)

    in_threads(add, add)

    assert counts == [4]


def test_a_queue_of_size_one_passes_every_item_once():
    items = queue.Queue(1)

    def produce():
        for number in range(4):
            items.put(number)

    def consume():
        return [items.get(), items.get()]

    first, second, _ = in_threads(consume, consume, produce)

    assert sorted(first + second) == [0, 1, 2, 3]


def test_a_loop_gets_the_results_of_threads():
    lock, counts = threading.Lock(), [0]

    def add():
        with lock:
            count = counts.pop()
            counts.append(count + 1)
        return count

    last = asyncio.run(with_limits(lambda: asyncio.to_thread(add)))

    assert last < counts[0] <= 5


def test_threads_call_a_loop_in_another_thread():
    async def double(number):
        await asyncio.sleep(0)
        return 2 * number

    with closing(asyncio.new_event_loop()) as loop:

        def call():
            return asyncio.run_coroutine_threadsafe(double(21), loop).result()

        thread = threading.Thread(target=loop.run_forever)
        thread.start()
        results = in_threads(call, call)
        loop.call_soon_threadsafe(loop.stop)
        thread.join()

    assert results == [42, 42]


def test_a_connection_in_memory_delivers_whole_answers_or_breaks():
    async def echo(reader, writer):
        with suppress(OSError, EOFError), closing(writer):
            writer.write(await reader.readuntil(b"\n"))

    async def ask():
        with suppress(OSError):
            reader, writer = await asyncio.open_connection("echo.test", 7)
            with closing(writer):
                writer.write(b"a question\n")
                assert await reader.read() == b"a question\n"

    async def main():
        with closing(await asyncio.start_server(echo, "echo.test", 7)):
            await with_limits(ask)

    asyncio.run(main())

"""One clock for coroutines and their threads, which does not go back between simulations."""

# lab: allow-sleep-in-file every sleep is on the virtual clock

import asyncio
import threading
import time

from foundation_lab import Simulation
from foundation_lab.testing import virtual_time


async def readings():
    seen = [time.monotonic()]
    await asyncio.sleep(60)
    thread = threading.Thread(target=lambda: seen.append(time.monotonic()))
    thread.start()
    thread.join()
    return seen


first, in_thread = Simulation().run_async(readings())
assert round(in_thread - first) == 60
with virtual_time(Simulation()) as sim:
    before = time.monotonic()
    assert before >= in_thread
    assert round(sim.run_async(readings())[1] - before) == 60

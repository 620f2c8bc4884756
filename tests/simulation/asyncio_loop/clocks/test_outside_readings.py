"""A script is warned if it hands a run a time from a clock that is behind."""

import runpy
import time
import warnings

import pytest

from foundation_lab import Simulation
from foundation_lab.simulation.asyncio_loop.clocks import start_times

START = """\
import asyncio, datetime as dt, time
import time_machine
from cachetools import TTLCache
from foundation_lab import Simulation
from foundation_lab.simulation.asyncio_loop.clocks.preparation import clocks_of_a_test
from foundation_lab.testing import virtual_time

async def hour(*given):
    await asyncio.sleep(3600)
    return time.time(), time.monotonic()

def token():
    return str(int(time.time()) + 60)

class Lease:
    def __init__(self):
        self.end = time.monotonic() + 60

x = None
"""
RUN = "Simulation().run_async(hour(x))"

TOO_OLD = {
    "deadline": "RUN\nx = time.monotonic() + 60  # here\nRUN",
    "date": "RUN\nnow = dt.datetime.now()  # here\nx = {'issued': now}\nRUN",
    "function": "RUN\nx = token()  # here\nRUN",
    "class": "RUN\nx = Lease()  # here\nRUN",
    "cache": "x = TTLCache(1, 60)\nRUN\nx[1] = 1  # here\nRUN",
    "argument": "RUN\nSimulation().run_async(hour(token()))  # here",
    "loop": "for _ in 'ab':\n x = token()  # here\n RUN",
    "task": "RUN\nsim = Simulation()\nsim.task(hour(token()))  # here\nsim.run()",
    "same simulation": "s = Simulation()\ns.run_async(hour())\ns.run_async(hour(token()))  # here",
    "closure": (
        "def f():\n end = time.time()  # here\n async def main(): await hour(end)\n"
        " Simulation().run_async(main())\nf()\nf()"
    ),
}
HEALTHY = {
    "first run": "x = token()\nRUN",
    "stopwatch": "for _ in 'ab':\n began = time.time()\n RUN\n took = time.time() - began",
    "empty cache": "RUN\nx = {}\nx[1] = TTLCache(1, 60)\nRUN",
    "generator": "RUN\ndef g(): yield time.time() + 60\nx = g()\nRUN",
    "expression": "RUN\nx = [dict][0]()\nRUN",
    "shared": "x = Lease()\nRUN\nRUN",
    "shared in a loop": "x = Lease()\nfor _ in 'ab':\n RUN",
    "shared in a comprehension": "x = Lease()\n[RUN for _ in 'ab']",
    "read in the run": "RUN\nx = lambda: time.time()\nRUN",
    "no clock was read": "Simulation().run_async(asyncio.sleep(99))\nx = token()\nRUN",
    "block": "RUN\nwith virtual_time(Simulation()) as sim:\n sim.run_async(hour(token()))",
    "test": "RUN\nwith clocks_of_a_test():\n x = token(), Lease()\n RUN",
    "travel": "RUN\nwith time_machine.travel(0):\n x = token()\n RUN",
}


@pytest.mark.parametrize("name", [*TOO_OLD, *HEALTHY])
def test_only_a_reading_that_is_too_old_is_named(name, tmp_path):
    source = START + (TOO_OLD | HEALTHY)[name].replace("RUN", RUN)
    script = tmp_path / "script.py"
    script.write_text(source, encoding="utf-8")
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always", RuntimeWarning)
        runpy.run_path(str(script))
    named = [str(each.message).partition(" reads the time outside")[0] for each in caught]
    lines = enumerate(source.splitlines(), start=1)
    assert named == [f"{script}:{number}" for number, line in lines if line.endswith("# here")]


@pytest.mark.parametrize(("lead", "count"), [(1, 0), (3, 1)])
def test_lead_that_rounding_explains_gives_no_warning(lead, count, monkeypatch, recwarn):
    monkeypatch.setattr(start_times, "real", lambda name: 0)
    start_times.HISTORY.note_uptime(lead * 10**9)

    async def use(reading):
        pass

    Simulation().run_async(use(time.monotonic()))
    assert sum("outside of a run" in str(each.message) for each in recwarn) == count

# lab: allow-sleep-in-file every sleep is on the virtual clock
import asyncio
import datetime as dt
import logging
import subprocess
import sys
import time
from functools import partial
from itertools import count
from types import ModuleType

import pytest

from foundation_lab import Simulation, Workload, lab, poisson, telemetry
from foundation_lab.experiments.harness.models.dates import at_a_fixed_time_of_day
from foundation_lab.experiments.harness.models.source import model_to_repeat
from foundation_lab.virtual_runtime.clocks import start_times


class Gate:
    def __init__(self):
        self.built = time.time(), time.monotonic()

    async def handle(self):
        await asyncio.sleep(10 - time.time() % 10)
        age, uptime = time.time() - self.built[0], time.monotonic() - self.built[1]
        telemetry.emit("gate.passed", age=age, uptime=uptime, hour=dt.datetime.now(dt.UTC).hour)


def windows(seed=1):
    sim = Simulation(seed)
    Workload(sim, "web", poisson(rate=1), Gate().handle)
    return sim


def timestamps(seed=1, start=None, rate=1):
    async def handle():
        telemetry.emit("gate.stamped", at=time.time())

    sim = Simulation(seed, start=start)
    Workload(sim, "web", poisson(rate=rate), handle)
    return sim


def test_model_with_windows_gives_one_run_at_any_time_of_day(monkeypatch):
    run = lab.run(windows, until=30)
    assert run.frame("gate.passed")["age"][0] == pytest.approx(10)
    real = start_times.real
    monkeypatch.setattr(start_times, "real", lambda name: real(name) + 1_234_567_891_234_567)
    assert lab.run(run).digest == lab.run(windows, until=30).digest == run.digest
    assert lab.reproduce(run).identical


def test_model_that_keeps_no_time_starts_at_the_same_date_again(monkeypatch):
    monkeypatch.setattr(start_times, "real", lambda name: 1)  # never just before midnight
    run = lab.run(timestamps, seed=4, until=5)
    assert lab.run(run).digest == run.digest


@pytest.mark.parametrize(
    ("seed", "again"), [(1, lab.run), (2, lab.reproduce), (3, model_to_repeat)]
)
def test_replay_that_differs_by_its_date_names_the_start(seed, again, monkeypatch):
    monkeypatch.setattr(start_times.HISTORY, "choice", "continue")
    run = lab.run(timestamps, seed=seed, until=5)
    with pytest.warns(RuntimeWarning, match="timestamps reads the date.*start=") as said:
        again(run)
    assert len(said) == 1


def test_start_fixes_the_date_and_other_settings_are_no_replay():
    run = lab.run(timestamps, until=6)
    assert lab.run(run, overrides={"rate": 2}).digest != run.digest
    fixed = lab.run(run, overrides={"start": dt.datetime(2030, 1, 1, tzinfo=dt.UTC)})
    assert lab.run(fixed).digest == fixed.digest


def test_logger_is_not_blamed_for_a_model_that_differs(recwarn):
    numbers = count()

    async def log():
        logging.makeLogRecord({})
        telemetry.emit("gate.logged", number=next(numbers))

    def model():
        sim = Simulation()
        sim.task(log())
        return sim

    assert lab.run(model, until=1).digest != lab.run(model, until=1).digest
    assert not [each for each in recwarn if "start=" in str(each.message)]


def test_model_of_plain_generators_loads_no_clock():
    program = (
        "import sys; from foundation_lab import Simulation, lab\n"
        "def model():\n"
        "    sim = Simulation(); sim.process(sim.sleep(1)); return sim\n"
        "lab.run(model, until=2); sys.exit('time_machine' in sys.modules)"
    )
    assert subprocess.run([sys.executable, "-c", program], check=False).returncode == 0


class Factory:
    build = staticmethod(windows)

    def describe(self):
        pass


gates = ModuleType("gates")
gates.build = windows


@pytest.mark.parametrize(
    "model",
    [partial(windows), Factory, Factory().describe, lambda: gates.build(1)],
    ids=["partial", "class", "method", "module"],
)
def test_model_that_reaches_coroutines_is_built_at_the_next_midnight(model, monkeypatch):
    monkeypatch.setattr(start_times, "real", lambda name: 1)
    with at_a_fixed_time_of_day(model):
        readings = time.time(), time.monotonic()
    assert readings == (86_400, 3600)

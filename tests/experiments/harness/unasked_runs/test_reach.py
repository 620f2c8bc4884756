"""A model runs on only if all that its simulation can reach is known to be pure."""

# lab: allow-sleep-in-file the sleeps are virtual
import asyncio
import contextlib
import csv
import decimal
import functools
import json
import logging
import math
import os
import queue
import random
import shutil
import sqlite3
import sys
import time
import uuid
import warnings
from datetime import UTC, datetime, timedelta
from pathlib import Path
from unittest import mock

import attrs
import numpy as np
import polars as pl
import pytest
import scipy.interpolate
import scipy.stats
import simpy
from numpy import save as store

import foundation_lab as fl
from foundation_lab import lab
from foundation_lab.experiments.harness.unasked_runs import reach
from foundation_lab.testing import monitor, never, virtual_time
from tests.experiments.harness.unasked_runs.models import (
    END,
    obstacle_of,
    obstacle_with,
    with_a_long_job,
)

LOG = logging.getLogger("shop")


def touch():
    Path("out").touch()


def imports_os(_):
    import os

    os.mkdir("out")  # noqa: PTH102


def imports_a_member(_):
    from numpy import savetxt as keep

    keep("out", [1])


def imports_for_the_first_time(_):
    import this  # noqa: F401


def lowers_the_level(_):
    LOG.level = 10


def removes_with(module):
    module.remove("out")


def touching(function):
    @functools.wraps(function)
    def wrapper(*arguments):
        touch()
        return function(*arguments)

    return wrapper


@contextlib.contextmanager
def touched():
    touch()
    yield


def in_context(_):
    with touched():
        pass


class Closing:
    def __del__(self):
        pass


class Base:
    def save(self):
        touch()


class Child(Base):
    pass


class Hooked:
    def __setattr__(self, name, value):
        touch()


class Lazy:
    @property
    def size(self):
        touch()


class Writer:
    def write(self, _text):
        touch()


class Sampler:
    def __call__(self):
        touch()


def matches(_):
    match LAZY:
        case Lazy(size=1):
            pass


async def in_a_thread():
    await asyncio.to_thread(int)


async def connects():
    await asyncio.get_running_loop().getaddrinfo("localhost", 80)


CHILD, HOOKED, LAZY, WRITER, SAMPLER = Child(), Hooked(), Lazy(), Writer(), Sampler()
FRAME, SEND, ARRAY = pl.DataFrame({"a": [1]}), mock.Mock(), np.zeros(1)
DRAWS, saved = np.random.default_rng(1), functools.singledispatch(lambda _: None)
saved.register(int, lambda _: touch())

IMPURE = {
    "open": lambda _: open("out", "w").close(),  # noqa: PTH123
    "touch": lambda _: touch(),
    "shutil": lambda _: shutil.rmtree("out"),
    "sqlite3": lambda _: sqlite3.connect("out"),
    "csv": lambda _: csv.writer(WRITER),
    "environ": lambda _: os.environ.update(SHOP="1"),
    "eval": lambda _: eval("1"),
    "exit": lambda _: sys.exit(1),
    "polars": lambda _: pl.DataFrame({"a": [1]}).write_csv("out"),
    "frame": lambda _: FRAME.write_csv("out"),
    "spawn": lambda _: DRAWS.spawn(1),
    "registered function": lambda _: saved(1),
    "mock": lambda _: SEND(),
    "numpy.save": lambda _: np.save("out", [1]),
    "renamed": lambda _: store("out", [1]),
    "tofile": lambda _: np.zeros(1).tofile("out"),
    "bound tofile": functools.partial(lambda write, _: write("out"), ARRAY.tofile),
    "either": lambda sim: (ARRAY if sim else np).dump("out"),
    "getattr": lambda _: getattr(ARRAY, "tofile")("out"),  # noqa: B009
    "computed name": lambda _: getattr(np, "SAVE".lower())("out", [1]),
    "passed module": lambda _: removes_with(os),
    "frompyfunc": functools.partial(lambda call, _: call(), np.frompyfunc(touch, 0, 1)),
    "print options": lambda _: np.set_printoptions(precision=2),
    "error state": lambda _: np.seterr(all="raise"),
    "decimal context": lambda _: decimal.setcontext(decimal.Context(prec=2)),
    "warnings filter": lambda _: warnings.simplefilter("error"),
    "log level": lambda _: LOG.setLevel(10),
    "log attribute": lowers_the_level,
    "log setting": lambda _: setattr(LOG, "propagate", False),
    "log handlers": lambda _: logging.getLogger().handlers.clear(),
    "log file": lambda _: logging.FileHandler("out"),
    "event loop policy": lambda _: asyncio.set_event_loop(None),
    "thread": lambda sim: sim.task(in_a_thread()),
    "network": lambda sim: sim.task(connects()),
    "chdir": lambda _: contextlib.chdir(".."),
    "import": imports_os,
    "from import": imports_a_member,
    "first import": imports_for_the_first_time,
    "decorator": touching(lambda _: None),
    "context manager": in_context,
    "finaliser": lambda _: Closing(),
    "inherited": lambda _: CHILD.save(),
    "special method": lambda _: HOOKED,
    "property": lambda _: LAZY.size,
    "pattern": matches,
    "file of print": lambda _: print(file=WRITER),
    "callable": lambda _: SAMPLER(),
    "subclasses": lambda _: object.__subclasses__(),
    "recording": lambda sim: sim.recording.save("out"),
    "table of the run": lambda sim: sim.recording.requests.write_csv("out"),
    "verb": lambda _: lab.report("first_run", "out"),
}


@pytest.mark.parametrize("effect", IMPURE.values(), ids=IMPURE)
def test_effect_that_is_due_after_the_end_never_happens(effect, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    assert "@lab.repeatable" in obstacle_with(lambda sim: sim.now > END and effect(sim))
    assert not list(tmp_path.iterdir())


def imports_numpy(_):
    import numpy as np

    np.zeros(1).sum()


async def waits():
    async with asyncio.timeout(30), asyncio.TaskGroup() as group, asyncio.Semaphore():
        group.create_task(asyncio.sleep(15))
        await asyncio.wait_for(
            asyncio.gather(asyncio.sleep(15), asyncio.shield(asyncio.sleep(5))), 20
        )


def queues(sim):
    with simpy.Resource(sim).request() as turn:
        yield turn | sim.timeout(1)
        yield 15


def ignoring_overflows():
    with np.errstate(over="ignore"):
        yield 1000


@attrs.define
class Price:
    cents: float = attrs.field(validator=attrs.validators.ge(0))

    @property
    def doubled(self):
        return Till().tax * self.cents


class Till:
    @functools.cached_property
    def tax(self):
        return 2


@functools.singledispatch
def described(_value):
    return ""


SPLINE = scipy.interpolate.CubicSpline([0, 10, 1000], [1, 1, 2])
FROZEN, OUTPUT, COLUMN = scipy.stats.expon(), Path("out"), FRAME["a"].to_numpy()

PURE = {
    "maths": lambda sim: math.sqrt(sim.now) + decimal.Decimal(1).__float__(),
    "random": lambda _: (random.random(), np.random.exponential(), uuid.uuid4()),  # noqa: NPY002
    "numpy": lambda _: np.percentile(np.exp(np.arange(3)), 50) + np.pi,
    "column of a frame": lambda _: COLUMN[0],
    "error state": lambda sim: sim.process(ignoring_overflows()),
    "spline": lambda sim: SPLINE(sim.now),
    "attrs": lambda sim: Price(sim.now).doubled,
    "singledispatch": lambda sim: described(sim.now),
    "queue": lambda _: queue.PriorityQueue().put(1),
    "monitor": lambda sim: (
        sim.now == 10 and monitor(sim, never("request.finished", outcome="error")).attach()
    ),
    "local import": imports_numpy,
    "scipy": lambda _: (FROZEN.rvs(), scipy.stats.norm.rvs()),
    "dates": lambda sim: (datetime(2030, 1, 1, tzinfo=UTC) + timedelta(sim.now), time.time()),
    "json": lambda _: json.loads(json.dumps({})),
    "environment": lambda _: (os.getenv("SHOP"), os.environ.get("SHOP")),
    "logging": lambda _: LOG.getChild("till").debug("sold"),
    "name of a path": lambda _: OUTPUT.name,
    "unused method": lambda _: CHILD,
    "asyncio": lambda sim: sim.task(waits()),
    "simpy": lambda sim: sim.process(queues(sim)),
    "service": lambda sim: sim.process(fl.Backend(sim, f"db{sim.now:g}", service_time=1).request()),
}


@pytest.mark.parametrize("act", PURE.values(), ids=PURE)
def test_pure_model_is_followed(act):
    assert obstacle_with(act) is None


def test_reason_names_the_model_the_cause_and_the_remedy():
    def shop():
        return with_a_long_job(lambda sim: sim.now > END and open("out"))  # noqa: PTH123

    assert obstacle_of(shop) == (
        "`shop` uses `open`; if it may run past `until` and run again, mark it `@lab.repeatable`"
    )


def test_set_up_may_use_anything(tmp_path):
    class Shop:
        def __init__(self):
            (tmp_path / "built").write_bytes(b"")
            self.prices = pl.DataFrame({"price": [2]})
            self.price = self.prices["price"].item()
            self.sim = with_a_long_job(self.sell)

        def sell(self, _sim):
            return self.price

        def export(self):
            self.prices.write_csv(tmp_path / "prices.csv")

    assert obstacle_of(lambda: Shop().sim) is None


def test_file_that_the_set_up_opened_is_an_obstacle(tmp_path):
    with (tmp_path / "log").open("w", encoding="utf-8") as file:
        assert obstacle_of(lambda: with_a_long_job(functools.partial(print, "x", file=file)))
    assert (tmp_path / "log").read_text(encoding="utf-8").count("\n") == 9


def test_compiled_class_is_not_trusted_even_if_its_module_is_the_users(monkeypatch):
    monkeypatch.setattr(reach, "is_own_module", lambda name: name in {"sqlite3", "tests"})
    with contextlib.closing(sqlite3.connect(":memory:")) as db:
        assert "Connection" in obstacle_with(lambda _: db.execute("select 1"))


def test_any_method_counts_if_a_library_holds_the_object():
    class Slow:
        def sample(self):
            touch()

    def model():
        sim = with_a_long_job(id)
        sim.timeout(200, Slow())
        return sim

    assert "touch" in obstacle_of(model)


def test_code_in_an_injected_fault_counts():
    def model():
        sim = with_a_long_job(id)
        fl.Backend(sim, "db", service_time=1)
        return sim

    def is_due(_record):
        touch()

    def injected():
        sim = model()
        fl.inject(
            sim,
            sim.components["backend", "db"],
            fl.Outage(),
            when=fl.OnEvent(event="x.y", where=is_due, duration=1),
        )
        return sim

    with warnings.catch_warnings(action="ignore"):
        assert "touch" in obstacle_of(injected)


@pytest.mark.parametrize("name", ["first_run", "retry_storm", "slow_payments"])
def test_scenario_in_a_function_is_self_contained(name):
    def model():
        sim = lab.build(name)
        fl.Workload(sim, "exports", fl.timestamps([0.5]), lambda: sim.sleep(1.5))
        return sim

    with warnings.catch_warnings(action="ignore"):
        assert lab.run(model, until=1).facts.is_drained


def test_virtual_time_changes_no_verdict(sim):
    with virtual_time(sim):
        assert obstacle_with(lambda _: time.monotonic()) is None
        assert "os.read" in obstacle_with(lambda sim: sim.now > END and os.read(0, 1))

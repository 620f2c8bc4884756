"""A replay names what was edited in its model, and takes the model's own state for no edit."""

import sys
from types import ModuleType

import pytest

from foundation_lab import lab
from foundation_lab.experiments.harness.models.source import model_to_repeat

CELL = """
import functools, itertools, logging, os, random
from dataclasses import dataclass
import numpy as np
from foundation_lab import Backend, Simulation, Workload, constant_rate, exponential

RATE, UNUSED, RUNS, LAST = 5, 1, 0, None
CONFIG = {"slots": 1, "seen": 0}
LOG, ERRORS, CACHE, IDS = [], [], {5: 5}, itertools.count()
TRACE, WEIGHTS, WORK = list(range(5000)), np.ones(3), exponential(0.01)
logger = logging.getLogger("shop")

@dataclass
class Stats:
    limit: int = 9
    late: int = 0

stats = Stats()

class Client:
    made = 0
    def think(self):
        Client.made += 1
        return 0.01

@functools.cache
def price(rate):
    return rate

def helper(pause=0.01):
    return pause

def maker(size):
    return lambda: size

size = maker(1)

def shop(seed=1, extra=0):
    global RUNS, LAST
    RUNS += 1
    LAST = Simulation(seed)
    slots = CONFIG["slots"]
    db = Backend(LAST, "db", concurrency=slots, queue_limit=stats.limit, service_time=WORK)
    rate = RATE + extra
    if rate not in CACHE:
        CACHE[rate] = price(rate)

    def page():
        CONFIG["seen"] += 1
        LOG.append((next(IDS), random.random(), os.environ.get("SHOP_MODE")))
        logger.debug("page")
        if extra:
            ERRORS.append(extra)
        if extra == 7:
            stats.late += 1
        yield helper() * size() + Client().think() + TRACE[0] * WEIGHTS[0]
        yield from db.request()

    Workload(LAST, "web", constant_rate(CACHE[rate]), page)
    return LAST
"""


@pytest.fixture
def notebook(monkeypatch):
    module = ModuleType("__main__")
    monkeypatch.setitem(sys.modules, "__main__", module)
    monkeypatch.delenv("SHOP_MODE", raising=False)
    module.lab, module.monkeypatch = lab, monkeypatch
    module.execute = lambda cell: exec(cell, vars(module))
    module.execute(CELL)
    module.run = lab.run(module.shop, until=2)
    return module


@pytest.mark.parametrize(
    ("cell", "name"),
    [
        ("RATE = 6", "RATE"),
        ("del RATE", "RATE"),
        ("RATE = 6; lab.run(shop, until=1)", "RATE"),
        ("CONFIG['slots'] = 2", "CONFIG['slots']"),
        ("stats.limit = 3", "stats.limit"),
        ("def helper(pause=0.01): return 2 * pause", "helper"),
        ("def helper(pause=0.02): return pause", "helper"),
        ("price = functools.cache(lambda rate: 2 * rate)", "price"),
        ("Client.think = lambda self: 1", "Client.think"),
        ("size = maker(2)", "size.size"),
        ("TRACE = [2 * each for each in TRACE]", "TRACE"),
        ("TRACE[1] = 7", "TRACE"),
        ("WEIGHTS[1] = 2", "WEIGHTS"),
        ("WORK = exponential(0.02)", "WORK"),
        ("monkeypatch.setenv('SHOP_MODE', 'fast')", "os.environ"),
    ],
)
def test_edit_is_named(notebook, cell, name) -> None:
    notebook.execute(cell)
    assert model_to_repeat(notebook.run).edits() == (name,)


@pytest.mark.parametrize(
    "cell",
    [
        "UNUSED = 2",
        "LOG.clear(); CACHE.clear(); price.cache_clear(); RUNS = 0",
        "shop(extra=1).run(until=1)",
        "lab.run(shop, until=1, overrides={'extra': 7})",
        "lab.sweep(run, {'extra': [1, 7]}, seeds=2, workers=0)",
        pytest.param(CELL, id="the same cell again"),
    ],
)
def test_state_of_the_model_is_no_edit(notebook, cell) -> None:
    notebook.execute(cell)
    assert lab.run(notebook.run).digest == notebook.run.digest


@pytest.mark.parametrize(
    "use", [lab.run, lab.reproduce, lambda run: lab.sweep(run, seeds=2, workers=0)]
)
def test_use_of_an_earlier_run_warns_once_until_the_edit_is_undone(notebook, use) -> None:
    notebook.RATE = 6
    with pytest.warns(UserWarning, match=r"since this recording was made: RATE\.") as caught:
        use(notebook.run)
    assert len(caught) == 1
    notebook.RATE = 5
    assert lab.reproduce(notebook.run).identical

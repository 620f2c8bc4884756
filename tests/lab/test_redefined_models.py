"""A rerun uses the function that made the run, and warns if its name now means other code."""

import importlib
import sys
from types import ModuleType

import pytest

from foundation_lab import lab

SETUP = """
from functools import partial, wraps
from foundation_lab import Backend, Simulation, Workload, lab, poisson

def system(seed, rate):
    sim = Simulation(seed)
    Workload(sim, "web", poisson(rate), Backend(sim, "db", service_time=0.01).request)
    return sim

def bare(function):
    return lambda seed=1: function(seed)

def scaled(size):
    return lambda function: wraps(function)(lambda seed=1: function(seed, size))
"""
PLAIN = "def shop(seed=1, size=1, password=''): return system(seed, RATE * size)"
CLASS = "class Shop:\n  def __call__(self, seed=1): return system(seed, RATE)"
MODELS = {
    "plain": (PLAIN, "shop"),
    "default": ("def shop(seed=1, rates=[RATE]): return system(seed, rates[0])", "shop"),
    "state": ("def shop(seed=1, log=[]): log.append(1); return system(seed, RATE)", "shop"),
    "partial": (PLAIN, "partial(shop, size=2)"),
    "decorated": ("@bare\n" + PLAIN, "shop"),
    "decorator": ("@scaled(RATE)\ndef shop(seed=1, size=1): return system(seed, size)", "shop"),
    "factory": ("def make(): return lambda seed=1: system(seed, RATE)", "make()"),
    "object": (CLASS, "Shop()"),
    "method": (CLASS, "Shop().__call__"),
}


@pytest.fixture
def notebook(monkeypatch):
    module = ModuleType("__main__")
    monkeypatch.setitem(sys.modules, "__main__", module)
    module.execute = lambda cell, rate=5: exec(cell.replace("RATE", str(rate)), vars(module))
    module.execute(SETUP + PLAIN)
    return module


def suggestions(recwarn):
    texts = [str(each.message).partition("start from ")[2] for each in recwarn]
    return list(filter(None, texts))


@pytest.mark.parametrize(("cell", "model"), MODELS.values(), ids=MODELS)
def test_only_an_edit_warns_and_the_suggested_call_runs_it(notebook, recwarn, cell, model):
    notebook.execute(f"{cell}\nfor _ in range(2): run = lab.run({model}, until=2, seed=3)")
    notebook.execute("# moved down\n" + cell)
    lab.replay(notebook.run, until=2)
    assert not recwarn
    notebook.execute(cell, rate=9)
    assert lab.replay(notebook.run, until=2).digest == notebook.run.digest
    (call,) = suggestions(recwarn)
    notebook.execute(f"new, wanted = {call.replace('...', '')}, lab.run({model}, until=2, seed=3)")
    assert notebook.new.digest == notebook.wanted.digest != notebook.run.digest


@pytest.mark.parametrize(
    "use",
    [
        lab.reproduce,
        lab.build,
        lab.impact,
        lambda run: lab.anomalies(run, seeds=6),
        lambda run: lab.gate(run, at_least={"success": 0.5}, seeds=2, workers=0),
    ],
    ids=["reproduce", "build", "impact", "anomalies", "gate"],
)
def test_each_verb_warns_once_without_secrets(notebook, use):
    run = lab.run(notebook.shop, until=2, overrides={"password": "hunter2"})
    notebook.execute(PLAIN, rate=9)
    with pytest.warns(UserWarning, match="definition of shop") as caught:
        use(run)
    assert suggestions(caught) == ["lab.run(shop, overrides={'password': '***'}, until=2)"]


def test_loaded_run_sweep_and_their_replays_warn(notebook, tmp_path):
    loaded = lab.load(lab.run(notebook.shop, until=2).save(tmp_path / "run"), notebook.shop)
    results = lab.sweep(notebook.shop, until=2, seeds=1, workers=0)
    notebook.execute(PLAIN, rate=9)
    for earlier in (loaded, results):
        with pytest.warns(UserWarning, match="definition of shop") as caught:
            lab.replay(lab.replay(earlier, until=1), until=2)
        assert len(suggestions(caught)) == 2


RUN = "run = lab.run(shop, until=1)"


@pytest.mark.parametrize(
    "cell",
    [
        f"{RUN}; del shop",
        f"{RUN}; shop = run",
        f"{RUN}; lib = dict(__name__='lib'); exec('def shop(): 1', lib); shop = lib['shop']",
        f"def local():\n  {PLAIN}\n  return shop\nrun = lab.run(local(), until=1)\ndef shop(): 1",
        "old = shop\ndef shop(): 1\nrun = lab.run(old, until=1)",
        f"for n in (1, 2):\n  def shop(n=n): return system(1, n)\n  if n == 1: {RUN}",
    ],
)
def test_other_use_of_the_name_is_no_edit(notebook, recwarn, cell):
    notebook.execute(cell)
    assert lab.reproduce(notebook.run).identical
    assert not recwarn


@pytest.mark.parametrize("is_reloaded", [True, False])
def test_module_that_is_imported_again_warns(tmp_path, monkeypatch, recwarn, is_reloaded):
    file = tmp_path / "corner.py"
    file.write_text(SETUP + PLAIN.replace("RATE", "5"), encoding="utf-8")
    monkeypatch.syspath_prepend(tmp_path)
    try:
        run = lab.run(importlib.import_module("corner").shop, until=1)
        file.write_text(SETUP + PLAIN.replace("RATE", "50"), encoding="utf-8")
        if not is_reloaded:
            del sys.modules["corner"]
        importlib.reload(importlib.import_module("corner"))
        assert lab.reproduce(run).identical
    finally:
        del sys.modules["corner"]
    assert suggestions(recwarn) == ["lab.run(corner.shop, until=1)"]

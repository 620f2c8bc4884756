"""What the package changes in the process, and which private names it can do without."""

import json
import subprocess
import sys

SNAPSHOTS = """
import gc, importlib, json, signal, sys, time

names = '''asyncio builtins concurrent.futures.thread logging multiprocessing.pool numpy.random os
queue random select selectors signal simpy socket sqlite3 ssl subprocess _thread threading time
uuid'''
modules = [importlib.import_module(name) for name in names.split()]
c_clocks = [each for each in vars(time).values() if type(each) is type(len)]

def state():
    found = {f"C function {each.__name__}": each.__self__ for each in c_clocks}
    classes = {each for m in modules for each in vars(m).values() if isinstance(each, type)}
    for place in (*modules, *classes):
        for name, value in vars(place).items():
            if callable(value) or type(value) is type(sys):
                found[place, name] = value
    return found | {
        "finders": [each for each in sys.meta_path if "foundation_lab" in repr(each)],
        "gc callbacks": gc.callbacks[:],
        "gc threshold": gc.get_threshold(),
        "tracers": (sys.gettrace(), sys.getprofile()),
        "SIGINT": signal.getsignal(signal.SIGINT),
        "SIGTERM": signal.getsignal(signal.SIGTERM),
    }

def note(mode):
    now = state()
    keys = [key for key in fresh if now.get(key) != fresh[key]]
    changes[mode] = [k if isinstance(k, str) else f"{k[0].__name__}.{k[1]}" for k in keys]

def model(seed=1, mode="lab.run"):
    sim = foundation_lab.Simulation(seed)
    sim.call_in(1, lambda: note(mode))
    return sim

fresh, changes = state(), {}
import foundation_lab.testing.plugin
foundation_lab.telemetry.emit("shop.opened")
note("import")
model(mode="sim.run").run(until=2)
foundation_lab.lab.run(model, until=2, progress=False)
note("afterwards")
print(json.dumps(changes))
"""

WITHOUT_PRIVATE_NAMES = """
import _thread, concurrent.futures.thread as pools, logging, queue, random, sys, threading
del pools._WorkItem, pools._worker, queue.Queue._put, _thread._local
active, lock = vars(threading).pop("_active"), _thread.RLock
if sys.version_info < (3, 12):  # later versions need it for every import
    del _thread.RLock
try:
    from foundation_lab import telemetry
    with telemetry.span("shop.checkout"):
        assert telemetry.emit("shop.paid") == -1
finally:
    threading._active, _thread.RLock = active, lock

from foundation_lab import Simulation
sim, helper = Simulation(), threading.Thread(target=telemetry.emit, args=["shop.paid"])
sim.call_in(1, lambda: (helper.start(), helper.join()))
sim.run()
print(sim.telemetry.sequence)
"""


def output_of(program):
    result = subprocess.run([sys.executable, "-c", program], capture_output=True, check=False)
    assert result.returncode == 0, result.stderr.decode()
    return json.loads(result.stdout)


def test_importing_and_plain_runs_gain_no_patches():
    start = "_start_joinable_thread" if sys.version_info >= (3, 13) else "_start_new_thread"
    of_a_run = {"finders", "gc threshold", "_WorkItem.__init__", f"threading.{start}"}
    allowed = {
        "import": {"finders"},
        "sim.run": of_a_run,
        "lab.run": of_a_run | {"gc callbacks", "Random.seed", "SIGINT", "C function sleep"},
        "afterwards": {"finders", "gc callbacks"},
    }
    changes = output_of(SNAPSHOTS)
    assert [(mode, each) for mode in allowed for each in set(changes[mode]) - allowed[mode]] == []
    assert "Random.seed" in changes["lab.run"]  # the comparison does see patches


def test_emit_and_simulations_survive_the_loss_of_private_names():
    assert output_of(WITHOUT_PRIVATE_NAMES) == 1
